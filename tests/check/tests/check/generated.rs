//! Generated histories pass every check, with every kind of rule.

use std::collections::BTreeSet;

use jiff::civil::date;
use quorate_check::{
    check,
    generate::{Options, generate},
    history::{
        Call,
        program::{BirthYearLimit, Limit, Most, Period, Rule},
    },
};

/// An hour between calls, so that windows end all the time.
const SLOW_CLOCK_US: u64 = 3_600_000_000;

/// Every kind of window, limits by year of birth, single visits, a change in the middle of a week, a pause.
fn kinds() -> [Vec<Rule>; 7] {
    let young = BirthYearLimit {
        first: Some(2002),
        last: None,
        limit: 15,
    };
    let week = |from_ms| Rule::single(from_ms, 10, Period::WEEK);
    let mut single_visit = week(0);
    single_visit
        .allow
        .push(Limit::new(Most::Sales(1), Period::WEEK));
    let [thursday, friday, saturday] = [0, 1, 2].map(|days| 1_583_938_800_000 + days * 86_400_000);
    let pause = Rule {
        allow: Vec::new(),
        ..week(friday)
    };
    [
        vec![week(0)],
        vec![Rule {
            birth_year_limits: vec![young],
            ..week(0)
        }],
        vec![single_visit],
        vec![Rule::single(0, 10, Period::RollingDays(1))],
        vec![Rule::single(0, 10, Period::RollingDays(9))],
        vec![Rule::single(
            0,
            12,
            Period::Dates(date(2020, 3, 9), date(2020, 3, 12)),
        )],
        vec![
            week(0),
            Rule::single(thursday, 4, Period::RollingDays(3)),
            pause,
            week(saturday),
        ],
    ]
}

#[test]
fn generated_histories_are_valid_with_every_rule_and_in_any_order_of_their_lines() {
    for (kind, rules) in kinds().into_iter().enumerate() {
        for seed in 0..12 {
            for clock_us in [125, SLOW_CLOCK_US / 60, SLOW_CLOCK_US] {
                let mut history = generate(&Options {
                    seed,
                    calls: 1_200,
                    rules: rules.clone(),
                    clock_us,
                });
                history.records.rotate_left(100 * seed as usize);
                let report = check(&history);
                let counts = [report.grants, report.denials, report.unknown, report.slips];
                let is_varied = counts.iter().all(|count| *count > 10)
                    && (report.voids > 3 || clock_us == SLOW_CLOCK_US);
                assert!(
                    report.passed() && is_varied,
                    "kind {kind}, seed {seed}, clock {clock_us}: {report}"
                );
                assert_eq!(report.calls, history.records.len());
            }
        }
    }
}

#[test]
fn windows_can_be_taken_from_the_answers() {
    let mut history = generate(&Options {
        clock_us: SLOW_CLOCK_US,
        ..Options::new(5, 1_200)
    });
    history.program.time_zone = None;
    history.program.rules = vec![Rule::single(0, 10, Period::AsAnswered)];
    check(&history).assert_clean();
    let verdicts =
        crate::support::answers(&mut history).filter(|answer| answer.decision.window.is_some());
    let last = verdicts.last().unwrap();
    last.decision.window.as_mut().unwrap().span_ms = Some((0, 1));
    assert!(
        !check(&history).passed(),
        "a window must have the time of its verdict"
    );
}

/// A slip after an online sale with the same id is an operation of its own, and replaces a sale that was not recorded.
#[test]
fn attempts_of_a_request_are_one_operation() {
    let mut history = generate(&Options::new(3, 1_200));
    let is_slip = |call: &Call| matches!(call, Call::Slip { .. });
    let calls = history.records.iter().map(|record| &record.call);
    let reads = calls
        .clone()
        .filter(|call| call.request().is_none())
        .count();
    let requests: BTreeSet<_> = calls
        .filter_map(|call| Some((call.request()?, is_slip(call))))
        .collect();
    let listed =
        crate::support::answers(&mut history).flat_map(|answer| &answer.decision.purchases);
    let replaced = listed.filter(|sale| sale.paper && requests.contains(&(sale.request, false)));
    let replaced: BTreeSet<_> = replaced.map(|sale| sale.request).collect();
    let report = check(&history);
    assert_eq!(report.operations, reads + requests.len() - replaced.len());
    assert!(report.operations < report.calls, "{report}");
}

#[test]
fn the_report_is_the_same_on_any_number_of_threads() {
    let mut history = generate(&Options::new(11, 30_000));
    history.records.truncate(29_000);
    let [one, five] = [1, 5].map(|threads| {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build();
        pool.unwrap().install(|| check(&history))
    });
    assert!(one == five && !one.passed(), "{one}\n{five}");
}
