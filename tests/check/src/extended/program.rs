//! An extended program, as far as the model needs it. Site types and proxies are not modelled.

use jiff::civil::Date;
use serde::{Deserialize, Serialize};

use super::Decimal;
use crate::rules::BirthYearLimit;

/// The program of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Program {
    /// IANA name.
    pub time_zone: String,
    /// Everything that calls may name.
    pub products: Vec<Product>,
    /// Typed IDs are denied.
    #[serde(default)]
    pub cards_required: bool,
    /// The grounds of the exceptions that lift the limits. Other grounds change no answer.
    #[serde(default)]
    pub lifting_grounds: Vec<String>,
    /// Ascending by `from_ms`.
    pub rules: Vec<Rule>,
}

/// A rationed product.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Product {
    /// Its name in lines and limits.
    pub id: String,
    /// Digits after the point, 0 to 3.
    pub decimals: u32,
    /// How much one unit counts towards an amount.
    pub weight: Decimal,
}

/// One rule version, in force from its instant until that of the next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    /// Unix milliseconds.
    pub from_ms: i64,
    /// The most that the lines of one sale may count.
    pub largest_sale: Decimal,
    /// All that apply must hold. Empty: the program is closed.
    pub allow: Vec<Limit>,
    /// Other amounts by year of birth. The first that fits replaces each amount of `allow`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub birth_year_limits: Vec<BirthYearLimit>,
    /// `None`: everybody may buy on every day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rotation: Option<Rotation>,
}

/// Who may buy on which day. A holder without the digit may always buy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rotation {
    /// The last digit of the year of birth counts, and not that of the ID.
    #[serde(default)]
    pub of_birth_year: bool,
    /// Which digits may buy.
    pub turns: Turns,
    /// Everybody may buy on these days.
    #[serde(default)]
    pub open_days: Vec<Date>,
}

/// How the day decides which digits may buy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Turns {
    /// Odd digits on odd dates, even digits on even dates.
    OddEven,
    /// The digits of each day, from Monday to Sunday.
    Weekdays([Vec<u8>; 7]),
}

/// One entry of a rule's list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Limit {
    /// How much.
    pub most: Most,
    /// Over which days.
    pub per: Period,
    /// To whom it applies; empty: to all.
    #[serde(default)]
    pub classes: Vec<String>,
    /// What counts towards an amount; empty: everything.
    #[serde(default)]
    pub products: Vec<String>,
}

/// What a limit allows in one window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Most {
    /// The sum of quantities times weights.
    Amount(Decimal),
    /// The same for each member of the household.
    PerMember(Decimal),
    /// Visits.
    Sales(u32),
}

/// The local days over which sales add up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Period {
    /// The day of the sale and the days before it, this many together.
    RollingDays(u16),
    /// Blocks of this many days, one of which begins on the date.
    Days(u16, Date),
    /// Blocks of this many months, one of which begins on the date.
    Months(u16, Date),
}

impl Program {
    /// The product with this id.
    #[must_use]
    pub fn product(&self, id: &str) -> Option<&Product> {
        self.products.iter().find(|product| product.id == id)
    }
}

impl Product {
    /// The smallest quantity.
    #[must_use]
    pub const fn step(&self) -> Decimal {
        Decimal(Decimal::ONE.0 / 10_u64.pow(self.decimals))
    }
}

impl Rotation {
    pub(super) fn admits(&self, digit: u8, day: Date) -> bool {
        let weekday = usize::from(day.weekday().to_monday_zero_offset().unsigned_abs());
        self.open_days.contains(&day)
            || match &self.turns {
                Turns::OddEven => digit % 2 == day.day().unsigned_abs() % 2,
                Turns::Weekdays(digits) => digits[weekday].contains(&digit),
            }
    }
}

impl Period {
    /// Whether a sale of `day` counts in the window that has `today`.
    pub(super) fn joins(self, today: Date, day: Date) -> bool {
        let days = |from: Date, to: Date| to.duration_since(from).as_hours() / 24;
        let month = |date: Date| i64::from(date.year()) * 12 + i64::from(date.month());
        let months =
            |from: Date, to: Date| month(to) - month(from) - i64::from(to.day() < from.day());
        let (length, one, other) = match self {
            Self::RollingDays(length) => return (0..length.into()).contains(&days(day, today)),
            Self::Days(length, from) => (length, days(from, today), days(from, day)),
            Self::Months(length, from) => (length, months(from, today), months(from, day)),
        };
        one.div_euclid(length.into()) == other.div_euclid(length.into())
    }

    pub(super) const fn is_empty(self) -> bool {
        matches!(
            self,
            Self::RollingDays(0) | Self::Days(0, _) | Self::Months(0, _)
        )
    }
}
