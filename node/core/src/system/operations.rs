//! Operations, and the moves, splits and merges that they consist of.
//!
//! A move has three steps, and an interrupted one is continued by the next leader of the shard. A new replica joins the
//! shard without a vote. Once it has the data, it takes the place of the old one in the cluster view. The group then
//! changes its voters, and its leader reports that the new replica votes. Only after that is the old one deleted.
//!
//! A shard that grows takes the same steps without an old replica. One that shrinks takes only the last: the replica leaves the view,
//! the group changes its voters, and its leader reports that.
//!
//! A split has two: the view tells the shard to split, and the new shard reports when it works. An operation splits one shard at
//! a time, and only while its replicas are complete. A merge has the same two steps, after the moves that `merges` plans.
//!
//! Only so many moves and operations run at once. Those that cannot make progress, because a shard lacks its majority or a node
//! does not answer, are not counted, so a lost shard holds up no other.
//!
//! Invariants: a joining replica belongs to an operation that is under way or to a repair, and a shard has at most one; no replica is
//! given up while another one of its shard lacks data; every shard can have each of its replicas on a node of its own
//! that is not drained.

use quorate_proto::{
    cluster::{ClusterView, JoiningReplica, SettingChange, ShardInfo, SystemCommand},
    ids::{Epoch, NodeId, ReplicaId, ShardId},
    operation::{
        Operation, OperationKind, OperationResult, Plan, ReplicaMove, ShardSplit, Waiting,
    },
};

use super::{
    Decided, check_known, goal, leaders, merges,
    planner::{self, MoveKind},
    shard_mut, splits,
};
use crate::{ledger::versions, limits};

/// Stands in the place of the operator, with the number of the shard, in a split that the cluster has started itself. Stored
/// operations have no other mark of that cause, and replicas decide by it, so this text must never change.
const GROWTH: &str = "growth of shard";

/// The steps that a command would start; none for other commands.
pub(super) fn plan(view: &ClusterView, command: &SystemCommand) -> Plan {
    match command {
        SystemCommand::ChangeSetting(SettingChange::StartOperation { kind, .. })
            if is_needed(view, kind) == Ok(true) || has_started(view, kind) =>
        {
            if kind.is_merge() {
                return merges::plan(view, *kind);
            }
            Plan {
                moves: planner::moves(view, kind, &[]),
                splits: splits::plan(view, kind),
                ..Plan::default()
            }
        }
        SystemCommand::ChangeSetting(SettingChange::ChangeGoal { change, .. }) => Plan {
            moves: goal::plan(view, change),
            ..Plan::default()
        },
        _ => Plan::default(),
    }
}

/// Starts an operation for an operator.
pub(super) fn start(
    mut view: ClusterView,
    kind: OperationKind,
    operator: &str,
    dry_run: bool,
) -> Decided {
    if !is_needed(&view, &kind)? || dry_run {
        return Ok(None);
    }
    let has_unpinned = kind == OperationKind::Rebalance && leaders::unpin(&mut view);
    if has_started(&view, &kind) {
        return Ok(has_unpinned.then_some(view));
    }
    let under_way = progressing(&view).count();
    if under_way >= limits::OPERATIONS_AT_ONCE {
        return Err(format!(
            "{under_way} operations are under way: wait until one has ended, or cancel one"
        ));
    }
    match kind {
        OperationKind::DrainNode { node } => {
            if let Some(number) = started(&view, &OperationKind::ReturnNode { node }) {
                end(&mut view, number, OperationResult::Cancelled);
            }
            view.drained.push(node);
            for info in &mut view.shards {
                info.joining = info.joining.filter(|joining| joining.node != node);
            }
        }
        OperationKind::ReturnNode { node } => {
            match started(&view, &OperationKind::DrainNode { node }) {
                Some(number) => end(&mut view, number, OperationResult::Cancelled),
                None => view.drained.retain(|drained| *drained != node),
            }
        }
        OperationKind::RemoveNode { node } => remove_node(&mut view, node),
        OperationKind::MoveReplica(_)
        | OperationKind::TransferLeader { .. }
        | OperationKind::Rebalance
        | OperationKind::SplitShard(_)
        | OperationKind::SplitUntil { .. }
        | OperationKind::MergeShard { .. }
        | OperationKind::MergeUntil { .. } => {}
    }
    add(&mut view, kind, operator);
    Ok(Some(view))
}

