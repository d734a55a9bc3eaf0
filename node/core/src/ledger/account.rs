//! One citizen's record at an instant: which entries are inside the retention time, which count, and the stamp of the
//! next entry (see [`super::history`]).

use std::collections::BTreeMap;

use quorate_proto::{
    counts::SoldUnits,
    ids::{ProductId, RequestId, SiteCode},
    program::Program,
    sale::{Claims, Sale, SoldLine, VoidBy},
};

use super::{
    calendar::Calendar,
    ration::{self, Holder, Line},
    record::{CitizenRecord, Denial, EarlyVoid},
    rows::KnownProgram,
    totals,
};
use crate::{error::CoreError, limits};

/// A citizen's record, and which of it is inside the retention time.
#[derive(Debug)]
pub(super) struct Account {
    pub(super) record: CitizenRecord,
    /// Sales and denials before these are expired, whether or not they are still stored: the retention time has passed
    /// since they were recorded and since their date. The latter matters for a slip from a clock that was ahead:
    /// until then it would not be refused as too old.
    live_sales_from: usize,
    live_denials_from: usize,
    now_ms: i64,
    /// Entries of this instant or earlier are expired.
    expired_ms: i64,
    /// Entries of this instant or earlier are erased; not after `expired_ms`. `None` before the fourth cluster version, which
    /// goes by `now_ms` and [`limits::DELETION_MS`].
    pub(super) erased_ms: Option<i64>,
    /// Sales in `record` that still have a row of their own; see [`super::older`].
    pub(super) taken_back: Vec<RequestId>,
}

/// What a request id was used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Known {
    Sale { index: usize },
    Denial { index: usize },
    Void { sale: usize, attempt: usize },
    Settlement { sale: usize },
}

/// Sales that were dropped from the record, and their units, without copies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Retired {
    pub(super) sales: u64,
    pub(super) units: u64,
    /// By site and product.
    pub(super) by_stock: BTreeMap<(SiteCode, ProductId), SoldUnits>,
}

impl Retired {
    /// Adds a sale that is being dropped.
    pub(super) fn add(&mut self, sale: &Sale, known: &KnownProgram) {
        if sale.was_sold_here() {
            self.sales += 1;
            self.units += sale.units();
        }
        add_stock_moved(&mut self.by_stock, sale, &known.program);
    }
}

/// Adds what a record's sale has moved at its site, for each of its products.
pub(crate) fn add_stock_moved(
    by_stock: &mut BTreeMap<(SiteCode, ProductId), SoldUnits>,
    sale: &Sale,
    program: &Program,
) {
    for (product, units) in sale.stock_moved_here() {
        let product = product.unwrap_or_else(|| program.first_product());
        by_stock
            .entry((sale.site.code, product))
            .or_default()
            .add(&units);
    }
}

impl Account {
    /// Looks at a record at the shard's time.
    pub(super) fn new(record: CitizenRecord, now_ms: i64) -> Self {
        let expired_ms = now_ms.saturating_sub(limits::RETENTION_MS);
        Self {
            live_sales_from: first_kept(&record.sales, expired_ms),
            live_denials_from: record
                .denials
                .partition_point(|denial| denial.decided_at_ms <= expired_ms),
            record,
            now_ms,
            expired_ms,
            erased_ms: None,
            taken_back: Vec::new(),
        }
    }

    /// Adds a sale that was recorded before all others.
    pub(super) fn insert_oldest(&mut self, sale: Sale) {
        let sales = &mut self.record.sales;
        let index = sales.partition_point(|other| other.recorded_at_ms < sale.recorded_at_ms);
        sales.insert(index, sale);
        let first_live = sales
            .iter()
            .position(|sale| kept_from_ms(sale) > self.expired_ms);
        self.live_sales_from = first_live.unwrap_or(sales.len());
    }

    /// Whether an instant is inside the retention time.
    pub(super) const fn is_recent(&self, at_ms: i64) -> bool {
        at_ms > self.expired_ms
    }

    /// Whether a sale is inside the retention time.
    pub(super) fn is_live(&self, sale: &Sale) -> bool {
        self.is_recent(kept_from_ms(sale))
    }

