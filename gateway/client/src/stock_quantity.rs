//! Figures of stock with their decimals. A site's totals can be negative, and larger than any one quantity.

use std::fmt;

use derive_more::{Add, Neg, Sub};
use quorate_proto::{
    quantity::{Amount, Decimals},
    v1::ProductStock,
};

/// As fine as an [`Amount`], so that a conversion drops no decimals.
const PER_UNIT: i128 = 1_000_000;

/// A figure or a change of stock, exact and with its sign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Add, Sub, Neg)]
pub struct StockQuantity(i128);

impl StockQuantity {
    /// Reads a number with a sign and at most 3 decimals.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (whole, part) = text.split_once('.').unwrap_or((text, "0"));
        let units = i128::from(whole.parse::<i64>().ok()?) * PER_UNIT;
        let part = i128::from(Decimals::new(3)?.parse(&format!("0.{part}")).ok()?) * 1000;
        Some(Self(if text.starts_with('-') {
            units - part
        } else {
            units + part
        }))
    }

    /// What the site has of a product.
    #[must_use]
    pub fn on_hand(stock: &ProductStock) -> Self {
        let exact = stock
            .decimal
            .as_ref()
            .and_then(|it| Self::parse(&it.on_hand));
        exact.unwrap_or_else(|| Self(i128::from(stock.on_hand) * PER_UNIT))
    }

    /// Rounded down.
    #[must_use]
    pub fn units(self) -> i64 {
        i64::try_from(self.0.div_euclid(PER_UNIT)).unwrap_or(i64::MAX)
    }

    /// For the two fields of a request: the integer if the quantity is whole, or else the text.
    pub(crate) fn fields<Whole: TryFrom<i128> + Default>(self) -> (Whole, String) {
        match Whole::try_from(self.0 / PER_UNIT) {
            Ok(units) if self.0 % PER_UNIT == 0 => (units, String::new()),
            _ => (Whole::default(), self.to_string()),
        }
    }

    /// Whether its units, rounded down, are in the range of `Whole`.
    #[must_use]
    pub fn fits<Whole: TryFrom<i128>>(self) -> bool {
        Whole::try_from(self.0.div_euclid(PER_UNIT)).is_ok()
    }
}

impl From<i32> for StockQuantity {
    fn from(units: i32) -> Self {
        Self(i128::from(units) * PER_UNIT)
    }
}

impl From<u32> for StockQuantity {
    fn from(units: u32) -> Self {
        Amount::whole(units).into()
    }
}

impl From<Amount> for StockQuantity {
    fn from(amount: Amount) -> Self {
        Self(amount.millionths().into())
    }
}

/// Without zeros at the end. `{:+}` shows a plus sign.
impl fmt::Display for StockQuantity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let size = format!("{}.{:06}", self.0.abs() / PER_UNIT, self.0.abs() % PER_UNIT);
        f.pad_integral(
            self.0 >= 0,
            "",
            size.trim_end_matches('0').trim_end_matches('.'),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_keep_their_sign_and_decimals() {
        let shown = |text| StockQuantity::parse(text).map(|it| format!("{it:+} {}", it.units()));
        assert_eq!(shown("-0.25").as_deref(), Some("-0.25 -1"));
        assert_eq!(shown("+2").as_deref(), Some("+2 2"));
        assert_eq!(
            shown("12000000.500").as_deref(),
            Some("+12000000.5 12000000")
        );
        for wrong in ["", "1.", ".5", "1,5", "1.0001", "1.-5", "--1", "1e3"] {
            assert_eq!(shown(wrong), None, "{wrong}");
        }
        assert_eq!(StockQuantity::from(-3).fields(), (-3, String::new()));
        assert_eq!(
            StockQuantity(1_500_001).fields(),
            (0_u32, "1.500001".to_owned())
        );
    }
}
