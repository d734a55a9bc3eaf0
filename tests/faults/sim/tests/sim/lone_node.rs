//! A founder whose Raft messages reach no other one: it forms its part of the cluster whenever the power fails.

use std::time::Duration;

use quorate_proto::ids::{ReplicaId, ShardId};
use quorate_sim::disk::Crash;
use quorate_sim::prng::Prng;

use crate::support::{Machine, Peers, Proposals, replica_row, view, view_version};

const NODE: u64 = 1;

/// The power can fail after the disk is claimed but before the replica exists, or between the replica and its Raft group.
/// The next start must create what is missing.
#[test]
fn the_system_shard_is_formed_whenever_the_power_fails() {
    for seed in 0..300 {
        let mut prng = Prng::new(seed);
        let mut machine = Machine::new(NODE, seed, 0);
        // The identity is on disk by then; a few syncs follow.
        let starting = machine.launch(&Peers::founders());
        let fails_after = prng.duration(Duration::ZERO, Duration::from_millis(12));
        machine.run(fails_after);
        machine.crash(Crash::Power);
        drop(starting);

        let mut again = machine.launch(&Peers::founders());
        machine.run(Duration::from_secs(1));
        let node = again.try_recv().unwrap();
        let replica = node.observe(ShardId::SYSTEM);
        let members = replica.map(|replica| replica.members.len());
        assert_eq!(
            members,
            Some(3),
            "seed {seed}: power failed after {fails_after:?}"
        );
        assert_eq!(node.failed(), None);
    }
}

/// Its first replica was moved away, and later another one back. The power failed before that one had heard of its group.
#[test]
fn a_founder_can_start_with_a_later_replica_of_the_system_shard() {
    const LATER: u64 = 7;
    let mut machine = Machine::new(NODE, 1, 0);
    machine.write_log(vec![replica_row(ShardId::SYSTEM, LATER)]);

    let peers = Peers::new(Proposals::Unreachable);
    let mut starting = machine.launch(&peers);
    machine.run(Duration::from_secs(1));
    let node = starting.try_recv().unwrap();
    let replica = node.observe(ShardId::SYSTEM).unwrap();
    assert_eq!(replica.replica, ReplicaId::new(LATER));
    assert!(replica.members.is_empty(), "it waits for its group");
    assert_eq!(node.failed(), None);
}

/// It may have been away while the system shard moved to nodes that it does not know, and whose messages it refuses.
#[test]
fn a_node_with_a_replica_of_the_system_shard_learns_the_view_from_others_too() {
    let mut machine = Machine::new(NODE, 1, 0);
    let peers = Peers::founders();
    let mut starting = machine.launch(&peers);
    machine.run(Duration::from_secs(1));
    peers.publish(2, view(7, 1, &[(1, 5)]));
    machine.run(Duration::from_secs(10));
    let node = starting.try_recv().unwrap();
    assert!(node.observe(ShardId::SYSTEM).is_some());
    assert_eq!(view_version(&node), Some(7));
}
