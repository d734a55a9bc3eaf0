//! Which shards an operation merges, and the steps that lead there (`docs/internals/adr/0046`).
//!
//! Invariant: a merge begins only while both shards have complete replicas on the same nodes, and all of these answer.

use quorate_proto::{
    cluster::{ClusterView, ShardInfo},
    ids::{NodeId, ReplicaId, ShardId},
    merge::{Merge, ShardMerge},
    operation::{Operation, OperationKind, OperationResult, Plan, ReplicaMove, Waiting},
    ring::{RingRange, even_split},
};

use super::{operations, splits};

/// A data shard in a plan.
#[derive(Clone)]
struct Planned {
    shard: ShardId,
    range: RingRange,
    nodes: Vec<NodeId>,
}

/// Whether the operation would merge anything.
///
/// # Errors
/// It is not possible; the reason as a sentence.
pub(super) fn is_needed(view: &ClusterView, kind: OperationKind) -> Result<bool, String> {
    let shards = planned_shards(view);
    let is_needed = match kind {
        OperationKind::MergeShard { shard } if view.merged_shard(shard).is_some() => false,
        OperationKind::MergeShard { shard } if view.merge_of(shard).is_some() => false,
        OperationKind::MergeShard { shard } if shards.iter().all(|it| it.shard != shard) => {
            return Err(format!("there is no data shard {shard}"));
        }
        OperationKind::MergeUntil {
            shards: count @ 1..,
        } => shards.len() > count as usize,
        OperationKind::MergeShard { .. } if shards.len() > 1 => true,
        _ => return Err("a cluster needs at least one data shard".to_owned()),
    };
    if is_needed && view.is_being_restored() {
        return Err("a backup is being restored: merge shards afterwards".to_owned());
    }
    Ok(is_needed)
}

/// The remaining merges and the moves before each, in order. Those that have begun are not among them.
pub(super) fn plan(view: &ClusterView, kind: OperationKind) -> Plan {
    let mut shards = planned_shards(view);
    let mut plan = Plan::default();
    let first_new = splits::next_shard(view).get();
    let kept = kept_shards(&shards, kind);
    while let Some(at) = next_pair(&shards, kind, &kept) {
        let (lower, upper) = (&shards[at], &shards[at + 1]);
        // The narrower one has fewer rows to copy.
        let (moved, target) = if lower.range.width() < upper.range.width() {
            (lower, upper)
        } else {
            (upper, lower)
        };
        plan.moves.extend(alignment(view, moved, target));
        let new = Planned {
            shard: ShardId(first_new + plan.merges.len() as u32),
            range: RingRange::joined([lower.range, upper.range]).expect("they are neighbours"),
            nodes: target.nodes.clone(),
        };
        plan.merges.push(ShardMerge {
            parts: [lower.shard, upper.shard],
            new_shard: new.shard,
        });
        shards.splice(at..at + 2, [new]);
    }
    plan
}

/// Takes the next step of an operation, if it is possible now. Returns its result if it has ended.
pub(super) fn merge_next(
    view: &mut ClusterView,
    operation: &mut Operation,
) -> Option<OperationResult> {
    let plan = plan(view, operation.kind);
    operation.left = (plan.moves.len() + plan.merges.len()) as u32;
    let parts = match (&view.merging, plan.merges.first()) {
        (Some(merge), _) => merge.parts,
        (None, Some(next)) => next.parts,
        (None, None) => return Some(OperationResult::Done),
    };
    if obstacle(view, operation, parts).is_none() {
        match plan.moves.first().filter(|it| parts.contains(&it.shard)) {
            Some(next) if operations::can_start(view, next) => {
                operations::begin_move(view, *next, operation.number);
            }
            Some(_) => {}
            None => {
                begin(view, plan.merges[0]);
                // It cannot be taken back, so it also counts if the operation is cancelled.
                operation.done += 1;
                operation.left -= 1;
            }
        }
    }
    let waits = obstacle(view, operation, parts);
    operation.waits = waits.or_else(|| operations::waiting(view, parts.into_iter()));
    None
}

/// Why neither a move nor the merge of these shards can begin.
fn obstacle(view: &ClusterView, operation: &Operation, parts: [ShardId; 2]) -> Option<Waiting> {
    let infos = view.shards.iter().filter(|it| parts.contains(&it.shard));
    let is_changing = |it: &&ShardInfo| operations::state(view, it).is_some();
    if let Some(info) = infos.clone().find(is_changing) {
        return operations::waiting(view, [info.shard].into_iter());
    }
    // It could move the replicas apart again, or split what was merged.
    let comes_first = |other: &&Operation| match other.kind {
        OperationKind::TransferLeader { .. } => false,
        kind if kind.is_merge() => other.number < operation.number,
        _ => true,
    };
    let mut under_way = view.operations.iter().filter(|it| it.result.is_none());
    if let Some(other) = under_way.find(comes_first) {
        return Some(Waiting {
            shard: parts[0],
            reason: format!("operation {} comes first", other.number),
        });
    }
    let most = infos.clone().map(|it| it.replicas.len()).max().unwrap_or(0);
    infos.into_iter().find_map(|info| {
        let mut nodes = info.replicas.iter().map(|(_, node)| node);
        let lacks_disk = view.absent.iter().any(|it| it.shard == info.shard);
        let reason = match nodes.find(|node| view.unresponsive.contains(node)) {
            Some(node) => format!("node {node} does not answer"),
            None if lacks_disk || info.replicas.len() < most || info.replicas_lacking() > 0 => {
                "it lacks a replica".to_owned()
            }
            None => return None,
        };
        let shard = info.shard;
        Some(Waiting { shard, reason })
    })
}

