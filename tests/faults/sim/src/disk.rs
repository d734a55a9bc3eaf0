//! The simulated disk of a node: an implementation of [`Engine`] in memory that loses data in a crash.
//!
//! It gives the same guarantees as the real engine and no more:
//!
//! * Log: a power cut keeps everything up to the last sync, and the first batches after it, a random number. If only the
//!   process is killed, everything is kept, but a later power cut can still take the batches that were not synced. Opening
//!   the disk syncs them.
//! * State: a power cut or kill keeps everything up to the last flush, and sometimes the first batches after it, because
//!   the real engine also flushes by itself.
//! * Snapshot tables: an unfinished table is missing or torn after a crash; a finished one is complete.
//! * Failed writes, syncs and flushes return errors; their data may survive or not. Reading a damaged row returns an
//!   error.
//! * A disk that hangs completes no sync, flush or table. One that is nearly full has room for the log, but for no table.

mod content;
mod damaged;
mod engine;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use quorate_link::env::Env;
use quorate_node::seams::{Engine, Family};

use crate::bug::Bug;
use crate::prng::Prng;
use content::DiskContent;
use engine::SimEngine;

/// The duration of an operation.
#[derive(Clone, Copy)]
struct Latency {
    usual: Duration,
    worst: Duration,
}

impl Latency {
    /// A sync.
    const SYNC: Latency = Latency {
        usual: Duration::from_micros(400),
        worst: Duration::from_millis(30),
    };
    /// A flush of a small state.
    const FLUSH: Latency = Latency {
        usual: Duration::from_millis(5),
        worst: Duration::from_millis(200),
    };
}

/// The active faults of a disk.
#[derive(Default)]
struct DiskFaults {
    /// Number of faults that fill it.
    full: u32,
    /// Number of faults that leave less room than a snapshot needs.
    nearly_full: u32,
    /// Number of faults that make it hang.
    hanging: u32,
    /// Number of faults that make syncs and flushes fail.
    failing: u32,
    /// What every sync and flush takes beyond the usual time.
    sync_time: Duration,
    /// The additional delay of each slow-disk fault; the longest applies.
    slow: Vec<Duration>,
    /// For each fault that limits its throughput, how long a row of the log takes to sync; the longest applies.
    slow_rows: Vec<Duration>,
}

/// How a node crashed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Crash {
    /// The machine lost power: data that was not synced can be lost.
    Power,
    /// The process was killed: the operating system still has its writes.
    Process,
}

/// What a crash lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CrashReport {
    /// Lost batches of the log.
    pub log_batches_lost: usize,
    /// Batches of the log that were not synced and survived.
    pub log_batches_kept: usize,
    /// Lost batches of the state.
    pub state_batches_lost: usize,
    /// Batches of the state that were not flushed and survived.
    pub state_batches_kept: usize,
    /// Torn tables.
    pub tables_torn: usize,
}

/// One disk. Restarts of its node keep it.
pub struct SimDisk {
    content: Arc<Mutex<DiskContent>>,
}

impl SimDisk {
    /// An empty disk.
    #[must_use]
    pub fn new(seed: u64) -> Arc<Self> {
        Arc::new(Self {
            content: Arc::new(Mutex::new(DiskContent::new(Prng::new(seed)))),
        })
    }

