//! Absent disks, unresponsive nodes and deferred writes: a lost shard holds up no other.

use quorate_proto::{
    audit::OperatorAction,
    deferred::DeferredWrite,
    ids::FoundingId,
    operation::{OperationKind, OperationResult},
};

use super::*;

fn unresponsive(nodes: &[u64]) -> SystemCommand {
    let nodes = nodes.iter().copied().map(NodeId).collect();
    SystemCommand::NodesUnresponsive { nodes }
}

fn defer(write: DeferredWrite) -> SystemCommand {
    SystemCommand::ChangeSetting(SettingChange::Defer {
        write,
        proposed_at_ms: 0,
    })
}

fn action() -> DeferredWrite {
    DeferredWrite::Action(OperatorAction::new("kim", "RevokeDevice", "site 1"))
}

impl Cluster {
    /// The replica that each shard has on a node.
    fn replicas_on(&self, node: u64) -> BTreeMap<ShardId, ReplicaId> {
        let shards = self.view().unwrap().shards.into_iter();
        let hosted = shards.filter_map(|info| Some((info.shard, info.replica_on(NodeId(node))?)));
        hosted.collect()
    }
}

#[test]
fn a_founding_is_named_once() {
    let mut cluster = Cluster::current(1, 3);
    for id in [7, 8] {
        let founding = FoundingId(id);
        cluster
            .apply(SystemCommand::NameFounding { founding })
            .unwrap();
        assert_eq!(cluster.view().unwrap().founding, Some(FoundingId(7)));
    }
}

#[test]
fn a_disk_that_returns_has_its_replicas_back() {
    let mut cluster = Cluster::current(4, 3);
    let before = cluster.replicas_on(2);
    // Every start without the volume has another empty directory.
    for empty in 10..12 + limits::ABSENT_DISKS_MAX as u64 {
        cluster.apply(register(current(2, empty))).unwrap();
        let now = cluster.replicas_on(2);
        assert!(before.iter().all(|(shard, old)| now[shard] != *old));
    }
    cluster.apply(register(current(2, 1))).unwrap();
    assert_eq!(cluster.replicas_on(2), before);
    cluster.refill();
    assert_eq!(cluster.view().unwrap().absent, []);
}

#[test]
fn a_disk_does_not_return_once_it_is_replaced_or_from_another_machine() {
    let mut cluster = Cluster::current(2, 3);
    let replacement = NodeInfo {
        address: "127.0.0.1:9".to_owned(),
        ..current(2, 77)
    };
    cluster.apply(register(replacement)).unwrap();
    let waits = cluster.apply(register(current(2, 1))).unwrap_err();
    assert!(waits.contains("still receiving"), "{waits}");
    cluster.refill();
    let refused = cluster.apply(register(current(2, 1))).unwrap_err();
    assert!(refused.contains("or replaced"), "{refused}");
}

#[test]
fn of_two_empty_nodes_the_second_waits_only_with_the_shards_that_they_share() {
    let mut cluster = Cluster::current(8, 5);
    let (of_first, before) = (cluster.replicas_on(4), cluster.replicas_on(5));
    cluster.apply(register(current(4, 7))).unwrap();
    cluster.apply(register(current(5, 7))).unwrap();

    let (view, after) = (cluster.view().unwrap(), cluster.replicas_on(5));
    let shared = before.keys().filter(|it| of_first.contains_key(it)).count();
    assert!((1..before.len()).contains(&shared));
    for info in view
        .shards
        .iter()
        .filter(|it| before.contains_key(&it.shard))
    {
        let is_shared = of_first.contains_key(&info.shard);
        assert_eq!(after[&info.shard] == before[&info.shard], is_shared);
        assert_eq!(view.lacks_majority(info), is_shared);
    }
}

#[test]
fn moves_of_lost_shards_leave_their_places_to_the_others() {
    let mut cluster = Cluster::current(24, 8);
    let node = NodeId(5);
    // The moves begin before the second node falls silent.
    cluster.start(OperationKind::DrainNode { node }).unwrap();
    cluster.apply(unresponsive(&[5, 6])).unwrap();
    let on_both = cluster.replicas_on(6);
    let mut lost: Vec<ShardId> = cluster.replicas_on(5).into_keys().collect();
    lost.retain(|shard| on_both.contains_key(shard));
    assert!(lost.len() >= limits::MOVES_AT_ONCE);

    while cluster.report_except(&lost) {}
    let left: Vec<ShardId> = cluster.replicas_on(5).into_keys().collect();
    assert_eq!(left, lost);
    let waits = cluster.operation(1).waits.unwrap();
    assert_eq!(waits.reason, "it has no majority");

    cluster.apply(unresponsive(&[5])).unwrap();
    cluster.complete();
    assert_eq!(cluster.result(1), Some(OperationResult::Done));
}

#[test]
fn a_shard_takes_over_only_its_own_deferred_writes_and_only_those_that_it_has_seen() {
    let mut cluster = Cluster::current(2, 3);
    let shard_of = |write: &DeferredWrite| {
        let mut shards = cluster.view().unwrap().shards.into_iter();
        let owns = |info: &ShardInfo| info.range.is_some_and(|it| it.contains(write.position()));
        shards.find(owns).unwrap().shard
    };
    let shard = shard_of(&action());
    let mut keys = (0..).map(|byte| DeferredWrite::BlockedKey([byte; 32]));
    let key = keys.find(|key| shard_of(key) != shard).unwrap();
    for write in [key.clone(), key.clone(), action(), action()] {
        cluster.apply(defer(write)).unwrap();
    }
    let deferred = cluster.view().unwrap().deferred;
    assert_eq!(deferred.len(), 3, "a key is blocked once");

    let through = deferred[1].number;
    cluster
        .apply(SystemCommand::DeferredWritten { shard, through })
        .unwrap();
    let left = cluster.view().unwrap().deferred;
    assert_eq!(left, [deferred[0].clone(), deferred[2].clone()]);
}

#[test]
fn deferred_entries_of_the_audit_log_leave_room_for_revocations() {
    let mut view = Cluster::current(1, 3).view().unwrap();
    for _ in 0..limits::DEFERRED_MAX - limits::DEFERRED_FOR_REVOCATIONS {
        deferred::push(&mut view, action(), 0);
    }
    let refused = deferred::add(view.clone(), &action(), 0).unwrap_err();
    assert!(refused.contains("bring those shards back"), "{refused}");
    let key = DeferredWrite::BlockedKey([1; 32]);
    assert!(deferred::add(view, &key, 0).unwrap().is_some());
}
