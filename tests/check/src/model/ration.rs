//! What the limits of a program leave to a holder. Sums are in millionths of millionths, so nothing is rounded before the end.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use jiff::{
    Timestamp, ToSpan as _,
    civil::Date,
    tz::{TimeZone, TimeZoneDatabase},
};

use super::register::Status;
use crate::history::{
    Decimal, Enrolled, Fact, History, Line,
    program::{BirthYearLimit, Limit, Most, Period, Program, Rotation, Rule, Turns},
};

/// What the answers and the facts of a run with a valid program say about all its holders.
pub(crate) struct Run {
    zone: TimeZone,
    /// The windows in its verdicts, by their ends.
    windows: Vec<Range<i64>>,
    /// The time of one verdict for each of these windows and each limit, Unix milliseconds.
    pub(crate) instants_ms: Vec<i64>,
    /// See [`Fact::Unflagged`].
    pub(crate) is_unflagged: bool,
}

/// A valid program, and the holder to whom it is applied.
#[derive(Clone, Copy)]
pub(crate) struct Terms<'p> {
    pub(crate) program: &'p Program,
    pub(crate) run: &'p Run,
    pub(crate) holder: Option<&'p Enrolled>,
}

/// What counts of a sale or a grant: its time in Unix milliseconds, and its lines.
type Counted<'a> = (i64, &'a [Line]);

/// What a holder has taken, and what operators have given them beyond the ration.
pub(crate) struct Usage<'a> {
    pub(crate) sales: Vec<Counted<'a>>,
    pub(crate) grants: Vec<Counted<'a>>,
}

/// The limits that apply to a holder at an instant.
pub(crate) struct Ration<'t> {
    terms: &'t Terms<'t>,
    pub(crate) rule: &'t Rule,
    today: Date,
    pub(crate) shares: Vec<Share<'t>>,
}

/// One limit in its window. A visit counts as one unit.
pub(crate) struct Share<'t> {
    limit: &'t Limit,
    /// Unix milliseconds.
    pub(crate) window: Range<i64>,
    allowed: u128,
    left: u128,
}

impl Run {
    /// Fails with the reason if the program is invalid.
    pub(crate) fn new(history: &History) -> Result<Self, String> {
        let (mut instants_ms, mut windows) = (BTreeMap::new(), BTreeSet::new());
        for answer in history
            .records
            .iter()
            .filter_map(|record| record.reply.answer())
        {
            if let Some((window, at_ms)) = answer.decision.window.as_ref().zip(answer.decided_ms) {
                instants_ms
                    .entry((window.span_ms, window.limit))
                    .or_insert(at_ms);
                windows.extend(window.span_ms.map(|(start_ms, end_ms)| (end_ms, start_ms)));
            }
        }
        Ok(Self {
            zone: zone_if_valid(&history.program)?,
            windows: windows
                .into_iter()
                .map(|(end_ms, start_ms)| start_ms..end_ms)
                .collect(),
            instants_ms: instants_ms.into_values().collect(),
            is_unflagged: history.facts.contains(&Fact::Unflagged {}),
        })
    }
}

