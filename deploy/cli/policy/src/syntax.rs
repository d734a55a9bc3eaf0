//! The errors of the YAML reader, in words for the person who wrote the file.

use std::path::Path;

use quorate_common::config_file::ConfigError;
use serde_saphyr::{Error, UserMessageFormatter};

/// `text` is that of the file.
pub(super) fn error(path: &Path, text: &str, error: &Error) -> ConfigError {
    let line = error.location();
    let line = line.and_then(|location| usize::try_from(location.line()).ok());
    let written = line.and_then(|line| text.lines().nth(line.checked_sub(1)?));
    // The parser blames a value for the indentation of the line that might continue it.
    let is_no_yaml = matches!(error.without_snippet(), Error::ExternalMessage { .. });
    let suspects = (1..)
        .zip(text.lines())
        .skip(line.map_or(usize::MAX, |it| it.saturating_sub(1)));
    let mut suspects = suspects.take(1 + usize::from(is_no_yaml));
    if let Some((line, cause)) = suspects.find_map(|(line, text)| Some((line, copied(text)?))) {
        return ConfigError::syntax(path, Some(line), cause);
    }
    let message = match error.without_snippet() {
        Error::SerdeUnknownField { field, .. } if ends_a_number(field, written) => format!(
            "within braces, a comma ends the value before `{field}`; write numbers as 1500 or 1.5"
        ),
        Error::SerdeUnknownField {
            field, expected, ..
        } => {
            let valid = expected.iter().map(|key| (*key).to_owned()).collect();
            return ConfigError::unknown_key(path, line, field.clone(), valid);
        }
        Error::AliasError { error, .. } => return self::error(path, text, error),
        Error::SerdeUnknownVariant {
            variant, expected, ..
        } => format!(
            "unknown value `{variant}`; expected one of `{}`",
            expected.join("`, `")
        ),
        Error::DuplicateMappingKey { key, .. } => format!(
            "the key `{}` is written twice; a new rule begins with `- id:`",
            key.as_deref().unwrap_or_default()
        ),
        Error::NullIntoString { .. } => "a value is missing here".to_owned(),
        Error::Eof { .. } => {
            "the file ends too early; a program has `id`, `time_zone` and `rules`".to_owned()
        }
        Error::MultipleDocuments { .. } => {
            "a file has one program; remove the line `---` and what follows it".to_owned()
        }
        Error::UnknownAnchor { .. } => {
            "a name after `*` needs the same name after `&` further up".to_owned()
        }
        Error::ExpectedMappingEndAfterEnumVariantValue { .. }
        | Error::ExternallyTaggedEnumExpectedScalarOrMapping { .. }
        | Error::ExpectedStringKeyForExternallyTaggedEnum { .. }
        | Error::UnexpectedValueForUnitEnumVariant { .. } => {
            "expected a single choice, such as `calendar-week` or `{rolling_days: 7}`".to_owned()
        }
        Error::Budget { .. }
        | Error::AliasReplayLimitExceeded { .. }
        | Error::AliasExpansionLimitExceeded { .. }
        | Error::AliasReplayStackDepthExceeded { .. } => {
            "it has too many values, aliases or levels for a program".to_owned()
        }
        Error::ExternalMessage { .. } if written.is_some_and(has_bare_shape) => {
            "a shape needs quotes, as in `shapes: [\"9{12}\"]`".to_owned()
        }
        no_yaml @ Error::ExternalMessage { .. } => format!(
            "{}; look for a missing space, comma, bracket or brace in this line or the one before",
            wording(no_yaml)
        ),
        other => {
            expectation(other).map_or_else(|| wording(other), |what| format!("expected {what}"))
        }
    };
    ConfigError::syntax(path, line, &message)
}

/// What a line has brought along from a web page or a word processor. YAML would report only its consequences.
fn copied(line: &str) -> Option<&'static str> {
    let indent = &line[..line.len() - line.trim_start().len()];
    if line.starts_with("```") {
        Some("this line of backticks is not a part of the program; remove it")
    } else if indent.contains('\t') {
        Some("this line is indented with a tab; use spaces")
    } else if indent.contains('\u{a0}') || line.contains(":\u{a0}") {
        Some(
            "this line has a no-break space before its key or after a colon; type an ordinary space",
        )
    } else {
        None
    }
}

/// Whether a key is the rest of a number such as 1,5 in this line.
fn ends_a_number(key: &str, line: Option<&str>) -> bool {
    key.starts_with(|it: char| it.is_ascii_digit())
        && line.is_some_and(|line| line.contains(&format!(",{key}")))
}

fn has_bare_shape(line: &str) -> bool {
    let list = line.split_once("shapes: [");
    list.is_some_and(|(_, shapes)| shapes.starts_with(['9', 'A', 'X']))
}

/// The reader's own words, without the position.
fn wording(error: &Error) -> String {
    let message = error.render_with_formatter(&UserMessageFormatter);
    let message = message.lines().next().unwrap_or_default();
    message
        .split(" at line ")
        .next()
        .unwrap_or_default()
        .to_owned()
}

/// What the file should have, where the reader would name a Rust type or a YAML event.
fn expectation(error: &Error) -> Option<&'static str> {
    let (Error::InvalidScalar { ty: kind, .. } | Error::Unexpected { expected: kind, .. }) = error
    else {
        return None;
    };
    Some(match *kind {
        "u8" => "a number of days from 1 to 31, as in {rolling_days: 7}",
        "u32" => "a whole number without a unit, as in `limit: 1000` or `mon: [1, 6]`",
        "boolean" => "true or false",
        "string scalar" => "a single value",
        "sequence start" => "a list in brackets, such as [a] or [a, b]",
        "mapping start" => "keys with values, such as {key: value}",
        _ => return None,
    })
}
