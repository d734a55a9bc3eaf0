//! How a node without a replica of the system shard follows the cluster view.

use std::time::Duration;

use quorate_node::seams::RunningNode;
use quorate_sim::disk::Crash;

use crate::support::*;

/// Two nodes that follow each other's view would otherwise never receive a newer one.
#[test]
fn a_node_does_not_follow_the_same_peer_forever() {
    // A peer with the system shard is followed for longer.
    for (silent, follows_max_s) in [(5, 5), (1, 35)] {
        let mut machine = Machine::new(NODE, 1, 0);
        let peers = Peers::with_view(silent, view(1, 1, &[(1, 5)]));
        let node = machine.start(&peers);
        machine.until(|| view_version(&node) == Some(1));

        peers.publish(2, view(2, 1, &[(1, 5)]));
        machine.run(Duration::from_secs(follows_max_s));
        assert_eq!(view_version(&node), Some(2), "node {silent} was followed");
    }
}

/// Replica 2 of the group was replaced by replica 3, on the same node.
#[test]
fn a_leader_removes_a_replaced_replica() {
    let mut machine = Machine::new(NODE, 1, 0);
    let members = |node: &RunningNode| {
        let seen = node.observe(SHARD).unwrap();
        seen.members.into_keys().collect::<Vec<u64>>()
    };

    let peers = Peers::with_view(1, view(1, 1, &[(1, NODE)]));
    let node = machine.start(&peers);
    machine.until(|| leads(&node, SHARD));
    peers.publish(1, view(2, 1, &[(1, NODE), (2, 5)]));
    machine.until(|| members(&node) == [1, 2]);
    peers.publish(1, view(3, 1, &[(1, NODE), (3, 5)]));
    machine.until(|| members(&node) == [1, 3]);
}

/// The nodes of the first start may have left the cluster, or may have restarted too.
#[test]
fn a_restarted_node_knows_the_last_view_without_its_peers() {
    let mut machine = Machine::new(NODE, 1, 0);
    let peers = Peers::with_view(1, view(7, 1, &[(1, 5)]));
    let node = machine.start(&peers);
    machine.until(|| view_version(&node) == Some(7));
    machine.run(Duration::from_secs(1));

    drop(node);
    machine.crash(Crash::Process);
    let node = machine.start(&Peers::new(Proposals::Unreachable));
    assert_eq!(view_version(&node), Some(7));
}

#[test]
fn a_node_can_be_stopped_while_it_creates_replicas() {
    const SHARDS: u32 = 4;
    for steps in (0..).step_by(5) {
        let mut machine = Machine::new(NODE, 1, 0);
        let peers = Peers::new(Proposals::Accepted);
        let node = machine.start(&peers);
        peers.publish(1, view(1, SHARDS, &[(1, NODE)]));
        machine.until(|| !node.shards().is_empty());
        for _ in 0..steps {
            machine.executor.step().unwrap();
        }
        let created = node.shards().len();
        let stopping = node.clone();
        let stop = async move { stopping.shutdown().await };
        machine.executor.tasks().env(NODE).spawn("stop", stop);
        machine.run(Duration::from_secs(1));
        assert_eq!(node.failed(), None, "stopped after {created} replicas");
        if created == SHARDS as usize {
            return;
        }
    }
}
