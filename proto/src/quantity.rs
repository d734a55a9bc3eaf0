//! Exact decimal numbers. Nothing here uses floating point.
//!
//! | what | is held as |
//! |---|---|
//! | a quantity of a product | whole steps: with two [`Decimals`], 1.5 kg is 150 |
//! | an amount of a limit, a weight | an [`Amount`], in millionths |
//! | what lines count towards an amount | [`Counted`], in millionths of millionths |

use std::str::FromStr;

use derive_more::Display;
use minicbor::{Decode, Decoder, Encode, decode};
use thiserror::Error;

use crate::limits;

const MILLION: u64 = 1_000_000;

/// A number that is not negative, with at most 6 decimals.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, Display,
)]
#[cbor(transparent)]
// Without zeros at the end: "12", "12.5".
#[display("{}", decimal_text((*_0).into(), 6))]
pub struct Amount(#[n(0)] u64);

/// Digits after the point that the quantities of a product have: 0 to 3.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode)]
#[cbor(transparent)]
pub struct Decimals(#[n(0)] u8);

/// A quantity times a weight, or a sum of those.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Counted(u128);

/// Why a text is not a quantity. The message follows the name of the field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum QuantityError {
    /// It has something other than digits and one point between them.
    #[error("must be a number such as 12 or 12.5, with a point before the decimals")]
    Syntax,
    /// It has decimals, and may have none.
    #[error("must be a whole number")]
    NotWhole,
    /// It has more decimals than this.
    #[error("must not have more than {} decimal{}", .0, if *.0 == 1 { "" } else { "s" })]
    Decimals(u8),
    /// It is above the largest quantity.
    #[error("must not be above 1,000,000")]
    TooLarge,
}

impl Amount {
    /// Nothing.
    pub const ZERO: Self = Self(0);

    /// One unit.
    pub const ONE: Self = Self(MILLION);

    /// So many whole units.
    #[must_use]
    pub const fn whole(units: u32) -> Self {
        Self(units as u64 * MILLION)
    }

    /// Its whole units, rounded down.
    #[must_use]
    pub fn whole_down(self) -> u32 {
        u32::try_from(self.0 / MILLION).unwrap_or(u32::MAX)
    }

    /// Its whole units, rounded up.
    #[must_use]
    pub fn whole_up(self) -> u32 {
        u32::try_from(self.0.div_ceil(MILLION)).unwrap_or(u32::MAX)
    }

    /// In millionths.
    #[must_use]
    pub const fn millionths(self) -> u64 {
        self.0
    }

    /// So many times as much, or the largest amount.
    #[must_use]
    pub const fn times(self, factor: u16) -> Self {
        Self(self.0.saturating_mul(factor as u64))
    }
}

impl FromStr for Amount {
    type Err = QuantityError;

    /// Reads a number up to 1,000,000. Zeros at the end are no decimals.
    fn from_str(text: &str) -> Result<Self, QuantityError> {
        let (whole, part) = text.split_once('.').unwrap_or((text, "0"));
        let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|it| it.is_ascii_digit());
        if !is_digits(whole) || !is_digits(part) {
            return Err(QuantityError::Syntax);
        }
        let part = part.trim_end_matches('0');
        if part.len() > 6 {
            return Err(QuantityError::Decimals(6));
        }
        let whole: u32 = whole.parse().map_err(|_| QuantityError::TooLarge)?;
        let digits = part.bytes().chain(std::iter::repeat(b'0')).take(6);
        let part = digits.fold(0, |sum, digit| sum * 10 + u64::from(digit - b'0'));
        let amount = Self(Self::whole(whole).0 + part);
        if amount > Self::whole(limits::RULE_LIMIT_MAX) {
            return Err(QuantityError::TooLarge);
        }
        Ok(amount)
    }
}

impl Decimals {
    /// Whole units.
    pub const NONE: Self = Self(0);

    /// `None` if they are too many.
    #[must_use]
    pub fn new(digits: u32) -> Option<Self> {
        let digits = u8::try_from(digits).ok()?;
        (digits <= limits::DECIMALS_MAX).then_some(Self(digits))
    }

    /// Their number.
    #[must_use]
    pub const fn get(self) -> u8 {
        self.0
    }

    /// Steps in one unit.
    #[must_use]
    pub const fn steps_per_unit(self) -> u32 {
        10_u32.pow(self.0 as u32)
    }

    /// The steps of a quantity, which may be 0.
    ///
    /// # Errors
    /// It has more decimals, or is too large.
    pub fn steps(self, quantity: Amount) -> Result<u32, QuantityError> {
        let step = MILLION / u64::from(self.steps_per_unit());
        if quantity > Amount::whole(limits::RULE_LIMIT_MAX) {
            Err(QuantityError::TooLarge)
        } else if quantity.0.is_multiple_of(step) {
            u32::try_from(quantity.0 / step).map_err(|_| QuantityError::TooLarge)
        } else {
            Err(self.too_precise())
        }
    }

    /// The steps of a quantity that is written with digits, which may be 0.
    ///
    /// # Errors
    /// See [`QuantityError`].
    pub fn parse(self, text: &str) -> Result<u32, QuantityError> {
        match text.parse() {
            Ok(quantity) => self.steps(quantity),
            Err(QuantityError::Decimals(_)) => Err(self.too_precise()),
            Err(error) => Err(error),
        }
    }

