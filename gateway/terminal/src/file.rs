//! The file behind a journal: the trait, and its implementation on disk.
//!
//! Invariants of the trait: bytes appended before a successful `sync` survive a loss of power; later ones may survive
//! in whole, in part or not at all; after `replace` the file holds either the old bytes or the new ones.

use std::{
    fs::{self, File, OpenOptions, TryLockError},
    io::{self, Read as _, Write as _},
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_link::durable;

use crate::limits::{JOURNAL_BYTES_MAX, JOURNAL_WAIT_MAX};

/// How often a lock is tried while another program has it.
const LOCK_INTERVAL: Duration = Duration::from_millis(5);

/// A file that grows at its end.
pub trait JournalFile: Send {
    /// Everything, from the beginning.
    ///
    /// # Errors
    /// It cannot be read.
    fn read(&mut self) -> io::Result<Vec<u8>>;
    /// Adds at the end.
    ///
    /// # Errors
    /// Any part of it may have been written.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Makes what was appended durable.
    ///
    /// # Errors
    /// It is unknown which bytes are durable.
    fn sync(&mut self) -> io::Result<()>;
    /// Truncates the file to `length` bytes, durably.
    ///
    /// # Errors
    /// It may or may not have been truncated.
    fn truncate(&mut self, length: u64) -> io::Result<()>;
    /// Replaces the whole content, durably.
    ///
    /// # Errors
    /// The file holds the old bytes or the new ones.
    fn replace(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Lets other programs use the file until [`JournalFile::reclaim`]. The default keeps it.
    fn release(&mut self) {}
    /// Takes the file back if it was released, and returns whether it has changed meanwhile.
    ///
    /// # Errors
    /// It must not be written.
    fn reclaim(&mut self) -> io::Result<bool> {
        Ok(false)
    }
}

/// Why a journal's file cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another program has it open.
    #[error("{} is in use by another program; a journal belongs to one terminal", .0.display())]
    InUse(PathBuf),
    /// The file system returned an error.
    #[error("cannot open {}: {source}", path.display())]
    Io {
        /// Of the journal.
        path: PathBuf,
        /// The error.
        source: io::Error,
    },
}

/// A file on a disk, readable by its owner only, and locked against a second program.
#[derive(Debug)]
pub struct DiskFile {
    path: PathBuf,
    file: File,
    /// A file of its own, because `replace` changes the other one.
    lock: File,
    /// While the lock is released: the inode and the length that the journal had. Every write of another program changes one of them.
    released: Option<(u64, u64)>,
    /// Blocks between two attempts at the lock.
    sleep: fn(Duration),
}

impl DiskFile {
    /// Opens the journal, or creates an empty one.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub fn open(path: &Path) -> Result<Self, OpenError> {
        Self::open_within(path, Duration::ZERO, drop)
    }

    /// The same, but waits for this time if another program has it open.
    pub(crate) fn open_within(
        path: &Path,
        time_limit: Duration,
        sleep: fn(Duration),
    ) -> Result<Self, OpenError> {
        let failed = |source| OpenError::Io {
            path: path.to_owned(),
            source,
        };
        let lock = private()
            .create(true)
            .truncate(false)
            .open(path.with_added_extension("lock"));
        let lock = lock.map_err(failed)?;
        match lock_within(&lock, time_limit, sleep) {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(OpenError::InUse(path.to_owned())),
            Err(TryLockError::Error(source)) => return Err(failed(source)),
        }
        let file = private()
            .create(true)
            .append(true)
            .open(path)
            .map_err(failed)?;
        file.sync_all().map_err(failed)?;
        durable::sync_parent(path).map_err(failed)?;
        Ok(Self {
            path: path.to_owned(),
            file,
            lock,
            released: None,
            sleep,
        })
    }
}

impl JournalFile for DiskFile {
    fn read(&mut self) -> io::Result<Vec<u8>> {
        read(&self.path)
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.file.set_len(length)?;
        self.file.sync_all()
    }

    fn replace(&mut self, bytes: &[u8]) -> io::Result<()> {
        durable::replace(&self.path, bytes)?;
        self.file = private().append(true).open(&self.path)?;
        Ok(())
    }

    fn release(&mut self) {
        if self.released.is_none()
            && let Ok(now) = self.file.metadata()
            && self.lock.unlock().is_ok()
        {
            self.released = Some((now.ino(), now.len()));
        }
    }

    fn reclaim(&mut self) -> io::Result<bool> {
        let Some(before) = self.released else {
            return Ok(false);
        };
        lock_within(&self.lock, JOURNAL_WAIT_MAX, self.sleep)?;
        self.released = None;
        // The old file is still open, so its inode cannot have been given to a new one.
        let now = fs::metadata(&self.path)?;
        self.file = private().append(true).open(&self.path)?;
        Ok((now.ino(), now.len()) != before)
    }
}

/// The bytes of a journal, for [`Slips::from_journal`](crate::Slips::from_journal). Takes no lock.
///
/// # Errors
/// It cannot be read, or is larger than [`JOURNAL_BYTES_MAX`].
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    if file.metadata()?.len() > JOURNAL_BYTES_MAX {
        let why = format!("it is larger than {} MiB", JOURNAL_BYTES_MAX >> 20);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
    }
    let mut bytes = Vec::new();
    file.take(JOURNAL_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn lock_within(lock: &File, time_limit: Duration, sleep: fn(Duration)) -> Result<(), TryLockError> {
    for _ in 0..time_limit.as_millis() / LOCK_INTERVAL.as_millis() {
        match lock.try_lock() {
            Err(TryLockError::WouldBlock) => sleep(LOCK_INTERVAL),
            outcome => return outcome,
        }
    }
    lock.try_lock()
}

fn private() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.read(true).write(true).mode(0o600);
    options
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_file_grows_is_cut_and_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("slips.journal");
        let mut file = DiskFile::open(&path).unwrap();
        file.append(b"one").unwrap();
        file.append(b"two").unwrap();
        file.sync().unwrap();
        assert_eq!(file.read().unwrap(), b"onetwo");
        file.truncate(3).unwrap();
        file.append(b"2").unwrap();
        assert_eq!(file.read().unwrap(), b"one2");
        file.replace(b"new").unwrap();
        file.append(b"er").unwrap();
        drop(file);
        let mut file = DiskFile::open(&path).unwrap();
        assert_eq!(file.read().unwrap(), b"newer");
        let mode = fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn one_program_at_a_time() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("slips.journal");
        let first = DiskFile::open(&path).unwrap();
        assert!(matches!(DiskFile::open(&path), Err(OpenError::InUse(_))));
        drop(first);
        DiskFile::open(&path).unwrap();
    }

    #[test]
    fn a_missing_directory_is_named() {
        let error = DiskFile::open(Path::new("no-such-place/slips.journal")).unwrap_err();
        assert!(error.to_string().contains("no-such-place"), "{error}");
    }
}
