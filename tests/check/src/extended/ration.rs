//! What the limits of a program leave to a holder. Sums are in millionths of millionths, so nothing is rounded before the end.

use jiff::{
    Timestamp,
    civil::Date,
    tz::{TimeZone, TimeZoneDatabase},
};

use super::{
    Decimal,
    history::{Enrolled, Line},
    program::{Limit, Most, Program, Rule},
    register::Status,
};
use crate::{calendar::RulesError, rules::BirthYearLimit};

/// A valid program, and the holder to whom it is applied.
pub(super) struct Terms<'p> {
    pub(super) program: &'p Program,
    zone: TimeZone,
    holder: Option<&'p Enrolled>,
    /// The cluster was below version 6, which flags sales by other rules. The model then believes the flags that are answered.
    pub(super) believes_flags: bool,
    /// Until when the cluster may have been at version 6, Unix milliseconds.
    pub(super) sixth_until_ms: Option<i64>,
}

/// What counts of a sale or a grant: its time in Unix milliseconds, and its lines.
pub(super) type Counted = (i64, Vec<Line>);

/// What a holder has taken, and what operators have given them beyond the ration.
pub(super) struct Usage {
    pub(super) sales: Vec<Counted>,
    pub(super) grants: Vec<Counted>,
}

/// The limits that apply to a holder at an instant, each with what is left of it. A visit counts as one unit.
pub(super) struct Ration<'t> {
    terms: &'t Terms<'t>,
    pub(super) rule: &'t Rule,
    today: Date,
    left: Vec<(&'t Limit, u128)>,
}

impl<'p> Terms<'p> {
    pub(super) fn new(program: &'p Program) -> Result<Self, RulesError> {
        let zone = TimeZoneDatabase::bundled().get(&program.time_zone);
        let zone = zone.map_err(|_| RulesError::TimeZone(program.time_zone.clone()))?;
        if !program
            .rules
            .is_sorted_by(|one, next| one.from_ms < next.from_ms)
        {
            return Err(RulesError::Order);
        }
        let mut limits = program.rules.iter().flat_map(|rule| &rule.allow);
        let mut products = program.products.iter();
        if limits.any(|it| it.per.is_empty())
            || products.any(|it| it.decimals > 3 || it.weight.is_zero())
        {
            return Err(RulesError::Measure);
        }
        Ok(Self {
            program,
            zone,
            holder: None,
            believes_flags: false,
            sixth_until_ms: None,
        })
    }

    /// The same for a holder about whom the history may have a fact.
    pub(super) fn of(&self, holder: Option<&'p Enrolled>) -> Self {
        Self {
            program: self.program,
            zone: self.zone.clone(),
            holder,
            believes_flags: self.believes_flags,
            sixth_until_ms: self.sixth_until_ms,
        }
    }

    /// Version 6 does not refuse a grant that would lapse. A refusal must still have that reason.
    pub(super) fn gives_lapsing_grants(&self, at_ms: i64) -> bool {
        Some(at_ms) <= self.sixth_until_ms
    }

    /// The same with other rules.
    pub(super) fn under(&self, program: &'p Program) -> Self {
        Self {
            program,
            ..self.of(self.holder)
        }
    }

    /// The local day of an instant.
    pub(super) fn day(&self, at_ms: i64) -> Date {
        let at = Timestamp::from_millisecond(at_ms).unwrap_or(Timestamp::MIN);
        self.zone.to_datetime(at).date()
    }

    /// The last instant of a local day, Unix milliseconds.
    pub(super) fn last_ms_of(&self, day: Date) -> i64 {
        let next = day
            .tomorrow()
            .and_then(|it| it.to_zoned_datetime(self.zone.clone()));
        next.map_or(i64::MAX, |it| it.timestamp().as_millisecond() - 1)
    }

    /// When rules have taken effect after the first of these instants, up to the second.
    pub(super) fn rule_changes(
        &self,
        (after_ms, last_ms): (i64, i64),
    ) -> impl Iterator<Item = i64> {
        let starts = self.program.rules.iter().map(|rule| rule.from_ms);
        starts.filter(move |from_ms| after_ms < *from_ms && *from_ms <= last_ms)
    }

