//! Writes a program as the text of a program file. Pure.
//!
//! Invariant: the text is read as the same program.

use std::fmt::Display;

use jiff::Timestamp;
use quorate_proto::{
    admin::{self, rule_version::Window},
    program::{Limit, OwnSite, Period, Program, Rule},
    v1::{self, id_check::Kind},
};
use serde_json::Value;

const WEEKDAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// Words that YAML reads as something other than text.
const KEYWORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];

/// A key and its value. An empty value is left out.
type Entry = (&'static str, String);

/// A program file that reads back as this program.
pub fn write(program: &Program) -> String {
    let stored = admin::Program::from(program);
    let defined = stored.id_scheme_definitions.iter().map(scheme);
    let schemes = stored.id_schemes.iter().map(text).chain(defined);
    let cards = match stored.cards() {
        v1::CardUse::Unspecified => "",
        v1::CardUse::Optional => "optional",
        v1::CardUse::Required => "required",
    };
    let exceptions = stored.exceptions.iter().map(|it| {
        let lifts = word(it.lifts_limits, "true");
        map([("ground", text(&it.ground)), ("lifts_limits", lifts)])
    });
    let rules = stored.rules.iter().zip(program.rules());
    let rules = rules.map(|(message, it)| rule(program, message, it));
    let lines = block([
        ("id", text(&stored.id)),
        ("time_zone", text(&stored.time_zone)),
        ("icon", text(&stored.icon)),
        ("id_schemes", list(schemes)),
        ("cards", cards.to_owned()),
        ("unit", text(&stored.unit)),
        ("decimals", optional(stored.decimals)),
        ("products", items(stored.products.iter().map(product))),
        ("classes", texts(&stored.classes)),
        ("exceptions", items(exceptions)),
        ("holidays", list(&stored.holidays)),
        ("erase_after_days", optional(stored.erase_after_days)),
        ("languages", items(stored.languages.iter().map(names))),
        ("rules", items(rules)),
    ]);
    lines + "\n"
}

fn scheme(scheme: &v1::IdSchemeDefinition) -> String {
    let check = |check: &v1::IdCheck| match check.kind() {
        Kind::Luhn => "luhn".to_owned(),
        Kind::Verhoeff => "verhoeff".to_owned(),
        Kind::Weighted | Kind::Unspecified => {
            map([("weights", list(&check.weights)), ("map", text(&check.map))])
        }
    };
    map([
        ("name", text(&scheme.name)),
        ("shapes", texts(&scheme.shapes)),
        ("check", list(scheme.checks.iter().map(check))),
    ])
}

fn product(product: &admin::Product) -> String {
    let levels = product.levels.as_ref().map(|it| {
        let (few, some, plenty) = (it.few, it.some, it.plenty);
        format!("{{few: {few}, some: {some}, plenty: {plenty}}}")
    });
    map([
        ("id", text(&product.id)),
        ("name", required(&product.name)),
        ("unit", text(&product.unit)),
        ("decimals", optional(product.decimals)),
        ("weight", product.weight.clone()),
        ("levels", optional(levels)),
    ])
}

fn names(names: &v1::Names) -> String {
    block([
        ("language", text(&names.language)),
        ("program", text(&names.program)),
        ("products", named(&names.products)),
        ("classes", named(&names.classes)),
        ("site_types", named(&names.site_types)),
        ("grounds", named(&names.grounds)),
        ("units", named(&names.units)),
        ("id_schemes", named(&names.id_schemes)),
    ])
}

fn named<'a>(names: impl IntoIterator<Item = (&'a String, &'a String)>) -> String {
    let pair = |(id, name)| format!("{}: {}", text(id), text(name));
    let mut pairs: Vec<_> = names.into_iter().map(pair).collect();
    pairs.sort();
    enclosed('{', pairs, '}')
}

fn rule(program: &Program, rule: &admin::RuleVersion, checked: &Rule) -> String {
    let window = match rule.window.as_ref().filter(|_| rule.allow.is_empty()) {
        None => String::new(),
        Some(Window::CalendarWeek(_)) => "calendar-week".to_owned(),
        Some(Window::RollingDays(it)) => format!("{{rolling_days: {}}}", it.days),
        Some(Window::FixedDates(it)) => {
            format!("{{dates: {{first: {}, last: {}}}}}", it.first, it.last)
        }
    };
    let limits = rule.birth_year_limits.iter().map(|it| {
        let born = years(it.born_first, it.born_last);
        format!("{{born: {born}, limit: {}}}", it.limit)
    });
    let proxies = rule.proxies.iter().map(|it| {
        let is_bounded = (it.born_first, it.born_last) != (0, 0);
        map([
            ("ground", text(&it.id)),
            (
                "born",
                word(is_bounded, &years(it.born_first, it.born_last)),
            ),
            ("note", text(&it.note)),
        ])
    });
    let state = match rule.state() {
        admin::RuleState::Active => "",
        admin::RuleState::Shadow => "shadow",
        admin::RuleState::Withdrawn => "withdrawn",
    };
    block([
        ("id", text(&rule.id)),
        ("from", start(program, rule.effective_from_ms)),
        ("state", state.to_owned()),
        ("closed", word(rule.closed, "true")),
        ("limit", positive(rule.limit)),
        ("limits", list(limits)),
        ("largest_sale", positive(rule.sale_quantity_max)),
        ("window", window),
        ("visit", word(rule.single_visit, "single")),
        ("allow", items(checked.allow.iter().map(limit))),
        ("rotation", optional(rule.rotation.as_ref().map(rotation))),
        ("site_types", texts(&rule.site_types)),
        (
            "own_site",
            optional(checked.own_site.as_ref().map(own_site)),
        ),
        ("proxies", items(proxies)),
        ("proxy_day", word(rule.proxy_either_day, "either")),
    ])
}

