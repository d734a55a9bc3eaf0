//! Operations: every refusal, and what happens from the first step to the last.

use std::collections::BTreeSet;

use quorate_proto::{
    cluster::JoiningReplica,
    ids::{Epoch, RingPosition},
    operation::{Operation, OperationKind, OperationResult, Plan, ReplicaMove, ShardSplit},
    ring::even_split,
};

use super::*;

const SYSTEM: ShardId = ShardId::SYSTEM;

pub(super) fn drain(node: u64) -> OperationKind {
    let node = NodeId(node);
    OperationKind::DrainNode { node }
}

fn give_back(node: u64) -> OperationKind {
    let node = NodeId(node);
    OperationKind::ReturnNode { node }
}

fn remove(node: u64) -> OperationKind {
    let node = NodeId(node);
    OperationKind::RemoveNode { node }
}

fn replica_move(shard: u32, from: u64, to: u64) -> ReplicaMove {
    ReplicaMove {
        shard: ShardId(shard),
        from: NodeId(from),
        to: NodeId(to),
    }
}

pub(super) fn relocate(shard: u32, from: u64, to: u64) -> OperationKind {
    OperationKind::MoveReplica(replica_move(shard, from, to))
}

pub(super) fn transfer(shard: u32, to: u64) -> OperationKind {
    OperationKind::TransferLeader {
        shard: ShardId(shard),
        to: NodeId(to),
    }
}

fn split(shard: u32, at: u64) -> OperationKind {
    OperationKind::SplitShard(ShardSplit {
        shard: ShardId(shard),
        at: RingPosition(at),
    })
}

pub(super) fn start(kind: OperationKind, dry_run: bool) -> SystemCommand {
    SystemCommand::ChangeSetting(SettingChange::StartOperation {
        kind,
        operator: "kim".to_owned(),
        dry_run,
    })
}

pub(super) fn cancel(number: u64) -> SystemCommand {
    SystemCommand::ChangeSetting(SettingChange::CancelOperation { number })
}

impl Cluster {
    /// A cluster with one node in each of these zones.
    pub(super) fn in_zones(shards: u32, zones: &[&str]) -> Self {
        let nodes = (1..).zip(zones).map(|(id, zone)| NodeInfo {
            zone: (*zone).to_owned(),
            ..node(id, 1)
        });
        let mut cluster = Self::default();
        cluster
            .apply(bootstrap_nodes(shards, nodes.collect()))
            .unwrap();
        for shard in 0..=shards {
            cluster.apply(formed(shard, 1)).unwrap();
        }
        cluster
    }

    pub(super) fn start(&mut self, kind: OperationKind) -> Result<u64, String> {
        self.apply(start(kind, false))
    }

    pub(super) fn operation(&self, number: u64) -> Operation {
        let mut operations = self.view().unwrap().operations.into_iter();
        operations.find(|it| it.number == number).unwrap()
    }

    pub(super) fn result(&self, number: u64) -> Option<OperationResult> {
        self.operation(number).result
    }

    pub(super) fn info(&self, shard: u32) -> ShardInfo {
        self.map().shard(ShardId(shard)).unwrap().clone()
    }

    /// The nodes of a shard.
    pub(super) fn nodes_of(&self, shard: u32) -> BTreeSet<u64> {
        let replicas = self.info(shard).replicas.into_iter();
        replicas.map(|(_, node)| node.get()).collect()
    }

    fn joining(&self) -> Vec<(ShardId, JoiningReplica)> {
        let shards = self.view().unwrap().shards.into_iter();
        let joining = shards.filter_map(|info| Some((info.shard, info.joining?)));
        joining.collect()
    }

    /// Reports everything that the shards' leaders are waiting for. Returns false if there is nothing.
    pub(super) fn report(&mut self) -> bool {
        self.report_except(&[])
    }

