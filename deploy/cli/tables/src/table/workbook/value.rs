//! The text that a person would type for the value of a cell.

use calamine::{Data, ExcelDateTime, ExcelDateTimeType};
use jiff::SignedDuration;

use crate::table::{
    CellKind, folded,
    row::{ROUNDED, cell},
    usual_unit,
};

/// Stands for every failed formula: there are more kinds than a row knows by name.
pub(super) const FAILED: &str = "#VALUE!";

const DAY_SECONDS: i64 = 24 * 60 * 60;

/// The first number with more than the 15 digits that spreadsheet programs keep.
const ROUNDED_FROM: f64 = 1e15;

/// Up to here, a stored number can be every whole number.
const EXACT_MAX: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;

/// `is_1904`: whether days are counted from 1904, and not from 1900.
pub(super) fn typed(value: &Data, is_1904: bool) -> String {
    match value {
        Data::String(text) => cell(text),
        Data::Float(value) => number(*value),
        Data::DateTime(days) => date_and_time(days.as_f64(), is_1904),
        Data::DurationIso(text) => match text.parse::<SignedDuration>() {
            Ok(duration) => clock(duration.as_secs_f64().round() as i64),
            Err(_) => text.clone(),
        },
        Data::Error(_) => FAILED.to_owned(),
        other => other.to_string(),
    }
}

/// The kind of a date cell with this [`typed`] text. Any day but the first was typed in full, even if the format hides it.
pub(super) fn date_kind(text: &str, hides_day: bool) -> CellKind {
    if hides_day && text.get(7..10) == Some("-01") {
        CellKind::Month
    } else {
        CellKind::Date
    }
}

pub(super) fn kind(value: &Data, text: &str, hides_day: bool) -> CellKind {
    match value {
        Data::DateTime(_) | Data::DateTimeIso(_) | Data::DurationIso(_) => {
            date_kind(text, hides_day)
        }
        _ => CellKind::Plain,
    }
}

/// The code that a format shows a whole number as: with its leading zeros, and after Latin letters. `None`: the format only
/// decorates the number. Separators between the digits are always decoration, so that a column has one spelling.
pub(super) fn code(value: f64, shown: &str) -> Option<String> {
    let is_separator = |letter: char| letter == '-' || letter.is_whitespace();
    let shown = shown.trim();
    let (prefix, rest) = shown.split_at(shown.find(|it: char| it.is_ascii_digit())?);
    let is_name = prefix.starts_with(|it: char| it.is_ascii_alphabetic())
        && prefix
            .chars()
            .all(|it| it.is_ascii_alphabetic() || it == '-');
    let digits = rest.replace(is_separator, "");
    let is_padded = prefix.is_empty() && digits.starts_with('0');
    let is_same = value > 0.0 && digits.trim_start_matches('0') == number(value);
    let is_whole = digits.bytes().all(|it| it.is_ascii_digit());
    ((is_name || is_padded) && is_same && is_whole).then(|| format!("{prefix}{digits}"))
}

/// A quantity with the unit that its format shows after it, unless that is a litre or a kilogram: 25 g must not become 25 kg.
pub(super) fn in_rare_unit(value: f64, shown: &str) -> Option<String> {
    rare_unit(shown).map(|unit| format!("{} {unit}", number(value)))
}

/// The unit at the end of a text, if it is one of those.
pub(super) fn rare_unit(shown: &str) -> Option<&'static str> {
    let word = shown
        .trim_end()
        .rsplit(|it: char| !it.is_alphabetic())
        .next()?;
    usual_unit(&folded(word)).filter(|unit| !["l", "kg"].contains(unit))
}

/// With 15 digits, so that `4.35-0.15` is 4.2. A sixteenth digit that is not 0 comes from a program that rounds nothing.
fn number(value: f64) -> String {
    if value.abs() >= ROUNDED_FROM {
        let is_exact = value.abs() < EXACT_MAX && value % 10.0 != 0.0;
        return if is_exact {
            value.to_string()
        } else {
            ROUNDED.to_owned()
        };
    }
    if value.fract() == 0.0 {
        return value.to_string();
    }
    let shown = format!("{value:.14e}").parse().unwrap_or(value);
    shown.to_string()
}

/// Spreadsheet programs store both as days. A time alone is less than one.
fn date_and_time(days: f64, is_1904: bool) -> String {
    let seconds = (days * DAY_SECONDS as f64).round() as i64;
    if seconds < DAY_SECONDS {
        return clock(seconds);
    }
    let whole_days = (seconds / DAY_SECONDS) as f64;
    let date = ExcelDateTime::new(whole_days, ExcelDateTimeType::DateTime, is_1904);
    let (year, month, day, ..) = date.to_ymd_hms_milli();
    match seconds % DAY_SECONDS {
        0 => format!("{year}-{month:02}-{day:02}"),
        seconds => format!("{year}-{month:02}-{day:02} {}", clock(seconds)),
    }
}

fn clock(seconds: i64) -> String {
    let (hour, minute, second) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    format!("{hour:02}:{minute:02}:{second:02}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_has_the_digits_that_a_spreadsheet_keeps() {
        for (value, text) in [
            (4.35 - 0.15, "4.2"),
            (0.1 * 3.0 * 10.0, "3"),
            (37.566_535, "37.566535"),
            (999_999_999_999_999.0, "999999999999999"),
            (1_234_567_890_123_456.0, "1234567890123456"),
            (1_234_567_890_123_450.0, ROUNDED),
            (12_345_678_901_234_568.0, ROUNDED),
        ] {
            assert_eq!(number(value), text);
        }
    }

    #[test]
    fn only_leading_zeros_and_letters_make_a_code() {
        for (shown, text) in [("0042", "0042"), ("00-42 ", "0042"), ("P-42", "P-42")] {
            assert_eq!(code(42.0, shown).as_deref(), Some(text));
        }
        for shown in ["42", "4-2", "042.00", "$042", "Rs 42", "042%", "043", "###"] {
            assert_eq!(code(42.0, shown), None, "{shown}");
        }
        assert_eq!(code(0.5, "0.5"), None);
    }
}
