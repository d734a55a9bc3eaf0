//! Key files: PEM for TLS, 64 hexadecimal digits for all other keys.
//!
//! Invariants: keys in memory are wiped when they are dropped; a secret file is readable by its owner only, or it is not
//! used; no error message contains a key.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read as _, Write as _},
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
};

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use thiserror::Error;
use zeroize::Zeroizing;

/// Largest key, certificate or context file, bytes. The bundle of all public authorities has a fifth of it.
pub const FILE_BYTES_MAX: u64 = 1 << 20;

/// Why a file cannot be used.
#[derive(Debug, Error)]
pub enum FileError {
    /// The file system returned an error.
    #[error("cannot read {}: {source}", path.display())]
    Read {
        /// Of the file.
        path: PathBuf,
        /// The error.
        source: io::Error,
    },
    /// Its content or its permissions are wrong.
    #[error("{}: {message}", path.display())]
    Invalid {
        /// Of the file.
        path: PathBuf,
        /// What is wrong.
        message: String,
    },
}

impl FileError {
    pub(crate) fn invalid(path: &Path, message: impl Into<String>) -> Self {
        Self::Invalid {
            path: path.to_owned(),
            message: message.into(),
        }
    }
}

/// Reads a public file.
///
/// # Errors
/// It cannot be read, or is larger than [`FILE_BYTES_MAX`].
pub fn read(path: &Path) -> Result<Vec<u8>, FileError> {
    let failed = |source| FileError::Read {
        path: path.to_owned(),
        source,
    };
    let file = File::open(path).map_err(failed)?;
    // A buffer that grows would leave a copy of a key in memory.
    let length = file.metadata().map_err(failed)?.len().min(FILE_BYTES_MAX);
    let mut bytes = Vec::with_capacity(length as usize + 1);
    file.take(FILE_BYTES_MAX + 1)
        .read_to_end(&mut bytes)
        .map_err(failed)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        let why = format!(
            "it is larger than {} MiB: is this the right file?",
            FILE_BYTES_MAX >> 20
        );
        return Err(FileError::invalid(path, why));
    }
    Ok(bytes)
}

/// Reads a secret file. Refuses one that other users can read or change. The group may read a file of root: that is how
/// root gives a key to a service.
///
/// # Errors
/// See [`FileError`].
pub fn read_secret(path: &Path) -> Result<Zeroizing<Vec<u8>>, FileError> {
    let metadata = fs::metadata(path).map_err(|source| FileError::Read {
        path: path.to_owned(),
        source,
    })?;
    let forbidden = match metadata.uid() {
        0 => 0o037,
        _ => 0o077,
    };
    if metadata.mode() & forbidden != 0 {
        let name = path.display();
        return Err(FileError::Invalid {
            path: path.to_owned(),
            message: format!(
                "other users can read this secret; run `chmod 600 {name}`, and replace the secret if somebody may have read it"
            ),
        });
    }
    Ok(Zeroizing::new(read(path)?))
}

/// Reads 32 bytes, written as 64 hexadecimal digits.
///
/// # Errors
/// See [`FileError`].
pub fn read_key(path: &Path) -> Result<Zeroizing<[u8; 32]>, FileError> {
    let text = read_secret(path)?;
    parse_key(text.trim_ascii()).ok_or_else(|| no_key(path))
}

/// As [`read_key`], for a file with one key in each line.
///
/// # Errors
/// See [`FileError`].
pub fn read_keys(path: &Path) -> Result<Vec<Zeroizing<[u8; 32]>>, FileError> {
    let text = read_secret(path)?;
    let lines = text.trim_ascii().split(|byte| *byte == b'\n');
    let keys = lines.map(|line| parse_key(line.trim_ascii()));
    keys.collect::<Option<_>>().ok_or_else(|| no_key(path))
}

/// As [`read_key`], for a public key.
///
/// # Errors
/// See [`FileError`].
pub fn read_public_key(path: &Path) -> Result<[u8; 32], FileError> {
    let text = read(path)?;
    let key = parse_key(text.trim_ascii()).ok_or_else(|| no_key(path))?;
    Ok(*key)
}

fn no_key(path: &Path) -> FileError {
    FileError::Invalid {
        path: path.to_owned(),
        message: "a key is 64 hexadecimal digits, as `quorate pki key new` writes them".to_owned(),
    }
}

fn parse_key(text: &[u8]) -> Option<Zeroizing<[u8; 32]>> {
    let mut key = Zeroizing::new([0; 32]);
    if text.len() != 2 * key.len() {
        return None;
    }
    HEXLOWER_PERMISSIVE
        .decode_mut(text, key.as_mut_slice())
        .ok()?;
    Some(key)
}

/// Writes a new key file.
///
/// # Errors
/// There is such a file already, or it cannot be written.
pub fn write_key(path: &Path, key: &[u8; 32]) -> io::Result<()> {
    // With room for the line's end, so that no copy of the key is left behind.
    let mut text = Zeroizing::new(String::with_capacity(65));
    HEXLOWER.encode_append(key, &mut text);
    text.push('\n');
    write_secret(path, text.as_bytes())
}

/// Writes a new file that only its owner can read.
///
/// # Errors
/// There is such a file already, or it cannot be written.
pub fn write_secret(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    file.write_all(content)?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::{fs::Permissions, os::unix::fs::PermissionsExt as _};

    use super::*;

    #[test]
    fn keys_round_trip_and_are_private() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("pepper");
        let key = std::array::from_fn(|index| index as u8 * 7);
        write_key(&path, &key).unwrap();
        assert_eq!(*read_key(&path).unwrap(), key);
        let mode = fs::metadata(&path).unwrap().mode();
        assert_eq!(mode & 0o777, 0o600);
        assert_eq!(
            write_key(&path, &key).unwrap_err().kind(),
            io::ErrorKind::AlreadyExists
        );
    }

    #[test]
    fn a_secret_that_others_can_read_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("pepper");
        write_key(&path, &[7; 32]).unwrap();
        for mode in [0o604, 0o644, 0o660, 0o602] {
            fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
            let error = read_key(&path).unwrap_err().to_string();
            assert!(error.contains("chmod 600"), "{mode:o}: {error}");
        }
        fs::set_permissions(&path, Permissions::from_mode(0o400)).unwrap();
        assert!(read_key(&path).is_ok());
    }

    #[test]
    fn a_key_has_64_hexadecimal_digits() {
        assert!(parse_key(&[b'a'; 64]).is_some());
        for text in [&[b'a'; 63][..], &[b'a'; 66], &[b'g'; 64], b""] {
            assert!(parse_key(text).is_none());
        }
    }
}
