//! One citizen's record at an instant: which entries are inside the retention time, which count, and the stamp of the
//! next entry (see [`super::history`]).

use std::{borrow::Cow, collections::BTreeMap};

use quorate_proto::{
    counts::SoldUnits,
    ids::{ProductId, RequestId, SiteCode},
    program::Program,
    sale::{Claims, Sale, VoidBy},
    time::LocalDay,
};

use super::{
    outside::{self, Taken},
    rebuild,
    record::{CitizenRecord, Denial, EarlyVoid},
    redate,
};
use crate::{
    error::CoreError,
    ledger::{
        errors::{Undecided, is_set_aside},
        facts::ShardMeta,
        legacy,
        rows::{self, KnownProgram},
        rules::{
            calendar::Calendar,
            ration::{self, Holder},
            usage::Usage,
        },
        sales::grant,
    },
    limits,
    state::StateReader,
};

/// A citizen's record, and which of it is inside the retention time.
#[derive(Debug)]
pub(crate) struct Account {
    pub(crate) key: Vec<u8>,
    /// From cluster version 6 on, it has its `usage` once the account is open.
    pub(crate) record: CitizenRecord,
    pub(crate) now_ms: i64,
    /// Entries of this instant or earlier are expired.
    expired_ms: i64,
    /// Entries of this instant or earlier are erased; not after `expired_ms`. `None` before the fourth cluster version, which
    /// goes by `now_ms` and [`limits::DELETION_MS`].
    pub(crate) erased_ms: Option<i64>,
    /// Entries in `record` that still have a row of their own.
    pub(crate) taken: Taken,
    /// Sales that have left `record`, and have yet to be counted as retired.
    pub(crate) dropped: Vec<Sale>,
    /// Whether opening it has corrected the dates of a wrong clock.
    pub(crate) is_redated: bool,
}

/// What a request id was used for. The numbers are indexes into the record's sales or denials, and into a sale's void attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestUse {
    Sale { index: usize },
    Denial { index: usize },
    Void { sale: usize, attempt: usize },
    Settlement { sale: usize },
}

/// Sales that were dropped from the record, and their units, without copies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Retired {
    pub(crate) sales: u64,
    pub(crate) units: u64,
    /// By site and product.
    pub(crate) by_stock: BTreeMap<(SiteCode, ProductId), SoldUnits>,
}

