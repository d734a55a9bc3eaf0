//! Reads backups, and verifies them without a cluster.

use quorate_core::{CoreError, checkpoint::Summarizer, codec, keys::StateKind, ledger::ShardMeta};
use quorate_proto::{
    backup::StoredRow,
    counts::ShardSummary,
    ids::{ClusterVersion, ShardId},
};

use crate::{
    archive::{Archive, Backup},
    error::BackupError,
    manifest::{ShardCopy, check_version},
};

impl Archive {
    /// Reads every row of a backup, decodes it, and compares each copy with its count and digest. Calls `progress` with
    /// the number of rows of each file. Returns the summaries of the shards; what they contradict was wrong in the
    /// cluster.
    ///
    /// # Errors
    /// A file is missing or damaged, or a row cannot be used.
    pub async fn verify(
        &self,
        backup: &Backup,
        mut progress: impl FnMut(u64),
    ) -> Result<Vec<(ShardId, ShardSummary)>, BackupError> {
        let mut verified = Vec::new();
        for copy in &backup.manifest.shards {
            let mut summary = Summarizer::without_audit();
            let mut rows_total = 0;
            for number in 0..copy.files.len() {
                let rows = self.read_rows(copy, number).await?;
                for row in &rows {
                    let added = summary.add(&row.key, &row.value);
                    added.map_err(row_error(copy.shard))?;
                }
                rows_total += rows.len() as u64;
                progress(rows.len() as u64);
            }
            let (summary, _) = summary.finish();
            if (summary.digest, rows_total) != (copy.digest, copy.rows) {
                return Err(BackupError::Copy {
                    shard: copy.shard,
                    why: "its rows are not those that were copied".to_owned(),
                });
            }
            verified.push((copy.shard, summary));
        }
        Ok(verified)
    }

    /// The latest cluster version of a backup's shards. It reads the first file of each.
    ///
    /// # Errors
    /// As of [`Self::read_rows`].
    pub async fn cluster_version(&self, backup: &Backup) -> Result<ClusterVersion, BackupError> {
        let mut latest = ClusterVersion::FIRST;
        for copy in &backup.manifest.shards {
            for file in 0..copy.files() {
                if let Some(version) = version_in(&self.read_rows(copy, file).await?) {
                    latest = latest.max(version);
                    break;
                }
            }
        }
        Ok(latest)
    }

    /// The rows of one file of a copy, from 0 to [`ShardCopy::files`].
    ///
    /// # Errors
    /// It is missing or damaged, or newer than this binary.
    pub async fn read_rows(
        &self,
        copy: &ShardCopy,
        file: usize,
    ) -> Result<Vec<StoredRow>, BackupError> {
        check_version(copy.version)?;
        let rows = self.rows(&copy.files[file]).await?;
        // If release 1.0.0 has copied a newer cluster, the manifest has no version.
        check_version(version_in(&rows))?;
        Ok(rows)
    }
}

/// The cluster version in the shard's facts, if they are among these rows and can be read.
fn version_in(rows: &[StoredRow]) -> Option<ClusterVersion> {
    let facts = rows
        .iter()
        .find(|it| StateKind::of(&it.key) == Some(StateKind::Facts))?;
    codec::decode(&facts.value)
        .ok()
        .map(|it: ShardMeta| it.version)
}

/// Adds the shard to an error about one of its rows.
pub fn row_error(shard: ShardId) -> impl Fn(CoreError) -> BackupError {
    move |error| BackupError::Row { shard, error }
}
