//! Terminals that are logged in, where a site may have only so many at the same time.

use quorate_proto::outcome::SessionOutcome;

use crate::common::*;

fn forget(at_site: u64) -> CommandBody {
    CommandBody::ForgetSessions {
        site_code: site_code(at_site),
    }
}

const COUNTED: Outcome = Outcome::Session(SessionOutcome::Counted);

fn full(terminal: usize, ends_in_ms: u32) -> Outcome {
    Outcome::Session(SessionOutcome::Full {
        device_id: till(terminal),
        ends_in_ms,
    })
}

#[test]
fn a_site_has_only_so_many_terminals_logged_in() {
    let mut shard = Shard::new(2, 2);
    // Also within one log entry. Another site has places of its own.
    let logins = vec![
        log_in(1, 1, 2),
        log_in(1, 2, 2),
        log_in(1, 3, 2),
        log_in(2, 3, 2),
    ];
    let outcomes = shard.batch(logins);
    assert_eq!(outcomes, [COUNTED, COUNTED, full(1, LIFETIME_MS), COUNTED]);
    // A refusal writes nothing about the site.
    let before = shard.rows[&keys::sessions(&site_key(1))].clone();
    shard.now_ms += 1000;
    assert_eq!(shard.apply(log_in(1, 4, 2)), full(1, LIFETIME_MS - 1000));
    assert_eq!(shard.rows[&keys::sessions(&site_key(1))], before);
}

#[test]
fn a_terminal_that_logs_in_again_counts_once() {
    let mut shard = Shard::new(2, 2);
    for _ in 0..3 {
        assert_eq!(shard.apply(log_in(1, 1, 2)), COUNTED);
    }
    assert_eq!(shard.apply(log_in(1, 2, 2)), COUNTED);
    // The first one has renewed its session since, so the other ends first.
    shard.now_ms += 1000;
    assert_eq!(shard.apply(log_in(1, 1, 2)), COUNTED);
    assert_eq!(shard.apply(log_in(1, 3, 2)), full(2, LIFETIME_MS - 1000));
}

#[test]
fn the_place_of_a_terminal_that_was_replaced_becomes_free() {
    let mut shard = Shard::new(2, 2);
    assert_eq!(shard.apply(log_in(1, 1, 1)), COUNTED);
    shard.now_ms += i64::from(LIFETIME_MS) - 1;
    assert_eq!(shard.apply(log_in(1, 2, 1)), full(1, 1));
    shard.now_ms += 1;
    assert_eq!(shard.apply(log_in(1, 2, 1)), COUNTED);
    assert_eq!(shard.apply(log_in(1, 1, 1)), full(2, LIFETIME_MS));
    // A clock that was set back does not extend it.
    shard.now_ms -= 1_000_000;
    assert_eq!(shard.apply(log_in(1, 1, 1)), full(2, LIFETIME_MS));
}

#[test]
fn an_operator_frees_the_places_of_one_site() {
    let mut shard = Shard::new(2, 2);
    let forgotten = |count| Outcome::Session(SessionOutcome::Forgotten(count));
    shard.batch(vec![log_in(1, 1, 2), log_in(1, 2, 2), log_in(2, 1, 1)]);
    assert_eq!(shard.apply(forget(1)), forgotten(2));
    assert_eq!(shard.apply(forget(1)), forgotten(0));
    assert_eq!(shard.apply(log_in(1, 3, 1)), COUNTED);
    assert_eq!(shard.apply(log_in(2, 2, 1)), full(1, LIFETIME_MS));
}

#[test]
fn the_first_terminals_keep_their_places_under_a_lower_limit() {
    let mut shard = Shard::new(2, 2);
    for terminal in 1..=3 {
        assert_eq!(shard.apply(log_in(1, terminal, 3)), COUNTED);
    }
    assert_eq!(shard.apply(log_in(1, 3, 2)), full(1, LIFETIME_MS));
    assert_eq!(shard.apply(log_in(1, 2, 2)), COUNTED);
    assert_eq!(shard.apply(log_in(1, 1, 1)), COUNTED);
}

#[test]
fn sessions_are_counted_in_the_shard_of_the_site() {
    let mut shard = Shard::not_owning(site_key(1).position());
    for command in [log_in(1, 1, 1), forget(1)] {
        shard.assert_error(command, CommandErrorKind::WrongShard);
    }
}
