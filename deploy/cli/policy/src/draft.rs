//! Turns the texts of a program file into a draft, and notes what is written there but does not arrive in it.

use std::fmt::Display;
use std::str::FromStr;

use jiff::{
    civil::{Date, DateTime},
    tz::{TimeZone, TimeZoneDatabase},
};
use quorate_common::ui::{moment::Moment, time::parse_date};
use quorate_proto::{
    ids::{ProgramId, RuleId, SiteType},
    limits::LABEL_BYTES_MAX,
    program::{
        BirthYearLimit, BirthYears, Digits, Limit, OwnSite, ProgramDraft, ProxyGround, Rotation,
        RotationDates, RotationDigit, Rule, RuleState, WindowKind,
    },
    text::composed,
};

use crate::{
    allow, goods, holders, languages,
    lines::Lines,
    name_or::NameOr,
    own_site,
    remark::Remark,
    schema::{
        DaysEntry, DigitEntry, ProgramFile, ProxyDay, RotationDatesEntry, RotationEntry, RuleEntry,
        State, Visit, WindowEntry,
    },
    starts::Start,
};

pub(super) const LOWER_CASE_ID: &str = "use lower-case letters, digits and '-'";

/// What a file says.
pub(super) struct Drafted {
    pub(super) draft: ProgramDraft,
    /// One for each rule.
    pub(super) starts: Vec<Start>,
    pub(super) doubts: Vec<Remark>,
}

/// # Errors
/// The first value that cannot be read.
pub(super) fn draft(file: &ProgramFile, lines: &Lines) -> Result<Drafted, Remark> {
    let zone = TimeZoneDatabase::bundled().get(&file.time_zone);
    let zone = zone.map_err(|_| {
        let name = &file.time_zone;
        let why = format!("`time_zone`: {name:?} is no IANA time zone, such as \"Asia/Seoul\"");
        Remark::new("time_zone", why)
    })?;
    let id = ProgramId::parse(&file.id)
        .map_err(|error| Remark::new("id", format!("`id`: {error}; {LOWER_CASE_ID}")))?;
    let (id_schemes, defined_schemes) = holders::id_schemes(file.id_schemes.as_deref())?;
    let products = goods::products(&file.products, lines)?;
    let has_value = [
        ("unit", file.unit.is_some()),
        ("decimals", file.decimals.is_some()),
        ("cards", file.cards.is_some()),
        ("icon", file.icon.is_some()),
    ];
    with_values(&has_value, |key| lines.has(key))?;

    let (mut holidays, mut doubts) = (Vec::new(), Vec::new());
    for (index, text) in file.holidays.iter().enumerate() {
        holidays.push(date(&format!("holidays.{index}"), text, &mut doubts)?);
    }
    let (mut rules, mut starts) = (Vec::new(), Vec::new());
    for (index, entry) in file.rules.iter().enumerate() {
        let in_rule = |remark: Remark| remark.in_rule(index, &entry.id);
        let is_written = |key: &str| lines.has(&format!("rules.{index}.{key}"));
        let mut own = empty_values(entry, is_written);
        own.extend(not_inherited(entry, &file.rules[..index], is_written));
        let start = start(&entry.from, &zone, &mut own).map_err(in_rule)?;
        let allow = allow::limits(entry, &is_written, &mut own).map_err(in_rule)?;
        let own_site = own_site::read(entry, is_written).map_err(in_rule)?;
        rules.push(rule(entry, start.written_ms, allow, own_site, &mut own).map_err(in_rule)?);
        starts.push(start);
        doubts.extend(own.into_iter().map(in_rule));
    }
    let draft = ProgramDraft {
        id,
        version: 0,
        time_zone: file.time_zone.clone(),
        products,
        holidays,
        rules,
        id_schemes,
        zone_rules: None,
        // The largest number is too large as well.
        erase_after_days: file
            .erase_after_days
            .map(|days| u16::try_from(days).unwrap_or(u16::MAX)),
        removed_at_ms: None,
        unit: goods::symbol("unit", file.unit.as_deref())?,
        decimals: goods::decimals(file.decimals)?,
        classes: holders::classes(&file.classes)?,
        defined_schemes,
        cards: file.cards.map(Into::into),
        exceptions: holders::exceptions(&file.exceptions)?,
        languages: languages::names(&file.languages)?,
        icon: goods::symbol("icon", file.icon.as_deref())?,
    };
    Ok(Drafted {
        draft,
        starts,
        doubts,
    })
}

fn start(text: &str, zone: &TimeZone, doubts: &mut Vec<Remark>) -> Result<Start, Remark> {
    let remark = |what: String| Remark::new("from", format!("`from`: {what}"));
    let moment = match (Moment::parse(text), text.parse::<DateTime>()) {
        (Ok(moment), _) => moment,
        (Err(_), Ok(clock)) => {
            doubts.push(remark(format!(
                "the time zone in {text:?} is not known, and is ignored"
            )));
            clock.into()
        }
        (Err(_), Err(_)) => {
            return Err(remark(format!(
                "{text:?} is no existing day and time, written as 2020-03-09T00:00"
            )));
        }
    };
    doubts.extend(moment.ambiguity(zone).map(remark));
    Start::new(&moment, zone).map_err(remark)
}

