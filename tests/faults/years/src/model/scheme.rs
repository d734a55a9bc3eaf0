//! One version of a program. Amounts are counted in ten-thousandths of a unit.

use std::ops::RangeInclusive;

use jiff::ToSpan as _;

use super::zone::{DAY_MS, Day, date_of, day_of};

/// What one unit counts.
pub(super) const UNIT: u64 = 10_000;

/// [`OTHER`], or the number of one of the program's classes, from 1.
pub(crate) type Class = usize;

/// The class of everybody without a row.
pub(crate) const OTHER: Class = 0;

#[derive(Clone, Debug)]
pub(crate) struct Scheme {
    pub(crate) products: Vec<Product>,
    /// Without [`OTHER`].
    pub(crate) classes: usize,
    pub(crate) has_cards: bool,
    /// Whether a clerk may state a ground that lifts the limits.
    pub(crate) has_exception: bool,
    pub(crate) erase_after_days: u16,
    /// By their instants.
    pub(crate) rules: Vec<Rule>,
}

#[derive(Clone, Debug)]
pub(crate) struct Product {
    pub(crate) name: &'static str,
    pub(crate) decimals: u32,
    /// What one unit counts, in tenths.
    pub(crate) weight: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Rule {
    pub(crate) number: u64,
    pub(crate) from_ms: i64,
    pub(crate) is_withdrawn: bool,
    pub(crate) is_closed: bool,
    /// It is written with `limit` and `window`: one amount, and perhaps one visit.
    pub(crate) is_plain: bool,
    pub(crate) only_pharmacies: bool,
    pub(crate) own_site: Option<OwnSite>,
    /// In units.
    pub(crate) largest_sale: u32,
    pub(crate) limits: Vec<Limit>,
}

/// Holders whose rows name a site must buy there.
#[derive(Clone, Debug)]
pub(crate) struct OwnSite {
    /// Empty: all.
    pub(crate) classes: Vec<Class>,
    pub(crate) exempts_pharmacies: bool,
    pub(crate) exempts_exceptions: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Limit {
    pub(crate) kind: Kind,
    /// Units or visits.
    pub(crate) number: u32,
    pub(crate) per: Per,
    /// Empty: all.
    pub(crate) classes: Vec<Class>,
    /// By their places in the program; empty: all.
    pub(crate) products: Vec<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Amount,
    AmountPerMember,
    Visits,
}

/// The days of a window. Blocks of days or months begin on `from`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Per {
    Rolling(u16),
    Days { days: u16, from: Day },
    Months { months: u16, from: Day },
}

impl Scheme {
    /// The rule in force, unless it is closed.
    pub(crate) fn open_rule(&self, at_ms: i64) -> Option<&Rule> {
        let in_force = self
            .rules
            .iter()
            .rfind(|it| !it.is_withdrawn && it.from_ms <= at_ms);
        in_force.filter(|rule| !rule.is_closed)
    }

    pub(crate) fn erase_after_ms(&self) -> i64 {
        i64::from(self.erase_after_days) * DAY_MS
    }

    pub(crate) fn longest_window_ms(&self) -> i64 {
        let limits = self.rules.iter().flat_map(|rule| &rule.limits);
        let days = limits.map(|limit| match limit.per {
            Per::Rolling(days) | Per::Days { days, .. } => days,
            Per::Months { months, .. } => (31 * months).min(366),
        });
        i64::from(days.max().unwrap_or(0)) * DAY_MS
    }
}

impl Product {
    pub(crate) fn steps_per_unit(&self) -> u32 {
        10_u32.pow(self.decimals)
    }

    /// What one step counts.
    pub(super) fn step(&self) -> u64 {
        self.weight * u64::from(1000 / self.steps_per_unit())
    }

    pub(crate) fn thousandths(&self, steps: impl Into<i64>) -> i64 {
        steps.into() * i64::from(1000 / self.steps_per_unit())
    }
}

impl Limit {
    pub(crate) fn is_for(&self, class: Class) -> bool {
        self.classes.is_empty() || self.classes.contains(&class)
    }

    pub(super) fn covers(&self, product: usize) -> bool {
        self.kind != Kind::Visits && (self.products.is_empty() || self.products.contains(&product))
    }
}

impl Per {
    /// From Monday to Sunday. 5 January 1970 was a Monday.
    pub(crate) const WEEK: Self = Self::Days { days: 7, from: 4 };

    /// The window in which a sale of this day is decided.
    pub(super) fn around(self, day: Day) -> RangeInclusive<Day> {
        match self {
            Self::Rolling(days) => day + 1 - i64::from(days)..=day,
            Self::Days { days, from } => {
                let first = day - (day - from).rem_euclid(days.into());
                first..=first + i64::from(days) - 1
            }
            Self::Months { months, from } => {
                let start =
                    |block: i64| day_of(date_of(from) + (block * i64::from(months)).months());
                // No month is shorter, and none longer.
                let guesses =
                    [28, 31].map(|days| (day - from).div_euclid(days * i64::from(months)));
                let mut block = guesses[0].min(guesses[1]);
                while start(block + 1) <= day {
                    block += 1;
                }
                start(block)..=start(block + 1) - 1
            }
        }
    }
}
