//! `quorate recover`: from the kept directory, the archive and empty machines to a cluster that sells.
//!
//! It takes the steps of `init --restoring`, `deploy`, `open`, `restore` and `admin archive hand-over`, each of which can be repeated.
//!
//! Invariants: the kept directory is never changed; nothing is written before the keys and the backup are checked; a rehearsal
//! cannot write to the archive.

mod keys;
mod old_cluster;
mod old_nodes;
mod plan;
mod rehearsal;
mod source;

use std::path::{Path, PathBuf};

use clap::Args;
use jiff::Timestamp;
use quorate_archive::restore;
use quorate_client::AdminClient;
use quorate_common::{
    context::{CliContext, CommonOptions},
    exit::{Exit, Failure},
    files,
    hazard::{self, Hazard},
    ui::{
        output::{Output, Style},
        time::{self, Span},
    },
};
use quorate_link::Env;
use quorate_proto::admin::{GetStatusRequest, GetStatusResponse, Problem, ProblemKind, Selling};
use serde::{Deserialize, Serialize};
use serde_json::json;

use self::{old_cluster::Finding, old_nodes::Asked, plan::Plan, source::Source};
use crate::{
    cluster_dir::{
        CONTEXT_FILE, ClusterDir, DirArg, MACHINES, shell_word,
        succession::{RESULT_FILE, next_directory},
    },
    config,
    deploy::{self, SshArg},
    founding::Founder,
    open,
};

/// In the new directory from its start.
const BEGUN_FILE: &str = "recovery.toml";

/// How long a cluster that may not run has to answer.
const PROBE_TIME: Span = Span::from_secs(3);

/// The arguments of `quorate recover`.
#[derive(Args, Debug)]
pub struct RecoverArgs {
    #[command(flatten)]
    dir: DirArg,

    /// The archive, as this machine reaches it: a directory, or s3://BUCKET/PREFIX [default: the `place` of the archiver's bundle]
    #[arg(long, value_name = "PLACE")]
    from: Option<PathBuf>,

    /// The file with the key of the archive [default: secrets/backup.key in the directory]
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,

    /// Recover the state at this instant, as 2020-03-09T10:00:30+09:00 [default: the last instant that the archive has]
    #[arg(long, value_name = "TIME", value_parser = time::parse_instant)]
    to: Option<Timestamp>,

    /// The id of the cluster to recover, if another one has written to the archive later
    #[arg(long, value_name = "ID")]
    cluster: Option<String>,

    #[command(flatten)]
    accept: restore::AcceptArgs,

    /// How long each step waits for the nodes and the gateways
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = time::parse_span)]
    wait: Span,

    /// Only check the keys and read the log, and print the plan
    #[arg(long, conflicts_with_all = ["yes", "rehearse"])]
    dry_run: bool,

    #[command(flatten)]
    machines: MachineArgs,

    #[command(flatten)]
    rehearsal: rehearsal::RehearsalArgs,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Options of a real recovery")]
struct MachineArgs {
    /// Carry out the plan; without this, it is only shown
    #[arg(long, conflicts_with = "rehearse")]
    yes: bool,

    /// The directory of the new cluster [default: that of --dir, with -r1 or the next number at its end]
    #[arg(long, value_name = "DIR", conflicts_with = "rehearse")]
    into: Option<PathBuf>,

    /// Other machines than those of the old bundles, in an inventory. Settings that it lacks are taken over
    #[arg(long, value_name = "FILE", conflicts_with = "rehearse")]
    inventory: Option<PathBuf>,

    /// Leave out this machine's bundle, because the machine is gone for good; can be repeated
    #[arg(long, value_name = "MACHINE", conflicts_with_all = ["inventory", "rehearse"])]
    without: Vec<String>,

    /// Confirm that all gateways of the old cluster are stopped for good. A script needs this if an old node answers, or if a load
    /// balancer could hide a gateway
    #[arg(long, conflicts_with = "rehearse")]
    gateways_stopped: bool,

    /// Install nothing: wait for machines that you install and start yourself, from the new directory's bundles
    #[arg(long, conflicts_with = "rehearse")]
    no_deploy: bool,

    #[command(flatten)]
    ssh: SshArg,
}

/// What a recovery has chosen, so that it is continued with the same.
#[derive(Deserialize, Serialize)]
struct Begun {
    from_cluster_id: String,
    to: Option<Timestamp>,
    /// Of the new cluster, from before its restore on.
    founding: Option<String>,
}

