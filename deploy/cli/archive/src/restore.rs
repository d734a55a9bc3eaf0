//! `quorate restore`: fills the shards of a new cluster from a backup and its log, whatever their number.
//!
//! The whole backup and its log are verified before anything is sent. Every step can be repeated, so a restore that was interrupted is
//! simply started again. Nobody can buy before it is complete, and the gateways say so.

mod hazards;
pub mod report;
mod splits;

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use clap::Args;
use jiff::Timestamp;
use quorate_backup_format::{Archive, Backup, BackupError, Recovery, RecoveryTarget, row_error};
use quorate_client::{AdminClient, AdminError, Operator, Restore};
use quorate_common::{
    context::{CliContext, CommonOptions},
    exit::{Exit, Failure},
    hazard,
    ui::{output::Output, progress, time},
};
use quorate_core::{
    distrust::Reapplied,
    limits::{RESTORED_BYTES, RESTORED_ROWS_MAX},
    restore::{PlacedRow, Redistribution},
};
use quorate_link::Env;
use quorate_proto::{
    admin::{
        GetStatusRequest, GetStatusResponse, Health, RestoreBackupRequest, RestoreStart, ShardPart,
        VerifyResponse, restore_backup_request::Step,
    },
    backup::{self, BackupId, RestoreStep, StoredRow},
    encoding,
    ids::ShardId,
    pepper::Peppers,
    ring::RingRange,
};

pub use self::hazards::AcceptArgs;
use self::report::Restored;
use crate::{
    key_names,
    place::{self, ArchiveArgs},
    verification,
};

/// For the answer to one step. Within a minute, a gateway repeats it until a shard has a leader.
const STEP_TIME_MAX: Duration = Duration::from_secs(90);

/// How long the new shards may take to get their programs.
const PROGRAMS_TIME_MAX: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The arguments of `quorate restore`.
#[derive(Args, Debug)]
pub struct RestoreArgs {
    #[command(flatten)]
    archive: ArchiveArgs,

    /// The context file of the new cluster, which --context can name too. The cluster must be empty, and have another cluster
    /// id. It is not taken from the environment, so that a backup never goes to the cluster in use
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,

    /// Restore the state at this instant, as 2020-03-09T10:00:30+09:00, from a backup and the log after it [default: the last
    /// instant that the archive has]
    #[arg(long, value_name = "TIME", value_parser = time::parse_instant, conflicts_with_all = ["backup", "at"])]
    to: Option<Timestamp>,

    /// The id of the cluster to restore, if the archive has several
    #[arg(long, value_name = "ID", conflicts_with = "backup")]
    cluster: Option<String>,

    /// Read and check what would be restored, and say up to when it is complete; needs no cluster
    #[arg(long, conflicts_with = "accept_missing_keys")]
    dry_run: bool,

    /// Take this backup, without a log
    #[arg(long, value_name = "NAME")]
    backup: Option<String>,

    /// Take the newest backup that has nothing from after this time, as 2020-03-09T10:00+09:00, without a log
    #[arg(long, value_name = "TIME", value_parser = time::parse_instant, conflicts_with = "backup")]
    at: Option<Timestamp>,

    #[command(flatten)]
    accept: AcceptArgs,
}

