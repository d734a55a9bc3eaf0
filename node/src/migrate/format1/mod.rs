//! Reads disks of format 1, which release 2891c27 wrote. Only the migration uses this module.
//!
//! Invariant: nothing in the old directory is changed.

mod citizen;
mod fields;
mod program;
mod rows;
mod shard;
mod site;

#[allow(missing_docs, unreachable_pub, clippy::all, reason = "generated")]
mod stored {
    include!(concat!(env!("OUT_DIR"), "/format1.rs"));
}

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use prost::Message;
use quorate_core::ledger::ShardMeta;
use quorate_core::{codec, keys};
use quorate_proto::cluster::ClusterView;
use quorate_proto::encoding::DecodeError;
use quorate_proto::ids::{NodeId, ReplicaId, ShardId};
use quorate_proto::storage as raft;
use rustix::fs::{FlockOperation, fcntl_lock};
use sha2::{Digest as _, Sha256};

pub(super) use rows::RowConverter;

use super::error::MigrateError;
use super::plan::{LogTail, Replica};
use crate::storage::{Contents, DiskIdentity, DiskSecret, Family, Row, SingleDatabase};

/// The data directory of a stopped node. While this value exists, the node cannot start.
pub(super) struct OldDisk {
    pub(super) dir: PathBuf,
    /// The identity of the disk that replaces it.
    pub(super) identity: DiskIdentity,
    database: SingleDatabase,
    _lock: File,
}

impl OldDisk {
    pub(super) fn open(dir: &Path) -> Result<Self, MigrateError> {
        match Contents::of(dir).map_err(|error| MigrateError::unreadable(dir, error))? {
            Contents::Format(1) => {}
            Contents::Format(format) => {
                let dir = dir.to_owned();
                return Err(MigrateError::OtherFormat { dir, format });
            }
            Contents::Unused | Contents::Incomplete => {
                return Err(MigrateError::NoData {
                    dir: dir.to_owned(),
                });
            }
        }
        // A running node holds RocksDB's lock, which a read-only database ignores.
        let lock = File::open(dir.join("db/LOCK"));
        let lock = lock.map_err(|error| MigrateError::unreadable(&dir.join("db/LOCK"), error))?;
        fcntl_lock(&lock, FlockOperation::NonBlockingLockShared).map_err(|_| {
            MigrateError::Running {
                dir: dir.to_owned(),
            }
        })?;
        let database = SingleDatabase::open(&dir.join("db"));
        Ok(Self {
            dir: dir.to_owned(),
            identity: identity(dir)?,
            database: database.map_err(|error| MigrateError::unreadable(dir, error))?,
            _lock: lock,
        })
    }

    /// Every replica on this disk.
    pub(super) fn replicas(&self) -> Result<Vec<Replica>, MigrateError> {
        let mut replicas = Vec::new();
        let mut next = Vec::new();
        // No kind of row has the number 255, so this end is greater than every key.
        while let Some(row) = self.database.rows(Family::Log, &next, &[0xff; 5]).next() {
            let (key, _) = row.map_err(|error| self.unreadable(error))?;
            let parsed = keys::raft::parse(&key);
            let (shard, _) = parsed.ok_or_else(|| self.unreadable("the log has an unknown key"))?;
            replicas.extend(self.replica(shard)?);
            next = keys::raft::group(shard).1;
        }
        Ok(replicas)
    }

    fn replica(&self, shard: ShardId) -> Result<Option<Replica>, MigrateError> {
        let hosted = self.read(Family::Log, &keys::raft::replica(shard))?;
        let Some(raft::HostedReplica { replica, .. }) = hosted else {
            return Ok(None);
        };
        let installing =
            self.read::<raft::PendingInstall>(Family::Log, &keys::raft::installing(shard))?;
        if installing.is_some() {
            let dir = self.dir.clone();
            return Err(MigrateError::Unsettled { dir, shard });
        }
        let applied: Option<raft::AppliedPoint> =
            self.read(Family::State, &keys::applied(shard))?;
        let applied = applied.unwrap_or_default();
        Ok(Some(Replica {
            shard,
            id: ReplicaId(replica),
            node: self.identity.node,
            vote: self.read(Family::Log, &keys::raft::vote(shard))?,
            tail: self.tail(shard, applied.log_id)?,
            applied,
            was_flushed: self.database.was_flushed(),
        }))
    }

