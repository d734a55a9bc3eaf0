//! The placement goal: how it is changed, reached and kept.

use quorate_proto::{
    operation::{OperationKind, OperationResult},
    placement::{GoalChange, PlacementGoal, Shortfall},
};

use super::{
    operations::{cancel, drain, relocate, transfer},
    *,
};

fn change(replicas: Option<u32>, zones: Option<&[&str]>, dry_run: bool) -> SystemCommand {
    let leader_zones = zones.map(|zones| zones.iter().map(|it| (*it).to_owned()).collect());
    SystemCommand::ChangeSetting(SettingChange::ChangeGoal {
        change: GoalChange {
            replicas,
            leader_zones,
        },
        operator: "kim".to_owned(),
        dry_run,
    })
}

pub(super) fn replicas(count: u32) -> SystemCommand {
    change(Some(count), None, false)
}

fn leading(zones: &[&str]) -> SystemCommand {
    change(None, Some(zones), false)
}

pub(super) fn unresponsive(nodes: &[u64]) -> SystemCommand {
    let nodes = nodes.iter().copied().map(NodeId).collect();
    SystemCommand::NodesUnresponsive { nodes }
}

impl Cluster {
    /// A cluster of this build with one node for each letter, which names its zone.
    pub(super) fn with_zones(shards: u32, zones: &str) -> Self {
        let mut cluster = Self::of_first_version(shards, zones);
        cluster.upgrade_nodes();
        cluster
    }

    fn of_first_version(shards: u32, zones: &str) -> Self {
        let zones: Vec<String> = zones.chars().map(String::from).collect();
        Self::in_zones(
            shards,
            &zones.iter().map(String::as_str).collect::<Vec<_>>(),
        )
    }

    fn upgrade_nodes(&mut self) {
        for known in self.view().unwrap().nodes {
            let supported = crate::version::SUPPORTED.replayed();
            self.apply(register_founding(NodeInfo { supported, ..known }))
                .unwrap();
        }
    }

    /// For each shard, the zones of its replicas in alphabetical order.
    pub(super) fn zones(&self) -> Vec<String> {
        let view = self.view().unwrap();
        let zones = |info: &ShardInfo| {
            let hosts = view
                .nodes
                .iter()
                .filter(|it| info.replica_on(it.id).is_some());
            let mut zones: Vec<&str> = hosts.map(|it| &*it.zone).collect();
            zones.sort_unstable();
            zones.concat()
        };
        view.shards.iter().map(zones).collect()
    }

    /// The preferred leader of each data shard, in ascending order.
    fn leaders(&self) -> Vec<u64> {
        let map = self.map();
        let leaders = map.shards().iter().filter_map(ShardInfo::preferred_leader);
        let mut leaders: Vec<u64> = leaders.map(NodeId::get).collect();
        leaders.sort_unstable();
        leaders
    }

    pub(super) fn is_at_rest(&self) -> bool {
        self.view()
            .unwrap()
            .operations
            .iter()
            .all(|it| it.result.is_some())
    }
}

#[test]
fn three_replicas_become_five_and_three_again_a_few_at_a_time() {
    let mut cluster = Cluster::with_zones(8, "abcabcabc");
    for (count, spreads) in [(5, &["aabbc", "aabcc", "abbcc"][..]), (3, &["abc"])] {
        cluster.apply(replicas(count)).unwrap();
        while cluster.report() {
            let shards = cluster.view().unwrap().shards.into_iter();
            let changing = shards.filter(|it| it.joining.is_some() || it.leaving.is_some());
            assert!(changing.count() <= limits::MOVES_AT_ONCE);
        }
        let zones = cluster.zones();
        assert!(zones.iter().all(|it| spreads.contains(&&**it)), "{zones:?}");
        assert!(cluster.is_at_rest());
        let view = cluster.view().unwrap();
        assert_eq!(Shortfall::of(&view).shards(), 0);
        for node in &view.nodes {
            let hosted = view
                .shards
                .iter()
                .filter(|it| it.replica_on(node.id).is_some());
            assert!(
                hosted.count().abs_diff(count as usize) <= 1,
                "node {}",
                node.id
            );
        }
    }
    // Two more for each shard, and a few moves that even out the nodes.
    assert!((2 * 9..=2 * 9 + 3).contains(&cluster.operation(1).done));
}

#[test]
fn a_goal_that_the_nodes_cannot_reach_is_refused() {
    let mut cluster = Cluster::with_zones(2, "abca");
    for (command, expected) in [
        (replicas(4), "3 or 5 replicas, not 4"),
        (
            replicas(5),
            "need 5 nodes that are not drained, and there are 4",
        ),
        (leading(&["A"]), "the zones are a, b, c"),
        (leading(&["a", "b", "a"]), "named twice"),
    ] {
        let refused = cluster.apply(command).unwrap_err();
        assert!(refused.contains(expected), "{refused}");
    }
}

