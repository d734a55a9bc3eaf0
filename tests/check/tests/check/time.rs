//! Two violations that only one check finds: a shard's time that runs backwards between citizens, and log positions
//! that contradict the order seen by clients.

use std::collections::BTreeSet;

use quorate_check::{
    Check, check,
    history::{Call, History, ListReply, Position, Purchase, Record, Reply, Verdict, VoidReply},
    rules::{Rule, Rules, WindowKind},
};

use crate::support::*;

/// Expects this check to fail, and no other.
fn expect_only(expected: Check, history: &History) {
    let report = check(history);
    assert!(report.failed(expected), "{report}");
    assert!(
        report
            .violations
            .iter()
            .all(|found| found.check == expected),
        "{report}"
    );
}

/// The clock of a new leader is a minute behind. The order of each citizen's own calls is correct, so only the order
/// along the shard's log shows it.
#[test]
fn a_shards_time_that_runs_backwards_between_citizens() {
    for seed in 0..5 {
        let mut history = valid(seed, 1_500);
        check(&history).assert_clean();
        let late = history
            .records
            .iter()
            .filter(|record| is_fresh_grant(record));
        let late = late.map(|record| record.citizen).max().unwrap();
        for record in &mut history.records {
            if record.citizen == late {
                match &mut record.reply {
                    Reply::Verdict(verdict) => verdict.decided_ms -= 60_000,
                    Reply::Voided(reply) => reply.decided_ms -= 60_000,
                    _ => {}
                }
            }
        }
        expect_only(Check::LogOrder, &history);
        let found = check(&history).violations.swap_remove(0);
        assert_eq!((found.citizen, found.lines.len()), (None, 2), "{found}");
    }
}

/// Only the other citizens' decisions show the shard's time, and each of them loses an answer afterwards.
#[test]
fn a_lost_answer_does_not_excuse_the_decisions_before_it() {
    let mut history = valid(0, 1_500);
    let end_us = history.records.iter().map(|it| it.end_us).max().unwrap();
    let citizens: BTreeSet<_> = history.records.iter().map(|it| it.citizen).collect();
    let grants = history.records.iter().filter(|it| is_fresh_grant(it));
    let late = grants.map(|it| it.citizen).max().unwrap();
    for record in history.records.iter_mut().filter(|it| it.citizen == late) {
        if let Reply::Verdict(verdict) = &mut record.reply {
            verdict.decided_ms -= 60_000;
        }
    }
    history
        .records
        .extend(citizens.into_iter().map(|citizen| Record {
            client: u32::MAX - citizen as u32,
            start_us: end_us + 1,
            end_us: end_us + 2,
            citizen,
            call: Call::List,
            reply: lost(),
        }));
    let report = check(&history);
    assert!(
        report.to_string().contains("shard's time ran backwards"),
        "{report}"
    );
}

/// Request ids of the first sale, its void, and the second sale.
const FIRST: usize = 1;
const VOID: usize = 2;
const SECOND: usize = 3;

fn at(index: u64) -> Position {
    (1, 1, index, 0).into()
}

fn lost() -> Reply {
    Reply::Unknown {
        cause: "connection lost".to_owned(),
    }
}

/// A grant, `after_ms` milliseconds after the first.
fn granted(remaining: u32, after_ms: i64, purchases: Vec<Purchase>, position: Position) -> Verdict {
    Verdict {
        denied: None,
        remaining,
        limit: 10,
        window_ms: Some(WINDOW),
        decided_ms: DECIDED_MS + after_ms,
        purchases,
        repeated: after_ms > 0,
        position,
    }
}

/// Six units are sold and the sale is voided; four more are sold. The first answers to the void and to the second sale
/// are lost. The repeated answers say that the second sale was decided before the void: six and four of ten units were
/// taken. The known positions are those of the repetitions, in the order of their requests. The second sale is first
/// requested at `requested_us`; the void is answered at 500.
fn sold_before_the_void(requested_us: u64) -> History {
    let sell = |request, quantity| Call::Sell {
        request: request_id(request),
        quantity,
    };
    let void = Call::Void {
        request: request_id(VOID),
        sale: request_id(FIRST),
    };
    let first = granted(4, 0, vec![bought(FIRST, 6, false)], at(1));
    let both = vec![bought(FIRST, 6, false), bought(SECOND, 4, false)];
    let second = granted(0, 1, both, at(11));
    let voided = VoidReply {
        refused: None,
        quantity: 6,
        remaining: 6,
        decided_ms: DECIDED_MS + 2,
        repeated: true,
        position: at(10),
    };
    let listed = ListReply {
        purchases: vec![bought(FIRST, 6, true), bought(SECOND, 4, false)],
        position: at(11),
    };
    let calls = [
        (0, 100, sell(FIRST, 6), Reply::Verdict(first)),
        (200, 300, void, lost()),
        (400, 500, void, Reply::Voided(voided)),
        (requested_us, requested_us + 100, sell(SECOND, 4), lost()),
        (800, 900, sell(SECOND, 4), Reply::Verdict(second)),
        (1_000, 1_100, Call::List, Reply::Listed(listed)),
    ];
    let records = calls.into_iter().zip(0..);
    let records = records.map(|((start_us, end_us, call, reply), client)| Record {
        client,
        start_us,
        end_us,
        citizen: 7,
        call,
        reply,
    });
    let rule = Rule::new(10, WindowKind::CalendarWeek);
    History::new(Rules::one("Asia/Seoul", rule), records.collect())
}

/// The positions of the decisions are unknown, so the log allows any order. But the void was answered before the sale was
/// requested.
#[test]
fn repeated_answers_contradict_real_time() {
    expect_only(Check::Linearizable, &sold_before_the_void(600));
    // If the calls overlap, the sale may have been first.
    check(&sold_before_the_void(350)).assert_clean();
}
