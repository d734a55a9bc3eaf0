//! Applied states.

use super::*;

const INVARIANT: &[&str] = &["applied state"];

/// Replica 1 with its applied and its durable index.
fn applied(applied: u64, durable: u64) -> ObservedReplica {
    ObservedReplica {
        applied: at(1, applied),
        durable: at(1, durable),
        ..replica(1)
    }
}

#[test]
fn the_applied_index_never_decreases() {
    let after = |steps: Vec<Step>| {
        let disk = Holds(1, Row::Applied(9));
        std::iter::once(disk).chain(steps).collect::<Vec<Step>>()
    };
    check([
        (
            "it grows",
            after(vec![look(applied(5, 3)), look(applied(6, 3))]),
            &[],
        ),
        (
            "it falls",
            after(vec![look(applied(5, 3)), look(applied(4, 3))]),
            INVARIANT,
        ),
        (
            "a restart resets it to the durable index",
            after(vec![look(applied(5, 3)), look_again(applied(3, 3))]),
            &[],
        ),
        (
            "a restart resets it to less",
            after(vec![look(applied(5, 3)), look_again(applied(2, 2))]),
            INVARIANT,
        ),
        (
            "all of it is durable",
            after(vec![look(applied(5, 5))]),
            &[],
        ),
        (
            "more is durable than there is",
            after(vec![look(applied(5, 6))]),
            INVARIANT,
        ),
        (
            "another replica on a new disk starts empty",
            after(vec![
                look(applied(5, 5)),
                Look(
                    NodeRun {
                        disk: 2,
                        ..run(1, 2)
                    },
                    replica(4),
                    Vec::new(),
                ),
            ]),
            &[],
        ),
    ]);
}

#[test]
fn replicas_have_equal_states_at_equal_indexes() {
    const INVARIANT: &[&str] = &["equal states at equal indexes"];
    check([
        (
            "the same",
            vec![Digested(1, 16, 7), Digested(2, 16, 7)],
            &[],
        ),
        (
            "another state on another node",
            vec![Digested(1, 16, 7), Digested(2, 16, 8)],
            INVARIANT,
        ),
        (
            "another state on the same node",
            vec![Digested(1, 16, 7), Digested(1, 16, 8)],
            INVARIANT,
        ),
        (
            "another state at another index",
            vec![Digested(1, 16, 7), Digested(2, 17, 8)],
            &[],
        ),
    ]);
}
