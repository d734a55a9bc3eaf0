//! People whom a check turns away are counted for the reports.

use quorate_core::ledger::{Answerer, CheckCounter};
use quorate_proto::{
    counts::{DayCounts, DayKey, ShadowRow},
    program::RuleState,
};

use crate::common::*;

fn check(shard: &Shard, counter: &mut CheckCounter, who: u64, quantity: u32, at_site: u64) {
    let mut answerer = Answerer::new(&shard.rows, SHARD).unwrap().counting(counter);
    let query = Query::Check(sale_request(who, quantity, at_site));
    answerer.answer(&query, shard.now_ms).unwrap();
}

/// Applies the counts, and returns the sum of all days.
fn report(shard: &mut Shard, counter: &mut CheckCounter) -> DayCounts {
    shard.apply(CommandBody::CountChecks(counter.take()));
    let days = shard.page::<(DayKey, DayCounts)>(&daily(0, 99_991_231, first_page(100)));
    let mut sum = DayCounts::default();
    days.iter().for_each(|(_, counts)| sum.add(counts));
    sum
}

#[test]
fn a_person_counts_once_a_day_at_each_site() {
    let (mut shard, mut counter) = (Shard::new(2, 2), CheckCounter::default());
    shard.sell(1, 7, 2);
    for at_site in [1, 1, 2] {
        check(&shard, &mut counter, 7, 1, at_site);
    }
    assert_eq!(report(&mut shard, &mut counter).denied_checks, Some(2));
    check(&shard, &mut counter, 7, 1, 1);
    assert_eq!(counter.rows(), 0, "also after the counts were written");

    shard.now_ms += DAY_MS;
    check(&shard, &mut counter, 7, 1, 1);
    shard.sell(2, 7, 1);
    let counts = report(&mut shard, &mut counter);
    assert_eq!(counts.denied_checks, Some(3));
    assert_eq!(counts.denials.get(DenialReason::OverLimit), 4);
    assert_eq!(shard.summary().contradictions(), [""; 0]);
}

#[test]
fn a_person_who_can_buy_something_is_not_turned_away() {
    let (mut shard, mut counter) = (Shard::new(2, 2), CheckCounter::default());
    shard.sell(1, 7, 1);
    for quantity in [1, 2] {
        check(&shard, &mut counter, 7, quantity, 1);
    }
    assert_eq!(counter.rows(), 0);
}

#[test]
fn a_more_generous_shadow_rule_would_have_granted() {
    let shadow = Rule {
        state: RuleState::Shadow,
        ..rule("r2", MONDAY_MS + 1, 3, 3)
    };
    let mut shard = Shard::with_rules(&[rule("r1", MONDAY_MS, 2, 2), shadow]);
    let mut counter = CheckCounter::default();
    shard.sell(1, 7, 2);
    check(&shard, &mut counter, 7, 1, 1);
    report(&mut shard, &mut counter);
    let rows: Vec<ShadowRow> = shard.ask(&Query::Shadow { program: mask() });
    assert_eq!(
        (rows[0].counts.evaluated, rows[0].counts.would_grant),
        (2, 1)
    );
}

#[test]
fn the_leader_forgets_the_oldest_visits() {
    let (mut shard, mut counter) = (Shard::new(2, 2), CheckCounter::default());
    shard.sell(1, 7, 2);
    let sites = 2 * limits::DENIED_VISITS_REMEMBERED as u64 + 1;
    for at_site in (0..sites).chain([sites - 2, 0]) {
        check(&shard, &mut counter, 7, 1, at_site);
    }
    assert_eq!(
        report(&mut shard, &mut counter).denied_checks,
        Some(sites + 1)
    );
}