/// Starts to balance the replicas, unless that is under way: a balance plans each step by the nodes and the goal of that moment.
pub(super) fn rebalance(view: &mut ClusterView, started_by: &str) {
    if !has_started(view, &OperationKind::Rebalance) {
        add(view, OperationKind::Rebalance, started_by);
    }
}

/// Whether such an operation is under way.
pub(super) fn has_started(view: &ClusterView, kind: &OperationKind) -> bool {
    started(view, kind).is_some()
}

/// The number of such an operation, if one is under way.
fn started(view: &ClusterView, kind: &OperationKind) -> Option<u64> {
    let mut operations = view.operations.iter();
    let operation = operations.find(|it| it.kind == *kind && is_under_way(it));
    operation.map(|operation| operation.number)
}

/// Adds an operation. [`advance`] takes its first steps.
fn add(view: &mut ClusterView, kind: OperationKind, started_by: &str) {
    view.operations.push(Operation {
        number: view.operations.last().map_or(1, |last| last.number + 1),
        kind,
        started_by: started_by.to_owned(),
        done: 0,
        left: 0,
        changing: Vec::new(),
        waits: None,
        silent: Vec::new(),
        result: None,
    });
}

/// Ends an operation. Replicas that have joined are given up; one that has taken the place of another stays. A split
/// or a merge that has begun is finished.
pub(super) fn cancel(mut view: ClusterView, number: u64) -> Decided {
    let mut operations = view.operations.iter();
    let operation = operations.find(|operation| operation.number == number);
    match operation.map(|operation| &operation.result) {
        None => Err(format!("there is no operation {number}")),
        Some(Some(OperationResult::Cancelled)) => Ok(None),
        Some(Some(_)) => Err(format!("operation {number} has already ended")),
        Some(None) => {
            end(&mut view, number, OperationResult::Cancelled);
            Ok(Some(view))
        }
    }
}

/// Puts a joining replica that has the data in the place of the one that it replaces. A late or repeated report changes
/// nothing.
pub(super) fn replica_ready(mut view: ClusterView, shard: ShardId, replica: ReplicaId) -> Decided {
    let info = shard_mut(&mut view, shard)?;
    let Some(joining) = info.joining.filter(|joining| joining.replica == replica) else {
        return Ok(None);
    };
    if info.refilling_elsewhere(joining.replaces).is_some() {
        return Ok(None);
    }
    for placed in &mut info.replicas {
        if placed.1 == joining.replaces {
            info.refilling.retain(|refilling| *refilling != placed.0);
            *placed = (joining.replica, joining.node);
        }
    }
    if joining.replaces == planner::NO_NODE {
        info.replicas.push((joining.replica, joining.node));
    }
    info.refilling.push(joining.replica);
    info.joining = None;
    if let Some(operation) = find(&mut view, joining.operation) {
        operation.done += 1;
    } else if versions::keeps_placement_goal(&view) {
        // The shard is growing back after a repair, and the node that was left should not lead everything.
        leaders::spread(&mut view);
    }
    Ok(Some(view))
}

/// Gives up a joining replica whose node does not answer, or one that was to lead. A late or repeated report changes
/// nothing.
pub(super) fn replica_silent(mut view: ClusterView, shard: ShardId, replica: ReplicaId) -> Decided {
    let info = shard_mut(&mut view, shard)?;
    let Some(joining) = info.joining.filter(|joining| joining.replica == replica) else {
        let Some(node) = info.node_of(replica) else {
            return Ok(None);
        };
        let why = format!("node {node} does not answer");
        return Ok(end_transfers(
            view,
            shard,
            node,
            &OperationResult::Failed(why),
        ));
    };
    info.joining = None;
    let JoiningReplica {
        node, operation, ..
    } = joining;
    if let Some(repair) = &mut info.repair {
        repair.avoided = Some(node);
    }
    if let Some(operation) = find(&mut view, operation) {
        operation.silent.retain(|silent| *silent != node);
        operation.silent.push(node);
        if let OperationKind::MoveReplica(_) = operation.kind {
            let why = format!("node {node} does not answer");
            end(&mut view, joining.operation, OperationResult::Failed(why));
        }
    }
    Ok(Some(view))
}

/// Notes that this node leads the shard.
pub(super) fn leader_transferred(view: ClusterView, shard: ShardId, to: NodeId) -> Decided {
    Ok(end_transfers(view, shard, to, &OperationResult::Done))
}

