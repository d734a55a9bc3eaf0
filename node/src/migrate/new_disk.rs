//! The data directory that a migration fills. No node starts on it until it is finished.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_core::ledger::ShardMeta;
use quorate_core::{codec, keys};
use quorate_proto::ids::ShardId;
use quorate_proto::storage::{HostedReplica, LogId};

use super::error::MigrateError;
use super::plan::NewReplica;
use super::recount::{self, Counts};
use crate::storage::{
    Contents, DirectoryLock, DiskIdentity, Engine as _, RocksEngine, Row, RowOp, StateView,
    StorageTuning, format, origin,
};

/// A data directory of today's format that is being filled.
pub(super) struct NewDisk {
    dir: PathBuf,
    engine: RocksEngine,
    _lock: DirectoryLock,
}

impl NewDisk {
    /// Refuses a directory that holds anything but the remains of an unfinished migration. Writes nothing.
    pub(super) fn check_unused(dir: &Path) -> Result<(), MigrateError> {
        // A new file system has `lost+found`.
        let mut files = fs::read_dir(dir).into_iter().flatten().flatten();
        let is_empty = files.all(|file| file.file_name() == "lost+found");
        if is_empty || Contents::of(dir).is_ok_and(|contents| contents == Contents::Incomplete) {
            return Ok(());
        }
        Err(MigrateError::TargetInUse {
            dir: dir.to_owned(),
            why: "is not empty",
        })
    }

    /// Starts with empty databases, in a directory that has passed [`Self::check_unused`].
    pub(super) fn create(dir: &Path) -> Result<Self, MigrateError> {
        format::mark_incomplete(dir).map_err(|error| unwritable(dir, error))?;
        let lock = DirectoryLock::take(dir).map_err(|error| unwritable(dir, error))?;
        RocksEngine::destroy(dir).map_err(|error| unwritable(dir, error))?;
        let engine = RocksEngine::open(dir, StorageTuning::default());
        Ok(Self {
            dir: dir.to_owned(),
            engine: engine.map_err(|error| unwritable(dir, error))?,
            _lock: lock,
        })
    }

    pub(super) fn write_state(&self, rows: &[Row]) -> Result<(), MigrateError> {
        let writes = rows.iter().cloned().map(|(key, value)| (key, Some(value)));
        let written = self.engine.write_state(writes.collect());
        written.map_err(|error| unwritable(&self.dir, error))
    }

    /// Records a replica whose state has these facts, and ends with the entry `applied`.
    pub(super) async fn write_replica(
        &self,
        replica: &NewReplica<'_>,
        facts: &ShardMeta,
        applied: Option<LogId>,
    ) -> Result<(), MigrateError> {
        let shard = replica.old.shard;
        let hosted = HostedReplica {
            replica: replica.old.id.get(),
            epoch: facts.epoch.get(),
            range_first: facts.range.map_or(0, |range| range.first().get()),
            range_last: facts.range.map_or(0, |range| range.last().get()),
            ..HostedReplica::default()
        };
        let mut rows = replica.entries.to_vec();
        rows.extend(
            replica
                .vote
                .map(|vote| (keys::raft::vote(shard), codec::seal(&vote))),
        );
        // A replica without a state does not know its range. The node records it again from the cluster view.
        if let Some(applied) = applied {
            rows.push((keys::raft::replica(shard), codec::seal(&hosted)));
            rows.push((keys::raft::purged(shard), codec::seal(&applied)));
        }
        let rows = rows.into_iter().map(|(key, value)| RowOp::Put(key, value));
        let written = self.engine.write_log(rows.collect(), true).await;
        written.map_err(|error| unwritable(&self.dir, error))
    }

    /// Makes the state durable, and compares a shard with the counts of its old rows.
    pub(super) async fn recount(&self, shard: ShardId, old: &Counts) -> Result<(), MigrateError> {
        let flushed = self.engine.flush_state().await;
        flushed.map_err(|error| unwritable(&self.dir, error))?;
        recount::check(&StateView(&self.engine), shard, old).map_err(|differences| {
            MigrateError::Recount {
                dir: self.dir.clone(),
                shard,
                differences,
            }
        })
    }

    /// Lets the node with this identity start on the directory, which replaces `old`, an absolute path.
    pub(super) fn finish(self, identity: &DiskIdentity, old: &Path) -> Result<(), MigrateError> {
        drop(self.engine);
        let dir = &self.dir;
        origin::record(dir, old).map_err(|error| unwritable(dir, error))?;
        identity
            .create(dir)
            .map_err(|error| unwritable(dir, error))?;
        format::mark_current(dir).map_err(|error| unwritable(dir, error))
    }
}

fn unwritable(dir: &Path, cause: impl ToString) -> MigrateError {
    MigrateError::Unwritable {
        dir: dir.to_owned(),
        cause: cause.to_string(),
    }
}
