//! Statements: what is booked on which day, and that a closed day stays as it is.

use quorate_proto::{
    books::{
        Attribution, BookedPeriod, Movements, Parts, StatementQuery, StatementScope, StockStatement,
    },
    stock::{AdjustmentReason, StockAdjustment},
    time::LocalDay,
};

use crate::{
    common::*,
    extended::{self, rice, settle},
};

const HOUR_MS: i64 = DAY_MS / 24;

/// So many days after the Wednesday on which every test begins.
pub(crate) fn day(number: i32) -> LocalDay {
    LocalDay::from(jiff::civil::date(2020, 3, 11)).plus(number)
}

pub(crate) fn query(first: i32, last: i32, by_day: bool) -> StatementQuery {
    StatementQuery {
        scope: StatementScope {
            site: None,
            first: day(first),
            last: day(last),
            by_day,
            program: None,
        },
        page: first_page(500),
    }
}

pub(crate) fn receive(id: u64, grams: u32) -> CommandBody {
    receive_at(id, 1, "rice".parse().unwrap(), grams)
}

pub(crate) fn adjust(id: u64, delta: i32, reason: AdjustmentReason) -> CommandBody {
    let note = String::new();
    let adjustment = StockAdjustment {
        delta,
        reason,
        note,
    };
    let rice = "rice".parse().unwrap();
    change_stock(id, 1, StockChangeKind::Adjusted(rice, adjustment))
}

impl Shard {
    pub(crate) fn booked(&self, query: StatementQuery) -> Vec<BookedPeriod> {
        let stocks = self.page::<StockStatement>(&Query::Statements(query));
        stocks.into_iter().flat_map(|stock| stock.periods).collect()
    }

    pub(crate) fn on_day(&self, number: i32) -> BookedPeriod {
        self.booked(query(number, number, false))[0]
    }

    fn sell_rice(&mut self, id: u64, grams: u32) {
        assert_eq!(self.decide(rice(7, grams).or_less().sale(id)).denied, None);
        self.settle();
    }
}

#[test]
fn a_statement_leads_from_the_opening_stock_to_the_closing_one() {
    let mut shard = Shard::extended();
    shard.apply(receive(1, 50_000));
    shard.pass_days(2);
    shard.batch(vec![
        receive(2, 7_000),
        adjust(3, -300, AdjustmentReason::Counted),
        adjust(4, -20, AdjustmentReason::Damaged),
        rice(7, 2_000).or_less().sale(5),
        settle(6, 7, 5, &[("rice", 1_500)]),
        rice(7, 400).slip(7, shard.now_ms),
        // Holder 8 has no ration.
        rice(8, 250).slip(8, shard.now_ms),
    ]);
    shard.settle();
    let expected = BookedPeriod {
        first: day(1),
        last: day(2),
        opening: 50_000,
        moved: Movements {
            received: 7_000,
            adjusted: -320,
            sold: 2_650,
            returned: 500,
            parts: Parts {
                variance: -300,
                sold_on_paper: 650,
                sold_irregular: 250,
                ..Parts::default()
            },
        },
        is_closed: false,
        is_partial: false,
        attribution: Attribution {
            program: Some(mask()),
            known: 2_150,
            others: 0,
        },
        unsettled_closing: 0,
        recheck_from: None,
    };
    assert_eq!(shard.booked(query(1, 2, false)), [expected]);
    assert_eq!(expected.closing(), shard.audit().stock[0].stock.on_hand());
    let days = shard.booked(query(-5, 30, true));
    let days: Vec<_> = days
        .iter()
        .map(|it| (it.first, it.closing(), it.is_closed))
        .collect();
    assert_eq!(days, [(day(0), 50_000, true), (day(2), 54_530, false)]);
    assert_eq!(
        shard.booked(query(-5, -1, false)),
        [],
        "the site had nothing yet"
    );
}

#[test]
fn what_arrives_late_is_booked_on_its_day_of_arrival_and_marked() {
    let mut shard = Shard::extended();
    shard.sell_rice(1, 1_000);
    // This one stays in the outbox over night.
    shard.apply(rice(7, 200).sale(2));
    shard.pass_days(1);
    let closed = shard.on_day(0);
    shard.batch(vec![
        rice(7, 30).slip(3, NINE_MS),
        correct(4, 7, 1),
        rice(7, 4).sale(5),
    ]);
    shard.settle();
    assert_eq!((closed.moved.sold, closed.is_closed), (1_000, true));
    assert_eq!(shard.on_day(0), closed);
    let Movements {
        sold,
        returned,
        parts,
        ..
    } = shard.on_day(1).moved;
    assert_eq!((sold, parts.sold_late), (234, 230));
    assert_eq!((returned, parts.returned_late), (1_000, 1_000));
}