/// Ends the operations that wanted this node to lead the shard; `None` if there is none.
fn end_transfers(
    mut view: ClusterView,
    shard: ShardId,
    to: NodeId,
    result: &OperationResult,
) -> Option<ClusterView> {
    let wanted = OperationKind::TransferLeader { shard, to };
    let operations = view.operations.iter();
    let ended = operations.filter(|operation| operation.kind == wanted && is_under_way(operation));
    let ended: Vec<u64> = ended.map(|operation| operation.number).collect();
    for number in &ended {
        end(&mut view, *number, result.clone());
    }
    (!ended.is_empty()).then_some(view)
}

/// Drains a node that does not answer, so that its replicas are copied from the others. An operator who cancels this has
/// the last word until the node answers again.
pub(super) fn node_silent(mut view: ClusterView, node: NodeId) -> Decided {
    if view.silent.contains(&node) || view.drained.contains(&node) {
        return Ok(None);
    }
    view.silent.push(node);
    let by = format!("silence of node {node}");
    start(view, OperationKind::DrainNode { node }, &by, false)
}

/// Lets a node have replicas again that was drained because it did not answer.
pub(super) fn node_answers(mut view: ClusterView, node: NodeId) -> Decided {
    if !view.silent.contains(&node) {
        return Ok(None);
    }
    view.silent.retain(|silent| *silent != node);
    let kind = OperationKind::ReturnNode { node };
    let returned = start(view.clone(), kind, &format!("node {node}"), false)?;
    Ok(returned.or(Some(view)))
}

/// Replaces a shard by its two parts, or two shards by the one into which they were merged. A late or repeated report changes nothing.
pub(super) fn split_finished(mut view: ClusterView, new_shard: ShardId) -> Decided {
    let is_finished = view.finish_split(new_shard) || view.finish_merge(new_shard);
    Ok(is_finished.then_some(view))
}

/// Splits a shard in the middle, unless its range has changed, the cluster is busy with an operation, or its nodes are full. The
/// shard then reports again later.
pub(super) fn shard_outgrown(view: ClusterView, shard: ShardId, epoch: Epoch) -> Decided {
    let info = shard_info(&view, shard)?;
    let is_due =
        info.epoch == epoch && progressing(&view).next().is_none() && splits::has_spare_room(&view);
    let Some(range) = info.range.filter(|_| is_due) else {
        return Ok(None);
    };
    let kind = OperationKind::SplitShard(ShardSplit {
        shard,
        at: range.middle(),
    });
    start(view, kind, &format!("{GROWTH} {shard}"), false)
}

/// Takes every step that is possible now. Called after each change of the view.
pub(super) fn advance(view: &mut ClusterView) {
    let has_goal = versions::keeps_placement_goal(view);
    advance_each(view, |kind| kind != OperationKind::Rebalance || !has_goal);
    // A balance may try the same shard for ever, so it gets only the shards that the other operations leave.
    advance_each(view, |kind| kind == OperationKind::Rebalance && has_goal);
    // A merge waits for all other operations, and one of them may have ended just now.
    if view
        .operations
        .iter()
        .any(|it| it.kind.is_merge() && is_under_way(it))
    {
        advance_each(view, |kind| {
            kind.is_merge() || kind == OperationKind::Rebalance
        });
    }
    let ended = view.operations.iter().filter(|it| !is_under_way(it));
    let mut surplus = ended.count().saturating_sub(limits::OPERATIONS_KEPT_MAX);
    view.operations.retain(|operation| {
        let is_surplus = surplus > 0 && !is_under_way(operation);
        surplus -= usize::from(is_surplus);
        !is_surplus
    });
}

/// Takes the steps of these operations, also of one that another one starts meanwhile.
fn advance_each(view: &mut ClusterView, is_due: impl Fn(OperationKind) -> bool) {
    let mut at = 0;
    while let Some(operation) = view.operations.get(at) {
        if is_under_way(operation) && is_due(operation.kind) {
            let mut operation = operation.clone();
            let result = match operation.kind {
                OperationKind::SplitShard(_) | OperationKind::SplitUntil { .. } => {
                    split_next(view, &mut operation)
                }
                kind if kind.is_merge() => merges::merge_next(view, &mut operation),
                _ => move_next(view, &mut operation),
            };
            let number = operation.number;
            view.operations[at] = operation;
            if let Some(result) = result {
                end(view, number, result);
            }
        }
        at += 1;
    }
}

