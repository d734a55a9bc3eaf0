//! Founders with an empty disk: at their first start, and after they have lost one.

use std::time::Duration;

use quorate_proto::cluster::SettingChange;
use quorate_proto::ids::{ReplicaId, ShardId};

use crate::cluster::*;
use crate::support::view_of;

/// Each founder forms one of them.
const SHARDS: u32 = 3;

/// Long enough for elections, registrations and snapshots.
const SETTLED: Duration = Duration::from_secs(10);

/// Each founder, with the two others.
const ROLES: [[u64; 3]; 3] = [[1, 2, 3], [2, 3, 1], [3, 1, 2]];

fn start(cluster: &mut Cluster, nodes: &[u64], incarnation: u64) -> Nodes {
    let nodes = nodes.iter().map(|node| cluster.start(*node, incarnation));
    let nodes = nodes.collect();
    cluster.run(SETTLED);
    nodes
}

fn lose_disk(cluster: &mut Cluster, node: u64) {
    cluster.kill(node);
    cluster.disks[&node].wipe();
}

/// Every node has a replica of every shard, and all of them vote.
fn assert_complete(nodes: &Nodes) {
    for node in nodes {
        assert_eq!(node.failed(), None);
        for info in view_of(node).unwrap().shards {
            assert_eq!((info.forming, info.refilling), (None, vec![]));
            assert!(node.observe(info.shard).unwrap().applied.is_some());
        }
    }
}

#[test]
fn a_cluster_is_founded_whichever_founder_starts_late() {
    for [late, others @ ..] in ROLES {
        let mut cluster = Cluster::new(SHARDS);
        let mut nodes = start(&mut cluster, &others, 1);
        nodes.extend(start(&mut cluster, &[late], 1));
        assert_complete(&nodes);
        let replica = nodes[2].observe(ShardId::SYSTEM).unwrap().replica;
        assert_eq!(replica, ReplicaId::new(late), "it was not replaced");
    }
}

/// With `--bootstrap`, it must not create its first replica again: that one would vote without the entries that it had
/// acknowledged. Founders wait for each other, so one that finds a cluster view knows that its disk is new.
#[test]
fn a_founder_that_lost_its_disk_elects_no_leader_that_lacks_a_setting() {
    for [lost, current, behind] in ROLES {
        let mut cluster = Cluster::new(SHARDS);
        let mut nodes = start(&mut cluster, &[lost, current, behind], 1);
        drop(nodes.pop());
        cluster.kill(behind);
        let hold = SettingChange::HoldVersion { held: true };
        assert_eq!(change_setting(&mut cluster, &nodes, hold), None);
        drop(nodes);
        cluster.kill(current);
        lose_disk(&mut cluster, lost);

        // At first, no node can tell it that the cluster exists.
        let mut nodes = start(&mut cluster, &[lost], 2);
        nodes.extend(start(&mut cluster, &[behind], 1));
        nodes.extend(start(&mut cluster, &[current], 1));
        assert!(nodes.iter().all(|node| view_of(node).unwrap().version_held));
        assert_complete(&nodes);
    }
}

#[test]
fn two_founders_that_lost_their_disks_found_no_second_cluster() {
    let mut cluster = Cluster::new(SHARDS);
    drop(start(&mut cluster, &[1, 2, 3], 1));
    lose_disk(&mut cluster, 1);
    lose_disk(&mut cluster, 2);
    cluster.kill(3);

    let empty = start(&mut cluster, &[1, 2], 2);
    assert!(empty.iter().all(|node| view_of(node).is_none()));
    let _last_copy = start(&mut cluster, &[3], 1);
    assert!(empty.iter().all(|node| node.shards().is_empty()));
}
