//! What a site has counted of each sale, by its request id.
//!
//! Watermarks apply each outbox row once. But a repair can lose a sale that its site has counted, and a terminal then sends it
//! again, in a new row. So the site remembers each line, with the number of repairs that the cluster had at that time. A row
//! from after a later repair states the sale anew: it replaces what was counted instead of adding to it.
//!
//! Without a repair in between, every row counts, also if two holders have sales with the same request id.
//!
//! From cluster version 7 on, these rows are also the list of unsettled sales, so a pump writes no further row.

use minicbor::{Decode, Encode};
use quorate_proto::{
    books::{Authorisation, Movements, Parts},
    counts::SoldUnits,
    ids::{ProductId, ProgramId, SiteKey},
    sale::SaleKind,
    stock::{OutboxKind, OutboxRow, StockRecord},
};

use crate::{
    codec::Stored,
    error::CoreError,
    keys,
    ledger::{rows, step::Step},
    limits,
};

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
    /// Set while it is an authorisation that awaits its settlement.
    #[n(7)]
    unsettled: Option<(ProgramId, ProductId)>,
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
pub(crate) struct Effect {
    added: SoldUnits,
    /// What was counted for the same sale before a repair.
    removed: SoldUnits,
    /// By how many steps the unsettled sales grow.
    unsettled: i64,
    /// Set if the site knew the sale before a repair: the time under which it is listed, Unix milliseconds.
    pub(super) listed_ms: Option<i64>,
    /// Whether the row restates that sale with another time or quantity.
    pub(crate) replaces: bool,
}

impl Effect {
    /// That of a row about which nothing was counted before.
    pub(crate) fn of(row: &OutboxRow) -> Self {
        Self {
            added: row.units(),
            removed: SoldUnits::default(),
            unsettled: 0,
            listed_ms: None,
            replaces: false,
        }
    }

    /// How it changes the totals of a stock, which never fall below 0.
    pub(crate) fn on(&self, stock: &StockRecord) -> Movements {
        let change = |total: u64, added: u64, removed: u64| {
            added.cast_signed() - removed.min(total + added).cast_signed()
        };
        Movements {
            sold: change(stock.sold, self.added.sold, self.removed.sold),
            returned: change(stock.voided, self.added.voided, self.removed.voided),
            parts: Parts {
                unsettled: self.unsettled,
                ..Parts::default()
            },
            ..Movements::default()
        }
    }

    /// Whether a repair has made it differ from what the row says.
    pub(super) fn is_correction_of(&self, row: &OutboxRow) -> bool {
        let mut units = row.units();
        units.add(&self.removed);
        units != self.added
    }
}

/// Remembers a row that moves units, from a delivery with this number of repairs.
pub(crate) fn count(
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
    // A sale of another stock with the same request id stays in the books of that stock.
    let open_steps = |it: CountedLine| {
        let is_open = it.unsettled == Some((row.sale.program, row.sale.product));
        if is_open { i64::from(it.granted) } else { 0 }
    };
    let unsettled = open_steps(line) - before.map_or(0, open_steps);
    let Some(before) = before.filter(|it| it.marks().any(|mark| mark.repairs < repairs)) else {
        return Ok(Effect {
            unsettled,
            ..Effect::of(row)
        });
    };
    Ok(Effect {
        added: line.units(),
        removed: before.units(),
        unsettled,
        listed_ms: Some(before.sold_at_ms),
        replaces: (before.sold_at_ms, before.granted) != (line.sold_at_ms, line.granted),
    })
}

/// Takes a sale off the list of unsettled ones if a row that moves no units shows it as closed.
pub(crate) fn follow(
    step: &mut Step<'_, '_>,
    site: &SiteKey,
    row: &OutboxRow,
) -> Result<Effect, CoreError> {
    let (key, mut effect) = (
        keys::counted_line(site, row.request_id, row.sale.line),
        Effect::of(row),
    );
    let is_closed = row.sale.granted.is_some() || row.sale.voided_at_ms.is_some();
    let is_its_own = |it: &CountedLine| it.unsettled == Some((row.sale.program, row.sale.product));
    if is_closed && let Some(line) = rows::load(&*step.overlay, &key)?.filter(is_its_own) {
        effect.unsettled = -i64::from(line.granted);
        rows::store(
            step.overlay,
            key,
            &CountedLine {
                unsettled: None,
                ..line
            },
        );
    }
    Ok(effect)
}

impl From<Authorisation> for CountedLine {
    /// The line of an unsettled sale in a restored cluster.
    fn from(open: Authorisation) -> Self {
        Self {
            kind: SaleKind::Online,
            sold_at_ms: open.sold_at_ms,
            granted: open.quantity,
            kept: open.quantity,
            sale: Some(Mark {
                at_ms: open.sold_at_ms,
                repairs: 0,
            }),
            settlement: None,
            void: None,
            unsettled: Some((open.program, open.product)),
        }
    }
}

impl CountedLine {
    /// `None` unless the sale awaits its settlement.
    pub(crate) fn authorisation(&self) -> Option<Authorisation> {
        self.unsettled.map(|(program, product)| Authorisation {
            program,
            product,
            quantity: self.granted,
            sold_at_ms: self.sold_at_ms,
        })
    }

    /// Whether it is no longer needed at this instant, Unix milliseconds, in a cluster with this number of repairs.
    pub(crate) fn is_due(&self, now_ms: i64, repairs: u64) -> bool {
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
            unsettled: None,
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
        if row.is_unsettled && line.settlement.is_none() && line.void.is_none() {
            line.unsettled = Some((row.sale.program, row.sale.product));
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
