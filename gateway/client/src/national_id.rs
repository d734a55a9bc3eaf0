//! A national ID on its way to a gateway, and whether it has the shape of one.
//!
//! The shape is what a terminal can check without a gateway, so that no slip is written for a mistyped number. The
//! gateway checks again, and its result counts. Invariant: neither `Debug` nor an error shows any part of the number.

use std::fmt;

use jiff::{Timestamp, civil::Date, tz::Offset};
use quorate_proto::{
    id_scheme::{IdScheme, VOUCHER_CHARACTERS},
    v1,
};
use zeroize::Zeroizing;

/// Korea's clock, hours ahead of UTC.
const KOREA_UTC_OFFSET_HOURS: i8 = 9;

/// A national ID. Cannot be printed; wiped when dropped.
#[derive(Clone)]
pub struct NationalId {
    scheme: String,
    number: Zeroizing<String>,
}

/// What is wrong with the shape of an ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdShapeError {
    /// Too short or too long.
    #[error("the number has {digits} digits, with or without a hyphen after the sixth")]
    Length {
        /// How many it must have.
        digits: usize,
    },
    /// Something other than digits.
    #[error("the number may hold digits only, and a hyphen after the sixth")]
    Character,
    /// The calendar has no such day.
    #[error("the first seven digits name an impossible date of birth")]
    ImpossibleDate,
    /// The date of birth is in the future.
    #[error("the first seven digits name a date of birth in the future")]
    FutureDate,
    /// A voucher of another length, or with other characters.
    #[error(
        "a voucher has {} letters and digits, with or without hyphens",
        VOUCHER_CHARACTERS
    )]
    Voucher,
    /// The number is empty.
    #[error("a number is needed")]
    Empty,
}

impl NationalId {
    /// The scheme of Korean resident registration numbers.
    pub const KR_RRN: &'static str = "KR-RRN";

    /// A number as written on the card.
    #[must_use]
    pub fn new(scheme: impl Into<String>, number: impl Into<String>) -> Self {
        Self {
            scheme: scheme.into(),
            number: Zeroizing::new(number.into()),
        }
    }

    pub(crate) fn scheme(&self) -> &str {
        &self.scheme
    }

    /// The number in the clear; stays in this crate.
    pub(crate) fn number(&self) -> &str {
        &self.number
    }

    /// The ID as part of a request that is about to be sent.
    #[must_use]
    pub fn to_message(&self) -> v1::CitizenId {
        v1::CitizenId {
            scheme: self.scheme.clone(),
            number: String::clone(&self.number),
        }
    }

    /// Checks the shape at this instant (Unix milliseconds). A scheme that is not known here passes with any number
    /// that is not empty.
    ///
    /// ```
    /// use quorate_client::{IdShapeError, NationalId};
    /// use quorate_link::Env;
    ///
    /// let now_ms = Env::system().unix_ms();
    /// let shape = |number| NationalId::new(NationalId::KR_RRN, number).check_shape(now_ms);
    /// assert_eq!(shape("850504-1200000"), Ok(()));
    /// assert_eq!(shape("850504120000"), Err(IdShapeError::Length { digits: 13 }));
    /// assert_eq!(shape("850230-1200000"), Err(IdShapeError::ImpossibleDate));
    /// ```
    ///
    /// # Errors
    /// See [`IdShapeError`].
    pub fn check_shape(&self, now_ms: i64) -> Result<(), IdShapeError> {
        let number = self.number().as_bytes();
        if number.is_empty() {
            return Err(IdShapeError::Empty);
        }
        match self.scheme() {
            Self::KR_RRN => korean(number, now_ms),
            scheme if scheme == IdScheme::Voucher.name() => voucher(number),
            _ => Ok(()),
        }
    }
}

impl fmt::Debug for NationalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NationalId")
            .field("scheme", &self.scheme)
            .finish_non_exhaustive()
    }
}

fn voucher(number: &[u8]) -> Result<(), IdShapeError> {
    let characters = || number.iter().filter(|byte| **byte != b'-');
    let fits =
        characters().all(u8::is_ascii_alphanumeric) && characters().count() == VOUCHER_CHARACTERS;
    fits.then_some(()).ok_or(IdShapeError::Voucher)
}

fn korean(number: &[u8], now_ms: i64) -> Result<(), IdShapeError> {
    const DIGITS: usize = 13;
    let digit = |at: usize| {
        let byte = match number.len() {
            DIGITS => number.get(at),
            _ => number.get(if at < 6 { at } else { at + 1 }),
        };
        byte.filter(|byte| byte.is_ascii_digit())
            .map(|byte| i16::from(byte - b'0'))
            .ok_or(IdShapeError::Character)
    };
    match number.len() {
        DIGITS => {}
        14 if number[6] == b'-' => {}
        14 => return Err(IdShapeError::Character),
        _ => return Err(IdShapeError::Length { digits: DIGITS }),
    }
    for at in 0..DIGITS {
        digit(at)?;
    }
    let pair = |at: usize| Ok::<i16, IdShapeError>(digit(at)? * 10 + digit(at + 1)?);
    let century = match digit(6)? {
        9 | 0 => 1800,
        1 | 2 | 5 | 6 => 1900,
        _ => 2000,
    };
    let birth = Date::new(century + pair(0)?, pair(2)? as i8, pair(4)? as i8)
        .map_err(|_| IdShapeError::ImpossibleDate)?;
    let now = Timestamp::from_millisecond(now_ms).unwrap_or(Timestamp::UNIX_EPOCH);
    let today = Offset::constant(KOREA_UTC_OFFSET_HOURS).to_datetime(now);
    match birth > today.date() {
        true => Err(IdShapeError::FutureDate),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2020-03-15 12:00 in Korea.
    const NOW: i64 = 1_584_241_200_000;

    #[test]
    fn a_national_id_is_not_printed() {
        let id = NationalId::new(NationalId::KR_RRN, "900101-1234568");
        let printed = format!("{id:?} {:?}", id.to_message());
        assert!(printed.contains("KR-RRN") && !printed.contains("900101"));
    }

    #[test]
    fn shapes_pass_or_are_named() {
        use IdShapeError as E;
        let cases = [
            ("900101-1234568", Ok(())),
            ("9001011234568", Ok(())),
            ("900101-1234567", Ok(())),
            ("200315-3000000", Ok(())),
            ("000229-3000000", Ok(())),
            ("", Err(E::Empty)),
            ("900101-123456", Err(E::Character)),
            ("90010112345", Err(E::Length { digits: 13 })),
            ("9001011-234568", Err(E::Character)),
            ("900101-12345x8", Err(E::Character)),
            ("901301-1234568", Err(E::ImpossibleDate)),
            ("000229-1000000", Err(E::ImpossibleDate)),
            ("200316-3000000", Err(E::FutureDate)),
        ];
        for (number, expected) in cases {
            let id = NationalId::new(NationalId::KR_RRN, number);
            assert_eq!(id.check_shape(NOW), expected, "{number}");
        }
        for (number, expected) in [
            ("01234-56789-ABCDE-FGHJK", Ok(())),
            ("0123456789abcdefghjk", Ok(())),
            ("01234-56789-ABCDE-FGHJ", Err(E::Voucher)),
            ("01234-56789-ABCDE-FGH/K", Err(E::Voucher)),
        ] {
            let id = NationalId::new("VOUCHER", number);
            assert_eq!(id.check_shape(NOW), expected, "{number}");
        }
        let other = NationalId::new("TW-NID", "A1");
        assert_eq!(other.check_shape(NOW), Ok(()));
    }
}
