//! Repeated requests: what is remembered, for how long, and how much of it.

use quorate_proto::{outcome::RecordOutcome, sale::Sale};

use crate::common::*;

#[test]
fn a_repeat_gets_the_first_answer_again() {
    let mut shard = Shard::new(3, 3);
    let granted = shard.sell(1, 7, 2);
    let denied = shard.sell(2, 7, 2);
    shard.sell(3, 7, 1);
    shard.now_ms += 3_600_000;
    let undone = shard.void(4, 7, 1);
    assert_eq!(undone.refused, None);
    shard.now_ms += 20 * DAY_MS;
    shard.sell(5, 7, 3);
    // The goods of the sale that was undone must not leave now.
    let undone_at_ms = Some(undone.decided_at_ms);
    for (id, first, undone_at_ms) in [(1, granted, undone_at_ms), (2, denied, None)] {
        let repeat = recorded(shard.apply(sale(id, 7, 2, 1)));
        let expected = RecordOutcome {
            verdict: first,
            repeated: true,
            undone_at_ms,
            settlement: None,
        };
        assert_eq!(repeat, expected);
    }
    let totals = shard.facts().totals;
    assert_eq!(totals.grants, 3);
    assert_eq!(totals.denials.get(DenialReason::OverLimit), 1);
}

/// Applies commands at one instant, and each of them again a day later: every answer must be repeated. Returns the
/// number of sales that each verdict listed.
fn apply_twice(bodies: Vec<CommandBody>) -> Vec<usize> {
    let mut shard = Shard::new(3, 3);
    let first = shard.batch(bodies.clone());
    shard.now_ms += DAY_MS;
    let mut listed = Vec::new();
    let sold = shard.sales(7);
    for (body, first) in bodies.into_iter().zip(first) {
        let repeated = match first {
            Outcome::Record(mut record) => {
                listed.push(record.verdict.sales.len());
                record.repeated = true;
                if let CommandBody::RecordSale(command) = &body {
                    let sale = sold.iter().find(|it| it.request_id == command.request_id);
                    record.undone_at_ms = sale.and_then(Sale::voided_at_ms);
                }
                Outcome::Record(record)
            }
            Outcome::Void(mut void) => {
                void.repeated = true;
                Outcome::Void(void)
            }
            other => other,
        };
        assert_eq!(shard.apply(body), repeated);
    }
    listed
}

#[test]
fn entries_of_one_millisecond_keep_their_order() {
    // A denial between two sales, and a void between two sales.
    let listed = apply_twice(vec![
        sale(1, 7, 2, 1),
        sale(2, 7, 2, 1),
        sale(3, 7, 1, 1),
        void(4, 7, 1, 1),
        sale(5, 7, 2, 1),
        sale(6, 7, 1, 1),
        void(7, 7, 3, 1),
    ]);
    assert_eq!(listed, [1, 1, 2, 2, 2]);
    // A denial between two voids.
    let listed = apply_twice(vec![
        sale(1, 7, 1, 1),
        sale(2, 7, 2, 1),
        void(3, 7, 1, 1),
        sale(4, 7, 2, 1),
        void(5, 7, 2, 1),
        sale(6, 7, 3, 1),
    ]);
    assert_eq!(listed, [1, 2, 1, 1]);
}

#[test]
fn a_request_id_with_other_content_is_a_conflict_and_writes_nothing() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 2);
    shard.sell(2, 7, 1);
    shard.void(3, 7, 1);
    let before = shard.rows.clone();
    let reused = [
        sale(1, 7, 1, 1),
        sale(1, 7, 2, 2),
        sale(2, 7, 2, 1),
        sale(2, 7, 1, 2),
        sale(3, 7, 2, 1),
        void(1, 7, 1, 1),
        void(2, 7, 1, 1),
        void(3, 7, 2, 1),
        void(3, 7, 1, 2),
    ];
    for body in reused {
        shard.assert_error(body, CommandErrorKind::RequestIdConflict);
    }
    assert_eq!(shard.rows, before);
}

