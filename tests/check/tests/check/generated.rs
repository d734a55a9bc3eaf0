//! Generated histories pass every check, with every kind of rule.

use std::collections::BTreeSet;

use quorate_check::{
    check, check_on,
    facts::{Fact, Replica, Shelf, Totals},
    generate::{Options, generate},
    history::{Call, History, ListReply, Reply},
    rules::{BirthYearLimit, Rule, Rules, WindowKind},
};
use quorate_proto::{ids::RequestId, sale::DenialReason};

/// An hour between calls, so that windows end all the time.
const SLOW_CLOCK_US: u64 = 3_600_000_000;

fn options(seed: u64, rules: Vec<Rule>, clock_us: u64) -> Options {
    Options {
        rules: Rules {
            time_zone: Some("Asia/Seoul".to_owned()),
            rules,
        },
        clock_us,
        ..Options::new(seed, 1_200)
    }
}

fn dates(first: &str, last: &str) -> WindowKind {
    WindowKind::FixedDates(first.parse().unwrap(), last.parse().unwrap())
}

/// Every kind of window, limits by year of birth, single visits, a change in the middle of a week, a pause.
fn kinds() -> Vec<Vec<Rule>> {
    let young = BirthYearLimit {
        first: Some(2002),
        last: None,
        limit: 15,
    };
    let week = Rule::new(10, WindowKind::CalendarWeek);
    let wednesday_ms = 1_583_938_800_000;
    vec![
        vec![week.clone()],
        vec![Rule {
            birth_year_limits: vec![young],
            ..week.clone()
        }],
        vec![Rule {
            single_visit: true,
            ..week.clone()
        }],
        vec![Rule::new(10, WindowKind::RollingDays(1))],
        vec![Rule::new(10, WindowKind::RollingDays(9))],
        vec![Rule::new(12, dates("2020-03-09", "2020-03-12"))],
        vec![
            week.clone(),
            Rule::new(4, WindowKind::RollingDays(3)).from_ms(wednesday_ms),
            Rule {
                closed: true,
                ..week.clone().from_ms(wednesday_ms + 86_400_000)
            },
            week.from_ms(wednesday_ms + 2 * 86_400_000),
        ],
    ]
}

#[test]
fn generated_histories_are_valid_with_every_rule() {
    for (kind, rules) in kinds().into_iter().enumerate() {
        for seed in 0..12 {
            for clock_us in [125, SLOW_CLOCK_US / 60, SLOW_CLOCK_US] {
                let history = generate(&options(seed, rules.clone(), clock_us));
                let report = check(&history);
                assert!(
                    report.passed(),
                    "kind {kind}, seed {seed}, clock {clock_us}: {report}"
                );
                assert_eq!(report.calls, history.records.len());
                assert!(
                    report.grants > 10
                        && report.denials > 10
                        && report.unknown > 10
                        && report.slips > 10
                        && (report.voids > 3 || clock_us == SLOW_CLOCK_US),
                    "kind {kind}, seed {seed}: {report}"
                );
            }
        }
    }
}

#[test]
fn windows_can_be_taken_from_the_answers() {
    let options = Options {
        rules: Rules::limit(10),
        ..Options::new(5, 1_200)
    };
    check(&generate(&options)).assert_clean();
}

/// A slip after an online sale with the same id is an operation of its own.
#[test]
fn attempts_of_a_request_are_one_operation() {
    let history = generate(&Options::new(3, 1_200));
    let records = history.records.iter();
    let reads = records.filter(|record| record.call.request().is_none());
    let requests: BTreeSet<_> = history
        .records
        .iter()
        .filter_map(|record| {
            let is_slip = matches!(record.call, Call::Slip { .. });
            Some((record.call.request()?, is_slip))
        })
        .collect();
    let report = check(&history);
    assert_eq!(report.operations, reads.count() + requests.len());
    assert!(report.operations < report.calls, "{report}");
}

