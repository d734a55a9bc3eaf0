//! Stores received rows in tables, and replaces a replica's state with them.
//!
//! Installing is crash-safe: a synced marker is written first, and an interrupted installation is finished before the
//! group is opened again.

use std::io;
use std::sync::Arc;

use quorate_core::{codec, keys};
use quorate_link::env::Env;
use quorate_proto::ids::ShardId;
use quorate_proto::storage as pb;

use super::frames::{Range, RowCheck, SnapshotRefused};
use super::rows::owned_ranges;
use crate::limits;
use crate::raft::codec::{AppliedPoint, applied_from_proto, applied_to_proto};
use crate::raft::replica_state::{ReplicaState, read_point};
use crate::raft::types::SnapshotMeta;
use crate::storage::{
    Engine, Family, KeyRange, Row, RowOp, StateView, StorageError, on_own_thread,
};

/// The contents of a snapshot.
#[derive(Debug)]
pub(crate) enum SnapshotData {
    /// The replica's own state. It is read when the snapshot is sent.
    Live,
    /// Rows received from another replica.
    Received(SpooledSnapshot),
}

pub(crate) fn meta_of(point: &AppliedPoint) -> SnapshotMeta {
    SnapshotMeta {
        last_log_id: point.log_id,
        last_membership: point.membership.clone(),
    }
}

/// Writes the rows of an incoming snapshot to tables of limited size.
pub(crate) struct SnapshotSpool {
    engine: Arc<dyn Engine>,
    name: String,
    check: RowCheck,
    /// Rows of the next table, all in one key range.
    rows: Vec<Row>,
    bytes: usize,
    tables: Vec<String>,
    env: Env,
}

/// The tables of a completely received snapshot. Removed on drop, unless the snapshot was installed.
#[derive(derive_more::Debug)]
#[debug("SpooledSnapshot({tables:?})")]
pub(crate) struct SpooledSnapshot {
    engine: Arc<dyn Engine>,
    tables: Vec<String>,
    owned: Vec<KeyRange>,
    installed: bool,
}

impl SnapshotSpool {
    /// Starts a spool. `name` must be unique on this node.
    pub(crate) fn new(engine: Arc<dyn Engine>, group: ShardId, name: String, env: Env) -> Self {
        Self {
            engine,
            name,
            check: RowCheck::new(group),
            rows: Vec::new(),
            bytes: 0,
            tables: Vec::new(),
            env,
        }
    }

    /// Adds the next row.
    ///
    /// A table never spans two key ranges: rows of other groups lie between them, and RocksDB could not place the table
    /// below those.
    pub(crate) async fn push(
        &mut self,
        key: Vec<u8>,
        value: Vec<u8>,
    ) -> Result<(), SnapshotRefused> {
        if self.check.accept(&key, &value)? == Range::Another {
            self.write_table().await?;
        }
        self.bytes += key.len() + value.len();
        self.rows.push((key, value));
        if self.bytes >= limits::SNAPSHOT_TABLE_BYTES {
            self.write_table().await?;
        }
        Ok(())
    }

    /// The checks of the rows received so far.
    pub(crate) fn check(&self) -> &RowCheck {
        &self.check
    }

    /// Closes the last table.
    pub(crate) async fn finish(mut self) -> Result<SpooledSnapshot, SnapshotRefused> {
        self.write_table().await?;
        Ok(SpooledSnapshot {
            engine: Arc::clone(&self.engine),
            tables: std::mem::take(&mut self.tables),
            owned: self.check.owned_ranges().to_vec(),
            installed: false,
        })
    }

    async fn write_table(&mut self) -> Result<(), SnapshotRefused> {
        if self.rows.is_empty() {
            return Ok(());
        }
        let name = format!("{}-{:04}.sst", self.name, self.tables.len());
        self.tables.push(name.clone());
        let (engine, rows) = (Arc::clone(&self.engine), std::mem::take(&mut self.rows));
        let bytes = std::mem::take(&mut self.bytes) as u64;
        // If the caller stops waiting, the table remains until the next start of the node.
        let env = self.env.clone();
        let write = async move {
            env.lower_priority();
            if engine.space().is_some_and(|disk| !disk.has_room_for(bytes)) {
                return Err(SnapshotRefused::NoRoom);
            }
            Ok(engine.write_table(&name, &rows).await?)
        };
        on_own_thread(&self.env, "snapshot table", write).await?
    }
}

impl Drop for SnapshotSpool {
    fn drop(&mut self) {
        remove_tables(&*self.engine, &self.tables);
    }
}

impl Drop for SpooledSnapshot {
    fn drop(&mut self) {
        if !self.installed {
            remove_tables(&*self.engine, &self.tables);
        }
    }
}

fn remove_tables(engine: &dyn Engine, tables: &[String]) {
    for table in tables {
        engine.remove_table(table);
    }
}

