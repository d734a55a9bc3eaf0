//! What the table says of usual changes, and that it stays short for the largest ones.
#![allow(clippy::unwrap_used, reason = "tests")]

mod random;
mod verdicts;

use std::{fmt::Write as _, path::Path};

use jiff::Timestamp;
use quorate_proto::{
    limits::{ALLOW_MAX, CLASSES_MAX, PRODUCTS_MAX, RULES_MAX},
    program::{Allowance, Limit},
};

use super::*;
use crate::{change, shipped, text};

const FUEL: &str = "\
id: fuel
time_zone: America/Lima
id_schemes: [{name: PERMIT, shapes: [\"9{6}\"]}]
cards: optional
unit: L
classes: [car, van]
products: [{id: petrol, name: Petrol}, {id: diesel, name: Diesel}]
rules:
- {id: first, from: 2026-03-01T00:00, largest_sale: 100, allow: [{for: [car], amount: 20, per: week}, {for: [van], amount: 40, per: week}]}
";

fn read(text: &str) -> Program {
    crate::parse(Path::new("p.yaml"), text).unwrap()
}

fn ms(instant: &str) -> i64 {
    instant.parse::<Timestamp>().unwrap().as_millisecond()
}

fn in_march() -> i64 {
    ms("2026-03-04T10:00-05:00")
}

fn with_kerosene(text: &str) -> String {
    text.replace("Diesel}", "Diesel}, {id: kerosene, name: Kerosene}")
}

/// The rows of the table, with `|` between their cells.
fn rows(before: &str, after: &str, now_ms: i64) -> Vec<String> {
    let table = Effect::of(Some(&read(before)), &read(after), now_ms).table();
    let rows = table.lines().skip(1).map(|row| {
        let cells = row.split("  ").map(str::trim).filter(|it| !it.is_empty());
        cells.collect::<Vec<_>>().join(" | ")
    });
    rows.collect()
}

#[test]
fn a_product_for_a_shadow_rule_is_sold_at_once() {
    let shadow = "- {id: trial, from: 2026-04-01T00:00, state: shadow, largest_sale: 9, allow: [{of: [kerosene], amount: 3, per: month}]}";
    let after = with_kerosene(FUEL) + shadow;
    assert_eq!(
        rows(FUEL, &after, in_march()),
        [
            "at once | - | car | gains | kerosene | nothing | 20 L a calendar week, shared with petrol and diesel",
            "at once | - | van | gains | kerosene | nothing | 40 L a calendar week, shared with petrol and diesel",
        ]
    );
    let effect = Effect::of(Some(&read(FUEL)), &read(&after), in_march());
    assert_eq!(
        effect.warning().unwrap().to_string(),
        "decisions change at once: kerosene (car); kerosene (van)"
    );
}

#[test]
fn a_later_rule_has_its_start_and_no_warning() {
    let rule = "- {id: b, from: 2026-04-01T00:00, largest_sale: 100, allow: [{for: [car, van], amount: 30, per: week}]}\n";
    let after = format!("{FUEL}{rule}");
    assert_eq!(
        rows(FUEL, &after, in_march()),
        [
            "2026-04-01 00:00 | - | car | gains | petrol and diesel | 20 L a calendar week in all | 30 L a calendar week in all",
            "2026-04-01 00:00 | - | van | loses | petrol and diesel | 40 L a calendar week in all | 30 L a calendar week in all",
        ]
    );
    let effect = |now_ms| Effect::of(Some(&read(FUEL)), &read(&after), now_ms);
    assert!(effect(in_march()).warning().is_none());
    assert!(effect(ms("2026-03-31T23:59:50-05:00")).changes_at_once());
}

#[test]
fn the_same_number_can_be_more() {
    let with = |allow: &str| {
        let head = FUEL.split_once("rules:").unwrap().0;
        format!(
            "{head}rules:\n- {{id: a, from: 2026-03-01T00:00, largest_sale: 9, allow: [{{amount: 20, per: week}}]}}\n{allow}"
        )
    };
    for (allow, after) in [
        (
            "{amount: 20, times: members, per: week}",
            "20 L per member a calendar week in all",
        ),
        (
            "{of: [petrol], amount: 20, per: week}, {of: [diesel], amount: 20, per: week}",
            "20 L a calendar week of each",
        ),
    ] {
        let rule =
            format!("- {{id: b, from: 2026-04-01T00:00, largest_sale: 9, allow: [{allow}]}}");
        let start = "2026-04-01 00:00 | - | everybody | gains | petrol and diesel | 20 L a calendar week in all";
        assert_eq!(
            rows(&with(""), &with(&rule), in_march()),
            [format!("{start} | {after}")]
        );
    }
}

#[test]
fn every_change_outside_the_rules_is_at_once() {
    for (from, to, row) in [
        (
            "optional",
            "required",
            "everybody | loses | with a typed ID | allowed | denied",
        ),
        (
            "cards: optional\n",
            "",
            "everybody | loses | with a card | allowed | denied",
        ),
        (
            "[car, van]",
            "[car, van, taxi]",
            "taxi | changes | petrol and diesel | no such class | nothing",
        ),
        (
            "unit: L",
            "unit: L\nexceptions: [{ground: fire, lifts_limits: true}]",
            "everybody | gains | with the exception fire | denied | beyond the limits",
        ),
        (
            "\"9{6}\"",
            "\"9{6}\", \"9{8}\"",
            "everybody | gains | with an ID of PERMIT | 6 digits | 6 digits; or 8 digits",
        ),
        (
            "id_schemes: [",
            "id_schemes: [VOUCHER, ",
            "everybody | gains | with an ID of VOUCHER | denied | allowed",
        ),
    ] {
        let rows = rows(FUEL, &FUEL.replace(from, to), in_march());
        assert_eq!(rows, [format!("at once | - | {row}")]);
    }
}

#[test]
fn masks_change_by_year_of_birth_and_by_day() {
    let text = shipped::text("kr-mask-2020").unwrap();
    let now_ms = ms("2020-04-28T10:00+09:00");
    assert_eq!(
        rows(text, &text.replace("limit: 5", "limit: 4"), now_ms),
        [
            "2020-06-01 00:00 | 2020-06-18 00:00 | born in 2002 or later | loses | kf-mask | 5 a calendar week | 4 a calendar week"
        ]
    );
    assert_eq!(
        rows(text, &text.replace("2020-05-05, ", ""), now_ms),
        [
            "2020-05-05 00:00 | 2020-05-06 00:00 | year of birth ends in 0, 1, 3, 4, 5, 6, 8 or 9 | loses | on 2020-05-05 | allowed | denied"
        ]
    );
}

#[test]
fn what_changes_no_decision_has_no_line() {
    let effect = |before: &str, after: &str| Effect::of(Some(&read(before)), &read(after), 0);
    for (id, text) in shipped::ALL {
        assert!(effect(text, text).is_empty(), "{id}");
        assert!(!Effect::of(None, &read(text), 0).is_empty(), "{id}");
    }
    let same_again = "- {id: b, from: 2026-04-01T00:00, largest_sale: 100, allow: [{for: [van], amount: 40, per: week}, \
                      {for: [car, van], amount: 50, per: week}, {for: [car], amount: 20, per: week}]}";
    assert!(effect(FUEL, &format!("{FUEL}{same_again}")).is_empty());
    assert!(effect(FUEL, &FUEL.replace("Diesel", "Gasoil")).is_empty());
    let refused = FUEL.replace("20, per: week", "20, per: day");
    assert!(effect(FUEL, &refused).table().contains("refuses"));
}

/// Each class has limits of its own, which differ from rule to rule and by `base`.
fn largest(base: usize) -> Program {
    let list = |prefix: &str, numbers: &mut dyn Iterator<Item = usize>| {
        let names: Vec<_> = numbers.map(|number| format!("{prefix}{number}")).collect();
        names.join(", ")
    };
    let mut text = format!(
        "id: large\ntime_zone: UTC\nid_schemes: [KR-RRN]\nclasses: [{}]\nproducts:\n",
        list("c", &mut (0..CLASSES_MAX))
    );
    for product in 0..PRODUCTS_MAX {
        writeln!(text, "- {{id: p{product}, name: P{product}}}").unwrap();
    }
    text +=
        "rules: [{id: r, from: 2027-01-01T00:00, largest_sale: 9, allow: [{amount: 1, per: day}]}]";
    let mut draft = read(&text).to_draft();
    let first = draft.rules.remove(0);
    for number in 0..RULES_MAX {
        let mut rule = first.clone();
        rule.id = format!("r{number}").parse().unwrap();
        rule.effective_from_ms += i64::try_from(number).unwrap() * 86_400_000;
        rule.allow = Vec::from_iter((0..ALLOW_MAX).map(|entry| {
            let is_in = |index: &usize, shift| ((index + 1) >> ((entry + shift) % 6)) & 1 == 1;
            let classes = (0..CLASSES_MAX).filter(|it| is_in(it, 0));
            let products = (0..PRODUCTS_MAX).filter(|it| is_in(it, entry / 6));
            let amount = (base + number + entry).to_string().parse().unwrap();
            Limit {
                allowance: Allowance::Amount(amount),
                classes: classes.map(|index| draft.classes[index]).collect(),
                products: products.map(|index| draft.products[index].id).collect(),
                ..first.allow[0].clone()
            }
        }));
        draft.rules.push(rule);
    }
    Program::new(draft).unwrap()
}

#[test]
fn the_largest_change_has_a_bounded_table_that_says_so() {
    let before = largest(1);
    assert!(Effect::of(Some(&before), &before, 0).is_empty());
    let effect = Effect::of(Some(&before), &largest(2), 0);
    assert_eq!(effect.lines.len(), LINES_MAX);
    assert!(effect.table().contains("not every change is listed"));
    assert_eq!(
        effect.to_json()["unlisted_from"],
        "2027-01-01T00:00:00+00:00"
    );
}

#[test]
fn a_revert_keeps_what_the_cluster_never_gives_up() {
    let rule =
        "- {id: b, from: 2026-03-02T00:00, largest_sale: 100, allow: [{amount: 250, per: week}]}\n";
    let later = with_kerosene(FUEL).replace("[car, van]", "[car, van, taxi]");
    let (earlier, current) = (
        read(&format!("erase_after_days: 60\n{FUEL}")),
        read(&format!("erase_after_days: 300\n{later}{rule}")),
    );
    let (reverted, warning) = change::reverted(&current, &earlier, in_march()).unwrap();
    current.check_successor(&reverted).unwrap();
    assert_eq!(
        text::differences(Some(&current), &reverted),
        ["~ rule b: state \"active\" → \"withdrawn\""]
    );
    assert!(warning.unwrap().to_string().contains("kerosene (car)"));
}

#[test]
fn an_edit_of_the_rule_in_force_is_postponed_as_a_new_rule() {
    // The cluster would refuse another period in place.
    let edited = read(&FUEL.replace("20, per: week", "90, per: month"));
    let (current, from_ms) = (read(FUEL), ms("2026-04-01T00:00-05:00"));
    assert!(change::edited_in_force(&current, &current, in_march()).is_none());
    let postponed = change::postponed(&current, &edited, in_march(), from_ms).unwrap();
    assert_eq!(postponed.rules()[0], current.rules()[0]);
    assert_eq!(postponed.rules()[1].id.as_str(), "2026-04-01");
    assert_eq!(
        rows(FUEL, &crate::yaml::write(&postponed), in_march()),
        [
            "2026-04-01 00:00 | - | car | changes | petrol and diesel | 20 L a calendar week in all | 90 L a calendar month in all"
        ]
    );
}
