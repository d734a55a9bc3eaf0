//! The key files that a configuration names. The client library reads and writes them.

use std::path::PathBuf;

use quorate_client::key_file::FileError;
pub(crate) use quorate_client::key_file::{
    read, read_key, read_keys, read_secret, write_key, write_secret,
};
use quorate_link::TlsMaterial;
use serde::{Deserialize, Serialize};

use super::{error::ConfigError, file::Loaded};
use crate::exit::Failure;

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

impl From<FileError> for ConfigError {
    fn from(error: FileError) -> Self {
        match error {
            FileError::Read { path, source } => Self::Read { path, source },
            FileError::Invalid { path, message } => Self::Invalid { path, message },
        }
    }
}

impl From<FileError> for Failure {
    fn from(error: FileError) -> Self {
        ConfigError::from(error).into()
    }
}
