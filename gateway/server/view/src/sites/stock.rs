//! The stock of one product at one site, as the public may know it: in units and levels, with rounded times.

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
    /// Whole units on hand that are not held, rounded down; `None`: the site has reported nothing, or only levels are public.
    pub available: Option<u64>,
    /// Whole units reserved by number tickets, rounded down; `None` as for `available`.
    pub held: Option<u32>,
    /// `available` exactly; `None` as for that, or if the product's scale is not exact.
    pub decimal_available: Option<String>,
    /// `held` exactly; `None` as for `decimal_available`.
    pub decimal_held: Option<String>,
    /// `None`: pieces.
    pub unit: Option<Arc<str>>,
    /// Whether the site has stopped selling the product.
    pub sales_stopped: bool,
    /// Rounded down, because the change may be a sale; never before `last_received_ms`.
    pub updated_at_ms: i64,
    /// The time of its last delivery, Unix milliseconds.
    pub last_received_ms: Option<i64>,
    /// Rounded down.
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
        levels_only: bool,
    ) -> Vec<(ProductId, Stock)> {
        let stock = |(id, record): &(ProductId, StockRecord)| {
            let scale = scales.get(*id)?;
            Some((*id, Stock::of(record, scale, levels_only)))
        };
        records.iter().filter_map(stock).collect()
    }

    fn of(record: &StockRecord, scale: &Scale, levels_only: bool) -> Stock {
        let reported = record.is_reported().then_some(record);
        let counted = reported.filter(|_| !levels_only);
        let exact = counted.filter(|_| scale.is_exact);
        let step_ms = if levels_only {
            limits::PUBLIC_LEVELS_TIME_STEP_MS
        } else {
            limits::PUBLIC_TIME_STEP_MS
        };
        let rounded = |at_ms: i64| at_ms.saturating_sub(at_ms.rem_euclid(step_ms));
        Stock {
            level: reported.map(|record| Level::of(record, scale)),
            available: counted.map(|record| scale.whole(record.available())),
            held: counted.map(|record| scale.decimals.whole_down(record.held)),
            decimal_available: exact.map(|record| scale.decimals.text(record.available())),
            decimal_held: exact.map(|record| scale.decimals.text(record.held)),
            unit: scale.unit.clone(),
            sales_stopped: record.sales_stopped,
            updated_at_ms: rounded(record.updated_at_ms)
                .max(record.last_received_ms.unwrap_or(i64::MIN)),
            last_received_ms: record.last_received_ms,
            last_sold_ms: record.last_sold_ms.filter(|_| !levels_only).map(rounded),
        }
    }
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