    /// The quantity that has so many steps.
    #[must_use]
    pub const fn amount(self, steps: u32) -> Amount {
        Amount(steps as u64 * (MILLION / self.steps_per_unit() as u64))
    }

    /// So many steps as a number without zeros at the end, such as "-12.5".
    #[must_use]
    pub fn text(self, steps: impl Into<i128>) -> String {
        decimal_text(steps.into(), self.0)
    }

    /// The whole units in so many steps, rounded down.
    #[must_use]
    pub const fn whole_down(self, steps: u32) -> u32 {
        steps / self.steps_per_unit()
    }

    /// The whole units in so many steps, rounded up.
    #[must_use]
    pub const fn whole_up(self, steps: u32) -> u32 {
        steps.div_ceil(self.steps_per_unit())
    }

    const fn too_precise(self) -> QuantityError {
        match self.0 {
            0 => QuantityError::NotWhole,
            digits => QuantityError::Decimals(digits),
        }
    }
}

impl<'b, C> Decode<'b, C> for Decimals {
    fn decode(d: &mut Decoder<'b>, _: &mut C) -> Result<Self, decode::Error> {
        Self::new(d.u32()?).ok_or_else(|| decode::Error::message("too many decimals"))
    }
}

impl Counted {
    /// Nothing.
    pub const ZERO: Self = Self(0);

    /// What one step of a product counts.
    #[must_use]
    pub const fn step(decimals: Decimals, weight: Amount) -> Self {
        Self(decimals.amount(1).0 as u128 * weight.0 as u128)
    }

    /// So many times as much.
    #[must_use]
    pub const fn times(self, steps: u64) -> Self {
        Self(self.0.saturating_mul(steps as u128))
    }

    /// What is left after `used`, not below 0.
    #[must_use]
    pub const fn minus(self, used: Self) -> Self {
        Self(self.0.saturating_sub(used.0))
    }

    /// How many whole steps fit into it.
    #[must_use]
    pub fn steps_down(self, step: Self) -> u32 {
        u32::try_from(self.0 / step.0).unwrap_or(u32::MAX)
    }

    /// How many steps it takes to reach it.
    #[must_use]
    pub fn steps_up(self, step: Self) -> u32 {
        u32::try_from(self.0.div_ceil(step.0)).unwrap_or(u32::MAX)
    }

    /// Rounded down to 6 decimals.
    #[must_use]
    pub fn to_amount(self) -> Amount {
        Amount(u64::try_from(self.0 / u128::from(MILLION)).unwrap_or(u64::MAX))
    }
}

impl From<Amount> for Counted {
    fn from(amount: Amount) -> Self {
        Self(u128::from(amount.0) * u128::from(MILLION))
    }
}

impl std::iter::Sum for Counted {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        Self(parts.fold(0, |sum, part| sum.saturating_add(part.0)))
    }
}

fn decimal_text(value: i128, digits: u8) -> String {
    let (sign, unit) = (if value < 0 { "-" } else { "" }, 10_u128.pow(digits.into()));
    let (whole, part) = (value.unsigned_abs() / unit, value.unsigned_abs() % unit);
    if part == 0 {
        return format!("{sign}{whole}");
    }
    let part = format!("{part:0width$}", width = usize::from(digits));
    format!("{sign}{whole}.{}", part.trim_end_matches('0'))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn numbers_are_read_exactly_and_shown_without_zeros_at_the_end() {
        let cases = [
            ("0", "0"),
            ("3.6", "3.6"),
            ("007.2500000", "7.25"),
            ("0.024577", "0.024577"),
            ("1000000.0", "1000000"),
        ];
        for (written, shown) in cases {
            assert_eq!(written.parse::<Amount>().unwrap().to_string(), shown);
        }
        assert_eq!(Decimals(3).text(-250), "-0.25");
    }

    #[test]
    fn each_fault_of_a_quantity_is_named() {
        for wrong in ["", ".5", "5.", "1,5", "-1", "+1", "1e3", " 1", "1.2.3", "١"] {
            assert_eq!(
                Decimals(3).parse(wrong),
                Err(QuantityError::Syntax),
                "{wrong}"
            );
        }
        assert_eq!(Decimals(0).parse("1.5"), Err(QuantityError::NotWhole));
        for (digits, most) in [(1, "1 decimal"), (2, "2 decimals")] {
            let message = QuantityError::Decimals(digits).to_string();
            assert_eq!(message, format!("must not have more than {most}"));
        }
        assert_eq!(Decimals(2).parse("1.001"), Err(QuantityError::Decimals(2)));
        assert_eq!(
            Decimals(2).parse("1.0000001"),
            Err(QuantityError::Decimals(2))
        );
        for large in ["1000000.001", "4294967296", "99999999999999999999999"] {
            assert_eq!(Decimals(3).parse(large), Err(QuantityError::TooLarge));
        }
        assert_eq!(Decimals(3).parse("1000000"), Ok(limits::STOCK_STEPS_MAX));
    }

    #[test]
    fn only_whole_steps_fit_into_what_is_left() {
        let tablet = Counted::step(Decimals::NONE, "0.185074".parse().unwrap());
        let day = Counted::from("3.6".parse::<Amount>().unwrap());
        assert_eq!((day.steps_down(tablet), day.steps_up(tablet)), (19, 20));
        assert_eq!(
            day.minus(tablet.times(19)).to_amount().to_string(),
            "0.083594"
        );
        assert_eq!(day.minus(tablet.times(20)), Counted::ZERO);
    }
}
