//! Controls the preloaded library (`c/shim.c`), which changes a process's clock, its syncs and the address from which it connects.
//!
//! The process maps a control file. This module writes its settings and reads its counters. Invariant: the order of
//! [`Word`] is that of `struct control`.

use std::{
    fs::{self, File},
    net::Ipv4Addr,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context as _, ensure};
use quorate_harness::cluster::Process;
use rustix::time::{ClockId, clock_gettime};

const CONTROL_BYTES: u64 = 4096;
/// The environment variable with the path of the control file.
const CONTROL_VARIABLE: &str = "QUORATE_CHAOS_CONTROL";
/// The number of an input/output error on Linux.
pub(crate) const EIO: i64 = 5;

#[derive(Clone, Copy, Debug)]
#[repr(u64)]
enum Word {
    Sequence,
    WallOffset,
    RealBase,
    ShownBase,
    Rate,
    SyncDelay,
    SyncError,
    SourceAddress,
    WallReadsOff,
    MonotonicReadsDrifted,
    SyncsDelayed,
    SyncsFailed,
}

/// What the library has counted in one process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShimCounts {
    /// Reads of the wall clock while it was set wrong.
    pub wall_reads_off: u64,
    /// Reads of the monotonic clock while its rate was wrong.
    pub monotonic_reads_drifted: u64,
    /// Syncs that were delayed.
    pub syncs_delayed: u64,
    /// Syncs that failed.
    pub syncs_failed: u64,
}

impl ShimCounts {
    /// The difference to an earlier reading.
    #[must_use]
    pub const fn since(self, before: Self) -> Self {
        Self {
            wall_reads_off: self.wall_reads_off - before.wall_reads_off,
            monotonic_reads_drifted: self.monotonic_reads_drifted - before.monotonic_reads_drifted,
            syncs_delayed: self.syncs_delayed - before.syncs_delayed,
            syncs_failed: self.syncs_failed - before.syncs_failed,
        }
    }
}

/// Compiles a C source of this crate.
///
/// # Errors
/// There is no compiler, or it fails.
pub(crate) fn compile(source: &str, out: &Path, flags: &[&str]) -> anyhow::Result<()> {
    let path = out.with_extension("c");
    fs::write(&path, source)?;
    let output = Command::new("cc")
        .args(["-O2", "-Wall", "-o"])
        .arg(out)
        .arg(&path)
        .args(flags)
        .output()
        .context("cc, the C compiler, cannot be started")?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "cc fails on {}: {stderr}",
        path.display()
    );
    Ok(())
}

/// Compiles the library into a directory.
///
/// # Errors
/// There is no compiler, or it fails.
pub fn build(directory: &Path) -> anyhow::Result<PathBuf> {
    let out = directory.join("shim.so");
    compile(
        include_str!("../c/shim.c"),
        &out,
        &["-shared", "-fPIC", "-ldl"],
    )?;
    Ok(out)
}

/// The control file of one process.
#[derive(Debug)]
pub struct Shim {
    file: File,
    path: PathBuf,
}

impl Shim {
    /// Preloads the library into a process, from its next start on. `path`: of the control file.
    ///
    /// # Errors
    /// The control file cannot be written.
    pub fn preload(library: &Path, process: &mut Process, path: &Path) -> anyhow::Result<Self> {
        let shim = Self::new(path)?;
        for (name, value) in shim.variables(library) {
            process.environment(&name, &value);
        }
        Ok(shim)
    }

    /// The environment of a process that this file controls.
    #[must_use]
    pub fn variables(&self, library: &Path) -> Vec<(String, String)> {
        let variables = [("LD_PRELOAD", library), (CONTROL_VARIABLE, &self.path)];
        let variables = variables.map(|(name, path)| (name.to_owned(), path.display().to_string()));
        variables.into()
    }

