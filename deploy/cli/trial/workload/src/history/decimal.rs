//! Exact quantities.

use std::{fmt, str::FromStr};

use serde_with::{DeserializeFromStr, SerializeDisplay};

const MILLION: u64 = 1_000_000;

/// A number with up to six decimals, in millionths. A history has it as text, such as `"12.5"`.
#[derive(
    Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, SerializeDisplay, DeserializeFromStr,
)]
pub struct Decimal(pub u64);

impl Decimal {
    /// Nothing.
    pub const ZERO: Self = Self(0);

    /// One unit.
    pub const ONE: Self = Self(MILLION);

    /// So many whole units.
    #[must_use]
    pub const fn whole(units: u32) -> Self {
        Self(units as u64 * MILLION)
    }

    /// Whether it is 0.
    #[must_use]
    pub const fn is_zero(&self) -> bool {
        self.0 == 0
    }

    /// The product of the two, in millionths of millionths.
    #[must_use]
    pub fn times(self, factor: Self) -> u128 {
        u128::from(self.0) * u128::from(factor.0)
    }

    /// This many millionths, or the most that fit.
    #[must_use]
    pub fn saturating(millionths: u128) -> Self {
        Self(u64::try_from(millionths).unwrap_or(u64::MAX))
    }
}

impl FromStr for Decimal {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (whole, part) = text.split_once('.').unwrap_or((text, "0"));
        let has_digits = |text: &str, most| {
            (1..=most).contains(&text.len()) && text.bytes().all(|it| it.is_ascii_digit())
        };
        if !has_digits(whole, 10) || !has_digits(part, 6) {
            return Err(
                "expected a number with at most 10 digits and 6 decimals, such as \"12.5\"",
            );
        }
        let digits = whole.bytes().chain(part.bytes());
        let number = digits.fold(0, |number, digit| 10 * number + u64::from(digit - b'0'));
        Ok(Self(number * 10_u64.pow(6 - part.len() as u32)))
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("{}.{:06}", self.0 / MILLION, self.0 % MILLION);
        f.write_str(text.trim_end_matches('0').trim_end_matches('.'))
    }
}

impl fmt::Debug for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
