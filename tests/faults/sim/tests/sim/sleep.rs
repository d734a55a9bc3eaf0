//! Replicas whose group has a leader: they have no timers, and notice nevertheless that the leader's node has died.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use quorate_node::seams::{ObservedReplica, RunningNode};
use quorate_proto::ids::ShardId;

use crate::cluster::*;
use crate::support::{SHARD, leads};

const SHARDS: u32 = 32;

/// By shard.
fn replicas(node: &RunningNode) -> BTreeMap<ShardId, ObservedReplica> {
    let shards = node.shards().into_iter();
    shards
        .filter_map(|shard| Some((shard, node.observe(shard)?)))
        .collect()
}

fn terms(nodes: &[Arc<RunningNode>]) -> Vec<u64> {
    let replicas = nodes.iter().flat_map(|node| replicas(node));
    replicas.map(|(_, seen)| seen.term).collect()
}

fn assert_asleep(nodes: &[Arc<RunningNode>]) {
    for seen in nodes.iter().flat_map(|node| replicas(node).into_values()) {
        assert!(seen.is_asleep, "{seen:?}");
    }
}

#[test]
fn idle_replicas_sleep_until_the_node_of_their_leader_dies() {
    let (mut cluster, mut nodes) = Cluster::running(SHARDS);
    assert_asleep(&nodes);

    let (terms_before, frames_before) = (terms(&nodes), cluster.frames());
    cluster.run(Duration::from_secs(60));
    assert_eq!(terms(&nodes), terms_before, "an election without a reason");
    // Five heartbeats a second to two followers, and as many answers. A frame contains several of them.
    let messages = u64::from(SHARDS + 1) * 5 * 2 * 2;
    let frames = (cluster.frames() - frames_before) / 60;
    assert!(
        3 * frames <= messages,
        "the groups do not share frames: {frames} a second"
    );

    let leads = |node: &RunningNode| replicas(node).values().filter(|seen| seen.leads).count();
    let busiest = (0..nodes.len()).max_by_key(|index| leads(&nodes[*index]));
    let index = busiest.unwrap();
    let led = replicas(&nodes.remove(index));
    let led = led.values().filter(|seen| seen.leads);
    cluster.kill(index as u64 + 1);
    cluster.run(Duration::from_secs(2));
    for shard in led.map(|seen| seen.shard) {
        assert!(
            leader(&nodes, shard).is_some(),
            "shard {shard} has no leader"
        );
    }
    cluster.run(Duration::from_secs(1));
    assert_asleep(&nodes);
}

/// openraft does not see their heartbeats. The others would refuse them, so the terms do not show it.
#[test]
fn sleeping_followers_ask_for_no_votes() {
    let (mut cluster, nodes) = Cluster::running(1);
    let before = cluster.sent.vote_requests.load(Ordering::Relaxed);
    assert!(before > 0, "the leaders were elected");
    cluster.run(Duration::from_secs(20));
    assert_asleep(&nodes);
    assert_eq!(cluster.sent.vote_requests.load(Ordering::Relaxed), before);
}

/// It holds elections in vain: the others hear from the leader.
#[test]
fn a_leader_is_not_replaced_because_one_replica_cannot_hear_it() {
    let (mut cluster, nodes) = Cluster::running(1);
    let leader = leader_index(&nodes, SHARD);
    let deaf = (leader + 1) % nodes.len();
    let terms_before = terms(&nodes);

    let direction = (leader as u64 + 1, deaf as u64 + 1);
    cluster.network.cut(direction.0, direction.1);
    cluster.run(Duration::from_secs(10));
    assert!(!nodes[deaf].observe(SHARD).unwrap().is_asleep);
    assert_eq!(terms(&nodes), terms_before);
    assert!(leads(&nodes[leader], SHARD));

    cluster.network.mend(direction.0, direction.1);
    cluster.run(Duration::from_secs(5));
    assert_asleep(&nodes);
}
