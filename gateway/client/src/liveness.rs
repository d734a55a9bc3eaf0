//! Tells a terminal's gateway that is gone from one that is busy.
//!
//! HTTP/2 pings cannot do that: one is sent with nearly every call of a counter, and a late answer closes the connection, so a busy
//! gateway gets new handshakes on top of its load. Here, a gateway is probed only after it has left a call unanswered, and its
//! connection is given up only for one that has answered sooner. That also holds on a slow line.

use std::{sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_link::{Env, TaskHandle};
use tokio::sync::{Notify, watch};

/// A gateway counts as busy for this long after the end of its retry-after delay.
const BUSY_TIME: Duration = Duration::from_secs(60);
/// It may then be silent for so many times as long.
const BUSY_FACTOR: u32 = 5;

/// If no gateway answers, a connection is given up after so many replacements were tried.
const REPLACEMENTS_MAX: u32 = 4;

/// Watches one connection, until that is lost or this is dropped.
pub(crate) struct Liveness {
    shared: Arc<Shared>,
    task: TaskHandle,
}

/// How a silent connection is tested.
pub(crate) struct Probe {
    /// The silence after which it is sent.
    pub(crate) after: Duration,
    /// The time for its answer before a replacement is tried. It doubles after each that fails.
    pub(crate) head_start: Duration,
    /// Makes a request, and returns when that has ended in any way.
    pub(crate) send: Box<dyn Fn() -> BoxFuture<'static, ()> + Send + Sync>,
    pub(crate) replace: Replace,
}

/// Tries a new connection, and puts it to use if it answers. Takes the number of the attempt, from 1.
pub(crate) type Replace = Box<dyn Fn(u32) -> BoxFuture<'static, bool> + Send + Sync>;

struct Shared {
    calls: Mutex<Calls>,
    call_began: Notify,
    is_lost: watch::Sender<bool>,
    env: Env,
}

/// Times are monotonic.
#[derive(Default)]
struct Calls {
    open: u32,
    /// A call that is given up leaves this set, so that calls with short deadlines also lead to a probe.
    silent_since: Option<Duration>,
    busy_until: Duration,
}

struct OpenCall<'a>(&'a Shared);

impl Liveness {
    pub(crate) fn new(probe: Probe, env: &Env) -> Self {
        let shared = Arc::new(Shared {
            calls: Mutex::default(),
            call_began: Notify::new(),
            is_lost: watch::Sender::new(false),
            env: env.clone(),
        });
        let task = env.spawn("liveness", shared.clone().watch(probe));
        Self { shared, task }
    }

    /// Runs a call. `None`: the connection is lost.
    pub(crate) async fn during<T>(&self, call: impl Future<Output = T> + Unpin) -> Option<T> {
        let (open, mut is_lost) = (OpenCall::new(&self.shared), self.shared.is_lost.subscribe());
        let answer = tokio::select! {
            biased;
            answer = call => answer,
            _ = is_lost.wait_for(|it| *it) => return None,
        };
        drop(open);
        self.shared.note_answer();
        Some(answer)
    }

    pub(crate) fn note_overload(&self, delay: Duration) {
        self.shared.note_overload(delay);
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.shared.is_busy()
    }

    pub(crate) fn is_lost(&self) -> bool {
        *self.shared.is_lost.borrow()
    }
}

impl Drop for Liveness {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Shared {
    async fn watch(self: Arc<Self>, probe: Probe) {
        loop {
            let Some(since) = self.silent_since() else {
                self.call_began.notified().await;
                continue;
            };
            let factor = if self.is_busy() { BUSY_FACTOR } else { 1 };
            let silence = self.env.monotonic().saturating_sub(since);
            let left = probe.after.saturating_mul(factor).saturating_sub(silence);
            if !left.is_zero() {
                self.env.sleep(left).await;
                continue;
            }
            let is_lost = tokio::select! {
                biased;
                () = (probe.send)() => false,
                is_lost = self.replace(&probe, since) => is_lost,
            };
            if is_lost {
                self.is_lost.send_replace(true);
                return;
            }
            self.note_answer();
        }
    }

