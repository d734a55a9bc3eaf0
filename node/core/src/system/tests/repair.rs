//! Repairs: what they give up, what they refuse, and how a shard gets its replicas back.

use quorate_proto::{
    audit::OperatorAction,
    ids::Epoch,
    limits::REPAIR_STEP,
    operation::{OperationKind, ShardSplit},
    placement::GoalChange,
    repair::{DataRepair, RepairSource, RepairedShard, SystemRepair},
};

use super::*;

const SHARD: ShardId = ShardId(1);

fn action() -> OperatorAction {
    OperatorAction::new("kim", "repair-shards", "shard 1")
}

/// Repairs these shards from their replicas on node 1.
fn repair(repairs_before: u64, shards: &[ShardInfo]) -> SystemCommand {
    let repaired = |info: &ShardInfo| RepairedShard {
        shard: info.shard,
        range: info.range.unwrap(),
        node: NodeId(1),
        source: RepairSource::Replica,
    };
    SystemCommand::ChangeSetting(SettingChange::RepairShards {
        repair: DataRepair {
            repairs_before,
            shards: shards.iter().map(repaired).collect(),
            action: action(),
        },
        proposed_at_ms: 0,
    })
}

fn split(cluster: &mut Cluster) -> [ShardInfo; 2] {
    let at = cluster.map().shards()[0].range.unwrap().middle();
    cluster
        .start(OperationKind::SplitShard(ShardSplit { shard: SHARD, at }))
        .unwrap();
    cluster.map().shards()[0].parts().unwrap()
}

#[test]
fn a_repaired_shard_gets_its_replicas_back_on_nodes_that_answer() {
    let mut cluster = Cluster::current(1, 5);
    let nodes = vec![NodeId(2), NodeId(3)];
    cluster
        .apply(SystemCommand::NodesUnresponsive { nodes })
        .unwrap();
    let before = cluster.map().shards().to_vec();
    cluster.apply(repair(0, &before)).unwrap();
    let again = cluster.apply(repair(0, &before)).unwrap_err();
    assert!(again.contains("another repair"), "{again}");
    assert_eq!(cluster.view().unwrap().deferred.len(), 1);

    cluster.complete();
    let info = cluster.map().shards()[0].clone();
    let hosts: Vec<u64> = info.replicas.iter().map(|(_, node)| node.get()).collect();
    assert_eq!(
        (&*hosts, info.epoch, info.pending_repair()),
        (&[1, 4, 5][..], Epoch(REPAIR_STEP), None)
    );
    assert!(
        before[0]
            .replicas
            .iter()
            .all(|(old, _)| info.has_given_up(*old))
    );
}

#[test]
fn repaired_shards_return_to_the_goal_and_share_the_leaders() {
    let goal = |replicas| {
        SystemCommand::ChangeSetting(SettingChange::ChangeGoal {
            change: GoalChange {
                replicas: Some(replicas),
                leader_zones: None,
            },
            operator: "kim".to_owned(),
            dry_run: false,
        })
    };
    for replicas in [5, 3] {
        let mut cluster = Cluster::current(5, 5);
        cluster.apply(goal(5)).unwrap();
        cluster.complete();
        cluster.apply(repair(0, cluster.map().shards())).unwrap();
        cluster.apply(goal(replicas)).unwrap();
        cluster.complete();
        let map = cluster.map();
        let mut sizes = map
            .shards()
            .iter()
            .map(|it| (it.replicas.len(), it.replicas_lacking()));
        assert!(sizes.all(|size| size == (replicas as usize, 0)));
        let leaders = map.shards().iter().map(ShardInfo::preferred_leader);
        assert!(leaders.filter(|it| *it == Some(NodeId(1))).count() <= 2);
    }
}

#[test]
fn the_parts_of_a_split_are_repaired_together() {
    let mut cluster = Cluster::current(1, 3);
    let parts = split(&mut cluster);
    let refused = cluster.apply(repair(0, &parts[..1])).unwrap_err();
    assert!(refused.contains("both together"), "{refused}");
    cluster.apply(repair(0, &parts)).unwrap();
    assert_eq!(cluster.map().shards().len(), 2);
}

#[test]
fn a_repaired_system_shard_skips_the_ids_that_the_old_one_can_assign() {
    let before = Cluster::current(1, 3).view().unwrap();
    let order = SystemRepair {
        repairs_before: 0,
        node: NodeId(1),
        unresponsive: Vec::new(),
        action: action(),
    };
    let view = repaired_view(before.clone(), &order, 0).unwrap();
    assert!(repaired_view(view.clone(), &order, 0).is_err());
    assert!(view.shards[1].next_replica_id.get() > limits::REPAIR_REPLICA_IDS_SKIPPED);
    let old = ClusterView {
        cluster_version: ClusterVersion::THIRD,
        ..before
    };
    assert!(
        repaired_view(old, &order, 0)
            .unwrap_err()
            .contains("version 4")
    );

    let mut cluster = Cluster::default();
    cluster
        .rows
        .insert(keys::cluster_view(), codec::encode(&view));
    assert_eq!(
        split(&mut cluster)[1].shard,
        ShardId(limits::REPAIR_SHARD_IDS_SKIPPED)
    );
}
