//! Durable storage of a node, behind the [`Engine`] trait.
//!
//! A node has two families of rows, each in a database of its own. [`Family::Log`] holds the votes and log entries of every group;
//! the log committer writes it and syncs. [`Family::State`] holds the applied state and is written without a
//! write-ahead log; a flush makes it durable.
//!
//! Invariants: write batches are atomic; each batch of the state family contains the applied point of its group; a log
//! entry is purged only after its effects are flushed.
//!
//! The only module that uses RocksDB. It does not depend on Raft.

mod committer;
mod directory_lock;
mod engine;
mod files;
pub(crate) mod format;
pub(crate) mod identity;
pub(crate) mod origin;
pub(crate) mod owner;
mod rocks;
mod rollback;
mod thread;
mod tuning;

pub(crate) use committer::{LogCommitter, LogOp, LogQueue};
pub(crate) use directory_lock::{DirectoryLock, LockError};
pub(crate) use engine::StateView;
pub use engine::{
    DiskSpace, Engine, Family, KeyRange, ReadView, Row, RowOp, StorageError, VisitRow,
};
pub use format::DISK_FORMAT;
pub(crate) use format::{Contents, FormatError};
pub use identity::REPLACE_DISK;
pub(crate) use identity::{DiskIdentity, DiskSecret, IdentityError};
pub use rocks::RocksEngine;
pub(crate) use rocks::{DatabaseStats, EngineStats, SingleDatabase};
pub(crate) use rollback::RollbackDetector;
pub(crate) use thread::{flush, on_own_thread};
pub use tuning::StorageTuning;
