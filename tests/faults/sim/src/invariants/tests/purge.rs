//! Purged and durable indexes.

use super::*;

const PURGED: &str = "only durable entries are purged";
const DURABLE: &str = "the durable index is durable";

/// Replica 1 with its purged index, the durable index that it reports, and the one on its disk.
fn case(purged: u64, reported: u64, durable: u64) -> Vec<Step> {
    let seen = ObservedReplica {
        applied: at(1, 9),
        durable: at(1, reported),
        purged: Some(purged),
        ..replica(1)
    };
    vec![Holds(1, Row::Applied(durable)), look(seen)]
}

#[test]
fn the_log_is_purged_up_to_the_durable_index() {
    let empty_disk = |purged: Option<u64>, durable| {
        let seen = ObservedReplica {
            applied: at(1, 9),
            durable,
            purged,
            ..replica(1)
        };
        vec![look(seen)]
    };
    check([
        ("all are equal", case(5, 5, 5), &[]),
        ("more is durable than reported", case(4, 5, 6), &[]),
        ("less is durable than reported", case(4, 5, 4), &[DURABLE]),
        ("more is purged than reported", case(6, 5, 6), &[PURGED]),
        (
            "more is purged and reported than durable",
            case(5, 5, 4),
            &[PURGED, DURABLE],
        ),
        ("an empty disk", empty_disk(None, None), &[]),
        (
            "an empty disk, reported as durable",
            empty_disk(None, at(1, 0)),
            &[DURABLE],
        ),
        (
            "an empty disk, purged log",
            empty_disk(Some(0), None),
            &[PURGED],
        ),
    ]);
}

#[test]
fn logs_are_short() {
    let length = |purged: u64, entries: u64| {
        let seen = ObservedReplica {
            applied: at(1, purged),
            durable: at(1, purged),
            purged: Some(purged),
            last_index: Some(purged + entries),
            ..replica(1)
        };
        vec![Holds(1, Row::Applied(purged)), look(seen)]
    };
    check([
        ("at the limit", length(5, LOG_ENTRIES_MAX), &[]),
        (
            "too long",
            length(5, LOG_ENTRIES_MAX + 1),
            &["logs are short"],
        ),
    ]);
}
