//! Votes and leaders.

use super::*;

const INVARIANT: &[&str] = &["election safety"];

fn with_vote(id: u64, term: u64, voted_for: u64) -> ObservedReplica {
    ObservedReplica {
        term,
        voted_for,
        ..replica(id)
    }
}

#[test]
fn a_vote_never_decreases() {
    let then = |term, voted_for| {
        vec![
            look(with_vote(1, 3, 2)),
            look(with_vote(1, term, voted_for)),
        ]
    };
    // Replica 1 has synced and sent its vote, and restarts.
    let restarts = |looks: Vec<Step>| {
        let sent = vec![Holds(1, Row::Vote(3, 2)), Sends(1, voted(3, 2))];
        sent.into_iter().chain(looks).collect::<Vec<Step>>()
    };
    let again = |term, voted_for| look_again(with_vote(1, term, voted_for));
    check([
        ("it stays", then(3, 2), &[]),
        ("a later term", then(4, 1), &[]),
        ("a later candidate", then(3, 3), &[]),
        ("an earlier term", then(2, 3), INVARIANT),
        ("an earlier candidate", then(3, 1), INVARIANT),
        ("restart: it stays", restarts(vec![again(3, 2)]), &[]),
        ("restart: later", restarts(vec![again(4, 1)]), &[]),
        ("restart: it fell", restarts(vec![again(2, 2)]), INVARIANT),
        (
            "restart: the disk is read later",
            restarts(vec![again(0, 0), again(3, 2)]),
            &[],
        ),
        (
            "restart: the disk is read later, and it fell",
            restarts(vec![again(0, 0), again(3, 1)]),
            INVARIANT,
        ),
        (
            "another replica has sent nothing",
            restarts(vec![look(with_vote(2, 1, 1))]),
            &[],
        ),
    ]);
}

#[test]
fn a_vote_is_synced_before_it_is_sent() {
    let sends = |term, replica| vec![Holds(1, Row::Vote(3, 2)), Sends(1, voted(term, replica))];
    check([
        ("the synced one", sends(3, 2), &[]),
        ("an earlier one", sends(2, 3), &[]),
        ("a later term", sends(4, 1), INVARIANT),
        ("a later candidate", sends(3, 3), INVARIANT),
        ("none is synced", vec![Sends(1, voted(1, 1))], INVARIANT),
        ("none was given", vec![Sends(1, voted(0, 1))], &[]),
        (
            "the replica was deleted before its last message was sent",
            vec![Holds(1, Row::Deleted), Sends(1, voted(1, 1))],
            &[],
        ),
    ]);
}

#[test]
fn a_leader_id_is_used_in_one_run() {
    let leads = |id, term, voted_for| ObservedReplica {
        leads: true,
        ..with_vote(id, term, voted_for)
    };
    check([
        (
            "it continues",
            vec![look(leads(1, 3, 1)), look(leads(1, 3, 1))],
            &[],
        ),
        (
            "it is elected again after a restart",
            vec![look(leads(1, 3, 1)), look_again(leads(1, 4, 1))],
            &[],
        ),
        (
            "it continues after a restart",
            vec![look(leads(1, 3, 1)), look_again(leads(1, 3, 1))],
            INVARIANT,
        ),
        (
            "another leads in a later term",
            vec![look(leads(1, 3, 1)), look(leads(2, 4, 2))],
            &[],
        ),
        (
            "it has voted for another",
            vec![look(leads(1, 3, 2))],
            INVARIANT,
        ),
    ]);
}

#[test]
fn only_a_leader_sends_entries() {
    let sends = |vote| vec![Holds(1, Row::Vote(3, 2)), Sends(1, append(vote, None))];
    check([
        ("it leads", sends(vote(3, 1, true)), &[]),
        ("it was not elected", sends(vote(3, 1, false)), INVARIANT),
        ("another leads", sends(vote(3, 2, true)), INVARIANT),
    ]);
    let snapshot = |synced, vote| vec![Holds(1, synced), SendsSnapshot(1, vote)];
    check([
        (
            "a snapshot from the leader",
            snapshot(Row::Vote(3, 1), vote(3, 1, true)),
            &[],
        ),
        (
            "a snapshot without an election",
            snapshot(Row::Vote(3, 1), vote(3, 1, false)),
            INVARIANT,
        ),
        (
            "a snapshot before the vote is synced",
            snapshot(Row::Vote(2, 1), vote(3, 1, true)),
            INVARIANT,
        ),
    ]);
}

#[test]
fn elections_are_counted() {
    let invariants = Invariants::new(Arc::new(FakeDisks::default()));
    for (id, term) in [(1, 1), (1, 1), (2, 2), (1, 3)] {
        let seen = ObservedReplica {
            leads: true,
            ..with_vote(id, term, id)
        };
        invariants.replica(run(id, 1), &seen, &[]);
    }
    assert_eq!(invariants.elections(), 2);
}