    /// Entries of this instant or earlier expired long ago; see [`limits::DELETION_MS`].
    fn deleted_ms(&self) -> i64 {
        let by_clock_ms = self.now_ms.saturating_sub(limits::DELETION_MS);
        self.erased_ms.unwrap_or(by_clock_ms)
    }

    /// Whether everything about a sale expired long ago, also its settlement and the attempts to undo it.
    pub(super) fn is_deletable(&self, sale: &Sale) -> bool {
        let deleted_ms = self.deleted_ms();
        kept_from_ms(sale) <= deleted_ms && sale.changes_ms().all(|at_ms| at_ms <= deleted_ms)
    }

    /// Whether the record itself has an entry that expired long ago.
    pub(super) fn has_deletable(&self, known: &KnownProgram) -> bool {
        let record = &self.record;
        let denied = record.denials.iter().map(|it| it.decided_at_ms);
        let voids = record.early_voids.iter().flatten();
        let mut times = denied.chain(voids.map(|it| it.decided_at_ms));
        times.any(|at_ms| at_ms <= self.deleted_ms())
            || record.sales.iter().any(|sale| self.is_deletable(sale))
            || record
                .totals
                .iter()
                .any(|day| !self.can_count(day.last_ms, known))
    }

    /// The last sale with this request id, also if it has expired.
    pub(super) fn stored_sale(&self, id: RequestId) -> Option<&Sale> {
        self.record.sales.iter().rfind(|sale| sale.request_id == id)
    }

    /// Sales inside the retention time, oldest first, undone ones included.
    pub(super) fn live_sales(&self) -> &[Sale] {
        &self.record.sales[self.live_sales_from..]
    }

    fn live_denials(&self) -> &[Denial] {
        &self.record.denials[self.live_denials_from..]
    }

    /// What this request id was used for inside the retention time. An attempt to undo a sale expires by its own time,
    /// which may be later than that of the sale.
    pub(super) fn known(&self, id: RequestId) -> Option<Known> {
        for (index, sale) in self.record.sales.iter().enumerate() {
            if sale.request_id == id && index >= self.live_sales_from {
                return Some(Known::Sale { index });
            }
            let mut attempts = sale.void_attempts.iter();
            let attempt = attempts.position(|attempt| {
                attempt.request_id == id && attempt.decided_at_ms > self.expired_ms
            });
            if let Some(attempt) = attempt {
                return Some(Known::Void {
                    sale: index,
                    attempt,
                });
            }
            if sale
                .settlement()
                .is_some_and(|it| it.request_id == id && self.is_recent(it.decided_at_ms))
            {
                return Some(Known::Settlement { sale: index });
            }
        }
        self.live_denials()
            .iter()
            .position(|denial| denial.request_id == id)
            .map(|at| Known::Denial {
                index: self.live_denials_from + at,
            })
    }

    /// The instant at which a sale is decided: now, or a little later, so that every void and settlement before it has an
    /// earlier stamp, and every sale and denial before it no later one. Much later if the shard's clock was set back.
    pub(super) fn decision_ms(&self) -> i64 {
        let sold = self.last_sale_ms().max(self.last_denial_ms());
        let sold = sold.unwrap_or(i64::MIN);
        let sales = self.record.sales.iter();
        let changed = sales.map(|it| {
            it.voided_at_ms()
                .max(it.settlement().map(|it| it.decided_at_ms))
        });
        let after_voids = changed.flatten().max().map_or(i64::MIN, |last| last + 1);
        self.now_ms.max(sold).max(after_voids)
    }

    /// The stamp of a sale decided at `decided_ms`: later than every denial.
    pub(super) fn sale_stamp_ms(&self, decided_ms: i64) -> i64 {
        let after_denials = self.last_denial_ms().map_or(i64::MIN, |last| last + 1);
        decided_ms.max(after_denials)
    }

    /// The instant at which a void or a settlement is decided: not before any sale or denial.
    pub(super) fn void_decision_ms(&self) -> i64 {
        let sold = self.last_sale_ms().unwrap_or(i64::MIN);
        let denied = self.last_denial_ms().unwrap_or(i64::MIN);
        self.now_ms.max(sold).max(denied)
    }

