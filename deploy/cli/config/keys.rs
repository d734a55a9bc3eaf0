//! Key files: PEM for TLS, 64 hexadecimal digits for all other keys.
//!
//! Invariants: keys in memory are wiped when they are dropped; a secret file is readable by its owner only, or it is not
//! used; no error message contains a key.

use std::{
    fs::{self, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
};

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use quorate_link::TlsMaterial;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::{error::ConfigError, file::Loaded};

/// The TLS files of a process.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TlsFiles {
    /// The trusted authorities, one or more, as PEM.
    pub(crate) ca: PathBuf,
    /// The process's own certificate, as PEM.
    pub(crate) cert: PathBuf,
    /// Its private key, as PEM. Only its owner may be able to read the file.
    pub(crate) key: PathBuf,
}

impl TlsFiles {
    pub(crate) fn read<T>(&self, config: &Loaded<T>) -> Result<TlsMaterial, ConfigError> {
        Ok(TlsMaterial {
            ca_pem: read(&config.resolve(&self.ca))?,
            cert_pem: read(&config.resolve(&self.cert))?,
            key_pem: read_secret(&config.resolve(&self.key))?,
        })
    }
}

/// Reads a public file.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>, ConfigError> {
    fs::read(path).map_err(|source| ConfigError::Read {
        path: path.to_owned(),
        source,
    })
}

/// Reads a secret file. Refuses one that other users can read or change. The group may read a file of root: that is how
/// root gives a key to a service.
pub(crate) fn read_secret(path: &Path) -> Result<Zeroizing<Vec<u8>>, ConfigError> {
    let metadata = fs::metadata(path).map_err(|source| ConfigError::Read {
        path: path.to_owned(),
        source,
    })?;
    let forbidden = match metadata.uid() {
        0 => 0o037,
        _ => 0o077,
    };
    if metadata.mode() & forbidden != 0 {
        let name = path.display();
        return Err(ConfigError::Invalid {
            path: path.to_owned(),
            message: format!(
                "other users can read this secret; run `chmod 600 {name}`, and replace the secret if somebody may have read it"
            ),
        });
    }
    Ok(Zeroizing::new(read(path)?))
}

/// Reads 32 bytes, written as 64 hexadecimal digits.
pub(crate) fn read_key(path: &Path) -> Result<Zeroizing<[u8; 32]>, ConfigError> {
    let text = read_secret(path)?;
    parse_key(text.trim_ascii()).ok_or_else(|| no_key(path))
}

/// As [`read_key`], for a file with one key in each line.
pub(crate) fn read_keys(path: &Path) -> Result<Vec<Zeroizing<[u8; 32]>>, ConfigError> {
    let text = read_secret(path)?;
    let lines = text.trim_ascii().split(|byte| *byte == b'\n');
    let keys = lines.map(|line| parse_key(line.trim_ascii()));
    keys.collect::<Option<_>>().ok_or_else(|| no_key(path))
}

/// As [`read_key`], for a public key.
pub(crate) fn read_public_key(path: &Path) -> Result<[u8; 32], ConfigError> {
    let text = read(path)?;
    let key = parse_key(text.trim_ascii()).ok_or_else(|| no_key(path))?;
    Ok(*key)
}

fn no_key(path: &Path) -> ConfigError {
    ConfigError::Invalid {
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
pub(crate) fn write_key(path: &Path, key: &[u8; 32]) -> io::Result<()> {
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
pub(crate) fn write_secret(path: &Path, content: &[u8]) -> io::Result<()> {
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
