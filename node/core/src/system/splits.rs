//! Which shards an operation splits, and whether it may (`docs/internals/adr/0014`).

use std::{cmp::Reverse, collections::BinaryHeap};

use quorate_proto::{
    cluster::{ClusterView, ShardInfo},
    command::Split,
    ids::ShardId,
    operation::{OperationKind, ShardSplit},
    ring::RingRange,
};

use super::repair;
use crate::limits;

/// The remaining splits, in order. Those that have begun are not among them.
pub(super) fn plan(view: &ClusterView, kind: &OperationKind) -> Vec<ShardSplit> {
    match *kind {
        // Another split may have given the position to another shard.
        OperationKind::SplitShard(ShardSplit { at, .. }) => {
            let owner = ranges(view).filter(|(_, range)| range.split_at(at).is_some());
            owner.map(|(shard, _)| ShardSplit { shard, at }).collect()
        }
        OperationKind::SplitUntil { shards } => halve_widest(
            view,
            shards_max(view, limits::REPLICAS_PER_NODE_MAX).min(shards as usize),
        ),
        _ => Vec::new(),
    }
}

/// Tells a shard to split.
pub(super) fn begin(view: &mut ClusterView, ShardSplit { shard, at }: ShardSplit) {
    let new_shard = next_shard(view);
    for info in view.shards.iter_mut().filter(|info| info.shard == shard) {
        info.splitting = Some(Split { at, new_shard });
    }
}

/// Whether this split would change anything.
///
/// # Errors
/// It is not possible; the reason as a sentence.
pub(super) fn is_needed(
    view: &ClusterView,
    info: &ShardInfo,
    split: ShardSplit,
) -> Result<bool, String> {
    let range = info.range.ok_or("the system shard cannot be split")?;
    if ranges(view).any(|(_, range)| range.first() == split.at) {
        return Ok(false);
    }
    if !range.contains(split.at) {
        return Err(format!(
            "shard {} has the positions {range}, not {:016x}",
            split.shard,
            split.at.get()
        ));
    }
    needs_more(view, ranges(view).count() + 1)
}

/// Whether the cluster has fewer data shards than this.
///
/// # Errors
/// It cannot get that many; the reason as a sentence.
pub(super) fn needs_more(view: &ClusterView, shards: usize) -> Result<bool, String> {
    let most = shards_max(view, limits::REPLICAS_PER_NODE_MAX);
    if shards <= ranges(view).count() {
        Ok(false)
    } else if shards > most {
        Err(format!(
            "these nodes can have at most {most} shards: add nodes first"
        ))
    } else if view.is_being_restored() {
        Err("a backup is being restored: split shards afterwards".to_owned())
    } else {
        Ok(true)
    }
}

/// Whether the nodes have so few replicas that a shard may be split without an operator.
pub(super) fn has_spare_room(view: &ClusterView) -> bool {
    ranges(view).count() < shards_max(view, limits::REPLICAS_PER_NODE_AUTOMATIC_MAX)
}

fn halve_widest(view: &ClusterView, shards: usize) -> Vec<ShardSplit> {
    let by_width = |(shard, range): (ShardId, RingRange)| (range.width(), Reverse(range), shard);
    let mut widest: BinaryHeap<_> = ranges(view).map(by_width).collect();
    let first_new = next_shard(view).get();
    let mut splits = Vec::new();
    while widest.len() < shards
        && let Some((_, Reverse(range), shard)) = widest.pop()
        && let Some((lower, upper)) = range.split_at(range.middle())
    {
        let new_shard = ShardId(first_new + splits.len() as u32);
        widest.extend([(shard, lower), (new_shard, upper)].map(by_width));
        splits.push(ShardSplit {
            shard,
            at: upper.first(),
        });
    }
    splits
}

/// The data shards and their ranges, once the splits that have begun are finished.
fn ranges(view: &ClusterView) -> impl Iterator<Item = (ShardId, RingRange)> {
    let range_of = |info: &ShardInfo| Some((info.shard, info.range?));
    let parts = view.shards.iter().flat_map(move |info| match info.parts() {
        Some(parts) => parts.each_ref().map(range_of),
        None => [range_of(info), None],
    });
    parts.flatten()
}

/// The id of the next new shard.
pub(super) fn next_shard(view: &ClusterView) -> ShardId {
    let merged = view.merging.as_ref().map(|merge| merge.new_shard);
    let shards = ranges(view).map(|(shard, _)| shard).chain(merged);
    let last = shards.map(ShardId::get).max();
    ShardId(last.unwrap_or(0) + 1).max(repair::first_free_shard(view))
}

fn shards_max(view: &ClusterView, replicas_per_node: usize) -> usize {
    view.nodes.len().saturating_sub(view.drained.len()) * replicas_per_node / view.replicas_wanted()
}
