//! The rules in force during a run, as far as they can be checked: limits and windows.
//!
//! A history does not show whether a rotation, a site type or a proxy clause applied. Denials for such reasons are
//! accepted, but their balance is checked. A rule can list which of these denials are possible.

use jiff::civil::Date;
use quorate_proto::{program::BirthYears, sale::DenialReason};
use serde::{Deserialize, Serialize};

use crate::history::text;

/// Every rule version that was in force during the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rules {
    /// IANA name of the program's time zone; required by windows of local days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// Ascending by `from_ms`.
    pub rules: Vec<Rule>,
}

/// One rule version, in force from its instant until that of the next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    /// Unix milliseconds; absent: always.
    #[serde(default = "always", skip_serializing_if = "is_always")]
    pub from_ms: i64,
    /// Units a citizen may take in one window.
    pub limit: u32,
    /// The span of time over which sales add up.
    pub window: WindowKind,
    /// Other limits by year of birth; the first that fits.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub birth_year_limits: Vec<BirthYearLimit>,
    /// One sale in a window, or any number within the limit.
    #[serde(default, skip_serializing_if = "is_false")]
    pub single_visit: bool,
    /// No sales at all.
    #[serde(default, skip_serializing_if = "is_false")]
    pub closed: bool,
    /// The reasons outside the model that this rule can give; a denial for any other of them is a violation. `None`:
    /// all are possible.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        with = "text::optional_list"
    )]
    pub may_deny: Option<Vec<DenialReason>>,
}

/// The span of time over which sales add up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WindowKind {
    /// The windows in the answers; each must contain the time of its answer.
    AsAnswered,
    /// Monday 00:00 to Sunday 24:00, local time.
    CalendarWeek,
    /// The local day of the sale and the days before it, this many together.
    RollingDays(u8),
    /// One window, both local dates inclusive; outside it the program is closed.
    FixedDates(Date, Date),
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

impl Rules {
    /// One rule for the whole run, with the windows in the answers.
    #[must_use]
    pub fn limit(limit: u32) -> Self {
        Self {
            time_zone: None,
            rules: vec![Rule::new(limit, WindowKind::AsAnswered)],
        }
    }

    /// One rule for the whole run.
    #[must_use]
    pub fn one(time_zone: &str, rule: Rule) -> Self {
        Self {
            time_zone: Some(time_zone.to_owned()),
            rules: vec![rule],
        }
    }

    /// The rule in force at an instant, Unix milliseconds.
    #[must_use]
    pub fn rule_at(&self, at_ms: i64) -> Option<&Rule> {
        let begun = self.rules.partition_point(|rule| rule.from_ms <= at_ms);
        Some(&self.rules[begun.checked_sub(1)?])
    }
}

impl Default for Rules {
    /// No rule: every sale is denied.
    fn default() -> Self {
        Self {
            time_zone: None,
            rules: Vec::new(),
        }
    }
}

impl Rule {
    /// Always in force, with the same limit for everybody.
    #[must_use]
    pub fn new(limit: u32, window: WindowKind) -> Self {
        Self {
            from_ms: always(),
            limit,
            window,
            birth_year_limits: Vec::new(),
            single_visit: false,
            closed: false,
            may_deny: None,
        }
    }

    /// The same, in force from this time on, Unix milliseconds.
    #[must_use]
    pub fn from_ms(self, from_ms: i64) -> Self {
        Self { from_ms, ..self }
    }

    /// The same with [`Rule::may_deny`].
    #[must_use]
    pub fn may_deny(self, reasons: &[DenialReason]) -> Self {
        Self {
            may_deny: Some(reasons.to_vec()),
            ..self
        }
    }

    /// The limit of a citizen born in this year.
    #[must_use]
    pub fn limit_for(&self, born: Option<u16>) -> u32 {
        BirthYearLimit::first_fitting(&self.birth_year_limits, born).unwrap_or(self.limit)
    }
}

impl BirthYearLimit {
    /// The first of these limits that applies to a person born in this year.
    pub(crate) fn first_fitting(limits: &[Self], born: Option<u16>) -> Option<u32> {
        let year = born?;
        let fits = |&&Self { first, last, .. }: &&Self| BirthYears { first, last }.contains(year);
        limits.iter().find(fits).map(|it| it.limit)
    }
}

const fn always() -> i64 {
    i64::MIN
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
const fn is_always(from_ms: &i64) -> bool {
    *from_ms == i64::MIN
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes references")]
const fn is_false(value: &bool) -> bool {
    !*value
}