    /// A control file that changes nothing.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn new(path: &Path) -> anyhow::Result<Self> {
        let file = File::options()
            .create(true)
            .truncate(true)
            .read(true)
            .write(true)
            .open(path)?;
        file.set_len(CONTROL_BYTES)?;
        Ok(Self {
            file,
            path: path.to_owned(),
        })
    }

    fn set(&self, word: Word, value: i64) -> anyhow::Result<()> {
        let at = word as u64 * 8;
        Ok(self.file.write_all_at(&value.to_le_bytes(), at)?)
    }

    fn get(&self, word: Word) -> anyhow::Result<i64> {
        let mut value = [0; 8];
        self.file.read_exact_at(&mut value, word as u64 * 8)?;
        Ok(i64::from_le_bytes(value))
    }

    /// Binds every outgoing connection to this address.
    pub(crate) fn connect_from(&self, source: Ipv4Addr) -> anyhow::Result<()> {
        self.set(Word::SourceAddress, source.to_bits().into())
    }

    /// Delays every sync.
    pub fn delay_syncs(&self, by: Duration) -> anyhow::Result<()> {
        self.set(Word::SyncDelay, i64::try_from(by.as_micros())?)
    }

    /// Blocks every sync until the next call of [`Shim::delay_syncs`].
    pub(crate) fn hang_syncs(&self) -> anyhow::Result<()> {
        self.set(Word::SyncDelay, -1)
    }

    /// Makes every sync fail with this error; 0 ends that.
    pub(crate) fn fail_syncs(&self, error: i64) -> anyhow::Result<()> {
        self.set(Word::SyncError, error)
    }

    /// Sets the offset of the wall clock, and how much faster than real time both clocks run, in parts per million.
    /// The monotonic clock continues from its current value, and the wall clock from the real time.
    ///
    /// # Errors
    /// The control file cannot be written.
    pub fn set_clock(&self, wall_offset_ms: i64, rate_ppm: i64) -> anyhow::Result<()> {
        let real_ns = monotonic_ns();
        let shown_ns = match self.get(Word::ShownBase)? {
            0 => real_ns,
            shown => {
                let since = real_ns - self.get(Word::RealBase)?;
                shown + since + since / 1_000_000 * self.get(Word::Rate)?
            }
        };
        let sequence = self.get(Word::Sequence)?;
        self.set(Word::Sequence, sequence + 1)?;
        self.set(Word::WallOffset, wall_offset_ms * 1_000_000)?;
        self.set(Word::RealBase, real_ns)?;
        self.set(Word::ShownBase, shown_ns)?;
        self.set(Word::Rate, rate_ppm)?;
        self.set(Word::Sequence, sequence + 2)
    }

    /// Resets the monotonic clock to the real one for a process that is about to start. Its rate stays.
    pub(crate) fn forget_drift(&self) -> anyhow::Result<()> {
        let real_ns = monotonic_ns();
        self.set(Word::RealBase, real_ns)?;
        self.set(Word::ShownBase, real_ns)
    }

    /// The counters so far, over all restarts of the process.
    ///
    /// # Errors
    /// The control file cannot be read.
    pub fn counts(&self) -> anyhow::Result<ShimCounts> {
        let count = |word| anyhow::Ok(u64::try_from(self.get(word)?)?);
        Ok(ShimCounts {
            wall_reads_off: count(Word::WallReadsOff)?,
            monotonic_reads_drifted: count(Word::MonotonicReadsDrifted)?,
            syncs_delayed: count(Word::SyncsDelayed)?,
            syncs_failed: count(Word::SyncsFailed)?,
        })
    }
}

/// The real monotonic clock, in nanoseconds.
fn monotonic_ns() -> i64 {
    let now = clock_gettime(ClockId::Monotonic);
    now.tv_sec * 1_000_000_000 + now.tv_nsec
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    /// Reads the monotonic clock once.
    const READER: &str = "
        #include <time.h>
        int main(void) {
            struct timespec now;
            return clock_gettime(CLOCK_MONOTONIC, &now);
        }
    ";

    fn preloaded() -> (tempfile::TempDir, PathBuf, Shim) {
        let directory = tempfile::tempdir().unwrap();
        let library = build(directory.path()).unwrap();
        let shim = Shim::new(&directory.path().join("control")).unwrap();
        (directory, library, shim)
    }

    fn seconds_shown(library: &Path, shim: &Shim) -> i64 {
        let output = Command::new("date")
            .arg("+%s")
            .envs(shim.variables(library))
            .output()
            .unwrap();
        let seconds = String::from_utf8(output.stdout).unwrap();
        seconds.trim().parse().unwrap()
    }

    #[test]
    fn a_process_sees_the_clock_that_was_set() {
        let (_directory, library, shim) = preloaded();
        let real = seconds_shown(&library, &shim);
        assert_eq!(shim.counts().unwrap(), ShimCounts::default());
        shim.set_clock(3_600_000, 0).unwrap();
        let ahead = seconds_shown(&library, &shim) - real;
        assert!((3_600..3_660).contains(&ahead), "{ahead} s ahead");
        let counts = shim.counts().unwrap();
        assert!(counts.wall_reads_off > 0);
        assert_eq!(counts.monotonic_reads_drifted, 0);
    }

    #[test]
    fn an_offset_left_by_a_drift_is_not_counted_as_drift() {
        let (directory, library, shim) = preloaded();
        let reader = directory.path().join("reader");
        compile(READER, &reader, &[]).unwrap();
        let read_clocks = || {
            seconds_shown(&library, &shim);
            let read = Command::new(&reader)
                .envs(shim.variables(&library))
                .status();
            assert!(read.unwrap().success());
        };
        // As after ten hours of drift: off by an hour, and at the right rate again.
        let real = seconds_shown(&library, &shim);
        let real_ns = monotonic_ns();
        shim.set(Word::RealBase, real_ns).unwrap();
        shim.set(Word::ShownBase, real_ns + 3_600_000_000_000)
            .unwrap();
        read_clocks();
        assert_eq!(shim.counts().unwrap(), ShimCounts::default());
        let ahead = seconds_shown(&library, &shim) - real;
        assert!(ahead < 3_600, "the wall clock is still {ahead} s ahead");
        shim.set_clock(0, 100_000).unwrap();
        read_clocks();
        let counts = shim.counts().unwrap();
        assert!(counts.monotonic_reads_drifted > 0);
        assert_eq!(counts.wall_reads_off, 0);
    }

    #[test]
    fn a_sync_fails_on_request() {
        let (_directory, library, shim) = preloaded();
        let synced = || {
            let sync = Command::new("sync")
                .arg("-d")
                .arg(&shim.path)
                .envs(shim.variables(&library))
                .output();
            sync.unwrap().status.success()
        };
        assert!(synced());
        shim.fail_syncs(EIO).unwrap();
        assert!(!synced());
        assert_eq!(shim.counts().unwrap().syncs_failed, 1);
    }
}
