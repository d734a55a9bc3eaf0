//! A node that does not answer for a long time is replaced, and gets replicas again when it returns.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_node::seams::RunningNode;
use quorate_proto::cluster::ClusterView;
use quorate_proto::ids::NodeId;
use quorate_sim::disk::SimDisk;

use crate::cluster::Cluster;
use crate::support::{NODE_SILENCE_MAX, view_of};

const SHARDS: u32 = 4;
const SILENT: u64 = 3;

/// Long enough for elections, and for the copies of all shards.
const SETTLED: Duration = Duration::from_secs(40);

fn view(node: &RunningNode) -> ClusterView {
    view_of(node).unwrap()
}

/// The nodes with a replica of each shard.
fn hosts(view: &ClusterView) -> Vec<BTreeSet<NodeId>> {
    let shards = view.shards.iter();
    let hosts = shards.map(|info| info.replicas.iter().map(|(_, node)| *node).collect());
    hosts.collect()
}

#[test]
fn a_silent_node_is_replaced_and_returns() {
    let mut cluster = Cluster::new(SHARDS);
    cluster.disks.insert(4, SimDisk::new(4));
    let mut nodes = cluster.start_all(SETTLED);
    let silent = NodeId::new(SILENT);
    let has_replicas = |view: &ClusterView| hosts(view).iter().any(|nodes| nodes.contains(&silent));
    assert!(has_replicas(&view(&nodes[0])));

    drop(nodes.remove(SILENT as usize - 1));
    cluster.kill(SILENT);
    cluster.run(NODE_SILENCE_MAX / 2);
    assert!(has_replicas(&view(&nodes[0])), "it may return soon");
    cluster.run(NODE_SILENCE_MAX / 2 + SETTLED);
    let replaced = view(&nodes[0]);
    assert!(!has_replicas(&replaced), "{:?}", replaced.operations);
    assert!(hosts(&replaced).iter().all(|nodes| nodes.len() == 3));
    assert!(replaced.shards.iter().all(|info| info.refilling.is_empty()));

    nodes.push(cluster.start(SILENT, 1));
    cluster.run(SETTLED);
    let returned = view(&nodes[0]);
    assert!(has_replicas(&returned), "{:?}", returned.operations);
    assert_eq!((returned.silent, returned.drained), (vec![], vec![]));
}

#[test]
fn moves_wait_for_their_pause_unless_a_node_is_silent() {
    let mut cluster = Cluster::new(1);
    cluster.setup.config.step_pause = Duration::from_secs(600);
    cluster.disks.insert(4, SimDisk::new(4));
    let mut nodes = cluster.start_all(2 * SETTLED);
    let on_node_4 = |node: &RunningNode| {
        hosts(&view(node))
            .iter()
            .filter(|nodes| nodes.contains(&NodeId::new(4)))
            .count()
    };
    assert_eq!(on_node_4(&nodes[0]), 0);
    let balance = view(&nodes[0]).operations.remove(0);
    assert_eq!((balance.result, balance.silent), (None, vec![]));

    drop(nodes.remove(SILENT as usize - 1));
    cluster.kill(SILENT);
    cluster.run(NODE_SILENCE_MAX + SETTLED);
    assert_eq!(on_node_4(&nodes[0]), 2);
}
