//! The rows of a disk, with the undo information for batches that a crash can lose.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use quorate_core::keys::raft::{LogKind, parse};
use quorate_node::seams::{DiskSpace, Family, KeyRange, Row, RowOp, StorageError};

use super::damaged::Damaged;
use super::{Crash, CrashReport, DiskFaults, Latency};
use crate::prng::Prng;
use crate::trace::BytesHash;

/// Rows in key order.
pub(super) type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

/// The values that a batch has overwritten.
type Undo = Vec<(Vec<u8>, Option<Vec<u8>>)>;

/// A table of a snapshot.
#[derive(Clone)]
pub(super) struct Table {
    pub(super) rows: Vec<Row>,
    /// Whether it is complete and synced.
    pub(super) whole: bool,
}

/// The rows of one family, and the batches that a crash can lose.
#[derive(Clone, Default)]
pub(super) struct Rewindable {
    pub(super) rows: Rows,
    undo: VecDeque<Undo>,
    /// Number of batches written.
    written: u64,
}

impl Rewindable {
    /// Writes a batch; returns its number.
    fn write(&mut self, batch: impl IntoIterator<Item = (Vec<u8>, Option<Vec<u8>>)>) -> u64 {
        let mut undo = Undo::new();
        for (key, value) in batch {
            let before = match value {
                Some(value) => self.rows.insert(key.clone(), value),
                None => self.rows.remove(&key),
            };
            undo.push((key, before));
        }
        self.undo.push_back(undo);
        self.written += 1;
        self.written
    }

    /// Makes every batch up to this one durable.
    fn secure(&mut self, through: u64) {
        let open = self.undo.len() as u64;
        let secured = (through + open).saturating_sub(self.written).min(open);
        self.undo
            .drain(..usize::try_from(secured).unwrap_or(usize::MAX));
    }

    /// Reverts all but the first `keep` batches that can be lost. Returns the number of reverted batches.
    fn rewind(&mut self, keep: usize) -> usize {
        let lost = self.undo.len().saturating_sub(keep);
        for _ in 0..lost {
            for (key, before) in self.undo.pop_back().unwrap_or_default().into_iter().rev() {
                match before {
                    Some(value) => self.rows.insert(key, value),
                    None => self.rows.remove(&key),
                };
            }
        }
        self.undo.clear();
        lost
    }

    /// The value of a row without the batches that can be lost.
    fn secured_row(&self, key: &[u8]) -> Option<Vec<u8>> {
        let overwritten = self
            .undo
            .iter()
            .flatten()
            .find(|(changed, _)| changed == key);
        match overwritten {
            Some((_, before)) => before.clone(),
            None => self.rows.get(key).cloned(),
        }
    }
}

pub(super) struct DiskContent {
    pub(super) log: Rewindable,
    pub(super) state: Rewindable,
    pub(super) tables: BTreeMap<String, Table>,
    pub(super) damaged: Damaged,
    pub(super) faults: DiskFaults,
    pub(super) prng: Prng,
    /// Number of delayed syncs and flushes.
    pub(super) slowed: u64,
    /// Number of failed writes, syncs and flushes.
    pub(super) refused: u64,
    /// Hash of every written row.
    pub(super) written: BytesHash,
    /// Changes whenever the disk is opened or crashes.
    generation: u64,
}

const FULL: &str = "no space left on device";

/// Size of a disk, bytes. The rows of a simulation take next to nothing of it.
const CAPACITY: u64 = 1 << 30;

impl DiskContent {
    pub(super) fn new(prng: Prng) -> Self {
        Self {
            log: Rewindable::default(),
            state: Rewindable::default(),
            tables: BTreeMap::new(),
            damaged: Damaged::default(),
            faults: DiskFaults::default(),
            prng,
            slowed: 0,
            refused: 0,
            written: BytesHash::default(),
            generation: 0,
        }
    }

    pub(super) fn open(&mut self) -> u64 {
        // The real engine writes the recovered log to a synced table before it returns.
        self.log.secure(self.log.written);
        self.generation += 1;
        self.generation
    }

    /// Returns an error if the disk was closed or opened again since.
    pub(super) fn check(&self, generation: u64, action: &'static str) -> Result<(), StorageError> {
        if self.generation == generation {
            return Ok(());
        }
        Err(StorageError::new(action, "the disk was closed"))
    }

