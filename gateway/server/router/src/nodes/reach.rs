//! Decides whether this gateway reaches enough nodes to know every scheduled change of a program.
//!
//! Each command carries the gateway's policy version, so a decision is stale only if the gateway and the leader both missed a
//! change. A gateway therefore sells only while it has recently reached a *quorum* of nodes, and a change is scheduled only while
//! the nodes that would miss it are no quorum. Every quorum then contains a node with the change, well before it takes effect.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use quorate_proto::{
    ids::{ClusterVersion, NodeId},
    shard_map::ShardMap,
};

use crate::limits;

/// The nodes that answer this gateway.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reached {
    /// How many nodes answer.
    pub nodes: usize,
    /// See [`is_quorum`].
    pub is_quorum: bool,
    /// Whether they have most replicas of the system shard. Unlike a quorum, only one side of a partition can.
    pub is_majority: bool,
}

/// When this gateway last reached a quorum.
#[derive(Default)]
pub struct Reach {
    /// Until when the view counts as current, milliseconds of monotonic time.
    current_until_ms: AtomicU64,
    has_served: AtomicBool,
    quorum_answers: AtomicBool,
    /// See [`Nodes::outdated_cluster`](super::Nodes::outdated_cluster).
    pub(super) outdated_cluster: Mutex<Option<ClusterVersion>>,
}

impl Reach {
    /// Notes that a quorum is connected now.
    pub(super) fn renew(&self, now: Duration) {
        let until_ms = millis(now + limits::VIEW_AGE_MAX);
        self.current_until_ms.store(until_ms, Ordering::Relaxed);
        self.set_served();
    }

    /// Whether the view has every change that is in force now.
    pub(super) fn is_current(&self, now: Duration) -> bool {
        millis(now) < self.current_until_ms.load(Ordering::Relaxed)
    }

    pub(super) fn set_quorum_answers(&self, answers: bool) {
        self.quorum_answers.store(answers, Ordering::Relaxed);
    }

    /// Whether the nodes that answer are a quorum, as of a moment ago.
    pub(super) fn quorum_answers(&self) -> bool {
        self.quorum_answers.load(Ordering::Relaxed)
    }

    /// Notes that the gateway may have passed on data of the founding that it follows.
    pub(super) fn set_served(&self) {
        self.has_served.store(true, Ordering::Relaxed);
    }

    pub(super) fn has_served(&self) -> bool {
        self.has_served.load(Ordering::Relaxed)
    }
}

/// Whether the nodes for which `is_member` holds are a quorum: a majority of the system shard, or half of all nodes. So are all
/// nodes outside of the system shard, if they can be the majority of another shard: two of five nodes sell without the other three.
pub(super) fn is_quorum(map: &ShardMap, is_member: impl Fn(NodeId) -> bool) -> bool {
    let hosts = system_hosts(map);
    let (members, missing): (Vec<NodeId>, Vec<NodeId>) = map
        .nodes()
        .map(|info| info.id)
        .partition(|node| is_member(*node));
    let has_all_others = missing.iter().all(|node| hosts.contains(node));
    let others = map.nodes().len().saturating_sub(hosts.len());
    is_system_majority(map, &is_member)
        || members.len() >= missing.len()
        || (has_all_others && 2 * others > hosts.len())
}

/// Whether the nodes for which `is_member` holds have most replicas of the system shard.
pub(super) fn is_system_majority(map: &ShardMap, is_member: impl Fn(NodeId) -> bool) -> bool {
    let hosts = system_hosts(map);
    2 * hosts.iter().filter(|node| is_member(**node)).count() > hosts.len()
}

fn system_hosts(map: &ShardMap) -> BTreeSet<NodeId> {
    map.system().replicas.iter().map(|(_, it)| *it).collect()
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::cluster::NodeInfo;

    use super::*;

    /// Nodes 1 to 3 have the system shard.
    fn cluster(nodes: u64) -> ShardMap {
        let mut view = quorate_gateway_view::fixtures::view(1, "demo", 1)
            .view()
            .clone();
        for id in 4..=nodes {
            view.nodes.push(NodeInfo {
                id: NodeId(id),
                address: format!("127.0.0.1:{id}"),
                ..view.nodes[0].clone()
            });
        }
        ShardMap::new(&view).unwrap()
    }

    #[test]
    fn a_quorum_needs_the_system_shard_or_half_of_the_nodes() {
        let cases: [(u64, &[u64], bool); 10] = [
            (3, &[], false),
            (3, &[1], false),
            (3, &[1, 3], true),
            (4, &[4], false),
            (4, &[1, 4], true),
            (5, &[4, 5], true),
            (5, &[1, 5], false),
            (9, &[2, 3], true),
            (9, &[1, 4, 5, 6], false),
            (9, &[5, 6, 7, 8, 9], true),
        ];
        for (nodes, members, expected) in cases {
            let found = is_quorum(&cluster(nodes), |node| members.contains(&node.get()));
            assert_eq!(found, expected, "{members:?} of {nodes}");
        }
    }

    /// Otherwise a part of the nodes that miss a change could be a quorum although all of them are none.
    #[test]
    fn a_quorum_stays_one_with_more_nodes() {
        for nodes in 3..=8 {
            let map = cluster(nodes);
            let holds = |set: u64| is_quorum(&map, |node| set >> (node.get() - 1) & 1 == 1);
            for set in (0..1 << nodes).filter(|set| holds(*set)) {
                assert!((0..nodes).all(|added| holds(set | 1 << added)), "{set:b}");
            }
        }
    }

    #[test]
    fn the_view_is_current_for_a_while_after_a_quorum_was_reached() {
        let (reach, now) = (Reach::default(), Duration::from_secs(100));
        assert!(!reach.is_current(Duration::ZERO));
        reach.renew(now);
        assert!(reach.is_current(now + limits::VIEW_AGE_MAX / 2));
        assert!(!reach.is_current(now + limits::VIEW_AGE_MAX));
    }
}
