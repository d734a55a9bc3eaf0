//! The time of entries.

use super::*;

#[test]
fn entries_have_the_time_at_which_they_appear() {
    let entry = |index, time_ms| ObservedEntry {
        position: at(1, index).unwrap(),
        digest: 0,
        time_ms,
    };
    for (entries, now_ms, violations) in [
        (vec![entry(1, Some(100_000))], 101_000, 0),
        (vec![entry(1, None)], 101_000, 0),
        (vec![entry(1, Some(200_000))], 101_000, 1),
        (vec![entry(1, Some(100_000))], 201_000, 1),
        (vec![entry(1, Some(0)), entry(2, Some(0))], 201_000, 2),
    ] {
        let invariants = Invariants::new(Arc::new(FakeDisks::default()));
        invariants.entry_times(SHARD, &entries, now_ms);
        // Another replica has the same entries later.
        invariants.entry_times(SHARD, &entries, now_ms + 1_000_000);
        let found = invariants.violations();
        assert_eq!(found.len(), violations, "{found:#?}");
    }
}
