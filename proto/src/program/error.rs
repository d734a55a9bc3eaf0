//! Errors of programs, worded for the policy officer who wrote the program.

use jiff::civil::Date;
use thiserror::Error;

use crate::{
    id_scheme::SchemeError,
    ids::{ClassId, GroundId, ProductId, RuleId},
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
        "rule {rule} does not come into force after the one before it, or lies outside the calendar; list the rules in the order of their beginning, withdrawn ones too"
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
    /// A scheme of IDs that the program defines is not valid.
    #[error("{error}")]
    Scheme {
        /// Among the defined schemes.
        index: usize,
        /// Why.
        error: SchemeError,
    },
    /// A unit or the icon cannot be shown.
    #[error(
        "a unit or an icon is one line of 1 to {} bytes",
        limits::SYMBOL_BYTES_MAX
    )]
    Symbol,
    /// A weight is out of bounds.
    #[error(
        "the weight of product {product} must be above 0, and at most {}",
        limits::WEIGHT_MAX
    )]
    Weight {
        /// The product.
        product: ProductId,
    },
    /// The levels of stock are out of order.
    #[error("the levels of product {product} must ascend: few, some, plenty, from 1 on")]
    Levels {
        /// The product.
        product: ProductId,
    },
    /// Too many classes, or one twice.
    #[error(
        "a program lists at most {} classes, each once; `other` is built in, for holders who are not in the register",
        limits::CLASSES_MAX
    )]
    Classes,
    /// Too many exceptions, or one twice.
    #[error(
        "a program lists at most {} exceptions, each ground once",
        limits::EXCEPTIONS_MAX
    )]
    Exceptions,
    /// A language is listed twice, or a tag or name is not valid.
    #[error(
        "each language is listed once, by a tag such as es or zh-TW, and each name is one line of at most {} bytes",
        limits::LABEL_BYTES_MAX
    )]
    Languages,
    /// Too many languages or names.
    #[error(
        "a program has at most {} languages, with {} bytes of names together",
        limits::LANGUAGES_MAX,
        limits::NAMES_BYTES_MAX
    )]
    TooManyNames,
    /// The unit would change.
    #[error("the unit of a program cannot change: earlier sales were counted in it")]
    UnitChanged,
    /// A product would be measured differently.
    #[error(
        "the unit, decimals and weight of product {product} cannot change, because its sales and stock are stored in them; add \
         another product"
    )]
    MeasureChanged {
        /// The product.
        product: ProductId,
    },
    /// A class would be removed, renamed or moved.
    #[error("classes can only be appended: the register and printed cards name the present ones")]
    ClassesChanged,
    /// A defined scheme would be removed, moved or changed.
    #[error(
        "an ID scheme that the program defines can only get more shapes, and new schemes come after it: another name would give \
         every holder a fresh ration"
    )]
    SchemesChanged,
    /// The list `allow` of a known rule version would change in more than its numbers.
    #[error(
        "in `allow` of rule {rule}, only the amounts and the numbers of sales can change, because earlier answers refer to its \
         entries; add a rule version"
    )]
    AllowChanged {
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
    /// Both forms of limits.
    #[error("it has `allow`, so it cannot have `limit`, `limits`, `window` or `visit`")]
    TwoForms,
    /// The list has too many entries, or no amount.
    #[error(
        "`allow` has at most {} entries, and at least one with an amount: what no amount covers is refused",
        limits::ALLOW_MAX
    )]
    Allow,
    /// The largest sale is out of bounds.
    #[error("the largest sale is above {}", limits::RULE_LIMIT_MAX)]
    SaleTooLarge,
    /// An entry of the list is not valid.
    #[error("entry {} of `allow`: {error}", index + 1)]
    Entry {
        /// From 0.
        index: usize,
        /// Why.
        error: LimitError,
    },
    /// Both forms of a rotation.
    #[error("a rotation has either `days` or `dates`")]
    Rotation,
    /// The clause about the holder's site is not valid.
    #[error("`own_site`: {0}")]
    OwnSite(OwnSiteError),
}

/// Why the clause `own_site` of a rule is not valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum OwnSiteError {
    /// A list has an item twice.
    #[error("a class, a site type or a ground is listed twice")]
    Twice,
    /// The program has no such class.
    #[error("{class} is not among the program's classes")]
    UnknownClass {
        /// The class.
        class: ClassId,
    },
    /// Too many grounds.
    #[error("at most {} grounds can be listed", limits::EXCEPTIONS_MAX)]
    GroundCount,
    /// The program has no such exception.
    #[error("{ground} is not among the program's exceptions")]
    UnknownGround {
        /// The ground.
        ground: GroundId,
    },
}

/// Why an entry of a rule's list `allow` is not valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum LimitError {
    /// The amount or the number of sales is out of bounds.
    #[error(
        "the amount or the number of sales must be above 0, and at most {}",
        limits::RULE_LIMIT_MAX
    )]
    Number,
    /// The period is empty, too long or outside the calendar.
    #[error(
        "the period must span 1 to {} days or 1 to 12 months, from a date in the years 1971 to 8999",
        limits::PERIOD_DAYS_MAX
    )]
    Period,
    /// Some months lack the first day of the period.
    #[error("a period of months must begin on the 1st to the 28th, which every month has")]
    MonthStart,
    /// A limit of visits names products.
    #[error("`sales` counts visits, whatever is sold, so it cannot have `of` or `times`")]
    VisitsOfProducts,
    /// A class or product is listed twice.
    #[error("a class or a product is listed twice")]
    Twice,
    /// The program has no such class.
    #[error("{class} is not among the program's classes")]
    UnknownClass {
        /// The class.
        class: ClassId,
    },
    /// The program has no such product.
    #[error("{product} is not among the program's products")]
    UnknownProduct {
        /// The product.
        product: ProductId,
    },
}
