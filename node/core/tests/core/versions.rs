//! The version by which a shard decides.

use crate::common::*;

/// A new leader may not know yet that the version has risen.
#[test]
fn the_version_of_a_shard_never_falls() {
    use_version(ClusterVersion::FIRST);
    let mut shard = Shard::new(2, 2);
    for (of_entry, of_shard) in [(1, 1), (2, 2), (1, 2), (3, 3)] {
        shard.enter(ClusterVersion(of_entry));
        assert_eq!(shard.facts().version, ClusterVersion(of_shard));
    }
}

#[test]
fn a_person_whose_record_names_a_dropped_rule_buys_by_the_new_one() {
    let mut shard = Shard::new(2, 2);
    shard.sell(1, 7, 2);
    shard.now_ms += limits::ENDED_RULE_KEPT_MS + 14 * DAY_MS;
    let without_first = put_rules(&[rule("r2", MONDAY_MS + 7 * DAY_MS, 3, 3)], 3);
    assert_eq!(shard.apply(without_first), Outcome::Done);

    let verdict = shard.sell(2, 7, 3);
    assert_eq!((verdict.denied, verdict.limit), (None, 3));
    assert!(shard.sell(3, 7, 1).denied.is_some());
}
