//! Changes of generated histories, and the checks that each must fail.

use quorate_check::{
    Check, check,
    generate::{Options, generate},
    history::{
        Call, Decimal, Fact, History, Listed, Order, Outcome, Position, Record, Reply, Stock,
        Supply, Totals, Window,
    },
};
use quorate_workload::{prng::Prng, request_id};

use crate::support::*;

/// What goes wrong, the checks that must fail, the records to which it can happen, and the change.
type Change = (
    &'static str,
    &'static [Check],
    fn(&Record) -> bool,
    fn(&mut History, usize),
);

/// Changes of one record.
type Edit = (
    &'static str,
    &'static [Check],
    fn(&Record) -> bool,
    fn(&mut Record),
);

#[rustfmt::skip]
const EDITS: &[Edit] = &[
    ("a wrong balance", MODEL, is_verdict, |record| decision(record).lines[0].2.0 += 1_000_000),
    ("a wrong limit", MODEL, is_verdict, |record| window(record).limit.0 += 1_000_000),
    ("an early window", MODEL, is_verdict, |record| window(record).span_ms.as_mut().unwrap().0 -= 1),
    ("a late window", MODEL, is_verdict, |record| window(record).span_ms.as_mut().unwrap().1 += 1),
    ("a verdict without its window", MODEL, is_verdict, |record| decision(record).window = None),
    ("a denial without a reason", MODEL, is_granted_check, |record| decision(record).outcome = Outcome::AlreadyVisited),
    ("a denial that the rule cannot give", MODEL, is_granted_check, |record| decision(record).outcome = Outcome::NotYourDay),
    ("a sale beyond the limit", MODEL, is_denial, |record| decision(record).outcome = Outcome::Granted),
    ("a verdict with another quantity", MODEL, is_new_grant, |record| window(record).sales[0].quantity.0 += 1_000_000),
    ("a verdict with a sale twice", MODEL, is_new_grant, |record| window(record).sales.extend_from_within(..1)),
    ("a grant that does not list itself", MODEL, is_new_grant, |record| {
        let own = record.call.request();
        window(record).sales.retain(|sale| Some(sale.request) != own);
    }),
    ("a list with another quantity", MODEL, lists_a_sale, |record| decision(record).purchases[0].lines[0].2.0 += 1_000_000),
    ("a list with a sale twice", MODEL, lists_a_sale, |record| decision(record).purchases.extend_from_within(..1)),
    ("a list with a sale from nowhere", MODEL, lists_a_sale, |record| decision(record).purchases[0].request = request_id(0, 0)),
    ("a list without a sale", MODEL, lists_a_sale, |record| drop(decision(record).purchases.pop())),
    ("a list with a wrong void", MODEL, lists_a_sale, |record| decision(record).purchases[0].voided ^= true),
    ("a slip with a wrong excess", MODEL, is_slip_over, |record| decision(record).over_by.0 -= 1_000_000),
    ("a slip without its flag", MODEL, is_slip_over, |record| {
        (decision(record).outcome, decision(record).over_by) = (Outcome::Accepted, Decimal::ZERO);
    }),
    ("a slip with a wrong balance", MODEL, is_slip_over, |record| decision(record).remaining = Some(Decimal::ONE)),
    ("a void that gives nothing back", MODEL, is_void, |record| decision(record).lines[0].1 = Decimal::ZERO),
    ("a void with a wrong balance", MODEL, is_void, |record| decision(record).lines[0].2.0 += 1_000_000),
    ("a void that is refused as too late", MODEL, is_void, |record| decision(record).outcome = Outcome::TooLate),
    ("a void by another site", MODEL, is_void, |record| record.site = Some(9)),
    ("a stale read", &[Check::RealTime], is_verdict, |record| position(record).index = 0),
    ("an earlier term", &[Check::TermOrder], is_new_grant, |record| position(record).term = 0),
    ("a second shard", &[Check::OneShard], is_new_grant, |record| position(record).shard = 77),
    ("a reply of another kind", &[Check::FittingReply], lists_a_sale, |record| record.call = Call::Check(one_mask())),
    ("an end before the start", &[Check::FittingReply], is_verdict, |record| record.end_us = record.start_us - 1),
];

