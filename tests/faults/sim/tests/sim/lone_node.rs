//! A founder whose Raft messages reach no other one: it forms its part of the cluster whenever the power fails.

use std::time::Duration;

use futures_util::FutureExt as _;
use quorate_core::{codec, keys};
use quorate_node::seams::RowOp;
use quorate_proto::ids::{ReplicaId, ShardId};
use quorate_proto::storage::HostedReplica;
use quorate_sim::disk::{Crash, SimDisk};
use quorate_sim::executor::Executor;
use quorate_sim::prng::Prng;

use crate::cluster_views::{version, view};
use crate::support::{Peers, Proposals, start};

const NODE: u64 = 1;

/// The power can fail after the disk is claimed but before the replica exists, or between the replica and its Raft group.
/// The next start must create what is missing.
#[test]
fn the_system_shard_is_formed_whenever_the_power_fails() {
    for seed in 0..300 {
        let mut prng = Prng::new(seed);
        let mut executor = Executor::new(seed, 0);
        let disk = SimDisk::new(seed);
        let start = |executor: &Executor| {
            let peers = Peers::founders();
            start(executor, &disk, (NODE, 1), peers)
        };
        // The identity is on disk by then; a few syncs follow.
        let starting = start(&executor);
        let fails_after = prng.duration(Duration::ZERO, Duration::from_millis(12));
        executor.run_for(fails_after).unwrap();
        disk.crash(Crash::Power);
        executor.tasks().kill(NODE);
        drop(starting);

        let again = start(&executor);
        executor.run_for(Duration::from_secs(1)).unwrap();
        let node = again.lock().unwrap().take().unwrap();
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
    let mut executor = Executor::new(1, 0);
    let disk = SimDisk::new(1);
    let record = HostedReplica {
        replica: LATER,
        ..HostedReplica::default()
    };
    let row = RowOp::Put(keys::raft::replica(ShardId::SYSTEM), codec::seal(&record));
    let engine = disk.open(executor.tasks().env(NODE));
    let written = engine.write_log(vec![row], false).now_or_never();
    written.expect("nothing is synced").unwrap();
    drop(engine);

    let peers = Peers::new(Proposals::Unreachable);
    let starting = start(&executor, &disk, (NODE, 1), peers);
    executor.run_for(Duration::from_secs(1)).unwrap();
    let node = starting.lock().unwrap().take().unwrap();
    let replica = node.observe(ShardId::SYSTEM).unwrap();
    assert_eq!(replica.replica, ReplicaId::new(LATER));
    assert!(replica.members.is_empty(), "it waits for its group");
    assert_eq!(node.failed(), None);
}

/// It may have been away while the system shard moved to nodes that it does not know, and whose messages it refuses.
#[test]
fn a_node_with_a_replica_of_the_system_shard_learns_the_view_from_others_too() {
    let mut executor = Executor::new(1, 0);
    let disk = SimDisk::new(1);
    let peers = Peers::founders();
    let starting = start(&executor, &disk, (NODE, 1), peers.clone());
    executor.run_for(Duration::from_secs(1)).unwrap();
    peers.publish(2, view(7, 1, &[(1, 5)]));
    executor.run_for(Duration::from_secs(10)).unwrap();
    let node = starting.lock().unwrap().take().unwrap();
    assert!(node.observe(ShardId::SYSTEM).is_some());
    assert_eq!(version(&node), Some(7));
}