#[test]
fn correct_counts_and_replicas_pass_on_any_number_of_threads() {
    let mut history = generate(&Options::new(11, 5_000));
    let report = check(&history);
    history.facts.push(Fact::Totals(Totals {
        grants: report.grants,
        units_granted: report.units_granted,
        slips: report.slips,
        units_on_slips: report.units_on_slips,
        voids: report.voids,
        units_voided: report.units_voided,
    }));
    let replica = |node, index| {
        Fact::Replica(Replica {
            shard: 1,
            node,
            index,
            digest: format!("{index:x}"),
        })
    };
    history
        .facts
        .extend([replica(1, 70), replica(2, 70), replica(3, 71)]);
    for threads in [1, 2, 5] {
        let again = check_on(&history, threads);
        assert_eq!(again, report, "{threads} threads");
    }
}

#[test]
fn a_thousand_concurrent_calls_are_ordered_by_their_stamps() {
    check(&crowd(1_000, 1)).assert_clean();
}

/// The denials are decided at the same time, so they could be tried in any order before the search undoes the sale.
#[test]
fn a_late_read_may_precede_a_batch_of_commands() {
    let mut history = crowd(40, 0);
    let mut read = history.records.last().unwrap().clone();
    (read.start_us, read.end_us) = (5_000, 15_000);
    read.reply = Reply::Listed(ListReply {
        purchases: Vec::new(),
        position: (1, 1, 1, 0).into(),
    });
    history.records.insert(40, read);
    check(&History::new(history.rules, history.records)).assert_clean();
}

/// Concurrent sales for one citizen, answered in another order than they were started, and then a list. The first sale is
/// granted. All start before 2,000 µs, and end after 10,000.
fn crowd(sales: u64, apart_ms: i64) -> History {
    let mut options = Options::new(1, 1);
    options.shards = 1;
    let mut history = generate(&options);
    let sample = history
        .records
        .iter()
        .find_map(|record| match &record.reply {
            Reply::Verdict(verdict) => Some(verdict.clone()),
            _ => None,
        });
    let verdict = sample.unwrap_or_else(|| {
        let options = Options::new(2, 50);
        let mut verdicts = generate(&options).records.into_iter();
        verdicts
            .find_map(|record| match record.reply {
                Reply::Verdict(verdict) => Some(verdict),
                _ => None,
            })
            .unwrap()
    });
    let template = history.records[0].clone();
    history.records.clear();
    for place in 0..sales {
        let start_us = 1_000 + place * 617 % 1_000;
        let mut record = template.clone();
        (record.citizen, record.client) = (1, place as u32);
        (record.start_us, record.end_us) = (start_us, 10_000 + start_us);
        let request = RequestId::from_bytes((u128::from(place) + 1).to_be_bytes());
        record.call = Call::Sell {
            request: request.unwrap(),
            quantity: 6,
        };
        let first = 1_u128.to_be_bytes();
        let first = RequestId::from_bytes(first).unwrap();
        let mut own = verdict.clone();
        own.denied = (place > 0).then_some(DenialReason::OverLimit);
        (own.remaining, own.limit, own.repeated) = (4, 10, false);
        own.decided_ms += place as i64 * apart_ms;
        own.purchases = vec![Shelf::sale(first, 6, false)];
        (own.position.shard, own.position.term) = (1, 1);
        (own.position.index, own.position.ordinal) = (2 + place / 100, (place % 100) as u32);
        record.reply = Reply::Verdict(own);
        history.records.push(record);
    }
    let mut list = template;
    (list.citizen, list.start_us, list.end_us) = (1, 20_000, 20_001);
    list.call = Call::List;
    let first = RequestId::from_bytes(1_u128.to_be_bytes()).unwrap();
    list.reply = Reply::Listed(ListReply {
        purchases: vec![Shelf::sale(first, 6, false)],
        position: (1, 1, 12, 0).into(),
    });
    history.records.push(list);
    History::new(history.rules, history.records)
}
