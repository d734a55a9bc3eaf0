//! `quorate admin shard repair`: starts shards again that have lost their majority for good.
//!
//! The archive is read before anything is changed. A repair that was interrupted is simply started again.

pub(super) mod mend;
mod refill;
mod witnesses;

use std::path::PathBuf;

use clap::Args;
use jiff::Timestamp;
use quorate_archive::place;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard::{self, Hazard},
    ui::{
        output::{Style, table},
        time,
    },
};
use quorate_core::distrust::Reapplied;
use quorate_proto::{
    admin::{
        GetStatusResponse, LostShard, PlanRepairRequest, PlanRepairResponse, ProblemKind,
        RepairShardsRequest, lost_shard::Source,
    },
    ids::Epoch,
};

use self::refill::ArchivedShards;

const WARNING: &str = "\
What came after these entries is lost, also sales that were acknowledged. A node that starts with its own disk loses nothing:
try that first. If you have a later backup, name it with --from. If the lost nodes return, only their later sales are added.
If only one node runs and it has been restarted, start a second one, if necessary with an empty disk: the repair waits for it.";

#[derive(Args, Debug)]
pub(crate) struct RepairArgs {
    /// Repair this shard, and those that it depends on; can be repeated [default: all that have no majority]
    #[arg(long, value_name = "N")]
    shard: Vec<u32>,

    /// The archive, for shards that have no replica left, or only an older one: a directory, or s3://BUCKET/PREFIX. Required if the
    /// cluster has one
    #[arg(long, value_name = "PLACE", requires = "key")]
    from: Option<PathBuf>,

    /// The file with the key of the archive
    #[arg(long, value_name = "FILE", requires = "from")]
    key: Option<PathBuf>,

    /// Read the archive only up to this instant, as 2020-03-09T10:00:30+09:00, such as when a later file is damaged [default: to
    /// its end]
    #[arg(long, value_name = "TIME", value_parser = time::parse_instant, requires = "from")]
    to: Option<Timestamp>,

    /// Do not read the cluster's archive, and give up the sales and revocations that only the archive has
    #[arg(long, conflicts_with = "from")]
    without_archive: bool,

    /// Go on although a shard will lack revocations and blocks from a part of the archive that cannot be replayed
    #[arg(long, requires = "from")]
    accept_lost_revocations: bool,

    /// Change nothing, and print the plan
    #[arg(long)]
    dry_run: bool,

    /// Give up the lost replicas, and all that only they have
    #[arg(long, conflicts_with = "dry_run")]
    yes: bool,
}

pub(crate) async fn run(args: RepairArgs, context: &CliContext) -> Result<Exit, Failure> {
    let request = PlanRepairRequest { shards: args.shard };
    let mut plan = context.admin(request, AdminClient::plan_repair).await?;
    let (output, is_archived) = (context.output, |it: &LostShard| {
        it.source() == Source::Archive
    });
    let (mut archived, mut hazards) = (None, Vec::new());
    if args.from.is_none() && !args.without_archive && !plan.shards.is_empty() {
        hazards.extend(unread_archive(&context.status().await?));
    }
    if let Some((place, key)) = args.from.zip(args.key)
        && !plan.shards.is_empty()
    {
        let archive = place::open(&place, &key, &context.env)?;
        let shards = ArchivedShards::choose(archive, args.to, context).await?;
        for lost in plan
            .shards
            .iter_mut()
            .filter(|it| it.source() != Source::View)
        {
            let is_given = args.accept_lost_revocations;
            hazards.extend(shards.offer(lost).await?.map(|later| {
                let effect = format!(
                    "the replica of shard {} may lack {later} from a part of the archive that cannot be replayed",
                    lost.shard
                );
                Hazard::new(effect, "--accept-lost-revocations", is_given).remedy("repeat them after the repair")
            }));
        }
        archived = Some(shards);
    }
    // Last, because reading the archive takes long, and the network may have healed since.
    if !plan.shards.is_empty() {
        let warnings = witnesses::confirm(&plan.shards, context).await?;
        plan.warnings.extend(warnings);
    }
    if args.dry_run || plan.shards.is_empty() {
        output.print_message(&plan, |_| render_plan(&plan, context))?;
        return hazard::refuse(hazards).map(|()| Exit::Ok);
    }
    output.print_progress(&render_plan(&plan, context));
    if let Some(lost) = plan
        .shards
        .iter()
        .find(|it| is_archived(it) && archived.is_none())
    {
        let why = format!(
            "shard {} has no replica left; nothing was changed",
            lost.shard
        );
        let next = "name the archive with --from and --key, or the other shards with --shard";
        return Err(Failure::usage(why).next(next));
    }
    if !args.yes {
        let next = "if these replicas are lost for good, run the command again with --yes";
        return Err(Failure::usage("nothing was changed").next(next));
    }
    hazard::confirm(hazards)?;
    repair(plan.shards, archived, context)
        .await
        .map_err(interrupted)
}