/// Starts the next split of an operation if the last one is finished. Returns its result if it has ended.
fn split_next(view: &mut ClusterView, operation: &mut Operation) -> Option<OperationResult> {
    let is_finished =
        |shard: &mut ShardId| shard_info(view, *shard).is_ok_and(|info| info.splitting.is_none());
    operation.done += operation.changing.extract_if(.., is_finished).count() as u32;
    let planned = splits::plan(view, &operation.kind);
    operation.left = (planned.len() + operation.changing.len()) as u32;
    let is_ready = |next: &&ShardSplit| {
        shard_info(view, next.shard).is_ok_and(|info| state(view, info).is_none())
            && !is_stalled(view, next.shard)
    };
    if operation.changing.iter().all(|it| is_stalled(view, *it))
        && let Some(next) = planned.iter().find(is_ready)
    {
        splits::begin(view, *next);
        operation.changing.push(next.shard);
    }
    let planned = planned.iter().map(|next| next.shard);
    operation.waits = waiting(view, operation.changing.iter().copied().chain(planned));
    // With fewer nodes than at its start, the plan may end early.
    operation
        .waits
        .is_none()
        .then(|| match is_needed(view, &operation.kind) {
            Ok(_) => OperationResult::Done,
            Err(why) => OperationResult::Failed(why),
        })
}

/// Starts the moves of one operation that can be started. Returns its result if it has ended.
fn move_next(view: &mut ClusterView, operation: &mut Operation) -> Option<OperationResult> {
    let number = operation.number;
    let is_changing = |shard: &ShardId| {
        shard_info(view, *shard).is_ok_and(|info| {
            info.joining.is_some_and(|it| it.operation == number) || info.is_changing_voters()
        })
    };
    operation.changing.retain(is_changing);
    // A single move is not repeated if another operation undoes it.
    let is_moved = matches!(operation.kind, OperationKind::MoveReplica(_)) && operation.done > 0;
    if operation.changing.is_empty()
        && !is_moved
        && let Err(why) = is_needed(view, &operation.kind)
    {
        return Some(OperationResult::Failed(why));
    }
    let mut moves = match is_moved {
        true => Vec::new(),
        false => planner::moves(view, &operation.kind, &operation.silent),
    };
    while moves_in_progress(view) < limits::MOVES_AT_ONCE
        && let Some(at) = moves.iter().position(|next| can_start(view, next))
    {
        let next = moves.remove(at);
        if MoveKind::of(next) == MoveKind::Remove {
            remove_replica(view, next);
            operation.done += 1;
        } else {
            begin_move(view, next, operation.number);
        }
        operation.changing.retain(|shard| *shard != next.shard);
        operation.changing.push(next.shard);
    }
    let own = joining(view).filter(|joining| joining.operation == operation.number);
    operation.left = (moves.len() + own.count()) as u32;
    operation.waits = match operation.kind {
        OperationKind::TransferLeader { shard, to } => Some(Waiting {
            shard,
            reason: format!(
                "node {to} does not lead it yet; it needs the whole log and a correct clock"
            ),
        }),
        _ => {
            let planned = moves.iter().map(|next| next.shard);
            let own = operation.changing.iter().copied().chain(planned);
            waiting(view, own.chain(still_hosted(view, operation.kind)))
        }
    };
    operation.waits.is_none().then_some(OperationResult::Done)
}

/// For a drain, the shards whose replicas another operation is moving off its node. That one may still be cancelled.
fn still_hosted(view: &ClusterView, kind: OperationKind) -> impl Iterator<Item = ShardId> {
    let is_left = move |joining: JoiningReplica| {
        let node = joining.replaces;
        kind == OperationKind::DrainNode { node } && versions::keeps_placement_goal(view)
    };
    let left = view
        .shards
        .iter()
        .filter(move |it| it.joining.is_some_and(is_left));
    left.map(|info| info.shard)
}

pub(super) fn begin_move(view: &mut ClusterView, next: ReplicaMove, operation: u64) {
    let ReplicaMove { shard, from, to } = next;
    for info in view.shards.iter_mut().filter(|info| info.shard == shard) {
        info.joining = Some(JoiningReplica {
            replica: info.next_replica_id,
            node: to,
            replaces: from,
            operation,
        });
        info.next_replica_id = ReplicaId(info.next_replica_id.get() + 1);
    }
}