fn rule(
    entry: &RuleEntry,
    from_ms: i64,
    allow: Vec<Limit>,
    own_site: Option<OwnSite>,
    doubts: &mut Vec<Remark>,
) -> Result<Rule, Remark> {
    let needed = |key: &str| Remark::new(key, format!("`{key}` is missing"));
    let open = !entry.closed;
    let needs_limit = open && allow.is_empty();
    let number = |number: Option<u32>, key: &str, is_needed: bool| match number {
        None if is_needed => Err(needed(key)),
        number => Ok(number.unwrap_or_default()),
    };
    Ok(Rule {
        id: RuleId::parse(&entry.id).map_err(|error| {
            let why = format!("the id {error}; use letters, digits, '-' and '.'");
            Remark::new("id", why)
        })?,
        effective_from_ms: from_ms,
        limit: number(entry.limit, "limit", needs_limit)?,
        sale_quantity_max: number(entry.largest_sale, "largest_sale", open)?,
        window: match &entry.window {
            Some(WindowEntry::CalendarWeek) => WindowKind::CalendarWeek,
            Some(WindowEntry::RollingDays(days)) => WindowKind::RollingDays(*days),
            Some(WindowEntry::Dates(dates)) => WindowKind::FixedDates {
                first: date("window.dates.first", &dates.first, doubts)?,
                last: date("window.dates.last", &dates.last, doubts)?,
            },
            None if needs_limit => return Err(needed("window")),
            None => WindowKind::CalendarWeek,
        },
        birth_year_limits: each(&entry.limits, "limits", |other| {
            Ok(BirthYearLimit {
                born: years(&other.born)?,
                limit: other.limit,
            })
        })?,
        rotation: entry.rotation.as_ref().map(rotation).transpose()?,
        single_visit: entry.visit == Visit::Single,
        site_types: site_types(&entry.site_types, "site_types")?,
        proxies: each(&entry.proxies, "proxies", |proxy| {
            let born = proxy.born.as_deref();
            Ok(ProxyGround {
                id: parse_id("proxy ground", &proxy.ground)?,
                born: born.map_or(Ok(BirthYears::default()), years)?,
                note: label(&proxy.note),
            })
        })?,
        proxy_either_day: entry.proxy_day == ProxyDay::Either,
        state: match entry.state {
            State::Active => RuleState::Active,
            State::Shadow => RuleState::Shadow,
            State::Withdrawn => RuleState::Withdrawn,
        },
        closed: entry.closed,
        allow,
        own_site,
    })
}

/// Keys without a value, which read like "none" and mean "all".
fn empty_values(entry: &RuleEntry, is_written: impl Fn(&str) -> bool) -> Vec<Remark> {
    let mut empty = Vec::new();
    if entry.site_types.is_empty() {
        empty.push(("site_types".to_owned(), "every type of site may sell"));
    }
    match &entry.rotation {
        None => empty.push(("rotation".to_owned(), "everybody may buy on every day")),
        Some(rotation) => {
            let days = rotation.days.iter().flat_map(DaysEntry::listed);
            let open = days.filter(|(_, digits)| digits.is_none());
            let keys = open.map(|(day, _)| format!("rotation.days.{day}"));
            empty.extend(keys.map(|key| (key, "everybody may buy on that day")));
        }
    }
    let proxies = entry.proxies.iter().enumerate();
    let any_year = proxies.filter(|(_, proxy)| proxy.born.is_none());
    let keys = any_year.map(|(index, _)| format!("proxies.{index}.born"));
    empty.extend(keys.map(|key| (key, "the ground holds for every year of birth")));
    let written = empty.into_iter().filter(|(key, _)| is_written(key));
    let remarks = written.map(|(key, effect)| {
        let name = key.rsplit('.').next().unwrap_or_default();
        let message = format!("`{name}` is empty, so {effect}; leave it out if that is meant");
        Remark::new(key, message)
    });
    remarks.collect()
}

/// Clauses for a group of people that the rule before has, and that this one does not mention.
fn not_inherited(
    entry: &RuleEntry,
    earlier: &[RuleEntry],
    is_written: impl Fn(&str) -> bool,
) -> Vec<Remark> {
    let is_open = |rule: &&RuleEntry| matches!(rule.state, State::Active) && !rule.closed;
    let before = earlier.iter().rfind(is_open);
    let Some(before) = before.filter(|_| !entry.closed) else {
        return Vec::new();
    };
    let mut ended = Vec::new();
    if entry.proxies.is_empty() && !before.proxies.is_empty() {
        ended.push(("proxies", "nobody may buy for another person any more"));
    }
    if entry.limits.is_empty() && !before.limits.is_empty() && entry.limit == before.limit {
        ended.push(("limits", "the limits by year of birth end"));
    }
    let unmentioned = ended.into_iter().filter(|(key, _)| !is_written(key));
    let remarks = unmentioned.map(|(key, effect)| {
        let message = format!(
            "it does not inherit the `{key}` of rule {}, so {effect}; repeat them, or write `{key}: []`",
            before.id
        );
        Remark::new(key, message)
    });
    let mut remarks: Vec<_> = remarks.collect();
    let is_required = |own: &NameOr<_>| !matches!(own, NameOr::Name(name) if name == "none");
    if entry.own_site.is_none() && before.own_site.as_ref().is_some_and(is_required) {
        let message = format!(
            "it does not inherit the `own_site` of rule {}, so holders may buy at any site; repeat it, or write `own_site: none`",
            before.id
        );
        remarks.push(Remark::new("own_site", message));
    }
    remarks
}

