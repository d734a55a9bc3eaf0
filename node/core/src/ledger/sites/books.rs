//! The books of sites (`docs/internals/adr/0037`).
//!
//! At the first change of a day, the totals of a stock are copied to a dated row. The totals at the start of any day are therefore
//! those of the first row from that day on, or else those of the stock itself. A statement is the difference of two such totals.
//!
//! Invariants: from cluster version 6 on, [`Book::open`] precedes every change of a stock; nothing is booked on a day that has ended;
//! sales reach a stock only through [`Book::enter`].

mod days;
pub(crate) mod notes;
pub(crate) mod statements;
mod totals;

use derive_more::Constructor;
use quorate_proto::{
    books::{Books, Movements, Parts},
    encoding::DecodeError,
    ids::{ProductId, ProgramId, SiteKey},
    stock::StockRecord,
    time::LocalDay,
};

use crate::{
    error::CoreError,
    keys,
    ledger::{rows, step::Step},
    limits,
    state::Overlay,
};

pub(crate) use days::ProductDays;
pub use notes::BookNotes;
pub use totals::Totals;

/// The books of one stock. The caller stores the stock afterwards.
#[derive(Constructor)]
pub(crate) struct Book<'b, 'v> {
    overlay: &'b mut Overlay<'v>,
    site: SiteKey,
    product: ProductId,
    stock: &'b mut StockRecord,
}

impl Book<'_, '_> {
    /// Prepares the stock for a change at this instant, Unix milliseconds, and returns the day on which that is booked.
    pub(crate) fn open(
        &mut self,
        days: &ProductDays<'_>,
        now_ms: i64,
    ) -> Result<LocalDay, CoreError> {
        let (site, product, today) = (&self.site, &self.product, days.open_at(now_ms)?);
        // One day ahead is a change of the time zone, and is waited out. Further ahead was a wrong clock: those days have not been.
        if let Some(books) = self
            .stock
            .books
            .as_mut()
            .filter(|it| it.day > today.plus(1))
        {
            let ahead = keys::day_totals_from(site, product, today);
            let opening = Totals::of_days(&*self.overlay, &ahead, 1)?.pop();
            rows::delete(self.overlay, &ahead, usize::MAX)?;
            if let Some((_, opening)) = opening {
                rows::store(
                    self.overlay,
                    keys::day_totals(site, product, today),
                    &opening,
                );
            }
            books.day = today;
            books.unbooked_day = books.unbooked_day.map(|day| day.min(today));
        }
        self.begin_day(days, today)
    }

    /// Copies the totals, unless the books have reached this day. Returns their day.
    pub(crate) fn begin_day(
        &mut self,
        days: &ProductDays<'_>,
        day: LocalDay,
    ) -> Result<LocalDay, CoreError> {
        if let Some(books) = self.stock.books.filter(|books| books.day >= day) {
            return Ok(books.day);
        }
        let opening = self.totals()?;
        rows::store(
            self.overlay,
            keys::day_totals(&self.site, &self.product, day),
            &opening,
        );
        let first = Books {
            day,
            unbooked_day: unbooked_day(self.stock, days)?,
            parts: Parts::default(),
            program: None,
            acceptance: None,
        };
        self.stock.books.get_or_insert(first).day = day;
        Ok(day)
    }

    /// Books sales and returns with their parts. `program`: `None` if it is not known, as before cluster version 7.
    pub(crate) fn enter(
        &mut self,
        program: Option<ProgramId>,
        moved: &Movements,
    ) -> Result<(), CoreError> {
        if self.stock.books.is_some_and(|it| it.program != program) {
            let totals = self.totals()?;
            rows::store(
                self.overlay,
                keys::shares(&self.site, &self.product),
                &totals,
            );
        }
        let parts = Movements::of(self.stock).plus(moved).parts;
        self.stock.sold = self.stock.sold.saturating_add_signed(moved.sold);
        self.stock.voided = self.stock.voided.saturating_add_signed(moved.returned);
        if let Some(books) = &mut self.stock.books {
            (books.program, books.parts) = (program, parts);
        }
        Ok(())
    }

    fn totals(&self) -> Result<Totals, CoreError> {
        Totals::of(&*self.overlay, (&self.site, &self.product), self.stock)
    }
}

/// Marks sales and returns as those of earlier days.
pub(crate) const fn mark_late(moved: &mut Movements) {
    (moved.parts.sold_late, moved.parts.returned_late) = (moved.sold, moved.returned);
}

/// Marks sales and returns as the effect of a restore or a repair, which has changed what is irregular by so many steps.
pub(crate) fn mark_corrected(moved: &mut Movements, irregular: i64) {
    moved.parts.corrected = moved.handed_over();
    moved.parts.sold_irregular = irregular.max(0);
    moved.parts.irregular_cleared = (-irregular).max(0);
}

/// Erases the totals of the stock at `key` that no statement needs any more.
pub(crate) fn erase(step: &mut Step<'_, '_>, key: &[u8]) -> Result<(), CoreError> {
    let (site, product) = stock_of(key).map_err(|fault| rows::damaged(key, fault))?;
    // A local day begins up to a day after that of UTC.
    let kept_from = LocalDay::of_utc(step.trusted_ms()).plus(-limits::STATEMENT_DAYS_KEPT - 1);
    let old = keys::day_totals_before(&site, &product, kept_from);
    rows::delete(step.overlay, &old, limits::DAY_TOTALS_ERASED_MAX)
}

/// The last day on which the stock may have changed without a copy of its totals.
fn unbooked_day(
    stock: &StockRecord,
    days: &ProductDays<'_>,
) -> Result<Option<LocalDay>, CoreError> {
    match stock.books {
        Some(books) => Ok(books.unbooked_day),
        None if Movements::of(stock) == Movements::default() => Ok(None),
        None => days.at(stock.updated_at_ms).map(Some),
    }
}

fn stock_of(key: &[u8]) -> Result<(SiteKey, ProductId), DecodeError> {
    let stock = keys::site_of(key).zip(keys::product_of(key));
    stock.ok_or_else(|| DecodeError::invalid("key", "does not name a stock"))
}
