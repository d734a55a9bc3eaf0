//! Texts, dates and times outside tables, read as they are in tables: for options and configuration files.

use encoding_rs::EUC_KR;
use jiff::civil::{Date, Time};

use crate::{dates, table::encoding_of};

pub use crate::dates::NO_SUCH_DAY;

/// The text of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Text {
    /// Without a byte order mark.
    pub text: String,
    /// Whether it was read in the Korean code page 949. That is a guess: the bytes of other code pages may fit it too.
    pub is_code_page: bool,
}

/// Decodes UTF-8, UTF-16 or code page 949.
///
/// # Errors
/// The first line, from 1, with bytes that are no text.
pub fn text(bytes: &[u8]) -> Result<Text, usize> {
    let (text, encoding, is_damaged) = encoding_of(bytes).decode(bytes);
    if is_damaged {
        let readable = text.split(char::REPLACEMENT_CHARACTER).next();
        return Err(1 + readable.unwrap_or_default().matches('\n').count());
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
