//! The text that a person would type for what a cell shows.

use std::cmp::Ordering;

use calamine::{Data, ExcelDateTime, ExcelDateTimeType};
use jiff::SignedDuration;

use crate::table::{
    CellKind, folded,
    glossary::Kind,
    row::{ROUNDED, cell},
    usual_unit,
};

/// Stands for every failed formula: there are more kinds than a row knows by name.
const FAILED: &str = "#VALUE!";

const DAY_SECONDS: i64 = 24 * 60 * 60;

/// The first number with more than the 15 digits that spreadsheet programs keep.
const ROUNDED_FROM: f64 = 1e15;

/// Up to here, a stored number can be every whole number.
const EXACT_MAX: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;

/// Longest format that Excel accepts, characters.
const FORMAT_CHARACTERS_MAX: usize = 255;

/// `format`: the code of the cell's number format. `column`: `None` if it is not used. `is_1904`: whether days are counted from
/// 1904, and not from 1900.
pub(super) fn typed(
    value: &Data,
    format: &str,
    column: Option<Kind>,
    is_1904: bool,
) -> (String, CellKind) {
    let date = match value {
        Data::String(text) => return (cell(text), CellKind::Plain),
        Data::Float(value) if value.is_finite() => {
            return (shown(*value, format, column), CellKind::Plain);
        }
        Data::Int(value) => return (shown(*value as f64, format, column), CellKind::Plain),
        Data::Error(_) | Data::Float(_) => return (FAILED.to_owned(), CellKind::Plain),
        Data::Bool(_) | Data::Empty => return (value.to_string(), CellKind::Plain),
        Data::DateTime(days) => date_and_time(days.as_f64(), is_1904),
        Data::DateTimeIso(text) => text.clone(),
        Data::DurationIso(text) => match text.parse::<SignedDuration>() {
            Ok(duration) => clock(duration.as_secs_f64().round() as i64),
            Err(_) => text.clone(),
        },
    };
    // Any day but the first was typed in full, even if the format hides it.
    let is_month = date.get(7..10) == Some("-01") && Section::of(format, 1.0).hides_day();
    (
        date,
        if is_month {
            CellKind::Month
        } else {
            CellKind::Date
        },
    )
}

/// A number with what its format adds to its meaning. The rest of a format is decoration, so that a column has one spelling.
fn shown(value: f64, format: &str, column: Option<Kind>) -> String {
    let (digits, section) = (number(value), Section::of(format, value));
    let (prefix, width) = (section.prefix.trim_start(), section.digits_min);
    // A code has leading zeros or Latin letters, as under `000000` and `"P-"0000`.
    let is_name = !prefix.starts_with('-')
        && prefix
            .chars()
            .all(|letter| letter.is_ascii_alphabetic() || letter == '-');
    let is_whole = value > 0.0 && digits.bytes().all(|digit| digit.is_ascii_digit());
    match column {
        Some(Kind::Amount) => {
            // 25 g must not become 25 kg.
            let mut words = section
                .suffix
                .trim_end()
                .rsplit(|letter: char| !letter.is_alphabetic());
            match words.next().and_then(|word| usual_unit(&folded(word))) {
                None | Some("l" | "kg") => digits,
                Some(unit) => format!("{digits} {unit}"),
            }
        }
        None | Some(Kind::Count) => digits,
        Some(_) if is_name && is_whole && section.has_digits && !section.is_other => {
            format!("{prefix}{digits:0>width$}")
        }
        Some(_) => digits,
    }
}

/// The part of a number format that applies to a value.
#[derive(Default)]
struct Section {
    /// The text before the first digit.
    prefix: String,
    /// The text after the first digit.
    suffix: String,
    /// The places from the first `0` on.
    digits_min: usize,
    has_digits: bool,
    /// It has decimals, scales the number, or is none for numbers.
    is_other: bool,
    /// The letters outside its texts, which may stand for the parts of a date.
    letters: String,
}

impl Section {
    /// Without conditions such as `[<=9999]`, it is the first section, which is for numbers above 0.
    fn of(format: &str, value: f64) -> Self {
        let (mut section, mut applies) = (Self::default(), true);
        let mut letters = format.chars().take(FORMAT_CHARACTERS_MAX);
        while let Some(letter) = letters.next() {
            let mut until =
                |end| -> String { letters.by_ref().take_while(|next| *next != end).collect() };
            match letter {
                ';' if applies => break,
                ';' => (section, applies) = (Self::default(), true),
                '"' => section.add_text(&until('"')),
                '[' => applies &= meets(value, &until(']')),
                '\\' => section.add_text(&String::from_iter(letters.next())),
                // The next character only takes room.
                '_' | '*' => drop(letters.next()),
                '0' | '#' | '?' => {
                    section.has_digits = true;
                    section.digits_min += usize::from(letter == '0' || section.digits_min > 0);
                }
                '.' | ',' | '%' | '/' | '@' | 'e' | 'E' => section.is_other = true,
                _ => {
                    section.letters.push(letter.to_ascii_lowercase());
                    section.add_text(letter.encode_utf8(&mut [0; 4]));
                }
            }
        }
        if applies { section } else { Self::default() }
    }

    fn add_text(&mut self, text: &str) {
        if self.has_digits {
            self.suffix += text;
        } else {
            self.prefix += text;
        }
    }

    /// Whether it shows a year, but no day, as `mmm-yy` does.
    fn hides_day(&self) -> bool {
        self.letters.contains('y') && !self.letters.contains('d')
    }
}

/// Whether a value meets what stands in brackets. A colour or a locale is no condition.
fn meets(value: f64, condition: &str) -> bool {
    let bound = condition.trim_start_matches(['<', '=', '>']).parse();
    bound
        .ok()
        .is_none_or(|bound| match value.total_cmp(&bound) {
            Ordering::Less => condition.contains('<'),
            Ordering::Equal => condition.contains('='),
            Ordering::Greater => condition.contains('>'),
        })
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
    fn a_format_adds_only_zeros_and_letters_to_a_code_and_a_rare_unit_to_an_amount() {
        use Kind::{Amount, Id};
        for (kind, format, value, text) in [
            (Id, "00000000", 123_456.0, "00123456"),
            (Id, r"000000\-0000000", 503_031_970_011.0, "0503031970011"),
            (Id, "[$-412][Red]#000_ ;@", 7.0, "007"),
            (Id, r#""P-"0000"번""#, 12.0, "P-0012"),
            (Id, r"[<=99999]00000;00000\-0000", 2134.0, "02134"),
            (Id, r"[<=99999]00000;00000\-0000", 21_341_234.0, "021341234"),
            (Id, "00", 0.5, "0.5"),
            (Amount, r#"0" g""#, 2.5, "2.5 g"),
            (Amount, r#"#,##0.0\ "mL";@"#, 2.5, "2.5 ml"),
            (Amount, r#"0" kg""#, 2.5, "2.5"),
            (Amount, r#"00"매""#, 2.0, "2"),
        ] {
            assert_eq!(shown(value, format, Some(kind)), text, "{format}");
        }
        let others = r#"General|가General|0|#,##0|00.00|00%|00E+00|@|"none"|[||$000|"Rs "0"#;
        for format in others.split('|') {
            assert_eq!(shown(7.0, format, Some(Id)), "7", "{format}");
        }
    }
}
