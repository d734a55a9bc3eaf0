//! A ration program as an operator writes it: a YAML file.
//!
//! Invariant: a program that is returned here has passed the cluster's validation, so that the cluster refuses it only for
//! its instants.

use std::{fs, path::Path};

use jiff::{
    civil::{Date, DateTime},
    tz::TimeZoneDatabase,
};
use quorate_proto::{
    id_scheme::{IdScheme, UnknownIdScheme},
    ids::{GroundId, ProductId, ProgramId, RuleId, SiteType},
    program::{
        BirthYearLimit, BirthYears, Digits, Product, Program, ProgramDraft, ProxyGround, Rotation,
        RotationDigit, Rule, RuleState, WindowKind,
    },
};
use serde::Deserialize;

use super::error::ConfigError;

mod syntax;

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
    /// When it comes into force, in the program's time zone, such as "2020-03-09T00:00".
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

/// A valid program from a file, which may leave its schemes of IDs to the cluster.
pub(crate) struct ProgramInFile {
    program: Program,
    names_id_schemes: bool,
}

impl ProgramInFile {
    /// Reads and validates a file.
    ///
    /// # Errors
    /// Names the file, and the line or the rule.
    pub(crate) fn load(path: &Path) -> Result<Self, ConfigError> {
        let text = fs::read_to_string(path).map_err(|source| ConfigError::Read {
            path: path.to_owned(),
            source,
        })?;
        Self::parse(path, &text)
    }

    fn parse(path: &Path, text: &str) -> Result<Self, ConfigError> {
        let file: ProgramFile =
            serde_saphyr::from_str(text).map_err(|error| syntax::error(path, &error))?;
        Ok(Self {
            names_id_schemes: file.id_schemes.is_some(),
            program: to_program(file).map_err(|message| ConfigError::Invalid {
                path: path.to_owned(),
                message,
            })?,
        })
    }

    pub(crate) fn id(&self) -> ProgramId {
        self.program.id()
    }

    /// Whether the result of [`Self::replacing`] depends on its argument.
    pub(crate) const fn needs_stored_version(&self) -> bool {
        !self.names_id_schemes
    }

    /// The program as the successor of the `stored` version; `None`: it is new.
    pub(crate) fn replacing(self, stored: Option<&Program>) -> Program {
        if self.names_id_schemes {
            return self.program;
        }
        let mut draft = self.program.to_draft();
        draft.id_schemes = Program::implied_id_schemes(stored).to_vec();
        if draft.id_schemes.len() > 1 {
            tracing::warn!(
                "program {} has no `id_schemes`, so a person has one ration for each kind of ID: add a line such as `id_schemes: [KR-RRN]`",
                draft.id
            );
        }
        Program::new(draft).expect("the schemes are those of a valid program")
    }
}

/// Reads and validates a program that does not replace another.
///
/// # Errors
/// Names the file, and the line or the rule.
pub(crate) fn load(path: &Path) -> Result<Program, ConfigError> {
    Ok(ProgramInFile::load(path)?.replacing(None))
}

/// Reads the text of a program file.
///
/// # Errors
/// Names the file, and the line or the rule.
pub(crate) fn parse(path: &Path, text: &str) -> Result<Program, ConfigError> {
    Ok(ProgramInFile::parse(path, text)?.replacing(None))
}

const LOWER_CASE_ID: &str = "use lower-case letters, digits and '-'";

fn to_program(file: ProgramFile) -> Result<Program, String> {
    let zone = TimeZoneDatabase::bundled()
        .get(&file.time_zone)
        .map_err(|_| {
            format!(
                "`time_zone`: {:?} is no IANA time zone, such as \"Asia/Seoul\"",
                file.time_zone
            )
        })?;
    let schemes: Result<Vec<IdScheme>, UnknownIdScheme> = match &file.id_schemes {
        Some(names) => names.iter().map(|name| name.parse()).collect(),
        None => Ok(IdScheme::IMPLIED.to_vec()),
    };
    let products = file.products.into_iter().map(|product| {
        Ok(Product {
            id: ProductId::parse(&product.id).map_err(|error| {
                format!("product {:?}: the id {error}; {LOWER_CASE_ID}", product.id)
            })?,
            name: product.name,
        })
    });
    let rules = file.rules.into_iter().map(|entry| {
        let id = entry.id.clone();
        rule(entry, &zone).map_err(|why| format!("rule {id}: {why}"))
    });
    let draft = ProgramDraft {
        zone_rules: None,
        id: ProgramId::parse(&file.id)
            .map_err(|error| format!("`id`: {error}; {LOWER_CASE_ID}"))?,
        products: products.collect::<Result<_, String>>()?,
        holidays: file
            .holidays
            .iter()
            .map(|text| date("holidays", text))
            .collect::<Result<_, _>>()?,
        rules: rules.collect::<Result<_, String>>()?,
        id_schemes: schemes.map_err(|error| format!("`id_schemes`: {error}"))?,
        time_zone: file.time_zone,
        version: 0,
    };
    Program::new(draft).map_err(|error| error.to_string())
}