#[test]
fn a_day_closes_only_when_no_leader_can_book_on_it_any_more() {
    let mut shard = Shard::extended();
    shard.sell_rice(1, 1_000);
    let midnight_ms = NINE_MS + 15 * HOUR_MS;
    for (now_ms, is_closed) in [
        (midnight_ms, false),
        (midnight_ms + limits::CLOSING_DELAY_MS, true),
    ] {
        shard.now_ms = now_ms;
        assert_eq!(shard.on_day(0).is_closed, is_closed);
    }
    shard.now_ms = midnight_ms;
    shard.batch(Vec::new());
    assert!(
        shard.on_day(0).is_closed,
        "the shard's own clock has passed it"
    );
}

#[test]
fn what_a_wrong_clock_has_booked_ahead_returns_to_today() {
    let mut shard = Shard::extended();
    shard.apply(receive(1, 100));
    for (id, days) in [(2, 200), (3, 300)] {
        shard.now_ms = NINE_MS + days * DAY_MS;
        shard.apply(receive(id, 20));
    }
    shard.now_ms = NINE_MS + DAY_MS;
    shard.apply(set_back("ops", "wrong year"));
    shard.apply(receive(4, 3));
    let days = shard.booked(query(0, 400, true));
    let days: Vec<_> = days
        .iter()
        .map(|it| (it.first, it.moved.received))
        .collect();
    assert_eq!(days, [(day(0), 100), (day(1), 43)]);
}

#[test]
fn days_before_the_upgrade_are_marked_as_partial() {
    use_version(ClusterVersion::FIFTH);
    let mut shard = Shard::extended();
    shard.apply(receive(1, 100));
    assert_eq!(shard.count(&[StateKind::DayTotals]), 0);
    shard.pass_days(1);
    shard.enter(ClusterVersion::SIXTH);
    let before = shard.on_day(0);
    assert_eq!(
        (before.opening, before.moved.received, before.is_partial),
        (100, 0, true)
    );
    shard.apply(receive(2, 5));
    assert_eq!(shard.on_day(0), before);
    let after = shard.on_day(1);
    assert_eq!(
        (after.opening, after.moved.received, after.is_partial),
        (100, 5, false)
    );
}

#[test]
fn a_restore_books_its_count_on_the_day_of_the_backup() {
    let mut shard = Shard::extended();
    shard.sell_rice(1, 1_000);
    shard.pass_days(1);
    // The site has not heard of this one.
    shard.apply(rice(7, 200).sale(2));
    let restored = shard.restored();
    assert_eq!(restored.on_day(0), shard.on_day(0));
    let moved = restored.on_day(1).moved;
    assert_eq!((moved.sold, moved.parts.sold_late), (200, 200));
}

#[test]
fn statements_outlast_their_program_and_are_erased_after_400_days() {
    let mut shard = Shard::extended();
    shard.sell_rice(1, 1_000);
    shard.pass_days(1);
    let closed = shard.on_day(0);
    let removed = extended::program().removed_with_products(shard.now_ms);
    shard.apply(CommandBody::PutProgram(removed));
    shard.pass_days(399);
    assert_eq!(shard.on_day(0), closed);
    shard.pass_days(3);
    assert_eq!(shard.count(&[StateKind::DayTotals]), 0);
    assert_eq!(shard.on_day(400).opening, -1_000);
}

#[test]
fn pages_have_every_stock_once() {
    let mut shard = Shard::new(4, 2);
    let sites = 1..=3 * limits::STATEMENT_STOCKS_MAX as u64;
    shard.batch(sites.clone().map(|it| sale(it, it, 1, it)).collect());
    shard.settle();
    for rows_max in [50, 500] {
        let stocks = shard.all_pages::<StockStatement>(rows_max, |page| {
            let scope = query(0, 0, false).scope;
            Query::Statements(StatementQuery { scope, page })
        });
        let found: Vec<_> = stocks.iter().map(|stock| stock.site).collect();
        let mut expected: Vec<_> = sites.clone().map(site_key).collect();
        expected.sort();
        assert_eq!(found, expected);
    }
}
