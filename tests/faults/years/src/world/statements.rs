//! Statements. They add up to the stock, which the audit compares with the model, and a closed day never changes. So whatever has
//! reached a site between two readings is booked on one of the days between them.

use std::collections::BTreeMap;

use quorate_core::{checkpoint, keys};
use quorate_proto::{
    books::{BookedPeriod, StatementQuery, StatementScope, StockStatement},
    ids::{ProductId, ProgramId, SiteKey},
    query::Query,
    time::LocalDay,
};
use rand::RngExt as _;

use super::World;
use crate::{
    cluster::failed,
    excuse::Excuse,
    failure::{Check, Checked},
    model::{HOUR_MS, date_of},
};

/// Days before today that are promised to be kept.
const KEPT_DAYS: i64 = 400;

/// Days after today beyond which no wrong clock has booked anything.
pub(super) const FAR_AHEAD_DAYS: i64 = 100;

pub(super) type Stock = (SiteKey, ProductId);

/// What earlier readings have shown.
#[derive(Debug, Default)]
pub(super) struct Known {
    days: BTreeMap<(Stock, LocalDay), BookedPeriod>,
    /// `days` has all lines up to this day, and they are final.
    closed_through: i64,
}

impl Known {
    /// A repair or a restore loses what was booked since this day.
    pub(super) fn note_loss(&mut self, day: i64) {
        self.closed_through = self.closed_through.min(day - 2);
    }
}

impl World {
    pub(super) fn compare_statements(&mut self) -> Checked {
        if !self.cluster.is_sixth() {
            return Ok(());
        }
        let today = self.today();
        let (oldest, last) = (today - KEPT_DAYS, today + FAR_AHEAD_DAYS);
        let days = self.statements(oldest, last, true)?;
        let closed = local(oldest)..=local(self.statements.closed_through);
        let changed = days.iter().chain(&self.statements.days).find(|(key, _)| {
            let figures = |lines: &BTreeMap<_, BookedPeriod>| {
                lines.get(*key).map(|it| (it.opening, it.moved))
            };
            closed.contains(&key.1) && figures(&days) != figures(&self.statements.days)
        });
        let changed = changed.map(|(key, _)| {
            (
                *key,
                self.statements.days.get(key).copied(),
                days.get(key).copied(),
            )
        });
        self.expect(
            Check::Statement,
            "a closed day that has changed",
            changed,
            Ok(None),
        )?;

        let first = self.random.random_range(oldest..=today);
        let periods = self.statements(first, last, false)?;
        for (stock, on_hand) in self.stocks()? {
            let period = periods.get(&(stock, local(first)));
            let mut balance = period.map_or(0, |it| it.opening);
            for (_, day) in days.range((stock, local(first))..=(stock, local(last))) {
                self.expect(
                    Check::Statement,
                    ("the opening of", day),
                    day.opening,
                    Ok(balance),
                )?;
                balance = day.closing();
            }
            let closing = period.map_or(0, BookedPeriod::closing);
            self.expect(
                Check::Statement,
                ("the closing of", stock),
                [balance, closing],
                Ok([on_hand; 2]),
            )?;
        }

        // An update of the time zone can move midnight by an hour.
        self.statements.closed_through = self.model.zone.day(self.now_ms() - 2 * HOUR_MS) - 1;
        let closed_through = local(self.statements.closed_through);
        let is_right = |it: &BookedPeriod| it.is_closed || it.last > closed_through;
        self.ensure(
            Check::Statement,
            "past days are closed",
            days.values().all(is_right),
        )?;
        self.statements.days = days;
        Ok(())
    }

    /// Looks for days that are overdue.
    pub(super) fn compare_erased_days(&mut self) -> Checked {
        if !self.cluster.is_sixth() {
            return Ok(());
        }
        let rows = self
            .cluster
            .shards
            .values()
            .flat_map(|shard| shard.rows.keys());
        let due = local(self.today() - KEPT_DAYS - 6);
        let overdue = rows
            .filter_map(|key| keys::day_of_totals(key))
            .find(|day| *day < due);
        let is_on_time = self.probations.are_over();
        self.expect(
            Check::KeptTooLong,
            "totals of a day",
            overdue,
            is_on_time.then_some(None).ok_or(Excuse::UntrustedClock),
        )
    }

    /// The lines of all sites, by stock and first day.
    fn statements(
        &self,
        first: i64,
        last: i64,
        by_day: bool,
    ) -> Checked<BTreeMap<(Stock, LocalDay), BookedPeriod>> {
        let scope = StatementScope {
            site: None,
            first: local(first),
            last: local(last),
            by_day,
            program: None,
        };
        self.lines_in(scope)
    }

    /// One line for each stock.
    pub(super) fn period(
        &self,
        first: LocalDay,
        last: LocalDay,
        program: Option<ProgramId>,
    ) -> Checked<BTreeMap<Stock, BookedPeriod>> {
        let lines = self.lines_in(StatementScope {
            site: None,
            first,
            last,
            by_day: false,
            program,
        })?;
        Ok(lines
            .into_iter()
            .map(|((stock, _), line)| (stock, line))
            .collect())
    }

    fn lines_in(
        &self,
        scope: StatementScope,
    ) -> Checked<BTreeMap<(Stock, LocalDay), BookedPeriod>> {
        let query = |page| Query::Statements(StatementQuery { scope, page });
        let statements = self.cluster.gather::<StockStatement>(query)?.into_iter();
        let lines = statements.flat_map(|it| {
            let stock = (it.site, it.product);
            it.periods
                .into_iter()
                .map(move |period| ((stock, period.first), period))
        });
        Ok(lines.collect())
    }

    /// Each with its steps on hand.
    fn stocks(&self) -> Checked<Vec<(Stock, i64)>> {
        let mut stocks = Vec::new();
        for (id, shard) in &self.cluster.shards {
            let audit = checkpoint::audit_sites(&shard.rows, *id).map_err(failed)?;
            stocks.extend(
                audit
                    .stock
                    .iter()
                    .map(|it| ((it.site, it.product), it.stock.on_hand())),
            );
        }
        Ok(stocks)
    }
}

fn local(day: i64) -> LocalDay {
    date_of(day).into()
}
