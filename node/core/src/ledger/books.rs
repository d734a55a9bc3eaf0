//! Statements: what has moved at a site between two local days (`docs/internals/adr/0037`).
//!
//! At the first change of a day, the totals of a stock are copied to a dated row. The totals at the start of any day are therefore
//! those of the first row from that day on, or else those of the stock itself. A statement is the difference of two such totals.
//!
//! Invariants: from cluster version 6 on, [`open`] precedes every change of a stock; nothing is booked on a day that has ended.

use quorate_proto::{
    books::{
        BookedPeriod, Books, Movements, Parts, StatementQuery, StatementScope, StockStatement,
    },
    encoding::DecodeError,
    ids::{ProductId, ShardId, SiteKey},
    query::Page,
    sale::{DenialReason, SaleKind},
    site::SiteRecord,
    stock::{OutboxRow, StockRecord},
    time::LocalDay,
};

use super::{
    errors::{Undecided, check_site},
    facts::ShardFacts,
    reports,
    rows::{self, KnownProgram},
    step::Step,
};
use crate::{codec, error::CoreError, keys, limits, state::StateReader};

/// How far the first time zone is ahead of UTC, milliseconds.
const FIRST_ZONE_MS: i64 = 14 * 60 * 60 * 1000;

/// The local days of one product.
pub(crate) struct ProductDays<'p>(Vec<&'p KnownProgram>);

impl<'p> ProductDays<'p> {
    /// By those of the programs that sell it.
    pub(crate) fn of(
        product: ProductId,
        programs: impl IntoIterator<Item = &'p KnownProgram>,
    ) -> Self {
        let sells =
            |it: &&KnownProgram| !it.program.is_removed() && it.program.has_product(product);
        Self(programs.into_iter().filter(sells).collect())
    }

    /// The earliest day that any of the programs has at this instant. A removed program has no time zone any more. Its day is the
    /// latest on earth, which cannot have ended in the zone that it had.
    fn at(&self, at_ms: i64) -> Result<LocalDay, CoreError> {
        let mut earliest = LocalDay::of_utc(at_ms.saturating_add(FIRST_ZONE_MS));
        for known in &self.0 {
            earliest = earliest.min(known.calendar.day(at_ms)?.number);
        }
        Ok(earliest)
    }
}

/// Prepares a stock for a change at the time of the batch.
pub(super) fn open(
    step: &mut Step<'_, '_>,
    (site, product): (&SiteKey, &ProductId),
    stock: &mut StockRecord,
    days: &ProductDays<'_>,
) -> Result<(), CoreError> {
    if !step.facts.is_sixth() {
        return Ok(());
    }
    let today = days.at(step.now_ms)?;
    // One day ahead is a change of the time zone, and is waited out. Further ahead was a wrong clock: those days have not been.
    if let Some(books) = stock.books.as_mut().filter(|it| it.day > today.plus(1)) {
        let ahead = keys::day_totals_from(site, product, today);
        let opening = totals(&*step.overlay, &ahead, 1)?.pop();
        rows::delete(step.overlay, &ahead, usize::MAX)?;
        if let Some((_, opening)) = opening {
            rows::store(
                step.overlay,
                keys::day_totals(site, product, today),
                &opening,
            );
        }
        books.day = today;
        books.unbooked_day = books.unbooked_day.map(|day| day.min(today));
    }
    if let Some((day, opening)) = begin_day(stock, days, step.now_ms)? {
        rows::store(step.overlay, keys::day_totals(site, product, day), &opening);
    }
    Ok(())
}

/// If this is the first change of its day, returns that day and the totals that the caller must store for it.
pub(crate) fn begin_day(
    stock: &mut StockRecord,
    days: &ProductDays<'_>,
    now_ms: i64,
) -> Result<Option<(LocalDay, Movements)>, CoreError> {
    let day = days.at(now_ms)?;
    if stock.books.is_some_and(|books| books.day >= day) {
        return Ok(None);
    }
    let opening = Movements::of(stock);
    stock.books = Some(Books {
        day,
        unbooked_day: unbooked_day(stock, days)?,
        parts: opening.parts,
    });
    Ok(Some((day, opening)))
}

/// Notes the parts of what an outbox row has changed. `before`: the totals of the stock without it.
pub(super) fn note_row(
    stock: &mut StockRecord,
    before: &Movements,
    row: &OutboxRow,
    days: &ProductDays<'_>,
) -> Result<(), CoreError> {
    let moved = Movements::of(stock).since(before);
    let Some(Books { day, parts, .. }) = &mut stock.books else {
        return Ok(());
    };
    if row.sale.kind == SaleKind::Paper {
        parts.sold_on_paper += moved.sold;
    }
    let irregular = match row.sale.fault() {
        None => 0,
        Some((DenialReason::OverLimit, None)) => row.sale.over_by,
        Some(_) => row.sale.quantity,
    };
    parts.sold_irregular += moved.sold.clamp(0, irregular.into());
    if days.at(row.sold_at_ms)? < *day {
        mark_late(parts, &moved);
    }
    Ok(())
}

/// Marks sales and returns as those of earlier days.
pub(crate) const fn mark_late(parts: &mut Parts, moved: &Movements) {
    parts.sold_late += moved.sold;
    parts.returned_late += moved.returned;
}

