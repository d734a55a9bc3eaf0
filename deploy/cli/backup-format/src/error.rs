//! Why a backup cannot be written or read. No message tells anybody to delete a file: it may be in the last copy.

use jiff::Timestamp;
use quorate_core::{CoreError, version::SUPPORTED};
use quorate_proto::{
    encoding::DecodeError,
    ids::{ClusterVersion, ShardId},
};
use thiserror::Error;

use crate::{seal::KeyName, store::StoreError};

/// Why a backup cannot be written or read.
#[derive(Debug, Error)]
pub enum BackupError {
    /// A file cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The archive has no backup, or none with this name.
    #[error("there is no {0}")]
    NotFound(String),
    /// Backups of more than one cluster fit, and none is named.
    #[error(
        "the archive has backups of several clusters: {}",
        ends.iter().map(|(id, ms)| format!("{id} until {}", instant(*ms))).collect::<Vec<_>>().join(", ")
    )]
    SeveralClusters {
        /// The id of each, and the last instant that the archive has of it, Unix milliseconds. The latest first.
        ends: Vec<(String, i64)>,
    },
    /// The log does not reach the instant that was asked for, or cannot be read to its end.
    #[error(
        "the log after backup {backup} is complete only until {}{}",
        instant(*until_ms),
        fault.as_ref().map(|fault| format!(": {fault}")).unwrap_or_default()
    )]
    LogEnds {
        /// The name of the base backup.
        backup: String,
        /// The last instant that can be restored from it, Unix milliseconds.
        until_ms: i64,
        /// What is wrong with the next segment; `None`: nothing more was archived.
        fault: Option<Box<BackupError>>,
    },
    /// A file that a backup needs is not there.
    #[error(
        "{file} is missing, so this backup is incomplete; another backup, or a copy of this archive, may have it"
    )]
    Missing {
        /// Its name.
        file: String,
    },
    /// A backup cannot be completed, because one of its data files is deleted.
    #[error(
        "{file} is pruned or missing, so no backup was made; let `quorate admin backup prune` run to its end, then make the backup again"
    )]
    Pruned {
        /// Its name.
        file: String,
    },
    /// A file is not what was written.
    #[error(
        "{file} is damaged or cut short; another backup, or a copy of this archive, may have it whole"
    )]
    Damaged {
        /// Its name.
        file: String,
    },
    /// A file was written with another key.
    #[error("{file} was written with another key: the key file lacks the key named {key}")]
    WrongKey {
        /// Its name.
        file: String,
        /// The key that it needs.
        key: KeyName,
    },
    /// The backup is of a cluster version that this binary does not support yet.
    #[error("the backup is newer than this binary: it has cluster version {0}, and this binary reads up to version {last}", last = SUPPORTED.last)]
    Newer(ClusterVersion),
    /// A file is authentic, but this binary cannot read it.
    #[error("{file} {} this binary: {fault}", if fault.is_newer() { "is newer than" } else { "cannot be read by" })]
    Unreadable {
        /// Its name.
        file: String,
        /// What is wrong.
        fault: DecodeError,
    },
    /// The copies of the shards do not make a whole cluster.
    #[error("{0}")]
    NotWhole(String),
    /// A copy is not what was read from the cluster.
    #[error("the copy of shard {shard} is not complete: {why}")]
    Copy {
        /// The shard.
        shard: ShardId,
        /// What differs.
        why: String,
    },
    /// A row cannot be used.
    #[error("the copy of shard {shard} cannot be used: {error}")]
    Row {
        /// The shard.
        shard: ShardId,
        /// Why.
        error: CoreError,
    },
}

impl BackupError {
    /// Whether the files are whole, and only need the binary of a newer release.
    #[must_use]
    pub fn is_newer(&self) -> bool {
        match self {
            Self::Newer(_) => true,
            Self::Unreadable { fault, .. } => fault.is_newer(),
            Self::Row { error, .. } => error.is_newer(),
            Self::LogEnds { fault, .. } => fault.as_deref().is_some_and(Self::is_newer),
            _ => false,
        }
    }
}

/// An instant as `quorate restore --to` takes it.
pub(crate) fn instant(at_ms: i64) -> Timestamp {
    Timestamp::from_millisecond(at_ms).unwrap_or_default()
}
