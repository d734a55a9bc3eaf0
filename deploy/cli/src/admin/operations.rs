//! `quorate admin node`, `shard`, `balance` and `operations`: changes of the cluster that go on by themselves.

use std::time::Duration;

use clap::{Args, Subcommand};
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        output::{Painter, Style, enum_word, table},
        progress,
    },
};
use quorate_proto::{
    admin::{
        self, CancelOperationRequest, Health, ListOperationsRequest, ListOperationsResponse,
        NodeStatus, Operation, OperationState, ShardStatus, StartOperationRequest,
        StartOperationResponse,
    },
    ids::{NodeId, RingPosition, ShardId},
    operation::{OperationKind, ReplicaMove, ShardSplit},
    ring::RingRange,
};

use super::{join, repair, status};

/// How often `--watch` asks for the progress.
const WATCH_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct StartArgs {
    /// Change nothing, and print the plan
    #[arg(long)]
    pub(super) dry_run: bool,

    /// Wait until the operation has ended, and show its progress; it goes on without this command
    #[arg(long, conflicts_with = "dry_run")]
    pub(super) watch: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum NodeCommand {
    /// Show the nodes; the same as `quorate admin status`
    List(status::StatusArgs),
    /// Write the join token of a new node; started with it, the node gets its share of the replicas
    Add(join::AddArgs),
    /// Write the join token of a machine that takes the place of a failed node
    Replace(join::ReplaceArgs),
    /// Move everything that a node leads and has to other nodes; afterwards it can be stopped. A restart needs no drain
    #[command(visible_alias = "decommission")]
    Drain(NodeArgs),
    /// Give a drained node its share of the replicas again
    Return(NodeArgs),
    /// Remove a node that has no replicas, because it is drained; its data directory cannot join again
    Remove(NodeArgs),
}

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct NodeArgs {
    /// The node's number, as `quorate admin status` shows it
    #[arg(value_name = "N")]
    node: u64,

    #[command(flatten)]
    start: StartArgs,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ShardCommand {
    /// Split a shard in two, or as many as it takes to reach a number; no data is copied
    Split {
        /// The shard's number, as `quorate admin status` shows it
        #[arg(long, value_name = "N", required_unless_present = "until")]
        shard: Option<u32>,

        /// Where the new shard starts on the ring, as 16 hexadecimal digits; the middle of the shard if absent
        #[arg(long, value_name = "POSITION", value_parser = position)]
        at: Option<RingPosition>,

        /// Halve the widest shard, one after the other, until the cluster has this many
        #[arg(long, value_name = "SHARDS", conflicts_with_all = ["shard", "at"])]
        until: Option<u32>,

        #[command(flatten)]
        start: StartArgs,
    },
    /// Merge a shard with its narrower neighbour, or as many as it takes to reach a number; replicas first move to the same nodes
    Merge {
        /// The shard's number, as `quorate admin status` shows it; the merged shard gets a new one
        #[arg(long, value_name = "N", required_unless_present = "until")]
        shard: Option<u32>,

        /// Merge neighbours, one pair after the other, until the cluster has this many shards
        #[arg(long, value_name = "SHARDS", conflicts_with = "shard")]
        until: Option<u32>,

        #[command(flatten)]
        start: StartArgs,
    },
    /// Move a replica of a shard to another node
    Move {
        /// The shard's number, as `quorate admin status` shows it
        #[arg(long, value_name = "N")]
        shard: u32,

        /// The node that has the replica
        #[arg(long, value_name = "N")]
        from: u64,

        /// The node that gets it
        #[arg(long, value_name = "N")]
        to: u64,

        #[command(flatten)]
        start: StartArgs,
    },
    /// Make another node that has a replica the leader of a shard, until `admin balance` or new leading zones
    TransferLeader {
        /// The shard's number, as `quorate admin status` shows it
        #[arg(long, value_name = "N")]
        shard: u32,

        /// The new leader
        #[arg(long, value_name = "N")]
        to: u64,

        #[command(flatten)]
        start: StartArgs,
    },
    /// Start shards again that have lost their majority for good; shows first what may be lost
    Repair(repair::RepairArgs),
    /// Record at once the sales that returned nodes have kept after a repair, or say why that fails; gateways also record them by themselves
    Mend(repair::mend::MendArgs),
}

#[derive(Clone, Copy, Debug, Subcommand)]
pub(crate) enum OperationsCommand {
    /// List the operations that are under way, and the last ones that have ended
    List,
    /// End an operation; what it has changed stays so, and a split or a merge that has begun is finished
    Cancel {
        /// The operation's number
        #[arg(value_name = "N")]
        number: u64,
    },
}

pub(crate) async fn node(command: NodeCommand, context: &CliContext) -> Result<Exit, Failure> {
    let node = |args: NodeArgs| NodeId(args.node);
    let (kind, args) = match command {
        NodeCommand::List(args) => return status::run(&args, context).await,
        NodeCommand::Add(args) => return join::add(args, context).await,
        NodeCommand::Replace(args) => return join::replace(args, context).await,
        NodeCommand::Drain(args) => (OperationKind::DrainNode { node: node(args) }, args),
        NodeCommand::Return(args) => (OperationKind::ReturnNode { node: node(args) }, args),
        NodeCommand::Remove(args) => (OperationKind::RemoveNode { node: node(args) }, args),
    };
    start(kind, args.start, context).await
}

pub(crate) async fn shard(command: ShardCommand, context: &CliContext) -> Result<Exit, Failure> {
    let (kind, args) = match command {
        ShardCommand::Split {
            shard: Some(shard),
            at,
            start,
            ..
        } => {
            let shard = ShardId(shard);
            let at = match at {
                Some(at) => at,
                None => middle(shard, context).await?,
            };
            (OperationKind::SplitShard(ShardSplit { shard, at }), start)
        }
        ShardCommand::Split { until, start, .. } => {
            let shards = until.expect("clap requires --shard or --until");
            (OperationKind::SplitUntil { shards }, start)
        }
        ShardCommand::Merge {
            shard: Some(shard),
            start,
            ..
        } => {
            let shard = ShardId(shard);
            (OperationKind::MergeShard { shard }, start)
        }
        ShardCommand::Merge { until, start, .. } => {
            let shards = until.expect("clap requires --shard or --until");
            (OperationKind::MergeUntil { shards }, start)
        }
        ShardCommand::Move {
            shard,
            from,
            to,
            start,
        } => {
            let wanted = ReplicaMove {
                shard: ShardId(shard),
                from: NodeId(from),
                to: NodeId(to),
            };
            (OperationKind::MoveReplica(wanted), start)
        }
        ShardCommand::Repair(args) => return repair::run(args, context).await,
        ShardCommand::Mend(args) => return repair::mend::run(args, context).await,
        ShardCommand::TransferLeader { shard, to, start } => {
            let (shard, to) = (ShardId(shard), NodeId(to));
            (OperationKind::TransferLeader { shard, to }, start)
        }
    };
    start(kind, args, context).await
}

fn position(text: &str) -> Result<RingPosition, &'static str> {
    let position = u64::from_str_radix(text, 16)
        .ok()
        .filter(|_| text.len() == 16 && !text.starts_with('+'));
    position
        .map(RingPosition)
        .ok_or("a position has 16 hexadecimal digits, such as 3000000000000000")
}

/// The middle of a shard. The request names the position, so that it splits only once if it has to be repeated.
async fn middle(shard: ShardId, context: &CliContext) -> Result<RingPosition, Failure> {
    let status = context.status().await?;
    let found = status
        .shards
        .iter()
        .find(|found| found.shard == shard.get());
    let middle = found.and_then(ShardStatus::range).map(RingRange::middle);
    middle.ok_or_else(|| {
        Failure::usage(format!("there is no data shard {shard}"))
            .next("`quorate admin status` lists the shards")
    })
}

pub(crate) async fn balance(args: StartArgs, context: &CliContext) -> Result<Exit, Failure> {
    start(OperationKind::Rebalance, args, context).await
}

pub(crate) async fn operations(
    command: OperationsCommand,
    context: &CliContext,
) -> Result<Exit, Failure> {
    match command {
        OperationsCommand::List => {
            let method = AdminClient::list_operations;
            let answer = context.admin(ListOperationsRequest {}, method).await?;
            context.show(&answer, |painter| list(&answer, painter))
        }
        OperationsCommand::Cancel { number } => {
            let request = CancelOperationRequest { number };
            let answer = context.change(request, AdminClient::cancel_operation);
            context.done(&answer.await?, &format!("operation {number} is cancelled"))
        }
    }
}

async fn start(
    kind: OperationKind,
    args: StartArgs,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let request = StartOperationRequest {
        kind: Some(kind.into()),
        dry_run: args.dry_run,
    };
    let method = AdminClient::start_operation;
    let answer = match args.dry_run {
        true => context.admin(request, method).await?,
        false => context.change(request, method).await?,
    };
    if args.dry_run && !answer.moves.is_empty() {
        // The plan is made from the cluster view, which learns that a node is silent only when a copy to it is tried.
        let status = context.status().await;
        // If the status is not available, the plan is printed without warnings.
        let nodes = status.map(|status| status.nodes).unwrap_or_default();
        for NodeStatus {
            node_id, detail, ..
        } in unhealthy_targets(&answer.moves, &nodes)
        {
            tracing::warn!(
                "the plan copies replicas to node {node_id}, which is not healthy ({detail}); it is changed if that node does not answer"
            );
        }
    }
    match &answer.operation {
        Some(operation) if args.watch => watch(operation.number, context).await,
        _ => {
            let describe = |_| match (&answer.operation, args.dry_run) {
                (None, false) => format!("there is nothing to do: {}", why_not_needed(kind)),
                (None, true) if matches!(kind, OperationKind::TransferLeader { .. }) => {
                    format!("nothing was changed; the plan: {kind}")
                }
                _ => started(&answer, args.dry_run),
            };
            context.show(&answer, describe)
        }
    }
}

fn unhealthy_targets<'a>(
    moves: &'a [admin::ReplicaMove],
    nodes: &'a [NodeStatus],
) -> impl Iterator<Item = &'a NodeStatus> {
    let is_target =
        |node: &&NodeStatus| moves.iter().any(|planned| planned.to_node == node.node_id);
    nodes
        .iter()
        .filter(is_target)
        .filter(|node| node.health() != Health::Ok)
}