    /// `None`: the program is closed.
    pub(super) fn ration(
        &self,
        status: Status<'_>,
        usage: &Usage,
        at_ms: i64,
    ) -> Option<Ration<'_>> {
        self.ration_on(status, usage, at_ms, self.day(at_ms))
    }

    /// The limits of an instant, with what is left of them in their windows of `today`.
    pub(super) fn ration_on(
        &self,
        status: Status<'_>,
        usage: &Usage,
        at_ms: i64,
        today: Date,
    ) -> Option<Ration<'_>> {
        let rule = self
            .program
            .rules
            .iter()
            .rfind(|rule| rule.from_ms <= at_ms);
        let rule = rule.filter(|rule| !rule.allow.is_empty())?;
        let row = status.row.or_else(|| self.holder?.row.as_ref());
        let born = self.holder.and_then(|it| it.born);
        let by_birth = BirthYearLimit::first_fitting(&rule.birth_year_limits, born);
        let class = row.and_then(|row| match row.until {
            Some(last) if last < self.day(at_ms) => row.then.as_deref(),
            _ => Some(row.class.as_str()),
        });
        let members = u128::from(row.map_or(1, |row| row.members));
        let left = |limit: &Limit| {
            let allowed = match limit.most {
                Most::Amount(amount) => by_birth.map_or(amount, Decimal::whole).times(Decimal::ONE),
                Most::PerMember(amount) => amount.times(Decimal::ONE) * members,
                Most::Sales(sales) => visit() * u128::from(sales),
            };
            let in_window = |all: &[Counted]| -> u128 {
                let inside = all
                    .iter()
                    .filter(|it| limit.per.joins(today, self.day(it.0)));
                inside.map(|(_, lines)| self.used(limit, lines)).sum()
            };
            (allowed + in_window(&usage.grants)).saturating_sub(in_window(&usage.sales))
        };
        // A holder on hold has no limit that covers any product.
        let limits = rule.allow.iter().filter(|_| !status.is_held);
        let own = limits.filter(|limit| includes(&limit.classes, class.unwrap_or("other")));
        Some(Ration {
            terms: self,
            rule,
            today,
            left: own.map(|limit| (limit, left(limit))).collect(),
        })
    }

    /// The most of a product that counts no more than this.
    pub(super) fn fitting(&self, product: &str, most: u128) -> Decimal {
        let (step, counts) = self.step(product);
        Decimal::saturating(most / counts * u128::from(step.0))
    }

    /// The smallest quantity of a product, and what it counts.
    pub(super) fn step(&self, product: &str) -> (Decimal, u128) {
        let product = self.program.product(product);
        product.map_or((Decimal::ONE, visit()), |it| {
            (it.step(), it.step().times(it.weight))
        })
    }

    /// The sum of quantities times weights.
    pub(super) fn weighted<'l>(&self, lines: impl IntoIterator<Item = &'l Line>) -> u128 {
        let counted = |(product, quantity): &Line| {
            Some(quantity.times(self.program.product(product)?.weight))
        };
        lines.into_iter().filter_map(counted).sum()
    }

    /// What a sale takes from a limit, or a grant adds to it.
    fn used(&self, limit: &Limit, lines: &[Line]) -> u128 {
        if is_of_visits(limit) {
            return visit();
        }
        self.weighted(
            lines
                .iter()
                .filter(|line| includes(&limit.products, &line.0)),
        )
    }
}

impl Usage {
    /// Without the sales and grants of later days.
    pub(super) fn up_to(&self, day: Date, terms: &Terms<'_>) -> Self {
        let up_to_day = |all: &[Counted]| {
            all.iter()
                .filter(|it| terms.day(it.0) <= day)
                .cloned()
                .collect()
        };
        Self {
            sales: up_to_day(&self.sales),
            grants: up_to_day(&self.grants),
        }
    }
}

impl Ration<'_> {
    /// How much of a product the holder may still take; `None`: no amount covers it.
    pub(super) fn remaining(&self, product: &str) -> Option<Decimal> {
        let covering = self.left.iter();
        let covering =
            covering.filter(|(it, _)| !is_of_visits(it) && includes(&it.products, product));
        let least = covering.map(|(_, left)| *left).min()?;
        Some(
            self.terms
                .fitting(product, if self.has_visit() { least } else { 0 }),
        )
    }

    pub(super) fn covers(&self, lines: &[Line]) -> bool {
        lines.iter().all(|line| self.remaining(&line.0).is_some())
    }

    pub(super) fn is_their_day(&self) -> bool {
        let Some((rotation, holder)) = self.rule.rotation.as_ref().zip(self.terms.holder) else {
            return true;
        };
        let digit = if rotation.of_birth_year {
            holder.born.map(|year| (year % 10) as u8)
        } else {
            holder.id_digit
        };
        digit.is_none_or(|digit| rotation.admits(digit, self.today))
    }

    pub(super) fn has_visit(&self) -> bool {
        self.left
            .iter()
            .all(|(limit, left)| !is_of_visits(limit) || *left > 0)
    }

    pub(super) fn is_too_large(&self, lines: &[Line]) -> bool {
        self.terms.weighted(lines) > self.rule.largest_sale.times(Decimal::ONE)
    }

    pub(super) fn has_room(&self, lines: &[Line]) -> bool {
        self.excesses(lines, self.today)
            .all(|(_, excess)| excess == 0)
    }

    /// What is left of each limit, rounded down.
    pub(super) fn standings(&self) -> Vec<Decimal> {
        let left = self
            .left
            .iter()
            .map(|(_, left)| left / u128::from(Decimal::ONE.0));
        left.map(Decimal::saturating).collect()
    }

    /// By how much a sale of `day` exceeds each limit whose window has that day. Without a visit, all of it is excess.
    pub(super) fn excesses(
        &self,
        lines: &[Line],
        day: Date,
    ) -> impl Iterator<Item = (&Limit, u128)> {
        let inside = self
            .left
            .iter()
            .filter(move |(limit, _)| limit.per.joins(self.today, day));
        inside.map(move |(limit, left)| {
            let excess = if is_of_visits(limit) && *left == 0 {
                self.terms.weighted(lines)
            } else {
                self.terms.used(limit, lines).saturating_sub(*left)
            };
            (*limit, excess)
        })
    }
}

fn visit() -> u128 {
    Decimal::ONE.times(Decimal::ONE)
}

pub(super) const fn is_of_visits(limit: &Limit) -> bool {
    matches!(limit.most, Most::Sales(_))
}

/// An empty list includes everything.
pub(super) fn includes(list: &[String], name: &str) -> bool {
    list.is_empty() || list.iter().any(|listed| listed == name)
}
