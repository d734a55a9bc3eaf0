//! The value of a configuration file, with the path against which its own paths are resolved.

use std::path::{Path, PathBuf};

use quorate_common::config_file::{ConfigError, parse_toml, read_text};
use serde::de::DeserializeOwned;

/// The value of a configuration file, with its path.
pub struct Loaded<T> {
    /// The parsed keys.
    pub value: T,
    /// The file from which they were read.
    pub path: PathBuf,
}

impl<T> Loaded<T> {
    /// Resolves a path that is relative to this file.
    pub fn resolve(&self, path: &Path) -> PathBuf {
        match self.path.parent() {
            Some(directory) => directory.join(path),
            None => path.to_owned(),
        }
    }

    /// An error in the value.
    pub fn invalid(&self, message: impl Into<String>) -> ConfigError {
        ConfigError::Invalid {
            path: self.path.clone(),
            message: message.into(),
        }
    }
}

/// Reads a configuration file.
///
/// # Errors
/// See [`ConfigError`].
pub fn load<T: DeserializeOwned>(path: &Path) -> Result<Loaded<T>, ConfigError> {
    Ok(Loaded {
        value: parse_toml(path, &read_text(path)?)?,
        path: path.to_owned(),
    })
}

/// The value of a file that need not exist.
pub(crate) fn load_if_exists<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, ConfigError> {
    path.exists().then(|| Ok(load(path)?.value)).transpose()
}
