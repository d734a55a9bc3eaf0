//! Errors in configuration files.

use std::{
    io,
    path::{Path, PathBuf},
};

use thiserror::Error;

use super::wording;
use crate::exit::Failure;

/// Largest distance of a mistyped key from the suggested one, in edits for each three characters.
const EDITS_PER_THREE_CHARACTERS: usize = 1;

/// Why a configuration file cannot be used. `path` is the file, and `line` counts from 1.
#[derive(Debug, Error)]
#[expect(missing_docs, reason = "the fields mean the same in every variant")]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    Read { path: PathBuf, source: io::Error },
    /// The file has a key that does not exist at that place.
    #[error("{}: unknown key `{key}`; {}", place(path, *line), suggestion(nearest.as_deref(), valid))]
    UnknownKey {
        path: PathBuf,
        line: Option<usize>,
        key: String,
        /// The valid key that was probably meant.
        nearest: Option<String>,
        /// All keys that are valid at that place.
        valid: Vec<String>,
    },
    /// The text cannot be parsed, or a value has the wrong type.
    #[error("{}: {message}", place(path, *line))]
    Syntax {
        path: PathBuf,
        line: Option<usize>,
        message: String,
    },
    /// The file can be parsed, but its values cannot be used.
    #[error("{}: {message}", path.display())]
    Invalid { path: PathBuf, message: String },
}

impl ConfigError {
    /// The error of a parser. Serde names an unknown key and the valid ones in its message only.
    pub fn syntax(path: &Path, line: Option<usize>, message: &str) -> Self {
        let path = path.to_owned();
        let Some(names) = message.strip_prefix("unknown field ") else {
            return Self::Syntax {
                path,
                line,
                message: wording::plain(message.trim()),
            };
        };
        let mut quoted = names.split('`').skip(1).step_by(2).map(str::to_owned);
        let key = quoted.next().unwrap_or_default();
        Self::unknown_key(&path, line, key, quoted.collect())
    }

    /// A key that is not valid.
    pub fn unknown_key(path: &Path, line: Option<usize>, key: String, valid: Vec<String>) -> Self {
        Self::UnknownKey {
            path: path.to_owned(),
            line,
            nearest: nearest(&key, &valid),
            key,
            valid,
        }
    }
}

/// The one among `valid` of which `key` is probably a misspelling.
pub fn nearest(key: &str, valid: &[String]) -> Option<String> {
    let distance = |candidate: &&String| strsim::damerau_levenshtein(key, candidate);
    let best = valid.iter().min_by_key(distance)?;
    let edits_max = EDITS_PER_THREE_CHARACTERS * key.chars().count().div_ceil(3);
    (distance(&best) <= edits_max).then(|| best.clone())
}

fn place(path: &Path, line: Option<usize>) -> String {
    match line {
        Some(line) => format!("{}:{line}", path.display()),
        None => path.display().to_string(),
    }
}

fn suggestion(nearest: Option<&str>, valid: &[String]) -> String {
    match nearest {
        Some(nearest) => format!("did you mean `{nearest}`?"),
        None if valid.is_empty() => "no key is valid here".to_owned(),
        None => {
            let quoted: Vec<_> = valid.iter().map(|key| format!("`{key}`")).collect();
            format!("valid here: {}", quoted.join(", "))
        }
    }
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Self {
        Self::usage(error.to_string())
    }
}