    /// The same while some shards have no leader.
    pub(super) fn report_except(&mut self, lost: &[ShardId]) -> bool {
        let mut reports = Vec::new();
        let shards = self.view().unwrap().shards.into_iter();
        for info in shards.filter(|info| !lost.contains(&info.shard)) {
            let shard = info.shard;
            let ready = info.joining.map(|joining| SystemCommand::ReplicaReady {
                shard,
                replica: joining.replica,
            });
            let filled = info.refilling.into_iter();
            reports.extend(filled.map(|replica| SystemCommand::ReplicaFilled { shard, replica }));
            reports.extend(
                info.leaving
                    .map(|replica| SystemCommand::ReplicaLeft { shard, replica }),
            );
            reports.extend(ready);
            reports.extend(info.splitting.map(|split| SystemCommand::SplitFinished {
                new_shard: split.new_shard,
            }));
        }
        let merge = self.view().unwrap().merging;
        reports.extend(merge.map(|it| SystemCommand::SplitFinished {
            new_shard: it.new_shard,
        }));
        let any = !reports.is_empty();
        for report in reports {
            self.apply(report).unwrap();
        }
        any
    }

    pub(super) fn complete(&mut self) {
        while self.report() {}
    }
}

#[test]
fn an_operation_that_is_not_needed_has_no_plan() {
    let mut cluster = Cluster::formed(4, &[1, 2, 3]);
    cluster.apply(register(node(4, 1))).unwrap();
    cluster.apply(cancel(1)).unwrap();
    let view = cluster.view().unwrap();
    let plan = |kind| crate::system::operations::plan(&view, &start(kind, false));
    assert_ne!(plan(OperationKind::Rebalance), Plan::default());
    assert_eq!(plan(give_back(4)), Plan::default(), "it is not drained");
}

#[test]
fn what_would_endanger_a_shard_is_refused() {
    let mut small = Cluster::formed(2, &[1, 2, 3]);
    for kind in [drain(3), remove(3)] {
        assert!(small.start(kind).is_err());
    }
    let mut cluster = Cluster::formed(2, &[1, 2, 3, 4, 5]);
    cluster.start(drain(5)).unwrap();
    cluster.complete();
    // Shard 1 is on nodes 1 to 3, shard 2 on nodes 2 to 4.
    for (kind, expected) in [
        (drain(9), "no node 9"),
        (give_back(9), "no node 9"),
        (remove(9), "no node 9"),
        (remove(1), "still has replicas of 2 shards"),
        (relocate(9, 1, 4), "no shard 9"),
        (relocate(1, 1, 9), "no node 9"),
        (relocate(1, 4, 5), "node 4 has no replica of shard 1"),
        (relocate(1, 1, 2), "node 2 already has a replica"),
        (relocate(1, 1, 1), "node 1 already has a replica"),
        (relocate(1, 1, 5), "node 5 is drained"),
        (transfer(9, 1), "no shard 9"),
        (transfer(1, 4), "node 4 has no replica of shard 1"),
    ] {
        let refused = cluster.start(kind).unwrap_err();
        assert!(refused.contains(expected), "{expected}: {refused}");
        let planned = cluster.apply(start(kind, true));
        assert_eq!(planned, Err(refused), "a dry run gives the same reason");
    }
    cluster.start(drain(4)).unwrap();
    let refused = cluster.start(drain(3)).unwrap_err();
    assert!(refused.contains("only 2 nodes"), "{refused}");
    assert!(
        cluster.start(transfer(2, 4)).is_err(),
        "it is being drained"
    );
}

#[test]
fn a_node_that_receives_its_data_cannot_lead() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    cluster.apply(register(node(2, 7))).unwrap();
    let refused = cluster.start(transfer(1, 2)).unwrap_err();
    assert!(refused.contains("still receiving"), "{refused}");
    cluster.refill();
    cluster.start(transfer(1, 2)).unwrap();
}