/// Restores a backup into the empty cluster of the context, and prints the result.
pub async fn run(
    args: RestoreArgs,
    common: &CommonOptions,
    output: Output,
    env: Env,
) -> Result<Exit, Failure> {
    let mut target = RecoveryTarget {
        to_ms: args.to.map(Timestamp::as_millisecond),
        at_ms: args.at.map(Timestamp::as_millisecond),
        backup: args.backup,
        cluster_id: args.cluster,
        resuming: None,
    };
    if args.dry_run {
        let archive = args.archive.open(&env)?;
        let recovery = choose(&archive, &target).await?;
        place::verify(&archive, recovery.base(), output).await?;
        hazard::refuse(args.accept.of_archive(&recovery, &env))?;
        report::print_dry_run(&recovery, output)?;
        return Ok(Exit::Ok);
    }
    let path = args.config.as_deref().or(common.typed_context());
    let path = path.ok_or_else(|| {
        Failure::usage("the new cluster is not named, and a restore ignores QUORATE_CONTEXT")
            .next("name its context with --context")
    })?;
    let archive = args.archive.open(&env)?;
    let context = CliContext::at(path, common, output, env)?;
    let method = AdminClient::get_status;
    let status = context.admin(GetStatusRequest {}, method).await;
    let interrupted = status.as_ref().ok().filter(|it| it.being_restored);
    target.resuming = interrupted.and_then(backup_in);
    let recovery = choose(&archive, &target).await?;
    let status = status?;
    check_cluster(&status, recovery.base())?;
    report::print_choice(&recovery, output);
    let old_id = &recovery.base().manifest.cluster_id;
    let accept = &args.accept;
    let mut hazards = accept.of_archive(&recovery, &context.env);
    let differences = key_names::compare(&archive, old_id, &context).await;
    let differences = differences.unwrap_or_else(|why| {
        hazards.extend(accept.unknown_keys(&why));
        key_names::Differences::default()
    });
    hazards.extend(differences.missing_keys.iter().map(|effect| {
        let hazard = accept.missing_keys(effect);
        hazard.remedy("give the new cluster the old one's files of keys")
    }));
    hazards.extend(differences.accepts_revoked.then(|| {
        let effect = "the new cluster accepts operators whom the old one had revoked";
        let hazard = accept.lost_revocations(effect);
        hazard.remedy("revoke them again with `quorate pki revoke`")
    }));
    hazard::confirm(hazards)?;
    place::verify(&archive, recovery.base(), output).await?;
    let mut restored = send(&archive, &recovery, status.cluster_id, &context).await?;
    restored.warnings.extend(differences.warnings);
    output.print(&restored.json(), |painter| restored.text(painter))?;
    Ok(restored.exit())
}

async fn choose(archive: &Archive, target: &RecoveryTarget) -> Result<Recovery, Failure> {
    archive.recovery(target).await.map_err(|error| match error {
        BackupError::SeveralClusters { .. } => {
            place::failure(error).next("choose the one that people have bought in with --cluster")
        }
        _ => place::choice_failure(error),
    })
}

/// The backup that a cluster was filled from, or is being filled from.
pub fn backup_in(status: &GetStatusResponse) -> Option<BackupId> {
    let id = <[u8; 16]>::try_from(&*status.restored_backup_id);
    id.ok().map(BackupId::new)
}

/// Fills the cluster of the context, which has this id, and compares its replicas. The caller has verified the backup.
pub async fn send<'r>(
    archive: &Archive,
    recovery: &'r Recovery,
    cluster_id: String,
    context: &CliContext,
) -> Result<Restored<'r>, Failure> {
    let reapplied = loop {
        let sender = Sender::start(recovery, context).await?;
        let shards = splits::settled_shards(context).await?;
        let failure = match fill(archive, recovery, sender, shards.clone(), context).await {
            Ok(reapplied) => break reapplied,
            Err(failure) => failure,
        };
        let is_refusal = failure.exit == Exit::Usage;
        if !is_refusal || !splits::have_changed(&shards, context).await? {
            return Err(failure);
        }
        let line = "a shard was split meanwhile; sending the rows again";
        context.output.print_progress(line);
    };
    let verification = verified(context).await?;
    Ok(Restored::new(recovery, cluster_id, verification, reapplied))
}

/// Refuses a cluster that cannot take the backup, before the backup is read.
fn check_cluster(status: &GetStatusResponse, backup: &Backup) -> Result<(), Failure> {
    if status.cluster_id == backup.manifest.cluster_id {
        let why = format!(
            "the cluster has the id of the one in the backup, {}, so old nodes and gateways could join it",
            status.cluster_id
        );
        let next = "found a new cluster, with another cluster_id and new data directories, and restore into that one";
        return Err(Failure::usage(why).next(next));
    }
    data_shards(status).map(drop)
}

