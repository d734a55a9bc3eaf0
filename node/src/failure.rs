//! Fatal errors: the first one shuts the node down.
//!
//! Only the node's own faults are fatal, above all those of its disk. An error that every replica of a shard has in common
//! must not stop the other shards.
//!
//! Invariant: after a storage error nothing more is acknowledged.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use derive_more::Display;
use quorate_core::CoreError;
use quorate_proto::ids::ShardId;
use quorate_proto::version::UnsupportedVersion;
use tokio::sync::watch;

use crate::storage::StorageError;

/// What the error of a node says if an operator has removed or replaced it.
pub const REMOVED: &str =
    "the node was removed or replaced, and this data directory cannot join the cluster again";

/// What the operator does about it.
pub(crate) const AFTER_REMOVAL: &str = "if `quorate admin status` still lists the node, start it with the directory that it \
    had last, or with an empty one; otherwise add the machine as a new node";

/// Why a node did not start.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StartError {
    /// Storage failed, or is damaged.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The cluster has a version that this build does not support.
    #[error("{}", .0.advice())]
    Version(#[from] UnsupportedVersion),
}

/// Why the node must stop.
#[derive(Clone, Debug, Display, PartialEq, Eq)]
#[display("{action}: {detail}")]
pub(crate) struct Cause {
    action: &'static str,
    detail: String,
}

impl Cause {
    pub(crate) fn new(action: &'static str, detail: impl ToString) -> Self {
        Self {
            action,
            detail: detail.to_string(),
        }
    }
}

impl From<StorageError> for Cause {
    fn from(error: StorageError) -> Self {
        Self::new(error.action, error.detail)
    }
}

/// Reports and awaits a fatal error. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Failure {
    cause: Arc<watch::Sender<Option<Cause>>>,
    is_closed: Arc<AtomicBool>,
}

impl Failure {
    /// Reports a fatal error, which stops the node. Only the first one is kept.
    pub(crate) fn raise(&self, cause: impl Into<Cause>) {
        let cause = cause.into();
        match self.is_closed.load(Ordering::Acquire) {
            true => tracing::info!(%cause, "a task was cut short because the node stops"),
            false => self.record(cause),
        }
    }

    /// Reports a failed write of the log. It is fatal even after [`Failure::close`], because the log is written last.
    pub(crate) fn log_failed(&self, error: StorageError) {
        self.record(error.into());
    }

    /// Call it when all replicas have stopped, before the log is closed. Tasks that still need the log will fail, and that
    /// must not turn an orderly stop into a crash.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
    }

    fn record(&self, cause: Cause) {
        self.cause.send_if_modified(|current| {
            let is_first = current.is_none();
            if is_first {
                tracing::error!(%cause, "fatal error; the node stops");
                *current = Some(cause);
            }
            is_first
        });
    }

    /// Handles an error while reading the applied state. Stops the node only if its disk is at fault.
    pub(crate) fn read_failed(&self, shard: ShardId, error: &CoreError) {
        match error.is_disk_fault() {
            true => self.raise(Cause::new("reading the state", error)),
            false => tracing::error!(%shard, %error, "cannot use the state of a shard"),
        }
    }

    /// The fatal error, if there was one.
    pub(crate) fn cause(&self) -> Option<Cause> {
        self.cause.borrow().clone()
    }

    /// Waits for a fatal error.
    pub(crate) async fn raised(&self) -> Cause {
        let mut cause = self.cause.subscribe();
        let raised = cause.wait_for(Option::is_some).await;
        match raised.as_deref() {
            Ok(Some(cause)) => cause.clone(),
            _ => unreachable!("the sender lives as long as this handle"),
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::ReadError;
    use quorate_proto::encoding::DecodeError;

    use super::*;

    #[test]
    fn after_the_replicas_have_stopped_only_the_log_can_fail() {
        let failure = Failure::default();
        failure.clone().close();
        failure.raise(StorageError::new("syncing the log", "it is closed"));
        assert_eq!(failure.cause(), None);
        let error = StorageError::new("writing the log", "bad sector");
        failure.log_failed(error.clone());
        assert_eq!(failure.cause(), Some(error.into()));
    }

    #[test]
    fn only_a_faulty_disk_stops_the_node() {
        let damaged = |fault| CoreError::Damaged {
            key: Vec::new(),
            fault,
        };
        let what = "stock";
        for (error, stops) in [
            (CoreError::Read(ReadError::new("bad sector")), true),
            (damaged(DecodeError::Short { what }), true),
            (damaged(DecodeError::Version { what, found: 9 }), false),
            (CoreError::Contradiction("no range".to_owned()), false),
            (CoreError::Time { time_ms: i64::MAX }, false),
        ] {
            let failure = Failure::default();
            failure.read_failed(ShardId::new(1), &error);
            assert_eq!(failure.cause().is_some(), stops, "{error}");
        }
    }
}
