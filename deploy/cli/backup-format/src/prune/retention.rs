//! Decides which backups have expired. No clock is read.

use std::collections::BTreeMap;

use quorate_proto::ids::FoundingId;

use crate::{archive::Backup, log::LogStart};

/// A backup, with what the archive knows about it.
pub(super) struct StoredBackup {
    pub(super) backup: Backup,
    pub(super) log: Option<LogStart>,
    /// By the store's clock, Unix milliseconds. It is compared only with other times of the store.
    pub(super) written_at_ms: i64,
}

impl StoredBackup {
    pub(super) fn created_at_ms(&self) -> i64 {
        self.backup.manifest.created_at_ms()
    }

    /// The cluster whose log follows it.
    pub(super) fn founding(&self) -> Option<FoundingId> {
        self.log.map(|start| start.founding)
    }

    fn cluster_id(&self) -> &str {
        &self.backup.manifest.cluster_id
    }
}

/// Divides `backups`, which are in the order of ledger time, into the expired ones and the others. `log_ends`: when the store
/// received the last segment of each cluster.
///
/// The first instant of the period is restored from the last backup before it, so that one is kept. So are the last such backup
/// of each cluster, and the last such base of each log, that went on afterwards.
pub(super) fn split<'b>(
    backups: &'b [StoredBackup],
    log_ends: &BTreeMap<FoundingId, i64>,
    keep_ms: i64,
) -> (Vec<&'b StoredBackup>, Vec<&'b StoredBackup>) {
    let start_ms = present_ms(backups).map(|present| present.saturating_sub(keep_ms.max(0)));
    let before = backups.partition_point(|it| Some(it.created_at_ms()) <= start_ms);
    let (old, recent) = backups.split_at(before);
    let (mut expired, mut kept) = (Vec::new(), Vec::new());
    for (index, backup) in old.iter().enumerate() {
        let newer = &old[index + 1..];
        let is_needed = newer.last().is_none_or(|last| {
            let has_cluster = |it: &StoredBackup| it.cluster_id() == backup.cluster_id();
            let is_last_of_cluster =
                !newer.iter().any(has_cluster) && recent.iter().any(has_cluster);
            let is_last_of_log = backup.founding().is_some_and(|founding| {
                let has_log = |it: &StoredBackup| it.founding() == Some(founding);
                let goes_on = recent.iter().any(has_log)
                    || log_ends.get(&founding) >= Some(&last.written_at_ms);
                goes_on && !newer.iter().any(has_log)
            });
            is_last_of_cluster || is_last_of_log
        });
        if is_needed {
            kept.push(backup);
        } else {
            expired.push(backup);
        }
    }
    kept.extend(recent);
    (expired, kept)
}

/// A ledger time that has certainly come, even if one backup is dated wrongly: the earlier one of the two backups that were
/// written last.
fn present_ms(backups: &[StoredBackup]) -> Option<i64> {
    let mut by_writing: Vec<&StoredBackup> = backups.iter().collect();
    by_writing.sort_by_key(|it| it.written_at_ms);
    let [previous, last] = by_writing.last_chunk::<2>()?;
    Some(previous.created_at_ms().min(last.created_at_ms()))
}
