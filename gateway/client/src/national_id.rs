//! A national ID on its way to a gateway, and whether it has the shape of one.
//!
//! The shape is what a terminal can check without a gateway, so that no slip is written for a mistyped number. The
//! gateway checks again, and its result counts. Invariant: neither `Debug` nor an error shows any part of the number.

use quorate_proto::{
    card,
    id_scheme::{IdScheme, VOUCHER_CHARACTERS},
    national_id::{self, IdFault, Reading},
    v1,
};
use zeroize::Zeroizing;

/// A national ID. Cannot be printed; wiped when dropped.
#[derive(Clone, derive_more::Debug)]
#[debug("NationalId {{ scheme: {scheme:?}, .. }}")]
pub struct NationalId {
    scheme: String,
    number: Zeroizing<String>,
    is_confirmed: bool,
}

/// What is wrong with the shape of an ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdShapeError {
    /// Too short or too long.
    #[error("the number must have {digits} characters, not counting spaces and hyphens")]
    Length {
        /// How many it must have.
        digits: usize,
    },
    /// A letter in place of a digit, or the like.
    #[error("the number has a character that does not belong there")]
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

    /// The scheme of the text of a card's QR code.
    pub const CARD: &'static str = card::SCHEME;

    /// A number as it was typed or scanned. It is [normalized](national_id::normalize) if its scheme is known here.
    #[must_use]
    pub fn new(scheme: impl Into<String>, number: impl Into<String>) -> Self {
        let (scheme, typed) = (scheme.into(), Zeroizing::new(number.into()));
        let is_known = scheme == Self::CARD || scheme.parse::<IdScheme>().is_ok();
        let number = if is_known {
            national_id::normalize(&typed)
        } else {
            typed
        };
        Self {
            scheme,
            number,
            is_confirmed: false,
        }
    }

    /// The same ID, after the clerk has compared it with the document; see [`NationalId::needs_confirmation`].
    #[must_use]
    pub fn confirmed(self) -> Self {
        Self {
            is_confirmed: true,
            ..self
        }
    }

    /// Whether nothing is sold to it until it is [confirmed](NationalId::confirmed). That is so for a Korean number whose check digit
    /// does not match: a mistyped number would get a ration of its own, but numbers issued since October 2020 have no check digit.
    #[must_use]
    pub fn needs_confirmation(&self) -> bool {
        self.scheme == Self::KR_RRN && self.is_mistyped()
    }

    /// Whether the check digit of a built-in scheme does not match, and no confirmation excuses that.
    #[must_use]
    pub fn is_mistyped(&self) -> bool {
        // The year 2100, when every date of birth is past: a wrong clock must not turn this check off.
        const LATEST_MS: i64 = 4_102_444_800_000;
        let is_excused = self.is_confirmed && self.scheme == Self::KR_RRN;
        !is_excused && matches!(self.read(LATEST_MS), Ok(Some(it)) if !it.check_digit_fits)
    }

    /// The name of its scheme.
    #[must_use]
    pub fn scheme(&self) -> &str {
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
        self.read(now_ms).map(drop)
    }

    /// What the number says at this instant (Unix milliseconds): the year of birth, the last digit, and whether the check digit
    /// fits. `None`: the scheme is not known here.
    ///
    /// # Errors
    /// See [`IdShapeError`].
    pub fn read(&self, now_ms: i64) -> Result<Option<Reading>, IdShapeError> {
        if self.number.is_empty() {
            return Err(IdShapeError::Empty);
        }
        let Ok(scheme) = self.scheme.parse() else {
            return Ok(None);
        };
        let reading = national_id::read(scheme, &self.number, now_ms);
        reading.map(Some).map_err(|fault| match fault {
            IdFault::KoreanLength => IdShapeError::Length {
                digits: national_id::KOREAN_DIGITS,
            },
            IdFault::TaiwaneseShape if self.number.len() != national_id::TAIWANESE_CHARACTERS => {
                IdShapeError::Length {
                    digits: national_id::TAIWANESE_CHARACTERS,
                }
            }
            IdFault::KoreanCharacter
            | IdFault::TaiwaneseShape
            | IdFault::Shape
            | IdFault::CheckDigit => IdShapeError::Character,
            IdFault::ImpossibleDate => IdShapeError::ImpossibleDate,
            IdFault::FutureDate => IdShapeError::FutureDate,
            IdFault::VoucherShape => IdShapeError::Voucher,
        })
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
    fn only_a_korean_number_can_be_confirmed_despite_its_check_digit() {
        // Whether it needs a confirmation, and whether it is refused without and with one.
        for (scheme, number, expected) in [
            ("KR-RRN", "900101-1234568", [false, false, false]),
            ("KR-RRN", "900101-1234567", [true, true, false]),
            ("KR-RRN", "210101-3234567", [false, false, false]),
            ("TW-NID", "A123456789", [false, false, false]),
            ("TW-NID", "A123456780", [false, true, true]),
        ] {
            let id = NationalId::new(scheme, number);
            let (needs, before) = (id.needs_confirmation(), id.is_mistyped());
            let after = id.confirmed().is_mistyped();
            assert_eq!([needs, before, after], expected, "{number}");
        }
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
            ("900101-123456", Err(E::Length { digits: 13 })),
            ("90010112345", Err(E::Length { digits: 13 })),
            ("900101 – 1234568\r", Ok(())),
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
        let short = NationalId::new("TW-NID", "A1").check_shape(NOW);
        assert_eq!(short, Err(E::Length { digits: 10 }));
        let other = NationalId::new("JP-MYNUMBER", "A1");
        assert_eq!(other.check_shape(NOW), Ok(()));
    }
}
