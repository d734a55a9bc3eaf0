//! The limits of a rule: how much, of what, for whom, and over which days.

use std::borrow::Cow;

use jiff::{ToSpan as _, civil::Date};
use minicbor::{Decode, Encode};

use super::{
    LimitError, ProgramDraft, Rule, RuleError, WindowKind,
    checks::{has_no_repeats, in_calendar},
    rule::date,
};
use crate::{
    ids::{ClassId, ProductId},
    limits,
    quantity::Amount,
};

/// One entry of a rule's list `allow`.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Limit {
    /// How much.
    #[n(0)]
    pub allowance: Allowance,
    /// Over which days.
    #[n(1)]
    pub per: Period,
    /// To whom it applies; empty: to all.
    #[n(2)]
    pub classes: Vec<ClassId>,
    /// What counts towards an amount; empty: every product.
    #[n(3)]
    pub products: Vec<ProductId>,
}

/// What a limit allows in one window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum Allowance {
    /// The sum of quantities times weights.
    #[n(0)]
    Amount(#[n(0)] Amount),
    /// The same for each member of the household.
    #[n(1)]
    AmountPerMember(#[n(0)] Amount),
    /// Visits.
    #[n(2)]
    Sales(#[n(0)] u32),
}

/// The local days over which sales add up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum Period {
    /// The day of the sale and the days before it, this many together.
    #[n(0)]
    Rolling(#[n(0)] u16),
    /// Consecutive blocks of days.
    #[n(1)]
    Days {
        /// In each block.
        #[n(0)]
        days: u16,
        /// The first day of any block.
        #[cbor(n(1), with = "date")]
        from: Date,
    },
    /// Consecutive blocks of months.
    #[n(2)]
    Months {
        /// In each block.
        #[n(0)]
        months: u16,
        /// The first day of any block; not after the 28th, which every month has.
        #[cbor(n(1), with = "date")]
        from: Date,
    },
}

impl Limit {
    /// A limit for all classes and products.
    #[must_use]
    pub const fn new(allowance: Allowance, per: Period) -> Self {
        Self {
            allowance,
            per,
            classes: Vec::new(),
            products: Vec::new(),
        }
    }

    /// Whether it applies to holders of this class.
    #[must_use]
    pub fn is_for(&self, class: ClassId) -> bool {
        self.classes.is_empty() || self.classes.contains(&class)
    }

    /// Whether it is an amount towards which this product counts.
    #[must_use]
    pub fn covers(&self, product: ProductId) -> bool {
        !self.counts_visits() && (self.products.is_empty() || self.products.contains(&product))
    }

    /// Whether it limits visits, and not an amount.
    #[must_use]
    pub const fn counts_visits(&self) -> bool {
        matches!(self.allowance, Allowance::Sales(_))
    }

    /// The amount for a household of this size, or the number of visits.
    #[must_use]
    pub const fn allowed(&self, members: u16) -> Amount {
        match self.allowance {
            Allowance::Amount(amount) => amount,
            Allowance::AmountPerMember(amount) => amount.times(members),
            Allowance::Sales(sales) => Amount::whole(sales),
        }
    }

    /// Whether the two differ at most in their number.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        std::mem::discriminant(&self.allowance) == std::mem::discriminant(&other.allowance)
            && (self.per, &self.classes, &self.products)
                == (other.per, &other.classes, &other.products)
    }
}

impl Period {
    /// From midnight to midnight.
    pub const DAY: Self = Self::Rolling(1);

    /// From Monday to Sunday.
    pub const WEEK: Self = Self::Days {
        days: 7,
        from: Date::constant(2024, 1, 1),
    };

    /// A month of the calendar.
    pub const MONTH: Self = Self::Months {
        months: 1,
        from: Date::constant(2024, 1, 1),
    };

    /// The first and the last day of the window in which a sale of this day is decided; `None`: outside the calendar.
    #[must_use]
    pub fn days_around(self, day: Date) -> Option<(Date, Date)> {
        match self {
            Self::Rolling(days) => Some((day.checked_sub((i32::from(days) - 1).days()).ok()?, day)),
            Self::Days { days, from } => {
                let since = day.duration_since(from).as_hours() / 24;
                let first = day.checked_sub(since.checked_rem_euclid(days.into())?.days());
                let first = first.ok()?;
                Some((first, first.checked_add((i32::from(days) - 1).days()).ok()?))
            }
            Self::Months { months, from } => {
                let number = |date: Date| i32::from(date.year()) * 12 + i32::from(date.month());
                let since = number(day) - number(from) - i32::from(day.day() < from.day());
                let before = since - since.checked_rem_euclid(months.into())?;
                let first = from.checked_add(before.months()).ok()?;
                let next = first.checked_add(i32::from(months).months()).ok()?;
                Some((first, next.yesterday().ok()?))
            }
        }
    }

    /// No window has more days.
    #[must_use]
    pub fn days_max(self) -> u16 {
        match self {
            Self::Rolling(days) | Self::Days { days, .. } => days,
            Self::Months { months, .. } => months.saturating_mul(31).min(limits::PERIOD_DAYS_MAX),
        }
    }

    fn check(self) -> Result<(), LimitError> {
        let is_days = |days| (1..=limits::PERIOD_DAYS_MAX).contains(&days);
        let is_valid = match self {
            Self::Rolling(days) => is_days(days),
            Self::Days { days, from } => is_days(days) && in_calendar(from),
            Self::Months { from, .. } if from.day() > 28 => return Err(LimitError::MonthStart),
            Self::Months { months, from } => (1..=12).contains(&months) && in_calendar(from),
        };
        is_valid.then_some(()).ok_or(LimitError::Period)
    }
}

impl From<WindowKind> for Period {
    /// Fixed dates are one block; the rule is closed during all others.
    fn from(window: WindowKind) -> Self {
        match window {
            WindowKind::CalendarWeek => Self::WEEK,
            WindowKind::RollingDays(days) => Self::Rolling(days.into()),
            WindowKind::FixedDates { first, last } => {
                let days = last.duration_since(first).as_hours() / 24 + 1;
                let days = u16::try_from(days).unwrap_or(u16::MAX);
                Self::Days { days, from: first }
            }
        }
    }
}

impl Rule {
    /// The list `allow`; or what `limit`, `window` and `single_visit` mean for a person born in this year: an amount, and perhaps
    /// one visit. An ID that does not say its year of birth gets the rule's own limit.
    #[must_use]
    pub fn limits(&self, birth_year: Option<u16>) -> Cow<'_, [Limit]> {
        if !self.allow.is_empty() {
            return Cow::Borrowed(&self.allow);
        }
        let mut by_birth = self.birth_year_limits.iter();
        let other = by_birth.find(|it| birth_year.is_some_and(|year| it.born.contains(year)));
        let amount = Amount::whole(other.map_or(self.limit, |other| other.limit));
        let per = self.window.into();
        let mut limits = vec![Limit::new(Allowance::Amount(amount), per)];
        limits.extend(
            self.single_visit
                .then(|| Limit::new(Allowance::Sales(1), per)),
        );
        Cow::Owned(limits)
    }

    /// Whether anything may be sold on this local day.
    #[must_use]
    pub fn is_open_on(&self, date: Date) -> bool {
        match self.window {
            _ if self.closed => false,
            WindowKind::FixedDates { first, last } => (first..=last).contains(&date),
            WindowKind::CalendarWeek | WindowKind::RollingDays(_) => true,
        }
    }

    /// No window of this rule has more days.
    #[must_use]
    pub fn window_days_max(&self) -> u16 {
        let days = self.allow.iter().map(|limit| limit.per.days_max()).max();
        days.unwrap_or_else(|| Period::from(self.window).days_max())
    }
}