impl Begun {
    fn text(&self) -> String {
        let keys = toml::to_string(self).expect("it has only texts");
        format!("# For `quorate recover`.\n\n{keys}")
    }
}

/// What every step needs.
struct Recoverer<'a> {
    args: &'a RecoverArgs,
    common: &'a CommonOptions,
    output: Output,
    env: Env,
}

/// Recovers a cluster, continues a recovery, or rehearses one.
pub async fn run(
    args: RecoverArgs,
    common: &CommonOptions,
    output: Output,
    env: Env,
) -> Result<Exit, Failure> {
    let recoverer = Recoverer {
        args: &args,
        common,
        output,
        env,
    };
    if args.rehearsal.rehearse {
        if common.gateway.is_some() {
            return Err(Failure::usage("a rehearsal calls only its own gateway")
                .next("leave --gateway out"));
        }
        return rehearsal::run(&recoverer).await;
    }
    let into = args.machines.into.clone();
    let into = into.map_or_else(|| next_directory(&args.dir.dir), Ok)?;
    if into.join(RESULT_FILE).exists() {
        let what = format!(
            "{} has a recovery that is complete; nothing was changed",
            into.display()
        );
        return Err(Failure::usage(what).next(
            "if that cluster is lost too, name its directory with --dir; to start again, name a new one with --into",
        ));
    }
    let source = if into.join(BEGUN_FILE).exists() {
        recoverer.resume(&into).await?
    } else {
        recoverer.begin(&into).await?
    };
    let Some(source) = source else {
        return Ok(Exit::Ok);
    };
    let recovered = recoverer.carry_out(&source, &into).await;
    recovered.map_err(|failure| match (failure.exit, &failure.next) {
        (Exit::Unavailable, _) => failure.next("start the new cluster's nodes and gateways, and run the same command again: it goes on. Behind a load balancer, name one gateway with --gateway"),
        (_, None) => failure.next("correct the cause, and run the same command again: it goes on"),
        (_, Some(_)) => failure,
    })
}

