//! A clock that jumps from timer to timer while it runs some futures.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll, Wake, Waker},
    time::Duration,
};

use futures_util::{FutureExt as _, Stream, StreamExt as _};
use quorate_link::env::{BoxFuture, Clock};
use tokio::sync::oneshot;

#[derive(Default)]
pub(in crate::admission) struct VirtualClock {
    timers: Mutex<Timers>,
    is_woken: AtomicBool,
}

#[derive(Default)]
struct Timers {
    now: Duration,
    due: BTreeMap<Duration, Vec<oneshot::Sender<()>>>,
}

impl VirtualClock {
    /// Runs the futures until the time is `end`.
    pub(in crate::admission) fn run_until(
        self: &Arc<Self>,
        end: Duration,
        futures: &mut (impl Stream + Unpin),
    ) {
        let waker = Waker::from(self.clone());
        let mut cx = Context::from_waker(&waker);
        loop {
            while let Poll::Ready(Some(_)) = futures.poll_next_unpin(&mut cx) {}
            if self.is_woken.swap(false, Relaxed) {
                continue;
            }
            let timers = &mut *self.timers.lock().expect("no test has panicked");
            let Some(next) = timers.due.first_entry().filter(|it| *it.key() <= end) else {
                timers.now = end;
                return;
            };
            // Dropping the senders ends the sleeps.
            (timers.now, _) = next.remove_entry();
        }
    }
}

impl Wake for VirtualClock {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Relaxed);
    }
}

impl Clock for VirtualClock {
    fn unix_ms(&self) -> i64 {
        0
    }

    fn monotonic(&self) -> Duration {
        self.timers.lock().expect("no test has panicked").now
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let (timer, ended) = oneshot::channel();
        let timers = &mut *self.timers.lock().expect("no test has panicked");
        timers
            .due
            .entry(timers.now + duration)
            .or_default()
            .push(timer);
        ended.map(drop).boxed()
    }
}
