//! Describes a program as text, to show and to compare it. Pure.

pub mod allow;
pub(crate) mod options;

use std::fmt::Display;

use quorate_common::ui::time;
use quorate_proto::program::{
    BirthYears, Digits, Program, Rotation, RotationDigit, Rule, RuleState, WindowKind,
};
use quorate_proto::{limits::DAY_MS, time::timestamp};

const WEEKDAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];

/// The program itself, or one of its rules.
pub struct Section {
    /// The heading, by which two versions of a program are matched.
    pub name: String,
    /// What the program says under this heading.
    pub facts: Vec<Fact>,
}

/// A label, which is unique within its section, and a value.
type Fact = (String, String);

fn fact(label: impl Into<String>, value: impl Into<String>) -> Fact {
    (label.into(), value.into())
}

impl Section {
    /// Empty if it has no such fact.
    fn value(&self, label: &str) -> &str {
        let found = self.facts.iter().find(|(other, _)| other == label);
        found.map_or("", |(_, value)| value)
    }
}

/// The program, then its rules.
pub fn sections(program: &Program) -> Vec<Section> {
    let products = program.products().iter();
    let products = products.map(|product| format!("{} ({})", product.id, product.name));
    let erased = format!("after {} days", program.erase_after_ms() / DAY_MS);
    let mut head = Section {
        name: format!("program {}", program.id()),
        facts: vec![
            fact("time zone", program.time_zone()),
            fact("ID schemes", joined(program.id_scheme_names())),
            fact("products", joined(products)),
            fact("holidays", joined(program.holidays())),
            fact("erased", erased),
        ],
    };
    head.facts.extend(options::facts(program));
    let rules = program.rules().iter().map(|rule| section(program, rule));
    std::iter::once(head).chain(rules).collect()
}

/// One line for each addition (`+`), removal (`-`) and change (`~`).
pub fn differences(current: Option<&Program>, wanted: &Program) -> Vec<String> {
    let before = current.map_or_else(Vec::new, sections);
    let after = sections(wanted);
    let mut lines = Vec::new();
    for section in &after {
        match before.iter().find(|other| other.name == section.name) {
            None => {
                lines.push(format!("+ {}", section.name));
                let facts = section.facts.iter().filter(|(_, value)| !value.is_empty());
                lines.extend(facts.map(|(name, value)| format!("+   {name}: {value}")));
            }
            Some(other) => {
                let is_gone = |fact: &&Fact| !section.facts.iter().any(|it| it.0 == fact.0);
                let facts = section
                    .facts
                    .iter()
                    .chain(other.facts.iter().filter(is_gone));
                lines.extend(facts.filter_map(|(label, _)| {
                    let (was, is) = (other.value(label), section.value(label));
                    (was != is).then(|| format!("~ {}: {label} {was:?} → {is:?}", section.name))
                }));
            }
        }
    }
    let gone = before
        .iter()
        .filter(|section| !after.iter().any(|other| other.name == section.name));
    lines.extend(gone.map(|section| format!("- {}", section.name)));
    lines
}

/// The line for the removal of a whole program.
pub fn removal(id: &str) -> String {
    format!("- program {id}, and everything that was recorded under it")
}

/// "a", "a or b", "a, b or c".
pub fn listed(items: &[impl Display], conjunction: &str) -> String {
    let mut items: Vec<_> = items.iter().map(ToString::to_string).collect();
    let last = items.pop().unwrap_or_default();
    if items.is_empty() {
        return last;
    }
    format!("{} {conjunction} {last}", items.join(", "))
}

/// "a, b, c".
fn joined(items: impl IntoIterator<Item: Display>) -> String {
    let items = items.into_iter().map(|item| item.to_string());
    items.collect::<Vec<_>>().join(", ")
}

