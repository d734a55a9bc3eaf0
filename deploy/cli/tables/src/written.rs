//! Texts, dates and times outside tables, read as they are in tables: for options and configuration files.

use encoding_rs::{EUC_KR, UTF_8};
use jiff::civil::{Date, Time};

use crate::{dates, table::guess_encoding};

pub use crate::dates::NO_SUCH_DAY;

/// The text of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Text {
    /// Without a byte order mark.
    pub text: String,
    /// Whether it was read in the Korean code page 949. That is a guess: the bytes of other code pages may fit it too.
    pub is_code_page: bool,
}

/// Decodes UTF-8, UTF-16 with a byte order mark, or code page 949.
///
/// # Errors
/// The first line, from 1, with bytes that are no text.
pub fn text(bytes: &[u8]) -> Result<Text, usize> {
    // With a hint at Korea, the detector would take the accents of damaged UTF-8 for Korean letters.
    let guessed = guess_encoding(bytes, None).expect("memory can be read");
    // A byte order mark outranks this choice. Any other code page is damaged UTF-8, so that its line is named.
    let encoding = guessed
        .filter(|guessed| *guessed == EUC_KR)
        .unwrap_or(UTF_8);
    let (text, encoding, _) = encoding.decode(bytes);
    // UTF-16 without a byte order mark is read with zeros between its letters.
    if let Some((readable, _)) = text.split_once([char::REPLACEMENT_CHARACTER, '\0']) {
        return Err(1 + readable.matches('\n').count());
    }
    Ok(Text {
        text: text.into_owned(),
        is_code_page: encoding == EUC_KR,
    })
}

/// Reads `2020-03-11`, `2020. 3. 11.`, `2020년 3월 11일` and other forms that can mean only one day.
///
/// # Errors
/// What is wrong with the text, such as [`NO_SUCH_DAY`].
pub fn date(text: &str) -> Result<Date, &'static str> {
    dates::date(text)
}

/// Reads `15:05`, `3:05 PM`, `오후 3:05` and similar forms.
#[must_use]
pub fn time(text: &str) -> Option<Time> {
    dates::time(text).ok()
}