#[test]
fn a_replica_takes_the_place_of_another_once_it_has_the_data() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3, 4]);
    let shard = ShardId(1);
    cluster.start(relocate(1, 2, 4)).unwrap();
    let (before, replica) = (cluster.info(1), ReplicaId(4));
    assert_eq!(before.joining.unwrap().replica, replica);
    assert_eq!(cluster.nodes_of(1), [1, 2, 3].into());
    let waits = cluster.operation(1).waits.unwrap();
    assert_eq!(
        (waits.shard, &*waits.reason),
        (shard, "node 4 is receiving its copy")
    );

    cluster
        .apply(SystemCommand::ReplicaReady { shard, replica })
        .unwrap();
    let during = cluster.info(1);
    assert_eq!(
        (during.joining, &during.refilling[..]),
        (None, &[replica][..])
    );
    assert_eq!(cluster.nodes_of(1), [1, 3, 4].into());
    assert_eq!(cluster.result(1), None, "it does not vote yet");

    cluster
        .apply(SystemCommand::ReplicaFilled { shard, replica })
        .unwrap();
    assert_eq!(cluster.result(1), Some(OperationResult::Done));
    assert_eq!(
        (cluster.operation(1).done, cluster.operation(1).left),
        (1, 0)
    );
    // Late reports, and a repeated request.
    let version = cluster.view().unwrap().version;
    for command in [
        SystemCommand::ReplicaReady { shard, replica },
        SystemCommand::ReplicaSilent { shard, replica },
        SystemCommand::ReplicaFilled { shard, replica },
        start(relocate(1, 2, 4), false),
    ] {
        assert_eq!(cluster.apply(command), Ok(version));
    }
}

#[test]
fn a_drained_node_can_be_removed_and_not_join_again() {
    let mut cluster = Cluster::formed(8, &[1, 2, 3, 4, 5]);
    let plan = {
        let mut overlay = Overlay::new(&cluster.rows);
        let command = start(drain(2), true);
        let planned = super::super::apply(&mut overlay, ClusterVersion::FIRST, &command);
        planned.unwrap().plan.moves
    };
    assert!(plan.iter().all(|next| next.from == NodeId(2)), "{plan:?}");
    let version = cluster.view().unwrap().version;
    assert_eq!(
        cluster.start(drain(2)),
        Ok(version + 1),
        "the plan changed nothing"
    );
    assert_eq!(cluster.start(drain(2)), Ok(version + 1), "it is under way");
    loop {
        let joining = cluster.joining().len();
        assert!(
            joining <= limits::MOVES_AT_ONCE,
            "{joining} at the same time"
        );
        if !cluster.report() {
            break;
        }
    }
    assert_eq!(cluster.result(1), Some(OperationResult::Done));
    assert_eq!(cluster.operation(1).done as usize, plan.len());
    for shard in 0..=8 {
        let nodes = cluster.nodes_of(shard);
        assert!(
            nodes.len() == 3 && !nodes.contains(&2),
            "{shard}: {nodes:?}"
        );
    }
    cluster.start(remove(2)).unwrap();
    assert_eq!(cluster.result(2), Some(OperationResult::Done));
    assert!(cluster.map().node(NodeId(2)).is_none());
    cluster.start(remove(2)).unwrap();
    let refused = cluster.apply(register(node(2, 1))).unwrap_err();
    assert!(refused.contains("empty data directory"), "{refused}");
    cluster.apply(register(node(2, 8))).unwrap();
}

#[test]
fn a_node_is_not_removed_while_a_group_may_still_have_its_replica() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3, 4, 5]);
    cluster.start(drain(5)).unwrap();
    cluster.start(relocate(1, 2, 4)).unwrap();
    let refused = cluster.start(remove(5)).unwrap_err();
    assert!(
        refused.contains("node 4 is receiving its copy"),
        "{refused}"
    );
    cluster.complete();
    cluster.start(remove(5)).unwrap();
}

#[test]
fn a_new_node_gets_its_share_and_a_returned_one_too() {
    let share = |cluster: &Cluster, node: u64| {
        let shards = (0..=8).filter(|shard| cluster.nodes_of(*shard).contains(&node));
        shards.count()
    };
    let mut cluster = Cluster::formed(8, &[1, 2, 3]);
    cluster.apply(register(node(4, 1))).unwrap();
    assert_eq!(cluster.operation(1).started_by, "node 4");
    cluster.complete();
    assert_eq!(cluster.result(1), Some(OperationResult::Done));
    let shares = [1, 2, 3, 4].map(|node| share(&cluster, node));
    assert_eq!(shares.iter().sum::<usize>(), 27);
    assert!(
        shares.iter().all(|share| [6, 7].contains(share)),
        "{shares:?}"
    );
    assert_eq!(
        cluster.nodes_of(0),
        [1, 2, 3].into(),
        "the system shard stays"
    );

    cluster.start(drain(1)).unwrap();
    cluster.complete();
    assert_eq!(share(&cluster, 1), 0);
    let mut balance = Cluster::default();
    balance.rows.clone_from(&cluster.rows);
    balance.start(OperationKind::Rebalance).unwrap();
    balance.complete();
    assert_eq!(share(&balance, 1), 0, "a drained node gets nothing");
    cluster.start(give_back(1)).unwrap();
    cluster.complete();
    assert!(share(&cluster, 1) >= 6, "{}", share(&cluster, 1));
}

