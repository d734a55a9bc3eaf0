//! A row with a next permit or an own site: sales, slips and erasure.

use jiff::civil::date;
use quorate_proto::register::{Entitlement, NextPermit};

use crate::{
    common::*,
    extended::{entitlement, rice, set_row},
};

/// A large household of two until Thursday 12 March, and of four from Saturday to the end of June.
fn growing() -> Entitlement {
    let mut next = NextPermit::new(date(2020, 3, 14), "large".parse().unwrap(), 4);
    next.until = Some(date(2020, 6, 30));
    Entitlement {
        then: None,
        next: Some(next),
        ..entitlement("large", 2, Some("2020-03-12"))
    }
}

fn shard_with(entitlement: &Entitlement) -> Shard {
    let mut shard = Shard::extended();
    shard.apply(set_row(1, *entitlement, Some(MONDAY_MS)));
    shard
}

#[test]
fn each_day_is_judged_by_its_permit() {
    let mut shard = shard_with(&growing());
    let too_much = shard.decide(rice(1, 15_000).sale(1));
    assert!(too_much.denied.is_some());
    assert_eq!(too_much.next_eligible_ms, Some(MONDAY_MS + 5 * DAY_MS));
    shard.pass_days(2);
    assert!(shard.decide(rice(1, 1000).sale(2)).denied.is_some());
    shard.pass_days(1);
    let granted = shard.decide(rice(1, 15_000).sale(3));
    assert_eq!((granted.denied, granted.remaining), (None, 5000));

    // A slip of Wednesday has the ration of two members.
    let mut shard = shard_with(&growing());
    shard.pass_days(3);
    let slip = shard.uploaded(rice(1, 15_000).slip(1, NINE_MS));
    assert_eq!(slip.over_by, 5000);
}

#[test]
fn a_row_is_erased_only_after_its_next_permit_and_its_site() {
    let only_site = Entitlement {
        until: Some(date(2020, 6, 30)),
        site: Some(site_code(1)),
        ..Entitlement::default()
    };
    for row in [growing(), only_site] {
        let mut shard = shard_with(&row);
        shard.pass_days(110 + i64::from(limits::ERASE_AFTER_DAYS_DEFAULT));
        assert!(!shard.has_only_date_of(1), "{row:?}");
        shard.pass_days(10);
        assert!(shard.has_only_date_of(1), "{row:?}");
    }
}
