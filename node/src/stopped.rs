//! The data of a node that does not run: what is left to read once a majority is lost.
//!
//! Invariant: nothing in the data directory is changed, because it may hold the last copy of a shard.

use std::path::{Path, PathBuf};

use quorate_core::{ReadError, VisitRow};
use quorate_proto::ids::{NodeId, ShardId};

use crate::error::{NodeError, lock_failed};
use crate::raft::{LogPosition, last_entry, pending_splits, read_to_last_entry};
use crate::shard::stored_shards;
use crate::storage::{DirectoryLock, DiskIdentity, RocksEngine, StorageError, format};

/// The data directory of a node that is not running. While it exists, no node can start on this data.
pub struct StoppedNode {
    dir: PathBuf,
    identity: DiskIdentity,
    engine: RocksEngine,
    _lock: Option<DirectoryLock>,
}

/// A replica of a stopped node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoppedReplica {
    /// The shard.
    pub shard: ShardId,
    /// Its last log entry. Of several replicas of a shard, the one with the greatest has the most recent data.
    pub last: LogPosition,
    /// The shard whose log leads to its rows: another one if the node stopped before it had applied a split.
    log: ShardId,
}

impl StoppedNode {
    /// Opens the data directory of a node.
    ///
    /// # Errors
    /// The node runs, or its data cannot be read.
    pub fn open(dir: &Path) -> Result<Self, NodeError> {
        format::check(dir)?;
        let lock = DirectoryLock::share(dir).map_err(|error| lock_failed(dir, &error))?;
        let identity = DiskIdentity::read(dir)?;
        let identity = identity.ok_or_else(|| {
            NodeError::Disk(format!("{} is not the data of a node", dir.display()))
        })?;
        let engine = RocksEngine::open_read_only(dir).map_err(|error| NodeError::Storage {
            dir: dir.to_owned(),
            detail: error.to_string(),
        })?;
        Ok(Self {
            dir: dir.to_owned(),
            identity,
            engine,
            _lock: lock,
        })
    }

    /// The data directory.
    #[must_use]
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The cluster that the node belonged to.
    #[must_use]
    pub fn cluster_id(&self) -> &str {
        &self.identity.cluster_id
    }

    /// The node.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.identity.node
    }

    /// The replicas that have any data.
    ///
    /// # Errors
    /// The records of the replicas cannot be read.
    pub fn replicas(&self) -> Result<Vec<StoppedReplica>, StorageError> {
        let mut replicas = Vec::new();
        for log in stored_shards(&self.engine)? {
            let Some(last) = last_entry(&self.engine, log)? else {
                continue;
            };
            replicas.push(StoppedReplica {
                shard: log,
                last,
                log,
            });
            for shard in pending_splits(&self.engine, log)? {
                replicas.push(StoppedReplica {
                    shard,
                    last: LogPosition::default(),
                    log,
                });
            }
        }
        Ok(replicas)
    }

    /// Calls `visit` for every row of a replica, in key order, as they are after the last entry of its log. Returns why
    /// later entries could not be applied; `None`: all were.
    ///
    /// # Errors
    /// A row cannot be read, or `visit` failed.
    pub fn read(
        &self,
        replica: StoppedReplica,
        visit: VisitRow<'_>,
    ) -> Result<Option<String>, ReadError> {
        read_to_last_entry(&self.engine, replica.log, replica.shard, visit)
    }
}