/// Waits until an operation has ended, and prints it.
pub(super) async fn watch(number: u64, context: &CliContext) -> Result<Exit, Failure> {
    let bar = progress::counter("steps", 0, context.output);
    let mut shown = String::new();
    loop {
        let method = AdminClient::list_operations;
        let answer = context.admin(ListOperationsRequest {}, method).await;
        let answer = answer.map_err(|failure| {
            failure.next("the operation goes on: look at it with `quorate admin operations list`")
        })?;
        let mut operations = answer.operations.iter();
        let operation = operations.find(|operation| operation.number == number);
        let operation = operation.ok_or_else(|| {
            Failure::unexpected(format!("operation {number} ended some time ago"))
        })?;
        let (done, left) = (operation.steps_done, operation.steps_left);
        bar.set_length(u64::from(done + left));
        bar.set_position(u64::from(done));
        let mut line = describe(operation);
        if let Some(problem) = problem(&answer) {
            line = format!("{line}; {problem}");
        }
        if operation.state() != OperationState::UnderWay {
            bar.finish_and_clear();
            context
                .output
                .print_message(operation, |_| describe(operation))?;
            return Ok(match operation.state() {
                OperationState::Done => Exit::Ok,
                _ => Exit::Failed,
            });
        }
        if bar.is_hidden() && line != shown {
            context.output.print_progress(&line);
        }
        bar.set_message(line.clone());
        shown = line;
        context.env.sleep(WATCH_INTERVAL).await;
    }
}

