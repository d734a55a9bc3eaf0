//! Runs openraft's storage test suite against the log and the state machine, on a real database.
//!
//! The suite does not cover syncs, crashes or the order of callbacks. It builds snapshots right after applying entries,
//! so the state machine here flushes first, like the node's flusher. Snapshots move between replicas through the
//! production code for rows, tables and installation.

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use futures_util::Stream;
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{OptionalSend, StorageError};
use quorate_core::ReadError;
use quorate_core::version::SUPPORTED;
use quorate_link::env::Env;
use quorate_proto::ids::ShardId;
use tempfile::TempDir;

use super::log::GroupLog;
use super::replica_state::ReplicaState;
use super::snapshot::{RowReader, SnapshotData, SnapshotSpool};
use super::state_machine::{SnapshotBuilder, StateMachine};
use super::types::{LogId, Snapshot, SnapshotMeta, StoredMembership, TypeConfig};
use crate::storage::{
    Engine, LogCommitter, RocksEngine, RollbackDetector, Row, StateView, StorageTuning,
};

mod turns;

const SHARD: ShardId = ShardId::new(1);

struct Builder;

impl StoreBuilder<TypeConfig, GroupLog, FlushingMachine, Running> for Builder {
    async fn build(
        &self,
    ) -> Result<(Running, GroupLog, FlushingMachine), StorageError<TypeConfig>> {
        let dir = tempfile::tempdir().expect("temporary directory");
        let tuning = StorageTuning {
            block_cache_bytes: 1 << 20,
            state_buffer_bytes: 1 << 20,
            log_buffer_bytes: 1 << 20,
            ..StorageTuning::default()
        };
        let engine: Arc<dyn Engine> =
            Arc::new(RocksEngine::open(dir.path(), tuning).expect("an empty database opens"));
        let (queue, committer) = LogCommitter::new(
            Arc::clone(&engine),
            RollbackDetector::open(&*engine, 1, &[0; 32]).expect("an empty database"),
        );
        let committer = std::thread::spawn(move || {
            futures_executor::block_on(committer.run()).expect("the log is written");
        });
        let state = ReplicaState::open(
            SHARD,
            Arc::clone(&engine),
            queue.clone(),
            Arc::new(tokio::sync::Semaphore::new(1)),
            Duration::ZERO,
            Env::system(),
        )
        .expect("an empty state opens");
        let log = GroupLog::open(SHARD, Arc::clone(&engine), queue).expect("an empty log opens");
        let state = Arc::new(state);
        let machine = FlushingMachine {
            inner: StateMachine::new(Arc::clone(&state), SUPPORTED, Arc::default()),
            source: Source { state, engine },
        };
        let running = Running {
            committer: Some(committer),
            _dir: dir,
        };
        Ok((running, log, machine))
    }
}

/// Dropped after the log and the state, which ends the committer and releases the database.
struct Running {
    committer: Option<JoinHandle<()>>,
    _dir: TempDir,
}

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(committer) = self.committer.take() {
            committer.join().expect("the committer ends well");
        }
    }
}

/// A replica's state and its database.
#[derive(Clone)]
struct Source {
    state: Arc<ReplicaState>,
    engine: Arc<dyn Engine>,
}

impl Source {
    async fn flush(&self) -> io::Result<()> {
        let point = self.state.point();
        self.engine.flush_state().await?;
        self.state.mark_durable(point);
        Ok(())
    }
}

struct FlushingMachine {
    inner: StateMachine,
    source: Source,
}

struct FlushingBuilder {
    source: Source,
}

impl RaftSnapshotBuilder<TypeConfig> for FlushingBuilder {
    type SnapshotData = Source;

    async fn build_snapshot(&mut self) -> Result<Snapshot<Source>, io::Error> {
        self.source.flush().await?;
        let inner = SnapshotBuilder::new(Arc::clone(&self.source.state))
            .build_snapshot()
            .await?;
        Ok(Snapshot {
            meta: inner.meta,
            snapshot: self.source.clone(),
        })
    }
}

impl RaftStateMachine<TypeConfig> for FlushingMachine {
    type SnapshotData = Source;
    type SnapshotBuilder = FlushingBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        self.inner.applied_state().await
    }

    async fn apply<Strm>(&mut self, entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        self.inner.apply(entries).await
    }

    async fn get_snapshot_builder(&mut self) -> FlushingBuilder {
        FlushingBuilder {
            source: self.source.clone(),
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Source,
    ) -> Result<(), io::Error> {
        let engine = Arc::clone(&self.source.engine);
        let mut spool = SnapshotSpool::new(engine, SHARD, "suite".to_owned(), Env::system());
        for (key, value) in rows_of(&*snapshot.engine).map_err(io::Error::other)? {
            spool.push(key, value).await.map_err(io::Error::other)?;
        }
        let received = SnapshotData::Received(spool.finish().await.map_err(io::Error::other)?);
        self.inner.install_snapshot(meta, received).await
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Source>>, io::Error> {
        let current = self.inner.get_current_snapshot().await?;
        Ok(current.map(|inner| Snapshot {
            meta: inner.meta,
            snapshot: self.source.clone(),
        }))
    }
}

fn rows_of(engine: &dyn Engine) -> Result<Vec<Row>, ReadError> {
    let view = StateView(engine);
    let mut reader = RowReader::new(&view, SHARD)?;
    let mut rows = Vec::new();
    loop {
        // Small portions, to test continued reading.
        let portion = reader.portion(64)?;
        if portion.is_empty() {
            return Ok(rows);
        }
        rows.extend(portion);
    }
}

#[tokio::test]
async fn openraft_storage_suite_passes() {
    Suite::test_all(Builder).await.expect("the suite passes");
}
