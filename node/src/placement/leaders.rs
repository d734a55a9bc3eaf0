//! Returns shards to their preferred leaders, so that a node leads its share again after a restart or a split.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::ids::{NodeId, ShardId};

use super::plan;
use crate::limits;
use crate::raft::Group;
use crate::shard::ReplicaSet;
use crate::system::System;

/// Hands over one shard at a time, once its preferred leader has been fit to lead for `patience`. Runs until the node stops.
pub(crate) async fn run_leader_balance(replicas: Arc<ReplicaSet>, patience: Duration) {
    let system = &replicas.system;
    let mut fit_since: BTreeMap<(ShardId, NodeId), Duration> = BTreeMap::new();
    loop {
        system.env.sleep(limits::LEADER_BALANCE_PAUSE).await;
        let now = system.env.monotonic();
        let groups = replicas.groups().into_iter();
        let fit = groups.filter_map(|group| Some((group.shard(), fit_successor(&group, system)?)));
        fit_since = fit
            .map(|next| (next, fit_since.get(&next).copied().unwrap_or(now)))
            .collect();
        let due = fit_since
            .iter()
            .find(|(_, since)| now - **since >= patience);
        if let Some((&(shard, node), _)) = due
            && let Some(group) = replicas.group(shard)
        {
            fit_since.remove(&(shard, node));
            group.hand_over(&[node].into()).await;
        }
    }
}

/// The preferred leader of a group that this node leads instead, if it could take over now.
fn fit_successor(group: &Group, system: &System) -> Option<NodeId> {
    let map = system.views.borrow().clone()?;
    let info = map.shard(group.shard())?;
    let node = info.preferred_leader()?;
    if node == system.this || !group.leadership().borrow().here {
        return None;
    }
    let (members, replica) = (group.members(), info.replica_on(node)?.get());
    let is_fit = plan::is_settled(map.view(), info, &members, system.this)
        && members.answering.contains(&replica)
        && members.has_caught_up(replica)
        && !map.view().drained.contains(&node)
        && system.reachable_nodes().contains(&node);
    is_fit.then_some(node)
}
