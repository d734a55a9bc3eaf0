//! Rules that tie holders to the site in their row of the register.

use quorate_proto::{
    encoding::encode,
    ids::SiteType,
    program::{Exception, OwnSite},
    register::{Entitlement, NextPermit},
    sale::{DenialDetail, Verdict},
};

use crate::{
    common::*,
    extended::{self, Order, entitlement, rice, set_row},
};

const ELSEWHERE: (Option<DenialReason>, Option<DenialDetail>) = (
    Some(DenialReason::SiteTypeNotAllowed),
    Some(DenialDetail::NotOwnSite),
);
const GRANTED: (Option<DenialReason>, Option<DenialDetail>) = (None, None);

fn program_with(own_site: OwnSite) -> Program {
    let mut draft = extended::program().with_version(2).to_draft();
    draft.exceptions.push(Exception {
        ground: "shop-closed".parse().unwrap(),
        lifts_limits: false,
    });
    draft.rules[0].own_site = Some(own_site);
    Program::new(draft).unwrap()
}

fn tied(class: &str, site: u64) -> Entitlement {
    Entitlement {
        site: Some(site_code(site)),
        ..entitlement(class, 2, None)
    }
}

fn assign(who: u64, class: &str, site: u64) -> CommandBody {
    set_row(who, tied(class, site), None)
}

/// Orders are made at site 1. Holder 1 belongs to it, holders 2 and 3 belong to site 2, and holder 7 has no site.
fn shard_with(program: Program) -> Shard {
    let mut shard = Shard::extended();
    shard.batch(vec![
        CommandBody::PutProgram(program),
        assign(1, "large", 1),
        assign(2, "large", 2),
        assign(3, "small", 2),
    ]);
    shard
}

