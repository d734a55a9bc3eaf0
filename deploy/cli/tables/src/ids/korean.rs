//! Korean resident registration numbers as spreadsheet programs save them.
//!
//! Invariant: no error repeats any part of an ID.

use quorate_client::NationalId;
use quorate_proto::national_id::{KOREAN_DIGITS as DIGITS, korean_check_digit};
use zeroize::Zeroizing;

use crate::counts;

const DIGITS_LOST: &str = "the number has lost digits: format the column as text and type the number again, with its hyphen";

/// The number as it was typed: without the format of a text or number, and with the zeros at the beginning, which
/// a spreadsheet program removes from a number without a hyphen.
pub(super) fn number(
    scheme: &str,
    saved: &str,
    now_ms: i64,
) -> Result<Zeroizing<String>, &'static str> {
    let text = Zeroizing::new(counts::unformatted(saved));
    if scheme != NationalId::KR_RRN {
        return Ok(text);
    }
    if text.contains('*') {
        return Err("the number is masked: type all its digits");
    }
    let is_short = (10..DIGITS).contains(&text.len());
    // Such as `8001221230000`: the rounded number, written out.
    let is_rounded = text.len() == DIGITS && text.ends_with("0000");
    if !(is_short || is_rounded) || !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Ok(text);
    }
    // One in ten rounded numbers has a check digit that fits, so the check digit does not excuse this many zeros.
    if text.ends_with("000000") {
        return Err(DIGITS_LOST);
    }
    let padded = Zeroizing::new(format!("{:0>DIGITS$}", *text));
    let has_shape = NationalId::new(scheme, padded.as_str()).check_shape(now_ms);
    // One in five numbers with a forgotten digit gets the shape of another person's.
    match has_shape.is_ok() && has_check_digit(&padded) {
        true => Ok(padded),
        false => Err(DIGITS_LOST),
    }
}

fn has_check_digit(number: &str) -> bool {
    let mut digits = Zeroizing::new([0_u8; DIGITS]);
    for (digit, byte) in digits.iter_mut().zip(number.bytes()) {
        *digit = byte - b'0';
    }
    digits[DIGITS - 1] == korean_check_digit(&digits)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2020-03-15 12:00 in Korea.
    const NOW: i64 = 1_584_241_200_000;

    fn read(saved: &str) -> Result<String, &'static str> {
        number(NationalId::KR_RRN, saved, NOW).map(|number| number.to_string())
    }

    #[test]
    fn lost_zeros_are_restored() {
        for typed in ["0102031970011", "0506073123456", "0001013123451"] {
            let saved = typed.trim_start_matches('0');
            assert_eq!(read(saved).as_deref(), Ok(typed));
        }
    }

    #[test]
    fn digits_that_cannot_be_restored_are_reported() {
        // The first lacks its last digit; with a zero in front, it would name somebody born in 1907.
        for saved in [
            "710101123456",
            "900101123456",
            "8001220000000",
            "8505042000000",
            "8505041990000",
        ] {
            assert_eq!(read(saved), Err(DIGITS_LOST), "{saved}");
        }
    }

    #[test]
    fn marks_of_a_text_are_removed() {
        for saved in ["800123-1234567", "'800123-1234567"] {
            assert_eq!(read(saved).as_deref(), Ok("800123-1234567"));
        }
    }

    #[test]
    fn numbers_of_other_schemes_stay() {
        let voucher = number("VOUCHER", "1234567890", NOW);
        assert_eq!(voucher.as_deref().map(String::as_str), Ok("1234567890"));
    }
}
