//! Holders and requests for the shipped programs, and for unusual schemes of IDs. `tests/cluster/schemes.rs` sends them.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::{collections::BTreeSet, path::Path};

use quorate_proto::{
    limits::DAY_MS,
    program::{Digits, Program},
};

use crate::{Holders, ids::Ids, people::Population};

/// 29 May 2026 in Sri Lanka.
pub(crate) const NOW_MS: i64 = 1_780_000_000_000;

pub(crate) fn shipped() -> impl Iterator<Item = Program> {
    quorate_policy::shipped::ALL
        .into_iter()
        .map(|(_, text)| parse(text))
}

pub(crate) fn with_schemes(schemes: &str) -> Program {
    let rule = "{id: a, from: 2026-01-01T00:00, largest_sale: 5, allow: [{amount: 0.5, per: day}]}";
    parse(&format!(
        "id: p\ntime_zone: UTC\ndecimals: 1\nid_schemes: {schemes}\nrules: [{rule}]"
    ))
}

fn parse(text: &str) -> Program {
    quorate_policy::parse(Path::new("p.yaml"), text).unwrap()
}

fn named(id: &str) -> Program {
    parse(quorate_policy::shipped::text(id).unwrap())
}

#[test]
fn the_card_that_replaces_the_first_may_have_any_serial() {
    let holders = Holders::new(named("lk-fuel-2026"), 1, NOW_MS);
    let serial = |holder, number| holders.card(holder, Some(number)).map(|it| it.0);
    for (holder, second) in [(0, 1), (1, 200_000_000)] {
        let cards = [0, second].map(|serial| (serial, String::new()));
        holders.issued().cards.insert(holder, cards.into());
        assert_eq!(
            [serial(holder, 0), serial(holder, 1)],
            [Some(0), Some(second)]
        );
    }
}

#[test]
fn ids_are_valid_and_differ_and_end_as_asked() {
    for schemes in [
        "[TW-NID]",
        "[VOUCHER, {name: PLATE, shapes: ['9', 'A{2,3}9{4}A']}]",
        "[{name: ANY, shapes: ['X{4,24}']}]",
        "[{name: LUHN, shapes: ['9{8}'], check: [luhn]}]",
        "[{name: BOTH, shapes: ['9{12}'], check: [luhn, verhoeff]}]",
        "[{name: ELEVEN, shapes: ['9{9}'], check: [{weights: [7, 6, 5, 4, 3, 2], map: 0123456789X}]}]",
    ] {
        for digits in [Digits::ALL, Digits::new([1, 6]).unwrap()] {
            let ids = Ids::new(&with_schemes(schemes), 3, digits);
            let indexes = (0..500).chain(ids.count() - 500..ids.count());
            let all: BTreeSet<_> = indexes.map(|index| ids.get(index).unwrap()).collect();
            assert_eq!(all.len(), 1000, "{schemes}");
            for id in all {
                let claims = ids.read(&id).unwrap_or_else(|| panic!("{id} of {schemes}"));
                assert!(
                    claims.id_digit.is_none_or(|it| digits.contains(it)),
                    "{id} of {schemes}"
                );
            }
        }
    }
}

#[test]
fn short_ids_make_few_holders() {
    let program = with_schemes("[{name: SHORT, shapes: ['9{4}'], check: [luhn]}]");
    assert_eq!(Holders::new(program, 1, NOW_MS).count(), 1000);
}

#[test]
fn two_seeds_give_an_id_the_same_row() {
    let mut draft = named("in-ration-card").to_draft();
    draft.defined_schemes[0].shapes = vec!["9{2}".parse().unwrap()];
    let rows = |seed| {
        let holders = Holders::new(Program::new(draft.clone()).unwrap(), seed, NOW_MS);
        let all = (0..100).map(|index| holders.get(index));
        all.map(|it| (it.id, it.entitlement.class, it.entitlement.members))
            .collect::<Vec<_>>()
    };
    assert_ne!(rows(1), rows(2));
    assert_eq!(BTreeSet::from_iter(rows(1)), BTreeSet::from_iter(rows(2)));
}

#[test]
fn holders_of_the_day_have_its_digits_and_every_class() {
    let program = named("lk-fuel-2026");
    for (days, parity) in [(0, 1), (1, 0)] {
        let holders = Holders::of_the_day(program.clone(), 1, NOW_MS + days * DAY_MS);
        let all: Vec<_> = (0..200).map(|index| holders.get(index)).collect();
        assert!(
            all.iter()
                .all(|it| it.claims.id_digit.unwrap() % 2 == parity)
        );
        let classes: BTreeSet<_> = all.iter().map(|it| &it.entitlement.class).collect();
        assert_eq!(classes, program.classes().iter().collect());
    }
}

#[test]
fn masks_are_sold_to_the_people_of_the_seed() {
    let holders = Holders::of_the_day(named("mask"), 9, NOW_MS);
    assert_eq!(holders.get(5).id, Population::new(9).number(5).to_text());
    assert!(holders.sale(5, 2).order.is_plain() && !holders.need_enrolment());
}

#[test]
fn only_a_quantity_of_up_to_one_unit_is_lowered_to_the_ration() {
    let holders = Holders::new(with_schemes("[TW-NID]"), 1, NOW_MS);
    for (asked, sold) in [("0.2", "0.2"), ("0.7", "0.5"), ("1", "0.5"), ("2.5", "2.5")] {
        let sale = holders.sale_of(0, asked.parse().unwrap());
        assert_eq!(sale.goods.amount().to_string(), sold, "{asked}");
    }
}
