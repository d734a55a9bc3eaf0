//! The state of a replica at its checkpoints, for verifications.
//!
//! A checkpoint is a database snapshot, held by a thread that sleeps until it is asked to read. Nothing is computed in
//! advance, and only the small summary is kept afterwards. So the memory of a node does not grow with its replicas.
//! A checkpoint ends when it is released, when it is not renewed in time, or with the process.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use quorate_core::{CoreError, StateReader, checkpoint};
use quorate_link::env::{Env, TaskHandle};
use quorate_proto::counts::{ShardSummary, StockAudit};
use quorate_proto::ids::ShardId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use crate::limits;
use crate::storage::ReadView;

/// The checkpoints of one replica.
pub(crate) struct Checkpoints {
    shard: ShardId,
    inner: Arc<Mutex<Inner>>,
    /// Shared by all replicas of the node.
    reads_at_once: Arc<Semaphore>,
    env: Env,
}

/// Why a checkpoint was not read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CheckpointError {
    /// The entry was skipped, or its checkpoint has ended.
    #[error(
        "the replica has no digest of entry {0}, because of a restart, a snapshot or another verification: verify again"
    )]
    NotKept(u64),
    /// The state is damaged.
    #[error("{0}")]
    Unreadable(String),
}

#[derive(Default)]
struct Inner {
    /// By log index.
    kept: BTreeMap<u64, Checkpoint>,
    /// Why the last read that failed did so.
    unreadable: Option<String>,
}

struct Checkpoint {
    /// The thread ends when this is dropped.
    reads: mpsc::Sender<Read>,
    summary: Arc<OnceLock<ShardSummary>>,
    expiry: Expiry,
}

/// Work for the thread of a checkpoint.
type Read = Box<dyn FnOnce(&dyn StateReader) + Send>;

/// The timer that ends a checkpoint. Dropping it stops it.
struct Expiry {
    /// By the monotonic clock.
    started_at: Duration,
    timer: TaskHandle,
}

impl Checkpoints {
    pub(super) fn new(shard: ShardId, reads_at_once: Arc<Semaphore>, env: Env) -> Self {
        Self {
            shard,
            inner: Arc::default(),
            reads_at_once,
            env,
        }
    }

    /// Adds a checkpoint, in place of the one that was renewed longest ago if there are too many. The caller must run the
    /// result on the state at `index`.
    pub(super) fn add(&self, index: u64) -> ReadView {
        let (reads, mut queue) = mpsc::channel::<Read>(limits::DIGESTS_AT_ONCE);
        let checkpoint = Checkpoint {
            reads,
            summary: Arc::default(),
            expiry: self.expiry(index),
        };
        let kept = &mut self.inner.lock().kept;
        let oldest = kept.iter().min_by_key(|(_, it)| it.expiry.started_at);
        if let Some((&oldest, _)) = oldest.filter(|_| kept.len() >= limits::CHECKPOINTS_KEPT) {
            kept.remove(&oldest);
        }
        kept.insert(index, checkpoint);
        Box::new(move |view| {
            async move {
                while let Some(read) = queue.recv().await {
                    read(view);
                }
            }
            .boxed()
        })
    }

    /// Keeps a checkpoint for [`limits::CHECKPOINT_KEEP_TIME`] from now on.
    pub(crate) fn renew(&self, index: u64) {
        if let Some(checkpoint) = self.inner.lock().kept.get_mut(&index) {
            checkpoint.expiry = self.expiry(index);
        }
    }

    /// Ends a checkpoint.
    pub(crate) fn release(&self, index: u64) {
        self.inner.lock().kept.remove(&index);
    }

    /// Forgets everything, because a snapshot has replaced the state.
    pub(super) fn clear(&self) {
        *self.inner.lock() = Inner::default();
    }

    /// Why the state could not be read, if that has happened since the start or the last snapshot.
    pub(crate) fn unreadable(&self) -> Option<String> {
        self.inner.lock().unreadable.clone()
    }

    /// The summary of the state at a checkpoint that was applied.
    pub(crate) async fn summary(&self, index: u64) -> Result<ShardSummary, CheckpointError> {
        let (shard, known) = (self.shard, self.find(index)?.1);
        if let Some(summary) = known.get() {
            return Ok(summary.clone());
        }
        let read = self.read(index, move |state| checkpoint::summary(state, shard));
        let (summary, _permit) = read.await?;
        Ok(known.get_or_init(|| summary).clone())
    }

    /// The stock audit of that state. The caller keeps the permit for as long as it has the audit in memory.
    pub(crate) async fn audit(
        &self,
        index: u64,
        sites_only: bool,
    ) -> Result<(StockAudit, OwnedSemaphorePermit), CheckpointError> {
        let (shard, known) = (self.shard, self.find(index)?.1);
        let audit = move |state: &dyn StateReader| {
            if sites_only {
                return checkpoint::audit_sites(state, shard);
            }
            let (summary, audit) = checkpoint::summarize(state, shard)?;
            known.get_or_init(|| summary);
            Ok(audit)
        };
        self.read(index, audit).await
    }

    /// Runs `read` on the thread of a checkpoint, once there is a permit for that.
    async fn read<T: Send + 'static>(
        &self,
        index: u64,
        read: impl FnOnce(&dyn StateReader) -> Result<T, CoreError> + Send + 'static,
    ) -> Result<(T, OwnedSemaphorePermit), CheckpointError> {
        let not_kept = || CheckpointError::NotKept(index);
        let permit = Arc::clone(&self.reads_at_once).acquire_owned().await;
        let permit = permit.expect("the semaphore is never closed");
        let (answer, answered) = oneshot::channel();
        let read: Read = Box::new(move |state| {
            // The caller may have given up.
            let _unread = answer.send((read(state), permit));
        });
        let (reads, _) = self.find(index)?;
        reads.send(read).await.map_err(|_| not_kept())?;
        let (found, permit) = answered.await.map_err(|_| not_kept())?;
        let found = found.map_err(|error| error.to_string());
        if let Err(error) = &found {
            tracing::error!(shard = %self.shard, error, "the state cannot be read");
            self.inner.lock().unreadable = Some(error.clone());
        }
        Ok((found.map_err(CheckpointError::Unreadable)?, permit))
    }

    fn find(
        &self,
        index: u64,
    ) -> Result<(mpsc::Sender<Read>, Arc<OnceLock<ShardSummary>>), CheckpointError> {
        let inner = self.inner.lock();
        let found = inner.kept.get(&index);
        let found = found.ok_or(CheckpointError::NotKept(index))?;
        Ok((found.reads.clone(), Arc::clone(&found.summary)))
    }

    fn expiry(&self, index: u64) -> Expiry {
        let inner = Arc::downgrade(&self.inner);
        let elapsed = self.env.sleep(limits::CHECKPOINT_KEEP_TIME);
        let timer = self.env.spawn("checkpoint expiry", async move {
            elapsed.await;
            if let Some(inner) = inner.upgrade() {
                inner.lock().kept.remove(&index);
            }
        });
        Expiry {
            started_at: self.env.monotonic(),
            timer,
        }
    }
}

impl Drop for Expiry {
    fn drop(&mut self) {
        self.timer.abort();
    }
}