/// A program with every part of the clause, and a row with a site and a next permit.
pub(crate) fn encoded() -> [(&'static str, Vec<u8>); 2] {
    let (large, closed) = ("large".parse().unwrap(), "shop-closed".parse().unwrap());
    let program = program_with(OwnSite::new(
        vec![large],
        vec![SiteType::MART],
        vec![closed],
    ));
    let mut next = NextPermit::new(jiff::civil::date(2020, 3, 14), large, 4);
    (next.until, next.site) = (Some(jiff::civil::date(2020, 12, 31)), Some(site_code(1)));
    let row = Entitlement {
        next: Some(next),
        ..tied("small", 2)
    };
    [
        ("program-with-own-site", encode(&program)),
        ("row-with-site-and-next-permit", encode(&row)),
    ]
}

fn denial(verdict: &Verdict) -> (Option<DenialReason>, Option<DenialDetail>) {
    (verdict.denied, verdict.details.as_ref().unwrap().detail)
}

#[test]
fn only_a_holder_of_another_site_is_denied() {
    let mut shard = shard_with(program_with(OwnSite::default()));
    assert_eq!(denial(&shard.decide(rice(1, 1000).sale(1))), GRANTED);
    assert_eq!(denial(&shard.decide(rice(7, 1000).sale(2))), GRANTED);
    let denied = shard.decide(rice(2, 1000).sale(3));
    assert_eq!(
        (denial(&denied), denied.next_eligible_ms),
        (ELSEWHERE, None)
    );

    shard.apply(assign(2, "large", 1));
    assert_eq!(shard.decide(rice(2, 1000).sale(3)), denied, "a repeat");
    assert_eq!(denial(&shard.decide(rice(2, 1000).sale(4))), GRANTED);
}

#[test]
fn a_site_in_the_register_binds_nobody_without_the_clause() {
    let mut shard = shard_with(extended::program().with_version(2));
    assert_eq!(denial(&shard.decide(rice(2, 1000).sale(1))), GRANTED);
}

#[test]
fn classes_site_types_and_grounds_are_exempt_only_if_the_clause_says_so() {
    let (large, closed) = ("large".parse().unwrap(), "shop-closed".parse().unwrap());
    let own = OwnSite::new(vec![large], vec![SiteType::MART], vec![closed]);
    let mut shard = shard_with(program_with(own));
    let cases = [
        (rice(2, 1000), ELSEWHERE),
        (rice(3, 1000), GRANTED),
        (rice(2, 1000).exception("storm"), ELSEWHERE),
        (rice(2, 1000).exception("shop-closed"), GRANTED),
        (
            rice(2, 9001).exception("shop-closed"),
            (Some(DenialReason::OverLimit), None),
        ),
    ];
    for (id, (order, expected)) in (1..).zip(cases) {
        assert_eq!(denial(&shard.decide(order.sale(id))), expected, "case {id}");
    }
    let own = OwnSite::new(Vec::new(), vec![SiteType::PHARMACY], Vec::new());
    let mut shard = shard_with(program_with(own));
    assert_eq!(denial(&shard.decide(rice(2, 1000).sale(1))), GRANTED);
}

#[test]
fn a_denial_names_the_start_of_a_rule_without_the_clause() {
    let mut draft = program_with(OwnSite::default()).to_draft();
    let free_ms = MONDAY_MS + 3 * DAY_MS;
    draft.rules.push(Rule {
        id: "free".parse().unwrap(),
        effective_from_ms: free_ms,
        own_site: None,
        ..draft.rules[0].clone()
    });
    let mut shard = shard_with(Program::new(draft).unwrap());
    let denied = shard.decide(rice(2, 1000).sale(1));
    assert_eq!(denied.next_eligible_ms, Some(free_ms));
}

#[test]
fn a_denial_names_the_first_day_of_a_permit_at_this_site() {
    let mut shard = shard_with(program_with(OwnSite::default()));
    let moved_ms = MONDAY_MS + 3 * DAY_MS;
    let moved = jiff::Timestamp::from_millisecond(moved_ms).unwrap();
    let first_day = moved
        .to_zoned_datetime(extended::program().zone().clone())
        .date();
    let mut next = NextPermit::new(first_day, "large".parse().unwrap(), 2);
    next.site = Some(site_code(1));
    let mut row = tied("large", 2);
    row.next = Some(next);
    shard.apply(set_row(2, row, None));
    let denied = shard.decide(rice(2, 1000).sale(1));
    assert_eq!(
        (denial(&denied), denied.next_eligible_ms),
        (ELSEWHERE, Some(moved_ms))
    );
    shard.now_ms = moved_ms;
    assert_eq!(denial(&shard.decide(rice(2, 1000).sale(2))), GRANTED);
}

#[test]
fn a_slip_from_elsewhere_counts_and_is_flagged_on_every_line() {
    let mut shard = shard_with(program_with(OwnSite::default()));
    shard.now_ms += 1000;
    let basket = Order::of(2, &[("rice", 4000), ("oil", 2)]);
    let outcome = shard.uploaded(basket.slip(1, shard.now_ms));
    assert_eq!(outcome.result, SlipResult::Accepted);
    assert_eq!(
        (outcome.irregularity, outcome.irregularity_detail),
        ELSEWHERE
    );
    assert_eq!(outcome.remaining, 5000);
    let mut faults = shard.faults();
    faults.sort();
    let (reason, detail) = (DenialReason::SiteTypeNotAllowed, ELSEWHERE.1);
    let fault = |product: &str, steps| (product.to_owned(), steps, 0, reason, detail);
    assert_eq!(faults, [fault("oil", 2), fault("rice", 4000)]);
}

#[test]
fn a_slip_is_judged_by_the_site_that_the_holder_had_then() {
    let mut shard = shard_with(program_with(OwnSite::default()));
    let sold_ms = shard.now_ms + 1000;
    shard.now_ms += DAY_MS;
    shard.batch(vec![assign(1, "large", 2), assign(2, "large", 1)]);
    let mut detail = |who| {
        shard
            .uploaded(rice(who, 1000).slip(who, sold_ms))
            .irregularity_detail
    };
    assert_eq!((detail(1), detail(2)), (None, ELSEWHERE.1));
}

#[test]
fn a_balance_names_the_site_at_which_the_holder_must_buy() {
    let own = OwnSite::new(vec!["large".parse().unwrap()], Vec::new(), Vec::new());
    let mut shard = shard_with(program_with(own));
    let tied = shard.balance(2, Some(0));
    assert_eq!(
        (tied.own_site, tied.best().unwrap().denied),
        (Some(site_code(2)), None)
    );
    assert_eq!(shard.balance(3, None).own_site, None);
    shard.apply(extended::block(2, 1));
    assert_eq!(shard.balance(2, Some(0)).own_site, None, "a blocked card");
}

#[test]
fn the_clause_ends_with_its_program() {
    let own = OwnSite::new(vec!["large".parse().unwrap()], Vec::new(), Vec::new());
    let program = program_with(own);
    assert!(!program.removed(NINE_MS).requires_own_sites());
}
