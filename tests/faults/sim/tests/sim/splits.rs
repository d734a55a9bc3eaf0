//! Splits with replicas that are down, behind or new, and with a power cut at every step; and the changes of leaders that
//! follow.

use std::sync::Arc;
use std::time::Duration;

use quorate_core::keys;
use quorate_proto::ids::{NodeId, RingPosition, ShardId};
use quorate_proto::operation::{OperationKind, ShardSplit};
use quorate_sim::disk::Crash;
use quorate_sim::faults::start_of;
use quorate_sim::point_of_sale::site_code;

use crate::cluster::*;

const OLD: ShardId = ShardId::new(1);
const NEW: ShardId = ShardId::new(2);

/// The citizens of [`sell`] from number 100 on go to the new shard.
pub(crate) const SPLIT: OperationKind = OperationKind::SplitShard(ShardSplit {
    shard: OLD,
    at: RingPosition(100 << 40),
});

/// Long enough for elections, purges and snapshots.
pub(crate) const SETTLED: Duration = Duration::from_secs(8);

/// Shorter than a message or a sync.
const STEP: Duration = Duration::from_micros(50);

/// Three nodes with one shard, which node 1 leads, and with sales on both sides of the split.
pub(crate) fn with_sales() -> (Cluster, Nodes) {
    let mut cluster = Cluster::new(1);
    let nodes = cluster.start_all(SETTLED / 2);
    put_program(&mut cluster, &nodes);
    sell(&mut cluster, &nodes, 90..110, site_code(0));
    assert!(nodes[0].observe(OLD).unwrap().leads);
    (cluster, nodes)
}

pub(crate) fn start(cluster: &Cluster, nodes: &Nodes, kind: OperationKind) {
    let leader = Arc::clone(leader(nodes, ShardId::SYSTEM).unwrap());
    cluster.env().spawn("operator", async move {
        // The tests look at the replicas instead.
        let _ = leader.change_setting(start_of(kind)).await;
    });
}

/// Begins an operation, and stops after so many writes to any disk. Returns whether the `new` shard has a leader by then.
pub(crate) fn operate_for(
    cluster: &mut Cluster,
    nodes: &Nodes,
    (kind, new): (OperationKind, ShardId),
    writes: usize,
) -> bool {
    start(cluster, nodes, kind);
    let written = |cluster: &Cluster| [1, 2, 3].map(|node| cluster.disks[&node].written());
    let is_finished = || leader(nodes, new).is_some();
    for _ in 0..writes {
        let before = written(cluster);
        run_until(cluster, |cluster| {
            written(cluster) != before || is_finished()
        });
    }
    is_finished()
}

/// Cuts the power of all nodes, and starts them again.
pub(crate) fn cut_power(cluster: &mut Cluster) -> Nodes {
    (1..=3).for_each(|node| cluster.crash(node, Crash::Power));
    cluster.start_all(SETTLED / 2)
}

fn transfer_to(node: u64) -> OperationKind {
    let (shard, to) = (OLD, NodeId(node));
    OperationKind::TransferLeader { shard, to }
}

pub(crate) fn run_until(cluster: &mut Cluster, holds: impl Fn(&Cluster) -> bool) {
    let deadline = cluster.executor.now() + SETTLED;
    while !holds(cluster) {
        assert!(cluster.executor.now() < deadline, "it did not happen");
        cluster.run(STEP);
    }
}

/// Every node has both shards with the same rows, and on its disk the records of the citizens that were split off.
pub(crate) fn assert_split(cluster: &mut Cluster, nodes: &Nodes) {
    cluster.run(SETTLED);
    for shard in [OLD, NEW] {
        let led = leader(nodes, shard).unwrap().observe_state(shard).unwrap();
        for node in nodes {
            assert_eq!(node.observe_state(shard).unwrap(), led);
        }
    }
    let (range, _) = nodes[0].observe_state(NEW).unwrap().unwrap().owns.unwrap();
    let (first, end) = keys::data_range(range);
    let rows = cluster.disks[&1].state_cuts().remove(0);
    assert_eq!(rows.range(first..end).count(), 10);
}

#[test]
fn an_idle_shard_uses_a_restarted_node_without_a_pause() {
    let time_to_split = |restarts| {
        let (mut cluster, mut nodes) = with_sales();
        cluster.run(SETTLED);
        if restarts {
            cluster.kill(2);
            cluster.run(SETTLED);
            nodes[1] = cluster.start(2, 1);
            cluster.run(SETTLED);
        }
        cluster.kill(3);
        nodes.pop();
        cluster.run(SETTLED);
        let started = cluster.executor.now();
        start(&cluster, &nodes, SPLIT);
        run_until(&mut cluster, |_| nodes[0].observe(NEW).is_some());
        cluster.executor.now() - started
    };
    let delay = time_to_split(true).saturating_sub(time_to_split(false));
    // Half of the first pause after a failed append.
    assert!(delay < Duration::from_millis(5), "{delay:?}");
}