    /// Adds a denial; the oldest goes when there are too many.
    pub(super) fn add_denial(&mut self, denial: Denial) {
        self.record.denials.push(denial);
        if self.record.denials.len() > limits::DENIALS_KEPT_MAX {
            self.record.denials.remove(0);
            self.live_denials_from = self.live_denials_from.saturating_sub(1);
        }
    }

    /// Whether this site has tried to undo the sale before it arrived.
    pub(super) fn was_voided_early(&self, sale: RequestId, site: SiteCode) -> bool {
        let mut voids = self.record.early_voids.iter().flatten();
        voids.any(|it| {
            (it.sale_request_id, it.site_code) == (sale, site) && self.is_recent(it.decided_at_ms)
        })
    }

    /// Adds a void that has arrived before its sale; the oldest goes when there are too many.
    pub(super) fn add_early_void(&mut self, void: EarlyVoid) {
        let voids = self.record.early_voids.get_or_insert_default();
        voids.push(void);
        if voids.len() > limits::EARLY_VOIDS_KEPT_MAX {
            voids.remove(0);
        }
    }

    /// Removes a denial: the sale was made anyway.
    pub(super) fn remove_denial(&mut self, index: usize) {
        self.record.denials.remove(index);
        if index < self.live_denials_from {
            self.live_denials_from -= 1;
        }
    }

    fn last_sale_ms(&self) -> Option<i64> {
        self.record.sales.last().map(|sale| sale.recorded_at_ms)
    }

    fn last_denial_ms(&self) -> Option<i64> {
        self.record
            .denials
            .last()
            .map(|denial| denial.decided_at_ms)
    }

    /// The holder with the sales that count towards a window: those that were not undone. Only lists of limits can have windows
    /// that outlast the retention time, so only for them do expired sales count too.
    pub(super) fn holder(&self, known: &KnownProgram, claims: Claims) -> Holder {
        self.holder_without(known, claims, None)
    }

    /// The same without the live sale of this request.
    pub(super) fn holder_without(
        &self,
        known: &KnownProgram,
        claims: Claims,
        left_out: Option<RequestId>,
    ) -> Holder {
        let (record, counts_expired) = (&self.record, known.program.lists_limits());
        let mut holder = Holder {
            claims,
            row: record.row.as_deref().copied().unwrap_or_default(),
            bought: Vec::new(),
        };
        for (index, sale) in record.sales.iter().enumerate() {
            let counts = if index < self.live_sales_from {
                counts_expired
            } else {
                Some(sale.request_id) != left_out
            };
            if counts && sale.void().is_none() {
                let line = |it: SoldLine| Line::new(&known.program, it.product, it.kept.into());
                holder.add(sale.sold_at_ms, sale.lines().map(line));
            }
        }
        let older = record.older.iter().flat_map(|older| &older.days);
        let days = older.chain(&record.totals);
        let days = days.filter(|day| counts_expired || self.is_recent(day.last_ms));
        holder
            .bought
            .extend(days.map(|day| totals::bought(day, known)));
        holder
    }

    /// Keeps the units of a sale that is being dropped, if a window can still contain it.
    pub(super) fn fold(&mut self, sale: &Sale, known: &KnownProgram) -> Result<(), CoreError> {
        if self.can_count(sale.sold_at_ms, known) {
            totals::add(&mut self.record.totals, sale, None, known)?;
        }
        Ok(())
    }

    /// Whether a sale of this instant can be in one window with a sale or a slip that is still to come. It goes by the time
    /// by which the shard erases, so a wrong clock loses nothing.
    fn can_count(&self, sold_at_ms: i64, known: &KnownProgram) -> bool {
        let program = &known.program;
        let trusted_ms = self.deleted_ms().saturating_add(program.erase_after_ms());
        let window_ms = (i64::from(program.window_days_max()) + 1) * limits::DAY_MS;
        program.lists_limits() && sold_at_ms > trusted_ms - limits::RETENTION_MS - window_ms
    }

