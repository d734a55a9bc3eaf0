//! A committed entry that no replica can apply, as after a start of older programs.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use quorate_core::{codec, keys};
use quorate_node::seams::{LogPosition, RowOp, RunningNode};
use quorate_proto::ids::ShardId;
use quorate_proto::storage::{Command, LogEntry, LogId, log_entry};

use crate::snapshot_install::Cluster;

const SHARDS: [ShardId; 2] = [ShardId::SYSTEM, ShardId(1)];

pub(crate) type Nodes = Vec<Arc<RunningNode>>;

/// The end of the shard's log, once all replicas have applied the same entries.
fn end_of_log(nodes: &Nodes, shard: ShardId) -> Option<LogPosition> {
    let ends = nodes.iter().map(|node| {
        let seen = node.observe(shard)?;
        let applied = seen.applied?;
        (seen.last_index == Some(applied.index)).then_some(applied)
    });
    let ends: Option<Vec<LogPosition>> = ends.collect();
    let ends = ends?;
    ends.iter().all(|end| *end == ends[0]).then_some(ends[0])
}

/// Stops all nodes, and starts them after `change` was called for each.
fn restart(cluster: &mut Cluster, nodes: Nodes, change: impl Fn(&Cluster, u64)) -> Nodes {
    drop(nodes);
    for node in 1..=3 {
        cluster.kill(node);
    }
    for node in 1..=3 {
        change(cluster, node);
    }
    let nodes = (1..=3).map(|node| cluster.start(node, 1)).collect();
    cluster.run(Duration::from_secs(20));
    nodes
}

/// Restarts all nodes with an entry at the end of the shard's log that no replica can apply. Returns its index.
pub(crate) fn add_unknown_entry(
    cluster: &mut Cluster,
    nodes: Nodes,
    shard: ShardId,
) -> (Nodes, u64) {
    let mut end = end_of_log(&nodes, shard);
    while end.is_none() {
        assert!(cluster.executor.now() < Duration::from_secs(60));
        cluster.run(Duration::from_millis(100));
        end = end_of_log(&nodes, shard);
    }
    let end = end.unwrap();
    let index = end.index + 1;
    let entry = LogEntry {
        log_id: Some(LogId {
            term: end.term,
            leader_replica: end.leader,
            index,
        }),
        payload: Some(log_entry::Payload::Normal(Command {
            version: 1,
            body: "from the future".into(),
        })),
    };
    let nodes = restart(cluster, nodes, |cluster, node| {
        let row = RowOp::Put(keys::raft::entry(shard, index), codec::seal(&entry));
        let env = cluster.executor.tasks().env(node);
        let engine = cluster.disks[&node].open(env);
        let written = engine.write_log(vec![row], false).now_or_never();
        written.expect("nothing is synced").unwrap();
    });
    (nodes, index)
}

/// For each node, why its replica of the shard is closed. Checks that the nodes run and that the other shard is served.
fn closed(nodes: &Nodes, shard: ShardId) -> Vec<Option<String>> {
    for node in nodes {
        assert_eq!(node.failed(), None);
    }
    let other = SHARDS.into_iter().find(|other| *other != shard).unwrap();
    let leads = |node: &Arc<RunningNode>| node.observe(other).is_some_and(|seen| seen.leads);
    assert!(nodes.iter().any(leads), "shard {other} has no leader");
    let replicas = nodes.iter().map(|node| node.observe(shard).unwrap());
    replicas.map(|seen| seen.failure).collect()
}

#[test]
fn an_entry_that_cannot_be_applied_closes_its_shard_and_no_node() {
    for shard in SHARDS {
        let mut cluster = Cluster::new(1);
        let nodes: Nodes = (1..=3).map(|node| cluster.start(node, 1)).collect();
        cluster.run(Duration::from_secs(10));
        let (nodes, index) = add_unknown_entry(&mut cluster, nodes, shard);
        let first = closed(&nodes, shard);
        let expected = format!("cannot apply entry {index}: ");
        let reasons: Vec<&String> = first.iter().flatten().collect();
        assert!(!reasons.is_empty(), "shard {shard}");
        for reason in reasons {
            assert!(reason.starts_with(&expected), "{reason}");
        }

        let nodes = restart(&mut cluster, nodes, |_, _| {});
        let again = closed(&nodes, shard);
        for (first, again) in first.iter().zip(&again) {
            assert!(first.is_none() || first == again, "{first:?}, {again:?}");
        }
    }
}
