//! Memory and disk use of this process, from `/proc`.

use std::fs::File;
use std::os::unix::fs::FileExt as _;

use procfs_core::FromRead as _;
use procfs_core::process::{Io, Status};

/// Memory and disk use of this process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Usage {
    /// Resident memory.
    pub(crate) memory_bytes: u64,
    /// Bytes written to disk since the process started.
    pub(crate) written_bytes: u64,
}

/// Reads the usage of this process.
pub(crate) struct ProcessUsage {
    /// `/proc/self/io`. It stays open: a process that hides its memory cannot open it any more unless it is root.
    io: Option<File>,
}

impl ProcessUsage {
    pub(crate) fn open() -> ProcessUsage {
        let io = File::open("/proc/self/io").ok();
        ProcessUsage { io }
    }

    /// The current values. Those that cannot be read are 0.
    pub(crate) fn read(&self) -> Usage {
        let status = Status::from_file("/proc/self/status").ok();
        Usage {
            memory_bytes: 1024 * status.and_then(|status| status.vmrss).unwrap_or(0),
            written_bytes: self.io().map_or(0, |io| io.write_bytes),
        }
    }

    fn io(&self) -> Option<Io> {
        // It has seven lines of at most 50 bytes.
        let mut text = [0; 512];
        let length = self.io.as_ref()?.read_at(&mut text, 0).ok()?;
        Io::from_read(&text[..length]).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_use_is_reported() {
        assert!(ProcessUsage::open().read().memory_bytes > 0);
    }

    #[test]
    fn the_counters_are_read_again_each_time() {
        let usage = ProcessUsage::open();
        assert!(usage.io().is_some());
        assert!(usage.io().is_some(), "the second reading");
    }
}