fn own_site(own: &OwnSite) -> String {
    fn names(ids: &[impl Display]) -> String {
        texts(&Vec::from_iter(ids.iter().map(ToString::to_string)))
    }
    if *own == OwnSite::default() {
        return "required".to_owned();
    }
    map([
        ("for", names(&own.classes)),
        ("except_site_types", names(&own.except_site_types)),
        ("except_grounds", names(&own.except_grounds)),
    ])
}

/// With its offset only if the local time occurs twice.
fn start(program: &Program, at_ms: i64) -> String {
    let at = Timestamp::from_millisecond(at_ms).unwrap_or_default();
    let at = at.to_zoned_datetime(program.zone().clone());
    let local = at.datetime().to_string();
    let local = local.strip_suffix(":00").unwrap_or(&local);
    let reading = program.zone().to_ambiguous_timestamp(at.datetime());
    if reading.is_ambiguous() {
        format!("{local}{}", at.strftime("%:z"))
    } else {
        local.to_owned()
    }
}

fn limit(limit: &Limit) -> String {
    let period = limit.per;
    let limit = v1::Limit::from(limit);
    let per = limit.per.as_ref().map(|per| match period {
        Period::DAY => "day".to_owned(),
        Period::WEEK => "week".to_owned(),
        Period::MONTH => "month".to_owned(),
        _ => {
            let (days, months) = (positive(per.days), positive(per.months));
            map([
                ("days", days),
                ("months", months),
                ("from", per.from.clone()),
            ])
        }
    });
    map([
        ("for", texts(&limit.classes)),
        ("of", texts(&limit.products)),
        ("amount", limit.amount.clone()),
        ("times", word(limit.per_member, "members")),
        ("sales", positive(limit.sales)),
        ("per", optional(per)),
    ])
}

fn rotation(rotation: &admin::Rotation) -> String {
    let is_by_id = rotation.digit() == admin::rotation::Digit::Id;
    let days = (1..).zip(WEEKDAYS).filter_map(|(weekday, name)| {
        let day = rotation.days.iter().find(|day| day.weekday == weekday)?;
        Some(format!("{name}: {}", list(&day.digits)))
    });
    let days = format!("{{{}}}", days.collect::<Vec<_>>().join(", "));
    map([
        (
            "digit",
            if is_by_id { "id" } else { "birth-year" }.to_owned(),
        ),
        ("holidays_open", word(rotation.holidays_open, "true")),
        ("dates", word(rotation.odd_even_dates, "odd-even")),
        ("days", word(!rotation.odd_even_dates, &days)),
    ])
}

fn years(first: u32, last: u32) -> String {
    format!("\"{}..{}\"", positive(first), positive(last))
}

/// In quotes, unless it is one plain word.
fn text(text: impl AsRef<str>) -> String {
    let text = text.as_ref();
    let is_word = text.starts_with(char::is_alphabetic)
        && text
            .chars()
            .all(|it| it.is_alphanumeric() || "-_/".contains(it))
        && !KEYWORDS.contains(&&*text.to_lowercase());
    if is_word || text.is_empty() {
        text.to_owned()
    } else {
        Value::from(text).to_string()
    }
}

/// Is written even if it is empty.
fn required(value: &str) -> String {
    if value.is_empty() {
        "\"\"".to_owned()
    } else {
        text(value)
    }
}

fn texts(texts: &[String]) -> String {
    list(texts.iter().map(text))
}

fn word(is_written: bool, word: &str) -> String {
    optional(is_written.then_some(word))
}

fn positive(number: u32) -> String {
    optional((number > 0).then_some(number))
}

fn optional(value: Option<impl Display>) -> String {
    value.map(|it| it.to_string()).unwrap_or_default()
}

fn enclosed(open: char, parts: Vec<String>, close: char) -> String {
    let text = format!("{open}{}{close}", parts.join(", "));
    word(!parts.is_empty(), &text)
}

/// A list on one line.
fn list(values: impl IntoIterator<Item = impl Display>) -> String {
    let values = values.into_iter().map(|it| it.to_string());
    enclosed('[', values.collect(), ']')
}

/// A list with a line for each item.
fn items(values: impl Iterator<Item = String>) -> String {
    let item = |value: String| format!("\n- {}", value.replace('\n', "\n  "));
    values.map(item).collect()
}

fn pairs(entries: impl IntoIterator<Item = Entry>) -> Vec<String> {
    let entries = entries.into_iter().filter(|(_, value)| !value.is_empty());
    let pair = |(key, value): Entry| {
        let gap = if value.starts_with('\n') { "" } else { " " };
        format!("{key}:{gap}{value}")
    };
    entries.map(pair).collect()
}

/// A mapping on one line.
fn map(entries: impl IntoIterator<Item = Entry>) -> String {
    enclosed('{', pairs(entries), '}')
}

/// A mapping with a line for each key.
fn block(entries: impl IntoIterator<Item = Entry>) -> String {
    pairs(entries).join("\n")
}
