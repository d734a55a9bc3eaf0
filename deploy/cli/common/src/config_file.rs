//! Reads the text of a configuration file, and a TOML file into a value.

mod error;
mod wording;

use std::{fs::File, io::Read as _, path::Path};

use quorate_tables::written;
use serde::de::DeserializeOwned;

pub use self::error::{ConfigError, nearest};

/// The largest TOML or YAML file. A program with all the rules and notes that it may have takes a tenth of it.
const FILE_BYTES_MAX: u64 = 4 << 20;

/// Reads at most [`FILE_BYTES_MAX`], also from a pipe.
pub fn read_text(path: &Path) -> Result<String, ConfigError> {
    let mut bytes = Vec::new();
    let read =
        File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    read.map_err(|source| ConfigError::Read {
        path: path.to_owned(),
        source,
    })?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        let mib = FILE_BYTES_MAX >> 20;
        return Err(ConfigError::Invalid {
            path: path.to_owned(),
            message: format!(
                "it is larger than {mib} MiB, the limit for TOML and YAML files; is it the right file?"
            ),
        });
    }
    decode(path, &bytes)
}

/// The text of a file in UTF-8, UTF-16 or the Korean code page 949.
pub fn decode(path: &Path, bytes: &[u8]) -> Result<String, ConfigError> {
    let decoded = written::text(bytes).map_err(|line| {
        let why =
            "this is no text in UTF-8, UTF-16 or the Korean code page 949; save the file as UTF-8";
        ConfigError::syntax(path, Some(line), why)
    })?;
    if decoded.is_code_page {
        let name = path.display();
        tracing::warn!(
            "{name} is read in the Korean code page 949; if its text is not Korean, save it as UTF-8"
        );
    }
    // Some Windows programs end a file with Ctrl-Z, and old Macs end lines with a carriage return.
    let text = decoded.text.trim_end_matches('\x1a');
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// Parses the text of a TOML file. `path` names it in errors.
pub fn parse_toml<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, ConfigError> {
    toml::from_str(text).map_err(|error| {
        let line = error.span().map(|span| line_of(text, span.start));
        ConfigError::syntax(path, line, error.message())
    })
}

fn line_of(text: &str, offset: usize) -> usize {
    let before = &text.as_bytes()[..offset.min(text.len())];
    1 + before.iter().filter(|byte| **byte == b'\n').count()
}
