//! The one check of texts that people write: names, addresses, notices, notes and reasons.
//!
//! It applies where a text enters the cluster. What is stored already is not checked again.

use std::{borrow::Cow, ops::Range};

use thiserror::Error;
use unicode_normalization::{UnicodeNormalization as _, is_nfc};
use unicode_width::UnicodeWidthChar as _;

use crate::{id_scheme::IdScheme, national_id};

/// Why a text is refused. The message follows the name of the field, and never repeats the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum TextFault {
    /// It is empty, or nothing of it can be seen.
    #[error("is required")]
    Blank,
    /// It has more bytes than this.
    #[error("must not be longer than {0} bytes")]
    TooLong(usize),
    /// It has a line break, a tab or another control character.
    #[error("must not contain control characters")]
    Control,
    /// It could reverse what an app shows after it.
    #[error("must not contain characters that set the direction of text")]
    Direction,
    /// See [`find_id`].
    #[error("must not contain a number that looks like a national ID")]
    NationalId,
}

/// One line of at most `bytes_max` bytes as it is stored: [`composed`]. It may be empty.
///
/// # Errors
/// See [`TextFault`].
pub fn line(text: &str, bytes_max: usize) -> Result<String, TextFault> {
    let text = composed(text);
    if text.len() > bytes_max {
        Err(TextFault::TooLong(bytes_max))
    } else if text.contains(breaks_line) {
        Err(TextFault::Control)
    } else if text.contains(sets_direction) {
        Err(TextFault::Direction)
    } else if find_id(&text).is_some() {
        Err(TextFault::NationalId)
    } else {
        Ok(text.into_owned())
    }
}

/// As [`line()`], but something of the text must be visible.
///
/// # Errors
/// See [`TextFault`].
pub fn required_line(text: &str, bytes_max: usize) -> Result<String, TextFault> {
    let line = line(text, bytes_max)?;
    if line.chars().all(is_invisible) {
        return Err(TextFault::Blank);
    }
    Ok(line)
}

/// In Unicode's form NFC. macOS saves Hangul and accents in parts, which look the same and would not be found.
#[must_use]
pub fn composed(text: &str) -> Cow<'_, str> {
    if is_nfc(text) {
        Cow::Borrowed(text)
    } else {
        Cow::Owned(text.nfc().collect())
    }
}

/// The ASCII character for a full-width one or for an Arabic digit. Any other character stays.
#[must_use]
pub fn narrow(character: char) -> char {
    let (first, ascii) = match character {
        '\u{ff01}'..='\u{ff5e}' => ('\u{ff01}', b'!'),
        '\u{3000}' => ('\u{3000}', b' '),
        '\u{660}'..='\u{669}' => ('\u{660}', b'0'),
        '\u{6f0}'..='\u{6f9}' => ('\u{6f0}', b'0'),
        _ => return character,
    };
    char::from(ascii + (u32::from(character) - u32::from(first)) as u8)
}

/// The first bytes of a text that have the shape of a Korean or Taiwanese ID: scanners type into any field that is open.
#[must_use]
pub fn find_id(text: &str) -> Option<Range<usize>> {
    // `0` is a digit of any script, `A` a letter, and `-` any other character.
    const IDS: [&str; 5] = [
        "000000-0000000",
        "000000---0000000",
        "00-00-00-0000000",
        "0000000000000",
        "A000000000-",
    ];
    // Most texts end here, without an allocation.
    text.find(char::is_numeric)?;
    let visible = text.char_indices().filter(|(_, it)| it.width() != Some(0));
    let (starts, characters): (Vec<usize>, Vec<char>) = visible.unzip();
    let words = characters.split(|it| !narrow(*it).is_ascii_alphabetic() && !it.is_numeric());
    let shapes = words.flat_map(|word| {
        // The end of a UUID, ring positions and digests can have many digits in a row.
        let is_hash = (word.len() == 12 || word.len().is_multiple_of(16))
            && word.iter().all(char::is_ascii_hexdigit);
        let shape = move |it: &char| {
            if it.is_numeric() && !is_hash {
                '0'
            } else {
                'A'
            }
        };
        word.iter().map(shape).chain(['-'])
    });
    let shape: String = shapes.collect();
    let byte_at = |index: usize| starts.get(index).copied().unwrap_or(text.len());
    let found = IDS.iter().filter_map(|id| {
        let start = shape.find(id)?;
        Some(byte_at(start)..byte_at(start + id.trim_end_matches('-').len()))
    });
    // Case numbers often have the shape of Taiwan's older resident numbers, so these count only with their check digit.
    let residents = shape.match_indices("AA00000000-");
    let residents = residents.map(|(start, id)| byte_at(start)..byte_at(start + id.len() - 1));
    let is_valid = |id: &Range<usize>| {
        let number = national_id::normalize(&text[id.clone()]);
        national_id::read(IdScheme::TwNid, &number, 0).is_ok_and(|it| it.check_digit_fits)
    };
    let found = found.chain(residents.filter(is_valid));
    found.min_by_key(|id| id.start)
}

/// White space, control characters, and the marks without a width that come along when a text is copied.
pub(crate) fn is_invisible(character: char) -> bool {
    let is_mark = matches!(
        character,
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}'
    );
    is_mark || character.is_whitespace() || character.is_control() || sets_direction(character)
}

/// Control characters, and Unicode's separators of lines and paragraphs.
fn breaks_line(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}' | '\u{2029}')
}

/// Unicode's embeddings, overrides and isolates.
fn sets_direction(character: char) -> bool {
    matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use serde_json::Value;

    use super::*;

    #[test]
    fn the_shared_vectors_hold() {
        let vectors: Value = serde_json::from_str(include_str!("../vectors/text.json")).unwrap();
        let bytes_max = vectors["bytes_max"].as_u64().unwrap() as usize;
        for case in vectors["cases"].as_array().unwrap() {
            let checked = required_line(case["typed"].as_str().unwrap(), bytes_max);
            let (stored, fault) = match checked {
                Ok(stored) => (Some(stored), None),
                Err(TextFault::Blank) => (None, Some("blank")),
                Err(TextFault::TooLong(_)) => (None, Some("too-long")),
                Err(TextFault::Control) => (None, Some("control")),
                Err(TextFault::Direction) => (None, Some("direction")),
                Err(TextFault::NationalId) => (None, Some("national-id")),
            };
            assert_eq!(stored.as_deref(), case["stored"].as_str(), "{case}");
            assert_eq!(fault, case["fault"].as_str(), "{case}");
        }
    }

    #[test]
    fn a_line_that_is_not_required_may_be_empty() {
        assert_eq!(line("", 10), Ok(String::new()));
    }
}
