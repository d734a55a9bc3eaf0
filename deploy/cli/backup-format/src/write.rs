//! Writes the copy of one shard.

use quorate_core::{CoreError, checkpoint::RowDigest, codec, keys::StateKind, ledger::ShardMeta};
use quorate_proto::{
    backup::StoredRow, encoding::DecodeError, ids::ShardId, storage::AppliedPoint,
};

use crate::{
    archive::Archive, error::BackupError, manifest::ShardCopy, rows::FileRows, seal::ContentId,
};

/// Writes the rows of one shard, some thousand at a time. If it is dropped before the end, its files are not part of any
/// backup; the next attempt finds those that are the same.
pub struct ShardWriter<'a> {
    archive: &'a Archive,
    shard: ShardId,
    next: FileRows,
    files: Vec<ContentId>,
    rows: u64,
    digest: RowDigest,
    log_index: u64,
    facts: ShardMeta,
    bytes_written: u64,
}

impl Archive {
    /// Starts to copy a shard.
    #[must_use]
    pub fn copy_shard(&self, shard: ShardId) -> ShardWriter<'_> {
        ShardWriter {
            archive: self,
            shard,
            next: FileRows::default(),
            files: Vec::new(),
            rows: 0,
            digest: RowDigest::default(),
            log_index: 0,
            facts: ShardMeta::default(),
            bytes_written: 0,
        }
    }
}

impl ShardWriter<'_> {
    /// Adds the next row, in key order.
    ///
    /// # Errors
    /// A file cannot be written, or the shard's facts cannot be read.
    pub async fn add(&mut self, row: StoredRow) -> Result<(), BackupError> {
        let noted = self.note(&row);
        noted.map_err(|fault| BackupError::Row {
            shard: self.shard,
            error: CoreError::Damaged {
                key: row.key.clone(),
                fault,
            },
        })?;
        self.digest.add(&row.key, &row.value);
        self.rows += 1;
        match self.next.add(row) {
            Some(content) => self.write(&content).await,
            None => Ok(()),
        }
    }

    /// Ends the copy, which must have this many rows. Also returns the bytes written: fewer than the copy has if an
    /// earlier backup has some of its files.
    ///
    /// # Errors
    /// Rows are missing, the shard has no range, or the last file cannot be written.
    pub async fn finish(mut self, rows_total: u64) -> Result<(ShardCopy, u64), BackupError> {
        if let Some(content) = self.next.take() {
            self.write(&content).await?;
        }
        let incomplete = |why: String| BackupError::Copy {
            shard: self.shard,
            why,
        };
        if self.rows != rows_total {
            let why = format!("{} of {rows_total} rows have arrived", self.rows);
            return Err(incomplete(why));
        }
        let range = self.facts.range;
        let range = range.ok_or_else(|| incomplete("it has no range yet".to_owned()))?;
        let copy = ShardCopy {
            shard: self.shard,
            range,
            log_index: self.log_index,
            clock_ms: self.facts.clock_ms,
            rows: self.rows,
            digest: self.digest.finish(),
            files: self.files,
            version: Some(self.facts.version),
        };
        Ok((copy, self.bytes_written))
    }

    /// Notes what the manifest says about the shard.
    fn note(&mut self, row: &StoredRow) -> Result<(), DecodeError> {
        match StateKind::of(&row.key) {
            Some(StateKind::Applied) => {
                let point: AppliedPoint = codec::open("applied point", row.value.clone())?;
                self.log_index = point.log_id.map_or(0, |id| id.index);
            }
            Some(StateKind::Facts) => self.facts = codec::decode(&row.value)?,
            _ => {}
        }
        Ok(())
    }

    async fn write(&mut self, content: &[u8]) -> Result<(), BackupError> {
        let (id, bytes) = self.archive.write_data(content).await?;
        self.files.push(id);
        self.bytes_written += bytes;
        Ok(())
    }
}
