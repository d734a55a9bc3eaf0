//! What a site has counted of each sale, by its request id.
//!
//! Watermarks apply each outbox row once. But a repair can lose a sale that its site has counted, and a terminal then sends it
//! again, in a new row. So the site remembers each line, with the number of repairs that the cluster had at that time. A row
//! from after a later repair states the sale anew: it replaces what was counted instead of adding to it.
//!
//! Without a repair in between, every row counts, also if two holders have sales with the same request id.

use minicbor::{Decode, Encode};
use quorate_proto::{
    counts::SoldUnits,
    ids::SiteKey,
    sale::SaleKind,
    stock::{OutboxKind, OutboxRow},
};

use super::{rows, step::Step};
use crate::{codec::Stored, error::CoreError, keys, limits};

/// One line of a sale, as its site has counted it. The rows of a sale can arrive in any order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct CountedLine {
    #[n(0)]
    kind: SaleKind,
    /// Finds it in the site's lists. Unix milliseconds.
    #[n(1)]
    sold_at_ms: i64,
    /// Steps before any settlement.
    #[n(2)]
    granted: u32,
    /// Steps after it.
    #[n(3)]
    kept: u32,
    #[n(4)]
    sale: Option<Mark>,
    #[n(5)]
    settlement: Option<Mark>,
    #[n(6)]
    void: Option<Mark>,
}

/// When a row was counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
struct Mark {
    /// Unix milliseconds.
    #[n(0)]
    at_ms: i64,
    /// Of its delivery.
    #[n(1)]
    repairs: u64,
}

/// What a row does to the stock.
pub(super) struct Effect {
    pub(super) added: SoldUnits,
    /// What was counted for the same sale before a repair.
    pub(super) removed: SoldUnits,
    /// Set if the row restates the sale itself with another time or quantity: the time under which it is listed, Unix milliseconds.
    pub(super) replaces_ms: Option<i64>,
}

impl Effect {
    /// That of a row about which nothing was counted before.
    pub(super) fn of(row: &OutboxRow) -> Self {
        Self {
            added: row.units(),
            removed: SoldUnits::default(),
            replaces_ms: None,
        }
    }
}

/// Remembers a row that moves units, from a delivery with this number of repairs.
pub(super) fn count(
    step: &mut Step<'_, '_>,
    site: &SiteKey,
    row: &OutboxRow,
    repairs: u64,
) -> Result<Effect, CoreError> {
    let key = keys::counted_line(site, row.request_id, row.sale.line);
    // After the retention time, the id may name a new sale.
    let is_reused = |line: &CountedLine| {
        let expired_ms = step.now_ms - limits::RETENTION_MS;
        row.kind == OutboxKind::Sold && line.marks().next().is_some_and(|it| it.at_ms <= expired_ms)
    };
    let before = rows::load(&*step.overlay, &key)?.filter(|line| !is_reused(line));
    let mark = Mark {
        at_ms: step.now_ms,
        repairs,
    };
    let line = CountedLine::with(before, row, mark);
    rows::store(step.overlay, key, &line);
    let Some(before) = before.filter(|it| it.marks().any(|mark| mark.repairs < repairs)) else {
        return Ok(Effect::of(row));
    };
    let is_other = (before.sold_at_ms, before.granted) != (line.sold_at_ms, line.granted);
    Ok(Effect {
        added: line.units(),
        removed: before.units(),
        replaces_ms: is_other.then_some(before.sold_at_ms),
    })
}

impl CountedLine {
    /// Whether it is no longer needed at this instant, Unix milliseconds, in a cluster with this number of repairs.
    pub(super) fn is_due(&self, now_ms: i64, repairs: u64) -> bool {
        self.marks().all(|mark| {
            let may_return = self.kind == SaleKind::Paper || mark.repairs < repairs;
            let kept_ms = if may_return {
                limits::RETENTION_MS
            } else {
                limits::COUNTED_ONLINE_KEPT_MS
            };
            mark.at_ms <= now_ms - kept_ms
        })
    }

    fn with(before: Option<Self>, row: &OutboxRow, mark: Mark) -> Self {
        let granted = row.sale.granted.unwrap_or(row.sale.quantity);
        let mut line = Self {
            kind: row.sale.kind,
            sold_at_ms: row.sold_at_ms,
            granted,
            kept: row.sale.quantity,
            sale: before.and_then(|it| it.sale),
            settlement: None,
            void: before.and_then(|it| it.void),
        };
        // A settlement stays unless the sale returns with another quantity, as the slip of what was handed over.
        if let Some(before) = before.filter(|it| it.granted == granted) {
            line.settlement = before.settlement;
            if row.sale.granted.is_none() {
                line.kept = before.kept;
            }
        }
        match row.kind {
            OutboxKind::Sold => line.sale = Some(mark),
            OutboxKind::Settled => line.settlement = Some(mark),
            OutboxKind::Voided => line.void = Some(mark),
            OutboxKind::Flagged => {}
        }
        line
    }

    /// That of the sale first.
    fn marks(&self) -> impl Iterator<Item = Mark> {
        [self.sale, self.settlement, self.void]
            .into_iter()
            .flatten()
    }

    fn units(&self) -> SoldUnits {
        let mut units = SoldUnits {
            sold: self.sale.map_or(0, |_| self.granted.into()),
            voided: self.void.map_or(0, |_| self.kept.into()),
        };
        if self.settlement.is_some() {
            units.add(&SoldUnits::of_settlement(self.granted, self.kept));
        }
        units
    }
}

impl Stored for CountedLine {
    const NAME: &'static str = "counted line";
}