/// Erases the totals of the stock at `key` that no statement needs any more.
pub(super) fn erase(step: &mut Step<'_, '_>, key: &[u8]) -> Result<(), CoreError> {
    let (site, product) = stock_of(key).map_err(|fault| rows::damaged(key, fault))?;
    // A local day begins up to a day after that of UTC.
    let kept_from = LocalDay::of_utc(step.trusted_ms()).plus(-limits::STATEMENT_DAYS_KEPT - 1);
    let old = keys::day_totals_before(&site, &product, kept_from);
    rows::delete(step.overlay, &old, limits::DAY_TOTALS_ERASED_MAX)
}

/// The statements of the next stocks, by site and product. Stocks that are empty and have not moved are left out, so a period that
/// has ended gets no further lines.
pub(super) fn statements(
    state: &dyn StateReader,
    (shard, facts): (ShardId, &ShardFacts),
    StatementQuery { scope, page }: &StatementQuery,
    now_ms: i64,
) -> Result<Page<StockStatement>, Undecided> {
    let (first, end) = match &scope.site {
        Some(code) => keys::stocks(&check_site(facts, code)?),
        None => facts.range.map(keys::stocks_in).unwrap_or_default(),
    };
    let first = reports::continue_after(first, &page.after).min(end.clone());
    let (stocks, more) = rows::page(state, &first, &end, limits::STATEMENT_STOCKS_MAX)?;
    let programs = rows::load_programs(state, shard)?;
    // The next entry may come from another leader, whose clock is a little behind.
    let booked_from_ms = facts.clock_ms.max(now_ms - limits::CLOSING_DELAY_MS);
    let (mut found, mut lines) = (Vec::<StockStatement>::new(), 0);
    for (index, (key, value)) in stocks.iter().enumerate() {
        if lines >= page.rows_max as usize {
            let next = reports::next_page(&stocks[..index], true);
            return Ok(Page { rows: found, next });
        }
        let read = stock_of(key).and_then(|place| Ok((place, codec::decode(value)?)));
        let ((site, product), stock) = read.map_err(|fault| rows::damaged(key, fault))?;
        let days = ProductDays::of(product, programs.values());
        let (open_from, unbooked_day) = (days.at(booked_from_ms)?, unbooked_day(&stock, &days)?);
        let mut periods = Vec::new();
        for (first, last, opening, closing) in spans(state, (&site, &product), &stock, scope)? {
            let moved = closing.since(&opening);
            let is_partial = unbooked_day >= Some(first);
            let shows_stock = !scope.by_day && (opening.balance() != 0 || is_partial);
            if shows_stock || moved != Movements::default() {
                periods.push(BookedPeriod {
                    first,
                    last,
                    opening: opening.balance(),
                    moved,
                    is_closed: last < open_from,
                    is_partial,
                });
            }
        }
        if periods.is_empty() {
            continue;
        }
        lines += periods.len();
        let profile = match found.last().filter(|last| last.site == site) {
            Some(last) => last.profile.clone(),
            None => rows::load::<SiteRecord>(state, &keys::site_at(&site))?.map(|it| it.profile),
        };
        found.push(StockStatement {
            site,
            profile,
            product,
            periods,
        });
    }
    let next = reports::next_page(&stocks, more);
    Ok(Page { rows: found, next })
}

/// A first and a last day, and the totals before and after them.
type Span = (LocalDay, LocalDay, Movements, Movements);

/// The whole period, or each of its days on which the stock was changed.
fn spans(
    state: &dyn StateReader,
    (site, product): (&SiteKey, &ProductId),
    stock: &StockRecord,
    scope: &StatementScope,
) -> Result<Vec<Span>, CoreError> {
    let at_start_of = |day: LocalDay| {
        let is_stored = stock.books.is_some_and(|books| books.day >= day);
        let later = keys::day_totals_from(site, product, day);
        let stored = is_stored.then(|| totals(state, &later, 1)).transpose()?;
        let stored = stored.and_then(|mut rows| rows.pop());
        Ok::<_, CoreError>(stored.map_or_else(|| Movements::of(stock), |(_, totals)| totals))
    };
    let after = scope.last.plus(1);
    let closing = at_start_of(after)?;
    if !scope.by_day {
        let opening = at_start_of(scope.first)?;
        return Ok(vec![(scope.first, scope.last, opening, closing)]);
    }
    let period = [scope.first, after].map(|day| keys::day_totals(site, product, day));
    let days = totals(state, &period.into(), usize::MAX)?;
    let closings = days.iter().skip(1).map(|(_, next)| *next).chain([closing]);
    let span = |(&(day, opening), closing)| (day, day, opening, closing);
    Ok(days.iter().zip(closings).map(span).collect())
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

/// The first rows of a range of daily totals.
fn totals(
    state: &dyn StateReader,
    range: &(Vec<u8>, Vec<u8>),
    max: usize,
) -> Result<Vec<(LocalDay, Movements)>, CoreError> {
    if range.0 >= range.1 {
        return Ok(Vec::new());
    }
    rows::read(state, range, max, |key, value| {
        let day = keys::day_of_totals(key);
        let day = day.ok_or_else(|| DecodeError::invalid("key", "does not name a day"))?;
        Ok((day, codec::decode(value)?))
    })
}

fn stock_of(key: &[u8]) -> Result<(SiteKey, ProductId), DecodeError> {
    let stock = keys::site_of(key).zip(keys::product_of(key));
    stock.ok_or_else(|| DecodeError::invalid("key", "does not name a stock"))
}