    pub(super) fn crash(&mut self, how: Crash) -> CrashReport {
        self.generation += 1;
        let log_open = self.log.undo.len();
        let (log_kept, log_lost) = match how {
            Crash::Power => {
                let kept = self.survivors(log_open);
                (kept, self.log.rewind(kept))
            }
            // Still in the page cache; a later power cut can lose them.
            Crash::Process => (log_open, 0),
        };
        let state_kept = self.survivors(self.state.undo.len());
        let mut report = CrashReport {
            log_batches_lost: log_lost,
            log_batches_kept: log_kept,
            state_batches_lost: self.state.rewind(state_kept),
            state_batches_kept: state_kept,
            tables_torn: 0,
        };
        let prng = &mut self.prng;
        self.tables.retain(|_, table| {
            if table.whole || prng.one_in(2) {
                report.tables_torn += usize::from(!table.whole);
                return true;
            }
            false
        });
        report
    }

    /// How many of `open` batches survive: often none, often all, otherwise a random number.
    fn survivors(&mut self, open: usize) -> usize {
        match self.prng.below(4) {
            0 | 1 => 0,
            2 => open,
            _ => self.prng.index(open + 1),
        }
    }

    pub(super) fn wipe(&mut self) {
        self.generation += 1;
        self.log = Rewindable::default();
        self.state = Rewindable::default();
        self.tables.clear();
        self.damaged.clear();
    }

    pub(super) fn exchange(&mut self, other: &mut Self) {
        std::mem::swap(&mut self.log, &mut other.log);
        std::mem::swap(&mut self.state, &mut other.state);
        std::mem::swap(&mut self.tables, &mut other.tables);
    }

    pub(super) fn copy(&mut self) -> Self {
        let mut copy = Self {
            log: self.log.clone(),
            state: self.state.clone(),
            tables: self.tables.clone(),
            ..Self::new(self.prng.fork("copy"))
        };
        copy.crash(Crash::Process);
        copy
    }

    pub(super) fn damage(&mut self, choice: u64) -> Option<(Family, Vec<u8>)> {
        let log = self.log.rows.keys().map(|key| (Family::Log, key));
        let state = self.state.rows.keys().map(|key| (Family::State, key));
        let mut rows = Vec::from_iter(log.chain(state));
        // Damage to the last entry of a log leaves no gap, so it is the easiest to overlook. Half of all choices aim at one.
        let ends = BTreeMap::from_iter(self.log.rows.keys().filter_map(|key| match parse(key)? {
            (shard, LogKind::Entry(_)) => Some((shard, (Family::Log, key))),
            _ => None,
        }));
        if choice > u64::MAX / 2 && !ends.is_empty() {
            rows = ends.into_values().collect();
        }
        let place = choice.checked_rem(rows.len() as u64)?;
        let (family, key) = rows[usize::try_from(place).ok()?];
        self.damaged.insert(family, key);
        Some((family, key.clone()))
    }

    pub(super) fn family(&self, family: Family) -> &Rows {
        match family {
            Family::Log => &self.log.rows,
            Family::State => &self.state.rows,
        }
    }

    pub(super) fn synced_log(&self, key: &[u8]) -> Option<Vec<u8>> {
        let readable = !self.damaged.contains(Family::Log, key);
        readable.then(|| self.log.secured_row(key)).flatten()
    }

    pub(super) fn flushed_state(&self, key: &[u8]) -> Option<Vec<u8>> {
        let readable = !self.damaged.contains(Family::State, key);
        readable.then(|| self.state.secured_row(key)).flatten()
    }

    /// Writes a batch to the log and returns its number.
    pub(super) fn write_log(&mut self, rows: Vec<RowOp>) -> Result<u64, StorageError> {
        self.check_room("writing the log")?;
        let batch: Vec<_> = rows
            .into_iter()
            .map(|row| match row {
                RowOp::Put(key, value) => (key, Some(value)),
                RowOp::Delete(key) => (key, None),
            })
            .collect();
        self.mend(Family::Log, batch.iter().map(|(key, _)| key));
        self.note(batch.iter().map(|(key, value)| (key, value)));
        Ok(self.log.write(batch))
    }

    /// Completes a sync of the log up to this batch.
    pub(super) fn sync_log(&mut self, through: u64) -> Result<(), StorageError> {
        self.check_sync("writing the log")?;
        self.log.secure(through);
        Ok(())
    }

    /// Writes a batch to the state and returns its number.
    pub(super) fn write_state(&mut self, batch: quorate_core::Writes) -> u64 {
        self.mend(Family::State, batch.keys());
        self.note(batch.iter());
        self.state.write(batch)
    }

    /// Every possible content of the state after a crash now; the first is the last flush.
    pub(super) fn state_cuts(&self) -> Vec<Rows> {
        let cut = |keep| {
            let mut state = self.state.clone();
            state.rewind(keep);
            state.rows
        };
        (0..=self.state.undo.len()).map(cut).collect()
    }

    /// Removes all rows in ranges of the state, as one batch. Returns its number; `None`: there were no rows.
    pub(super) fn clear_state(&mut self, ranges: &[KeyRange]) -> Option<u64> {
        let mut batch = quorate_core::Writes::new();
        for (first, end) in ranges {
            if first < end {
                let rows = self.state.rows.range(first.clone()..end.clone());
                batch.extend(rows.map(|(key, _)| (key.clone(), None)));
            }
        }
        (!batch.is_empty()).then(|| self.write_state(batch))
    }

