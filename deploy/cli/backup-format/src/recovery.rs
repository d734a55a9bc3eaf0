//! Plans a restore: which backup, which entries after it, and up to when the result is complete.
//!
//! Invariants: the plan is made from authenticated files only, and before anything is sent; it never claims an instant that a
//! watermark or the backup does not cover.

mod choice;
mod head;
mod id;
mod later;
mod log;
mod replay;
mod rows;

use quorate_proto::{
    backup::{BackupId, ClusterSettings},
    ids::ShardId,
};

pub use later::{Later, LostAction};
pub use replay::{Replayed, ReplayedShard};

use self::log::ArchivedLog;
use crate::{
    archive::{Archive, Backup},
    error::BackupError,
    log::{LogStart, names::SEGMENTS},
    tenants::Tenants,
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
    /// The [`Recovery::id`] of a restore that was interrupted. If it fits, its rows are chosen again, although the archive has grown.
    pub resuming: Option<BackupId>,
}

/// A backup, and the log that is replayed on it.
pub struct Recovery {
    base: Backup,
    id: BackupId,
    log: Option<ArchivedLog>,
    newer_backup: Option<String>,
    empty_backup: Option<String>,
    lacks_log: bool,
    other_founding: Option<String>,
    later: Later,
}

impl Archive {
    /// Chooses a backup, and reads and checks its log. The data files of the backup are not verified.
    ///
    /// # Errors
    /// The archive does not cover the target, has several clusters, or a file that is needed cannot be used.
    pub async fn recovery(&self, target: &RecoveryTarget) -> Result<Recovery, BackupError> {
        // Before the log is read: what arrives meanwhile does not make this a step back in time.
        let tenants = self.tenants().await?;
        let mut recovery = match (&target.backup, self.resumed(target).await?) {
            (Some(name), _) => Recovery::without_log(self.backup(Some(name)).await?),
            (None, Some(resumed)) => resumed,
            (None, None) => self.chosen(&tenants, target).await?,
        };
        recovery.later = Later::read(self, &tenants, &recovery, target.to_ms.is_some()).await?;
        let logged = recovery.log.as_mut().and_then(|log| log.settings.as_mut());
        let settings = logged.unwrap_or(&mut recovery.base.manifest.settings);
        recovery.later.narrow(&mut settings.portals);
        recovery.other_founding = recovery.base_of_other_founding(&tenants);
        Ok(recovery)
    }

    /// The recovery that has the id of an interrupted one, if there is one.
    async fn resumed(&self, target: &RecoveryTarget) -> Result<Option<Recovery>, BackupError> {
        let is_plain = target.backup.is_none() && target.at_ms.is_none();
        let Some(id) = target.resuming.filter(|_| is_plain) else {
            return Ok(None);
        };
        let backups = self.list().await?.into_iter().flat_map(|it| it.backup);
        for base in backups.filter(|it| id::may_be_based_on(id, it.id)) {
            let recovery = match self.log_start(&base.name).await? {
                Some(start) if base.id != id => {
                    let segments = (start, id::next_segment(id));
                    self.with_log(base, segments, target.to_ms).await?
                }
                _ if target.to_ms.is_some() => continue,
                _ => Recovery::without_log(base),
            };
            if recovery.id == id {
                return Ok(Some(recovery));
            }
        }
        Ok(None)
    }

    async fn chosen(
        &self,
        tenants: &Tenants,
        target: &RecoveryTarget,
    ) -> Result<Recovery, BackupError> {
        let choice = choice::choose(self, tenants, target).await?;
        let lacks_log = match &choice.base {
            Some((_, start)) => self.segments(*start).await?.is_empty(),
            None => target.at_ms.is_none() && !self.store.list(SEGMENTS).await?.is_empty(),
        };
        let mut recovery = match choice.base {
            Some((base, start)) => self.with_log(base, (start, u64::MAX), target.to_ms).await?,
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

    /// `segments`: the first, and the number before which they end.
    async fn with_log(
        &self,
        base: Backup,
        segments: (LogStart, u64),
        to_ms: Option<i64>,
    ) -> Result<Recovery, BackupError> {
        let log = ArchivedLog::read(self, &base, segments, to_ms).await?;
        Ok(Recovery {
            id: id::of_log(base.id, &log),
            log: Some(log),
            ..Recovery::without_log(base)
        })
    }
}

impl Recovery {
    fn without_log(base: Backup) -> Self {
        Self {
            id: base.id,
            base,
            log: None,
            newer_backup: None,
            empty_backup: None,
            lacks_log: false,
            other_founding: None,
            later: Later::default(),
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

    /// Whether it lacks the last entry of a replica, which has this index and this time, Unix milliseconds.
    ///
    /// Neither shows that alone: an election adds an entry without a command, and a shard without a leader has no watermarks.
    #[must_use]
    pub fn ends_before(&self, shard: ShardId, index: u64, at_ms: i64) -> bool {
        let mut copies = self.base.manifest.shards.iter();
        let copy = copies.find(|copy| copy.shard == shard);
        let log = self.log.as_ref();
        let last_index = log.and_then(|log| log.last_indexes.get(&shard).copied());
        let end_ms = log.and_then(|log| log.ends_ms.get(&shard).copied());
        Some(index) > last_index.or(copy.map(|copy| copy.log_index))
            && Some(at_ms) > end_ms.or(copy.map(|copy| copy.clock_ms))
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

    /// What the archive has from after its end.
    #[must_use]
    pub const fn later(&self) -> &Later {
        &self.later
    }

    /// The last base of another founding with the same cluster id, which nobody has handed over.
    #[must_use]
    pub fn other_founding(&self) -> Option<&str> {
        self.other_founding.as_deref()
    }

    fn base_of_other_founding(&self, tenants: &Tenants) -> Option<String> {
        let others = tenants.all().iter().filter(|it| {
            it.cluster_id == self.base.manifest.cluster_id
                && self.log.is_some()
                && !it.backups.contains(&self.base.name)
                && !tenants.is_handed_over(it)
        });
        let base = others.filter_map(|it| it.base.as_ref()).next()?;
        Some(base.name.clone())
    }

    /// Whether a later backup has all its log entries.
    fn is_contained_in(&self, later: &Backup) -> bool {
        let last_index = |shard| self.log.as_ref()?.last_indexes.get(shard).copied();
        let mut copies = later.manifest.shards.iter();
        copies.all(|copy| Some(copy.log_index) >= last_index(&copy.shard))
    }
}