#[test]
fn a_new_cluster_has_its_replicas_in_different_zones() {
    for zones in [
        ["a", "a", "b", "b", "c", "c"],
        ["a", "a", "a", "a", "b", "c"],
    ] {
        let cluster = Cluster::in_zones(12, &zones);
        for shard in 0..=12 {
            let nodes = cluster.nodes_of(shard).into_iter();
            let used: BTreeSet<&str> = nodes.map(|node| zones[node as usize - 1]).collect();
            assert_eq!(used.len(), 3, "shard {shard} in {zones:?}");
        }
        let hosts = (1..=12).flat_map(|shard| cluster.nodes_of(shard));
        let hosts: BTreeSet<u64> = hosts.collect();
        assert_eq!(hosts.len(), 6, "every node has replicas");
    }
}

#[test]
fn replicas_are_in_different_zones_while_there_are_enough() {
    let zones = ["a", "b", "c", "a", "b", "c"];
    let zones_of = |cluster: &Cluster, shard: u32| -> BTreeSet<&str> {
        let nodes = cluster.nodes_of(shard).into_iter();
        nodes.map(|node| zones[node as usize - 1]).collect()
    };
    let mut cluster = Cluster::in_zones(6, &zones);
    for node in [1, 5, 6] {
        cluster.start(drain(node)).unwrap();
        cluster.complete();
        for shard in 0..=6 {
            let zones = zones_of(&cluster, shard);
            assert_eq!(zones.len(), 3, "shard {shard} after node {node}: {zones:?}");
        }
    }
    // Only two zones have nodes that can take replicas, until a node returns.
    cluster.start(give_back(5)).unwrap();
    cluster.complete();
    cluster.start(drain(3)).unwrap();
    cluster.complete();
    assert_eq!(zones_of(&cluster, 1), ["a", "b"].into());
    cluster.start(give_back(6)).unwrap();
    cluster.complete();
    for shard in 0..=6 {
        assert_eq!(zones_of(&cluster, shard).len(), 3, "shard {shard}");
    }
}

#[test]
fn a_move_into_the_zone_of_another_replica_is_refused() {
    let mut cluster = Cluster::in_zones(1, &["a", "b", "c"]);
    let zone = "c".to_owned();
    let added = register(NodeInfo { zone, ..node(4, 1) });
    cluster.apply(added).unwrap();
    cluster.apply(cancel(1)).unwrap();
    let refused = cluster.start(relocate(1, 1, 4)).unwrap_err();
    assert!(refused.contains("in the zone of node 4"), "{refused}");
    cluster.start(relocate(1, 3, 4)).unwrap();
}

#[test]
fn copies_to_one_node_leave_room_for_other_moves() {
    let mut cluster = Cluster::formed(8, &[1, 2, 3]);
    for id in [4, 5] {
        cluster.apply(register(node(id, 1))).unwrap();
    }
    cluster.apply(cancel(1)).unwrap();
    // Node 4 never reports a copy.
    for shard in 1..=7 {
        cluster.start(relocate(shard, 1, 4)).unwrap();
    }
    cluster.start(relocate(8, 1, 5)).unwrap();
    assert!(cluster.info(8).joining.is_some());
}

#[test]
fn a_move_ends_although_another_one_of_its_shard_has_begun() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3, 4]);
    cluster.start(relocate(1, 3, 4)).unwrap();
    cluster.report();
    cluster.start(relocate(1, 4, 3)).unwrap();
    let (shard, replica) = (ShardId(1), ReplicaId(4));
    let filled = SystemCommand::ReplicaFilled { shard, replica };
    cluster.apply(filled).unwrap();
    assert_eq!(cluster.result(1), Some(OperationResult::Done));
    assert_eq!(cluster.result(2), None);
}

