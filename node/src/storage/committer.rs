//! The log committer: writes the logs of all groups of the node, many operations with one sync.
//!
//! Invariants: operations become durable in the order of the queue, so a crash preserves a prefix of them; a completion
//! is called only after its rows and all earlier ones are synced; after a failed write nothing more is written. Each
//! synced write also increases the count of the [`RollbackDetector`].

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use quorate_link::env::Env;
use tokio::sync::{mpsc, oneshot};

use super::engine::{Engine, RowOp, StorageError};
use super::rollback::RollbackDetector;
use crate::latency::Samples;
use crate::limits;
use crate::metrics::Metrics;

/// Called once the operation is durable or has failed.
pub(crate) type Completion = Box<dyn FnOnce(Result<(), StorageError>) + Send>;

/// One change to the log family.
pub(crate) struct LogOp {
    /// Applied in order.
    pub(crate) rows: Vec<RowOp>,
    /// If present, the write is synced.
    pub(crate) done: Option<Completion>,
}

/// Sends operations to the committer. Cheap to clone.
#[derive(Clone)]
pub(crate) struct LogQueue {
    /// `None` closes the queue.
    ops: mpsc::Sender<Option<LogOp>>,
    /// Rises by one when a write begins, and when it ends.
    steps: Arc<AtomicU64>,
    syncs: Arc<Mutex<Samples>>,
}

impl LogQueue {
    /// How long the last syncs have taken.
    pub(crate) fn syncs(&self) -> Samples {
        self.syncs.lock().clone()
    }

    /// A number for the write that is in progress; `None` between two writes.
    pub(crate) fn write_in_progress(&self) -> Option<u64> {
        let steps = self.steps.load(Ordering::Relaxed);
        (steps % 2 == 1).then_some(steps)
    }

    /// Queues an operation; waits while the queue is full.
    ///
    /// # Errors
    /// The committer has stopped, because the node is stopping.
    pub(crate) async fn push(&self, op: LogOp) -> Result<(), StorageError> {
        self.ops
            .send(Some(op))
            .await
            .map_err(|_| StorageError::new("queueing a log write", "the log committer has stopped"))
    }

    /// Queues one row and waits until it is synced.
    ///
    /// # Errors
    /// The write failed, or the committer has stopped because the node is stopping.
    pub(crate) async fn write_synced(
        &self,
        action: &'static str,
        row: RowOp,
    ) -> Result<(), StorageError> {
        self.write_rows_synced(action, vec![row]).await
    }

    /// Waits until everything that was queued so far is synced.
    ///
    /// # Errors
    /// A write failed, or the committer has stopped because the node is stopping.
    pub(crate) async fn sync(&self) -> Result<(), StorageError> {
        self.write_rows_synced("syncing the log", Vec::new()).await
    }

    /// Queues rows that are written together, and waits until they are synced.
    ///
    /// # Errors
    /// The write failed, or the committer has stopped because the node is stopping.
    pub(crate) async fn write_rows_synced(
        &self,
        action: &'static str,
        rows: Vec<RowOp>,
    ) -> Result<(), StorageError> {
        let (done, durable) = oneshot::channel();
        self.push(LogOp {
            rows,
            done: Some(Box::new(move |result| {
                // The caller may have stopped waiting; the row is durable all the same.
                let _ = done.send(result);
            })),
        })
        .await?;
        durable
            .await
            .map_err(|_| StorageError::new(action, "the log committer has stopped"))?
    }

    /// Stops the committer after everything queued so far is written. Later operations are refused.
    pub(crate) async fn close(&self) {
        // This fails only if the committer has already stopped.
        let _ = self.ops.send(None).await;
    }
}

/// Writes queued operations until the queue is closed or a write fails.
pub(crate) struct LogCommitter {
    engine: Arc<dyn Engine>,
    rollback: Arc<RollbackDetector>,
    ops: mpsc::Receiver<Option<LogOp>>,
    steps: Arc<AtomicU64>,
    syncs: Arc<Mutex<Samples>>,
    /// Where the duration of each sync goes, and the clock for it.
    timer: Option<(Arc<Metrics>, Env)>,
}

