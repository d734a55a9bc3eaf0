//! Synthetic Korean resident registration numbers: well formed, with a valid check digit.
//!
//! Six digits for the birthday without its century, a hyphen, one for sex, century and nationality, five
//! more, and the check digit.

use std::fmt;

use jiff::civil::Date;

/// Five-digit serials.
pub const SERIALS: u32 = 100_000;

/// Part of the seventh digit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Sex {
    /// An odd digit.
    Male = 0,
    /// An even digit.
    Female = 1,
}

/// A number that is valid by construction: its 13 digits.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Rrn(u64);

impl Rrn {
    /// The number with these parts.
    ///
    /// # Panics
    /// The year of birth is not in 1900–2099, or `serial` is not below [`SERIALS`].
    pub fn new(birthday: Date, sex: Sex, foreigner: bool, serial: u32) -> Self {
        assert!(
            (1900..2100).contains(&birthday.year()),
            "a birthday lies in 1900–2099: {birthday}"
        );
        assert!(serial < SERIALS, "a serial is below {SERIALS}: {serial}");
        let first_of_century = match (birthday.year() < 2000, foreigner) {
            (true, false) => 1,
            (false, false) => 3,
            (true, true) => 5,
            (false, true) => 7,
        };
        let s = first_of_century + sex as u64;
        let year = u64::from(birthday.year().unsigned_abs() % 100);
        let month = u64::from(birthday.month().unsigned_abs());
        let day = u64::from(birthday.day().unsigned_abs());
        let birthday = (year * 100 + month) * 100 + day;
        let digits = (birthday * 10 + s) * u64::from(SERIALS) + u64::from(serial);
        Self(digits * 10 + check_digit(digits))
    }

    /// As on the card.
    pub fn to_text(self) -> String {
        format!("{:06}-{:07}", self.0 / 10_000_000, self.0 % 10_000_000)
    }
}

/// Never prints the number.
impl fmt::Debug for Rrn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Rrn")
    }
}

/// (11 − Σ mod 11) mod 10 over the first twelve digits, with the weights 2 to 9 and 2 to 5.
fn check_digit(digits: u64) -> u64 {
    let digit = |place: u32| digits / 10_u64.pow(11 - place) % 10;
    let sum: u64 = (0..12)
        .map(|place| digit(place) * u64::from(place % 8 + 2))
        .sum();
    (11 - sum % 11) % 10
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::*;

    #[test]
    fn the_check_digit_is_that_of_the_published_rule() {
        // Σ of 9·2+0·3+0·4+1·5+0·6+1·7+1·8+2·9+3·2+4·3+5·4+6·5 = 124; 11 − 124 mod 11 = 8.
        let number = Rrn::new(date(1990, 1, 1), Sex::Male, false, 23_456);
        assert_eq!(number.to_text(), "900101-1234568");
    }

    #[test]
    fn the_seventh_digit_tells_century_sex_and_nationality() {
        let digit = |year, sex, foreigner| {
            let text = Rrn::new(date(year, 2, 28), sex, foreigner, 0).to_text();
            text.as_bytes()[7] - b'0'
        };
        assert_eq!(digit(1999, Sex::Male, false), 1);
        assert_eq!(digit(1999, Sex::Female, false), 2);
        assert_eq!(digit(2000, Sex::Male, false), 3);
        assert_eq!(digit(2000, Sex::Female, false), 4);
        assert_eq!(digit(1999, Sex::Male, true), 5);
        assert_eq!(digit(1999, Sex::Female, true), 6);
        assert_eq!(digit(2000, Sex::Male, true), 7);
        assert_eq!(digit(2000, Sex::Female, true), 8);
    }

    #[test]
    fn numbers_are_padded() {
        let text = Rrn::new(date(2001, 2, 3), Sex::Male, false, 7).to_text();
        assert!(text.starts_with("010203-300007"), "{text}");
        assert_eq!(text.len(), 14);
    }

    #[test]
    fn a_number_is_not_printed() {
        let number = Rrn::new(date(1990, 1, 1), Sex::Male, false, 1);
        assert_eq!(format!("{number:?}"), "Rrn");
    }
}