#[test]
fn a_dry_run_has_the_plan_and_changes_nothing() {
    let mut cluster = Cluster::with_zones(2, "abcab");
    let before = cluster.view().unwrap();
    let command = change(Some(5), None, true);
    let plan = crate::system::operations::plan(&before, &command);
    assert_eq!(plan.moves.len(), 2 * 3);
    assert_eq!(cluster.apply(command), Ok(before.version));
}

#[test]
fn the_goal_of_the_configuration_never_replaces_an_operators() {
    let five = || {
        SystemCommand::AdoptGoal(PlacementGoal {
            replicas: 5,
            leader_zones: Vec::new(),
        })
    };
    let mut cluster = Cluster::with_zones(1, "abcab");
    cluster.apply(five()).unwrap();
    cluster.complete();
    assert_eq!(cluster.zones(), ["aabbc"; 2]);
    cluster.apply(replicas(3)).unwrap();
    cluster.apply(five()).unwrap();
    cluster.complete();
    assert_eq!(cluster.zones(), ["abc"; 2]);
}

#[test]
fn a_shard_returns_to_three_zones_when_a_node_of_the_third_answers_again() {
    let mut cluster = Cluster::with_zones(4, "abcab");
    cluster.apply(unresponsive(&[4])).unwrap();
    cluster.start(drain(1)).unwrap();
    cluster.complete();
    assert!(cluster.zones().contains(&"bbc".to_owned()));
    assert!(cluster.is_at_rest(), "nothing is tried on a silent node");
    assert!(Shortfall::of(&cluster.view().unwrap()).is_needlessly_exposed());

    cluster.apply(unresponsive(&[])).unwrap();
    assert_eq!(cluster.operation(2).started_by, "placement goal");
    cluster.apply(cancel(2)).unwrap();
    assert_eq!(cluster.result(3), None, "only another goal ends the work");
    cluster.complete();
    assert_eq!(cluster.zones(), ["abc"; 5]);
}

#[test]
fn a_node_that_takes_no_copy_is_tried_again_without_blocking_other_operations() {
    let mut cluster = Cluster::with_zones(1, "abcab");
    cluster.apply(replicas(5)).unwrap();
    let shard = ShardId(1);
    cluster
        .start(OperationKind::SplitUntil { shards: 2 })
        .unwrap();
    let replica = cluster.info(1).joining.unwrap().replica;
    cluster
        .apply(SystemCommand::ReplicaSilent { shard, replica })
        .unwrap();
    assert!(cluster.info(1).splitting.is_some());
    cluster.complete();
    assert_eq!(cluster.zones(), ["aabbc"; 3]);
    assert_eq!(cluster.view().unwrap().operations.len(), 2);
}

#[test]
fn a_shard_shrinks_by_the_replicas_that_do_not_answer() {
    let mut cluster = Cluster::with_zones(2, "abcde");
    cluster.apply(replicas(5)).unwrap();
    cluster.complete();
    let refused = cluster.start(drain(2)).unwrap_err();
    assert!(refused.ends_with("or choose fewer replicas"), "{refused}");
    cluster.apply(unresponsive(&[2, 4])).unwrap();
    cluster.apply(replicas(3)).unwrap();
    cluster.start(drain(2)).unwrap();
    cluster.start(drain(4)).unwrap();
    cluster.complete();
    assert_eq!(cluster.zones(), ["ace"; 3]);
}

#[test]
fn a_drain_takes_no_replica_that_the_majority_needs() {
    let mut cluster = Cluster::with_zones(8, "abcde");
    cluster.apply(replicas(5)).unwrap();
    cluster.complete();
    cluster.apply(unresponsive(&[2, 4])).unwrap();
    cluster.apply(replicas(3)).unwrap();
    cluster.start(drain(1)).unwrap();
    // No copy to the silent nodes is ever completed.
    let leaving = |info: &ShardInfo| Some((info.shard, info.leaving?));
    while let Some((shard, replica)) = cluster.view().unwrap().shards.iter().find_map(leaving) {
        let view = cluster.view().unwrap();
        assert!(view.shards.iter().all(|it| !view.lacks_majority(it)));
        cluster
            .apply(SystemCommand::ReplicaLeft { shard, replica })
            .unwrap();
    }
    cluster.apply(unresponsive(&[])).unwrap();
    cluster.complete();
    assert!(cluster.is_at_rest());
    assert!(
        cluster
            .zones()
            .iter()
            .all(|it| it.len() == 3 && !it.contains('a'))
    );
}

#[test]
fn a_node_is_not_removed_while_its_replica_may_vote() {
    let mut cluster = Cluster::with_zones(1, "abcde");
    cluster.apply(replicas(5)).unwrap();
    cluster.complete();
    cluster.apply(unresponsive(&[5])).unwrap();
    cluster.apply(replicas(3)).unwrap();
    let remove = OperationKind::RemoveNode { node: NodeId(5) };
    let refused = cluster.start(remove).unwrap_err();
    assert!(refused.contains("giving up its vote"), "{refused}");
}