#[test]
fn no_replica_is_given_up_while_another_one_lacks_data() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3, 4]);
    cluster.start(relocate(1, 2, 4)).unwrap();
    cluster.apply(register(node(3, 7))).unwrap();
    let joining = cluster.info(1).joining.unwrap();
    let ready = SystemCommand::ReplicaReady {
        shard: ShardId(1),
        replica: joining.replica,
    };
    cluster.apply(ready.clone()).unwrap();
    assert_eq!(cluster.nodes_of(1), [1, 2, 3].into(), "node 3 has no data");
    cluster.refill();
    cluster.apply(ready).unwrap();
    assert_eq!(cluster.nodes_of(1), [1, 3, 4].into());
    // Until replica 4 votes, another lost disk has to wait.
    assert!(cluster.apply(register(node(1, 7))).is_err());
    cluster.refill();
    cluster.apply(register(node(1, 7))).unwrap();

    // A move does not start either, except away from the node without data.
    cluster.start(relocate(1, 3, 2)).unwrap();
    let waits = cluster.operation(2).waits.unwrap();
    assert_eq!(waits.reason, "node 1 is receiving its copy");
    assert_eq!(cluster.info(1).joining, None);
    cluster.apply(cancel(2)).unwrap();
    cluster.start(relocate(1, 1, 2)).unwrap();
    assert!(cluster.info(1).joining.is_some());
}

#[test]
fn a_cancelled_operation_gives_up_what_has_not_joined_yet() {
    let mut cluster = Cluster::formed(2, &[1, 2, 3, 4]);
    cluster.start(drain(3)).unwrap();
    let (shard, joining) = cluster.joining()[0];
    let replica = joining.replica;
    cluster
        .apply(SystemCommand::ReplicaReady { shard, replica })
        .unwrap();
    cluster.apply(cancel(1)).unwrap();
    assert!(cluster.joining().is_empty());
    assert_eq!(
        cluster.info(shard.get()).replica_on(NodeId(4)),
        Some(replica)
    );
    assert_eq!(cluster.view().unwrap().drained, []);
    assert_eq!(cluster.result(1), Some(OperationResult::Cancelled));
    let version = cluster.view().unwrap().version;
    assert_eq!(cluster.apply(cancel(1)), Ok(version));
    assert!(
        cluster
            .apply(cancel(2))
            .unwrap_err()
            .contains("no operation 2")
    );
    cluster.complete();
    cluster.start(OperationKind::Rebalance).unwrap();
    cluster.complete();
    assert!(
        cluster
            .apply(cancel(2))
            .unwrap_err()
            .contains("already ended")
    );
}

#[test]
fn a_node_that_does_not_answer_is_avoided() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3, 4, 5]);
    let silent = |cluster: &mut Cluster| {
        let (shard, joining) = cluster.joining()[0];
        let replica = joining.replica;
        cluster
            .apply(SystemCommand::ReplicaSilent { shard, replica })
            .unwrap();
        joining.node.get()
    };
    cluster.start(drain(1)).unwrap();
    let first = silent(&mut cluster);
    let (_, next) = cluster.joining()[0];
    assert_ne!(next.node.get(), first);
    // If no other node is left, it is tried again.
    let second = silent(&mut cluster);
    assert_eq!(cluster.operation(1).silent, [NodeId(first), NodeId(second)]);
    assert_eq!(cluster.joining()[0].1.node.get(), first);
    cluster.complete();
    assert_eq!(cluster.result(1), Some(OperationResult::Done));

    let free = [2, 3, 4, 5]
        .into_iter()
        .find(|node| !cluster.nodes_of(1).contains(node));
    let from = *cluster.nodes_of(1).first().unwrap();
    cluster.start(relocate(1, from, free.unwrap())).unwrap();
    silent(&mut cluster);
    let failed = format!("node {} does not answer", free.unwrap());
    assert_eq!(cluster.result(2), Some(OperationResult::Failed(failed)));
    assert!(cluster.joining().is_empty());
}

