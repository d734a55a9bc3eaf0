//! Which shards are merged, and what a merge waits for.

use quorate_proto::operation::{OperationKind, OperationResult};

use super::{
    goal::{replicas, unresponsive},
    operations::{cancel, drain, start},
    *,
};

fn merge(shard: u32) -> OperationKind {
    OperationKind::MergeShard {
        shard: ShardId(shard),
    }
}

fn until(shards: u32) -> OperationKind {
    OperationKind::MergeUntil { shards }
}

impl Cluster {
    /// Returns the number of the operation.
    fn merge_until(&mut self, shards: u32) -> u64 {
        self.start(until(shards)).unwrap();
        self.view().unwrap().operations.last().unwrap().number
    }

    /// The width of each data shard, in parts of the ring.
    fn widths(&self, parts: u128) -> Vec<u128> {
        let map = self.map();
        let ranges = map.shards().iter().filter_map(|info| info.range);
        ranges
            .map(|it| (it.width() * parts + (1 << 63)) >> 64)
            .collect()
    }
}

#[test]
fn shards_are_merged_into_even_ones_and_stay_in_three_zones_at_every_step() {
    for (from, to, widths) in [(12, 3, vec![4; 3]), (7, 2, vec![3, 4]), (5, 1, vec![5])] {
        let mut cluster = Cluster::with_zones(from, "abcabcabc");
        let number = cluster.merge_until(to);
        while cluster.report() {
            assert!(cluster.zones().iter().all(|it| it == "abc"));
            let view = cluster.view().unwrap();
            if let Some([lower, upper]) = view.merging.map(|it| it.parts) {
                assert_eq!(cluster.nodes_of(lower.get()), cluster.nodes_of(upper.get()));
            }
        }
        assert_eq!(cluster.result(number), Some(OperationResult::Done));
        let mut found = cluster.widths(from.into());
        found.sort_unstable();
        assert_eq!(found, widths);
        assert!(cluster.is_at_rest());
        let view = cluster.view().unwrap();
        let hosted = |node: &NodeInfo| {
            view.shards
                .iter()
                .flat_map(|it| it.replica_on(node.id))
                .count()
        };
        assert!(
            view.nodes.iter().map(hosted).max() <= Some(2),
            "a balance follows"
        );
    }
}

#[test]
fn a_dry_run_has_the_steps_that_follow() {
    let mut cluster = Cluster::with_zones(6, "abcabc");
    let before = cluster.view();
    let plan = crate::system::operations::plan(before.as_ref().unwrap(), &start(until(2), true));
    cluster.apply(start(until(2), true)).unwrap();
    assert_eq!(cluster.view(), before);
    let number = cluster.merge_until(2);
    cluster.complete();
    assert_eq!(
        cluster.operation(number).done as usize,
        plan.moves.len() + plan.merges.len()
    );
    let merged = cluster
        .view()
        .unwrap()
        .merged
        .into_iter()
        .map(|it| it.info.shard);
    assert!(merged.eq(plan.merges.iter().flat_map(|it| it.parts)));
}

#[test]
fn impossible_merges_are_refused_and_repeated_ones_change_nothing() {
    let mut cluster = Cluster::with_zones(2, "abc");
    for (kind, why) in [
        (merge(0), "no data shard 0"),
        (merge(9), "no data shard 9"),
        (until(0), "at least one"),
    ] {
        assert!(cluster.start(kind).unwrap_err().contains(why), "{kind}");
    }
    cluster.start(merge(2)).unwrap();
    cluster.complete();
    let after = cluster.view();
    for kind in [merge(2), merge(1), until(1), until(5)] {
        cluster.apply(start(kind, false)).unwrap();
        assert_eq!(cluster.view(), after, "{kind}");
    }
    assert!(
        cluster
            .start(merge(3))
            .unwrap_err()
            .contains("at least one")
    );
}

#[test]
fn a_merge_waits_for_silent_nodes_and_for_other_operations() {
    let mut cluster = Cluster::with_zones(2, "abcde");
    cluster.apply(unresponsive(&[2])).unwrap();
    let number = cluster.merge_until(1);
    let reason = |cluster: &Cluster| cluster.operation(number).waits.unwrap().reason;
    assert_eq!(reason(&cluster), "node 2 does not answer");
    cluster.apply(replicas(5)).unwrap();
    cluster.apply(unresponsive(&[])).unwrap();
    assert_eq!(cluster.view().unwrap().merging, None);
    cluster.complete();
    assert_eq!(cluster.result(number), Some(OperationResult::Done));
    assert_eq!(cluster.nodes_of(3).len(), 5);
}

#[test]
fn a_merge_that_has_begun_is_finished_before_its_replicas_change() {
    let mut cluster = Cluster::with_zones(2, "abcd");
    let number = cluster.merge_until(1);
    while cluster.view().unwrap().merging.is_none() {
        assert!(cluster.report());
    }
    let before = [1, 2].map(|shard| cluster.info(shard));
    let node = before[0].replicas[0].1;
    cluster.apply(cancel(number)).unwrap();
    cluster.start(drain(node.get())).unwrap();
    for old in &before {
        let now = cluster.info(old.shard.get());
        assert_eq!((&now.replicas, now.joining), (&old.replicas, None));
    }
    cluster.complete();
    let new = cluster.info(3);
    assert!(new.replica_on(node).is_none() && before.iter().all(|old| old.epoch < new.epoch));
}
