//! A power cut that takes the end of a log, but not the state that was made from it.

use std::time::Duration;

use futures_util::FutureExt as _;
use quorate_core::{codec, keys};
use quorate_node::seams::{Engine, Family, RowOp};
use quorate_proto::ids::ShardId;
use quorate_proto::storage::{AppliedPoint, Blank, LogEntry, LogId, log_entry};

use crate::snapshot_install::Cluster;

const SHARD: ShardId = ShardId::new(1);
const VICTIM: u64 = 3;

/// Replaces the log from the last applied entry on by entries of an earlier leader. Returns the last applied index.
fn restore_earlier_end(engine: &dyn Engine) -> u64 {
    let applied = engine.get(Family::State, &keys::applied(SHARD)).unwrap();
    let applied: AppliedPoint = codec::open("applied point", applied.unwrap()).unwrap();
    let applied = applied.log_id.unwrap().index;

    let mut rows = vec![RowOp::Delete(keys::raft::committed(SHARD))];
    let (first, end) = (
        keys::raft::entry(SHARD, 0),
        keys::raft::entry(SHARD, u64::MAX),
    );
    let remove = &mut |key: &[u8], _: &[u8]| {
        rows.push(RowOp::Delete(key.to_vec()));
        Ok(())
    };
    engine.scan(Family::Log, &first, &end, remove).unwrap();
    let id = |index| LogId {
        term: 0,
        leader_replica: 1,
        index,
    };
    let purged = codec::seal(&id(applied - 1));
    rows.push(RowOp::Put(keys::raft::purged(SHARD), purged));
    for index in [applied, applied + 1] {
        let entry = LogEntry {
            log_id: Some(id(index)),
            payload: Some(log_entry::Payload::Blank(Blank {})),
        };
        let key = keys::raft::entry(SHARD, index);
        rows.push(RowOp::Put(key, codec::seal(&entry)));
    }
    let written = engine.write_log(rows, false).now_or_never();
    written.expect("nothing is synced").unwrap();
    applied
}

#[test]
fn a_node_starts_although_its_log_is_older_than_its_state() {
    let mut cluster = Cluster::new(1);
    let mut nodes: Vec<_> = (1..=3).map(|node| cluster.start(node, 1)).collect();
    cluster.run(Duration::from_secs(10));

    drop(nodes.pop());
    cluster.kill(VICTIM);
    let env = cluster.executor.tasks().env(VICTIM);
    let applied = restore_earlier_end(&*cluster.disks[&VICTIM].open(env));
    nodes.push(cluster.start(VICTIM, 1));
    cluster.run(Duration::from_secs(10));
    let seen: Vec<_> = nodes
        .iter()
        .map(|node| {
            assert_eq!(node.failed(), None);
            node.observe(SHARD).unwrap().applied
        })
        .collect();
    assert!(seen[0].is_some_and(|at| at.index >= applied));
    assert_eq!(seen[2], seen[0]);
}
