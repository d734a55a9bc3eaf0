//! Plants the same fault on every replica, by changing rows on the disks of stopped nodes.

use std::time::Duration;

use anyhow::ensure;
use quorate_core::{
    Writes,
    codec::{self, Stored},
    keys::StateKind,
};
use quorate_harness::{cluster::Cluster, shelves::drained};
use quorate_node::{
    StorageTuning,
    seams::{Engine as _, Family, RocksEngine},
};

const STOP_TIME_MAX: Duration = Duration::from_secs(60);

/// Restarts all nodes with changed rows of one kind. `change` returns whether it has changed the row.
pub(crate) async fn rewrite<Row: Stored>(
    cluster: &mut Cluster,
    kind: StateKind,
    change: impl Fn(&mut Row) -> bool,
) -> anyhow::Result<()> {
    drained(cluster).await?;
    // Every replica has applied every sale after it.
    cluster.verify().await?;
    let env = cluster.env.clone();
    for node in &cluster.nodes {
        node.ask_to_end()?;
    }
    for (index, node) in cluster.nodes.iter_mut().enumerate() {
        let ended = node.ended(&env, STOP_TIME_MAX).await?;
        ensure!(ended.success(), "node {}: {ended}", index + 1);
    }
    for id in 1..=cluster.nodes.len() as u64 {
        let data = cluster.path(&format!("node-{id}/data"));
        let engine = RocksEngine::open(&data, StorageTuning::default())?;
        let mut rows = Vec::new();
        engine.scan(Family::State, &[], &[u8::MAX], &mut |key, value| {
            rows.extend((StateKind::of(key) == Some(kind)).then(|| (key.to_vec(), value.to_vec())));
            Ok(())
        })?;
        let mut writes = Writes::new();
        for (key, value) in rows {
            let mut row: Row = codec::decode(&value)?;
            if change(&mut row) {
                writes.insert(key, Some(codec::encode(&row)));
            }
        }
        ensure!(!writes.is_empty(), "node {id} has no such row");
        engine.write_state(writes)?;
        engine.flush_state().await?;
    }
    for node in &mut cluster.nodes {
        node.start(&[])?;
    }
    cluster.await_whole().await.map(drop)
}
