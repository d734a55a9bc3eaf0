//! Outboxes.

use super::*;

/// A replica with its applied index, and the newest, last acknowledged and last deleted row of its outbox.
fn outbox(id: u64, applied: u64, rows: (u64, u64, u64)) -> ObservedReplica {
    let (newest, acknowledged, trimmed) = rows;
    ObservedReplica {
        applied: at(1, applied),
        outbox: OutboxBounds {
            newest,
            acknowledged,
            trimmed,
            ..OutboxBounds::default()
        },
        ..replica(id)
    }
}

fn with_outbox(id: u64, applied: u64, rows: (u64, u64, u64)) -> Step {
    look(outbox(id, applied, rows))
}

#[test]
fn rows_are_written_then_acknowledged_then_deleted() {
    const INVARIANT: &[&str] = &["outbox order"];
    let then = |next| vec![with_outbox(1, 5, (6, 4, 2)), with_outbox(1, 6, next)];
    check([
        ("nothing happens", then((6, 4, 2)), &[]),
        ("everything is deleted", then((6, 6, 6)), &[]),
        ("the newest falls", then((5, 4, 2)), INVARIANT),
        ("the acknowledged falls", then((6, 3, 2)), INVARIANT),
        ("the deleted falls", then((6, 4, 1)), INVARIANT),
        (
            "acknowledged before it is written",
            then((6, 7, 2)),
            INVARIANT,
        ),
        (
            "deleted before it is acknowledged",
            then((6, 4, 5)),
            INVARIANT,
        ),
    ]);
}

#[test]
fn replicas_have_equal_outboxes_at_equal_indexes() {
    const INVARIANT: &[&str] = &["equal outboxes at equal indexes"];
    let unapplied = ObservedReplica {
        applied: None,
        ..outbox(2, 5, (7, 4, 2))
    };
    let first = || with_outbox(1, 5, (6, 4, 2));
    check([
        (
            "the same on another node",
            vec![first(), with_outbox(2, 5, (6, 4, 2))],
            &[],
        ),
        (
            "another one on another node",
            vec![first(), with_outbox(2, 5, (6, 5, 2))],
            INVARIANT,
        ),
        (
            "another one on another node, at a later index",
            vec![first(), with_outbox(2, 6, (6, 5, 2))],
            &[],
        ),
        (
            "the same after a restart",
            vec![first(), look_again(outbox(1, 5, (6, 4, 2)))],
            &[],
        ),
        (
            "another one after a restart",
            vec![first(), look_again(outbox(1, 5, (7, 4, 2)))],
            INVARIANT,
        ),
        (
            "nothing is applied yet",
            vec![first(), look(unapplied)],
            &[],
        ),
    ]);
}
