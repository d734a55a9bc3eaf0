//! A power cut that takes the end of a log, but not the state that was made from it.

use std::time::Duration;

use quorate_core::{codec, keys};
use quorate_node::seams::{Engine, Family, RowOp};
use quorate_proto::storage::{AppliedPoint, Blank, LogId, log_entry::Payload};

use crate::cluster::Cluster;
use crate::support::*;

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
    let purged = codec::seal(&LogId {
        term: 0,
        leader_replica: 1,
        index: applied - 1,
    });
    rows.push(RowOp::Put(keys::raft::purged(SHARD), purged));
    let blank = |index| entry_row(SHARD, (0, 1), index, Payload::Blank(Blank {}));
    rows.extend([applied, applied + 1].map(blank));
    write_log(engine, rows);
    applied
}

#[test]
fn a_node_starts_although_its_log_is_older_than_its_state() {
    let (mut cluster, mut nodes) = Cluster::running(1);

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