fn data_shards(status: &GetStatusResponse) -> Result<Vec<(ShardId, RingRange)>, Failure> {
    let data = status.shards.iter().filter(|shard| shard.shard != 0);
    let ranges = data.map(|shard| Some((ShardId(shard.shard), shard.range()?)));
    let ranges: Option<Vec<_>> = ranges.collect();
    ranges.filter(|ranges| !ranges.is_empty()).ok_or_else(|| {
        let why = "the new cluster has no shards yet";
        Failure::new(Exit::Unavailable, why)
            .next("try again when `quorate admin status` shows them")
    })
}

/// Sends everything. Returns the later revocations and blocks that the rows have got.
async fn fill(
    archive: &Archive,
    recovery: &Recovery,
    mut sender: Sender,
    shards: Vec<(ShardId, RingRange)>,
    context: &CliContext,
) -> Result<Reapplied, Failure> {
    // Closes every shard before the first row arrives.
    for (shard, _) in &shards {
        sender.step(*shard, RestoreStep::Rows(Vec::new())).await?;
    }
    sender.settle().await?;

    let manifest = &recovery.base().manifest;
    let bar = progress::counter("rows restored", manifest.rows(), context.output);
    let mut redistribution = Redistribution::new(shards);
    let (mut placed, mut reapplied) = (Vec::new(), Reapplied::default());
    let mut add = async |shard: ShardId, key: &[u8], value: &[u8]| {
        let added = redistribution.add(key, value, &mut placed);
        added.map_err(row_error(shard)).map_err(place::failure)?;
        bar.inc(1);
        sender.add(placed.drain(..)).await
    };
    for copies in recovery.groups() {
        // Without commands to apply, one file at a time is in memory.
        if recovery.entries().unwrap_or(0) == 0 && !recovery.later().has_distrust() {
            let files = copies
                .iter()
                .flat_map(|copy| (0..copy.files()).map(move |file| (copy, file)));
            for (copy, file) in files {
                for row in archive
                    .read_rows(copy, file)
                    .await
                    .map_err(place::failure)?
                {
                    add(copy.shard, &row.key, &row.value).await?;
                }
            }
            continue;
        }
        let replayed = recovery
            .replay_all(archive, copies)
            .await
            .map_err(place::failure)?;
        for shard in replayed.shards().iter().map(|it| it.shard) {
            reapplied.add(&replayed.reapplied(shard));
            for (key, value) in replayed.rows(shard) {
                add(shard, key, value).await?;
            }
        }
    }
    let mut settings = recovery.settings().clone();
    for program in &settings.programs {
        redistribution.add_program(program);
    }
    let rest = redistribution.finish();
    let rest = rest.map_err(|error| Failure::unexpected(error.to_string()))?;
    sender.flush().await?;
    sender.add(rest.rows).await?;
    sender.flush().await?;
    for (shard, totals) in rest.totals {
        sender.step(shard, RestoreStep::End(totals)).await?;
    }
    sender.settle().await?;
    settings.programs = rest.programs;
    // In a backup that 0.2.0 has made, only the order says which program is the default.
    if let Some(first) = recovery.settings().programs.first() {
        settings.put_first(first.id());
    }
    let newer = rest.peppers.filter(|it| it.is_newer_than(settings.peppers));
    settings.peppers = newer.or(settings.peppers);
    sender
        .send(Step::Settings(encoding::encode(&settings).into()))
        .await?;
    sender.settle().await?;
    bar.finish_and_clear();
    Ok(reapplied)
}

/// Gathers the rows of each shard into steps.
struct Sender {
    restore: Restore,
    backup: BackupId,
    waiting: BTreeMap<ShardId, Waiting>,
}

/// Rows for the next step of one shard.
#[derive(Default)]
struct Waiting {
    rows: Vec<StoredRow>,
    bytes: usize,
}