fn section(program: &Program, rule: &Rule) -> Section {
    let proxies = rule.proxies.iter();
    let proxies = proxies.map(|proxy| match proxy.born {
        born if born == BirthYears::default() => proxy.id.to_string(),
        born => format!("{} (born {})", proxy.id, years(born)),
    });
    let noted = rule.proxies.iter().filter(|proxy| !proxy.note.is_empty());
    let notes: Vec<_> = noted
        .map(|proxy| format!("{}: {}", proxy.id, proxy.note))
        .collect();
    let rotation = rule.rotation.as_ref();
    let proxy_day = match (
        rule.proxy_either_day,
        rule.allow.is_empty() || !rule.proxies.is_empty(),
    ) {
        (true, _) => "either",
        (false, true) => "recipient",
        (false, false) => "",
    };
    let mut facts = vec![
        fact("from", instant(program, rule.effective_from_ms)),
        fact("state", state(rule)),
    ];
    facts.extend(ration(program, rule));
    facts.extend([
        fact("rotation", rotation.map_or_else(String::new, whose_day)),
        fact("site types", joined(&rule.site_types)),
        fact("proxies", joined(proxies)),
        fact("proxy notes", notes.join("; ")),
        fact("proxy day", proxy_day),
    ]);
    facts.extend(
        rule.own_site
            .iter()
            .map(|it| fact("own site", crate::own_site::sentence(it))),
    );
    if !rule.allow.is_empty() {
        facts.retain(|(_, value)| !value.is_empty());
    }
    Section {
        name: format!("rule {}", rule.id),
        facts,
    }
}

/// How much a holder may take, in either form of a rule.
fn ration(program: &Program, rule: &Rule) -> Vec<Fact> {
    let largest = allow::with_unit(rule.sale_quantity_max, program.unit());
    let largest = fact("largest sale", largest);
    if !rule.allow.is_empty() {
        let entries = rule.allow.iter().enumerate();
        let entries =
            entries.map(|(index, it)| (allow::label(index), allow::sentence(program, it)));
        let refused = fact("refused", allow::refused(program, rule));
        return entries.chain([refused, largest]).collect();
    }
    let others = rule.birth_year_limits.iter();
    let others = others.map(|other| format!("{} if born {}", other.limit, years(other.born)));
    vec![
        fact("limit", allow::with_unit(rule.limit, program.unit())),
        fact("other limits", joined(others)),
        largest,
        fact("window", window(rule.window)),
        fact("visit", if rule.single_visit { "single" } else { "split" }),
    ]
}

fn state(rule: &Rule) -> &'static str {
    match (rule.state, rule.closed) {
        (RuleState::Active, false) => "active",
        (RuleState::Active, true) => "active: closed",
        (RuleState::Shadow, _) => "shadow",
        (RuleState::Withdrawn, _) => "withdrawn",
    }
}

fn instant(program: &Program, at_ms: i64) -> String {
    time::format(timestamp(at_ms), program.zone(), "%Y-%m-%d %H:%M:%S %:z")
}

fn window(window: WindowKind) -> String {
    match window {
        WindowKind::CalendarWeek => "calendar week".to_owned(),
        WindowKind::RollingDays(days) => format!("{days} rolling days"),
        WindowKind::FixedDates { first, last } => format!("{first} to {last}"),
    }
}

pub(crate) fn whose_day(rotation: &Rotation) -> String {
    let digit = match rotation.digit {
        RotationDigit::BirthYear => "birth year",
        RotationDigit::Id => "ID",
    };
    let days = WEEKDAYS.iter().zip(rotation.days);
    let restricted = days.filter(|(_, digits)| *digits != Digits::ALL);
    let mut days: Vec<_> = restricted
        .map(|(day, digits)| {
            let digits: Vec<_> = digits.iter().map(|digit| digit.to_string()).collect();
            format!("{day} {}", digits.join("/"))
        })
        .collect();
    if rotation.dates.is_some() {
        days.push("odd digits on odd dates, even digits on even ones".to_owned());
    }
    let holidays = if rotation.holidays_open {
        ", holidays open"
    } else {
        ""
    };
    format!("by {digit}: {}{holidays}", days.join(", "))
}

