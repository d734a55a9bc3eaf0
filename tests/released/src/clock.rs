//! The wall clock of child processes.
//!
//! Stored sales expire, so a fixture is always opened at the date at which it was recorded. A trial clock cannot do that: its
//! start is part of the cluster's fingerprint, so it runs on while the fixture lies in the repository. The library that chaos
//! runs preload shifts the machine's clock instead.

use std::path::{Path, PathBuf};

use jiff::Timestamp;
use quorate_chaos::shim::{self, Shim};
use quorate_link::Env;

/// One clock for all processes that have its [`WallClock::variables`].
#[derive(Debug)]
pub struct WallClock {
    library: PathBuf,
    shim: Shim,
    offset_ms: i64,
}

impl WallClock {
    /// A clock that shows the real time until it is set. Its files are written into `directory`.
    ///
    /// # Errors
    /// There is no C compiler, or the files cannot be written.
    pub fn new(directory: &Path) -> anyhow::Result<Self> {
        Ok(Self {
            library: shim::build(directory)?,
            shim: Shim::new(&directory.join("clock"))?,
            offset_ms: 0,
        })
    }

    /// Sets the clock, which then runs on. Nodes distrust a clock that jumps, so stop them first.
    ///
    /// # Errors
    /// Its file cannot be written.
    pub fn set(&mut self, time: Timestamp) -> anyhow::Result<()> {
        self.offset_ms = time.as_millisecond() - Env::system().unix_ms();
        self.shim.set_clock(self.offset_ms, 0)
    }

    /// How far it is ahead of the real time, milliseconds.
    #[must_use]
    pub fn offset_ms(&self) -> i64 {
        self.offset_ms
    }

    /// The environment of a process that uses this clock.
    #[must_use]
    pub fn variables(&self) -> Vec<(String, String)> {
        self.shim.variables(&self.library)
    }
}