#[test]
fn after_the_retention_time_a_request_is_new_and_old_sales_are_dropped() {
    use_version(ClusterVersion::FIRST);
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 2);
    shard.now_ms = NINE_MS + limits::RETENTION_MS - 1;
    assert!(recorded(shard.apply(sale(1, 7, 2, 1))).repeated);
    assert_eq!(shard.sales(7).len(), 1);

    shard.now_ms += 1;
    assert_eq!(shard.sales(7), []);
    assert_eq!(shard.check(7, 1).sales, []);
    let missing = shard.void(8, 7, 1);
    assert_eq!(missing.refused, Some(VoidRefusal::SaleNotFound));

    assert_eq!(shard.sell(1, 7, 1).denied, None);
    assert_eq!(shard.sales(7).len(), 1);
    assert_eq!(
        shard.facts().totals.grants_retired,
        0,
        "kept for as long again, in case the clock is wrong"
    );
    shard.now_ms += limits::RETENTION_MS;
    assert_eq!(shard.sell(2, 7, 1).denied, None);
    let totals = shard.facts().totals;
    assert_eq!((totals.grants_retired, totals.units_retired), (1, 2));
    let summary = shard.summary();
    assert_eq!((summary.records.grants, summary.records.units), (2, 2));
    assert_eq!(summary.totals.grants, 3);
}

#[test]
fn a_repeated_answer_still_lists_an_expired_sale() {
    use_version(ClusterVersion::FIRST);
    let mut shard = Shard::new(2, 2);
    shard.now_ms = MONDAY_MS;
    shard.sell(1, 7, 1);
    shard.now_ms = MONDAY_MS + 7 * DAY_MS - 1;
    let sunday = shard.sell(2, 7, 1);
    assert_eq!(sunday.sales.len(), 2);
    // Monday's sale has expired, Sunday's has not. Writing the record must not drop Monday's yet.
    shard.now_ms = MONDAY_MS + limits::RETENTION_MS + DAY_MS;
    shard.sell(3, 7, 1);
    assert_eq!(shard.sales(7).len(), 2);
    assert_eq!(shard.decide(sale(2, 7, 1, 1)), sunday);
    // The same when the record may drop Monday's sale, but not Sunday's.
    shard.now_ms = MONDAY_MS + limits::DELETION_MS + DAY_MS;
    shard.sell(4, 7, 1);
    assert_eq!(shard.facts().totals.grants_retired, 0);
    shard.now_ms += 7 * DAY_MS;
    shard.sell(5, 7, 1);
    assert_eq!(shard.facts().totals.grants_retired, 2);
}

#[test]
fn a_void_expires_by_its_own_time() {
    let mut shard = Shard::new(2, 2);
    shard.now_ms = MONDAY_MS;
    shard.sell(1, 7, 2);
    shard.now_ms = MONDAY_MS + DAY_MS - 1;
    let first = shard.void(2, 7, 1);
    // The sale has expired, the void has not; another sale rewrites the record in between.
    shard.now_ms = MONDAY_MS + limits::RETENTION_MS;
    shard.sell(3, 8, 1);
    shard.sell(4, 7, 1);
    let repeat = shard.void(2, 7, 1);
    assert!(repeat.repeated);
    assert_eq!(repeat.decided_at_ms, first.decided_at_ms);
    shard.now_ms += DAY_MS;
    assert_eq!(shard.void(2, 7, 1).refused, Some(VoidRefusal::SaleNotFound));
}

#[test]
fn denials_and_void_attempts_are_bounded() {
    let mut shard = Shard::new(2, 2);
    shard.sell(0, 7, 2);
    let count = limits::DENIALS_KEPT_MAX as u64 + 3;
    for id in 1..=count {
        shard.sell(id, 7, 1);
    }
    assert!(recorded(shard.apply(sale(4, 7, 1, 1))).repeated);
    assert!(!recorded(shard.apply(sale(3, 7, 1, 1))).repeated, "dropped");
    let denials = shard.facts().totals.denials;
    assert_eq!(denials.get(DenialReason::OverLimit), count + 1);

    for id in 100..100 + 2 * limits::VOID_ATTEMPTS_KEPT_MAX as u64 {
        let outcome = shard.void(id, 7, 0);
        assert_eq!(outcome.refused.is_none(), id == 100);
    }
    assert!(
        shard.void(100, 7, 0).repeated,
        "the successful attempt is kept"
    );
    let sales = shard.sales(7);
    assert_eq!(sales[0].void_attempts.len(), limits::VOID_ATTEMPTS_KEPT_MAX);
}
