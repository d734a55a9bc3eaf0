//! Errors of programs, worded for the policy officer who wrote the program.

use jiff::civil::Date;
use thiserror::Error;

use crate::{
    ids::{GroundId, ProductId, RuleId},
    limits,
};

/// Why a program is not valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum ProgramError {
    /// The time zone is unknown.
    #[error("the time zone is not a name of the IANA database")]
    TimeZone,
    /// Too many products.
    #[error("a program has at most {} products", limits::PRODUCTS_MAX)]
    ProductCount,
    /// An id is used twice.
    #[error("product {product} is listed twice")]
    ProductTwice {
        /// The product.
        product: ProductId,
    },
    /// A name that cannot be shown.
    #[error(
        "the name of product {product} is longer than {} bytes or not of one line",
        limits::LABEL_BYTES_MAX
    )]
    ProductName {
        /// The product.
        product: ProductId,
    },
    /// No scheme of IDs, or one twice.
    #[error(
        "a program lists the ID schemes that it accepts, one or more and each once, such as KR-RRN"
    )]
    IdSchemes,
    /// Too many holidays.
    #[error("a program has at most {} holidays", limits::HOLIDAYS_MAX)]
    HolidayCount,
    /// A holiday that is listed twice, or lies outside the calendar.
    #[error("the holiday {date} is listed twice or lies outside the years 1971 to 8999")]
    Holiday {
        /// The date.
        date: Date,
    },
    /// No rule, or too many.
    #[error(
        "a program has 1 to {} rules; those that ended more than {} days ago can be left out",
        limits::RULES_MAX,
        limits::ENDED_RULE_KEPT_MS / limits::DAY_MS
    )]
    RuleCount,
    /// Rules do not ascend.
    #[error(
        "rule {rule} does not come into force after the one before it, or lies outside the calendar"
    )]
    Order {
        /// The later rule.
        rule: RuleId,
    },
    /// An id is used twice.
    #[error("rule {rule} is listed twice")]
    Twice {
        /// The rule.
        rule: RuleId,
    },
    /// A rule is not valid by itself.
    #[error("rule {rule}: {error}")]
    Rule {
        /// The rule.
        rule: RuleId,
        /// Why.
        error: RuleError,
    },
    /// Sales would be erased too early, or absurdly late.
    #[error(
        "`erase_after_days` must be from {days_min} to {}: a sale is needed during the longest window, and for 35 days after it",
        limits::ERASE_AFTER_DAYS_MAX
    )]
    EraseAfterDays {
        /// The fewest days that the windows of the program allow.
        days_min: u16,
    },
    /// The time zone would change.
    #[error("the time zone of a program cannot change: earlier answers were given in it")]
    TimeZoneChanged,
    /// The first product would be another.
    #[error("the first product of a program cannot change: sales that name no product are of it")]
    FirstProductChanged,
    /// A product would be removed.
    #[error("product {product} cannot be removed: sites keep stock of it")]
    ProductRemoved {
        /// The product.
        product: ProductId,
    },
    /// A rule version would be removed.
    #[error(
        "rule {rule} cannot be removed, because earlier answers refer to it; list it as withdrawn, or leave it out {} days \
         after a later rule came into force",
        limits::ENDED_RULE_KEPT_MS / limits::DAY_MS
    )]
    Removed {
        /// The rule.
        rule: RuleId,
    },
    /// A rule version's window would change.
    #[error(
        "the window of rule {rule} cannot change, nor whether it is closed, because earlier answers \
         refer to it; add a rule version"
    )]
    WindowChanged {
        /// The rule.
        rule: RuleId,
    },
}

/// Why a rule version is not valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum RuleError {
    /// The limit is out of bounds.
    #[error("the limit is not between 1 and {}", limits::RULE_LIMIT_MAX)]
    Limit,
    /// The largest sale is nothing.
    #[error("the largest sale is 0")]
    SaleQuantity,
    /// The window is too long, empty or outside the calendar.
    #[error("the window does not span 1 to {} days", limits::WINDOW_DAYS_MAX)]
    Window,
    /// Limits by birth year are out of bounds.
    #[error(
        "limits by birth year are at most {}, each with years in order and a limit between 1 and {}",
        limits::BIRTH_YEAR_LIMITS_MAX,
        limits::RULE_LIMIT_MAX
    )]
    BirthYearLimits,
    /// A site type is listed twice.
    #[error("a site type is listed twice")]
    SiteTypes,
    /// Too many grounds.
    #[error("at most {} grounds for proxies can be listed", limits::PROXIES_MAX)]
    ProxyCount,
    /// A ground is wrong.
    #[error(
        "the proxy ground {ground} is listed twice for the same years, its years are out of order, or its \
         note is longer than {} bytes or not of one line",
        limits::LABEL_BYTES_MAX
    )]
    Proxy {
        /// The ground.
        ground: GroundId,
    },
}
