//! Plans a restore: which backup, which entries after it, and up to when the result is complete.
//!
//! Invariants: the plan is made from authenticated files only, and before anything is sent; it never claims an instant that a
//! watermark or the backup does not cover.

mod choice;
mod head;
mod log;
mod replay;
mod rows;

use quorate_proto::{
    backup::{BackupId, ClusterSettings},
    encoding,
    ids::ShardId,
};

pub use replay::{Replayed, ReplayedShard};

use self::log::ArchivedLog;
use crate::{
    archive::{Archive, Backup, backup_id},
    error::BackupError,
    log::{LogStart, names::SEGMENTS},
    seal::Kind,
};

/// What to restore. By default, everything that the archive has.
#[derive(Clone, Debug, Default)]
pub struct RecoveryTarget {
    /// The state at this instant, Unix milliseconds.
    pub to_ms: Option<i64>,
    /// The newest backup that has nothing from after this instant, without its log.
    pub at_ms: Option<i64>,
    /// This backup, without its log.
    pub backup: Option<String>,
    /// Of this cluster. Required if the archive has several.
    pub cluster_id: Option<String>,
}

/// A backup, and the log that is replayed on it.
pub struct Recovery {
    base: Backup,
    id: BackupId,
    log: Option<ArchivedLog>,
    newer_backup: Option<String>,
    empty_backup: Option<String>,
    lacks_log: bool,
}

impl Archive {
    /// Chooses a backup, and reads and checks its log. The data files of the backup are not verified.
    ///
    /// # Errors
    /// The archive does not cover the target, has several clusters, or a file that is needed cannot be used.
    pub async fn recovery(&self, target: &RecoveryTarget) -> Result<Recovery, BackupError> {
        if let Some(name) = &target.backup {
            return Ok(Recovery::without_log(self.backup(Some(name)).await?));
        }
        let choice = choice::choose(self, target).await?;
        let lacks_log = match &choice.base {
            Some((_, start)) => self.segments(*start).await?.is_empty(),
            None => target.at_ms.is_none() && !self.store.list(SEGMENTS).await?.is_empty(),
        };
        let mut recovery = match choice.base {
            Some((base, start)) => self.with_log(base, start, target.to_ms).await?,
            None => Recovery::without_log(choice.newest.clone()),
        };
        // The archiver may have stopped before somebody made the newest backup.
        let newest = choice.newest;
        let is_newer = newest.manifest.created_at_ms() > recovery.newest_ms();
        if is_newer && target.to_ms.is_none() {
            if recovery.is_contained_in(&newest) {
                recovery = Recovery::without_log(newest);
            } else {
                recovery.newer_backup = Some(newest.name);
            }
        }
        recovery.empty_backup = choice.empty;
        recovery.lacks_log = lacks_log;
        Ok(recovery)
    }

    async fn with_log(
        &self,
        base: Backup,
        start: LogStart,
        to_ms: Option<i64>,
    ) -> Result<Recovery, BackupError> {
        let log = ArchivedLog::read(self, &base, start, to_ms).await?;
        let content = encoding::encode(&(base.id, &log.last_indexes));
        Ok(Recovery {
            id: backup_id(&self.key.seal(Kind::Manifest, &content).0),
            base,
            log: Some(log),
            newer_backup: None,
            empty_backup: None,
            lacks_log: false,
        })
    }
}

impl Recovery {
    const fn without_log(base: Backup) -> Self {
        Self {
            id: base.id,
            base,
            log: None,
            newer_backup: None,
            empty_backup: None,
            lacks_log: false,
        }
    }

    /// The backup.
    #[must_use]
    pub const fn base(&self) -> &Backup {
        &self.base
    }

    /// Identifies the rows that result, so that an interrupted restore is continued only with the same ones.
    #[must_use]
    pub const fn id(&self) -> BackupId {
        self.id
    }

    /// The programs and settings at its end.
    #[must_use]
    pub fn settings(&self) -> &ClusterSettings {
        let logged = self.log.as_ref().and_then(|log| log.settings.as_ref());
        logged.unwrap_or(&self.base.manifest.settings)
    }

    /// The number of log entries with commands that are replayed; `None`: the backup is restored without a log.
    #[must_use]
    pub fn entries(&self) -> Option<u64> {
        self.log.as_ref().map(|log| log.entries)
    }

    /// It has every write that was acknowledged before this instant, Unix milliseconds.
    #[must_use]
    pub fn complete_until_ms(&self) -> i64 {
        let logged = self.log.as_ref().map(|log| log.complete_until_ms);
        logged.unwrap_or_else(|| self.base.manifest.complete_until_ms())
    }

    /// The instant that the most recent of its shards reaches, Unix milliseconds.
    #[must_use]
    pub fn newest_ms(&self) -> i64 {
        let ends = self.log_ends().map(|(_, until_ms)| until_ms);
        ends.fold(self.base.manifest.created_at_ms(), i64::max)
    }

    /// Up to when the log of each shard is complete, Unix milliseconds.
    pub fn log_ends(&self) -> impl Iterator<Item = (ShardId, i64)> {
        let ends = self.log.iter().flat_map(|log| &log.ends_ms);
        ends.map(|(shard, until_ms)| (*shard, *until_ms))
    }

    /// A backup that was passed over although it is newer, because it lacks entries that the log has.
    #[must_use]
    pub fn newer_backup(&self) -> Option<&str> {
        self.newer_backup.as_deref()
    }

    /// A newer backup that was passed over, because its cluster had no program.
    #[must_use]
    pub fn empty_backup(&self) -> Option<&str> {
        self.empty_backup.as_deref()
    }

    /// Whether files of a log seem to be lost: its base has no segment, or the archive has segments and no base for them.
    #[must_use]
    pub const fn lacks_log(&self) -> bool {
        self.lacks_log
    }

    /// Whether a later backup has all its log entries.
    fn is_contained_in(&self, later: &Backup) -> bool {
        let last_index = |shard| self.log.as_ref()?.last_indexes.get(shard).copied();
        let mut copies = later.manifest.shards.iter();
        copies.all(|copy| Some(copy.log_index) >= last_index(&copy.shard))
    }
}