/// Checks the list `allow` of a rule of this program.
pub(super) fn check_all(rule: &Rule, program: &ProgramDraft) -> Result<(), RuleError> {
    if rule.allow.is_empty() {
        return Ok(());
    }
    let has_other_form = rule.limit != 0
        || rule.window != WindowKind::CalendarWeek
        || rule.single_visit
        || !rule.birth_year_limits.is_empty();
    if has_other_form {
        return Err(RuleError::TwoForms);
    }
    if rule.allow.len() > limits::ALLOW_MAX || rule.allow.iter().all(Limit::counts_visits) {
        return Err(RuleError::Allow);
    }
    if rule.sale_quantity_max > limits::RULE_LIMIT_MAX {
        return Err(RuleError::SaleTooLarge);
    }
    let mut limits = rule.allow.iter().enumerate();
    limits.try_for_each(|(index, limit)| {
        check(limit, program).map_err(|error| RuleError::Entry { index, error })
    })
}

fn check(limit: &Limit, program: &ProgramDraft) -> Result<(), LimitError> {
    let allowed = limit.allowed(1);
    if allowed == Amount::ZERO || allowed > Amount::whole(limits::RULE_LIMIT_MAX) {
        return Err(LimitError::Number);
    }
    limit.per.check()?;
    if limit.counts_visits() && !limit.products.is_empty() {
        return Err(LimitError::VisitsOfProducts);
    }
    if !has_no_repeats(&limit.classes) || !has_no_repeats(&limit.products) {
        return Err(LimitError::Twice);
    }
    let is_class = |class: &ClassId| *class == ClassId::other() || program.classes.contains(class);
    if let Some(class) = limit.classes.iter().copied().find(|it| !is_class(it)) {
        return Err(LimitError::UnknownClass { class });
    }
    let is_product = |id: &ProductId| match program.products.as_slice() {
        [] => *id == program.id.into(),
        listed => listed.iter().any(|product| product.id == *id),
    };
    match limit.products.iter().copied().find(|it| !is_product(it)) {
        Some(product) => Err(LimitError::UnknownProduct { product }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::*;

    #[test]
    fn blocks_continue_before_and_after_their_date() {
        let from = date(2025, 4, 15);
        let (days, months) = (
            Period::Days { days: 10, from },
            Period::Months { months: 3, from },
        );
        let cases = [
            (Period::WEEK, (2020, 3, 11), (2020, 3, 9), (2020, 3, 15)),
            (Period::MONTH, (2020, 2, 29), (2020, 2, 1), (2020, 2, 29)),
            (
                Period::Rolling(30),
                (2026, 3, 1),
                (2026, 1, 31),
                (2026, 3, 1),
            ),
            (days, (2025, 4, 14), (2025, 4, 5), (2025, 4, 14)),
            (days, (2025, 4, 25), (2025, 4, 25), (2025, 5, 4)),
            (months, (2025, 4, 14), (2025, 1, 15), (2025, 4, 14)),
            (months, (2026, 1, 14), (2025, 10, 15), (2026, 1, 14)),
            (months, (2026, 1, 15), (2026, 1, 15), (2026, 4, 14)),
        ];
        let on = |(year, month, day)| date(year, month, day);
        for (period, day, first, last) in cases {
            assert_eq!(period.days_around(on(day)), Some((on(first), on(last))));
        }
    }
}
