//! When a shard proposes its next entry, and which queries that entry confirms.
//!
//! Normally nothing waits, so a node turns all its idle time into small entries and reads. While a gateway is behind, that time is
//! needed for sales, and the shard is *paced*: it has one entry in flight, and proposes one per [`limits::PACED_ENTRY_INTERVAL`]. Queries
//! then wait for the next entry, which saves the messages that would confirm the leadership.
//!
//! Invariant: an entry confirms only queries that arrived before it got its slot, and so before it entered the log. Every write that
//! had been acknowledged by then is earlier in the log, and is applied when this entry is.

use std::time::Duration;

use quorate_link::env::Env;
use tokio::sync::watch;

use crate::limits;

/// Shared by the queues, the proposer and the reader of one replica.
#[derive(Clone)]
pub(super) struct Pace {
    state: watch::Sender<State>,
    env: Env,
}

/// Counts the entries of one proposer, from 1. It is not a log index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EntryNumber(u64);

/// An entry in flight, until this is dropped.
pub(super) struct Slot {
    state: watch::Sender<State>,
    number: EntryNumber,
    is_applied: bool,
}

/// All times are monotonic.
#[derive(Default)]
struct State {
    paced_until: Duration,
    /// When a paced shard may propose its next entry.
    due_at: Duration,
    in_flight: usize,
    /// The latest entry that has a command. It may still wait for its slot.
    awaited: EntryNumber,
    /// The latest entry that has got its slot.
    begun: EntryNumber,
    /// The latest entry that was applied, refused or lost.
    ended: EntryNumber,
    applied: EntryNumber,
}

impl Pace {
    pub(super) fn new(env: Env) -> Self {
        Self {
            state: watch::Sender::default(),
            env,
        }
    }

    /// Notes a request that a gateway has sent while it was behind.
    pub(super) fn note_backlog(&self, now: Duration) {
        self.state.send_if_modified(|it| {
            it.paced_until = now + limits::PACED_TIME;
            // Nobody waits for this.
            false
        });
    }

    /// The first entry that can confirm a query which arrives now.
    pub(super) fn next_entry(&self) -> EntryNumber {
        EntryNumber(self.state.borrow().begun.0 + 1)
    }

    /// Waits until the proposer may make its next entry. After one that `was_full`, a pause would only lower the rate.
    pub(super) async fn slot(&self, was_full: bool) -> Slot {
        let number = self.next_entry();
        self.state.send_modify(|it| it.awaited = number);
        let pause = self.pause().filter(|_| !was_full);
        if let Some(pause) = pause.filter(|it| !it.is_zero()) {
            self.env.sleep(pause).await;
        }
        let in_flight_max = if pause.is_some() {
            1
        } else {
            limits::BATCHES_IN_FLIGHT_MAX
        };
        self.until(|it| it.in_flight < in_flight_max).await;
        // The rest of a gateway's frame is still being queued.
        tokio::task::yield_now().await;
        self.state.send_modify(|it| {
            it.begun = number;
            it.in_flight += 1;
            it.due_at = self.env.monotonic() + limits::PACED_ENTRY_INTERVAL;
        });
        Slot {
            state: self.state.clone(),
            number,
            is_applied: false,
        }
    }

    /// Waits for `entry` if the shard is paced, and has a command for it in time. Returns the latest applied entry, unless that is an
    /// earlier one.
    pub(super) async fn confirmation(&self, entry: EntryNumber) -> Option<EntryNumber> {
        let (pause, env) = (self.pause()?, &self.env);
        if self.state.borrow().awaited < entry {
            let pause = Some(pause).filter(|it| !it.is_zero())?;
            env.timeout(pause, self.until(|it| it.awaited >= entry))
                .await
                .ok()?;
        }
        let ended = self.until(|it| it.ended >= entry);
        env.timeout(limits::CONFIRMING_ENTRY_WAIT_MAX, ended)
            .await
            .ok()?;
        Some(self.state.borrow().applied).filter(|it| *it >= entry)
    }

    /// The time until the next entry is due. `None`: the shard is not paced.
    fn pause(&self) -> Option<Duration> {
        let (state, now) = (self.state.borrow(), self.env.monotonic());
        (now < state.paced_until).then(|| state.due_at.saturating_sub(now))
    }

    async fn until(&self, condition: impl FnMut(&State) -> bool) {
        let mut states = self.state.subscribe();
        let _has_a_sender = states.wait_for(condition).await;
    }
}

impl Slot {
    /// `is_applied`: whether the state of this replica has the entry.
    pub(super) fn end(mut self, is_applied: bool) {
        self.is_applied = is_applied;
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.state.send_modify(|it| {
            it.in_flight -= 1;
            it.ended = it.ended.max(self.number);
            if self.is_applied {
                it.applied = it.applied.max(self.number);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    /// It stays paced, however slow the machine is.
    fn paced() -> Pace {
        let pace = Pace::new(Env::system());
        pace.note_backlog(Duration::MAX / 2);
        pace
    }

    #[tokio::test]
    async fn a_query_is_confirmed_only_by_a_later_entry_that_was_applied() {
        for is_applied in [true, false] {
            let pace = paced();
            let earlier = pace.slot(false).await;
            let entry = pace.next_entry();
            earlier.end(true);
            assert_eq!(pace.confirmation(entry).await, None);
            pace.slot(false).await.end(is_applied);
            assert_eq!(pace.confirmation(entry).await, is_applied.then_some(entry));
        }
    }

    #[tokio::test]
    async fn a_query_stops_waiting_for_an_entry_that_is_stuck() {
        let pace = paced();
        let entry = pace.next_entry();
        let _stuck = pace.slot(false).await;
        assert_eq!(pace.confirmation(entry).await, None);
    }

    #[tokio::test]
    async fn a_paced_shard_has_a_second_entry_in_flight_only_after_a_full_one() {
        for (pace, was_full, expected) in [
            (paced(), false, false),
            (paced(), true, true),
            (Pace::new(Env::system()), false, true),
        ] {
            let _first = pace.slot(false).await;
            let mut second = pace.slot(was_full).boxed();
            assert!((&mut second).now_or_never().is_none(), "it yields once");
            pace.env.sleep(2 * limits::PACED_ENTRY_INTERVAL).await;
            assert_eq!(
                (0..2).any(|_| (&mut second).now_or_never().is_some()),
                expected
            );
        }
    }
}
