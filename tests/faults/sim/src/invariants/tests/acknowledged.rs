//! Acknowledged entries are kept.

use super::*;

const INVARIANT: &[&str] = &["acknowledged entries are kept"];

/// Replica 1 acknowledges entry 5, entries up to `committed` are committed, and replica 1 restarts.
fn restart(committed: u64, restarted: ObservedReplica) -> Vec<Step> {
    let knows = ObservedReplica {
        committed: at(1, committed),
        ..replica(2)
    };
    vec![Sends(1, matched(5)), look(knows), look_again(restarted)]
}

fn holding(last_index: u64) -> ObservedReplica {
    ObservedReplica {
        last_index: Some(last_index),
        ..replica(1)
    }
}

#[test]
fn acknowledged_and_committed_entries_survive_a_restart() {
    let unread = ObservedReplica {
        term: 0,
        voted_for: 0,
        ..replica(1)
    };
    check([
        ("all of it is there", restart(5, holding(5)), &[]),
        ("more is there", restart(5, holding(6)), &[]),
        ("one entry is gone", restart(5, holding(4)), INVARIANT),
        ("all is gone", restart(5, replica(1)), INVARIANT),
        (
            "what is gone was not committed",
            restart(4, holding(4)),
            &[],
        ),
        (
            "a leader of a later term has replaced what was not committed",
            vec![
                Sends(1, matched(5)),
                look(ObservedReplica {
                    term: 2,
                    committed: at(2, 5),
                    ..replica(2)
                }),
                look_again(holding(4)),
            ],
            &[],
        ),
        ("the disk is not read yet", restart(5, unread), &[]),
        (
            "another replica has acknowledged nothing",
            vec![
                Sends(1, matched(5)),
                look(ObservedReplica {
                    committed: at(1, 5),
                    ..replica(2)
                }),
                look(replica(3)),
            ],
            &[],
        ),
    ]);
}
