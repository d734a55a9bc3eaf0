//! A committed entry that no replica can apply, as after a start of older programs.

use std::time::Duration;

use quorate_node::seams::LogPosition;
use quorate_proto::ids::ShardId;
use quorate_proto::storage::{Command, log_entry::Payload};

use crate::cluster::*;
use crate::support::*;

const SHARDS: [ShardId; 2] = [ShardId::SYSTEM, ShardId(1)];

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
    cluster.start_all(Duration::from_secs(20))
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
    let unknown = Payload::Normal(Command {
        version: 1,
        body: "from the future".into(),
    });
    let row = entry_row(shard, (end.term, end.leader), index, unknown);
    let nodes = restart(cluster, nodes, |cluster, node| {
        let env = cluster.executor.tasks().env(node);
        write_log(&*cluster.disks[&node].open(env), vec![row.clone()]);
    });
    (nodes, index)
}

/// For each node, why its replica of the shard is closed. Checks that the nodes run and that the other shard is served.
fn closed(nodes: &Nodes, shard: ShardId) -> Vec<Option<String>> {
    for node in nodes {
        assert_eq!(node.failed(), None);
    }
    let other = SHARDS.into_iter().find(|other| *other != shard).unwrap();
    assert!(
        leader(nodes, other).is_some(),
        "shard {other} has no leader"
    );
    let replicas = nodes.iter().map(|node| node.observe(shard).unwrap());
    replicas.map(|seen| seen.failure).collect()
}

#[test]
fn an_entry_that_cannot_be_applied_closes_its_shard_and_no_node() {
    for shard in SHARDS {
        let (mut cluster, nodes) = Cluster::running(1);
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