impl Terms<'_> {
    /// The local day of an instant.
    pub(crate) fn day(&self, at_ms: i64) -> Date {
        let at = Timestamp::from_millisecond(at_ms).unwrap_or(Timestamp::MIN);
        self.run.zone.to_datetime(at).date()
    }

    /// Whether the history shows which voids one site has made on one day. A file of format 1 does not name sites.
    pub(crate) const fn counts_daily_voids(&self) -> bool {
        self.program.time_zone.is_some() && !self.run.is_unflagged
    }

    /// The last instant of a local day, Unix milliseconds.
    pub(crate) fn last_ms_of(&self, day: Date) -> i64 {
        self.first_ms_of(day.saturating_add(1.day())) - 1
    }

    /// Midnight, or the first instant of the day if clocks skip midnight.
    fn first_ms_of(&self, day: Date) -> i64 {
        let first = self.run.zone.to_timestamp(day.at(0, 0, 0, 0));
        first.map_or(i64::MAX, Timestamp::as_millisecond)
    }

    /// The window of a period that has `today`. One that is known only from answers is the first to end that has `at_ms`.
    fn window(&self, period: Period, today: Date, at_ms: i64) -> Range<i64> {
        let days = |from: Date, to: Date| to.duration_since(from).as_hours() / 24;
        let block = |length: i64, from: Date| {
            let passed = days(from, today).rem_euclid(length);
            [-passed, length - passed].map(|days| today.saturating_add(days.days()))
        };
        let [first, next] = match period {
            Period::RollingDays(length) => {
                [1 - i64::from(length), 1].map(|days| today.saturating_add(days.days()))
            }
            Period::Days(length, from) => block(length.into(), from),
            Period::Dates(first, last) => block(days(first, last) + 1, first),
            Period::Months(length, from) => {
                let month = |date: Date| i64::from(date.year()) * 12 + i64::from(date.month());
                let is_early = i64::from(today.day() < from.day());
                let passed =
                    (month(today) - month(from) - is_early).rem_euclid(length.into()) + is_early;
                [-passed, i64::from(length) - passed].map(|months| {
                    // If a month lacks the day, its block begins with the next month.
                    let month = today.first_of_month().saturating_add(months.months());
                    month.saturating_add((from.day() - 1).min(month.days_in_month()).days())
                })
            }
            Period::AsAnswered => {
                let known = self
                    .run
                    .windows
                    .iter()
                    .find(|window| window.contains(&at_ms));
                return known.cloned().unwrap_or(i64::MIN..i64::MAX);
            }
        };
        self.first_ms_of(first)..self.first_ms_of(next)
    }

    /// When rules have taken effect after the first of these instants, up to the second.
    pub(crate) fn rule_changes(
        &self,
        (after_ms, last_ms): (i64, i64),
    ) -> impl Iterator<Item = i64> {
        let starts = self.program.rules.iter().map(|rule| rule.from_ms);
        starts.filter(move |from_ms| after_ms < *from_ms && *from_ms <= last_ms)
    }

    /// `None`: the program is closed.
    pub(crate) fn ration(
        &self,
        status: Status<'_>,
        usage: &Usage<'_>,
        at_ms: i64,
    ) -> Option<Ration<'_>> {
        self.ration_on(status, usage, at_ms, self.day(at_ms))
    }

    /// The limits of an instant, with what is left of them in their windows of `today`.
    pub(crate) fn ration_on(
        &self,
        status: Status<'_>,
        usage: &Usage<'_>,
        at_ms: i64,
        today: Date,
    ) -> Option<Ration<'_>> {
        let rule = self
            .program
            .rules
            .iter()
            .rfind(|rule| rule.from_ms <= at_ms);
        let is_open = |limit: &Limit| match limit.per {
            Period::Dates(first, last) => (first..=last).contains(&self.day(at_ms)),
            _ => true,
        };
        let rule = rule.filter(|rule| rule.allow.iter().any(is_open))?;
        let row = status.row.or_else(|| self.holder?.row.as_ref());
        let born = self.holder.and_then(|it| it.born);
        let by_birth = born.and_then(|year| {
            let fits = |other: &&BirthYearLimit| {
                (other.first.unwrap_or(year)..=other.last.unwrap_or(year)).contains(&year)
            };
            Some(rule.birth_year_limits.iter().find(fits)?.limit)
        });
        let class = row.and_then(|row| match row.until {
            Some(last) if last < self.day(at_ms) => row.then.as_deref(),
            _ => Some(row.class.as_str()),
        });
        let members = u128::from(row.map_or(1, |row| row.members));
        let own = rule
            .allow
            .iter()
            .filter(|limit| includes(&limit.classes, class.unwrap_or("other")));
        // A holder on hold has no limit that covers any product.
        let shares = own.filter(|_| !status.is_held).map(|limit| {
            let allowed = match limit.most {
                Most::Amount(amount) => by_birth.map_or(amount, Decimal::whole).times(Decimal::ONE),
                Most::PerMember(amount) => amount.times(Decimal::ONE) * members,
                Most::Sales(sales) => visit() * u128::from(sales),
            };
            let window = self.window(limit.per, today, at_ms);
            let in_window = |all: &[Counted<'_>]| -> u128 {
                let inside = all.iter().filter(|(at_ms, _)| window.contains(at_ms));
                inside.map(|(_, lines)| self.used(limit, lines)).sum()
            };
            let allowed = allowed + in_window(&usage.grants);
            let left = allowed.saturating_sub(in_window(&usage.sales));
            Share {
                limit,
                window,
                allowed,
                left,
            }
        });
        Some(Ration {
            terms: self,
            rule,
            today,
            shares: shares.collect(),
        })
    }

    /// The most of a product that counts no more than this.
    pub(crate) fn fitting(&self, product: &str, most: u128) -> Decimal {
        let (step, counts) = self.step(product);
        Decimal::saturating(most / counts * u128::from(step.0))
    }

    /// The smallest quantity of a product, and what it counts.
    pub(crate) fn step(&self, product: &str) -> (Decimal, u128) {
        let product = self.program.product(product);
        product.map_or((Decimal::ONE, visit()), |it| {
            (it.step(), it.step().times(it.weight))
        })
    }

    /// The sum of quantities times weights.
    pub(crate) fn weighted<'l>(&self, lines: impl IntoIterator<Item = &'l Line>) -> u128 {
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

impl<'a> Usage<'a> {
    /// Without the sales and grants of later days.
    pub(crate) fn up_to(&self, day: Date, terms: &Terms<'_>) -> Self {
        let up_to_day = |all: &[Counted<'a>]| {
            all.iter()
                .filter(|it| terms.day(it.0) <= day)
                .copied()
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
    pub(crate) fn remaining(&self, product: &str) -> Option<Decimal> {
        let covering = self
            .shares
            .iter()
            .filter(|share| !is_of_visits(share.limit) && includes(&share.limit.products, product));
        let least = covering.map(|share| share.left).min()?;
        Some(
            self.terms
                .fitting(product, if self.has_visit() { least } else { 0 }),
        )
    }

    pub(crate) fn covers(&self, lines: &[Line]) -> bool {
        lines.iter().all(|line| self.remaining(&line.0).is_some())
    }

    pub(crate) fn is_their_day(&self) -> bool {
        let Some((rotation, holder)) = self.rule.rotation.as_ref().zip(self.terms.holder) else {
            return true;
        };
        let digit = if rotation.of_birth_year {
            holder.born.map(|year| (year % 10) as u8)
        } else {
            holder.id_digit
        };
        digit.is_none_or(|digit| admits(rotation, digit, self.today))
    }

    pub(crate) fn has_visit(&self) -> bool {
        self.shares
            .iter()
            .all(|share| !is_of_visits(share.limit) || share.left > 0)
    }

    pub(crate) fn is_too_large(&self, lines: &[Line]) -> bool {
        self.terms.weighted(lines) > self.rule.largest_sale.times(Decimal::ONE)
    }

    pub(crate) fn has_room(&self, lines: &[Line], sold_ms: i64) -> bool {
        self.excesses(lines, sold_ms).all(|(_, excess)| excess == 0)
    }

    /// What is left of each limit, rounded down.
    pub(crate) fn standings(&self) -> Vec<Decimal> {
        self.shares
            .iter()
            .map(|share| in_units(share.left))
            .collect()
    }

    /// By how much a sale exceeds each limit whose window has its time. Without a visit, all of it is excess.
    pub(crate) fn excesses(
        &self,
        lines: &[Line],
        sold_ms: i64,
    ) -> impl Iterator<Item = (&Limit, u128)> {
        let inside = self
            .shares
            .iter()
            .filter(move |share| share.window.contains(&sold_ms));
        inside.map(move |&Share { limit, left, .. }| {
            let excess = if is_of_visits(limit) && left == 0 {
                self.terms.weighted(lines)
            } else {
                self.terms.used(limit, lines).saturating_sub(left)
            };
            (limit, excess)
        })
    }
}

impl Share<'_> {
    /// What the limit and the grants of its window allow.
    pub(crate) fn allowed(&self) -> Decimal {
        in_units(self.allowed)
    }
}

/// The time zone of a valid program, or why the program is invalid. Days do not matter under a program that has no zone.
pub(crate) fn zone_if_valid(program: &Program) -> Result<TimeZone, String> {
    let periods = program
        .rules
        .iter()
        .flat_map(|rule| &rule.allow)
        .map(|limit| limit.per);
    let is_empty = |period| match period {
        Period::RollingDays(length) | Period::Days(length, _) | Period::Months(length, _) => {
            length == 0
        }
        Period::Dates(first, last) => last < first,
        Period::AsAnswered => false,
    };
    let why = if !program
        .rules
        .is_sorted_by(|one, next| one.from_ms < next.from_ms)
    {
        "rules must ascend by `from_ms`, without duplicates"
    } else if program.products.is_empty()
        || program
            .products
            .iter()
            .any(|product| product.decimals > 3 || product.weight.is_zero())
    {
        "a program has one or more products, each with 0 to 3 decimals and a weight above 0"
    } else if periods.clone().any(is_empty) {
        "a period has 1 or more days or months"
    } else if let Some(name) = &program.time_zone {
        return TimeZoneDatabase::bundled()
            .get(name)
            .map_err(|_| format!("there is no time zone \"{name}\""));
    } else if periods.clone().any(|period| period != Period::AsAnswered) {
        "a window of local days needs `time_zone`"
    } else {
        return Ok(TimeZone::UTC);
    };
    Err(why.to_owned())
}

fn admits(rotation: &Rotation, digit: u8, day: Date) -> bool {
    let weekday = usize::from(day.weekday().to_monday_zero_offset().unsigned_abs());
    rotation.open_days.contains(&day)
        || match &rotation.turns {
            Turns::OddEven => digit % 2 == day.day().unsigned_abs() % 2,
            Turns::Weekdays(digits) => digits[weekday].contains(&digit),
        }
}

/// Rounded down.
fn in_units(sum: u128) -> Decimal {
    Decimal::saturating(sum / u128::from(Decimal::ONE.0))
}

fn visit() -> u128 {
    Decimal::ONE.times(Decimal::ONE)
}

pub(crate) const fn is_of_visits(limit: &Limit) -> bool {
    matches!(limit.most, Most::Sales(_))
}

/// An empty list includes everything.
pub(crate) fn includes(list: &[String], name: &str) -> bool {
    list.is_empty() || list.iter().any(|listed| listed == name)
}
