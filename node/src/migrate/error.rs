//! Why a migration fails.

use std::path::{Path, PathBuf};

use quorate_proto::ids::{NodeId, ShardId};

use crate::storage::DISK_FORMAT;

/// Why disks were not migrated. The old directories are unchanged, and no node starts on the new ones.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MigrateError {
    /// The directory is missing, or no node has used it.
    #[error("{dir} is not the data directory of a node")]
    NoData {
        /// The old directory.
        dir: PathBuf,
    },
    /// The directory needs no migration, or a later release wrote it.
    #[error("{dir} has format {format}; this release converts format 1 to format {DISK_FORMAT}")]
    OtherFormat {
        /// The old directory.
        dir: PathBuf,
        /// Its format.
        format: u32,
    },
    /// The old node has not stopped.
    #[error("a node is running on {dir}")]
    Running {
        /// The old directory.
        dir: PathBuf,
    },
    /// The disks are not those of different nodes of one cluster.
    #[error("{dir} {why}")]
    Foreign {
        /// The old directory that does not fit the others.
        dir: PathBuf,
        /// How it differs.
        why: String,
    },
    /// A replica has log entries or a snapshot that it has not applied, and that may hold acknowledged sales.
    #[error(
        "{dir} has changes of shard {shard} that are not applied: its node crashed, or was stopped while the cluster was busy"
    )]
    Unsettled {
        /// The old directory.
        dir: PathBuf,
        /// The first such shard.
        shard: ShardId,
    },
    /// As [`Self::Unsettled`], but the disks of the other replicas can show that nothing was acknowledged.
    #[error(
        "{dir} has changes of shard {shard} that are not applied, and cannot be converted without the disk of node {missing}"
    )]
    NeedsOtherDisks {
        /// The old directory.
        dir: PathBuf,
        /// The first such shard.
        shard: ShardId,
        /// A node with another replica of it.
        missing: NodeId,
    },
    /// An old file cannot be read, or is damaged.
    #[error("cannot read {path}: {cause}")]
    Unreadable {
        /// The file or its data directory.
        path: PathBuf,
        /// What failed.
        cause: String,
    },
    /// The new directory has other files, or is inside an old one.
    #[error("{dir} {why}")]
    TargetInUse {
        /// The new directory.
        dir: PathBuf,
        /// What is there.
        why: &'static str,
    },
    /// The new directory cannot be written, for example because its disk is full.
    #[error("cannot write {dir}: {cause}")]
    Unwritable {
        /// The new directory.
        dir: PathBuf,
        /// What failed.
        cause: String,
    },
    /// The new rows do not add up to the old ones.
    #[error("shard {shard} in {dir} does not add up: {differences}")]
    Recount {
        /// The new directory.
        dir: PathBuf,
        /// The shard.
        shard: ShardId,
        /// Each sum that differs.
        differences: String,
    },
}

impl MigrateError {
    pub(super) fn unreadable(path: &Path, cause: impl ToString) -> Self {
        Self::Unreadable {
            path: path.to_owned(),
            cause: cause.to_string(),
        }
    }
}