impl DaysEntry {
    fn listed(&self) -> [(&'static str, Option<&[u32]>); 7] {
        let days = [
            ("mon", &self.mon),
            ("tue", &self.tue),
            ("wed", &self.wed),
            ("thu", &self.thu),
            ("fri", &self.fri),
            ("sat", &self.sat),
            ("sun", &self.sun),
        ];
        days.map(|(day, digits)| (day, digits.as_deref()))
    }
}

fn rotation(entry: &RotationEntry) -> Result<Rotation, Remark> {
    if entry.days.is_some() == entry.dates.is_some() {
        let why = "`rotation` needs one of `days`, for weekdays, and `dates: odd-even`";
        return Err(Remark::new("rotation", why));
    }
    let mut days = [Digits::ALL; 7];
    let weekdays = entry.days.iter().flat_map(DaysEntry::listed);
    for (slot, (day, listed)) in days.iter_mut().zip(weekdays) {
        if let Some(listed) = listed {
            *slot = Digits::new(listed.iter().copied()).ok_or_else(|| {
                let why = "`rotation`: a day lists one or more of the digits 0 to 9, each once";
                Remark::new(format!("rotation.days.{day}"), why)
            })?;
        }
    }
    Ok(Rotation {
        digit: match entry.digit {
            DigitEntry::BirthYear => RotationDigit::BirthYear,
            DigitEntry::Id => RotationDigit::Id,
        },
        days,
        holidays_open: entry.holidays_open,
        dates: entry
            .dates
            .map(|RotationDatesEntry::OddEven| RotationDates::OddEven),
    })
}

/// "2002..", "..1940", "2002..2009" or "1987".
pub(super) fn years(text: &str) -> Result<BirthYears, String> {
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

pub(super) fn date(key: &str, text: &str, doubts: &mut Vec<Remark>) -> Result<Date, Remark> {
    let field = key.split('.').next().unwrap_or_default();
    let remark = |what: String| Remark::new(key, format!("`{field}`: {what}"));
    parse_date(text).or_else(|_| {
        let date: Date = text
            .parse()
            .map_err(|_| remark(format!("{text:?} is no date such as 2020-05-05")))?;
        doubts.push(remark(format!(
            "{text:?} is read as the whole day {date}; the rest of it is ignored"
        )));
        Ok(date)
    })
}

/// A name or a note as it is stored. A few letters are longer when they are composed, and must not make it invalid.
pub(super) fn label(text: &str) -> String {
    let composed = composed(text);
    if composed.len() > LABEL_BYTES_MAX {
        return text.to_owned();
    }
    composed.into_owned()
}

/// Refuses a key that is written without a value. It would get its default, which its author does not expect.
pub(super) fn with_values(
    has_value: &[(&str, bool)],
    is_written: impl Fn(&str) -> bool,
) -> Result<(), Remark> {
    let mut keys = has_value.iter();
    match keys.find(|(key, has_value)| !has_value && is_written(key)) {
        Some((key, _)) => Err(Remark::new(
            *key,
            format!("`{key}` is empty; give it a value, or leave it out"),
        )),
        None => Ok(()),
    }
}

/// The index of the first item that equals an earlier one.
pub(super) fn first_repeat<T: PartialEq>(items: &[T]) -> Option<usize> {
    (1..items.len()).find(|index| items[..*index].contains(&items[*index]))
}

/// Reads the id of a class, a product or a ground. `what` begins the error.
pub(super) fn parse_id<Id: FromStr<Err: Display>>(what: &str, text: &str) -> Result<Id, String> {
    let id = text.parse();
    id.map_err(|error| format!("{what} {text:?} {error}; {LOWER_CASE_ID}"))
}

/// Reads the list of types of site at `key`.
pub(super) fn site_types(texts: &[String], key: &str) -> Result<Vec<SiteType>, Remark> {
    let name = key.trim_start_matches("own_site.");
    each(texts, key, |text| {
        SiteType::parse(text).map_err(|error| format!("`{name}`: {error}, not {text:?}"))
    })
}

/// Reads the items of the list at `key`.
pub(super) fn each<Entry, T>(
    entries: &[Entry],
    key: &str,
    read: impl Fn(&Entry) -> Result<T, String>,
) -> Result<Vec<T>, Remark> {
    let item =
        |(index, entry)| read(entry).map_err(|why| Remark::new(format!("{key}.{index}"), why));
    entries.iter().enumerate().map(item).collect()
}
