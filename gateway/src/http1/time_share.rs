//! The processor time that pages and lists may take in a process that also serves terminals.
//!
//! Answers are made one after the other, and each is followed by a pause in proportion to the time that it took. Networks take turns, so
//! one that sends many requests delays the others by one answer each.

use std::{
    hash::{BuildHasher as _, RandomState},
    net::IpAddr,
    time::Duration,
};

use quorate_link::{Env, shares::Network};
use tokio::sync::Mutex;

use crate::limits;

/// Networks are spread over so many lines.
const LINES: usize = 1024;

/// See the module's documentation. Its locks are granted in the order in which they were requested.
pub(crate) struct TimeShare {
    /// Only the first request of a line waits for `due`.
    lines: Vec<Mutex<()>>,
    hasher: RandomState,
    /// When the last answer would have ended at the permitted pace. Monotonic time.
    due: Mutex<Duration>,
    env: Env,
}

impl TimeShare {
    pub(crate) fn new(env: Env) -> TimeShare {
        TimeShare {
            lines: (0..LINES).map(|_| Mutex::default()).collect(),
            hasher: RandomState::new(),
            due: Mutex::default(),
            env,
        }
    }

    /// Makes the answer for a client when it is its turn.
    pub(crate) async fn run<T>(&self, client: IpAddr, answer: impl FnOnce() -> T) -> T {
        let _first_in_line = self.lines[self.line_of(client)].lock().await;
        let mut due = self.due.lock().await;
        let wait = due.saturating_sub(self.env.monotonic() + limits::PAGES_AHEAD_MAX);
        if !wait.is_zero() {
            self.env.sleep(wait).await;
        }
        let started = self.env.monotonic();
        let answer = answer();
        let took = (self.env.monotonic() - started).min(limits::PAGE_TIME_MAX)
            + limits::PAGE_TRANSFER_TIME;
        *due = started.max(*due) + took * limits::PAGES_CORE_PART;
        answer
    }

    fn line_of(&self, client: IpAddr) -> usize {
        (self.hasher.hash_one(Network::of(client)) % LINES as u64) as usize
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::{
        cell::RefCell,
        iter,
        sync::{self, Arc},
    };

    use futures_util::{FutureExt as _, future::join_all};
    use quorate_link::{BoxFuture, Clock};

    use super::*;

    const ANSWER_TIME: Duration = Duration::from_millis(100);

    /// Time passes only while somebody sleeps or works.
    #[derive(Default)]
    struct Stepped(sync::Mutex<Duration>);

    impl Stepped {
        fn pass(&self, time: Duration) {
            *self.0.lock().unwrap() += time;
        }
    }

    impl Clock for Stepped {
        fn unix_ms(&self) -> i64 {
            0
        }

        fn monotonic(&self) -> Duration {
            *self.0.lock().unwrap()
        }

        fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
            self.pass(time);
            tokio::task::yield_now().boxed()
        }
    }

    fn stepped() -> (Arc<Stepped>, TimeShare) {
        let clock = Arc::new(Stepped::default());
        let share = TimeShare::new(Env {
            clock: clock.clone(),
            ..Env::system()
        });
        (clock, share)
    }

    #[tokio::test]
    async fn no_pause_follows_a_stop_of_the_process() {
        let (clock, share) = stepped();
        let (client, stop) = (IpAddr::from([192, 0, 2, 1]), Duration::from_secs(10));
        share.run(client, || clock.pass(stop)).await;
        assert_eq!(share.run(client, || clock.monotonic()).await, stop);
    }

    #[tokio::test]
    async fn a_flood_of_requests_gets_a_part_of_a_core_and_others_get_their_turn() {
        let (clock, share) = stepped();
        let flood = IpAddr::from([192, 0, 2, 1]);
        let mut others = (0..=255).map(|network| IpAddr::from([10, 0, network, 1]));
        let other = others.find(|other| share.line_of(*other) != share.line_of(flood));
        let answered = RefCell::new(Vec::new());
        let requests = iter::repeat_n(flood, 20).chain(other).map(|client| {
            let (clock, answered) = (&clock, &answered);
            share.run(client, move || {
                clock.pass(ANSWER_TIME);
                answered.borrow_mut().push(client);
            })
        });
        join_all(requests).await;
        assert!(clock.monotonic() > 19 * ANSWER_TIME * limits::PAGES_CORE_PART);
        assert_eq!(answered.borrow().get(2).copied(), other);
    }
}