fn why_not_needed(kind: OperationKind) -> &'static str {
    match kind {
        OperationKind::SplitShard(_) => "a shard starts at this position already",
        OperationKind::SplitUntil { .. } => {
            "there are at least that many shards; `quorate admin shard merge` makes fewer"
        }
        OperationKind::MergeShard { .. } => "this shard is merged already",
        OperationKind::MergeUntil { .. } => {
            "there are at most that many shards; `quorate admin shard split` makes more"
        }
        _ => "the cluster is in this state already",
    }
}

/// The operation that was started, and its plan.
fn started(answer: &StartOperationResponse, dry_run: bool) -> String {
    let headline = match &answer.operation {
        Some(operation) => describe(operation),
        None => "nothing was changed; the plan:".to_owned(),
    };
    if !answer.splits.is_empty() {
        let rows = answer
            .splits
            .iter()
            .map(|split| [split.shard.to_string(), format!("{:016x}", split.at)]);
        return format!("{headline}\n\n{}", table(["shard", "split at"], &[0], rows));
    }
    if !answer.merges.is_empty() {
        let rows = answer.merges.iter().map(|merge| {
            [merge.lower_shard, merge.upper_shard, merge.new_shard].map(|it| it.to_string())
        });
        let merges = table(["merge shard", "with", "into"], &[0, 1, 2], rows);
        return if answer.moves.is_empty() {
            format!("{headline}\n\n{merges}")
        } else {
            let moves = moves_table(&answer.moves);
            format!(
                "{headline}\n\n{merges}\n\nThese replicas move, each before its merge:\n\n{moves}"
            )
        };
    }
    if answer.moves.is_empty() {
        return match dry_run {
            true => "no replica has to be moved, and no shard split or merged".to_owned(),
            false => headline,
        };
    }
    format!("{headline}\n\n{}", moves_table(&answer.moves))
}