    /// Returns whether the connection is given up.
    async fn replace(&self, probe: &Probe, silent_since: Duration) -> bool {
        for attempt in 1..=REPLACEMENTS_MAX {
            self.env
                .sleep(probe.head_start.saturating_mul(1 << (attempt - 1)))
                .await;
            if self.silent_since() != Some(silent_since) {
                return false;
            }
            // If it outlives this, it was busy.
            self.note_overload(Duration::ZERO);
            if (probe.replace)(attempt).await {
                break;
            }
        }
        true
    }

    fn silent_since(&self) -> Option<Duration> {
        self.calls.lock().silent_since
    }

    fn note_overload(&self, delay: Duration) {
        self.calls.lock().busy_until = (self.env.monotonic() + BUSY_TIME).saturating_add(delay);
    }

    fn note_answer(&self) {
        let mut calls = self.calls.lock();
        calls.silent_since = (calls.open > 0).then(|| self.env.monotonic());
    }

    fn is_busy(&self) -> bool {
        self.env.monotonic() < self.calls.lock().busy_until
    }
}

impl<'a> OpenCall<'a> {
    fn new(shared: &'a Shared) -> Self {
        let mut calls = shared.calls.lock();
        calls.open += 1;
        calls
            .silent_since
            .get_or_insert_with(|| shared.env.monotonic());
        shared.call_began.notify_one();
        Self(shared)
    }
}

impl Drop for OpenCall<'_> {
    fn drop(&mut self) {
        self.0.calls.lock().open -= 1;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::future::{pending, ready};

    use futures_util::FutureExt as _;
    use tokio::sync::{mpsc, oneshot};

    use super::*;

    const TICK: Duration = Duration::from_millis(5);
    const NEVER: Duration = Duration::from_secs(3600);

    /// Also returns the probes, which the test answers. Replacements succeed from attempt `works_from` on, or never end.
    fn watched(works_from: Option<u32>) -> (Liveness, mpsc::Receiver<oneshot::Sender<()>>) {
        let (sent, probes) = mpsc::channel(8);
        let send = Box::new(move || {
            let (answer, answered) = oneshot::channel();
            sent.try_send(answer).unwrap();
            answered.map(drop).boxed()
        });
        let replace = Box::new(move |attempt| match works_from {
            Some(first) => ready(attempt >= first).boxed(),
            None => pending().boxed(),
        });
        let probe = Probe {
            after: TICK,
            head_start: TICK,
            send,
            replace,
        };
        (Liveness::new(probe, &Env::system()), probes)
    }

    #[tokio::test]
    async fn only_a_call_without_an_answer_leads_to_a_probe_even_if_it_was_given_up() {
        let (liveness, mut probes) = watched(None);
        assert_eq!(liveness.during(ready(7)).await, Some(7));
        assert!(
            Env::system()
                .timeout(10 * TICK, probes.recv())
                .await
                .is_err()
        );
        assert_eq!(liveness.during(pending::<()>()).now_or_never(), None);
        assert!(probes.recv().await.is_some());
    }

    #[tokio::test]
    async fn a_slow_call_goes_on_while_probes_are_answered_sooner_than_a_new_connection() {
        let (liveness, mut probes) = watched(None);
        let call = async {
            for _ in 0..3 {
                let probe = probes.recv().await.unwrap();
                Env::system().sleep(3 * TICK).await;
                probe.send(()).unwrap();
            }
        };
        assert_eq!(liveness.during(call.boxed()).await, Some(()));
    }

    #[tokio::test]
    async fn a_silent_connection_is_lost_when_another_answers_or_all_have_failed() {
        for works_from in [2, u32::MAX] {
            let (liveness, _probes) = watched(Some(works_from));
            assert_eq!(liveness.during(pending::<()>()).await, None);
            assert!(liveness.is_lost());
        }
    }

    #[tokio::test]
    async fn a_gateway_that_has_reported_an_overload_may_be_silent_for_longer() {
        let ((liveness, _probes), env) = (watched(Some(1)), Env::system());
        liveness.note_overload(NEVER);
        let began_at = env.monotonic();
        assert_eq!(liveness.during(pending::<()>()).await, None);
        assert!(env.monotonic() >= began_at + BUSY_FACTOR * TICK);
    }
}
