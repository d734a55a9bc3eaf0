//! A wall clock that jumps ahead renews no ration, and days that pass do.

use std::{sync::Arc, time::Duration};

use quorate_client::{Amount, Env, Order};
use quorate_proto::{time::timestamp, v1::RulePeriod};
use quorate_terminal::{Objection, PaperReceipt, PointOfSale, SellError};

use crate::support::*;

const START_MS: i64 = 1_775_529_000_000;
const WEEK_MS: i64 = 7 * 86_400_000;

fn open(disk: &Disk, env: &Env) -> Shop {
    let start = |week: i64| Some(timestamp(START_MS + week * WEEK_MS));
    let period = |week: i64| RulePeriod {
        start: start(week),
        end: start(week + 1),
        window_start: start(week),
        ..two_a_week()
    };
    let ledger = Ledger {
        now_ms: Some(START_MS),
        periods: vec![period(0), period(1)],
        ..Ledger::new()
    };
    PointOfSale::new(ledger, disk.journal(), None, env.clone())
}

/// A terminal that has sold the whole ration of [`sale`] online, and whose wall clock shows a week later.
fn a_week_after_a_ration() -> (Disk, Arc<TestClock>, Env, Shop) {
    let (disk, (clock, env)) = (Disk::default(), TestClock::at(START_MS));
    *clock.since_boot.lock() = Some(Duration::ZERO);
    let shop = open(&disk, &env);
    sell(&shop, 1).unwrap();
    *clock.wall_ms.lock() += WEEK_MS;
    (disk, clock, env, shop)
}

fn slip(shop: &Shop, number: u8, order: &Order) -> Result<PaperReceipt, Vec<Objection>> {
    write_order(shop, number, order).map_err(|error| match error {
        SellError::Objected { objections, .. } => objections,
        other => panic!("no objection: {other}"),
    })
}

#[test]
fn a_running_terminal_tells_a_jump_from_a_week() {
    let (_, clock, _, shop) = a_week_after_a_ration();
    let again = Order::from(sale());
    assert_eq!(
        slip(&shop, 2, &again),
        Err(vec![Objection::OverAmount(Amount::ZERO)])
    );
    assert!(slip(&shop, 3, &newcomer()).unwrap().is_time_wrong);

    *clock.since_boot.lock() = Some(Duration::from_hours(7 * 24));
    assert!(!slip(&shop, 4, &again).unwrap().is_time_wrong);
}

#[test]
fn after_a_restart_a_new_period_needs_the_clerk() {
    let (disk, clock, env, _) = a_week_after_a_ration();
    *clock.since_boot.lock() = Some(Duration::from_hours(7 * 24));
    let (shop, mut again) = (open(&disk, &env), Order::from(sale()));
    assert_eq!(slip(&shop, 2, &again), Err(vec![Objection::PeriodInDoubt]));
    assert!(!slip(&shop, 3, &newcomer()).unwrap().is_time_wrong);

    again.override_stored_rule = true;
    assert_eq!(
        slip(&shop, 4, &again).unwrap().sold_at_ms,
        START_MS + WEEK_MS
    );
}
