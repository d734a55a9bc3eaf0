//! The errors of the YAML reader, in words for the person who wrote the file.

use std::path::Path;

use serde_saphyr::{Error, UserMessageFormatter};

use crate::config::error::ConfigError;

pub(super) fn error(path: &Path, error: &Error) -> ConfigError {
    let line = error.location();
    let line = line.and_then(|location| usize::try_from(location.line()).ok());
    match error.without_snippet() {
        Error::SerdeUnknownField {
            field, expected, ..
        } => {
            let valid = expected.iter().map(|key| (*key).to_owned()).collect();
            ConfigError::unknown_key(path, line, field.clone(), valid)
        }
        other => match expectation(other) {
            Some(what) => ConfigError::syntax(path, line, &format!("expected {what}")),
            None => {
                let message = other.render_with_formatter(&UserMessageFormatter);
                // The position is a field of its own.
                let message = message.lines().next().unwrap_or_default();
                let message = message.split(" at line ").next().unwrap_or_default();
                ConfigError::syntax(path, line, message)
            }
        },
    }
}

/// What the file should have, where the reader would name a Rust type or a YAML event.
fn expectation(error: &Error) -> Option<&'static str> {
    let (Error::InvalidScalar { ty: kind, .. } | Error::Unexpected { expected: kind, .. }) = error
    else {
        return None;
    };
    Some(match *kind {
        "u8" => "a whole number below 256, without a unit",
        "u32" => "a whole number without a unit; in a list, put commas between numbers",
        "boolean" => "true or false",
        "string scalar" => "a single value",
        "sequence start" => "a list in brackets, such as [a] or [a, b]",
        "mapping start" => "keys with values, such as {key: value}",
        _ => return None,
    })
}
