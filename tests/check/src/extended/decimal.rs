//! Exact quantities.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

const MILLION: u64 = 1_000_000;

/// A number with up to six decimals, in millionths. A history has it as text, such as `"12.5"`.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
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
    pub(super) fn times(self, factor: Self) -> u128 {
        u128::from(self.0) * u128::from(factor.0)
    }

    /// This many millionths, or the most that fit.
    pub(super) fn saturating(millionths: u128) -> Self {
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
        let millionths = format!("{whole}{part:0<6}").parse().ok();
        let millionths = millionths.filter(|_| has_digits(whole, 10) && has_digits(part, 6));
        millionths
            .map(Self)
            .ok_or("expected a number with at most 10 digits and 6 decimals, such as \"12.5\"")
    }
}

impl TryFrom<String> for Decimal {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

impl From<Decimal> for String {
    fn from(number: Decimal) -> Self {
        number.to_string()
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
