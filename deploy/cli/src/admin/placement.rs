//! `quorate admin placement`: shows or changes the placement goal.

use clap::Args;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::{
    admin::{SetPlacementRequest, SetPlacementResponse},
    placement::REPLICA_COUNTS,
};

use super::{
    operations::{self, StartArgs},
    status,
};

/// No operation waits for the handovers.
const LEADERS_FOLLOW: &str = "new leaders take over half a minute after the change, one shard at a time; `quorate admin status` shows them";

#[derive(Args, Debug)]
pub(crate) struct PlacementArgs {
    /// Replicas of each shard, 3 or 5; with 5, any two nodes may fail
    #[arg(long, value_name = "N", value_parser = parse_replicas)]
    replicas: Option<u32>,

    /// The zones that should lead, the first choice first, separated by commas
    #[arg(long, value_name = "ZONES", value_delimiter = ',', value_parser = parse_zone)]
    leader_zones: Vec<String>,

    /// Spread the leaders over all zones again
    #[arg(long, conflicts_with = "leader_zones")]
    all_zones_lead: bool,

    #[command(flatten)]
    start: StartArgs,
}

fn parse_replicas(text: &str) -> Result<u32, &'static str> {
    let count = text.parse().ok().filter(|it| REPLICA_COUNTS.contains(it));
    count.ok_or("a shard has 3 or 5 replicas")
}

fn parse_zone(text: &str) -> Result<String, &'static str> {
    match text.trim() {
        "" => Err("the name of a zone is empty; to name no zone, give --all-zones-lead"),
        zone => Ok(zone.to_owned()),
    }
}

pub(crate) async fn run(args: PlacementArgs, context: &CliContext) -> Result<Exit, Failure> {
    let StartArgs { dry_run, watch } = args.start;
    if args.replicas.is_none() && args.leader_zones.is_empty() && !args.all_zones_lead {
        if dry_run || watch {
            return Err(Failure::usage("there is no change to plan or to watch")
                .next("give --replicas, --leader-zones or --all-zones-lead"));
        }
        return show(context).await;
    }
    let request = SetPlacementRequest {
        replicas: args.replicas.unwrap_or(0),
        leader_zones: args.leader_zones,
        all_zones_lead: args.all_zones_lead,
        dry_run,
    };
    let moves_leaders = request.all_zones_lead || !request.leader_zones.is_empty();
    let answer = if dry_run {
        context.admin(request, AdminClient::set_placement).await?
    } else {
        context.change(request, AdminClient::set_placement).await?
    };
    if moves_leaders {
        context.output.print_progress(LEADERS_FOLLOW);
    }
    if let Some(operation) = answer.operation.as_ref().filter(|_| watch) {
        return operations::watch(operation.number, context).await;
    }
    context.show(&answer, |_| changed(&answer, dry_run))
}

async fn show(context: &CliContext) -> Result<Exit, Failure> {
    let goal = context.status().await?.placement.unwrap_or_default();
    context.show(&goal, |_| status::placement_goal(&goal))
}

fn changed(answer: &SetPlacementResponse, dry_run: bool) -> String {
    let mut lines = Vec::from_iter(dry_run.then(|| "nothing was changed; the plan:".to_owned()));
    lines.extend(answer.placement.as_ref().map(status::placement_goal));
    lines.extend(answer.operation.as_ref().map(operations::describe));
    lines.push(match &*answer.moves {
        [] => "no replica has to be moved".to_owned(),
        moves => format!("\n{}", operations::moves_table(moves)),
    });
    lines.join("\n")
}
