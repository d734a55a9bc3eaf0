//! What the system shard did at earlier cluster versions. The switches are in [`versions`](crate::ledger::versions).

use quorate_proto::cluster::{ClusterView, NodeInfo, ShardInfo};

use super::leaders;

/// Keeps the leaders that an operator chose before cluster version 8, which did not record who had chosen them. The cluster itself
/// left them spread evenly, so uneven ones are taken for an operator's choice.
pub(super) fn pin_uneven_leaders(view: &mut ClusterView) {
    let mut even = view.clone();
    leaders::spread(&mut even);
    if even.shards != view.shards {
        for info in &mut view.shards {
            info.pinned_leader = info.chosen_leader;
        }
    }
}

/// At version 1: why a node with a new disk cannot join yet; `None` if it can. The whole node waits while one of the shards whose replicas it has
/// `lost` is being split, or is refilling another replica.
pub(super) fn must_wait<'v>(
    node: &NodeInfo,
    mut lost: impl Iterator<Item = &'v ShardInfo> + Clone,
) -> Option<String> {
    if let Some(info) = lost.clone().find(|info| info.splitting.is_some()) {
        return Some(format!(
            "node {} has a new disk, and joins when the other replicas of shard {} have finished its split",
            node.id, info.shard
        ));
    }
    let refilled = lost.find_map(|info| Some((info.shard, info.refilling_elsewhere(node.id)?)));
    refilled.map(|(shard, other)| {
        format!(
            "node {} has a new disk, but node {other} is still receiving its copy of shard {shard}, and the old disk may \
             hold the last complete one: if the old data directory still exists, start the node with it; otherwise the \
             node joins when `quorate admin status` shows every replica of node {other} as a voter",
            node.id
        )
    })
}
