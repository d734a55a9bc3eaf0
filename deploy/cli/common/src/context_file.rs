//! `context.toml`: the cluster and the identities of the commands. Its keys and their meaning are in the client library.

use std::path::Path;

use quorate_client::{Context, ContextError};

use crate::{config_file, exit::Failure};

/// The demo's context, relative to the directory in which the demo was started.
pub const DEMO_CONTEXT: &str = "quorate-demo/context.toml";

/// Reads a context, with the same advice on mistakes as for the other configuration files.
pub fn load(path: &Path) -> Result<Context, Failure> {
    let keys = config_file::parse_toml(path, &config_file::read_text(path)?)?;
    Ok(Context::new(keys, path)?)
}

impl From<ContextError> for Failure {
    fn from(error: ContextError) -> Self {
        let failure = Self::usage(error.to_string());
        match error {
            ContextError::NoTerminal(_) => {
                failure.next("enrol a device with `quorate admin device enroll` and add it")
            }
            ContextError::NoOperator(_) => {
                failure.next("add the paths of an operator's certificate and key")
            }
            _ => failure,
        }
    }
}
