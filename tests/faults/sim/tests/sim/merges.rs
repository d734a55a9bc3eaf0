//! Merges with a power cut, or the loss of a node, at every step; and with a node that has missed them.

use quorate_core::keys;
use quorate_proto::ids::ShardId;
use quorate_proto::operation::OperationKind;
use quorate_proto::ring::RingRange;
use quorate_sim::disk::Crash;
use quorate_sim::point_of_sale::site_code;

use crate::cluster::*;
use crate::splits::{
    SETTLED, SPLIT, assert_split, cut_power, operate_for, run_until, start, with_sales,
};

const NEW: ShardId = ShardId::new(3);
const MERGE: OperationKind = OperationKind::MergeUntil { shards: 1 };

/// Three nodes with ten sales in each of two shards.
fn with_two_shards() -> (Cluster, Nodes) {
    let (mut cluster, nodes) = with_sales();
    start(&cluster, &nodes, SPLIT);
    assert_split(&mut cluster, &nodes);
    (cluster, nodes)
}

/// Every node has only the new shard, with the same rows and so many citizens, and nothing is left of the old logs.
fn assert_merged(cluster: &mut Cluster, nodes: &Nodes, citizens: usize) {
    cluster.run(SETTLED);
    let led = leader(nodes, NEW).unwrap().observe_state(NEW).unwrap();
    for node in nodes {
        assert_eq!(node.shards(), [ShardId::SYSTEM, NEW]);
        assert_eq!(node.observe_state(NEW).unwrap(), led);
    }
    let (first, end) = keys::data_range(RingRange::FULL);
    for disk in cluster.disks.values() {
        let rows = disk.state_cuts().pop().unwrap();
        assert_eq!(rows.range(first.clone()..end.clone()).count(), citizens);
    }
}

#[test]
fn a_power_cut_of_all_nodes_at_any_step_of_a_merge_loses_nothing() {
    for writes in 0.. {
        let (mut cluster, nodes) = with_two_shards();
        let was_finished = operate_for(&mut cluster, &nodes, (MERGE, NEW), writes);
        let nodes = cut_power(&mut cluster);
        start(&cluster, &nodes, MERGE);
        assert_merged(&mut cluster, &nodes, 20);
        if was_finished {
            return assert!(writes > 8, "{writes}");
        }
    }
}

#[test]
fn two_nodes_go_on_selling_if_the_third_loses_its_disk_at_any_step_of_a_merge() {
    for writes in (0..).step_by(2) {
        let (mut cluster, mut nodes) = with_two_shards();
        let was_finished = operate_for(&mut cluster, &nodes, (MERGE, NEW), writes);
        let lost = writes / 2 % 3;
        cluster.crash(lost as u64 + 1, Crash::Power);
        cluster.disks[&(lost as u64 + 1)].wipe();
        nodes.remove(lost);
        cluster.run(SETTLED);
        let shards = nodes[0].shards();
        assert!(shards.iter().all(|shard| leader(&nodes, *shard).is_some()));
        // Otherwise the merge has not begun.
        assert!(shards.contains(&NEW) || writes < 8, "{writes}: {shards:?}");
        nodes.insert(lost, cluster.start(lost as u64 + 1, 2));
        cluster.run(SETTLED);
        start(&cluster, &nodes, MERGE);
        assert_merged(&mut cluster, &nodes, 20);
        if was_finished {
            return;
        }
    }
}

#[test]
fn no_node_needs_a_snapshot_if_all_are_up() {
    let (mut cluster, nodes) = with_two_shards();
    start(&cluster, &nodes, MERGE);
    run_until(&mut cluster, |_| leader(&nodes, NEW).is_some());
    cluster.run(SETTLED / 100);
    for node in &nodes {
        assert!(node.observe(NEW).unwrap().applied.is_some());
    }
    assert_merged(&mut cluster, &nodes, 20);
}

/// Node 3 has the old shards, without their last sales. Node 2 has merged, and is lost before node 3 returns.
#[test]
fn a_node_that_has_missed_a_merge_makes_the_majority_of_the_new_shard() {
    let (mut cluster, mut nodes) = with_two_shards();
    cluster.kill(3);
    nodes.pop();
    start(&cluster, &nodes, MERGE);
    cluster.run(SETTLED);
    assert!(leader(&nodes, NEW).is_some());
    cluster.kill(2);
    nodes[1] = cluster.start(3, 1);
    cluster.run(SETTLED);
    assert!(leader(&nodes, NEW).is_some());
    sell(&mut cluster, &nodes, 1..6, site_code(0));
    nodes.push(cluster.start(2, 1));
    assert_merged(&mut cluster, &nodes, 25);
}
