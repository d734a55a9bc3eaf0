//! A wall clock that jumps ahead renews no ration, and days that pass do.

use std::{
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use quorate_client::{NationalId, Order};
use quorate_link::{BoxFuture, Clock, Env};
use quorate_proto::{quantity::Amount, time::timestamp, v1::RulePeriod};
use quorate_terminal::{Journal, Objection, PaperReceipt, PointOfSale, SellError, SharedJournal};

use crate::{
    PATIENCE, run,
    support::{Disk, Ledger, env, request_id, sale, two_a_week},
};

const START_MS: i64 = 1_775_529_000_000;
const WEEK_MS: i64 = 7 * 86_400_000;

/// The clocks of a machine that sleeps through all the time that passes.
#[derive(Default)]
struct Clocks {
    passed_ms: AtomicI64,
    jumped_ms: AtomicI64,
}

impl Clock for Clocks {
    fn unix_ms(&self) -> i64 {
        START_MS + self.passed_ms.load(Ordering::Relaxed) + self.jumped_ms.load(Ordering::Relaxed)
    }

    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }

    fn since_boot(&self) -> Option<Duration> {
        let passed_ms = self.passed_ms.load(Ordering::Relaxed);
        Some(Duration::from_millis(passed_ms.unsigned_abs()))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        env().clock.sleep(duration)
    }
}

fn open(disk: &Disk, clocks: &Arc<Clocks>) -> PointOfSale<Ledger> {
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
    let env = Env {
        clock: clocks.clone(),
        ..env()
    };
    let (journal, _) = Journal::open(Box::new(disk.clone())).unwrap();
    PointOfSale::new(ledger, SharedJournal::new(journal), None, env)
}

/// A terminal that has sold the whole ration of [`sale`] online.
fn after_a_ration() -> (Disk, Arc<Clocks>, PointOfSale<Ledger>) {
    let (disk, clocks) = (Disk::default(), Arc::new(Clocks::default()));
    let shop = open(&disk, &clocks);
    run(shop.sell(request_id(1), &sale(), PATIENCE)).unwrap();
    (disk, clocks, shop)
}

fn newcomer() -> Order {
    let citizen = NationalId::new(NationalId::KR_RRN, "850504-1991415");
    Order::single(citizen, sale().program, Amount::whole(2))
}

fn sell(
    shop: &PointOfSale<Ledger>,
    number: u8,
    order: &Order,
) -> Result<PaperReceipt, Vec<Objection>> {
    let sold = shop.sell_order_on_paper(request_id(number), order, String::new(), false);
    sold.map_err(|error| match error {
        SellError::Objected { objections, .. } => objections,
        other => panic!("no objection: {other}"),
    })
}

#[test]
fn a_running_terminal_tells_a_jump_from_a_week() {
    let (_, clocks, shop) = after_a_ration();
    let again = Order::from(sale());
    clocks.jumped_ms.store(WEEK_MS, Ordering::Relaxed);
    assert_eq!(
        sell(&shop, 2, &again),
        Err(vec![Objection::OverAmount(Amount::ZERO)])
    );
    assert!(sell(&shop, 3, &newcomer()).unwrap().is_time_wrong);

    clocks.jumped_ms.store(0, Ordering::Relaxed);
    clocks.passed_ms.store(WEEK_MS, Ordering::Relaxed);
    assert!(!sell(&shop, 4, &again).unwrap().is_time_wrong);
}

#[test]
fn after_a_restart_a_new_period_needs_the_clerk() {
    let (disk, clocks, shop) = after_a_ration();
    drop(shop);
    clocks.passed_ms.store(WEEK_MS, Ordering::Relaxed);
    let (shop, mut again) = (open(&disk, &clocks), Order::from(sale()));
    assert_eq!(sell(&shop, 2, &again), Err(vec![Objection::PeriodInDoubt]));
    assert!(!sell(&shop, 3, &newcomer()).unwrap().is_time_wrong);

    again.override_stored_rule = true;
    assert_eq!(
        sell(&shop, 4, &again).unwrap().sold_at_ms,
        START_MS + WEEK_MS
    );
}
