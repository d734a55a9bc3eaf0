//! Moves leaders, one at a time: away from a node that is much slower than the others, and back to their preferred nodes, so that a node
//! leads its share again after a restart or a split.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::ids::{NodeId, ShardId};

use super::plan;
use crate::latency::is_much_slower;
use crate::limits;
use crate::raft::Group;
use crate::shard::ReplicaSet;
use crate::system::System;

/// Why another node should lead a shard.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    IsFaster,
    IsPreferred,
}

/// Hands over one shard at a time, once the reason has lasted. `patience`: how long a preferred leader must have been fit to lead. Runs
/// until the node stops.
pub(crate) async fn run_leader_balance(replicas: Arc<ReplicaSet>, patience: Duration) {
    let system = &replicas.system;
    let mut fit_since: BTreeMap<(Reason, ShardId, NodeId), Duration> = BTreeMap::new();
    loop {
        system.env.sleep(limits::LEADER_BALANCE_PAUSE).await;
        let now = system.env.monotonic();
        let groups = replicas.groups().into_iter();
        let fit = groups.filter_map(|group| {
            let (reason, node) = successor(&group, system)?;
            Some((reason, group.shard(), node))
        });
        fit_since = fit
            .map(|next| (next, fit_since.get(&next).copied().unwrap_or(now)))
            .collect();
        let is_due = |reason: Reason, since: Duration| match reason {
            Reason::IsFaster => now - since >= limits::SLOWNESS_PATIENCE,
            Reason::IsPreferred => now - since >= patience,
        };
        let due = fit_since
            .iter()
            .find_map(|(&(reason, shard, node), since)| {
                let group = replicas.group(shard).filter(|_| is_due(reason, *since))?;
                is_soon_elected(node, &group, system).then_some((reason, shard, node, group))
            });
        if let Some((reason, shard, node, group)) = due {
            fit_since.remove(&(reason, shard, node));
            if reason == Reason::IsFaster {
                tracing::warn!(%shard, %node, "this node's disk or links are slow; a faster node takes over");
            }
            group.hand_over(&[node].into()).await;
        }
    }
}

/// Whether a node and a majority with it have fast disks. An election takes several syncs, during which the shard sells nothing.
pub(super) fn is_soon_elected(node: NodeId, group: &Group, system: &System) -> bool {
    let is_fast = |node: &NodeId| {
        let sync = match system.contacts.condition(*node) {
            Some(condition) => Duration::from_millis(condition.sync_ms.into()),
            None if *node == system.this => system.health.condition().sync,
            None => Duration::ZERO,
        };
        sync < limits::SLOWNESS_TOLERATED
    };
    let vitals = group.vitals();
    is_fast(&node) && 2 * vitals.answering.into_iter().filter(is_fast).count() > vitals.voters.len()
}

/// The node that should lead a group instead of this one, if it could take over now.
fn successor(group: &Group, system: &System) -> Option<(Reason, NodeId)> {
    if !group.leadership().borrow().here {
        return None;
    }
    let map = system.views.borrow().clone()?;
    let info = map.shard(group.shard())?;
    let here = system.health.condition().slowness;
    let slowness = |node: NodeId| {
        let known = system.contacts.condition(node)?.slowness_ms;
        (known > 0).then_some((here?, Duration::from_millis(known.into())))
    };
    let is_faster =
        |node: &NodeId| slowness(*node).is_some_and(|(here, it)| is_much_slower(here, it));
    let is_slower =
        |node: &NodeId| slowness(*node).is_some_and(|(here, it)| is_much_slower(it, here));
    let is_fit = |node: &NodeId| {
        let (members, replica) = (group.members(), info.replica_on(*node).map(|it| it.get()));
        plan::is_settled(map.view(), info, &members, system.this)
            && replica
                .is_some_and(|it| members.answering.contains(&it) && members.has_caught_up(it))
            && !map.view().drained.contains(node)
            && system.reachable_nodes().contains(node)
    };
    let mut others: Vec<NodeId> = info.replicas.iter().map(|(_, node)| *node).collect();
    others.retain(|node| *node != system.this);
    // Otherwise one node would get all shards of a slow one.
    let first = group.shard().get() as usize % others.len().max(1);
    others.rotate_left(first);
    if let Some(node) = others.iter().copied().filter(is_faster).find(is_fit) {
        return Some((Reason::IsFaster, node));
    }
    let preferred = info.preferred_leader().filter(|node| others.contains(node));
    let preferred = preferred.filter(|node| !is_slower(node) && is_fit(node));
    Some((Reason::IsPreferred, preferred?))
}
