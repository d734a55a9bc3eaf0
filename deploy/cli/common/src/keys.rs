//! The key files that a configuration names. The client library reads and writes them.

use quorate_client::key_file::FileError;

use crate::{config_file::ConfigError, exit::Failure};

pub use quorate_client::key_file::{
    read, read_key, read_keys, read_secret, write_key, write_secret,
};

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