#[rustfmt::skip]
const CHANGES: &[Change] = &[
    ("a lost sale", MODEL, is_new_grant, hide),
    ("a lost slip", MODEL, is_slip_over, hide),
    ("a listed sale that was not done", MODEL, is_new_grant, not_done),
    ("a listed slip that was rejected", MODEL, is_slip_over, not_done),
    ("a second grant", &[Check::DecidedOnce], is_new_grant, |history, at| position(again(history, at)).index += 1_000),
    ("a second slip", &[Check::DecidedOnce], is_slip_over, |history, at| position(again(history, at)).index += 1_000),
    ("a repeat that differs", &[Check::OneAnswer], is_new_grant, |history, at| {
        let repeat = again(history, at);
        answer(repeat).repeated = true;
        window(repeat).limit = Decimal::ONE;
    }),
    ("a recorded slip that is rejected later", &[Check::OneAnswer], is_slip_over, |history, at| {
        let repeat = again(history, at);
        (repeat.start_us, repeat.end_us) = (repeat.end_us + 1, repeat.end_us + 2);
        repeat.reply = Reply::not_done("SLIP_REJECTION_TOO_OLD");
    }),
    ("two requests with one id", &[Check::OneAnswer], is_new_grant, |history, at| {
        let void = again(history, at);
        let request = void.call.request().unwrap();
        (void.call, void.reply) = (Call::Void { request, sale: request }, Reply::not_done(""));
    }),
    ("one position for two commands", &[Check::PositionOnce], is_new_grant, |history, at| {
        let other = later_grant(history, at);
        *position(&mut history.records[other]) = *position(&mut history.records[at]);
    }),
    ("swapped positions", &[Check::RealTime], is_new_grant, |history, at| {
        let other = later_grant(history, at);
        let [one, other] = history.records.get_disjoint_mut([at, other]).unwrap();
        std::mem::swap(position(one), position(other));
    }),
    ("a stale check", MODEL, |record| is_granted_check(record) && !is_first(record), |history, at| {
        window(&mut history.records[at]).sales.clear();
        decision(&mut history.records[at]).lines[0].2 = Decimal::whole(10);
    }),
    ("a time that runs backwards for a holder", MODEL, is_denial, |history, at| {
        *answer(&mut history.records[at]).decided_ms.as_mut().unwrap() -= 60_000;
    }),
    ("an outcome that stays unknown", &[Check::Resolved], |record| record.reply.is_unknown(), |history, at| {
        let open = history.records[at].call.request();
        history.records.retain(|record| record.call.request() != open || record.reply.is_unknown());
    }),
    ("too many unknown outcomes", &[Check::Conclusive], is_verdict, |history, at| {
        for number in 0..26 {
            let unknown = again(history, at);
            unknown.call = Call::Sell { request: request_id(0, number), order: one_mask() };
            lose_answer(unknown);
        }
    }),
    ("no last lists", &[Check::Audited], is_verdict, |history, _| history.records.retain(|record| record.call != Call::List)),
    ("a lower limit", MODEL, is_verdict, |history, _| {
        history.program.rules[0].allow[0].most = quorate_check::history::program::Most::Amount(Decimal::whole(4));
        let windows = answers(history).filter_map(|answer| answer.decision.window.as_mut());
        windows.for_each(|window| window.limit = Decimal::whole(4));
    }),
];

fn is_verdict(record: &Record) -> bool {
    record
        .reply
        .answer()
        .is_some_and(|answer| answer.decision.window.is_some())
}

fn is_granted_check(record: &Record) -> bool {
    matches!(record.call, Call::Check(_)) && is_decided(record, Outcome::Granted)
}

/// Whether its verdict lists no sale.
fn is_first(record: &Record) -> bool {
    window(&mut record.clone()).sales.is_empty()
}

fn is_denial(record: &Record) -> bool {
    record.summary().is_sale && is_decided(record, Outcome::OverLimit)
}

fn is_slip_over(record: &Record) -> bool {
    is_decided(record, Outcome::OverQuotaRecorded)
}

fn is_void(record: &Record) -> bool {
    is_decided(record, Outcome::Voided)
}

