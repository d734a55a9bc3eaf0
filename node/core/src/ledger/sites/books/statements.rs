//! Reads statements: what has moved at a site between two local days.

use quorate_proto::{
    books::{BookedPeriod, Movements, StatementQuery, StatementScope, StockStatement},
    ids::{ProductId, ShardId, SiteKey},
    query::Page,
    site::SiteRecord,
    stock::StockRecord,
    time::LocalDay,
};

use super::{BookNotes, ProductDays, Totals, stock_of, unbooked_day};
use crate::{
    codec,
    error::CoreError,
    keys,
    ledger::{
        errors::{Undecided, check_site},
        facts::ShardMeta,
        reports, rows,
    },
    limits,
    state::StateReader,
};

/// The statements of the next stocks, by site and product. Stocks that are empty and have not moved are left out, so a period that
/// has ended gets no further lines.
pub(crate) fn read(
    state: &dyn StateReader,
    (shard, facts): (ShardId, &ShardMeta),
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
    let notes = BookNotes::load(state, shard, facts)?;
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
        let days = ProductDays::of(product, programs.values(), notes.as_ref());
        let disturbed = notes
            .as_ref()
            .map(|it| it.disturbed_days(&days))
            .transpose()?
            .unwrap_or_default();
        let (open_from, unbooked_day) =
            (days.open_at(booked_from_ms)?, unbooked_day(&stock, &days)?);
        let mut periods = Vec::new();
        for (first, last, opening, closing) in spans(state, (&site, &product), &stock, scope)? {
            let (moved, attribution) = closing.since(&opening).of_program(scope.program);
            let (opening, unsettled_closing) = (
                opening.all().balance(),
                closing.of_program(scope.program).0.parts.unsettled,
            );
            let disturbance = disturbed
                .iter()
                .find(|(from, until)| *from <= last && first <= *until);
            let is_partial = unbooked_day >= Some(first);
            let shows_stock =
                !scope.by_day && (opening != 0 || unsettled_closing != 0 || is_partial);
            if shows_stock || moved != Movements::default() || attribution.others != 0 {
                periods.push(BookedPeriod {
                    first,
                    last,
                    opening,
                    moved,
                    is_closed: last < open_from,
                    is_partial,
                    attribution,
                    unsettled_closing,
                    recheck_from: disturbance.map(|(from, _)| *from),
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
type Span = (LocalDay, LocalDay, Totals, Totals);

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
        let stored = is_stored
            .then(|| Totals::of_days(state, &later, 1))
            .transpose()?;
        let stored = stored.and_then(|mut rows| rows.pop());
        stored.map_or_else(
            || Totals::of(state, (site, product), stock),
            |(_, totals)| Ok(totals),
        )
    };
    let after = scope.last.plus(1);
    let closing = at_start_of(after)?;
    if !scope.by_day {
        let opening = at_start_of(scope.first)?;
        return Ok(vec![(scope.first, scope.last, opening, closing)]);
    }
    let period = [scope.first, after].map(|day| keys::day_totals(site, product, day));
    let days = Totals::of_days(state, &period.into(), usize::MAX)?;
    let closings = days
        .iter()
        .skip(1)
        .map(|(_, next)| next.clone())
        .chain([closing]);
    let span = |((day, opening), closing)| (day, day, opening, closing);
    Ok(days.iter().cloned().zip(closings).map(span).collect())
}