impl Sender {
    async fn start(recovery: &Recovery, context: &CliContext) -> Result<Self, Failure> {
        let peppers = recovery
            .settings()
            .peppers
            .into_iter()
            .flat_map(Peppers::names);
        let start = RestoreStart {
            backup: recovery.base().name.clone(),
            peppers: peppers.map(|name| name.to_string()).collect(),
            backup_id: recovery.id().bytes().to_vec().into(),
        };
        let start = RestoreBackupRequest {
            step: Some(Step::Start(start)),
        };
        let started = context.operator()?.restore(start, STEP_TIME_MAX).await;
        Ok(Self {
            restore: started.map_err(interrupted)?,
            backup: recovery.id(),
            waiting: BTreeMap::new(),
        })
    }

    async fn add(&mut self, rows: impl IntoIterator<Item = PlacedRow>) -> Result<(), Failure> {
        for (shard, row) in rows {
            let waiting = self.waiting.entry(shard).or_default();
            waiting.bytes += row.size();
            waiting.rows.push(row);
            if waiting.bytes >= RESTORED_BYTES || waiting.rows.len() >= RESTORED_ROWS_MAX {
                let Waiting { rows, .. } = std::mem::take(waiting);
                self.step(shard, RestoreStep::Rows(rows)).await?;
            }
        }
        Ok(())
    }

    /// Sends the rows that are waiting, and waits until all are stored.
    async fn flush(&mut self) -> Result<(), Failure> {
        for (shard, Waiting { rows, .. }) in std::mem::take(&mut self.waiting) {
            self.step(shard, RestoreStep::Rows(rows)).await?;
        }
        self.settle().await
    }

    async fn step(&mut self, shard: ShardId, step: RestoreStep) -> Result<(), Failure> {
        let step = backup::Restore {
            backup: self.backup,
            step,
        };
        let part = ShardPart {
            shard: shard.get(),
            step: encoding::encode(&step).into(),
        };
        self.send(Step::Shard(part)).await
    }

    async fn send(&mut self, step: Step) -> Result<(), Failure> {
        let step = RestoreBackupRequest { step: Some(step) };
        self.restore.step(step).await.map_err(interrupted)
    }

    async fn settle(&mut self) -> Result<(), Failure> {
        self.restore.settle().await.map_err(interrupted)
    }
}

/// A refusal says what to do; after anything else, the restore can go on.
fn interrupted(error: AdminError) -> Failure {
    let refused = matches!(error, AdminError::Rejected(_));
    let failure = Failure::from(error);
    match refused {
        true => failure,
        false => Failure {
            what: format!("the restore is not complete: {}", failure.what),
            ..failure
        }
        .next("run the same command again: it goes on"),
    }
}

/// Compares all replicas of the new cluster, once its shards have their programs.
async fn verified(context: &CliContext) -> Result<VerifyResponse, Failure> {
    let operator = context.operator()?;
    let give_up = context.env.monotonic() + PROGRAMS_TIME_MAX;
    // Until then, a shard cannot count the sales of a program.
    while !have_programs(&operator, context).await? && context.env.monotonic() < give_up {
        context.env.sleep(POLL_INTERVAL).await;
    }
    loop {
        let verification = verification::to_the_end(&operator, context, None)
            .await?
            .result;
        if verification.health() != Health::Unknown || context.env.monotonic() > give_up {
            return Ok(verification);
        }
        context.env.sleep(POLL_INTERVAL).await;
    }
}

/// Whether the gateway that answers knows that the restore is complete, and every shard has the programs.
async fn have_programs(operator: &Operator, context: &CliContext) -> Result<bool, Failure> {
    let method = AdminClient::get_status;
    let status = operator.call(GetStatusRequest {}, method, context.time_limit);
    let status = status.await?;
    let mut programs = status.programs.iter();
    let everywhere = programs.all(|program| program.shards_current == program.shards_total);
    Ok(!status.being_restored && everywhere)
}