fn lists_a_sale(record: &Record) -> bool {
    record
        .reply
        .answer()
        .is_some_and(|answer| !answer.decision.purchases.is_empty())
}

fn window(record: &mut Record) -> &mut Window {
    decision(record).window.as_mut().unwrap()
}

fn position(record: &mut Record) -> &mut Position {
    answer(record).position.as_mut().unwrap()
}

fn one_mask() -> Order {
    Order::of("mask", Decimal::ONE)
}

/// Adds a copy of a record.
fn again(history: &mut History, at: usize) -> &mut Record {
    history.records.push_mut(history.records[at].clone())
}

/// A grant of the same shard that began after this record had ended.
fn later_grant(history: &History, at: usize) -> usize {
    let (own, shard) = (&history.records[at], |record: &Record| {
        record.reply.position().map(|at| at.shard)
    });
    let is_later = |other: &Record| {
        is_new_grant(other) && other.start_us > own.end_us && shard(other) == shard(own)
    };
    history.records.iter().position(is_later).unwrap()
}

/// Removes a sale from every answer.
fn hide(history: &mut History, at: usize) {
    let lost = history.records[at].call.request().unwrap();
    for answer in answers(history) {
        answer
            .decision
            .purchases
            .retain(|sale| sale.request != lost);
        answer
            .decision
            .window
            .iter_mut()
            .for_each(|window| window.sales.retain(|sale| sale.request != lost));
    }
}

fn not_done(history: &mut History, at: usize) {
    let request = history.records[at].call.request();
    let attempts = history
        .records
        .iter_mut()
        .filter(|record| record.call.request() == request);
    attempts.for_each(|record| record.reply = Reply::not_done("not the leader"));
}

/// Changes a random one of the fitting records in the middle of each of several valid histories.
fn assert_found(
    what: &str,
    expected: &[Check],
    fits: fn(&Record) -> bool,
    change: impl Fn(&mut History, usize),
) {
    for seed in 0..10 {
        let mut history = generate(&Options::new(seed, 1_000));
        let fitting = Vec::from_iter((200..700).filter(|at| fits(&history.records[*at])));
        change(&mut history, *Prng::new(seed).pick(&fitting));
        let report = check(&history);
        assert!(
            expected.iter().all(|check| report.failed(*check)),
            "{what}, seed {seed}: {report}"
        );
        let lines = 2..2 + history.records.len();
        assert!(
            report
                .violations
                .iter()
                .flat_map(|found| &found.lines)
                .all(|line| lines.contains(line)),
            "{what}: {report}"
        );
    }
}

#[test]
fn every_change_is_found() {
    for &(what, expected, fits, edit) in EDITS {
        assert_found(what, expected, fits, |history, at| {
            edit(&mut history.records[at])
        });
    }
    for &(what, expected, fits, change) in CHANGES {
        assert_found(what, expected, fits, change);
    }
}

#[test]
fn names_are_those_of_the_documentation_and_of_json() {
    for check in Check::ALL {
        assert_eq!(serde_json::to_value(check).unwrap(), check.name());
        assert!(
            include_str!("../../README.md").contains(&format!("`{}`", check.name())),
            "{check:?}"
        );
    }
}

#[test]
fn a_denial_is_believed_only_if_its_rule_can_give_it_and_its_balance_is_right() {
    let mut history = generate(&Options::new(1, 1_000));
    let at = history.records.iter().position(is_denial).unwrap();
    decision(&mut history.records[at]).outcome = Outcome::SiteSuspended;
    history.program.rules[0].may_deny = vec![Outcome::ProxyNotAllowed];
    assert_fails(&history, MODEL);
    history.program.rules[0]
        .may_deny
        .push(Outcome::SiteSuspended);
    let report = check(&history);
    report.assert_clean();
    assert!(
        report
            .skipped
            .lines()
            .iter()
            .any(|line| line.ends_with(quorate_check::Excuse::UNMODELLED_DENIAL.0))
    );
    decision(&mut history.records[at]).lines[0].2.0 += 1_000_000;
    assert_fails(&history, MODEL);
}