#[test]
fn a_move_to_a_node_that_is_drained_meanwhile_fails() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3, 4, 5]);
    cluster.start(relocate(1, 2, 4)).unwrap();
    cluster.start(drain(4)).unwrap();
    let failed = "node 4 is drained and gets no replicas".to_owned();
    assert_eq!(cluster.result(1), Some(OperationResult::Failed(failed)));
    cluster.complete();
    assert_eq!(cluster.result(2), Some(OperationResult::Done));
}

#[test]
fn a_drain_cancels_the_return_of_its_node() {
    let mut cluster = Cluster::formed(8, &[1, 2, 3, 4]);
    cluster.start(drain(4)).unwrap();
    let early = cluster.start(remove(4)).unwrap_err();
    assert!(early.ends_with("wait until it is drained"), "{early}");
    cluster.complete();
    cluster.start(give_back(4)).unwrap();
    cluster.start(drain(4)).unwrap();
    assert_eq!(cluster.result(2), Some(OperationResult::Cancelled));
    cluster.start(remove(4)).unwrap();
}

#[test]
fn a_transfer_ends_when_the_node_leads() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    cluster.start(transfer(1, 2)).unwrap();
    let leads = |shard, node| SystemCommand::LeaderTransferred {
        shard,
        node: NodeId(node),
    };
    for other in [leads(SYSTEM, 2), leads(ShardId(1), 3)] {
        cluster.apply(other).unwrap();
        assert_eq!(cluster.result(1), None);
    }
    cluster.apply(leads(ShardId(1), 2)).unwrap();
    assert_eq!(cluster.result(1), Some(OperationResult::Done));
}

#[test]
fn the_number_of_operations_is_limited() {
    let most = limits::OPERATIONS_AT_ONCE as u32;
    let mut cluster = Cluster::formed(most, &[1, 2, 3]);
    for shard in 0..most {
        cluster.start(transfer(shard, 2)).unwrap();
    }
    let refused = cluster.start(transfer(most, 2)).unwrap_err();
    assert!(refused.contains("operations are under way"), "{refused}");
    for number in 1..=u64::from(most) {
        cluster.apply(cancel(number)).unwrap();
    }
    for _ in 0..limits::OPERATIONS_KEPT_MAX {
        cluster.start(OperationKind::Rebalance).unwrap();
    }
    let operations = cluster.view().unwrap().operations;
    assert_eq!(operations.len(), limits::OPERATIONS_KEPT_MAX);
    assert_eq!(
        operations[0].number,
        u64::from(most) + 1,
        "the oldest are dropped"
    );
}

#[test]
fn two_moves_do_not_undo_each_other_forever() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3, 4]);
    cluster.start(relocate(1, 3, 4)).unwrap();
    let joining = cluster.info(1).joining.unwrap();
    let (shard, replica) = (ShardId(1), joining.replica);
    cluster
        .apply(SystemCommand::ReplicaReady { shard, replica })
        .unwrap();
    cluster.start(relocate(1, 4, 3)).unwrap();
    cluster.complete();
    assert_eq!(cluster.nodes_of(1), [1, 2, 3].into());
    for number in [1, 2] {
        assert_eq!(cluster.result(number), Some(OperationResult::Done));
        assert_eq!(cluster.operation(number).done, 1);
    }
}

#[test]
fn a_silent_node_is_replaced_until_it_answers() {
    let node = NodeId(3);
    let silent = || SystemCommand::NodeSilent { node };
    let answers = || SystemCommand::NodeAnswers { node };
    let mut small = Cluster::formed(2, &[1, 2, 3]);
    let refused = small.apply(silent()).unwrap_err();
    assert!(refused.contains("add a node first"), "{refused}");

    let mut cluster = Cluster::formed(4, &[1, 2, 3, 4]);
    let version = cluster.apply(answers()).unwrap();
    cluster.apply(silent()).unwrap();
    assert_eq!(cluster.apply(silent()), Ok(version + 1));
    cluster.complete();
    assert_eq!(cluster.result(1), Some(OperationResult::Done));
    assert_eq!(cluster.operation(1).started_by, "silence of node 3");
    assert!((0..=4).all(|shard| !cluster.nodes_of(shard).contains(&3)));

    cluster.apply(answers()).unwrap();
    cluster.complete();
    let view = cluster.view().unwrap();
    assert_eq!((view.drained, view.silent), (Vec::new(), Vec::new()));
    assert!((0..=4).any(|shard| cluster.nodes_of(shard).contains(&3)));
}

