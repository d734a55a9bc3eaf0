//! The stock of one product at one site, as the public may know it: in batches and levels, with rounded times.
//!
//! Invariant: it depends only on the site's current records. Gateways that remembered earlier ones would round differently, and an
//! observer could compare them.

use std::sync::Arc;

use quorate_proto::{ids::ProductId, stock::StockRecord};
use serde::Serialize;

use super::scale::{Scale, Scales};
use crate::limits;

/// How much is left. A product may have other bounds than these, which are those of March 2020; see `/v1/programs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    /// 100 and more.
    Plenty,
    /// 30 to 99.
    Some,
    /// 2 to 29.
    Few,
    /// 0 or 1.
    Empty,
    /// The site has stopped selling, or is suspended.
    Break,
}

impl Level {
    /// Whether a visitor can buy.
    pub fn is_in_stock(self) -> bool {
        matches!(self, Level::Plenty | Level::Some | Level::Few)
    }

    pub(super) fn of(stock: &StockRecord, scale: &Scale) -> Level {
        Shelf::of(stock).level(scale)
    }
}

/// The part of a [`StockRecord`] that decides its [`Level`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Shelf {
    /// In steps.
    available: u64,
    sales_stopped: bool,
}

impl Shelf {
    pub(super) fn of(stock: &StockRecord) -> Shelf {
        Shelf {
            available: stock.available(),
            sales_stopped: stock.sales_stopped,
        }
    }

    pub(super) fn level(self, scale: &Scale) -> Level {
        if self.sales_stopped {
            return Level::Break;
        }
        let (units, levels) = (scale.whole(self.available), scale.levels);
        let bounds = [
            (levels.plenty, Level::Plenty),
            (levels.some, Level::Some),
            (levels.few, Level::Few),
        ];
        let mut reached = bounds
            .into_iter()
            .filter(|(least, _)| units >= u64::from(*least));
        reached.next().map_or(Level::Empty, |(_, level)| level)
    }
}

/// What the public may know of a [`StockRecord`]. The record itself does not leave the module `sites`, so no answer can show more than this.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Stock {
    /// `None`: the site has reported nothing.
    pub(super) level: Option<Level>,
    /// Units on hand that are not held, rounded down to a batch or to the bound of a level; `None`: the site has reported nothing.
    pub available: Option<u64>,
    /// Units reserved by number tickets, rounded down to a batch, because a sale to the holder of a ticket lowers it;
    /// `None` as for `available`.
    pub held: Option<u32>,
    /// `available` as text; `None` as for that, or if the product's scale is not exact.
    pub decimal_available: Option<String>,
    /// `held` as text; `None` as for `decimal_available`.
    pub decimal_held: Option<String>,
    /// `None`: pieces.
    pub unit: Option<Arc<str>>,
    /// Whether the site has stopped selling the product.
    pub sales_stopped: bool,
    /// Of any product of the site, and rounded down, because the change may be a sale; never before `last_received_ms`.
    pub updated_at_ms: i64,
    /// The time of its last delivery, Unix milliseconds.
    pub last_received_ms: Option<i64>,
    /// Of any product of the site, and rounded down.
    pub last_sold_ms: Option<i64>,
}

impl Stock {
    /// See [`StockRecord::is_reported`].
    pub fn is_reported(&self) -> bool {
        self.level.is_some()
    }

    /// Without the products whose scale is not known.
    pub(super) fn of_each(
        records: &[(ProductId, StockRecord)],
        scales: &Scales,
    ) -> Vec<(ProductId, Stock)> {
        // Times of its own would tell which product a customer has bought.
        let latest = |time: fn(&StockRecord) -> Option<i64>| {
            let at_ms = records.iter().filter_map(|(_, it)| time(it)).max()?;
            Some(at_ms.saturating_sub(at_ms.rem_euclid(limits::PUBLIC_TIME_STEP_MS)))
        };
        let (updated_ms, sold_ms) = (
            latest(|it| Some(it.updated_at_ms)),
            latest(|it| it.last_sold_ms),
        );
        let stock = |(id, record): &(ProductId, StockRecord)| {
            let scale = scales.get(*id)?;
            let reported = record.is_reported().then_some(record);
            let available = reported.map(|record| rounded_down(record.available(), scale));
            let held = reported.and_then(|it| u32::try_from(scale.batched(it.held.into())).ok());
            let stock = Stock {
                level: reported.map(|record| Level::of(record, scale)),
                available,
                held,
                decimal_available: available
                    .filter(|_| scale.is_exact)
                    .map(|it| it.to_string()),
                decimal_held: held.filter(|_| scale.is_exact).map(|it| it.to_string()),
                unit: scale.unit.clone(),
                sales_stopped: record.sales_stopped,
                updated_at_ms: updated_ms.max(record.last_received_ms)?,
                last_received_ms: record.last_received_ms,
                last_sold_ms: sold_ms,
            };
            Some((*id, stock))
        };
        records.iter().filter_map(stock).collect()
    }
}

/// Whole batches, but no less than the level tells anyway. So only a site that is sold out has 0.
fn rounded_down(steps: u64, scale: &Scale) -> u64 {
    let bounds = [scale.levels.few, scale.levels.some, scale.levels.plenty].map(u64::from);
    let reached = bounds.into_iter().filter(|it| *it <= scale.whole(steps));
    reached.fold(scale.batched(steps), u64::max)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stock(received: u64, held: u32) -> StockRecord {
        StockRecord {
            received,
            held,
            ..StockRecord::default()
        }
    }

    #[test]
    fn a_batch_holds_five_of_the_largest_sales_of_any_rule() {
        use quorate_proto::program::{Program, sample};
        for (largest, shown) in [(1, 1235), (3, 1220), (10, 1200), (200, 1000), (300, 100)] {
            let rules = vec![sample::rule("a", 1, largest), sample::rule("b", 2, 1)];
            let program = Program::new(sample::draft(rules)).expect("the program is valid");
            let scale = Scale::of(&program, program.first_product());
            assert_eq!(rounded_down(1239, &scale), shown, "{largest}");
        }
    }

    #[test]
    fn levels_do_not_count_held_units() {
        for (received, held, level) in [
            (0, 0, Level::Empty),
            (1, 0, Level::Empty),
            (2, 0, Level::Few),
            (29, 0, Level::Few),
            (30, 0, Level::Some),
            (99, 0, Level::Some),
            (100, 0, Level::Plenty),
            (129, 30, Level::Some),
            (100, 100, Level::Empty),
            (100, 200, Level::Empty),
        ] {
            assert_eq!(
                Level::of(&stock(received, held), &Scale::default()),
                level,
                "{received} - {held}"
            );
        }
        let stopped = StockRecord {
            sales_stopped: true,
            ..stock(500, 0)
        };
        assert_eq!(Level::of(&stopped, &Scale::default()), Level::Break);
    }
}