fn rule(entry: RuleEntry, zone: &jiff::tz::TimeZone) -> Result<Rule, String> {
    let from: DateTime = entry.from.parse().map_err(|_| {
        format!(
            "`from`: {:?} is no existing day and time, written as 2020-03-09T00:00",
            entry.from
        )
    })?;
    let from = zone
        .to_timestamp(from)
        .map_err(|_| "`from` is outside the calendar".to_owned())?;
    let needed = |name: &str| format!("`{name}` is missing");
    let open = !entry.closed;
    let number = |number: Option<u32>, name: &str| match number {
        None if open => Err(needed(name)),
        number => Ok(number.unwrap_or_default()),
    };
    let limits = entry.limits.iter().map(|other| {
        Ok(BirthYearLimit {
            born: years(&other.born)?,
            limit: other.limit,
        })
    });
    let site_types = entry.site_types.iter().map(|text| {
        SiteType::parse(text).map_err(|error| format!("`site_types`: {error}, not {text:?}"))
    });
    let proxies = entry.proxies.into_iter().map(|proxy| {
        Ok(ProxyGround {
            id: GroundId::parse(&proxy.ground).map_err(|error| {
                format!("proxy ground {:?} {error}; {LOWER_CASE_ID}", proxy.ground)
            })?,
            born: proxy
                .born
                .as_deref()
                .map_or(Ok(BirthYears::default()), years)?,
            note: proxy.note,
        })
    });
    Ok(Rule {
        id: RuleId::parse(&entry.id)
            .map_err(|error| format!("the id {error}; use letters, digits, '-' and '.'"))?,
        effective_from_ms: from.as_millisecond(),
        limit: number(entry.limit, "limit")?,
        sale_quantity_max: number(entry.largest_sale, "largest_sale")?,
        window: match entry.window {
            Some(window) => window_kind(&window)?,
            None if open => return Err(needed("window")),
            None => WindowKind::CalendarWeek,
        },
        birth_year_limits: limits.collect::<Result<_, String>>()?,
        rotation: entry.rotation.as_ref().map(rotation).transpose()?,
        single_visit: entry.visit == Visit::Single,
        site_types: site_types.collect::<Result<_, String>>()?,
        proxies: proxies.collect::<Result<_, String>>()?,
        proxy_either_day: entry.proxy_day == ProxyDay::Either,
        state: match entry.state {
            State::Active => RuleState::Active,
            State::Shadow => RuleState::Shadow,
            State::Withdrawn => RuleState::Withdrawn,
        },
        closed: entry.closed,
    })
}

fn window_kind(window: &WindowEntry) -> Result<WindowKind, String> {
    Ok(match window {
        WindowEntry::CalendarWeek => WindowKind::CalendarWeek,
        WindowEntry::RollingDays(days) => WindowKind::RollingDays(*days),
        WindowEntry::Dates(dates) => WindowKind::FixedDates {
            first: date("window", &dates.first)?,
            last: date("window", &dates.last)?,
        },
    })
}

fn rotation(entry: &RotationEntry) -> Result<Rotation, String> {
    let days = &entry.days;
    let listed = [
        &days.mon, &days.tue, &days.wed, &days.thu, &days.fri, &days.sat, &days.sun,
    ];
    let mut digits = [Digits::ALL; 7];
    for (slot, listed) in digits.iter_mut().zip(listed) {
        if let Some(listed) = listed {
            *slot = Digits::new(listed.iter().copied()).ok_or_else(|| {
                "`rotation`: a day lists one or more of the digits 0 to 9, each once".to_owned()
            })?;
        }
    }
    Ok(Rotation {
        digit: match entry.digit {
            DigitEntry::BirthYear => RotationDigit::BirthYear,
            DigitEntry::Id => RotationDigit::Id,
        },
        days: digits,
        holidays_open: entry.holidays_open,
    })
}

/// "2002..", "..1940", "2002..2009" or "1987".
fn years(text: &str) -> Result<BirthYears, String> {
    let wrong = || format!("`born`: {text:?} is not written as 2002.., ..1940, 2002..2009 or 1987");
    let year = |part: &str| match part {
        "" => Ok(None),
        part => match part.parse::<u16>() {
            Ok(year @ 1..) => Ok(Some(year)),
            _ => Err(wrong()),
        },
    };
    match text.split_once("..") {
        Some((first, last)) => Ok(BirthYears {
            first: year(first)?,
            last: year(last)?,
        }),
        None if text.is_empty() => Err(wrong()),
        None => Ok(BirthYears {
            first: year(text)?,
            last: year(text)?,
        }),
    }
}

fn date(field: &str, text: &str) -> Result<Date, String> {
    text.parse()
        .map_err(|_| format!("`{field}`: {text:?} is no date such as 2020-05-05"))
}

#[cfg(test)]
mod tests;

#[cfg(test)]
mod oracle;
