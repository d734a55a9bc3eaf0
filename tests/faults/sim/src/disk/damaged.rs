//! Damaged rows of a disk, and the number of failed reads.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use data_encoding::HEXLOWER;
use quorate_node::seams::{Family, StorageError};

/// Whether the row is in the log, and its key.
type DamagedRow = (bool, Vec<u8>);

/// Clones share the number of failed reads.
#[derive(Clone, Default)]
pub(super) struct Damaged {
    rows: BTreeSet<DamagedRow>,
    found: Arc<AtomicU64>,
    found_in_log: Arc<AtomicU64>,
}

impl Damaged {
    /// Damages a row.
    pub(super) fn insert(&mut self, family: Family, key: &[u8]) {
        self.rows.insert(row(family, key));
    }

    /// Repairs a row.
    pub(super) fn remove(&mut self, family: Family, key: &[u8]) {
        if !self.rows.is_empty() {
            self.rows.remove(&row(family, key));
        }
    }

    /// Whether a row is damaged, without counting it as a read.
    pub(super) fn contains(&self, family: Family, key: &[u8]) -> bool {
        !self.rows.is_empty() && self.rows.contains(&row(family, key))
    }

    /// Returns an error if the row is damaged.
    pub(super) fn check(&self, family: Family, key: &[u8]) -> Result<(), StorageError> {
        if !self.contains(family, key) {
            return Ok(());
        }
        self.found.fetch_add(1, Ordering::Relaxed);
        self.found_in_log
            .fetch_add(u64::from(family == Family::Log), Ordering::Relaxed);
        let row = HEXLOWER.encode(key);
        let detail = format!("checksum mismatch in row {row}");
        Err(StorageError::new("reading a row", detail))
    }

    /// Number of failed reads.
    pub(super) fn found(&self) -> u64 {
        self.found.load(Ordering::Relaxed)
    }

    /// Number of failed reads of the log.
    pub(super) fn found_in_log(&self) -> u64 {
        self.found_in_log.load(Ordering::Relaxed)
    }

    /// Repairs all rows.
    pub(super) fn clear(&mut self) {
        self.rows.clear();
    }
}

fn row(family: Family, key: &[u8]) -> DamagedRow {
    (family == Family::Log, key.to_vec())
}