    /// The log entries after the applied one.
    fn tail(&self, shard: ShardId, applied: Option<raft::LogId>) -> Result<LogTail, MigrateError> {
        let mut tail = LogTail::default();
        if let Some(applied) = applied {
            let logged = self
                .read::<stored::LogEntry>(Family::Log, &keys::raft::entry(shard, applied.index))?;
            // A power cut can leave entries that a later leader had replaced.
            if logged.is_some_and(|entry| entry.log_id != applied.encode_to_vec()) {
                return Ok(tail);
            }
        }
        let first = keys::raft::entry(shard, applied.map_or(0, |id| id.index + 1));
        for row in self
            .database
            .rows(Family::Log, &first, &keys::raft::group(shard).1)
        {
            let (key, value) = row.map_err(|error| self.unreadable(error))?;
            let entry = codec::open("log entry", value.clone());
            let entry: stored::LogEntry = entry.map_err(|error| self.unreadable(error))?;
            match entry.payload {
                Some(stored::log_entry::Payload::Blank(_)) => {}
                Some(stored::log_entry::Payload::Membership(_)) => tail.changes_members = true,
                Some(stored::log_entry::Payload::Command(_)) | None => tail.has_commands = true,
            }
            // After a command, the tail is dropped or the disk is refused.
            if !tail.has_commands {
                tail.entries.push((key, value));
            }
        }
        Ok(tail)
    }

    /// The facts of a shard; the default for the system shard.
    pub(super) fn facts(&self, id: ShardId) -> Result<ShardMeta, MigrateError> {
        Ok(self
            .convert(&keys::facts(id), shard::facts)?
            .unwrap_or_default())
    }

    /// The cluster view; `None` if the node has no replica of the system shard.
    pub(super) fn view(&self) -> Result<Option<ClusterView>, MigrateError> {
        self.convert(&keys::cluster_view(), shard::view)
    }

    /// The state rows of a shard, in key order.
    pub(super) fn rows(
        &self,
        shard: ShardId,
    ) -> Result<impl Iterator<Item = Result<Row, MigrateError>>, MigrateError> {
        let ranges = keys::ranges(shard, self.facts(shard)?.range).into_iter();
        let rows = ranges.flat_map(|(first, end)| self.database.rows(Family::State, &first, &end));
        Ok(rows.map(|row| row.map_err(|error| self.unreadable(error))))
    }

    fn convert<Old: Message + Default, New>(
        &self,
        key: &[u8],
        convert: impl FnOnce(Old) -> Result<New, DecodeError>,
    ) -> Result<Option<New>, MigrateError> {
        let new = self.read(Family::State, key)?.map(convert).transpose();
        new.map_err(|error| self.unreadable(error))
    }

    fn read<M: Message + Default>(
        &self,
        family: Family,
        key: &[u8],
    ) -> Result<Option<M>, MigrateError> {
        let value = self
            .database
            .get(family, key)
            .map_err(|error| self.unreadable(error))?;
        let message = value.map(|value| codec::open("row", value)).transpose();
        message.map_err(|error| self.unreadable(error))
    }

    pub(super) fn unreadable(&self, cause: impl ToString) -> MigrateError {
        MigrateError::unreadable(&self.dir, cause)
    }
}

/// Reads the file `NODE`.
///
/// Format 1 has no disk secret. It is derived from the database's random id, and not drawn, so that a second migration of
/// this disk gives the same one. The other nodes then detect that the result is older than the disk that they know.
fn identity(dir: &Path) -> Result<DiskIdentity, MigrateError> {
    let read = |name: &str| {
        let path = dir.join(name);
        fs::read_to_string(&path).map_err(|error| MigrateError::unreadable(&path, error))
    };
    let secret = Sha256::digest(format!("quorate disk secret {}", read("db/IDENTITY")?));
    let parsed = parse_identity(&read("NODE")?, DiskSecret(secret.into()));
    parsed.ok_or_else(|| MigrateError::unreadable(&dir.join("NODE"), "it is damaged"))
}

fn parse_identity(text: &str, secret: DiskSecret) -> Option<DiskIdentity> {
    let (body, checksum) = text.rsplit_once("checksum ")?;
    if checksum != format!("{:08x}\n", crc32c::crc32c(body.as_bytes())) {
        return None;
    }
    let field = |name: &str| body.lines().find_map(|line| line.strip_prefix(name));
    Some(DiskIdentity {
        cluster_id: field("cluster ")?.to_owned(),
        node: NodeId(field("node ")?.parse().ok()?),
        incarnation: field("incarnation ")?.parse().ok()?,
        secret,
    })
}