    /// Sales that this site has undone on the local day of the instant.
    pub(super) fn voids_by(
        &self,
        site: SiteCode,
        calendar: &Calendar,
        at_ms: i64,
    ) -> Result<usize, CoreError> {
        let today = calendar.day(at_ms)?.span;
        let voids = self.record.sales.iter().filter_map(Sale::void);
        let by_site = voids.filter(|void| void.by == VoidBy::Site(site));
        Ok(by_site
            .filter(|void| today.contains(void.decided_at_ms))
            .count())
    }

    /// Steps of a product that the rule in force at the instant leaves to this citizen; `None`: of the first product.
    pub(super) fn remaining(
        &self,
        known: &KnownProgram,
        claims: Claims,
        product: Option<ProductId>,
        at_ms: i64,
    ) -> Result<u32, CoreError> {
        let holder = self.holder(known, claims);
        Ok(ration::remaining(known, &holder, std::iter::once(product), at_ms)?[0])
    }

    /// The same for the product of each line of a sale.
    pub(super) fn remaining_of_lines(
        &self,
        known: &KnownProgram,
        claims: Claims,
        sale: &Sale,
        at_ms: i64,
    ) -> Result<Vec<u32>, CoreError> {
        let products = sale.lines().map(|line| line.product);
        ration::remaining(known, &self.holder(known, claims), products, at_ms)
    }

    /// Drops entries that expired long ago before the record is written; see [`limits::DELETION_MS`]. An old sale stays
    /// while an attempt to undo it is not as old, and, before the fourth cluster version, while it is in one window with such
    /// an entry, whose repeated answer lists it. From then on, the period of the program allows for its windows.
    pub(super) fn retire(&mut self, known: &KnownProgram) -> Result<Retired, CoreError> {
        let deleted_ms = self.deleted_ms();
        self.record.early_voids.take_if(|voids| {
            voids.retain(|void| void.decided_at_ms > deleted_ms);
            voids.is_empty()
        });
        let mut totals = std::mem::take(&mut self.record.totals);
        totals.retain(|day| self.can_count(day.last_ms, known));
        self.record.totals = totals;
        let denials = &mut self.record.denials;
        let old_denials = denials.partition_point(|denial| denial.decided_at_ms <= deleted_ms);
        denials.drain(..old_denials);
        self.live_denials_from -= old_denials;
        let young_from = first_kept(&self.record.sales, deleted_ms);
        if young_from == 0 {
            return Ok(Retired::default());
        }
        let kept = self.record.sales[young_from..].iter();
        let kept = kept.map(|sale| sale.sold_at_ms);
        let kept = kept.chain(self.record.denials.iter().map(|d| d.decided_at_ms));
        let keep_from = match kept.min() {
            Some(oldest) if self.erased_ms.is_none() => longest_window_start(known, oldest)?,
            _ => i64::MAX,
        };

        let is_dropped = |sale: &mut Sale| {
            sale.sold_at_ms < keep_from && sale.changes_ms().all(|at_ms| at_ms <= deleted_ms)
        };
        let dropped: Vec<Sale> = self
            .record
            .sales
            .extract_if(..young_from, is_dropped)
            .collect();
        self.live_sales_from -= dropped.len();
        let mut retired = Retired::default();
        for sale in &dropped {
            self.fold(sale, known)?;
            retired.add(sale, known);
        }
        Ok(retired)
    }
}

/// Index of the first sale whose retention time began after this instant. All later ones count as kept too.
fn first_kept(sales: &[Sale], after_ms: i64) -> usize {
    let first = sales.iter().position(|sale| kept_from_ms(sale) > after_ms);
    first.unwrap_or(sales.len())
}

/// Start of a sale's retention time, Unix milliseconds.
fn kept_from_ms(sale: &Sale) -> i64 {
    sale.recorded_at_ms.max(sale.dated_ms())
}

/// Start of the longest window, by any rule of the program, that holds the instant.
fn longest_window_start(known: &KnownProgram, at_ms: i64) -> Result<i64, CoreError> {
    let mut start_ms = at_ms;
    for rule in known.program.rules() {
        // Closed rules count too.
        if rule
            .window
            .first_day(known.calendar.day(at_ms)?.date)
            .is_some()
        {
            start_ms = start_ms.min(known.calendar.window(rule.window.into(), at_ms)?.start_ms);
        }
    }
    Ok(start_ms)
}
