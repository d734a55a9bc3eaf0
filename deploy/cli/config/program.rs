//! A ration program as an operator writes it: a YAML file.
//!
//! Invariant: a program that is returned here has passed the cluster's validation, so that the cluster refuses it only for
//! its instants.

use std::path::Path;

use quorate_proto::program::Program;
use serde::Deserialize;

use super::error::ConfigError;

mod doubts;
mod draft;
mod in_file;
mod lines;
mod remark;
mod starts;
mod syntax;

pub(crate) use doubts::{YEARS_OF_BIRTH, gives_birth_year, gives_last_digit};
pub(crate) use in_file::ProgramInFile;
pub(crate) use remark::Warning;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ProgramFile {
    /// Names the program: at most 32 lower-case letters, digits and '-'.
    id: String,
    /// IANA name of the time zone that defines its days, such as "Asia/Seoul". It cannot be changed later.
    time_zone: String,
    /// The IDs that give a right to the ration: "KR-RRN", "TW-NID" or "VOUCHER". Each ID has a ration of its own, so
    /// list two schemes only if nobody has an ID of both. Default: those of the version in the cluster, or all three for a
    /// new program, with a warning.
    id_schemes: Option<Vec<String>>,
    /// What is rationed, at most `PRODUCTS_MAX` products. They share one ration, and sites keep stock of each. Sales
    /// that name none are of the first. Later, the first cannot change and none can be removed. Default: one product
    /// with the id of the program.
    #[serde(default)]
    products: Vec<ProductEntry>,
    /// Dates such as "2020-05-05", at most `HOLIDAYS_MAX`, on which a rotation with `holidays_open` does not apply.
    #[serde(default)]
    holidays: Vec<String>,
    /// Days after which a person's sales and denials are erased: from `ERASE_AFTER_DAYS_MIN` to `ERASE_AFTER_DAYS_MAX`, and at
    /// least 35 more than the longest window. A change also applies to what is stored already. Default: as in the version in the
    /// cluster, or `ERASE_AFTER_DAYS_DEFAULT` for a new program.
    erase_after_days: Option<u32>,
    /// The versions of the rule, 1 to `RULES_MAX`, in the order of `from`. The latest active one whose `from` has
    /// passed is in force. A version inherits nothing from the one before it. Once applied, it cannot be removed, and
    /// its `window` and `closed` cannot change.
    rules: Vec<RuleEntry>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ProductEntry {
    /// Names the product in sales and stock: at most 32 lower-case letters, digits and '-'.
    id: String,
    /// The name that people see: one line of at most `LABEL_BYTES_MAX`.
    name: String,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct RuleEntry {
    /// Names this version in every verdict: at most 32 letters, digits, '-' and '.'.
    id: String,
    /// When it comes into force, in the program's time zone, such as "2020-03-09T00:00". An offset such as "+00:00"
    /// counts, with a warning if it is not that of the time zone.
    from: String,
    /// Units that a person may take in one window, 1 to `RULE_LIMIT_MAX`. Required unless the rule is closed.
    limit: Option<u32>,
    /// Other limits by year of birth, at most `BIRTH_YEAR_LIMITS_MAX`. The first that fits applies. A person whose ID
    /// has no year of birth gets `limit`.
    #[serde(default)]
    limits: Vec<LimitEntry>,
    /// Largest quantity of one sale. An online request for more is an error, and a slip with more waits for an
    /// operator's confirmation. Required unless the rule is closed.
    largest_sale: Option<u32>,
    /// The time over which a person's sales add up. Required unless the rule is closed.
    window: Option<WindowEntry>,
    /// How often a person may buy in one window.
    #[serde(default)]
    visit: Visit,
    /// Who may buy on which weekday. A person whose ID lacks the digit may buy on any day. Default: everybody, on every
    /// day.
    rotation: Option<RotationEntry>,
    /// The types of site that may sell, two digits each: "01" pharmacies, "02" post offices, "03" marts. Default: all.
    #[serde(default)]
    site_types: Vec<String>,
    /// The grounds on which somebody may buy for another person, at most `PROXIES_MAX`. The sale counts against the
    /// recipient's ration. Default: nobody may.
    #[serde(default)]
    proxies: Vec<ProxyEntry>,
    /// Whose day of the rotation it must be when somebody buys for another person.
    #[serde(default)]
    proxy_day: ProxyDay,
    /// Whether the rule is enforced.
    #[serde(default)]
    state: State,
    /// Whether all sales are denied from `from` on: a pause, or the end of the program.
    #[serde(default)]
    closed: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct LimitEntry {
    /// Years of birth, inclusive: "2002..", "..1940", "2002..2009" or "1987".
    born: String,
    /// Units that these people may take in one window.
    limit: u32,
}

#[derive(Debug, Deserialize)]
enum WindowEntry {
    /// Monday to Sunday.
    #[serde(rename = "calendar-week")]
    CalendarWeek,
    /// The day of the sale and the days before it, this many together, 1 to `WINDOW_DAYS_MAX`.
    #[serde(rename = "rolling_days")]
    RollingDays(u8),
    /// A single window of at most `WINDOW_DAYS_MAX` days. Outside it, the program is closed.
    #[serde(rename = "dates")]
    Dates(DatesEntry),
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct DatesEntry {
    /// The first day, such as "2020-03-06".
    first: String,
    /// The last day, inclusive.
    last: String,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
enum Visit {
    /// Once, even if less than the limit was bought.
    Single,
    /// Any number of times, up to the limit.
    #[default]
    Split,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
enum ProxyDay {
    /// That of the person whose ration it is.
    #[default]
    Recipient,
    /// That of the recipient or of the buyer.
    Either,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum State {
    /// It decides sales from its `from` on.
    #[default]
    Active,
    /// It decides nothing. What it would have decided is counted.
    Shadow,
    /// It is not in force. It stays in the file because earlier verdicts name it.
    Withdrawn,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct RotationEntry {
    /// The digit that decides a person's days.
    digit: DigitEntry,
    /// Whether everybody may buy on the program's `holidays`.
    #[serde(default)]
    holidays_open: bool,
    /// The digits that may buy on each weekday: one or more of 0 to 9.
    days: DaysEntry,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum DigitEntry {
    /// The last digit of the year of birth.
    BirthYear,
    /// The last digit of the ID.
    Id,
}

/// Missing days are open to all persons.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct DaysEntry {
    /// Digits that may buy on Mondays. Default: all.
    mon: Option<Vec<u32>>,
    /// Digits that may buy on Tuesdays. Default: all.
    tue: Option<Vec<u32>>,
    /// Digits that may buy on Wednesdays. Default: all.
    wed: Option<Vec<u32>>,
    /// Digits that may buy on Thursdays. Default: all.
    thu: Option<Vec<u32>>,
    /// Digits that may buy on Fridays. Default: all.
    fri: Option<Vec<u32>>,
    /// Digits that may buy on Saturdays. Default: all.
    sat: Option<Vec<u32>>,
    /// Digits that may buy on Sundays. Default: all.
    sun: Option<Vec<u32>>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ProxyEntry {
    /// The name by which a sale refers to it, such as "age": at most 32 lower-case letters, digits and '-'. Several
    /// entries may share it.
    ground: String,
    /// The recipient's years of birth, such as "..1940" or "2010..". An ID without a year of birth always fits.
    /// Default: any year.
    born: Option<String>,
    /// Who may buy and with which documents, for the clerk: one line of at most `LABEL_BYTES_MAX`.
    #[serde(default)]
    note: String,
}

/// Reads and validates a program that does not replace another, and logs its warnings.
///
/// # Errors
/// Names the file, the line and the rule.
pub(crate) fn load(path: &Path) -> Result<Program, ConfigError> {
    let file = ProgramInFile::load(path)?;
    for warning in file.warnings() {
        tracing::warn!("{warning}");
    }
    Ok(file.program().clone())
}

/// Reads the text of a program file.
///
/// # Errors
/// Names the file, the line and the rule.
pub(crate) fn parse(path: &Path, text: &str) -> Result<Program, ConfigError> {
    Ok(ProgramInFile::parse(path, text)?.program().clone())
}

/// The warnings about a program that has no file.
pub(crate) fn warnings(program: &Program) -> Vec<Warning> {
    let doubts = doubts::of(program).into_iter();
    doubts.map(|doubt| Warning::new(doubt.message)).collect()
}

#[cfg(test)]
mod tests;

#[cfg(test)]
mod oracle;

#[cfg(test)]
mod warning_tests;