#[test]
fn an_operator_who_keeps_the_replicas_of_a_silent_node_has_the_last_word() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3, 4]);
    let node = NodeId(3);
    cluster.apply(SystemCommand::NodeSilent { node }).unwrap();
    cluster.apply(cancel(1)).unwrap();
    let version = cluster.view().unwrap().version;
    let again = cluster.apply(SystemCommand::NodeSilent { node });
    assert_eq!(again, Ok(version));
    cluster.apply(SystemCommand::NodeAnswers { node }).unwrap();
    assert_eq!(cluster.view().unwrap().silent, []);
}

#[test]
fn leadership_is_not_transferred_to_a_node_that_does_not_answer() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    cluster.start(transfer(1, 3)).unwrap();
    let silent = SystemCommand::ReplicaSilent {
        shard: ShardId(1),
        replica: ReplicaId(3),
    };
    cluster.apply(silent).unwrap();
    let why = "node 3 does not answer".to_owned();
    assert_eq!(cluster.result(1), Some(OperationResult::Failed(why)));
}

#[test]
fn one_shard_becomes_64_of_equal_width_with_their_leaders_spread() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    cluster
        .start(OperationKind::SplitUntil { shards: 64 })
        .unwrap();
    assert_eq!(cluster.operation(1).left, 63);
    cluster.complete();
    assert_eq!(
        (cluster.operation(1).done, cluster.result(1)),
        (63, Some(OperationResult::Done))
    );
    let map = cluster.map();
    let ranges: Vec<_> = map.shards().iter().filter_map(|info| info.range).collect();
    assert_eq!(ranges, even_split(64));
    for node in [1, 2, 3].map(NodeId) {
        let led = map
            .shards()
            .iter()
            .filter(|info| info.preferred_leader() == Some(node));
        assert!((21..=22).contains(&led.count()));
    }
}

#[test]
fn impossible_splits_are_refused_and_repeated_ones_change_nothing() {
    let mut cluster = Cluster::formed(2, &[1, 2, 3]);
    for kind in [
        split(0, 5),
        split(2, 5),
        split(9, 5),
        OperationKind::SplitUntil { shards: 301 },
    ] {
        assert!(cluster.start(kind).is_err(), "{kind}");
    }
    for _ in 0..2 {
        cluster.start(split(1, 5)).unwrap();
        cluster.complete();
        assert_eq!(cluster.map().shards().len(), 3);
    }
}

#[test]
fn the_replicas_of_a_shard_do_not_change_during_its_split() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3, 4]);
    cluster.start(relocate(1, 1, 4)).unwrap();
    cluster.start(split(1, 5)).unwrap();
    assert_eq!(cluster.info(1).splitting, None);
    cluster.apply(cancel(1)).unwrap();
    cluster.apply(cancel(2)).unwrap();
    assert!(
        cluster.info(1).splitting.is_some(),
        "it cannot be taken back"
    );
    assert_eq!(
        (cluster.operation(2).done, cluster.operation(2).left),
        (1, 0)
    );

    cluster.start(relocate(1, 1, 4)).unwrap();
    assert_eq!(cluster.joining(), []);
    let new_disk = register(node(2, 77));
    assert!(cluster.apply(new_disk).unwrap_err().contains("split"));
    cluster.complete();
    assert_eq!(
        [cluster.nodes_of(1), cluster.nodes_of(2)],
        [[2, 3, 4].into(), [1, 2, 3].into()]
    );
}

#[test]
fn a_shard_that_has_grown_is_split_once_and_only_while_the_nodes_have_room() {
    let outgrown = SystemCommand::ShardOutgrown {
        shard: ShardId(1),
        epoch: Epoch(1),
    };
    for (before, after) in [(2, 3), (100, 100)] {
        let mut cluster = Cluster::formed(before, &[1, 2, 3]);
        for _ in 0..2 {
            cluster.apply(outgrown.clone()).unwrap();
            cluster.complete();
        }
        assert_eq!(cluster.map().shards().len(), after);
    }
}