#[test]
fn there_is_a_pause_before_each_split() {
    let mut cluster = Cluster::new(1);
    cluster.setup.config.step_pause = SETTLED;
    let nodes = cluster.start_all(SETTLED / 2);
    start(&cluster, &nodes, OperationKind::SplitUntil { shards: 3 });
    cluster.run(SETTLED / 2);
    for data_shards in 1..=3 {
        assert_eq!(nodes[0].shards().len(), data_shards + 1);
        cluster.run(SETTLED);
    }
}

#[test]
fn a_power_cut_of_all_nodes_at_any_step_loses_nothing() {
    for writes in 0.. {
        let (mut cluster, nodes) = with_sales();
        let was_finished = operate_for(&mut cluster, &nodes, (SPLIT, NEW), writes);
        let nodes = cut_power(&mut cluster);
        start(&cluster, &nodes, SPLIT);
        assert_split(&mut cluster, &nodes);
        if was_finished {
            return;
        }
    }
}

#[test]
fn a_node_that_has_slept_through_a_split_gets_both_shards() {
    for incarnation in [1, 2] {
        let (mut cluster, mut nodes) = with_sales();
        cluster.kill(3);
        if incarnation == 2 {
            cluster.disks[&3].wipe();
        }
        start(&cluster, &nodes, SPLIT);
        cluster.run(SETTLED);
        nodes[2] = cluster.start(3, incarnation);
        assert_split(&mut cluster, &nodes);
    }
}

/// Nodes 1 and 2 commit the split, and only node 1 applies it. If node 2 later skipped it with a snapshot, as node 3 does, there
/// could be a single copy of the new shard.
#[test]
fn a_split_in_the_log_is_not_skipped_with_a_snapshot() {
    let (mut cluster, mut nodes) = with_sales();
    cluster.kill(3);
    sell(&mut cluster, &nodes, 1..5, site_code(0));
    cluster.run(SETTLED);
    let before = nodes[0].observe(OLD).unwrap().applied;
    start(&cluster, &nodes, SPLIT);
    run_until(&mut cluster, |_| {
        nodes[0].observe(OLD).unwrap().applied > before
    });
    cluster.kill(2);

    nodes[2] = cluster.start(3, 1);
    cluster.run(SETTLED);
    assert!(
        leader(&nodes, NEW).is_some(),
        "node 3 has made the majority"
    );
    sell(&mut cluster, &nodes, 5..10, site_code(0));
    cluster.run(SETTLED);

    nodes[1] = cluster.start(2, 1);
    let is_durable =
        |cluster: &Cluster, key: Vec<u8>| cluster.disks[&2].flushed_state(&key).is_some();
    assert!(!is_durable(&cluster, keys::last_split(OLD)));
    run_until(&mut cluster, |cluster| {
        is_durable(cluster, keys::last_split(OLD))
    });
    assert!(is_durable(&cluster, keys::facts(NEW)));
    assert_split(&mut cluster, &nodes);
}

#[test]
fn leaders_are_spread_after_a_split_and_return_after_a_restart() {
    const BALANCED: Duration = Duration::from_secs(40);
    let led = |nodes: &Nodes| -> Vec<usize> {
        let leads = |at: usize, shard| nodes[at].observe(ShardId::new(shard)).unwrap().leads;
        (0..3)
            .map(|at| (1..=3).filter(|shard| leads(at, *shard)).count())
            .collect()
    };
    let (mut cluster, mut nodes) = with_sales();
    start(&cluster, &nodes, OperationKind::SplitUntil { shards: 3 });
    cluster.run(BALANCED);
    assert_eq!(led(&nodes), [1, 1, 1]);

    cluster.kill(2);
    cluster.run(SETTLED);
    nodes[1] = cluster.start(2, 1);
    cluster.run(SETTLED);
    assert_eq!(led(&nodes)[1], 0, "it may crash again");
    cluster.run(BALANCED);
    assert_eq!(led(&nodes), [1, 1, 1]);

    start(&cluster, &nodes, transfer_to(1));
    cluster.run(BALANCED);
    assert_eq!(led(&nodes)[0], 2, "the operator's choice stays");
}

/// Nodes that share a shard stay connected. If they connected at the first message, its requests for votes would be lost.
#[test]
fn a_node_that_has_never_led_takes_over_without_an_election_timeout() {
    let (mut cluster, nodes) = with_sales();
    for to in [2, 3, 1, 2] {
        start(&cluster, &nodes, transfer_to(to));
        cluster.run(Duration::from_millis(100));
        assert!(
            nodes[to as usize - 1].observe(OLD).unwrap().leads,
            "node {to}"
        );
        cluster.run(Duration::from_secs(1));
    }
}
