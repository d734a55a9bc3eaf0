//! The Korean resident registration number: six digits for the date of birth, and seven more. The seventh digit encodes the
//! century, and is 5 to 8 for foreign residents; every value is valid.

use jiff::{Timestamp, civil::Date, tz::Offset};
use zeroize::Zeroizing;

use super::{IdFault, Reading};
use crate::sale::Claims;

/// Digits of a Korean number.
pub const DIGITS: usize = 13;

/// Weights of the first twelve digits in the check sum.
const WEIGHTS: [u32; DIGITS - 1] = [2, 3, 4, 5, 6, 7, 8, 9, 2, 3, 4, 5];

/// Numbers that were issued from this day on end in random digits.
const NO_CHECK_DIGIT_FROM: Date = Date::constant(2020, 10, 1);

/// Korea's clock, without daylight saving since 1988.
const KOREA: Offset = Offset::constant(9);

pub(super) fn read(number: &[u8], now_ms: i64) -> Result<Reading, IdFault> {
    let digits = digits(number)?;
    let birth = birth_date(&digits)?;
    let now = Timestamp::from_millisecond(now_ms).unwrap_or(Timestamp::UNIX_EPOCH);
    if birth > KOREA.to_datetime(now).date() {
        return Err(IdFault::FutureDate);
    }
    Ok(Reading {
        claims: Claims {
            birth_year: Some(birth.year().unsigned_abs()),
            id_digit: Some(digits[DIGITS - 1]),
        },
        check_digit_fits: birth >= NO_CHECK_DIGIT_FROM || has_check_digit(&digits),
    })
}

/// The thirteenth digit of a citizen's number, from the first twelve. Digits are numbers 0 to 9.
#[must_use]
pub fn check_digit(digits: &[u8; DIGITS]) -> u8 {
    let weighted = digits.iter().zip(WEIGHTS);
    let sum: u32 = weighted
        .map(|(digit, weight)| u32::from(*digit) * weight)
        .sum();
    ((11 - sum % 11) % 10) as u8
}

/// Public validators add 2 for foreign residents. No official text confirms that, so both digits count.
fn has_check_digit(digits: &[u8; DIGITS]) -> bool {
    let (last, of_citizen) = (digits[DIGITS - 1], check_digit(digits));
    last == of_citizen || (matches!(digits[6], 5..=8) && last == (of_citizen + 2) % 10)
}

/// The digits as numbers 0 to 9.
fn digits(number: &[u8]) -> Result<Zeroizing<[u8; DIGITS]>, IdFault> {
    if !number.iter().all(u8::is_ascii_digit) {
        return Err(IdFault::KoreanCharacter);
    }
    if number.len() != DIGITS {
        return Err(IdFault::KoreanLength);
    }
    Ok(Zeroizing::new(std::array::from_fn(|at| number[at] - b'0')))
}

/// The century comes from the seventh digit, never from the year's two.
fn birth_date(digits: &[u8; DIGITS]) -> Result<Date, IdFault> {
    let century = match digits[6] {
        9 | 0 => 1800,
        1 | 2 | 5 | 6 => 1900,
        _ => 2000,
    };
    let pair = |at: usize| (digits[at] * 10 + digits[at + 1]) as i8;
    Date::new(century + i16::from(pair(0)), pair(2), pair(4)).map_err(|_| IdFault::ImpossibleDate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_check_digit_follows_the_published_formula() {
        // Calculated by hand: 2·9+3·0+4·0+5·1+6·0+7·1+8·1+9·2+2·3+3·4+4·5+5·6 = 124; (11 - 124 % 11) % 10 = 8.
        let digits = [9, 0, 0, 1, 0, 1, 1, 2, 3, 4, 5, 6, 0];
        assert_eq!(check_digit(&digits), 8);
    }
}
