//! The quantity of a sale on the command line, and the advice when it is too large.

use std::time::Duration;

use quorate_client::Terminal;
use quorate_proto::{
    ids::ProgramId,
    quantity::Amount,
    status::ErrorReason,
    time::unix_ms,
    v1::{Limit, ProductSummary, ProgramSummary},
};

use crate::{
    exit::Failure,
    ui::output::{thousands, with_unit},
};

/// A quantity of a product. The cluster checks the limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantity {
    /// Every program and every gateway takes these.
    Whole(u32),
    /// Only programs that take lines do.
    Decimal(Amount),
}

impl Quantity {
    /// Parses "2" or "12.5".
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        if let Ok(units) = text.parse() {
            return Ok(Self::Whole(units));
        }
        text.parse::<Amount>().map(Self::from).map_err(|_| {
            "a quantity is a whole number, 1 or more, or has a point before its decimals, such as 12.5"
        })
    }

    /// The same as a number.
    pub const fn amount(self) -> Amount {
        match self {
            Self::Whole(units) => Amount::whole(units),
            Self::Decimal(amount) => amount,
        }
    }
}

impl From<Amount> for Quantity {
    fn from(amount: Amount) -> Self {
        if amount == Amount::whole(amount.whole_down()) {
            Self::Whole(amount.whole_down())
        } else {
            Self::Decimal(amount)
        }
    }
}

/// Adds the largest sale of the rule in force to a refusal for exceeding it. Other failures stay as they are, and so does this one if
/// the rule cannot be read.
pub async fn with_largest_sale(
    failure: Failure,
    program: ProgramId,
    terminal: &Terminal,
    time_limit: Duration,
) -> Failure {
    // Only the message tells this refusal from that of a quantity of 0, or with too many decimals.
    if failure.reason != Some(ErrorReason::InvalidQuantity) || !failure.what.contains("largest") {
        return failure;
    }
    let rules = terminal
        .rules(program, time_limit)
        .await
        .unwrap_or_default();
    let now_ms = rules.read_at.as_ref().and_then(unix_ms);
    let mut periods = rules.periods.iter();
    let in_force = periods.find(|it| now_ms < it.end.as_ref().and_then(unix_ms));
    // The number is 0 at a site that may not sell.
    let Some(largest) = in_force.map(|it| it.largest_sale).filter(|it| *it > 0) else {
        return failure;
    };
    let summary = terminal.known_program(program).unwrap_or_default();
    let largest = with_unit(&thousands(largest.into()), unit_of_sums(&summary));
    failure.next(format!("one sale may have at most {largest}"))
}

/// The unit in which the lines of a sale add up. Empty if a product counts in another one.
fn unit_of_sums(program: &ProgramSummary) -> &str {
    let unit = program.amount_unit(&Limit::default());
    let differs =
        |it: &ProductSummary| it.unit != unit && it.weight.parse().ok() == Some(Amount::ONE);
    if program.products.iter().any(differs) {
        ""
    } else {
        unit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kilograms_and_litres_add_up_to_no_unit() {
        let product = |unit: &str, weight: &str| ProductSummary {
            unit: unit.to_owned(),
            weight: weight.to_owned(),
            ..ProductSummary::default()
        };
        let mut program = ProgramSummary {
            unit: "L".to_owned(),
            products: vec![product("L", "1"), product("bottle", "0.5")],
            ..ProgramSummary::default()
        };
        assert_eq!(unit_of_sums(&program), "L");
        program.products.push(product("kg", "1"));
        assert_eq!(unit_of_sums(&program), "");
    }

    #[test]
    fn quantities_are_read_exactly() {
        assert_eq!(Quantity::parse("2.0"), Ok(Quantity::Whole(2)));
        assert_eq!(
            Quantity::parse("12.345").ok(),
            "12.345".parse().ok().map(Quantity::Decimal)
        );
        for wrong in ["", "-1", "1,5", "1e3", ".5", "NaN"] {
            assert!(Quantity::parse(wrong).is_err(), "{wrong}");
        }
    }
}