/// As a file has them: "2002..", "..1940", "2002..2009" or "1987".
pub(crate) fn years(born: BirthYears) -> String {
    let year = |year: Option<u16>| year.map_or_else(String::new, |year| year.to_string());
    match (born.first, born.last) {
        (Some(first), Some(last)) if first == last => first.to_string(),
        (first, last) => format!("{}..{}", year(first), year(last)),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::path::Path;

    use super::*;
    use crate::shipped;

    const KR: &str = include_str!("../../../programs/kr-mask-2020.yaml");

    fn read(text: &str) -> Program {
        crate::parse(Path::new("p.yaml"), text).unwrap()
    }

    fn shipped(id: &str) -> &'static str {
        shipped::text(id).unwrap()
    }

    #[test]
    fn an_extended_program_is_described_in_words() {
        let cases = [
            (
                "lk-fuel-2026",
                "LK-PLATE: 2 to 3 letters, then 4 digits; or 5 to 7 digits",
            ),
            (
                "lk-fuel-2026",
                "allow 2: 15 L a calendar week, for car and three-wheeler",
            ),
            (
                "lk-fuel-2026",
                "rotation: by ID: odd digits on odd dates, even digits on even ones, holidays open",
            ),
            (
                "in-ration-card",
                "allow 1: 15 kg of rice and wheat per member in each period of 3 months from 2025-06-01, for priority",
            ),
            ("in-lpg", "allow 2: 1 sale in any 15 days, for everybody"),
            (
                "de-cannabis",
                "refused: strong for young; everything for other",
            ),
            ("us-pseudoephedrine", "allow 1: 3.6 g a day, for everybody"),
            (
                "us-pseudoephedrine",
                "product hcl-30: sold in steps of 1 tablet; 1 tablet counts as 0.024577 g",
            ),
            (
                "us-pseudoephedrine",
                "exceptions: threat (lifts the limits)",
            ),
        ];
        for (id, line) in cases {
            let lines = differences(None, &read(shipped(id)));
            assert!(lines.contains(&format!("+   {line}")), "{line}: {lines:#?}");
        }
    }

    #[test]
    fn every_change_of_an_extended_program_is_shown() {
        let text = shipped("lk-fuel-2026");
        for (from, to, start) in [
            (
                "amount: 15,",
                "amount: 20.5,",
                "~ rule weekly: allow 2 \"15 L",
            ),
            (
                "cards: required\n",
                "",
                "~ program lk-fuel-2026: cards \"required",
            ),
            ("9{5,7}", "9{5,8}", "~ program lk-fuel-2026: LK-PLATE"),
            (
                "few: 50",
                "few: 60",
                "~ program lk-fuel-2026: product petrol",
            ),
            (
                "bus, lorry]",
                "bus, lorry, boat]",
                "~ program lk-fuel-2026: classes",
            ),
            (
                "Gasolinera",
                "Grifo",
                "~ program lk-fuel-2026: site types in es",
            ),
            (
                "icon: ⛽",
                "exceptions: [{ground: a}]\nicon: ⛽",
                "~ program lk-fuel-2026: exceptions \"\"",
            ),
        ] {
            let lines = differences(Some(&read(text)), &read(&text.replace(from, to)));
            assert!(lines[0].starts_with(start), "{start}: {lines:#?}");
        }
    }

    #[test]
    fn a_difference_is_one_line() {
        let before = read(KR);
        assert!(differences(Some(&before), &before).is_empty());
        let after = read(&KR.replace("limit: 10\n", "limit: 12\n"));
        assert_eq!(
            differences(Some(&before), &after),
            ["~ rule 2020-06-18: limit \"10\" → \"12\""]
        );
        let noted = read(&KR.replacen("the disability card", "any card", 1));
        assert!(differences(Some(&before), &noted)[0].contains("any card"));
        let new = differences(None, &after);
        assert_eq!(new[0], "+ program kr-mask-2020");
        assert!(new.contains(&"+ rule 2020-06-18".to_owned()));
        assert!(new.contains(&"+   rotation: by birth year: Mon 1/6, Tue 2/7, Wed 3/8, Thu 4/9, Fri 0/5, holidays open".to_owned()));
    }
}
