//! A shard whose clock was moved into the future, and what an operator can repair.

use quorate_proto::outcome::ClockOutcome;

use crate::common::*;

#[test]
fn an_operator_sets_the_clock_back_to_the_leaders_time() {
    let mut shard = Shard::new(2, 2);
    shard.now_ms = NINE_MS + 8 * DAY_MS;
    shard.sell(1, 7, 1);
    // The leader's clock is right again, but the shard's time stands still.
    shard.now_ms = NINE_MS;
    assert_eq!(shard.sell(2, 8, 2).decided_at_ms, NINE_MS + 8 * DAY_MS);

    let outcome = shard.apply(set_back("operator", "bad time server"));
    let expected = ClockOutcome {
        before_ms: NINE_MS + 8 * DAY_MS,
        now_ms: NINE_MS,
    };
    assert_eq!(outcome, Outcome::Clock(expected));
    assert_eq!(shard.sell(3, 9, 2).decided_at_ms, NINE_MS);
    let facts = shard.facts();
    assert_eq!(facts.clock_ms, NINE_MS);
    assert_eq!(facts.clock_corrections.len(), 1);
    assert_eq!(facts.clock_corrections[0].reason, "bad time server");
    assert_eq!(facts.clock_corrections[0].before_ms, expected.before_ms);
}

#[test]
fn a_clock_that_is_not_ahead_is_not_changed() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 1);
    shard.now_ms = NINE_MS + DAY_MS;
    let same = ClockOutcome {
        before_ms: NINE_MS + DAY_MS,
        now_ms: NINE_MS + DAY_MS,
    };
    assert_eq!(
        shard.apply(set_back("operator", "no need")),
        Outcome::Clock(same)
    );
    assert_eq!(shard.facts().clock_corrections, []);
}

/// A jump beyond the retention time makes requests look new. Once the clock is set back, they are known again.
#[test]
fn a_wrong_clock_erases_nothing_that_is_still_needed() {
    also_by(ClusterVersion::SIXTH, || {
        let mut shard = Shard::new(2, 2);
        let first = shard.sell(1, 7, 2);
        shard.now_ms = NINE_MS + limits::RETENTION_MS + DAY_MS;
        // Writing the record is what deletes old sales.
        shard.sell(2, 7, 1);
        shard.now_ms = NINE_MS + 1;
        shard.apply(set_back("operator", "typing error"));
        let again = recorded(shard.apply(sale(1, 7, 2, 1)));
        assert!(again.repeated);
        assert_eq!(again.verdict, first);
        // Cluster version 6 decides in the later week.
        assert_eq!(
            shard.check(7, 1).denied,
            is_latest().then_some(DenialReason::OverLimit)
        );
        assert_eq!(shard.facts().totals.grants_retired, 0);
        assert_eq!(shard.sell(3, 7, 2).denied, Some(DenialReason::OverLimit));
    });
}

/// Entries from the future stay first in line: a record that is out of order could not be read any more.
#[test]
fn records_stay_in_order() {
    also_by(ClusterVersion::SIXTH, || {
        let mut shard = Shard::new(2, 2);
        shard.now_ms = NINE_MS + 8 * DAY_MS;
        assert_eq!(shard.sell(1, 7, 2).denied, None);
        shard.now_ms += 60_000;
        assert_eq!(shard.sell(2, 7, 1).denied, Some(DenialReason::OverLimit));
        shard.now_ms = NINE_MS;
        shard.apply(set_back("operator", "typing error"));
        for id in 3..6 {
            let denied = shard.sell(id, 7, 1);
            assert_eq!(denied.denied, Some(DenialReason::OverLimit));
            let last_ms = NINE_MS + if is_latest() { 1 } else { 8 * DAY_MS + 60_000 };
            assert_eq!(denied.decided_at_ms, last_ms);
        }
    });
}