impl LogCommitter {
    pub(crate) fn new(
        engine: Arc<dyn Engine>,
        rollback: Arc<RollbackDetector>,
    ) -> (LogQueue, Self) {
        let (sender, receiver) = mpsc::channel(limits::LOG_QUEUE_OPS_MAX);
        let steps = Arc::<AtomicU64>::default();
        let syncs = Arc::<Mutex<Samples>>::default();
        (
            LogQueue {
                ops: sender,
                steps: Arc::clone(&steps),
                syncs: Arc::clone(&syncs),
            },
            Self {
                engine,
                rollback,
                ops: receiver,
                steps,
                syncs,
                timer: None,
            },
        )
    }

    /// Lets it time its syncs.
    pub(crate) fn with_metrics(self, metrics: Arc<Metrics>, env: Env) -> Self {
        let timer = Some((metrics, env));
        Self { timer, ..self }
    }

    /// Runs until the queue is closed.
    ///
    /// # Errors
    /// A write failed. Its operations and all later ones are completed with that error.
    pub(crate) async fn run(mut self) -> Result<(), StorageError> {
        while let Some(Some(first)) = self.ops.recv().await {
            // Under load, other groups get the processor and add their operations to this write.
            std::thread::yield_now();
            let (group, closed) = self.next_write(first);
            if let Err(error) = self.commit(group).await {
                self.fail_remaining(&error);
                return Err(error);
            }
            if closed {
                break;
            }
        }
        Ok(())
    }

    /// The operations to write together: `first` and those queued after it, up to the limit. Also returns whether the
    /// queue was closed after them.
    fn next_write(&mut self, first: LogOp) -> (Vec<LogOp>, bool) {
        let mut group = vec![first];
        while group.len() < limits::LOG_COMMIT_OPS_MAX {
            match self.ops.try_recv() {
                Ok(Some(op)) => group.push(op),
                Ok(None) => return (group, true),
                Err(_) => break,
            }
        }
        (group, false)
    }

    /// Writes, syncs, then calls the completions. The only place where log writes are acknowledged.
    async fn commit(&self, group: Vec<LogOp>) -> Result<(), StorageError> {
        let mut rows = Vec::new();
        let mut completions = Vec::new();
        for op in group {
            rows.extend(op.rows);
            completions.extend(op.done);
        }
        let synced = !completions.is_empty();
        let mut commits = None;
        if synced {
            let (count, counted) = self.rollback.next_commit();
            rows.extend(counted);
            commits = Some(count);
        }
        let timer = self.timer.as_ref().filter(|_| synced);
        let started = timer.map(|(metrics, env)| (metrics, env, env.monotonic()));
        self.steps.fetch_add(1, Ordering::Relaxed);
        let written = self.engine.write_log(rows, synced).await;
        self.steps.fetch_add(1, Ordering::Relaxed);
        if let Some((metrics, env, at)) = started {
            let took = env.monotonic().saturating_sub(at);
            metrics.log_syncs.observe(took);
            self.syncs.lock().push(took);
        }
        if let (Ok(()), Some(count)) = (&written, commits) {
            self.rollback.committed(count);
        }
        for done in completions {
            done(written.clone());
        }
        written
    }

    fn fail_remaining(&mut self, error: &StorageError) {
        self.ops.close();
        while let Ok(op) = self.ops.try_recv() {
            if let Some(done) = op.and_then(|op| op.done) {
                done(Err(error.clone()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_executor::block_on;

    use super::*;
    use crate::storage::{Family, RocksEngine, StorageTuning};

    #[test]
    fn a_sync_covers_everything_queued_before_it() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let engine = RocksEngine::open(dir.path(), StorageTuning::default()).expect("it opens");
        let engine: Arc<dyn Engine> = Arc::new(engine);
        let rollback = RollbackDetector::open(&*engine, 1, &[0; 32]).expect("an empty database");
        let (queue, committer) = LogCommitter::new(Arc::clone(&engine), rollback);
        let committer = std::thread::spawn(move || block_on(committer.run()));
        block_on(async {
            for number in 0..100 {
                let rows = vec![RowOp::Put(vec![number], vec![number])];
                let pushed = queue.push(LogOp { rows, done: None }).await;
                pushed.expect("the committer runs");
            }
            queue.sync().await.expect("the log is synced");
            let last = engine.get(Family::Log, &[99]).expect("the row is readable");
            assert_eq!(last, Some(vec![99]));
            queue.close().await;
        });
        committer
            .join()
            .expect("no panic")
            .expect("the log is written");
        let stopped = block_on(queue.sync());
        assert!(stopped.is_err(), "the committer has stopped");
    }
}