#[test]
fn leaders_follow_the_zones_in_their_order_also_after_a_split() {
    let mut cluster = Cluster::with_zones(4, "abca");
    cluster.apply(leading(&["b", "c"])).unwrap();
    cluster
        .start(OperationKind::SplitUntil { shards: 6 })
        .unwrap();
    cluster.complete();
    assert_eq!(cluster.leaders(), [2; 6]);
    cluster.apply(unresponsive(&[2])).unwrap();
    assert_eq!(cluster.leaders(), [3; 6]);
    cluster.apply(unresponsive(&[])).unwrap();
    assert_eq!(cluster.leaders(), [2; 6]);
    cluster.apply(leading(&[])).unwrap();
    assert!(cluster.leaders().iter().filter(|it| **it == 2).count() <= 2);
}

#[test]
fn every_shard_keeps_a_replica_in_the_first_leading_zone() {
    let mut cluster = Cluster::with_zones(4, "abcde");
    cluster.apply(leading(&["e"])).unwrap();
    cluster.complete();
    assert_eq!(cluster.leaders(), [5; 4]);
    let free = (1..5)
        .find(|node| !cluster.nodes_of(1).contains(node))
        .unwrap();
    let refused = cluster.start(relocate(1, 5, free)).unwrap_err();
    assert!(
        refused.contains("is to be led from the zone of node 5"),
        "{refused}"
    );
}

/// Makes node 1 the leader of the first three shards.
fn transfer_all(cluster: &mut Cluster) {
    for shard in 1..=3 {
        cluster.start(transfer(shard, 1)).unwrap();
        let (shard, node) = (ShardId(shard), NodeId(1));
        cluster
            .apply(SystemCommand::LeaderTransferred { shard, node })
            .unwrap();
    }
}

#[test]
fn leaders_that_an_operator_chose_last_until_an_operator_balances() {
    for is_chosen_before_the_upgrade in [false, true] {
        let mut cluster = Cluster::of_first_version(3, "abc");
        if !is_chosen_before_the_upgrade {
            cluster.upgrade_nodes();
        }
        transfer_all(&mut cluster);
        cluster.upgrade_nodes();
        cluster
            .start(OperationKind::SplitUntil { shards: 6 })
            .unwrap();
        cluster.complete();
        assert_eq!(cluster.leaders(), [1; 6]);
        cluster.start(OperationKind::Rebalance).unwrap();
        assert_eq!(cluster.leaders(), [1, 1, 2, 2, 3, 3]);
    }
}

#[test]
fn only_an_automatic_split_gives_replicas_to_nodes_that_have_none() {
    let mut cluster = Cluster::with_zones(1, "abcabcabc");
    let split = OperationKind::SplitUntil { shards: 3 };
    cluster.start(split).unwrap();
    cluster.complete();
    assert_eq!(cluster.nodes_of(3), cluster.nodes_of(1));
    let (shard, epoch) = (ShardId(1), cluster.info(1).epoch);
    let outgrown = SystemCommand::ShardOutgrown { shard, epoch };
    cluster.apply(outgrown).unwrap();
    cluster.complete();
    let view = cluster.view().unwrap();
    let is_used = |node: &NodeInfo| {
        view.shards
            .iter()
            .any(|it| it.replica_on(node.id).is_some())
    };
    assert!(view.nodes.iter().all(is_used));
}

#[test]
fn a_move_by_an_operator_is_not_undone() {
    let mut cluster = Cluster::with_zones(1, "abca");
    cluster.start(relocate(1, 1, 4)).unwrap();
    cluster.complete();
    assert_eq!(cluster.result(1), Some(OperationResult::Done));
    assert_eq!(cluster.nodes_of(1), [2, 3, 4].into());
    assert_eq!(cluster.view().unwrap().operations.len(), 1);
}

#[test]
fn a_drain_outlasts_a_move_from_its_node_that_is_cancelled() {
    let mut cluster = Cluster::with_zones(1, "abca");
    cluster.start(relocate(1, 1, 4)).unwrap();
    cluster.start(drain(1)).unwrap();
    while cluster.report_except(&[ShardId(1)]) {}
    assert_eq!(cluster.result(2), None);
    cluster.apply(super::operations::cancel(1)).unwrap();
    cluster.complete();
    assert_eq!(cluster.nodes_of(1), [2, 3, 4].into());
}

#[test]
fn an_earlier_version_leaves_a_shard_in_two_zones() {
    let mut cluster = Cluster::of_first_version(4, "abcab");
    cluster.apply(unresponsive(&[4])).unwrap();
    cluster.start(drain(1)).unwrap();
    cluster.complete();
    cluster.apply(unresponsive(&[])).unwrap();
    assert!(cluster.is_at_rest());
    cluster.upgrade_nodes();
    cluster.complete();
    assert_eq!(cluster.zones(), ["abc"; 5]);
}