/// The hazard of a repair that does not read the archive; `None`: the cluster has none.
fn unread_archive(status: &GetStatusResponse) -> Option<Hazard> {
    let reports = status.archives.iter().filter_map(|it| it.report.as_ref());
    let places: Vec<&str> = reports.map(|report| &*report.place).collect();
    // Reports are kept only in memory, so after an outage of all machines the archive has no known place.
    // A gateway of 1.2.0 has only the problem.
    let is_expected = status.archive_expected
        || (status.problems.iter()).any(|it| it.kind() == ProblemKind::ArchiverSilent);
    let archive = match places.as_slice() {
        [] if !is_expected && status.archives.is_empty() => return None,
        [] => "the cluster's archive".to_owned(),
        places => format!("the archive in {}", places.join(" or ")),
    };
    let effect = format!(
        "{archive} may have sales and revocations that the last replicas lack, and the repair would lose them"
    );
    Some(
        Hazard::new(effect, "--without-archive", false)
            .remedy("name the archive with --from and --key"),
    )
}

async fn repair(
    planned: Vec<LostShard>,
    archived: Option<ArchivedShards>,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let request = RepairShardsRequest { shards: planned };
    let (operator, time_limit) = (context.operator()?, context.full_read_time_limit());
    let mut repaired = operator
        .change(request, AdminClient::repair_shards, time_limit)
        .await?;
    let (epoch, mut reapplied) = (Epoch(repaired.epoch), Reapplied::default());
    for lost in repaired
        .shards
        .iter_mut()
        .filter(|it| it.source() == Source::Archive)
    {
        let archived = archived
            .as_ref()
            .expect("the gateway refuses a source that was not planned");
        reapplied.add(&archived.refill(lost, epoch, context).await?);
    }
    let later = archived.map(|it| it.later(&repaired.shards, &reapplied));
    context.show(&repaired, |painter| {
        let headline = painter.paint(Style::Good, "REPAIRED: these shards work again");
        format!(
            "{headline}\n{}\n\nEach has one replica, and gets the others now: watch `quorate admin status`. If too few nodes run for all replicas, add nodes.\n\
             Then `quorate admin verify` names the sites whose stock differs from the sales that are left.{}",
            render_shards(&repaired.shards, context),
            later.unwrap_or_default()
        )
    })
}

fn interrupted(failure: Failure) -> Failure {
    if failure.exit == Exit::Usage {
        return failure;
    }
    let what = format!("the repair is not complete: {}", failure.what);
    Failure { what, ..failure }.next("run the same command again: it repairs what is still lost")
}

fn render_plan(plan: &PlanRepairResponse, context: &CliContext) -> String {
    if plan.shards.is_empty() {
        return "every shard has a majority, or has lost it only in the last seconds; there is nothing to repair".to_owned();
    }
    let mut parts = vec![render_shards(&plan.shards, context)];
    parts.extend(plan.warnings.iter().map(|it| format!("WARNING: {it}")));
    parts.push(WARNING.to_owned());
    parts.join("\n\n")
}

fn render_shards(shards: &[LostShard], context: &CliContext) -> String {
    let rows = shards.iter().map(|lost| {
        let source = match lost.source() {
            Source::Replica => format!("the replica on node {}", lost.source_node),
            Source::View => format!("the cluster view of node {}", lost.source_node),
            Source::Archive if lost.last_entry_at.is_none() => {
                "nothing: name the archive with --from".to_owned()
            }
            Source::Archive | Source::Unspecified => "the archive".to_owned(),
        };
        let given_up: Vec<String> = lost.given_up.iter().map(u64::to_string).collect();
        [
            lost.shard.to_string(),
            source,
            lost.last_entry.to_string(),
            time::short(lost.last_entry_at, &context.time_zone),
            given_up.join(", "),
        ]
    });
    let head = ["shard", "from", "last entry", "of", "given up on nodes"];
    table(head, &[0, 2], rows)
}

#[cfg(test)]
mod tests {
    use quorate_proto::admin::Problem;

    use super::*;

    #[test]
    fn an_archive_stops_the_repair_even_if_no_gateway_remembers_its_reports() {
        let with_problem = |kind: ProblemKind| GetStatusResponse {
            problems: vec![Problem {
                kind: kind.into(),
                ..Problem::default()
            }],
            ..GetStatusResponse::default()
        };
        assert!(unread_archive(&with_problem(ProblemKind::ArchiverSilent)).is_some());
        let mut cut_off = with_problem(ProblemKind::GatewayCutOff);
        assert!(unread_archive(&cut_off).is_none());
        cut_off.archive_expected = true;
        assert!(unread_archive(&cut_off).is_some());
    }
}
