//! How the number of a national ID is read, by gateways, terminals and readers of files alike.
//!
//! `docs/terminals/ids.md` says the same for other languages, and `vectors/ids.json` has their test cases. Invariant: no error
//! repeats any part of a number.

mod korea;
mod taiwan;

use thiserror::Error;
use zeroize::Zeroizing;

use crate::{
    id_scheme::{IdScheme, VOUCHER_CHARACTERS},
    sale::Claims,
    text,
};

pub use korea::{DIGITS as KOREAN_DIGITS, check_digit as korean_check_digit};
pub use taiwan::LENGTH as TAIWANESE_CHARACTERS;

/// What a well-formed number says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    /// What rules may use.
    pub claims: Claims,
    /// False if the number has a check digit and it is wrong. That is a reason to read the card again, not to refuse the sale:
    /// adults who got a Korean number since October 2020 have no check digit, and their numbers look like older ones.
    pub check_digit_fits: bool,
}

/// What is wrong with a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum IdFault {
    /// A Korean number has too few or too many digits.
    #[error("the number must have 13 digits")]
    KoreanLength,
    /// A Korean number has something other than digits.
    #[error("the number may hold only digits, spaces and hyphens")]
    KoreanCharacter,
    /// There is no such date.
    #[error("the number's first seven digits name an impossible date of birth")]
    ImpossibleDate,
    /// The date of birth is later than today in Korea.
    #[error("the number's first seven digits name a date of birth in the future")]
    FutureDate,
    /// Not the shape of a Taiwanese number.
    #[error(
        "the number must be one letter and nine digits, or, for a resident, two letters and eight digits"
    )]
    TaiwaneseShape,
    /// Not the shape of a voucher.
    #[error("a voucher has 20 letters and digits")]
    VoucherShape,
    /// It matches no shape of a scheme that the program defines.
    #[error("the number does not have the form of this kind of ID")]
    Shape,
    /// It fails a check of such a scheme.
    #[error(
        "the number's check digit does not match: compare it with the document, and enter it again"
    )]
    CheckDigit,
}

/// A number as it was typed, pasted or scanned, in the form that is read: [`text::narrow`], in upper case, and without dashes,
/// white space and other characters that cannot be seen. Anything else stays, and makes the number invalid.
#[must_use]
pub fn normalize(typed: &str) -> Zeroizing<String> {
    // A string that grows would leave a copy in memory.
    let mut number = Zeroizing::new(String::with_capacity(typed.len()));
    let characters = typed.chars().map(text::narrow);
    let kept = characters.filter(|it| !is_dash(*it) && !text::is_invisible(*it));
    for character in kept {
        number.push(character.to_ascii_uppercase());
    }
    number
}

/// Reads a number that was [normalized](normalize), at an instant in Unix milliseconds. Only a gateway can tell whether a voucher
/// was issued.
///
/// # Errors
/// See [`IdFault`].
pub fn read(scheme: IdScheme, number: &str, now_ms: i64) -> Result<Reading, IdFault> {
    match scheme {
        IdScheme::KrRrn => korea::read(number.as_bytes(), now_ms),
        IdScheme::TwNid => taiwan::read(number.as_bytes()),
        IdScheme::Voucher => voucher(number.as_bytes()),
        // Only its definition can read it.
        IdScheme::Defined => Err(IdFault::Shape),
    }
}

fn voucher(number: &[u8]) -> Result<Reading, IdFault> {
    if number.len() != VOUCHER_CHARACTERS || !number.iter().all(u8::is_ascii_alphanumeric) {
        return Err(IdFault::VoucherShape);
    }
    Ok(Reading {
        claims: Claims::default(),
        check_digit_fits: true,
    })
}

/// Hyphens, dashes, minus signs, and what Japanese and Korean keyboards give for them.
fn is_dash(character: char) -> bool {
    matches!(
        character,
        '-' | '\u{2010}'
            ..='\u{2015}' | '\u{2212}' | '\u{30fc}' | '\u{3161}' | '\u{fe58}' | '\u{fe63}'
    )
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn the_shared_vectors_hold() {
        let vectors: Value = serde_json::from_str(include_str!("../vectors/ids.json")).unwrap();
        for case in vectors["cases"].as_array().unwrap() {
            let text = |key: &str| case[key].as_str().unwrap();
            let now = case.get("now").unwrap_or(&vectors["now"]).as_str().unwrap();
            let now_ms = now.parse::<jiff::Timestamp>().unwrap().as_millisecond();
            let number = normalize(text("typed"));
            assert_eq!(*number, text("normalized"), "{case}");
            let result = match read(text("scheme").parse().unwrap(), &number, now_ms) {
                Ok(reading) => json!({
                    "birth_year": reading.claims.birth_year,
                    "id_digit": reading.claims.id_digit,
                    "check_digit_fits": reading.check_digit_fits,
                }),
                Err(IdFault::ImpossibleDate) => json!({ "fault": "impossible-date" }),
                Err(IdFault::FutureDate) => json!({ "fault": "future-date" }),
                Err(_) => json!({ "fault": "shape" }),
            };
            assert_eq!(result, case["result"], "{case}");
        }
    }
}