/// A replica that is added has no source, and one that is removed no target.
pub(super) fn moves_table(moves: &[admin::ReplicaMove]) -> String {
    let node = |id: u64, none: &str| match id {
        0 => none.to_owned(),
        id => id.to_string(),
    };
    let rows = moves.iter().map(|wanted| {
        [
            wanted.shard.to_string(),
            node(wanted.from_node, "new"),
            node(wanted.to_node, "removed"),
        ]
    });
    table(["shard", "from node", "to node"], &[0, 1, 2], rows)
}

fn list(answer: &ListOperationsResponse, painter: Painter) -> String {
    let problem = problem(answer);
    let problem = problem.map(|problem| painter.paint(Style::Warning, &problem));
    let operations = match answer.operations.is_empty() {
        true => "there have been no operations".to_owned(),
        false => operations_table(&answer.operations),
    };
    problem
        .into_iter()
        .chain([operations])
        .collect::<Vec<_>>()
        .join("\n\n")
}

/// Why the operations do not go on; `None` if they do.
fn problem(answer: &ListOperationsResponse) -> Option<String> {
    let health = enum_word(answer.health().as_str_name(), "HEALTH_");
    let detail = &answer.detail;
    (answer.health() != Health::Ok)
        .then(|| format!("the system shard is {health}, so operations may stand still: {detail}"))
}

fn operations_table(operations: &[Operation]) -> String {
    let head = [
        "number",
        "operation",
        "by",
        "state",
        "steps done",
        "left",
        "",
    ];
    let rows = operations.iter().map(|operation| {
        [
            operation.number.to_string(),
            kind(operation),
            operation.started_by.clone(),
            state(operation),
            operation.steps_done.to_string(),
            operation.steps_left.to_string(),
            detail(operation),
        ]
    });
    table(head, &[0, 4, 5], rows)
}