/// Takes a replica out of its shard. This cannot be taken back.
fn remove_replica(view: &mut ClusterView, ReplicaMove { shard, from, .. }: ReplicaMove) {
    for info in view.shards.iter_mut().filter(|info| info.shard == shard) {
        let leaving = info.replica_on(from);
        info.replicas.retain(|(_, node)| *node != from);
        info.refilling.retain(|replica| Some(*replica) != leaving);
        info.leaving = leaving;
    }
}

/// Ends an operation that is under way, and gives up its joining replicas. A node that is not drained completely gets
/// replicas again. Leaders are spread anew, unless the operator has asked for one particular placement.
fn end(view: &mut ClusterView, number: u64, result: OperationResult) {
    for info in &mut view.shards {
        info.joining = info.joining.filter(|joining| joining.operation != number);
    }
    let Some(operation) = find(view, number) else {
        return;
    };
    // A split that has begun cannot be taken back.
    if let OperationKind::SplitShard(_) | OperationKind::SplitUntil { .. } = operation.kind {
        let begun = operation.changing.len() as u32;
        operation.done += begun;
        operation.left = operation.left.saturating_sub(begun);
    }
    operation.changing.clear();
    operation.waits = None;
    let (kind, is_for_growth) = (operation.kind, operation.started_by.starts_with(GROWTH));
    if let OperationKind::DrainNode { node } = kind
        && result != OperationResult::Done
    {
        view.drained.retain(|drained| *drained != node);
    }
    match kind {
        OperationKind::TransferLeader { shard, to } if result == OperationResult::Done => {
            let pinned = versions::keeps_placement_goal(view).then_some(to);
            for info in view.shards.iter_mut().filter(|info| info.shard == shard) {
                info.chosen_leader = Some(to);
                info.pinned_leader = pinned;
            }
        }
        OperationKind::TransferLeader { .. } | OperationKind::MoveReplica(_) => {}
        _ => leaders::spread(view),
    }
    // Merges gather replicas on fewer nodes. A split leaves the new shard on the nodes of the old one, which were too busy.
    let is_uneven = kind.is_merge()
        || (is_for_growth && versions::keeps_placement_goal(view) && view.has_idle_node());
    if is_uneven && !planner::moves(view, &OperationKind::Rebalance, &[]).is_empty() {
        rebalance(view, &format!("operation {number}"));
    }
    if let Some(operation) = find(view, number) {
        operation.result = Some(result);
    }
}

/// Keeps a disk of a node from joining again.
pub(super) fn bar_disk(view: &mut ClusterView, disk: (NodeId, u64)) {
    view.removed.push(disk);
    let surplus = view.removed.len().saturating_sub(limits::NODES_MAX);
    view.removed.drain(..surplus);
}

fn remove_node(view: &mut ClusterView, node: NodeId) {
    if let Some(info) = view.nodes.iter().find(|info| info.id == node) {
        bar_disk(view, (node, info.incarnation));
    }
    view.nodes.retain(|info| info.id != node);
    view.drained.retain(|drained| *drained != node);
    view.silent.retain(|silent| *silent != node);
    view.unresponsive.retain(|other| *other != node);
}

/// Whether the operation would change anything.
///
/// # Errors
/// It must not be carried out; the reason as a sentence.
fn is_needed(view: &ClusterView, kind: &OperationKind) -> Result<bool, String> {
    match *kind {
        OperationKind::DrainNode { node } => {
            check_known(view, node)?;
            let is_drained = view.drained.contains(&node);
            if !is_drained {
                check_enough_without(view, node)?;
            }
            Ok(!is_drained)
        }
        OperationKind::ReturnNode { node } => {
            check_known(view, node)?;
            Ok(view.drained.contains(&node))
        }
        OperationKind::RemoveNode { node } => {
            if view.removed.iter().any(|(removed, _)| *removed == node)
                && view.nodes.iter().all(|info| info.id != node)
            {
                return Ok(false);
            }
            check_known(view, node)?;
            check_vacated(view, node)?;
            if !view.drained.contains(&node) {
                check_enough_without(view, node)?;
            }
            Ok(true)
        }
        OperationKind::MoveReplica(wanted @ ReplicaMove { shard, from, to }) => {
            let info = shard_info(view, shard)?;
            check_known(view, to)?;
            match (info.replica_on(from), info.replica_on(to)) {
                (None, Some(_)) => Ok(false),
                (None, None) => Err(format!("node {from} has no replica of shard {shard}")),
                (Some(_), Some(_)) => {
                    Err(format!("node {to} already has a replica of shard {shard}"))
                }
                (Some(_), None) if view.drained.contains(&to) => {
                    Err(format!("node {to} is drained and gets no replicas"))
                }
                (Some(_), None) => check_suits_goal(view, info, wanted).map(|()| true),
            }
        }
        OperationKind::TransferLeader { shard, to } => {
            let info = shard_info(view, shard)?;
            match info.replica_on(to) {
                None => Err(format!("node {to} has no replica of shard {shard}")),
                Some(replica) if info.refilling.contains(&replica) => Err(format!(
                    "node {to} is still receiving its copy of shard {shard}"
                )),
                Some(_) if view.drained.contains(&to) => {
                    Err(format!("node {to} is drained and leads no shard"))
                }
                Some(_) => Ok(true),
            }
        }
        OperationKind::Rebalance => Ok(true),
        OperationKind::SplitShard(split) => {
            splits::is_needed(view, shard_info(view, split.shard)?, split)
        }
        OperationKind::SplitUntil { shards } => splits::needs_more(view, shards as usize),
        OperationKind::MergeShard { .. } | OperationKind::MergeUntil { .. } => {
            merges::is_needed(view, *kind)
        }
    }
}

