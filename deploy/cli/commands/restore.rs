//! `quorate restore`: fills the shards of a new cluster from a backup, whatever their number.
//!
//! The whole backup is verified before anything is sent. Every step can be repeated, so a restore that was interrupted is
//! simply started again. Nobody can buy before it is complete, and the gateways say so.

mod splits;

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use clap::Args;
use jiff::Timestamp;
use quorate_backup::{Archive, Backup, row_error};
use quorate_client::{AdminClient, AdminError, Operator, Restore};
use quorate_core::{
    limits::{RESTORED_BYTES, RESTORED_ROWS_MAX},
    restore::{PlacedRow, Redistribution},
};
use quorate_link::Env;
use quorate_proto::{
    admin::{
        GetStatusRequest, GetStatusResponse, Health, RestoreBackupRequest, RestoreStart, ShardPart,
        VerifyRequest, VerifyResponse, restore_backup_request::Step,
    },
    backup::{self, BackupId, RestoreStep, StoredRow},
    encoding,
    ids::ShardId,
    pepper::Peppers,
    ring::RingRange,
};
use serde_json::json;

use crate::{
    archive::{self, ArchiveArgs},
    context::{CliContext, CommonOptions},
    exit::{Exit, Failure},
    ui::{
        output::{Output, Style, facts, thousands},
        progress, time,
    },
};

/// For the answer to one step. Within a minute, a gateway repeats it until a shard has a leader.
const STEP_TIME_MAX: Duration = Duration::from_secs(90);

/// How long the new shards may take to get their programs.
const PROGRAMS_TIME_MAX: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
pub(crate) struct RestoreArgs {
    #[command(flatten)]
    archive: ArchiveArgs,

    /// The context file of the new cluster, which --context can name too. The cluster must be empty, and have another cluster
    /// id. It is not taken from the environment, so that a backup never goes to the cluster in use
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,

    /// The name of the backup [default: the newest]
    #[arg(long, value_name = "NAME")]
    backup: Option<String>,

    /// Take the newest backup that has nothing from after this time, as 2020-03-09T10:00+09:00
    #[arg(long, value_name = "TIME", value_parser = time::parse_instant, conflicts_with = "backup")]
    at: Option<Timestamp>,
}

pub(crate) async fn run(
    args: RestoreArgs,
    common: &CommonOptions,
    output: Output,
    env: Env,
) -> Result<Exit, Failure> {
    let path = args.config.as_deref().or(common.typed_context());
    let path = path.ok_or_else(|| {
        Failure::usage("the new cluster is not named, and a restore ignores QUORATE_CONTEXT")
            .next("name its context with --context")
    })?;
    let archive = args.archive.open(&env)?;
    let context = CliContext::from_file(path, common.timeout, output, env)?;
    let backup = match args.at {
        Some(at) => archive.backup_at(at.as_millisecond()).await?,
        None => archive.backup(args.backup.as_deref()).await?,
    };
    let method = AdminClient::get_status;
    let status = context.admin(GetStatusRequest {}, method).await?;
    check_cluster(&status, &backup)?;
    archive::verify(&archive, &backup, output).await?;
    loop {
        let sender = Sender::start(&backup, &context).await?;
        let shards = splits::settled_shards(&context).await?;
        let Err(failure) = fill(&archive, &backup, sender, shards.clone(), &context).await else {
            break;
        };
        let is_refusal = failure.exit == Exit::Usage;
        if !is_refusal || !splits::have_changed(&shards, &context).await? {
            return Err(failure);
        }
        output.print_progress("a shard was split meanwhile; sending the rows again");
    }
    let verification = verified(&context).await?;
    print(&backup, &status.cluster_id, &verification, output)?;
    Ok(match verification.health() {
        Health::Ok => Exit::Ok,
        Health::Bad => Exit::Difference,
        Health::Unknown | Health::Unspecified => Exit::Unavailable,
    })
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

/// Sends everything.
async fn fill(
    archive: &Archive,
    backup: &Backup,
    mut sender: Sender,
    shards: Vec<(ShardId, RingRange)>,
    context: &CliContext,
) -> Result<(), Failure> {
    // Closes every shard before the first row arrives.
    for (shard, _) in &shards {
        sender.step(*shard, RestoreStep::Rows(Vec::new())).await?;
    }
    sender.settle().await?;

    let bar = progress::counter("rows restored", backup.manifest.rows(), context.output);
    let mut redistribution = Redistribution::new(shards);
    let mut placed = Vec::new();
    for copy in &backup.manifest.shards {
        for file in 0..copy.files() {
            let rows = archive.read_rows(copy, file).await?;
            for row in &rows {
                let added = redistribution.add(&row.key, &row.value, &mut placed);
                added.map_err(row_error(copy.shard))?;
            }
            sender.add(placed.drain(..)).await?;
            bar.inc(rows.len() as u64);
        }
    }
    let mut settings = backup.manifest.settings.clone();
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
    let newer = rest.peppers.filter(|it| it.is_newer_than(settings.peppers));
    settings.peppers = newer.or(settings.peppers);
    sender
        .send(Step::Settings(encoding::encode(&settings).into()))
        .await?;
    sender.settle().await?;
    bar.finish_and_clear();
    Ok(())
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
    async fn start(backup: &Backup, context: &CliContext) -> Result<Self, Failure> {
        let peppers = backup
            .manifest
            .settings
            .peppers
            .into_iter()
            .flat_map(Peppers::names);
        let start = RestoreStart {
            backup: backup.name.clone(),
            peppers: peppers.map(|name| name.to_string()).collect(),
            backup_id: backup.id.bytes().to_vec().into(),
        };
        let start = RestoreBackupRequest {
            step: Some(Step::Start(start)),
        };
        let started = context.operator()?.restore(start, STEP_TIME_MAX).await;
        Ok(Self {
            restore: started.map_err(interrupted)?,
            backup: backup.id,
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
        let (method, time_limit) = (AdminClient::verify, context.full_read_time_limit());
        let verification = operator.call(VerifyRequest {}, method, time_limit).await?;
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
    // Gateways of earlier releases show a restore only in `detail`. The programs arrive when it is complete.
    let is_complete = status.detail.is_empty() || !status.programs.is_empty();
    Ok(!status.being_restored && is_complete && everywhere)
}

fn print(
    backup: &Backup,
    cluster_id: &str,
    verification: &VerifyResponse,
    output: Output,
) -> Result<(), Failure> {
    let totals = verification.totals.clone().unwrap_or_default();
    let sales = totals.grants + totals.slips;
    let result = json!({
        "backup": backup.name,
        "cluster_id": cluster_id,
        "health": verification.health().as_str_name(),
        "citizens": totals.citizens,
        "sales": sales,
        "sites": totals.sites,
    });
    output.print(&result, |painter| {
        let headline = match verification.health() {
            Health::Ok => painter.paint(
                Style::Good,
                &format!(
                    "RESTORED: cluster {cluster_id} has all of backup {}",
                    backup.name
                ),
            ),
            _ => painter.paint(
                Style::Bad,
                "RESTORED, but not verified: see `quorate admin verify`",
            ),
        };
        let counts = facts([
            ("citizens", thousands(totals.citizens)),
            ("sales", thousands(sales)),
            ("sites", thousands(totals.sites)),
        ]);
        format!("{headline}\n{counts}")
    })
}
