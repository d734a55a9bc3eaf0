//! A leader that no majority answers falls quiet, so that followers which still hear it can elect another one.
//!
//! openraft can do this too, but it falls quiet as soon as the leader's lease ends. A node that has stalled for half a second would then
//! lose all its shards, and under overload each such election causes the next stall. Here a leader first tries to renew its lease.
//!
//! Safety does not depend on this: without a majority, a leader commits nothing and confirms no read.

use std::time::Duration;

use quorate_link::env::Env;
use tokio::sync::watch;

use crate::limits;

/// Shared by a replica and its network.
#[derive(Clone, Default)]
pub(crate) struct CheckQuorum(watch::Sender<Option<Unconfirmed>>);

/// A leader without a lease.
#[derive(Clone, Copy)]
struct Unconfirmed {
    term: u64,
    /// When it has noticed that, by the monotonic clock. So the time of its own stall does not count.
    since: Duration,
    is_quiet: bool,
}

impl CheckQuorum {
    /// `unconfirmed_term`: the replica's term, if it leads without a lease.
    pub(super) fn update(&self, unconfirmed_term: Option<u64>, now: Duration) {
        self.0.send_if_modified(|state| {
            let before = *state;
            *state = unconfirmed_term.map(|term| {
                let same_term = before.filter(|it| it.term == term);
                let since = same_term.map_or(now, |it| it.since);
                // It tries and is quiet in turn: the majority may return, and have no other leader.
                let phase = (now - since).as_millis() / limits::QUORUM_PROBE_TIME.as_millis();
                Unconfirmed {
                    term,
                    since,
                    is_quiet: phase % 2 == 1,
                }
            });
            is_quiet(before) != is_quiet(*state)
        });
    }

    /// Whether the leader must send no heartbeat.
    pub(super) fn is_quiet(&self) -> bool {
        is_quiet(*self.0.borrow())
    }

    /// Waits until the leader may begin to send entries or a snapshot. Streams that have begun end by themselves, because a leader
    /// without a lease makes no new entries.
    pub(super) async fn until_sending(&self, env: &Env) {
        let mut states = self.0.subscribe();
        let sends = states.wait_for(|it| !is_quiet(*it));
        // A replica that stops gets no further update.
        let _ = env.timeout(2 * limits::QUORUM_PROBE_TIME, sends).await;
    }
}

fn is_quiet(state: Option<Unconfirmed>) -> bool {
    state.is_some_and(|it| it.is_quiet)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unconfirmed_leader_tries_and_is_quiet_in_turn() {
        let check = CheckQuorum::default();
        let steps = [
            (Some(1), false),
            (Some(1), true),
            (Some(1), false),
            (Some(1), true),
            // A lease and a new term each begin the count anew.
            (None, false),
            (Some(1), false),
            (Some(2), false),
            (Some(2), true),
        ];
        for (phase, (term, is_quiet)) in (1..).zip(steps) {
            check.update(term, phase * limits::QUORUM_PROBE_TIME);
            assert_eq!(check.is_quiet(), is_quiet, "phase {phase}");
        }
    }
}