/// Refuses a move that the placement goal would undo.
fn check_suits_goal(
    view: &ClusterView,
    info: &ShardInfo,
    wanted: ReplicaMove,
) -> Result<(), String> {
    let ReplicaMove { shard, from, to } = wanted;
    let score = planner::scores_around(view, wanted);
    let Some((before, after)) = score.filter(|(before, after)| after > before) else {
        return Ok(());
    };
    Err(if info.joining.is_some_and(|joining| joining.node == to) {
        format!("node {to} is already receiving a copy of shard {shard}")
    } else if after.crowding > before.crowding {
        format!(
            "shard {shard} has another replica in the zone of node {to}: choose a node in another zone"
        )
    } else {
        format!(
            "shard {shard} is to be led from the zone of node {from}: choose a node in that zone"
        )
    })
}

/// Refuses to give up a node if a shard could then not have each replica on a node of its own.
fn check_enough_without(view: &ClusterView, node: NodeId) -> Result<(), String> {
    let wanted = |info: &ShardInfo| info.replicas.len() + info.replicas_lacking();
    let needed = match &view.goal {
        Some(goal) => goal.replicas as usize,
        None => view.shards.iter().map(wanted).max().unwrap_or(0),
    };
    let other_remedy = if needed > limits::REPLICAS {
        ", or choose fewer replicas"
    } else {
        ""
    };
    let stays = |id: NodeId| id != node && !view.drained.contains(&id);
    let left = view.nodes.iter().filter(|info| stays(info.id)).count();
    match left >= needed {
        true => Ok(()),
        false => Err(format!(
            "a shard has {needed} replicas, each on a node of its own, and without node {node} only {left} nodes could \
             have one: add a node first{other_remedy}"
        )),
    }
}

/// Refuses to remove a node that has replicas, or may have one that still votes.
fn check_vacated(view: &ClusterView, node: NodeId) -> Result<(), String> {
    let has_replica = |info: &&ShardInfo| info.placed().any(|(_, host)| host == node);
    let count = view.shards.iter().filter(has_replica).count();
    if count > 0 {
        let advice = match view.drained.contains(&node) {
            true => "wait until it is drained",
            false => "drain it first",
        };
        return Err(format!(
            "node {node} still has replicas of {count} shards: {advice}"
        ));
    }
    let changing = view
        .shards
        .iter()
        .find_map(|info| Some((info.shard, state(view, info)?)));
    match changing {
        None => Ok(()),
        Some((shard, state)) => Err(format!(
            "shard {shard} is changing its replicas ({state}): remove node {node} afterwards"
        )),
    }
}

/// What a shard waits for before its replicas are complete; `None` if they are.
pub(super) fn state(view: &ClusterView, info: &ShardInfo) -> Option<String> {
    let refilling = info.refilling.first().and_then(|id| info.node_of(*id));
    let receiving = refilling.or(info.joining.map(|joining| joining.node));
    match (info.forming, receiving) {
        (Some(_), _) => Some("its group is being formed".to_owned()),
        (None, Some(node)) => Some(format!("node {node} is receiving its copy")),
        (None, None) if info.leaving.is_some() => {
            Some("a replica is giving up its vote".to_owned())
        }
        (None, None) => {
            let merged = view.merge_of(info.shard).map(|merge| merge.new_shard);
            let new_shard = info.splitting.map(|split| split.new_shard).or(merged)?;
            Some(format!(
                "a majority of its replicas has yet to start shard {new_shard}"
            ))
        }
    }
}

