//! A leader that no majority answers falls quiet, so that followers which still hear it can elect another one.
//!
//! A leader first keeps trying for a while. Otherwise a node that has stalled for half a second would lose all its shards, and under
//! overload each such election causes the next stall.
//!
//! Safety does not depend on this: without a majority, a leader commits nothing and confirms no read.

use std::time::Duration;

use quorate_link::env::Env;
use tokio::sync::watch;

use crate::limits;

/// Shared by a replica and its network.
#[derive(Clone, Default)]
pub(crate) struct CheckQuorum(watch::Sender<Option<Unconfirmed>>);

/// A leader that no majority has answered lately.
#[derive(Clone, Copy)]
struct Unconfirmed {
    term: u64,
    /// When it has noticed that, or has last begun to try or to be quiet, by the monotonic clock. So the time of its own stall does not count.
    since: Duration,
    is_quiet: bool,
}

impl CheckQuorum {
    /// `unconfirmed_term`: the replica's term, if it leads without a majority. `phase`: how long it tries, and is quiet.
    pub(super) fn update(&self, unconfirmed_term: Option<u64>, phase: Duration, now: Duration) {
        self.0.send_if_modified(|state| {
            let before = *state;
            *state = unconfirmed_term.map(|term| match before.filter(|it| it.term == term) {
                Some(same) if now < same.since + phase => same,
                // It tries and is quiet in turn: the majority may return, and have no other leader.
                ended => Unconfirmed {
                    term,
                    since: now,
                    is_quiet: ended.is_some_and(|it| !it.is_quiet),
                },
            });
            is_quiet(before) != is_quiet(*state)
        });
    }

    /// Whether the leader must send no heartbeat.
    pub(super) fn is_quiet(&self) -> bool {
        is_quiet(*self.0.borrow())
    }

    /// Waits until the leader may begin to send entries or a snapshot. Streams that have begun end by themselves, because a leader
    /// without a majority makes no new entries.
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
            // A majority and a new term each begin the count anew.
            (None, false),
            (Some(1), false),
            (Some(2), false),
            (Some(2), true),
        ];
        for (phase, (term, is_quiet)) in (1..).zip(steps) {
            let time = limits::QUORUM_PROBE_TIME;
            check.update(term, time, phase * time);
            assert_eq!(check.is_quiet(), is_quiet, "phase {phase}");
        }
    }
}
