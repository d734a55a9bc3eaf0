//! The keys of a program file. Their doc comments are the text of `docs/reference/program-file.md`.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::name_or::NameOr;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProgramFile {
    /// Names the program: at most 32 lower-case letters, digits and '-'.
    pub(crate) id: String,
    /// IANA name of the time zone that defines its days, such as "Asia/Seoul". It cannot be changed later.
    pub(crate) time_zone: String,
    /// The IDs that give a right to the ration: the built-in "KR-RRN", "TW-NID" and "VOUCHER", and at most
    /// `DEFINED_SCHEMES_MAX` schemes that the program defines. Each ID has a ration of its own, so list two schemes only if
    /// nobody has an ID of both. Default: those of the version in the cluster; a new program must have the key.
    pub(crate) id_schemes: Option<Vec<NameOr<SchemeEntry>>>,
    /// Whether holders show a card with a signed QR code. Default: there are no cards.
    pub(crate) cards: Option<CardsEntry>,
    /// The classes that the register can give to holders, at most `CLASSES_MAX`, each of at most 32 lower-case letters,
    /// digits and '-'. A holder who is not in the register is of the built-in class "other". Later, classes can only be appended.
    #[serde(default)]
    pub(crate) classes: Vec<String>,
    /// The unit of amounts and of `largest_sale`, such as "L", "kg" or "EUR": at most `SYMBOL_BYTES_MAX`. It cannot be changed
    /// later. Default: pieces.
    pub(crate) unit: Option<String>,
    /// Digits after the point in quantities, 0 to `DECIMALS_MAX`. It cannot be changed later. Default: 0.
    pub(crate) decimals: Option<u32>,
    /// What is rationed, at most `PRODUCTS_MAX` products. They share one ration unless `of` separates them. Sites keep stock of each. Sales
    /// that name none are of the first. Later, the first cannot change and none can be removed. Default: one product
    /// with the id of the program.
    #[serde(default)]
    pub(crate) products: Vec<ProductEntry>,
    /// The grounds that a clerk may state for a sale, at most `EXCEPTIONS_MAX`. Each use is recorded and reported.
    #[serde(default)]
    pub(crate) exceptions: Vec<ExceptionEntry>,
    /// A symbol for the public page and the till, such as an emoji: at most `SYMBOL_BYTES_MAX`.
    pub(crate) icon: Option<String>,
    /// The languages of the public page and the till, at most `LANGUAGES_MAX`, with the names of the program's things. The first is the
    /// default, and the browser chooses among them. Default: all that the gateway has.
    #[serde(default)]
    pub(crate) languages: Vec<LanguageEntry>,
    /// Dates such as "2020-05-05", at most `HOLIDAYS_MAX`, on which a rotation with `holidays_open` does not apply.
    #[serde(default)]
    pub(crate) holidays: Vec<String>,
    /// Days after which a person's sales and denials are erased: from `ERASE_AFTER_DAYS_MIN` to `ERASE_AFTER_DAYS_MAX`, and at
    /// least 35 more than the longest window, which counts as 31 days at most. Sums by day and product stay for as long as a longer
    /// period of `allow` needs them. A change also applies to what is stored already. Default: as in the version in the
    /// cluster, or `ERASE_AFTER_DAYS_DEFAULT` for a new program.
    pub(crate) erase_after_days: Option<u32>,
    /// The versions of the rule, 1 to `RULES_MAX`, in the order of `from`. The latest active one whose `from` has
    /// passed is in force. A version inherits nothing from the one before it. Once applied, it can be left out only 70 days
    /// after its end, and its `window`, its `closed` and all but the numbers of its `allow` cannot change.
    pub(crate) rules: Vec<RuleEntry>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProductEntry {
    /// Names the product in sales and stock: at most 32 lower-case letters, digits and '-'.
    pub(crate) id: String,
    /// The name that people see: one line of at most `LABEL_BYTES_MAX`.
    pub(crate) name: String,
    /// The unit of its quantities, such as "tablet". It cannot be changed later. Default: the program's.
    pub(crate) unit: Option<String>,
    /// Digits after the point in its quantities, 0 to `DECIMALS_MAX`. It cannot be changed later. Default: the program's.
    pub(crate) decimals: Option<u32>,
    /// How much one unit of it counts towards an amount, in the program's unit: above 0 and at most `WEIGHT_MAX`, with
    /// at most 6 decimals. It cannot be changed later. Default: 1.
    pub(crate) weight: Option<Decimal>,
    /// From which stock on the public page shows each level, in whole units. Default: 2, 30 and 100.
    pub(crate) levels: Option<LevelsEntry>,
}