    /// Number of the last batch of the state.
    pub(super) fn state_written(&self) -> u64 {
        self.state.written
    }

    /// Completes a flush of the state up to this batch.
    pub(super) fn flush_state(&mut self, through: u64) -> Result<(), StorageError> {
        const ACTION: &str = "flushing the state";
        self.check_room(ACTION)?;
        self.check_sync(ACTION)?;
        self.state.secure(through);
        Ok(())
    }

    /// Writes a part of a table, or all of it.
    pub(super) fn put_table(
        &mut self,
        name: &str,
        rows: &[Row],
        whole: bool,
    ) -> Result<(), StorageError> {
        if self.faults.full + self.faults.nearly_full > 0 {
            return Err(self.refuse("writing a snapshot table", FULL));
        }
        let rows = rows.to_vec();
        self.tables.insert(name.to_owned(), Table { rows, whole });
        Ok(())
    }

    /// Moves tables into the state. Their rows are durable at once, because the tables are synced files.
    pub(super) fn ingest(&mut self, names: &[String]) -> Result<(), StorageError> {
        const ACTION: &str = "installing a snapshot";
        self.check_room(ACTION)?;
        self.check_sync(ACTION)?;
        let mut rows = Vec::new();
        for name in names {
            match self.tables.get(name) {
                Some(table) if table.whole => rows.extend(table.rows.iter().cloned()),
                Some(_) => return Err(StorageError::new(ACTION, format!("{name} is torn"))),
                None => return Err(StorageError::new(ACTION, format!("{name} is missing"))),
            }
        }
        let overlaps = {
            let changed = self.state.undo.iter().flatten();
            let changed: BTreeSet<&Vec<u8>> = changed.map(|(key, _)| key).collect();
            rows.iter().any(|(key, _)| changed.contains(key))
        };
        if overlaps {
            // The real engine flushes rows that overlap a table first.
            self.state.secure(self.state.written);
        }
        self.mend(Family::State, rows.iter().map(|(key, _)| key));
        self.state.rows.extend(rows);
        for name in names {
            self.tables.remove(name);
        }
        Ok(())
    }

    pub(super) fn space(&self) -> DiskSpace {
        let free = match (self.faults.full, self.faults.nearly_full) {
            (0, 0) => CAPACITY,
            (0, _) => CAPACITY / 100,
            _ => 0,
        };
        DiskSpace {
            capacity: CAPACITY,
            free,
            used: 0,
        }
    }

    /// The duration of the next operation.
    pub(super) fn takes(&mut self, latency: Latency) -> Duration {
        let slower = self.faults.slow.iter().max().copied().unwrap_or_default();
        let extra = self.prng.duration(Duration::ZERO, slower);
        self.slowed += u64::from(!extra.is_zero());
        self.prng.tailed(latency.usual, latency.worst) + extra + self.faults.sync_time
    }

    /// Whether an operation that would end now has to wait.
    pub(super) fn hangs(&mut self) -> bool {
        let hangs = self.faults.hanging > 0;
        self.slowed += u64::from(hangs);
        hangs
    }

    /// The additional duration of a sync of this many rows.
    pub(super) fn rows_take(&mut self, rows: usize) -> Duration {
        let each = self.faults.slow_rows.iter().max().copied();
        let rows = u32::try_from(rows).unwrap_or(u32::MAX);
        let extra = each.unwrap_or_default().saturating_mul(rows);
        self.slowed += u64::from(!extra.is_zero());
        extra
    }

    fn check_room(&mut self, action: &'static str) -> Result<(), StorageError> {
        if self.faults.full == 0 {
            return Ok(());
        }
        Err(self.refuse(action, FULL))
    }

    fn check_sync(&mut self, action: &'static str) -> Result<(), StorageError> {
        if self.faults.failing == 0 {
            return Ok(());
        }
        Err(self.refuse(action, "input/output error"))
    }

    fn refuse(&mut self, action: &'static str, why: &str) -> StorageError {
        self.refused += 1;
        StorageError::new(action, why)
    }

    fn note<'r>(&mut self, rows: impl Iterator<Item = (&'r Vec<u8>, &'r Option<Vec<u8>>)>) {
        for (key, value) in rows {
            self.written.add(key);
            self.written.add(value.as_deref().unwrap_or_default());
        }
    }

    /// Overwriting a damaged row repairs it.
    fn mend<'k>(&mut self, family: Family, keys: impl Iterator<Item = &'k Vec<u8>>) {
        for key in keys {
            self.damaged.remove(family, key);
        }
    }
}