    fn lock(&self) -> MutexGuard<'_, DiskContent> {
        self.content.lock()
    }

    /// Opens the disk for a process. Every engine opened earlier returns errors from now on.
    #[must_use]
    pub fn open(&self, env: Env) -> Arc<dyn Engine> {
        self.open_with_bug(env, None)
    }

    pub(crate) fn open_with_bug(&self, env: Env, bug: Option<Bug>) -> Arc<dyn Engine> {
        Arc::new(SimEngine {
            content: Arc::clone(&self.content),
            generation: self.lock().open(),
            env,
            bug,
        })
    }

    /// Closes the disk and decides which data survives. Call it before dropping the tasks of the process, so that their
    /// destructors cannot write.
    pub fn crash(&self, how: Crash) -> CrashReport {
        self.lock().crash(how)
    }

    /// Deletes everything. Only after a crash.
    pub fn wipe(&self) {
        self.lock().wipe();
    }

    /// Exchanges the data with those of another disk. Faults stay where they are. Only after a crash.
    pub fn exchange(&self, other: &SimDisk) {
        self.lock().exchange(&mut other.lock());
    }

    /// A copy of the files as they are now, on a disk without faults.
    #[must_use]
    pub fn copy(&self) -> Arc<Self> {
        let content = Arc::new(Mutex::new(self.lock().copy()));
        Arc::new(Self { content })
    }

    /// Damages the row selected by `choice` and returns its key; `None` if the disk is empty. Only after a crash.
    pub fn flip_bit(&self, choice: u64) -> Option<(Family, Vec<u8>)> {
        self.lock().damage(choice)
    }

    /// Delays every sync and flush by exactly this, until [`SimDisk::heal`].
    pub fn set_sync_time(&self, time: Duration) {
        self.lock().faults.sync_time = time;
    }

    /// Delays every sync and flush by up to this, until [`SimDisk::end_slow_sync`].
    pub fn slow_sync(&self, by: Duration) {
        self.lock().faults.slow.push(by);
    }

    /// Ends one [`SimDisk::slow_sync`]; others stay active.
    pub fn end_slow_sync(&self, by: Duration) {
        let slow = &mut self.lock().faults.slow;
        if let Some(at) = slow.iter().position(|one| *one == by) {
            slow.swap_remove(at);
        }
    }

    /// Makes every row of the log take this long to sync, until [`SimDisk::end_slow_rows`]. Unlike with slow syncs, the
    /// disk falls behind if more is written.
    pub fn slow_rows(&self, each: Duration) {
        self.lock().faults.slow_rows.push(each);
    }

    /// Ends one [`SimDisk::slow_rows`]; others stay active.
    pub fn end_slow_rows(&self, each: Duration) {
        let slow = &mut self.lock().faults.slow_rows;
        if let Some(at) = slow.iter().position(|one| *one == each) {
            slow.swap_remove(at);
        }
    }

    /// Number of delayed syncs and flushes.
    #[must_use]
    pub fn slowed(&self) -> u64 {
        self.lock().slowed
    }

    /// Number of failed writes, syncs and flushes.
    #[must_use]
    pub fn refused(&self) -> u64 {
        self.lock().refused
    }

    /// A hash of every written row, in the order of writing.
    #[must_use]
    pub fn written(&self) -> u64 {
        self.lock().written.get()
    }

    /// Number of errors that should have stopped the process: failed operations and reads of damaged rows.
    #[must_use]
    pub fn failures(&self) -> u64 {
        let content = self.lock();
        content.refused + content.damaged.found()
    }

    /// Number of reads that have found the log damaged.
    #[must_use]
    pub fn damaged_log_reads(&self) -> u64 {
        self.lock().damaged.found_in_log()
    }

    /// Starts or ends a fault that makes syncs and flushes fail.
    pub fn fail_sync(&self, fails: bool) {
        count(&mut self.lock().faults.failing, fails);
    }

    /// Starts or ends a fault that fills the disk.
    pub fn fill(&self, full: bool) {
        count(&mut self.lock().faults.full, full);
    }

    /// Starts or ends a fault that leaves less room than a snapshot needs.
    pub fn fill_nearly(&self, full: bool) {
        count(&mut self.lock().faults.nearly_full, full);
    }

    /// Starts or ends a fault that makes the disk hang.
    pub fn hang(&self, hangs: bool) {
        count(&mut self.lock().faults.hanging, hangs);
    }

    /// Ends all faults except damaged rows.
    pub fn heal(&self) {
        self.lock().faults = DiskFaults::default();
    }

    /// Every possible content of the state family after a crash now; the first is the last flush.
    #[must_use]
    pub fn state_cuts(&self) -> Vec<BTreeMap<Vec<u8>, Vec<u8>>> {
        self.lock().state_cuts()
    }

    /// Whether the log has this row, synced or not.
    #[must_use]
    pub fn has_log(&self, key: &[u8]) -> bool {
        self.lock().log.rows.contains_key(key)
    }

    /// The value of a row of the log after a power cut now, if it is certain to survive and not damaged.
    #[must_use]
    pub fn synced_log(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.lock().synced_log(key)
    }

    /// The same for a row of the state.
    #[must_use]
    pub fn flushed_state(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.lock().flushed_state(key)
    }
}

/// Starts or ends a fault. [`SimDisk::heal`] may have ended it already.
fn count(faults: &mut u32, starts: bool) {
    *faults = match starts {
        true => *faults + 1,
        false => faults.saturating_sub(1),
    };
}

#[cfg(test)]
mod tests;
