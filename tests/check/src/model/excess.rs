//! By how much a sale exceeds the ration, in all and line by line.
//!
//! A sale is measured by the limits that held when it was made, beside the other purchases up to its day. A purchase of a later day
//! counts against it only as far as both also exceed the limits of that day: those at its end, or the present ones if it has not ended.
//! A product without an amount is wholly beyond the ration.

use std::collections::BTreeSet;

use jiff::civil::Date;

use super::{
    ration::{Ration, Terms, Usage, includes, is_of_visits},
    register::{Register, Status},
};
use crate::history::{Decimal, Line, program::Limit};

/// Weighted as in [`super::ration`]. Once a sale has it, each part is a whole number of steps.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Excess {
    /// The largest over any limit.
    total: u128,
    lines: Vec<u128>,
}

/// The least and the most that an excess can be. They differ only if the holder's status or the time of an upload is not known.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Bounds {
    pub(crate) least: Excess,
    pub(crate) most: Excess,
}

/// Measures one sale.
#[derive(Clone, Copy)]
pub(crate) struct Measure<'m> {
    pub(crate) terms: &'m Terms<'m>,
    pub(crate) register: &'m Register,
    /// The holder's other sales, and their grants.
    pub(crate) others: &'m Usage<'m>,
    pub(crate) lines: &'m [Line],
    /// Unix milliseconds.
    pub(crate) sold_ms: i64,
    /// The first and the last instant at which the ledger may have measured it.
    pub(crate) measured_ms: (i64, i64),
}

impl Measure<'_> {
    /// Under every status that the holder may have had.
    pub(crate) fn bounds(self) -> Bounds {
        let each = self.register.at(self.sold_ms).map(|it| self.under(it));
        each.reduce(Bounds::or).expect("some row has held")
    }

    /// If the holder had this status when it was sold.
    pub(crate) fn under(self, status: Status<'_>) -> Bounds {
        let sold_on = self.terms.day(self.sold_ms);
        let own = self.on(status, self.sold_ms, sold_on);
        let mut bounds = Bounds::exactly(own.unwrap_or_else(|| Excess::none(self.lines)));
        let days = self.others.sales.iter().map(|it| self.terms.day(it.0));
        for day in days.filter(|day| *day > sold_on).collect::<BTreeSet<_>>() {
            let Some(later) = self.on(status, self.sold_ms, day) else {
                break;
            };
            let statuses = |at_ms| self.register.at(at_ms).map(move |status| (at_ms, status));
            let excused = self
                .instants_of(day)
                .flat_map(statuses)
                .map(|(at_ms, status)| {
                    let of_day = self.on(status, at_ms, day);
                    Bounds::exactly(later.with(of_day.as_ref().unwrap_or(&later), Ord::min))
                });
            let excused = excused.reduce(Bounds::or).expect("some row has held");
            bounds = Bounds {
                least: bounds.least.with(&excused.least, Ord::max),
                most: bounds.most.with(&excused.most, Ord::max),
            };
        }
        bounds.map(|excess| excess.rounded(self.terms, self.lines))
    }

    /// An instant for each rule that may count as that of a later day.
    fn instants_of(self, day: Date) -> impl Iterator<Item = i64> {
        let (first_ms, last_ms) = self.measured_ms;
        let changes = self.terms.rule_changes(self.measured_ms);
        let end_ms = self.terms.last_ms_of(day);
        changes
            .chain([first_ms, last_ms])
            .map(move |at_ms| at_ms.min(end_ms))
    }

    /// By the limits of a status at an instant, in their windows of `day`. `None`: the program was closed.
    fn on(self, status: Status<'_>, at_ms: i64, day: Date) -> Option<Excess> {
        let (terms, lines) = (self.terms, self.lines);
        let up_to_day = self.others.up_to(day, terms);
        let ration: Ration<'_> = terms.ration_on(status, &up_to_day, at_ms, day)?;
        let is_uncovered = |line: &Line| ration.remaining(&line.0).is_none();
        let uncovered = terms.weighted(lines.iter().filter(|line| is_uncovered(line)));
        let mut excess = self.spread(uncovered, is_uncovered);
        for (limit, total) in ration.excesses(lines, self.sold_ms) {
            let spread = self.spread(total, |line| counts(limit, line));
            excess = excess.with(&spread, Ord::max);
        }
        Some(excess)
    }

    /// Blames the last lines first.
    fn spread(self, total: u128, counts: impl Fn(&Line) -> bool) -> Excess {
        let (mut excess, mut rest) = (Excess::none(self.lines), total);
        for (part, line) in excess.lines.iter_mut().zip(self.lines).rev() {
            if counts(line) {
                *part = rest.min(self.terms.weighted([line]));
                rest -= *part;
            }
        }
        Excess { total, ..excess }
    }
}

impl Bounds {
    pub(crate) fn none(lines: &[Line]) -> Self {
        Self::exactly(Excess::none(lines))
    }

    /// Bounds that admit both.
    pub(crate) fn or(self, other: Self) -> Self {
        Self {
            least: self.least.with(&other.least, Ord::min),
            most: self.most.with(&other.most, Ord::max),
        }
    }

    /// Lowers the excess of these lines wherever `to` is lower.
    pub(crate) fn lower(&mut self, to: &Self, terms: &Terms<'_>, lines: &[Line]) {
        self.least = self.least.with(&to.least, Ord::min).rounded(terms, lines);
        self.most = self.most.with(&to.most, Ord::min).rounded(terms, lines);
    }

    /// Takes off what a settlement has given back of each line.
    pub(crate) fn deduct(&mut self, given_back: &[Line], terms: &Terms<'_>) {
        *self = self.clone().map(|mut excess| {
            for (part, line) in excess.lines.iter_mut().zip(given_back) {
                *part = part.saturating_sub(terms.weighted([line]));
            }
            excess.rounded(terms, given_back)
        });
    }

    /// The quantity of the first line that is nearest to the answered one.
    pub(crate) fn nearest(&self, answered: Decimal, terms: &Terms<'_>, lines: &[Line]) -> Decimal {
        let quantity = |excess: &Excess| terms.fitting(&lines[0].0, excess.total);
        answered
            .max(quantity(&self.least))
            .min(quantity(&self.most))
    }

    fn exactly(excess: Excess) -> Self {
        Self {
            least: excess.clone(),
            most: excess,
        }
    }

    fn map(self, change: impl Fn(Excess) -> Excess) -> Self {
        Self {
            least: change(self.least),
            most: change(self.most),
        }
    }
}

impl Excess {
    pub(crate) const fn is_zero(&self) -> bool {
        self.total == 0
    }

    fn none(lines: &[Line]) -> Self {
        Self {
            total: 0,
            lines: vec![0; lines.len()],
        }
    }

    fn with(&self, other: &Self, choose: fn(u128, u128) -> u128) -> Self {
        let lines = self.lines.iter().zip(&other.lines);
        Self {
            total: choose(self.total, other.total),
            lines: lines.map(|(one, other)| choose(*one, *other)).collect(),
        }
    }

    /// Up to whole steps. The total is no more than its lines together.
    fn rounded(self, terms: &Terms<'_>, lines: &[Line]) -> Self {
        let up = |weighted: u128, line: &Line| weighted.next_multiple_of(terms.step(&line.0).1);
        let parts = self.lines.iter().zip(lines);
        Self {
            total: up(self.total.min(self.lines.iter().sum()), &lines[0]),
            lines: parts.map(|(part, line)| up(*part, line)).collect(),
        }
    }
}

fn counts(limit: &Limit, line: &Line) -> bool {
    is_of_visits(limit) || includes(&limit.products, &line.0)
}
