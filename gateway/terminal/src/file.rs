//! The file behind a journal: the trait, and its implementation on disk.
//!
//! Invariants of the trait: bytes appended before a successful `sync` survive a loss of power; later ones may survive
//! in whole, in part or not at all; after `replace` the file holds either the old bytes or the new ones.

use std::{
    fs::{File, OpenOptions, TryLockError},
    io::{self, Read as _, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

use quorate_link::durable;

use crate::limits::JOURNAL_BYTES_MAX;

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
    /// Held for the lifetime of this value. A file of its own, because `replace` changes the other one.
    _lock: File,
}

impl DiskFile {
    /// Opens the journal, or creates an empty one.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub fn open(path: &Path) -> Result<Self, OpenError> {
        let failed = |source| OpenError::Io {
            path: path.to_owned(),
            source,
        };
        let lock = private()
            .create(true)
            .truncate(false)
            .open(path.with_added_extension("lock"));
        let lock = lock.map_err(failed)?;
        match lock.try_lock() {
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
            _lock: lock,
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

fn private() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.read(true).write(true).mode(0o600);
    options
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::{fs, os::unix::fs::PermissionsExt as _};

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
