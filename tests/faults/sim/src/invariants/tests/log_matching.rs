//! Log matching.

use super::*;

const INVARIANT: &[&str] = &["log matching"];

/// Entries from index 1 on, each with its term and digest.
fn log(entries: &[(u64, u64)]) -> Vec<ObservedEntry> {
    let entries = (1..).zip(entries);
    let entries = entries.map(|(index, (term, digest))| ObservedEntry {
        position: at(*term, index).unwrap(),
        digest: *digest,
        time_ms: None,
    });
    entries.collect()
}

/// Observes a log with this commit index.
fn read(id: u64, committed: u64, entries: &[(u64, u64)]) -> Step {
    let seen = ObservedReplica {
        committed: at(1, committed),
        ..replica(id)
    };
    Look(run(id, 1), seen, log(entries))
}

#[test]
fn entries_with_the_same_index_and_leader_are_equal() {
    check([
        (
            "the same",
            vec![read(1, 1, &[(1, 1), (1, 2)]), read(2, 1, &[(1, 1), (1, 2)])],
            &[],
        ),
        (
            "the content differs",
            vec![read(1, 1, &[(1, 1), (1, 2)]), read(2, 1, &[(1, 1), (1, 3)])],
            INVARIANT,
        ),
        (
            "the content and the leader differ",
            vec![read(1, 1, &[(1, 1), (1, 2)]), read(2, 1, &[(1, 1), (2, 3)])],
            &[],
        ),
        (
            "the previous entry differs",
            vec![
                read(1, 1, &[(1, 1), (1, 2), (3, 3)]),
                read(2, 1, &[(1, 1), (2, 2), (3, 3)]),
            ],
            INVARIANT,
        ),
        (
            "the previous entry is of a later leader",
            vec![read(1, 1, &[(1, 1), (3, 2), (2, 3)])],
            INVARIANT,
        ),
    ]);
}

#[test]
fn replaced_entries_are_checked_again() {
    let tail = |second: (u64, u64), term: u64| {
        let rest = (3..40).map(|digest| (term, digest));
        let entries = [(1, 1), second].into_iter().chain(rest);
        entries.collect::<Vec<(u64, u64)>>()
    };
    let (old, new) = (tail((1, 2), 1), tail((2, 2), 2));
    let wrong = tail((2, 9), 2);
    check([
        (
            "correctly replaced",
            vec![read(1, 1, &old), read(2, 1, &new), read(1, 1, &new)],
            &[],
        ),
        (
            "the first of many differs",
            vec![read(1, 1, &old), read(2, 1, &new), read(1, 1, &wrong)],
            INVARIANT,
        ),
    ]);
}

#[test]
fn committed_entries_are_read_once() {
    let invariants = Invariants::new(Arc::new(FakeDisks::default()));
    let entries: Vec<(u64, u64)> = (1..=40).map(|digest| (1, digest)).collect();
    let wanted = |committed: u64, read: usize| {
        let seen = ObservedReplica {
            committed: at(1, committed),
            ..replica(1)
        };
        invariants.replica(run(1, 1), &seen, &log(&entries[..read]));
        invariants.entries_wanted(run(1, 1), SHARD)
    };
    assert_eq!(
        wanted(3, 20),
        3,
        "entry 3 is the last that cannot be replaced"
    );
    assert_eq!(wanted(18, 20), 18);
    assert_eq!(wanted(40, 20), 20, "entry 20 is the last that was read");
    assert_eq!(wanted(2, 20), 20, "it never decreases");
}
