//! The processor time that pages and lists may take in a process that also serves terminals.
//!
//! Answers are made one after the other, and each is followed by a pause in proportion to the time that it took. Networks take turns, so
//! one that sends many requests delays the others by two answers at most.

use std::{net::IpAddr, time::Duration};

use quorate_link::{Env, shares::Network};

use crate::{fair_lock::FairLock, limits};

/// Limits the share of processor time that pages and lists take.
pub struct TimeShare {
    /// When the last answer would have ended at the permitted pace. Monotonic time.
    due: FairLock<Duration>,
    env: Env,
}

impl TimeShare {
    /// One for each listener.
    pub fn new(env: Env) -> TimeShare {
        TimeShare {
            due: FairLock::default(),
            env,
        }
    }

    /// Makes the answer for a client when it is its turn.
    pub async fn run<T>(&self, client: IpAddr, answer: impl FnOnce() -> T) -> T {
        let mut due = self.due.lock(Network::of(client)).await;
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
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::sync::{self, Arc};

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
    async fn the_addresses_of_a_network_take_turns_as_one() {
        let (clock, share) = stepped();
        let flood = (1..=20).map(|host| IpAddr::from([192, 0, 2, host]));
        // Several, because one in a thousand networks shares its line with the flood.
        let others = [1, 2, 3, 4, 5, 6].map(|network| IpAddr::from([10, network, 0, 1]));
        let answered = sync::Mutex::new(Vec::new());
        let requests = flood.chain(others).map(|client| {
            let (clock, answered) = (&clock, &answered);
            share.run(client, move || {
                clock.pass(ANSWER_TIME);
                answered.lock().unwrap().push(client);
            })
        });
        join_all(requests).await;
        let first_half = &answered.lock().unwrap()[..10];
        assert!(others.iter().any(|other| first_half.contains(other)));
    }

    #[tokio::test]
    async fn a_flood_of_requests_gets_a_part_of_a_core() {
        let (clock, share) = stepped();
        let client = IpAddr::from([192, 0, 2, 1]);
        let requests = (0..20).map(|_| share.run(client, || clock.pass(ANSWER_TIME)));
        join_all(requests).await;
        assert!(clock.monotonic() > 18 * ANSWER_TIME * limits::PAGES_CORE_PART);
    }
}
