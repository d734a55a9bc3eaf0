//! A program, as far as the checker's model needs it. Site types and proxies are not modelled.

use jiff::civil::Date;
use serde::{Deserialize, Serialize};

use super::{Decimal, Outcome};

/// The program of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Program {
    /// IANA name. `None`: it is not known, so the periods must be [as answered](Period::AsAnswered).
    pub time_zone: Option<String>,
    /// The program has one limit in whole units. Its verdicts have a `window` in place of `standings`, and its slips `remaining`.
    #[serde(default)]
    pub single_limit: bool,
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
    /// The denials that the rule can give for a reason that a history does not show, such as the type of a site.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub may_deny: Vec<Outcome>,
}

/// Another limit for some years of birth, inclusive; absent: open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BirthYearLimit {
    /// First year.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<u16>,
    /// Last year.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<u16>,
    /// Units a person may take in one window.
    pub limit: u32,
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
    /// One window, both dates inclusive. On other days the program is closed.
    Dates(Date, Date),
    /// The windows in the answers of the run.
    AsAnswered,
}

impl Program {
    /// A program with one product in whole units, and with rules that have a [single limit](Rule::single).
    #[must_use]
    pub fn single(time_zone: Option<&str>, product: impl ToString, rules: Vec<Rule>) -> Self {
        Self {
            time_zone: time_zone.map(str::to_owned),
            single_limit: true,
            products: vec![Product {
                id: product.to_string(),
                decimals: 0,
                weight: Decimal::ONE,
            }],
            cards_required: false,
            lifting_grounds: Vec::new(),
            rules,
        }
    }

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

impl Rule {
    /// So many units for everybody, in sales of any size.
    #[must_use]
    pub fn single(from_ms: i64, units: u32, per: Period) -> Self {
        Self {
            from_ms,
            largest_sale: Decimal::whole(u32::MAX),
            allow: vec![Limit::new(Most::Amount(Decimal::whole(units)), per)],
            birth_year_limits: Vec::new(),
            rotation: None,
            may_deny: Vec::new(),
        }
    }
}

impl Limit {
    /// For all classes and products.
    #[must_use]
    pub const fn new(most: Most, per: Period) -> Self {
        Self {
            most,
            per,
            classes: Vec::new(),
            products: Vec::new(),
        }
    }
}

impl Period {
    /// From Monday to Sunday.
    pub const WEEK: Self = Self::Days(7, jiff::civil::date(2020, 3, 2));
}