impl Recoverer<'_> {
    /// Checks everything, and writes the new directory. `None`: it was a dry run.
    async fn begin(&self, into: &Path) -> Result<Option<Source>, Failure> {
        files::refuse_existing(into)
            .map_err(|exists| exists.next("name a new directory with --into"))?;
        let old = ClusterDir::open(&self.args.dir.dir)?;
        let archive = source::open(self.args, &old, &self.env)?;
        let source = Source::choose(self, archive, &old).await?;
        let mut plan = Plan::new(self, &source, &old, into).await?;
        let (finding, nodes) = Finding::of(self, &old, None).await?;
        plan.notes.extend(finding.note());
        let mut hazards = std::mem::take(&mut plan.hazards);
        hazards.extend(self.args.accept.of_archive(&source.recovery, &self.env));
        // To go back in time is to give up the later sales.
        if self.args.to.is_none() {
            hazards.extend(
                old_nodes::later_sales(self, &old, &nodes, &source.recovery, Asked::OldNodes)
                    .await?,
            );
        }
        if self.args.dry_run {
            self.output
                .print(&plan.json(&source), |_| plan.text(&source))?;
            hazard::refuse(hazards)?;
            return Ok(None);
        }
        self.output.print_progress(&plan.text(&source));
        self.check(&source, &finding, hazards).await?;
        plan.files.add(BEGUN_FILE, self.begun(&source, None).text());
        plan.files.create(into)?;
        Ok(Some(source))
    }

    /// Chooses what an interrupted recovery has chosen. `None`: it was a dry run.
    async fn resume(&self, into: &Path) -> Result<Option<Source>, Failure> {
        let begun = config::load::<Begun>(&into.join(BEGUN_FILE))?.value;
        let cluster = self.args.cluster.as_ref();
        if begun.to != self.args.to || cluster.is_some_and(|id| *id != begun.from_cluster_id) {
            let what = format!(
                "{} has a recovery of another cluster or instant",
                into.display()
            );
            return Err(Failure::usage(what).next(format!(
                "repeat the options in its {BEGUN_FILE}, or empty the machines and name a new directory with --into"
            )));
        }
        let old = ClusterDir::open(&self.args.dir.dir)?;
        let archive = source::open(self.args, &old, &self.env)?;
        let status = self.probe(&into.join(CONTEXT_FILE)).await;
        let resuming = status.as_ref().and_then(restore::backup_in);
        // Two copies of the old directory give the same id and authority.
        if resuming.is_some() && status.map(|it| it.founding) != begun.founding {
            let what = format!(
                "the machines run the cluster of another recovery than that in {}",
                into.display()
            );
            return Err(Failure::usage(what)
                .next("use that recovery's directory, and delete this one; nothing was changed"));
        }
        let source = Source::read(self, archive, begun.from_cluster_id, resuming).await?;
        let mut hazards = self.args.accept.of_archive(&source.recovery, &self.env);
        // The old cluster may have returned since the recovery began.
        let successor = ClusterDir::open(into)?.unlocked();
        let (finding, nodes) = Finding::of(self, &old, Some(&successor)).await?;
        if self.args.to.is_none() {
            let asked = Asked::OldOrNewNodes;
            hazards
                .extend(old_nodes::later_sales(self, &old, &nodes, &source.recovery, asked).await?);
        }
        let plan = restore::report::plan(&source.recovery);
        let plan = format!("the recovery in {} goes on\n{plan}", into.display());
        if self.args.dry_run {
            let described = restore::report::described(&source.recovery);
            self.output.print(&described, |_| plan)?;
            hazard::refuse(hazards)?;
            return Ok(None);
        }
        self.output.print_progress(&plan);
        self.check(&source, &finding, hazards).await?;
        Ok(Some(source))
    }

    /// What must hold before the plan is carried out: the operator agrees, the old cluster is stopped, and the backup is whole.
    async fn check(
        &self,
        source: &Source,
        finding: &Finding,
        hazards: Vec<Hazard>,
    ) -> Result<(), Failure> {
        self.require_yes()?;
        hazard::confirm(finding.hazard()?.into_iter().chain(hazards))?;
        let (verified, stopped) = tokio::join!(
            source.verify(self.output),
            source.check_unchanged(&self.env)
        );
        stopped.and(verified)
    }

    async fn carry_out(&self, source: &Source, into: &Path) -> Result<Exit, Failure> {
        let (dir, output) = (ClusterDir::open(into)?, self.output);
        dir.update_rehearsal_copies()?;
        if self.args.machines.no_deploy {
            output.print_progress(&format!(
                "waiting for the machines: install the bundles in {} on them, and start their services",
                dir.path(MACHINES).display()
            ));
        } else {
            self.deploy(&dir)?;
        }
        let context = self.context(&dir.path(CONTEXT_FILE))?;
        let mut restored = self.found_and_restore(source, &dir, &context).await?;
        let id = &dir.cluster.cluster_id;
        if let Err(failure) = source.hand_over(id).await {
            restored.warnings.push(format!(
                "the old cluster's backups are never pruned until you run `quorate admin archive hand-over` for {id}: {}",
                failure.what
            ));
        }
        let selling = self.await_selling(&context).await;
        restored
            .warnings
            .extend(selling.clone().unwrap_or_else(Some));
        let mut result = restored.json();
        result["dir"] = json!(into.display().to_string());
        result["selling"] = json!(selling == Ok(None));
        if restored.exit() == Exit::Ok {
            files::replace(&dir.path(RESULT_FILE), format!("{result:#}\n").as_bytes())?;
        }
        output.print(&result, |painter| {
            let headline = match (restored.exit(), &selling) {
                (Exit::Ok, Ok(None)) => painter.paint(Style::Good, &format!("RECOVERED: cluster {id} sells")),
                (Exit::Ok, Ok(Some(_))) => painter.paint(Style::Good, &format!("RECOVERED: cluster {id} is closed, as the old one was")),
                (Exit::Ok, Err(_)) => painter.paint(Style::Bad, &format!("RECOVERED, but cluster {id} does not sell: see `quorate admin status`")),
                _ => painter.paint(Style::Bad, "RESTORED, but not verified: see `quorate admin verify`"),
            };
            format!(
                "{headline}\n{}\n\nFrom now on, {dir} is the cluster's directory: keep a copy of it offline.\n  export QUORATE_DIR={} QUORATE_CONTEXT={}\n  quorate admin status",
                restored.details([]),
                shell_word(into),
                shell_word(&context.file.path),
                dir = into.display(),
            )
        })?;
        Ok(match restored.exit() {
            Exit::Ok if selling.is_err() => Exit::Unavailable,
            exit => exit,
        })
    }

    fn begun(&self, source: &Source, founding: Option<String>) -> Begun {
        Begun {
            from_cluster_id: source.cluster_id().to_owned(),
            to: self.args.to,
            founding,
        }
    }

    fn deploy(&self, dir: &ClusterDir) -> Result<(), Failure> {
        let advice = "each machine needs the package, and nothing of the old cluster. Correct that and run the same command again, or add \
             --no-deploy to go on without a gateway or the archiver";
        deploy::install_everywhere(dir, &self.args.machines.ssh, advice, self.output)
    }

    /// The steps from running processes to a verified cluster.
    async fn found_and_restore<'s>(
        &self,
        source: &'s Source,
        dir: &ClusterDir,
        context: &CliContext,
    ) -> Result<restore::report::Restored<'s>, Failure> {
        let founder = Founder::of_context(context, self.args.wait)?;
        let (status, _) = open::found(dir, &founder, self.output).await?;
        open::note_opened(dir)?;
        // A restore that has begun goes on without a node that has failed since.
        if restore::backup_in(&status).is_none() {
            open::step("waiting for all nodes", founder.await_nodes(), self.output).await?;
        }
        let begun = self.begun(source, Some(status.founding));
        files::replace(&dir.path(BEGUN_FILE), begun.text().as_bytes())?;
        let (archive, recovery) = (&source.archive, &source.recovery);
        let restored = restore::send(archive, recovery, status.cluster_id, context);
        open::step("restoring and verifying", restored, self.output).await
    }

    /// Fails with the fault for which people cannot buy. Otherwise returns what the old cluster had closed too, if anything.
    async fn await_selling(&self, context: &CliContext) -> Result<Option<String>, String> {
        let detail = |problem: &Problem| problem.detail.clone();
        let fault =
            |status: &GetStatusResponse| status.problems.iter().find(|it| is_fault(it)).map(detail);
        let sells = async {
            Founder::of_context(context, self.args.wait)?
                .await_status(fault)
                .await
        };
        let status = sells.await.map_err(|failure| failure.what)?;
        Ok(status.problems.iter().find(|it| is_closure(it)).map(detail))
    }

    /// The status of the cluster of a context, if it answers soon.
    async fn probe(&self, context: &Path) -> Option<GetStatusResponse> {
        let mut context = self.context(context).ok()?;
        context.time_limit = PROBE_TIME;
        let status = context.admin(GetStatusRequest {}, AdminClient::get_status);
        status.await.ok()
    }

    fn context(&self, path: &Path) -> Result<CliContext, Failure> {
        CliContext::at(path, self.common, self.output, self.env.clone())
    }

    fn require_yes(&self) -> Result<(), Failure> {
        if self.args.machines.yes {
            return Ok(());
        }
        Err(Failure::usage("nothing was changed")
            .next("if the old cluster is lost for good, run the command again with --yes"))
    }
}