/// The clock of a new leader is a minute behind. The order of each holder's own calls is right, so only the shard's log shows it.
#[test]
fn a_shards_time_that_runs_backwards_between_holders_is_found() {
    for seed in 0..5 {
        let mut history = generate(&Options::new(seed, 1_500));
        let late = history
            .records
            .iter()
            .filter(|record| is_new_grant(record))
            .map(|record| record.holder)
            .max();
        for record in history
            .records
            .iter_mut()
            .filter(|record| Some(record.holder) == late && !record.reply.is_unknown())
        {
            answer(record)
                .decided_ms
                .iter_mut()
                .for_each(|at_ms| *at_ms -= 60_000);
        }
        // A lost answer does not excuse the decisions before it.
        let end_us = history.records.last().unwrap().end_us;
        let lost = |holder| Record {
            site: None,
            start_us: end_us + 1,
            end_us: end_us + 2,
            holder,
            call: Call::List,
            reply: Reply::unknown(""),
        };
        history.records.extend((0..=late.unwrap()).map(lost));
        let report = check(&history);
        let found = report
            .violations
            .iter()
            .map(|found| (found.check, found.citizen, found.lines.len()));
        assert!(
            !report.passed() && { found }.all(|found| found == (Check::LogOrder, None, 2)),
            "{report}"
        );
    }
}

/// The right stock of the only site, by the last lists.
fn stock(history: &mut History) -> Stock {
    let holders = history.facts.len();
    let lists = history.records.iter_mut().rev().take(holders).map(decision);
    let sales = lists.flat_map(|list| &list.purchases);
    let listed = Vec::from_iter(sales.map(|sale| Listed {
        request: sale.request,
        quantity: sale.lines[0].1,
        voided: sale.voided,
    }));
    let sum = |all: bool| {
        Decimal(
            listed
                .iter()
                .filter(|sale| all || sale.voided)
                .map(|sale| sale.quantity.0)
                .sum(),
        )
    };
    let (sold, voided) = (sum(true), sum(false));
    let on_hand = 4_980 - ((sold.0 - voided.0) / 1_000_000).cast_signed();
    let supply = Supply {
        expected_received: 5_000,
        expected_adjusted: -20,
        received: 5_000,
        adjusted: -20,
        on_hand,
    };
    Stock {
        site: 0,
        product: "mask".to_owned(),
        sold,
        voided,
        supply: Some(supply),
        listed_from_ms: 0,
        listed,
    }
}

#[test]
fn a_wrong_stock_or_count_is_found() {
    fn supply(stock: &mut Stock) -> &mut Supply {
        stock.supply.as_mut().unwrap()
    }
    type Misreport = (Option<Check>, fn(&mut Stock, &mut Totals));
    #[rustfmt::skip]
    let changes: [Misreport; _] = [
        (None, |_, _| {}),
        (Some(Check::Conservation), |_, totals| totals.units_granted += 1),
        (Some(Check::Conservation), |_, totals| totals.voids -= 1),
        (Some(Check::Shelf), |stock, _| stock.sold.0 += 3_000_000),
        (Some(Check::Shelf), |stock, _| stock.voided.0 -= 1_000_000),
        (Some(Check::Shelf), |stock, _| supply(stock).on_hand += 1),
        (Some(Check::Shelf), |stock, _| supply(stock).received += 1),
        (Some(Check::Shelf), |stock, _| supply(stock).adjusted -= 20),
        (Some(Check::ShelfList), |stock, _| stock.listed.truncate(1)),
        (Some(Check::ShelfList), |stock, _| stock.listed.extend_from_within(..1)),
        (Some(Check::ShelfList), |stock, _| stock.listed[2].quantity.0 += 1_000_000),
        (Some(Check::ShelfList), |stock, _| stock.listed.push(Listed::whole(request_id(0, 0), 1, false))),
    ];
    for (expected, change) in changes {
        let mut history = generate(&Options::new(1, 1_500));
        let (mut stock, mut totals) = (stock(&mut history), check(&history).totals());
        change(&mut stock, &mut totals);
        history
            .facts
            .extend([Fact::Stock(stock), Fact::Totals(totals)]);
        let report = check(&history);
        assert_eq!(
            report.violations.first().map(|found| found.check),
            expected,
            "{report}"
        );
    }
}
