//! The allowances of single verdicts. The scenarios of terminals compare them with a running ledger.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::num::NonZeroU32;

use quorate_proto::{
    program::{WindowKind, sample},
    sale::{Balance, Goods, Standing, VerdictDetails},
    time::unix_ms,
};

use super::*;

const DAY_MS: i64 = 86_400_000;

/// The start of a day in Seoul. Day 0 is that of the verdict, a Monday.
const fn day(number: i64) -> i64 {
    1_583_679_600_000 + number * DAY_MS
}

fn rolling(days: i64) -> Window {
    Window {
        start_ms: day(1 - days),
        end_ms: day(1),
    }
}

fn amount(units: u32, per: Period) -> Limit {
    Limit::new(Allowance::Amount(Amount::whole(units)), per)
}

/// `standings` have what is allowed, what is left, and the window. The first is the tightest. `sales` have their day and their units.
fn verdict(standings: &[(u32, u32, Window)], sales: &[(i64, u32)]) -> Verdict {
    let sale = |&(number, units): &(i64, u32)| Sale {
        goods: Goods::from(NonZeroU32::new(units).unwrap()),
        sold_at_ms: day(number),
        ..crate::answers::tests::sale("A")
    };
    let standing = |(&(allowed, left, window), limit)| Standing {
        limit,
        allowed: Amount::whole(allowed),
        left: Amount::whole(left),
        window,
    };
    let balance = Balance {
        remaining: Vec::new(),
        standings: standings.iter().zip(0..).map(standing).collect(),
        tightest: Some(0),
        class: ClassId::other(),
        members: 1,
    };
    Verdict {
        denied: None,
        remaining: standings.first().map_or(0, |it| it.1),
        limit: standings.first().map_or(0, |it| it.0),
        decided_at_ms: day(0),
        rule: "first".parse().ok(),
        window: standings.first().map(|it| it.2),
        next_eligible_ms: None,
        sales: sales.iter().map(sale).collect(),
        details: Some(Box::new(VerdictDetails {
            balance: Some(balance),
            ..VerdictDetails::default()
        })),
    }
}

fn first_rule(allow: Vec<Limit>) -> Rule {
    sample::allowing("first", day(-100), allow)
}

/// What each allowance leaves, and the day on which it no longer holds.
fn left_until(verdict: &Verdict, rules: Vec<Rule>) -> Vec<(u32, i64)> {
    let program = Program::new(sample::draft(rules)).unwrap();
    let read = |it: v1::Standing| {
        (
            it.remaining.parse().unwrap(),
            (unix_ms(&it.window_end.unwrap()).unwrap() - day(0)) / DAY_MS,
        )
    };
    allowances(verdict, None, &program)
        .into_iter()
        .map(read)
        .collect()
}

#[test]
fn a_rolling_window_leaves_more_as_its_sales_drop_out() {
    let of = |left, sales| {
        left_until(
            &verdict(&[(15, left, rolling(30))], sales),
            vec![first_rule(vec![amount(15, Period::Rolling(30))])],
        )
    };
    assert_eq!(of(15, &[]), [(15, 1)]);
    assert_eq!(of(1, &[(-2, 8), (-29, 6)]), [(1, 1), (7, 28)]);
    assert_eq!(
        of(0, &[(-2, 20), (-29, 6)]),
        [(0, 1), (0, 28)],
        "a slip has exceeded the ration"
    );
    assert_eq!(
        of(10, &[(0, 1), (-26, 1), (-27, 1), (-28, 1), (-29, 1)]),
        [(10, 1), (11, 2), (12, 3), (13, 30)]
    );
}

#[test]
fn a_sale_that_is_not_listed_counts_for_as_long_as_it_can() {
    let rule = first_rule(vec![amount(3, Period::DAY), amount(9, Period::Rolling(30))]);
    let today = verdict(&[(3, 1, rolling(1)), (9, 2, rolling(30))], &[(0, 2)]);
    assert_eq!(left_until(&today, vec![rule]), [(1, 1), (2, 29), (7, 30)]);

    let rule = first_rule(vec![
        Limit::new(Allowance::Sales(1), Period::Rolling(45)),
        amount(9, Period::DAY),
    ]);
    let waiting = Verdict {
        next_eligible_ms: Some(day(5)),
        ..verdict(&[(1, 0, rolling(45)), (9, 9, rolling(1))], &[])
    };
    assert_eq!(left_until(&waiting, vec![rule]), [(0, 5), (9, 1)]);
}

#[test]
fn only_a_more_generous_rule_ends_an_allowance_early() {
    let used_up = verdict(
        &[(
            15,
            0,
            Window {
                start_ms: day(0),
                end_ms: day(7),
            },
        )],
        &[(0, 15)],
    );
    for (units, end) in [(10, 7), (15, 7), (20, 3)] {
        let next = sample::allowing("next", day(3), vec![amount(units, Period::WEEK)]);
        assert_eq!(
            left_until(
                &used_up,
                vec![first_rule(vec![amount(15, Period::WEEK)]), next]
            ),
            [(0, end)]
        );
    }
}

#[test]
fn a_holder_of_another_site_is_refused_whatever_is_left() {
    let mut denied = verdict(&[(15, 15, rolling(1))], &[]);
    denied.denied = Some(DenialReason::SiteTypeNotAllowed);
    denied.details.as_mut().unwrap().detail = Some(DenialDetail::NotOwnSite);
    let rules = vec![first_rule(vec![amount(15, Period::DAY)])];
    assert_eq!(left_until(&denied, rules), [(0, 14)]);
}

#[test]
fn a_holder_without_a_ration_is_refused_until_they_get_one() {
    let rules = || vec![first_rule(vec![amount(15, Period::DAY)])];
    assert_eq!(left_until(&verdict(&[], &[]), rules()), [(0, 14)]);
    assert_eq!(
        left_until(
            &Verdict {
                next_eligible_ms: Some(day(2)),
                ..verdict(&[], &[])
            },
            rules()
        ),
        [(0, 2)]
    );
    assert_eq!(
        left_until(
            &Verdict {
                denied: Some(DenialReason::ProgramClosed),
                ..verdict(&[], &[])
            },
            rules()
        ),
        []
    );
}

#[test]
fn the_older_form_keeps_its_amount_and_its_visit_apart() {
    let rule = Rule {
        single_visit: true,
        window: WindowKind::RollingDays(7),
        ..sample::rule("first", day(-100), 3)
    };
    let visited = Verdict {
        details: None,
        ..verdict(&[(3, 0, rolling(7))], &[(-2, 1)])
    };
    assert_eq!(left_until(&visited, vec![rule]), [(2, 5), (0, 5)]);
}