/// Tells two shards on the same nodes to merge.
fn begin(view: &mut ClusterView, ShardMerge { parts, new_shard }: ShardMerge) {
    let infos = view
        .shards
        .iter_mut()
        .filter(|it| parts.contains(&it.shard));
    let mut infos: Vec<&mut ShardInfo> = infos.collect();
    let first_id = infos.iter().map(|it| it.next_replica_id.get()).max();
    let first_id = first_id.unwrap_or_default();
    let nodes = infos[0].replicas.iter().map(|(_, node)| *node);
    let replicas: Vec<_> = (first_id..).map(ReplicaId).zip(nodes).collect();
    for info in &mut infos {
        info.next_replica_id = ReplicaId(first_id + replicas.len() as u64);
    }
    view.merging = Some(Merge {
        parts,
        new_shard,
        replicas,
    });
}

/// The data shards in ring order, once the moves and the merge that have begun are finished.
fn planned_shards(view: &ClusterView) -> Vec<Planned> {
    let mut view = view.clone();
    if let Some(new_shard) = view.merging.as_ref().map(|it| it.new_shard) {
        view.finish_merge(new_shard);
    }
    let planned = view.shards.iter().filter_map(|info| {
        let replaced = info.joining.map(|joining| joining.replaces);
        let nodes = info.placed().map(|(_, node)| node);
        Some(Planned {
            shard: info.shard,
            range: info.range?,
            nodes: nodes.filter(|node| Some(*node) != replaced).collect(),
        })
    });
    planned.collect()
}

/// The ranges at whose starts a shard will still start in the end, in ring order: those closest to an even division of the ring.
fn kept_shards(shards: &[Planned], kind: OperationKind) -> Vec<RingRange> {
    let OperationKind::MergeUntil { shards: count } = kind else {
        return Vec::new();
    };
    let even = even_split(count.clamp(1, shards.len().max(1) as u32));
    let mut rest = shards;
    let mut kept = Vec::new();
    for (done, ideal) in even.iter().enumerate() {
        // Each later boundary needs a shard too.
        let choices = rest.len().saturating_sub(even.len() - done - 1);
        let distance = |at: &usize| rest[*at].range.first().get().abs_diff(ideal.first().get());
        if let Some(at) = (0..choices).min_by_key(distance) {
            kept.push(rest[at].range);
            rest = &rest[at + 1..];
        }
    }
    kept
}

/// The index of the lower shard of the narrowest pair that the operation merges; `None` if it is done.
fn next_pair(shards: &[Planned], kind: OperationKind, kept: &[RingRange]) -> Option<usize> {
    let is_wanted = |[lower, upper]: &[Planned; 2]| match kind {
        OperationKind::MergeShard { shard } => [lower.shard, upper.shard].contains(&shard),
        _ => kept
            .binary_search_by_key(&upper.range.first(), |it| it.first())
            .is_err(),
    };
    let pairs = shards.array_windows().enumerate();
    let pairs = pairs.filter(|(_, pair)| is_wanted(pair));
    let narrowest =
        pairs.min_by_key(|(_, [lower, upper])| lower.range.width() + upper.range.width());
    narrowest.map(|(at, _)| at)
}

/// The moves that bring the replicas of one shard to the nodes of another. Where it can, a replica stays in its zone, so that the shard
/// survives the loss of a zone after every step.
fn alignment(view: &ClusterView, moved: &Planned, target: &Planned) -> Vec<ReplicaMove> {
    let only = |one: &Planned, other: &Planned| {
        let nodes = one.nodes.iter().copied();
        Vec::from_iter(nodes.filter(|node| !other.nodes.contains(node)))
    };
    let (mut sources, mut targets) = (only(moved, target), only(target, moved));
    let zone = |node: NodeId| {
        view.nodes
            .iter()
            .find(|it| it.id == node)
            .map(|it| &it.zone)
    };
    let mut pairs = Vec::new();
    sources.retain(|from| {
        let same_zone = targets.iter().position(|to| zone(*to) == zone(*from));
        pairs.extend(same_zone.map(|at| (*from, targets.remove(at))));
        same_zone.is_none()
    });
    pairs.extend(sources.into_iter().zip(targets));
    let shard = moved.shard;
    let moves = pairs.into_iter();
    moves
        .map(|(from, to)| ReplicaMove { shard, from, to })
        .collect()
}
