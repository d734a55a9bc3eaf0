//! Who may buy today, and how many, by the rule in force. `/v1/today` and the page both show it.

use jiff::{
    Timestamp,
    civil::{Date, Weekday},
};
use quorate_proto::{
    program::{self, Allowance, Limit, Program, RotationDates, RotationDigit, Rule, WindowKind},
    quantity::{Counted, Decimals},
};
use serde::Serialize;
use utoipa::ToSchema;

use super::offers::Offer;

/// Who may buy a product today, and how many.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct Today {
    /// The program whose rule this is.
    pub(super) program: String,
    /// The product that was asked for. The products of a program share its limit.
    pub(super) product: String,
    /// The day of the program's first rule, if that is still to come.
    #[schema(value_type = Option<String>, format = Date)]
    pub(super) begins_on: Option<Date>,
    /// In the program's time zone.
    #[schema(value_type = String, format = Date)]
    pub(super) date: Date,
    /// What may be bought today; null: nothing is sold.
    pub(super) ration: Option<Ration>,
}

/// What a person may buy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct Ration {
    /// Whose day it is; null: everybody's.
    pub(super) day_of: Option<DayOf>,
    /// Whole units of the product in one `period`. With `limits`: the largest of their amounts of it for one member, rounded down.
    pub(super) limit: u32,
    /// Other limits, by year of birth; the first that fits.
    pub(super) birth_year_limits: Vec<BirthYearLimit>,
    pub(super) period: Period,
    /// The rule's limits, for all products of the program. All that apply to a holder must hold, and what no amount covers is not
    /// sold. Absent if the rule has only `limit`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) limits: Option<Vec<LimitRow>>,
}

/// One of several limits. It has either `amount` or `sales`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct LimitRow {
    /// Exactly, such as "3.6". A product counts with its quantity times its `weight`; see `/v1/programs`.
    amount: Option<String>,
    /// Of `amount`; null: pieces.
    unit: Option<String>,
    /// The amount is for each member of a household.
    per_member: bool,
    /// Visits.
    sales: Option<u32>,
    /// The classes of holders to which it applies; empty: all.
    classes: Vec<String>,
    /// The products that count towards the amount; empty: all.
    products: Vec<String>,
    /// The length of its window; null: it is in `months`.
    days: Option<u16>,
    /// The length of its window; null: it is in `days`.
    months: Option<u16>,
    /// The window ends today, and moves on every day.
    rolling: bool,
    /// The first day of today's window.
    #[schema(value_type = String, format = Date)]
    first_day: Date,
    /// The last day of today's window.
    #[schema(value_type = String, format = Date)]
    last_day: Date,
}

/// People whose day it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct DayOf {
    pub(super) digit: Digit,
    /// Ascending.
    pub(super) digits: Vec<u8>,
    /// Present if odd digits buy on odd dates, and even digits on even dates.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) odd_even: Option<bool>,
}

/// The digit that decides a person's day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Digit {
    /// The last digit of the year of birth.
    BirthYear,
    /// The last digit of the ID.
    Id,
}

/// A limit for some years of birth.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct BirthYearLimit {
    /// First year; null: open.
    pub(super) first: Option<u16>,
    /// Last year; null: open.
    pub(super) last: Option<u16>,
    pub(super) limit: u32,
}

/// The time for which a limit holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Period {
    /// Monday to Sunday.
    Week,
    /// This many days, today included.
    Days(u16),
    /// Until the end of a day.
    Until {
        /// The last day.
        #[schema(value_type = String, format = Date)]
        last: Date,
    },
}

impl Today {
    /// `now_ms`: Unix milliseconds. `None`: beyond the calendar.
    pub(super) fn of(offer: Offer<'_>, now_ms: i64) -> Option<Today> {
        let program = offer.program;
        let now = Timestamp::from_millisecond(now_ms).ok()?;
        let date = program.zone().to_datetime(now).date();
        let rule = program.rule_at(now_ms).filter(|rule| !rule.closed);
        Some(Today {
            program: program.id().to_string(),
            product: offer.product.to_string(),
            begins_on: begins_on(program, now_ms),
            date,
            ration: rule.and_then(|rule| Ration::of(offer, rule, date)),
        })
    }
}

/// The local day of a program's first rule; `None`: it has begun by `now_ms`, or has no rule.
pub(super) fn begins_on(program: &Program, now_ms: i64) -> Option<Date> {
    if program.rule_at(now_ms).is_some() {
        return None;
    }
    let first = Timestamp::from_millisecond(program.next_change_ms(now_ms)?).ok()?;
    Some(program.zone().to_datetime(first).date())
}