/// A number with at most 6 decimals, as it is written. It never becomes a float.
type Decimal = String;

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LevelsEntry {
    /// Below this, the site is shown as sold out. At least 1.
    pub(crate) few: u32,
    /// Above `few`.
    pub(crate) some: u32,
    /// Above `some`.
    pub(crate) plenty: u32,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SchemeEntry {
    /// Names the scheme, such as "LK-PLATE": 2 to `DEFINED_ID_CHARACTERS_MAX` upper-case letters, digits and '-'. It cannot be changed
    /// later.
    pub(crate) name: String,
    /// An ID must match one of these, 1 to `SHAPES_MAX`, such as "A{2,3}9{4}": "9" is a digit, "A" a letter and "X" either, each with an
    /// optional count. IDs are read in upper case, without spaces, '-', '.' and '/', and have at most `DEFINED_ID_CHARACTERS_MAX`
    /// characters. Later, shapes can only be added.
    pub(crate) shapes: Vec<String>,
    /// An ID must pass all of these: "luhn", "verhoeff" or a weighted sum. They cannot be changed later.
    #[serde(default)]
    pub(crate) check: Vec<NameOr<WeightedEntry>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WeightedEntry {
    /// The first characters of the ID are multiplied by these and added. "A" counts 10, "B" 11, and so on.
    pub(crate) weights: Vec<u32>,
    /// The next character must be the one at the position of the sum, counted from 0 and modulo the length, such as "10X98765432".
    pub(crate) map: String,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum CardsEntry {
    /// A typed ID is denied.
    Required,
    /// A typed ID is accepted too, even if the holder's card is blocked.
    Optional,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ExceptionEntry {
    /// The name by which a sale refers to it: at most 32 lower-case letters, digits and '-'.
    pub(crate) ground: String,
    /// Whether the sale is granted beyond the amounts and the numbers of sales. It still counts towards them.
    #[serde(default)]
    pub(crate) lifts_limits: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LanguageEntry {
    /// Its tag, such as "es" or "zh-TW". The pages' own texts are English unless the language is shipped, or the gateways have
    /// a file for it in their `languages`.
    pub(crate) language: String,
    /// The name of the program. Every name is one line of at most `LABEL_BYTES_MAX`.
    #[serde(default)]
    pub(crate) program: String,
    /// The names of products, by their ids. Default: their `name`.
    #[serde(default)]
    pub(crate) products: BTreeMap<String, String>,
    /// The names of classes. Default: their ids.
    #[serde(default)]
    pub(crate) classes: BTreeMap<String, String>,
    /// The names of types of site, by their two digits. Default: none.
    #[serde(default)]
    pub(crate) site_types: BTreeMap<String, String>,
    /// The names of the grounds of exceptions and proxies. Default: their ids.
    #[serde(default)]
    pub(crate) grounds: BTreeMap<String, String>,
    /// The names of units. A key with a plural category, such as "tablet.other", gives the form for such numbers.
    /// Default: as in `unit`.
    #[serde(default)]
    pub(crate) units: BTreeMap<String, String>,
    /// The names of schemes of IDs. Default: as in `id_schemes`.
    #[serde(default)]
    pub(crate) id_schemes: BTreeMap<String, String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RuleEntry {
    /// Names this version in every verdict: at most 32 letters, digits, '-' and '.'.
    pub(crate) id: String,
    /// When it comes into force, in the program's time zone, such as "2020-03-09T00:00". An offset such as "+00:00"
    /// counts, with a warning if it is not that of the time zone.
    pub(crate) from: String,
    /// The limits, 1 to `ALLOW_MAX`. All that apply to a sale must hold, and what no `amount` covers is denied. It takes the place of
    /// `limit`, `limits`, `window` and `visit`. Required unless the rule has `limit` or is closed.
    pub(crate) allow: Option<Vec<AllowEntry>>,
    /// **Older form.** Units that a person may take in one window, 1 to `RULE_LIMIT_MAX`. Required unless the rule has `allow` or is closed.
    pub(crate) limit: Option<u32>,
    /// **Older form.** Other limits by year of birth, at most `BIRTH_YEAR_LIMITS_MAX`. The first that fits applies. A person whose ID
    /// has no year of birth gets `limit`.
    #[serde(default)]
    pub(crate) limits: Vec<LimitEntry>,
    /// Largest quantity of one sale, in whole units of the program: the sum of its products times their weights. An online request for more is an error, and a slip with more waits for an
    /// operator's confirmation. Required unless the rule is closed.
    pub(crate) largest_sale: Option<u32>,
    /// **Older form.** The time over which a person's sales add up. Required with `limit`.
    pub(crate) window: Option<WindowEntry>,
    /// **Older form.** How often a person may buy in one window.
    #[serde(default)]
    pub(crate) visit: Visit,
    /// Who may buy on which day. A person whose ID lacks the digit may buy on any day. Default: everybody, on every
    /// day.
    pub(crate) rotation: Option<RotationEntry>,
    /// The types of site that may sell, two digits each: "01" pharmacies, "02" post offices, "03" marts, or any that `languages`
    /// names. Default: all.
    #[serde(default)]
    pub(crate) site_types: Vec<String>,
    /// Whether holders must buy at the site that the register names for them: "required", "none", or a section that says for whom and
    /// with which exceptions. A holder without a site may buy anywhere. Default: none.
    pub(crate) own_site: Option<NameOr<OwnSiteEntry>>,
    /// The grounds on which somebody may buy for another person, at most `PROXIES_MAX`. The sale counts against the
    /// recipient's ration. Default: nobody may.
    #[serde(default)]
    pub(crate) proxies: Vec<ProxyEntry>,
    /// Whose day of the rotation it must be when somebody buys for another person.
    #[serde(default)]
    pub(crate) proxy_day: ProxyDay,
    /// Whether the rule is enforced.
    #[serde(default)]
    pub(crate) state: State,
    /// Whether all sales are denied from `from` on: a pause, or the end of the program.
    #[serde(default)]
    pub(crate) closed: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OwnSiteEntry {
    /// The classes that must buy at their own site. Default: all holders.
    #[serde(default, rename = "for")]
    pub(crate) classes: Vec<String>,
    /// The types of site that may sell to every holder, two digits each. Default: none.
    #[serde(default)]
    pub(crate) except_site_types: Vec<String>,
    /// The grounds of the `exceptions` with which any site may sell. Default: none.
    #[serde(default)]
    pub(crate) except_grounds: Vec<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AllowEntry {
    /// The classes to which it applies; "other" stands for holders who are not in the register. Default: all holders.
    #[serde(default, rename = "for")]
    pub(crate) classes: Vec<String>,
    /// The products that count towards `amount`. Default: all.
    #[serde(default)]
    pub(crate) of: Vec<String>,
    /// How much a holder may take in one period, in the program's unit: above 0 and at most `RULE_LIMIT_MAX`, with a point
    /// before at most 6 decimals. Required unless the entry has `sales`.
    pub(crate) amount: Option<Decimal>,
    /// What multiplies `amount`. Default: nothing.
    pub(crate) times: Option<Times>,
    /// How many sales a holder may have in one period, whatever is sold. Required unless the entry has `amount`.
    pub(crate) sales: Option<u32>,
    /// The period, in the program's time zone: "day", "week" (from Monday), "month" (of the calendar), or a number of days or months.
    pub(crate) per: NameOr<PeriodEntry>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Times {
    /// The number of members that the register has for the holder; 1 if it has no row.
    Members,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PeriodEntry {
    /// 1 to `PERIOD_DAYS_MAX`. Without `from`, the period rolls: it is the day of the sale and the days before it. Required unless it has
    /// `months`.
    pub(crate) days: Option<u32>,
    /// 1 to 12. Required unless it has `days`.
    pub(crate) months: Option<u32>,
    /// The first day of any one period, such as "2025-04-01". The others follow and precede it without a gap. Required with `months`, and
    /// then not after the 28th.
    pub(crate) from: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LimitEntry {
    /// Years of birth, inclusive: "2002..", "..1940", "2002..2009" or "1987".
    pub(crate) born: String,
    /// Units that these people may take in one window.
    pub(crate) limit: u32,
}

#[derive(Debug, Deserialize)]
pub(crate) enum WindowEntry {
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
pub(crate) struct DatesEntry {
    /// The first day, such as "2020-03-06".
    pub(crate) first: String,
    /// The last day, inclusive.
    pub(crate) last: String,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Visit {
    /// Once, even if less than the limit was bought.
    Single,
    /// Any number of times, up to the limit.
    #[default]
    Split,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ProxyDay {
    /// That of the person whose ration it is.
    #[default]
    Recipient,
    /// That of the recipient or of the buyer.
    Either,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum State {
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
pub(crate) struct RotationEntry {
    /// The digit that decides a person's days.
    pub(crate) digit: DigitEntry,
    /// Whether everybody may buy on the program's `holidays`.
    #[serde(default)]
    pub(crate) holidays_open: bool,
    /// The digits that may buy on each weekday: one or more of 0 to 9. Required unless it has `dates`.
    pub(crate) days: Option<DaysEntry>,
    /// How the date decides, in place of the weekday. Required unless it has `days`.
    pub(crate) dates: Option<RotationDatesEntry>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum RotationDatesEntry {
    /// Odd digits on odd days of the month, and even digits on even ones.
    OddEven,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum DigitEntry {
    /// The last digit of the year of birth.
    BirthYear,
    /// The last digit of the ID, even if letters follow it.
    Id,
}

/// Missing days are open to all persons.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DaysEntry {
    /// Digits that may buy on Mondays. Default: all.
    pub(crate) mon: Option<Vec<u32>>,
    /// Digits that may buy on Tuesdays. Default: all.
    pub(crate) tue: Option<Vec<u32>>,
    /// Digits that may buy on Wednesdays. Default: all.
    pub(crate) wed: Option<Vec<u32>>,
    /// Digits that may buy on Thursdays. Default: all.
    pub(crate) thu: Option<Vec<u32>>,
    /// Digits that may buy on Fridays. Default: all.
    pub(crate) fri: Option<Vec<u32>>,
    /// Digits that may buy on Saturdays. Default: all.
    pub(crate) sat: Option<Vec<u32>>,
    /// Digits that may buy on Sundays. Default: all.
    pub(crate) sun: Option<Vec<u32>>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProxyEntry {
    /// The name by which a sale refers to it, such as "age": at most 32 lower-case letters, digits and '-'. Several
    /// entries may share it.
    pub(crate) ground: String,
    /// The recipient's years of birth, such as "..1940" or "2010..". An ID without a year of birth always fits.
    /// Default: any year.
    pub(crate) born: Option<String>,
    /// Who may buy and with which documents, for the clerk: one line of at most `LABEL_BYTES_MAX`.
    #[serde(default)]
    pub(crate) note: String,
}
