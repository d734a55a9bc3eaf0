//! What happens while a snapshot is being installed: reads, and a disk that fails.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_core::keys;
use quorate_node::seams::RunningNode;
use quorate_proto::ids::ShardId;
use quorate_sim::disk::SimDisk;

use crate::cluster::Cluster;

/// The node whose disk is replaced and then fails.
const VICTIM: u64 = 3;

/// A cluster in which [`VICTIM`] is about to receive snapshots, and the disk and process of that node.
fn restarted_with_an_empty_disk() -> (Cluster, Arc<SimDisk>, Arc<RunningNode>) {
    let (mut cluster, nodes) = Cluster::running(1);
    drop(nodes);

    let disk = Arc::clone(&cluster.disks[&VICTIM]);
    cluster.kill(VICTIM);
    disk.wipe();
    let node = cluster.start(VICTIM, 2);
    (cluster, disk, node)
}

/// The marker of the install is written, but its sync fails: it may be on the disk after a restart, and names tables
/// that must still be there.
#[test]
fn a_node_starts_again_after_the_sync_of_an_install_marker_failed() {
    let (mut cluster, disk, node) = restarted_with_an_empty_disk();
    let installs = |shard| disk.has_log(&keys::raft::installing(shard));
    while !installs(ShardId::SYSTEM) && !installs(ShardId::new(1)) {
        assert!(
            cluster.executor.now() < Duration::from_secs(60),
            "no snapshot"
        );
        cluster.executor.step().unwrap();
    }
    disk.fail_sync(true);
    cluster.run(Duration::from_secs(1));
    assert!(node.failed().is_some());
    drop(node);

    cluster.kill(VICTIM);
    disk.heal();
    let node = cluster.start(VICTIM, 2);
    cluster.run(Duration::from_secs(10));
    assert_eq!(node.failed(), None);
    assert_eq!(node.shards(), [ShardId::SYSTEM, ShardId::new(1)]);
}

#[test]
fn a_state_is_not_read_while_a_snapshot_replaces_it() {
    let (mut cluster, disk, node) = restarted_with_an_empty_disk();
    let mut digests = BTreeMap::new();
    let mut has_installed = false;
    let end = cluster.executor.now() + Duration::from_secs(10);
    while cluster.executor.now() < end {
        cluster.executor.step().unwrap();
        for shard in node.shards() {
            has_installed |= disk.has_log(&keys::raft::installing(shard));
            if let Some(state) = node.observe_state(shard).unwrap() {
                let first = digests.entry((shard, state.at)).or_insert(state.digest);
                assert_eq!(*first, state.digest, "shard {shard} at {:?}", state.at);
            }
        }
    }
    assert!(has_installed);
}
