//! Figures of stock with their decimals. A site's totals can be negative, and larger than any one quantity.

use std::{fmt, ops};

use quorate_proto::{
    quantity::{Amount, Decimals},
    v1::ProductStock,
};

const PER_UNIT: i128 = 1000;

/// Thousandths of a unit, the smallest step of any product.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Exact(i128);

impl Exact {
    pub(super) fn whole(units: impl Into<i128>) -> Self {
        Self(units.into() * PER_UNIT)
    }

    /// Reads a number with a sign and at most 3 decimals.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (whole, part) = text.split_once('.').unwrap_or((text, "0"));
        let units = i128::from(whole.parse::<i64>().ok()?) * PER_UNIT;
        let part = i128::from(Decimals::new(3)?.parse(&format!("0.{part}")).ok()?);
        Some(Self(if text.starts_with('-') {
            units - part
        } else {
            units + part
        }))
    }

    pub(super) fn on_hand(stock: &ProductStock) -> Self {
        let exact = stock
            .decimal
            .as_ref()
            .and_then(|it| Self::parse(&it.on_hand));
        exact.unwrap_or_else(|| Self::whole(stock.on_hand))
    }

    /// Rounded down.
    pub(super) fn units(self) -> i64 {
        i64::try_from(self.0.div_euclid(PER_UNIT)).unwrap_or(i64::MAX)
    }

    /// For the two fields of a request: the integer, which every gateway takes, or else the text.
    pub(super) fn fields<Whole: TryFrom<i128> + Default>(self) -> (Whole, String) {
        match Whole::try_from(self.0 / PER_UNIT) {
            Ok(units) if self.0 % PER_UNIT == 0 => (units, String::new()),
            _ => (Whole::default(), self.to_string()),
        }
    }

    /// Whether its units, rounded down, are in the range of `Whole`.
    pub(super) fn fits<Whole: TryFrom<i128>>(self) -> bool {
        Whole::try_from(self.0.div_euclid(PER_UNIT)).is_ok()
    }
}

impl From<Amount> for Exact {
    fn from(amount: Amount) -> Self {
        Self(i128::from(amount.millionths() / 1000))
    }
}

impl ops::Add for Exact {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self(self.0 + other.0)
    }
}

impl ops::Sub for Exact {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self(self.0 - other.0)
    }
}

impl ops::Neg for Exact {
    type Output = Self;

    fn neg(self) -> Self {
        Self(-self.0)
    }
}

/// Without zeros at the end. `{:+}` shows a plus sign.
impl fmt::Display for Exact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let size = Decimals::new(3).unwrap_or_default().text(self.0.abs());
        f.pad_integral(self.0 >= 0, "", &size)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_keep_their_sign_and_decimals() {
        let shown = |text| Exact::parse(text).map(|it| format!("{it:+} {}", it.units()));
        assert_eq!(shown("-0.25").as_deref(), Some("-0.25 -1"));
        assert_eq!(shown("+2").as_deref(), Some("+2 2"));
        assert_eq!(
            shown("12000000.500").as_deref(),
            Some("+12000000.5 12000000")
        );
        for wrong in ["", "1.", ".5", "1,5", "1.0001", "1.-5", "--1", "1e3"] {
            assert_eq!(shown(wrong), None, "{wrong}");
        }
        assert_eq!(Exact(-3000).fields(), (-3, String::new()));
        assert_eq!(Exact(1500).fields(), (0_u32, "1.5".to_owned()));
    }
}
