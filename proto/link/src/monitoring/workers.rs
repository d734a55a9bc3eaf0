//! Measures how long the worker threads of a process keep a task waiting that is ready to run.
//!
//! A task sleeps for a short time again and again. It wakes up late if work that does not yield holds the threads, or the one
//! among them that watches timers and sockets, or if the process gets no processor. A sale then waits as long.

use std::{
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use super::{Histogram, Page};
use crate::{env::Env, limits};

/// The upper bounds of the buckets, seconds. The alert `QuorateWorkersBlocked` names one of them.
const BOUNDS: &[f64] = &[0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0];

/// The times for which the workers were blocked.
#[derive(Debug)]
pub(super) struct WorkerWatch {
    ended: Histogram,
    /// When the task should wake up next, milliseconds of monotonic time; `u64::MAX` before it has run.
    due_ms: AtomicU64,
}

impl WorkerWatch {
    pub(super) fn new() -> Self {
        Self {
            ended: Histogram::new(BOUNDS),
            due_ms: AtomicU64::new(u64::MAX),
        }
    }

    /// Must run on the workers. Never returns.
    pub(super) async fn run(&self, env: &Env) {
        loop {
            let due = env.monotonic() + limits::WORKER_WATCH_INTERVAL;
            let due_ms = u64::try_from(due.as_millis()).unwrap_or(u64::MAX);
            self.due_ms.store(due_ms, Relaxed);
            env.sleep(limits::WORKER_WATCH_INTERVAL).await;
            if let Some(blocked) = self.blocked(env.monotonic()) {
                self.ended.observe(blocked);
            }
        }
    }

    /// `now` is by the monotonic clock.
    pub(super) fn add_to(&self, page: &mut Page, now: Duration) {
        page.histogram(
            "workers_blocked_seconds",
            "Times for which no worker thread ran a task that was due, from 10 ms on; counted when they end",
            self.ended.read(),
        );
        page.gauge(
            "workers_blocked_now_seconds",
            "How long that has lasted at this moment; 0 if the workers run",
            self.blocked(now).unwrap_or_default(),
        );
    }

    fn blocked(&self, now: Duration) -> Option<Duration> {
        let late = now.saturating_sub(Duration::from_millis(self.due_ms.load(Relaxed)));
        (late >= limits::WORKER_BLOCKED_MIN).then_some(late)
    }
}

#[cfg(test)]
mod tests {
    use std::{pin::pin, sync::Arc};

    use futures_util::FutureExt as _;

    use super::*;
    use crate::env::{BoxFuture, Clock};

    /// Time passes only when the test says so, and each poll ends one sleep.
    #[derive(Default)]
    struct Stepped(AtomicU64);

    impl Stepped {
        fn advance(&self, by: Duration) {
            self.0.fetch_add(by.as_millis() as u64, Relaxed);
        }
    }

    impl Clock for Stepped {
        fn unix_ms(&self) -> i64 {
            0
        }

        fn monotonic(&self) -> Duration {
            Duration::from_millis(self.0.load(Relaxed))
        }

        fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
            tokio::task::yield_now().boxed()
        }
    }

    #[test]
    fn a_block_shows_while_it_lasts_and_is_counted_when_it_ends() {
        let clock = Arc::new(Stepped::default());
        let env = Env {
            clock: clock.clone(),
            ..Env::system()
        };
        let watch = WorkerWatch::new();
        let mut task = pin!(watch.run(&env));
        assert_eq!(watch.blocked(env.monotonic()), None);
        for _ in 0..3 {
            assert_eq!(task.as_mut().now_or_never(), None);
            clock.advance(limits::WORKER_WATCH_INTERVAL);
        }
        assert_eq!(watch.ended.count(), 0);

        let block = Duration::from_secs(2);
        clock.advance(block);
        assert_eq!(watch.blocked(env.monotonic()), Some(block));
        assert_eq!(task.as_mut().now_or_never(), None);
        assert_eq!(watch.blocked(env.monotonic()), None);
        assert_eq!((watch.ended.count(), watch.ended.read().sum), (1, block));
    }
}