/// What an operation waits for: the first of these shards that can make progress, or else the first.
pub(super) fn waiting(
    view: &ClusterView,
    shards: impl Iterator<Item = ShardId>,
) -> Option<Waiting> {
    let shard = shards.min_by_key(|shard| is_stalled(view, *shard))?;
    let reason = if is_stalled(view, shard) {
        "it has no majority".to_owned()
    } else {
        let info = shard_info(view, shard).ok();
        let state = info.and_then(|info| state(view, info));
        state.unwrap_or_else(|| "other shards come first".to_owned())
    };
    Some(Waiting { shard, reason })
}

fn is_stalled(view: &ClusterView, shard: ShardId) -> bool {
    let may_be = !view.unresponsive.is_empty() || !view.absent.is_empty();
    may_be && shard_info(view, shard).is_ok_and(|info| view.lacks_majority(info))
}

/// The operations under way that do not only wait for shards without a majority.
fn progressing(view: &ClusterView) -> impl Iterator<Item = &Operation> {
    view.operations.iter().filter(|operation| {
        let waits = operation.waits.as_ref();
        is_under_way(operation) && waits.is_none_or(|waits| !is_stalled(view, waits.shard))
    })
}

/// Whether a planned move is possible now. It may depend on an earlier one of the same shard.
pub(super) fn can_start(view: &ClusterView, next: &ReplicaMove) -> bool {
    let to_node = moving(view).filter(|joining| joining.node == next.to);
    // The plan counts replicas that are still to be added or removed.
    let has_source = |info: &ShardInfo| match MoveKind::of(*next) {
        MoveKind::Add => info.replicas.len() < view.replicas_wanted(),
        MoveKind::Remove if !can_spare(view, info, next.from) => false,
        MoveKind::Remove | MoveKind::Move => info.replica_on(next.from).is_some(),
    };
    to_node.count() < limits::MOVES_TO_NODE_AT_ONCE
        && !is_stalled(view, next.shard)
        && view.merge_of(next.shard).is_none()
        && view.shards.iter().any(|info| {
            info.shard == next.shard
                && info.forming.is_none()
                && info.joining.is_none()
                && info.splitting.is_none()
                && info.leaving.is_none()
                && has_source(info)
                && info.replica_on(next.to).is_none()
                && info.refilling_elsewhere(next.from).is_none()
        })
}

/// Whether a shard has more replicas than the goal, and keeps a majority without the one on this node.
fn can_spare(view: &ClusterView, info: &ShardInfo, node: NodeId) -> bool {
    let mut rest = info.clone();
    rest.replicas.retain(|(_, host)| *host != node);
    rest.replicas.len() >= view.replicas_wanted() && !view.lacks_majority(&rest)
}

fn joining(view: &ClusterView) -> impl Iterator<Item = &JoiningReplica> {
    view.shards.iter().filter_map(|info| info.joining.as_ref())
}

/// The replicas that are joining on a node that answers, or leaving, in shards that have their majority.
fn moves_in_progress(view: &ClusterView) -> usize {
    let joining = moving(view).filter(|it| !view.unresponsive.contains(&it.node));
    let shards = view.shards.iter();
    let shrinking = shards.filter(|info| info.leaving.is_some() && !view.lacks_majority(info));
    joining.count() + shrinking.count()
}

/// The joining replicas of shards that have their majority.
fn moving(view: &ClusterView) -> impl Iterator<Item = JoiningReplica> {
    let shards = view.shards.iter();
    shards.filter_map(|info| info.joining.filter(|_| !view.lacks_majority(info)))
}

fn is_under_way(operation: &Operation) -> bool {
    operation.result.is_none()
}

fn find(view: &mut ClusterView, number: u64) -> Option<&mut Operation> {
    let mut operations = view.operations.iter_mut();
    operations.find(|operation| operation.number == number)
}

fn shard_info(view: &ClusterView, shard: ShardId) -> Result<&ShardInfo, String> {
    let info = view.shards.iter().find(|info| info.shard == shard);
    info.ok_or_else(|| format!("there is no shard {shard}"))
}