/// One line about an operation.
pub(super) fn describe(operation: &Operation) -> String {
    let Operation { number, .. } = operation;
    let line = format!(
        "operation {number}, {}: {}",
        kind(operation),
        state(operation)
    );
    match &*detail(operation) {
        "" => line,
        detail => format!("{line} ({detail})"),
    }
}

fn kind(operation: &Operation) -> String {
    let kind: Option<&admin::OperationKind> = operation.kind.as_ref();
    let kind = kind.and_then(OperationKind::from_contract);
    kind.map_or_else(
        || "unknown to this version".to_owned(),
        |kind| kind.to_string(),
    )
}

fn state(operation: &Operation) -> String {
    enum_word(operation.state().as_str_name(), "OPERATION_STATE_")
}

/// What it waits for, or why it has failed.
fn detail(operation: &Operation) -> String {
    match operation.shard {
        Some(shard) => format!("shard {shard}: {}", operation.detail),
        None => operation.detail.clone(),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use quorate_common::ui::output::{Format, Output};

    use super::*;
    use crate::cli::Cli;

    fn drain() -> Operation {
        Operation {
            number: 7,
            kind: Some(OperationKind::DrainNode { node: NodeId(3) }.into()),
            started_by: "kim".to_owned(),
            state: OperationState::UnderWay.into(),
            steps_done: 4,
            steps_left: 5,
            shard: Some(2),
            detail: "node 4 is receiving its copy".to_owned(),
        }
    }

    #[test]
    fn an_operation_says_what_it_waits_for() {
        assert_eq!(
            describe(&drain()),
            "operation 7, drain node 3: under way (shard 2: node 4 is receiving its copy)"
        );
        let done = Operation {
            state: OperationState::Done.into(),
            shard: None,
            detail: String::new(),
            ..drain()
        };
        assert_eq!(describe(&done), "operation 7, drain node 3: done");
        let mut answer = ListOperationsResponse {
            operations: vec![done],
            health: Health::Ok.into(),
            detail: String::new(),
        };
        let painter = Output::new(Format::Table, true).painter();
        let listed = list(&answer, painter);
        assert!(listed.contains("drain node 3"), "{listed}");
        assert!(!listed.contains("stand still"), "{listed}");
        answer.health = Health::Unknown.into();
        answer.detail = "no leader is known".to_owned();
        let listed = list(&answer, painter);
        assert!(
            listed.contains("stand still: no leader is known"),
            "{listed}"
        );
    }

    #[test]
    fn a_plan_lists_every_move() {
        let mut answer = StartOperationResponse::default();
        assert_eq!(
            started(&answer, true),
            "no replica has to be moved, and no shard split or merged"
        );
        answer.moves.push(admin::ReplicaMove {
            shard: 2,
            from_node: 3,
            to_node: 4,
        });
        let plan = started(&answer, true);
        assert!(plan.starts_with("nothing was changed"), "{plan}");
        assert!(plan.contains("TO NODE"), "{plan}");
    }

    #[test]
    fn a_plan_names_the_targets_that_are_not_healthy() {
        let nodes = [(3, Health::Unknown), (4, Health::Unknown), (5, Health::Ok)];
        let nodes = nodes.map(|(node_id, health)| NodeStatus {
            node_id,
            health: health.into(),
            ..NodeStatus::default()
        });
        let moves = [4, 5, 4].map(|to_node| admin::ReplicaMove {
            shard: 1,
            from_node: 3,
            to_node,
        });
        let named = unhealthy_targets(&moves, &nodes).map(|node| node.node_id);
        assert_eq!(named.collect::<Vec<_>>(), [4]);
    }

    #[test]
    fn a_plan_cannot_be_watched() {
        let parses = |rest: &[&str]| {
            let command = ["quorate", "admin", "node", "drain", "3"];
            Cli::try_parse_from([&command, rest].concat()).is_ok()
        };
        assert!(parses(&["--watch"]));
        assert!(parses(&["--dry-run"]));
        assert!(!parses(&["--watch", "--dry-run"]));
    }
}