/// Replaces the replica's state with a received snapshot. Durable on return.
pub(crate) async fn install(
    state: &ReplicaState,
    meta: &SnapshotMeta,
    data: SnapshotData,
) -> Result<(), io::Error> {
    let SnapshotData::Received(mut spooled) = data else {
        return Err(io::Error::other(
            "only a received snapshot can be installed",
        ));
    };
    let point = AppliedPoint {
        log_id: meta.last_log_id,
        membership: meta.last_membership.clone(),
    };
    // The ranges below are those after the last split. If a crash undid it, the rows of the new shard would be lost.
    state.flush().await?;
    // Clears the replica's old key ranges and those of the snapshot.
    let mut clears = owned_ranges(&StateView(&*state.engine), state.group)
        .map_err(|e| StorageError::new("installing a snapshot", e))?;
    clears.append(&mut spooled.owned);
    clears.sort();
    clears.dedup();
    let pending = pb::PendingInstall {
        point: Some(applied_to_proto(&point)),
        tables: spooled.tables.clone(),
        clears: clears.into_iter().map(key_range).collect(),
    };
    let marker = keys::raft::installing(state.group);
    const ACTION: &str = "writing a snapshot marker";
    let row = RowOp::Put(marker.clone(), codec::seal(&pending));
    // Even if writing the marker fails, it may exist after a restart, and then its tables are needed.
    spooled.installed = true;
    state.queue.write_synced(ACTION, row).await?;
    state.start_replacing();
    let engine = Arc::clone(&state.engine);
    let replace = async move {
        let clears = clears_of(&pending);
        engine.replace_state(&clears, &pending.tables).await
    };
    on_own_thread(&state.env, "snapshot install", replace).await??;
    let row = RowOp::Delete(marker);
    state.queue.write_synced(ACTION, row).await?;
    Ok(state.replace_point(point)?)
}

/// Finishes an installation that was interrupted by a crash. Must be called before the group is opened.
pub(crate) async fn finish_interrupted_install(
    engine: &dyn Engine,
    group: ShardId,
) -> Result<(), StorageError> {
    let marker = keys::raft::installing(group);
    let Some(bytes) = engine.get(Family::Log, &marker)? else {
        return Ok(());
    };
    let damaged = |e| StorageError::new("reading a snapshot marker", e);
    let pending: pb::PendingInstall = codec::open("snapshot marker", bytes).map_err(damaged)?;
    let wanted = match &pending.point {
        Some(point) => applied_from_proto(point).map_err(damaged)?,
        None => AppliedPoint::default(),
    };
    // All tables are ingested in one step, and they contain the applied point. If it is there, the step was completed.
    if read_point(engine, group)? != wanted {
        let clears = clears_of(&pending);
        engine.replace_state(&clears, &pending.tables).await?;
    }
    engine.write_log(vec![RowOp::Delete(marker)], true).await
}

fn key_range((first, end): (Vec<u8>, Vec<u8>)) -> pb::KeyRange {
    pb::KeyRange {
        first: first.into(),
        end: end.into(),
    }
}

fn clears_of(pending: &pb::PendingInstall) -> Vec<KeyRange> {
    pending
        .clears
        .iter()
        .map(|range| (range.first.to_vec(), range.end.to_vec()))
        .collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::ring::even_split;
    use tempfile::TempDir;

    use super::super::rows::tests::{SHARDS, neighbours, rows_of};
    use super::*;
    use crate::storage::{RocksEngine, StorageTuning};

    #[tokio::test]
    async fn tables_are_placed_below_rows_of_neighbouring_groups() {
        let dir = TempDir::new().unwrap();
        let engine = RocksEngine::open(dir.path(), StorageTuning::default()).unwrap();
        let engine = Arc::new(engine);
        let all = neighbours();
        for (shard, range) in (1..).zip(even_split(SHARDS)) {
            let group = ShardId::new(shard);
            let rows = rows_of(&all, group, range);
            let name = format!("incoming-{shard}");
            let mut spool = SnapshotSpool::new(engine.clone(), group, name, Env::system());
            for (key, value) in rows.clone() {
                spool.push(key, value).await.unwrap();
            }
            let spooled = spool.finish().await.unwrap();
            let replaced = engine.replace_state(&spooled.owned, &spooled.tables);
            replaced.await.unwrap();
            // The group continues to write rows, around those of the next group.
            let sold = rows.into_iter().map(|(key, value)| (key, Some(value)));
            engine.write_state(sold.collect()).unwrap();
        }
        // One table for the rows written between each two snapshots, and none from the snapshots.
        assert_eq!(engine.state_tables_on(0), u64::from(SHARDS) - 1);
    }

    #[tokio::test]
    async fn keys_must_ascend_across_tables() {
        let dir = tempfile::tempdir().unwrap();
        let tuning = StorageTuning {
            block_cache_bytes: 1 << 20,
            state_buffer_bytes: 1 << 20,
            log_buffer_bytes: 1 << 20,
            ..StorageTuning::default()
        };
        let engine = Arc::new(RocksEngine::open(dir.path(), tuning).unwrap());
        let group = ShardId::SYSTEM;
        let mut spool = SnapshotSpool::new(engine, group, "t".to_owned(), Env::system());
        let (first, _) = keys::ranges(group, None).remove(0);
        let key = |last| [&first[..], &[last]].concat();
        // Fills a table.
        let value = vec![0; limits::SNAPSHOT_TABLE_BYTES];
        spool.push(key(2), value).await.unwrap();
        assert_eq!(spool.tables.len(), 1);
        for again in [1, 2] {
            assert!(spool.push(key(again), vec![]).await.is_err(), "{again}");
        }
        spool.push(key(3), vec![]).await.unwrap();
    }
}
