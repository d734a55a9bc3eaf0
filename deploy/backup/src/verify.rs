//! Reads backups, and verifies them without a cluster.

use quorate_core::{CoreError, checkpoint::Summarizer};
use quorate_proto::{backup::StoredRow, counts::ShardSummary, ids::ShardId};

use crate::{
    archive::{Archive, Backup},
    error::BackupError,
    manifest::ShardCopy,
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

    /// The rows of one file of a copy, from 0 to [`ShardCopy::files`].
    ///
    /// # Errors
    /// It is missing or damaged.
    pub async fn read_rows(
        &self,
        copy: &ShardCopy,
        file: usize,
    ) -> Result<Vec<StoredRow>, BackupError> {
        self.rows(&copy.files[file]).await
    }
}

/// Adds the shard to an error about one of its rows.
pub fn row_error(shard: ShardId) -> impl Fn(CoreError) -> BackupError {
    move |error| BackupError::Row { shard, error }
}