/// Whether a problem of the new cluster keeps people from buying, although its data would let them.
fn is_fault(problem: &Problem) -> bool {
    // Terminals have called during the recovery, and none has called since.
    let is_past =
        (problem.kind(), problem.selling()) == (ProblemKind::CallsFailing, Selling::Unknown);
    problem.selling() != Selling::Yes && !is_past && !is_closure(problem)
}

/// Whether it follows from the restored programs and sites, such as before a launch.
fn is_closure(problem: &Problem) -> bool {
    use ProblemKind::{DefaultProgramClosed, NoProgramInForce, NoSiteOpen};
    matches!(
        problem.kind(),
        DefaultProgramClosed | NoProgramInForce | NoSiteOpen
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recovery_fails_only_if_a_present_fault_stops_sales() {
        for (kind, selling, expected) in [
            (ProblemKind::CallsFailing, Selling::No, true),
            (ProblemKind::GatewayCutOff, Selling::Unknown, true),
            (ProblemKind::CallsFailing, Selling::Unknown, false),
            (ProblemKind::NoProgramInForce, Selling::No, false),
            (ProblemKind::ArchiverSilent, Selling::Yes, false),
        ] {
            let problem = Problem {
                kind: kind.into(),
                selling: selling.into(),
                ..Problem::default()
            };
            assert_eq!(is_fault(&problem), expected, "{problem:?}");
        }
    }
}
