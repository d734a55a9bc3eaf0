//! The section `[tls]` of nodes and gateways.

use std::path::PathBuf;

use quorate_common::{
    config_file::ConfigError,
    keys::{read, read_secret},
};
use quorate_link::TlsMaterial;
use serde::{Deserialize, Serialize};

use super::Loaded;

/// The TLS files of a process.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TlsFiles {
    /// The trusted authorities, one or more, as PEM.
    pub ca: PathBuf,
    /// The process's own certificate, as PEM.
    pub cert: PathBuf,
    /// Its private key, as PEM. Only its owner may be able to read the file.
    pub key: PathBuf,
}

impl TlsFiles {
    /// Reads the three files, whose paths are relative to `config`.
    pub fn read<T>(&self, config: &Loaded<T>) -> Result<TlsMaterial, ConfigError> {
        Ok(TlsMaterial {
            ca_pem: read(&config.resolve(&self.ca))?,
            cert_pem: read(&config.resolve(&self.cert))?,
            key_pem: read_secret(&config.resolve(&self.key))?,
        })
    }
}
