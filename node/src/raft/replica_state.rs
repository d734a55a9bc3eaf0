//! The applied state of one replica: reads, writes, and the log position that it corresponds to.
//!
//! Invariants: the writes of an entry, its outbox rows and the applied point are written in one batch;
//! [`ReplicaState::read`] sees the state exactly at the index that it reports.

use std::sync::{Arc, OnceLock, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

use parking_lot::Mutex;
use quorate_core::{Overlay, StateReader, codec, keys, ledger};
use quorate_link::env::Env;
use quorate_proto::ids::ShardId;
use tokio::sync::{Semaphore, watch};

use super::checkpoints::Checkpoints;
use super::codec::{AppliedPoint, applied_to_proto};
use super::replica_stats::{OutboxBounds, ReplicaStats};
use super::retention::Retention;
use super::site_cache::SiteCache;
use super::snapshot::point_of;
use super::types::LogId;
use crate::storage::{Engine, LogQueue, StateView, StorageError, flush};

/// The applied state of one replica, with its log position. Shared by the state machine and by readers.
pub(crate) struct ReplicaState {
    pub(super) group: ShardId,
    pub(super) engine: Arc<dyn Engine>,
    pub(super) queue: LogQueue,
    rows: RwLock<Rows>,
    pub(crate) site_cache: SiteCache,
    durable: watch::Sender<AppliedPoint>,
    retention: Mutex<Retention>,
    applied_index: watch::Sender<u64>,
    checkpoints: Checkpoints,
    /// Why this replica cannot go on, although its disk is fine.
    closed: OnceLock<String>,
    /// Number of state machines that may write to this state.
    writers: watch::Sender<usize>,
    stats: ReplicaStats,
    pub(super) env: Env,
}

/// What the engine holds of this replica. Readers hold the lock while they read rows.
struct Rows {
    point: AppliedPoint,
    /// A snapshot is being installed: the engine may have the old rows, none, or the new ones.
    are_being_replaced: bool,
}

impl ReplicaState {
    /// Reads the applied point from disk; it is therefore durable.
    pub(crate) fn open(
        group: ShardId,
        engine: Arc<dyn Engine>,
        queue: LogQueue,
        digests_at_once: Arc<Semaphore>,
        log_keep_time: Duration,
        env: Env,
    ) -> Result<Self, StorageError> {
        let point = read_point(&*engine, group)?;
        let outbox = read_outbox(&*engine, group)?;
        let now = env.monotonic();
        Ok(Self {
            stats: ReplicaStats::open(group, outbox, now),
            checkpoints: Checkpoints::new(group, digests_at_once, env.clone()),
            env,
            group,
            engine,
            queue,
            durable: watch::Sender::new(point.clone()),
            retention: Mutex::new(Retention::new(log_keep_time, point.clone(), now)),
            applied_index: watch::Sender::new(point.index()),
            site_cache: SiteCache::default(),
            rows: RwLock::new(Rows {
                point,
                are_being_replaced: false,
            }),
            closed: OnceLock::new(),
            writers: watch::Sender::new(0),
        })
    }

    /// Notes that an entry cannot be applied, and why. The first reason is kept.
    pub(super) fn close(&self, reason: String) {
        let _ = self.closed.set(reason);
    }

    /// The entry that cannot be applied, and why; `None` if there is none.
    pub(crate) fn closed(&self) -> Option<&str> {
        self.closed.get().map(String::as_str)
    }

    /// Counts a state machine that writes to this state from now on, or no longer.
    pub(super) fn count_writer(&self, writes: bool) {
        self.writers.send_modify(|writers| match writes {
            true => *writers += 1,
            false => *writers -= 1,
        });
    }

    /// Waits until nothing writes to this state any more, after the replica was shut down.
    pub(super) async fn released(&self) {
        let mut writers = self.writers.subscribe();
        // The sender lives as long as this state.
        let _ = writers.wait_for(|writers| *writers == 0).await;
    }

    /// Outbox bounds and site changes.
    pub(crate) fn stats(&self) -> &ReplicaStats {
        &self.stats
    }

    /// Reads the state. The id is that of the last applied entry. `None` while a snapshot is being installed, which happens only
    /// to followers.
    pub(crate) fn read<T>(
        &self,
        read: impl FnOnce(&dyn StateReader, Option<&LogId>) -> T,
    ) -> Option<T> {
        let rows = self.rows();
        let state = StateView(&*self.engine);
        (!rows.are_being_replaced).then(|| read(&state, rows.point.log_id.as_ref()))
    }

    /// The last applied entry and the membership.
    pub(crate) fn point(&self) -> AppliedPoint {
        self.rows().point.clone()
    }

    fn rows(&self) -> RwLockReadGuard<'_, Rows> {
        let rows = self.rows.read();
        rows.expect("no thread panics while it holds this lock")
    }

    fn rows_mut(&self) -> RwLockWriteGuard<'_, Rows> {
        let rows = self.rows.write();
        rows.expect("no thread panics while it holds this lock")
    }

    /// The applied point up to which the state is durable.
    pub(crate) fn durable_point(&self) -> AppliedPoint {
        self.durable.borrow().clone()
    }

    /// The durable point, then every change.
    pub(super) fn watch_durable(&self) -> watch::Receiver<AppliedPoint> {
        self.durable.subscribe()
    }

    /// Notes that the state is flushed up to `point`.
    pub(crate) fn mark_durable(&self, point: AppliedPoint) {
        let is_newer = self.durable.send_if_modified(|durable| {
            let is_newer = durable.log_id < point.log_id;
            if is_newer {
                durable.clone_from(&point);
            }
            is_newer
        });
        if is_newer {
            self.retention.lock().advance(point, self.env.monotonic());
        }
    }

    /// The point up to which the log may be purged.
    pub(super) fn purgeable_point(&self) -> AppliedPoint {
        self.retention.lock().purgeable(self.env.monotonic())
    }

    /// See [`Retention::release_first_entries`].
    pub(super) fn release_first_entries(&self) {
        self.retention.lock().release_first_entries();
    }

    /// Makes the state of this replica durable, and with it that of all others on this node.
    pub(crate) async fn flush(&self) -> Result<(), StorageError> {
        flush(&self.engine, &self.queue, &self.env).await
    }

    /// The index of the last applied entry.
    pub(crate) fn applied_index(&self) -> u64 {
        *self.applied_index.borrow()
    }

    /// The applied index, then every change.
    pub(crate) fn watch_applied(&self) -> watch::Receiver<u64> {
        self.applied_index.subscribe()
    }

    /// Whether the entry at `index` is applied within this time.
    pub(crate) async fn applies_within(&self, index: u64, time: Duration) -> bool {
        let mut applied = self.watch_applied();
        let reached = async { applied.wait_for(|applied| *applied >= index).await.is_ok() };
        self.env.timeout(time, reached).await == Ok(true)
    }

    /// The states that verifications read.
    pub(crate) fn checkpoints(&self) -> &Checkpoints {
        &self.checkpoints
    }

    /// Keeps readers out until [`Self::replace_point`].
    pub(super) fn start_replacing(&self) {
        self.rows_mut().are_being_replaced = true;
    }

    /// Notes that a snapshot at `point` has replaced the state.
    pub(super) fn replace_point(&self, point: AppliedPoint) -> Result<(), StorageError> {
        self.mark_durable(point.clone());
        self.retention
            .lock()
            .replace(point.clone(), self.env.monotonic());
        let index = point.index();
        let mut rows = self.rows_mut();
        self.site_cache.forget_all();
        *rows = Rows {
            point,
            are_being_replaced: false,
        };
        drop(rows);
        self.applied_index.send_replace(index);
        self.checkpoints.clear();
        let outbox = read_outbox(&*self.engine, self.group)?;
        self.stats.replaced(outbox, self.env.monotonic());
        Ok(())
    }

    /// Writes the changes and the new applied point in one batch.
    pub(super) fn commit(
        &self,
        mut overlay: Overlay<'_>,
        point: &AppliedPoint,
    ) -> Result<(), StorageError> {
        overlay.put(
            keys::applied(self.group),
            codec::seal(&applied_to_proto(point)),
        );
        let writes = overlay.into_writes();
        let update = self.stats.update_for(&writes);
        let mut rows = self.rows_mut();
        self.site_cache.expire(self.env.monotonic());
        self.site_cache.forget_changed(&writes);
        self.engine.write_state(writes)?;
        rows.point = point.clone();
        drop(rows);
        self.applied_index.send_replace(point.index());
        self.stats.written(update, self.env.monotonic());
        Ok(())
    }

    /// Commits an entry with a checkpoint, and keeps the state as it is then.
    pub(super) fn commit_checkpoint(
        &self,
        overlay: Overlay<'_>,
        point: &AppliedPoint,
    ) -> Result<(), StorageError> {
        // Added first, so that a caller that sees the applied index finds the checkpoint.
        let reader = self.checkpoints.add(point.index());
        self.commit(overlay, point)?;
        Arc::clone(&self.engine).read_in_background(&self.env, "checkpoint", reader)
    }
}

/// Reads the bounds of the outbox; the system shard has an empty one.
fn read_outbox(engine: &dyn Engine, group: ShardId) -> Result<OutboxBounds, StorageError> {
    let facts = ledger::facts(&StateView(engine), group)
        .map_err(|e| StorageError::new("reading the shard's facts", e))?;
    Ok(OutboxBounds::from(&facts))
}

/// Reads the applied point.
pub(super) fn read_point(
    engine: &dyn Engine,
    group: ShardId,
) -> Result<AppliedPoint, StorageError> {
    point_of(&StateView(engine), group)
        .map_err(|e| StorageError::new("reading the applied point", e))
}