impl Ration {
    /// `None`: the date is outside the rule's window.
    fn of(offer: Offer<'_>, rule: &Rule, date: Date) -> Option<Ration> {
        let program = offer.program;
        let period = match rule.window {
            WindowKind::CalendarWeek => Period::Week,
            WindowKind::RollingDays(days) => Period::Days(days.into()),
            WindowKind::FixedDates { first, last } => (first..=last)
                .contains(&date)
                .then_some(Period::Until { last })?,
        };
        let day_of = rule.rotation.as_ref().map(|rotation| DayOf {
            digit: match rotation.digit {
                RotationDigit::BirthYear => Digit::BirthYear,
                RotationDigit::Id => Digit::Id,
            },
            digits: rotation
                .digits_on(date, program.is_holiday(date))
                .iter()
                .collect(),
            odd_even: (rotation.dates == Some(RotationDates::OddEven)).then_some(true),
        });
        let limits = rule.birth_year_limits.iter().map(|other| BirthYearLimit {
            first: other.born.first,
            last: other.born.last,
            limit: other.limit,
        });
        let mut ration = Ration {
            day_of: day_of.filter(|day| day.digits.len() < 10),
            limit: rule.limit,
            birth_year_limits: limits.collect(),
            period,
            limits: None,
        };
        if !rule.allow.is_empty() {
            let rows = rule.allow.iter().map(|it| LimitRow::of(it, program, date));
            ration.limits = Some(rows.collect::<Option<_>>()?);
        }
        // Clients that know only one limit get the largest, so that they turn nobody away wrongly.
        let amounts = rule.allow.iter().filter(|it| it.covers(offer.product));
        if let Some(largest) = amounts.max_by_key(|it| it.allowed(1)) {
            let weight = program.measure(Some(offer.product)).weight;
            let unit = Counted::step(Decimals::NONE, weight);
            ration.limit = Counted::from(largest.allowed(1)).steps_down(unit);
            ration.period = match largest.per {
                program::Period::Rolling(days) => Period::Days(days),
                per if is_week(per) => Period::Week,
                per => Period::Until {
                    last: per.days_around(date)?.1,
                },
            };
        }
        Some(ration)
    }
}

/// Whether the windows are from Monday to Sunday.
pub(super) fn is_week(per: program::Period) -> bool {
    matches!(per, program::Period::Days { days: 7, from } if from.weekday() == Weekday::Monday)
}

impl LimitRow {
    /// `None`: beyond the calendar.
    fn of(limit: &Limit, program: &Program, date: Date) -> Option<LimitRow> {
        let (first_day, last_day) = limit.per.days_around(date)?;
        let (amount, sales) = match limit.allowance {
            Allowance::Amount(amount) | Allowance::AmountPerMember(amount) => (Some(amount), None),
            Allowance::Sales(sales) => (None, Some(sales)),
        };
        let (days, months) = match limit.per {
            program::Period::Rolling(days) | program::Period::Days { days, .. } => {
                (Some(days), None)
            }
            program::Period::Months { months, .. } => (None, Some(months)),
        };
        Some(LimitRow {
            amount: amount.map(|it| it.to_string()),
            unit: amount.and(program.amount_unit(limit)).map(str::to_owned),
            per_member: matches!(limit.allowance, Allowance::AmountPerMember(_)),
            sales,
            classes: limit.classes.iter().map(ToString::to_string).collect(),
            products: limit.products.iter().map(ToString::to_string).collect(),
            days,
            months,
            rolling: matches!(limit.per, program::Period::Rolling(_)),
            first_day,
            last_day,
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::program::{Digits, ProgramDraft, Rotation, sample};

    use super::*;
    use crate::tests::at;

    /// Two a week. Birth years ending in 1 and 6 buy on Mondays, and so on; weekends and 5 May 2020 are open.
    fn program(window: WindowKind) -> Program {
        let digits = |list: &[u32]| Digits::new(list.iter().copied()).unwrap();
        let pairs = [[1, 6], [2, 7], [3, 8], [4, 9], [5, 0]];
        let mut days = [Digits::ALL; 7];
        for (day, pair) in days.iter_mut().zip(&pairs) {
            *day = digits(pair);
        }
        let rule = Rule {
            window,
            rotation: Some(Rotation {
                digit: RotationDigit::BirthYear,
                days,
                holidays_open: true,
                dates: None,
            }),
            ..sample::rule("r1", at("2020-03-09T00:00:00"), 2)
        };
        let draft = ProgramDraft {
            holidays: vec![Date::constant(2020, 5, 5)],
            ..sample::draft(vec![rule])
        };
        Program::new(draft).unwrap()
    }

    fn today(program: &Program, time: &str) -> Today {
        Today::of(Offer::all_of(program).next().unwrap(), at(time)).unwrap()
    }

    #[test]
    fn a_program_that_has_not_begun_says_when_it_will() {
        let program = program(WindowKind::CalendarWeek);
        let begins_on = |time| today(&program, time).begins_on;
        assert_eq!(
            begins_on("2020-03-08T23:59:59"),
            Some(Date::constant(2020, 3, 9))
        );
        assert_eq!(begins_on("2020-03-09T00:00:00"), None);
    }

    fn digits(time: &str) -> Option<Vec<u8>> {
        let today = today(&program(WindowKind::CalendarWeek), time);
        today.ration.unwrap().day_of.map(|day| day.digits)
    }

    #[test]
    fn the_day_is_that_of_the_program() {
        assert_eq!(digits("2020-03-10T00:00:01"), Some(vec![2, 7]));
        assert_eq!(digits("2020-03-13T23:59:59"), Some(vec![0, 5]));
        assert_eq!(digits("2020-03-14T10:00:00"), None, "a Saturday");
        assert_eq!(digits("2020-05-05T10:00:00"), None, "a holiday");
    }

    #[test]
    fn nothing_is_sold_outside_the_window_or_before_the_first_rule() {
        let (first, last) = (Date::constant(2020, 3, 10), Date::constant(2020, 3, 12));
        let program = program(WindowKind::FixedDates { first, last });
        let ration = |time| today(&program, time).ration;
        assert_eq!(ration("2020-03-08T12:00:00"), None);
        assert_eq!(ration("2020-03-09T12:00:00"), None);
        assert_eq!(
            ration("2020-03-12T12:00:00").unwrap().period,
            Period::Until { last }
        );
        assert_eq!(ration("2020-03-13T12:00:00"), None);
    }
}