impl Retired {
    /// Adds a sale that is being dropped.
    pub(crate) fn add(&mut self, sale: &Sale, known: &KnownProgram) {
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

/// The product and the steps of each line of a sale that count towards the ration.
pub(crate) fn counted_lines(sale: &Sale) -> impl Iterator<Item = (Option<ProductId>, u64)> {
    let lines = sale.lines().filter(|_| sale.void().is_none());
    lines.map(|line| (line.product, line.kept.into()))
}

impl Account {
    /// Looks at a record at the shard's time.
    pub(crate) fn new(key: Vec<u8>, record: CitizenRecord, now_ms: i64) -> Self {
        Self {
            key,
            record,
            now_ms,
            expired_ms: now_ms.saturating_sub(limits::RETENTION_MS),
            erased_ms: None,
            taken: Taken::default(),
            dropped: Vec::new(),
            is_redated: false,
        }
    }

    /// Prepares it for decisions: it gets the form of the shard's version, and the entries of these requests even if they have
    /// rows of their own. Refuses a record that is set aside.
    pub(crate) fn open(
        &mut self,
        state: &dyn StateReader,
        facts: &ShardMeta,
        known: &KnownProgram,
        requests: &[RequestId],
    ) -> Result<(), Undecided> {
        if self.record.set_aside_ms.is_some() {
            return Err(is_set_aside().into());
        }
        if facts.counts_by_fixed_days() && self.record.usage.is_none() {
            rebuild::convert(state, self, known)?;
        }
        // A conversion that has taken rows back is written first.
        if self.taken.sales.is_empty() {
            redate::redate(state, facts, self, known)?;
        }
        for id in requests {
            legacy::older_sales::take_back(state, self, *id, known)?;
            outside::take_back(state, self, *id)?;
        }
        Ok(())
    }

    /// The day on which a sale of this instant counts from now on; `None` before cluster version 6.
    pub(crate) fn day_of(
        &self,
        sold_at_ms: i64,
        known: &KnownProgram,
    ) -> Result<Option<LocalDay>, CoreError> {
        let day = self
            .counts_by_fixed_days()
            .then(|| known.calendar.day(sold_at_ms));
        Ok(day.transpose()?.map(|day| day.number))
    }

    /// Adds the sale that is being recorded, and counts it.
    pub(crate) fn add_sale(&mut self, sale: Sale) {
        if let Some((usage, day)) = self.record.usage.as_mut().zip(sale.day) {
            usage.add(day, counted_lines(&sale));
            // A row is named by its request id. An expired sale with the same id is erased early, and still counts.
            let same_id = |other: &mut Sale| other.request_id == sale.request_id;
            self.dropped
                .extend(self.record.sales.extract_if(.., same_id));
        }
        self.record.sales.reserve_exact(1);
        self.record.sales.push(sale);
    }

    /// Settles or undoes the sale at this index, and counts it as it is then.
    pub(crate) fn change_sale(
        &mut self,
        index: usize,
        change: impl FnOnce(&mut Sale),
    ) -> Result<(), CoreError> {
        let sale = &mut self.record.sales[index];
        let Some(usage) = &mut self.record.usage else {
            change(sale);
            return Ok(());
        };
        let day = uncount(usage, sale, &self.key)?;
        change(sale);
        usage.add(day, counted_lines(sale));
        Ok(())
    }

    /// Adds a sale that was recorded before most others, and is counted already. Returns its index.
    pub(crate) fn insert_oldest(&mut self, sale: Sale) -> usize {
        let sales = &mut self.record.sales;
        let index = sales.partition_point(|other| other.recorded_at_ms < sale.recorded_at_ms);
        sales.insert(index, sale);
        index
    }

    /// Whether an instant is inside the retention time.
    pub(crate) const fn is_recent(&self, at_ms: i64) -> bool {
        at_ms > self.expired_ms
    }

    /// Whether a sale is inside the retention time.
    pub(crate) fn is_live(&self, sale: &Sale) -> bool {
        self.is_recent(kept_from_ms(sale))
    }

    /// Entries of this instant or earlier expired long ago; see [`limits::DELETION_MS`].
    pub(crate) fn deleted_ms(&self) -> i64 {
        let by_clock_ms = self.now_ms.saturating_sub(limits::DELETION_MS);
        self.erased_ms.unwrap_or(by_clock_ms)
    }

    /// Whether everything about a sale expired long ago, also its settlement and the attempts to undo it.
    pub(crate) fn is_deletable(&self, sale: &Sale) -> bool {
        let deleted_ms = self.deleted_ms();
        kept_from_ms(sale) <= deleted_ms && sale.changes_ms().all(|at_ms| at_ms <= deleted_ms)
    }

    /// Whether the record itself has an entry that expired long ago.
    pub(crate) fn has_deletable(&self, known: &KnownProgram) -> Result<bool, CoreError> {
        let record = &self.record;
        let denied = record.denials.iter().map(|it| it.decided_at_ms);
        let voids = record.early_voids.iter().flatten();
        let mut times = denied.chain(voids.map(|it| it.decided_at_ms));
        let first_day = record.usage.as_ref().and_then(|it| it.days().next());
        let kept_day = self.first_kept_day(known)?;
        Ok(times.any(|at_ms| at_ms <= self.deleted_ms())
            || record.sales.iter().any(|sale| self.is_deletable(sale))
            || record
                .totals
                .iter()
                .any(|day| !legacy::counting::can_count(self, day.last_ms, known))
            || first_day.is_some_and(|day| day < kept_day)
            || (record.grants.iter()).any(|it| grant::is_due(it, kept_day, self.deleted_ms())))
    }

    /// The sums of earlier days are erased. It goes by the time by which the shard erases, so a wrong clock loses nothing.
    fn first_kept_day(&self, known: &KnownProgram) -> Result<LocalDay, CoreError> {
        let horizons = known.program.horizons();
        let erased_ms = self.deleted_ms() + horizons.sales_ms - horizons.sums_ms;
        Ok(known.calendar.day(erased_ms.max(0))?.number.plus(1))
    }

    /// The index of the last sale with this request id, also if it has expired.
    pub(crate) fn stored_sale(&self, id: RequestId) -> Option<usize> {
        self.record
            .sales
            .iter()
            .rposition(|sale| sale.request_id == id)
    }

    /// Sales before this index are expired: the retention time has passed since they were recorded and since their date. The
    /// latter matters for a slip from a clock that was ahead: until then it would not be refused as too old.
    pub(crate) fn live_sales_from(&self) -> usize {
        first_kept(&self.record.sales, self.expired_ms)
    }

    /// What this request id was used for inside the retention time. An attempt to undo a sale expires by its own time,
    /// which may be later than that of the sale.
    pub(crate) fn use_of(&self, id: RequestId) -> Option<RequestUse> {
        let live_from = self.live_sales_from();
        for (index, sale) in self.record.sales.iter().enumerate() {
            if sale.request_id == id && index >= live_from {
                return Some(RequestUse::Sale { index });
            }
            let mut attempts = sale.void_attempts.iter();
            let attempt = attempts.position(|attempt| {
                attempt.request_id == id && attempt.decided_at_ms > self.expired_ms
            });
            if let Some(attempt) = attempt {
                return Some(RequestUse::Void {
                    sale: index,
                    attempt,
                });
            }
            if sale
                .settlement()
                .is_some_and(|it| it.request_id == id && self.is_recent(it.decided_at_ms))
            {
                return Some(RequestUse::Settlement { sale: index });
            }
        }
        let mut denials = self.record.denials.iter();
        let index = denials.position(|it| it.request_id == id && self.is_recent(it.decided_at_ms));
        index.map(|index| RequestUse::Denial { index })
    }

    /// The instant at which a sale is decided: now, or a little later, so that every void and settlement before it has an
    /// earlier stamp, and every sale and denial before it no later one. Before cluster version 7, it is much later
    /// if the shard's clock was set back.
    pub(crate) fn decision_ms(&self) -> i64 {
        let sold = self.last_sale_ms().max(self.last_denial_ms());
        let sold = sold.unwrap_or(i64::MIN);
        let outside = self.record.outside.as_ref().and_then(|it| it.changed_ms);
        let changed = self.record.sales.iter().filter_map(last_change_ms).max();
        let after_voids = changed.max(outside).map_or(i64::MIN, |last| last + 1);
        self.now_ms.max(sold).max(after_voids)
    }

    /// The same, but not before the last day on which anything counts. An update of the time zone rules can take the date back, and
    /// a window that ends today would then miss that day.
    pub(crate) fn judged_ms(&self, known: &KnownProgram) -> Result<i64, CoreError> {
        let at_ms = self.decision_ms();
        let usage = self.record.usage.as_ref();
        let last_sale = usage.and_then(|it| it.days().next_back());
        match last_sale.max(self.record.grants.last().map(|it| it.day)) {
            Some(last) if last > known.calendar.day(at_ms)?.number => {
                known.calendar.days_after(last.date(), 0, at_ms)
            }
            _ => Ok(at_ms),
        }
    }

    /// The stamp of a sale decided at `decided_ms`: later than every denial.
    pub(crate) fn sale_stamp_ms(&self, decided_ms: i64) -> i64 {
        let after_denials = self.last_denial_ms().map_or(i64::MIN, |last| last + 1);
        decided_ms.max(after_denials)
    }

    /// The instant at which a void or a settlement is decided: not before any sale or denial.
    pub(crate) fn void_decision_ms(&self) -> i64 {
        let sold = self.last_sale_ms().unwrap_or(i64::MIN);
        let denied = self.last_denial_ms().unwrap_or(i64::MIN);
        self.now_ms.max(sold).max(denied)
    }

    /// Adds a denial; the oldest goes when there are too many.
    pub(crate) fn add_denial(&mut self, denial: Denial) {
        self.record.denials.push(denial);
        if self.record.denials.len() > limits::DENIALS_KEPT_MAX {
            self.record.denials.remove(0);
        }
    }

    /// Whether this site has tried to undo the sale before it arrived.
    pub(crate) fn was_voided_early(&self, sale: RequestId, site: SiteCode) -> bool {
        let mut voids = self.record.early_voids.iter().flatten();
        voids.any(|it| {
            (it.sale_request_id, it.site_code) == (sale, site) && self.is_recent(it.decided_at_ms)
        })
    }

    /// Adds a void that has arrived before its sale. Before cluster version 6, the oldest goes when there are too many.
    pub(crate) fn add_early_void(&mut self, void: EarlyVoid) {
        let is_bounded = !self.keeps_all_early_voids();
        let voids = self.record.early_voids.get_or_insert_default();
        voids.push(void);
        if is_bounded && voids.len() > limits::EARLY_VOIDS_KEPT_MAX {
            voids.remove(0);
        }
    }

    fn last_sale_ms(&self) -> Option<i64> {
        let outside = self.record.outside.as_ref().and_then(|it| it.sold_ms);
        outside.max(self.record.sales.last().map(|sale| sale.recorded_at_ms))
    }

    fn last_denial_ms(&self) -> Option<i64> {
        let outside = self.record.outside.as_ref().and_then(|it| it.denied_ms);
        outside.max(self.record.denials.last().map(|it| it.decided_at_ms))
    }

    /// The holder as they are now.
    pub(crate) fn holder(
        &self,
        known: &KnownProgram,
        claims: Claims,
    ) -> Result<Holder<'_>, CoreError> {
        Ok(Holder {
            claims,
            row: self.record.row.as_deref().copied().unwrap_or_default(),
            usage: match &self.record.usage {
                Some(usage) => Cow::Borrowed(usage),
                None => Cow::Owned(legacy::counting::usage(self, known, None)?),
            },
            grants: &self.record.grants,
        })
    }

    /// Sales that this site has undone on the local day of the instant.
    pub(crate) fn voids_by(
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
    pub(crate) fn remaining(
        &self,
        known: &KnownProgram,
        claims: Claims,
        product: Option<ProductId>,
        at_ms: i64,
    ) -> Result<u32, CoreError> {
        let holder = self.holder(known, claims)?;
        Ok(ration::remaining(known, &holder, std::iter::once(product), at_ms)?[0])
    }

    /// The same for the product of each line of a sale.
    pub(crate) fn remaining_of_lines(
        &self,
        known: &KnownProgram,
        claims: Claims,
        sale: &Sale,
        at_ms: i64,
    ) -> Result<Vec<u32>, CoreError> {
        let products = sale.lines().map(|line| line.product);
        ration::remaining(known, &self.holder(known, claims)?, products, at_ms)
    }

    /// Drops entries and sums that expired long ago, before the record is written. An old sale stays while an attempt to undo it
    /// is not as old.
    pub(crate) fn retire(&mut self, known: &KnownProgram) -> Result<(), CoreError> {
        let deleted_ms = self.deleted_ms();
        self.record.early_voids.take_if(|voids| {
            voids.retain(|void| void.decided_at_ms > deleted_ms);
            voids.is_empty()
        });
        let mut totals = std::mem::take(&mut self.record.totals);
        totals.retain(|day| legacy::counting::can_count(self, day.last_ms, known));
        self.record.totals = totals;
        let kept_day = self.first_kept_day(known)?;
        if let Some(usage) = &mut self.record.usage {
            usage.erase_before(kept_day);
        }
        grant::erase(&mut self.record.grants, kept_day, deleted_ms);
        let denials = &mut self.record.denials;
        denials.drain(..denials.partition_point(|denial| denial.decided_at_ms <= deleted_ms));
        let young_from = first_kept(&self.record.sales, deleted_ms);
        if young_from == 0 {
            return Ok(());
        }
        let kept = self.record.sales[young_from..].iter();
        let kept = kept.map(|sale| sale.sold_at_ms);
        let kept = kept.chain(self.record.denials.iter().map(|d| d.decided_at_ms));
        let keep_from = match kept.min() {
            Some(oldest) if self.erased_ms.is_none() => {
                legacy::counting::longest_window_start(known, oldest)?
            }
            _ => i64::MAX,
        };
        let is_dropped = |sale: &mut Sale| {
            sale.sold_at_ms < keep_from && sale.changes_ms().all(|at_ms| at_ms <= deleted_ms)
        };
        self.dropped
            .extend(self.record.sales.extract_if(..young_from, is_dropped));
        Ok(())
    }
}

/// Takes a sale of the record at `key` out of what counts, and returns its day.
pub(crate) fn uncount(usage: &mut Usage, sale: &Sale, key: &[u8]) -> Result<LocalDay, CoreError> {
    let day = sale
        .day
        .filter(|day| usage.subtract(*day, counted_lines(sale)).is_ok());
    day.ok_or_else(|| rows::bad_record(key, "has a sale that is missing in the sum of its day"))
}

/// When a sale was settled or undone, whichever is later. Unix milliseconds.
pub(super) fn last_change_ms(sale: &Sale) -> Option<i64> {
    let settled_ms = sale.settlement().map(|it| it.decided_at_ms);
    sale.voided_at_ms().max(settled_ms)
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
