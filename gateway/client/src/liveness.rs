//! Tells a terminal's gateway that is gone from one that is busy.
//!
//! HTTP/2 pings cannot do that: one is sent with nearly every call of a counter, and a late answer closes the connection, so a busy
//! gateway gets new handshakes on top of its load. Here, a gateway is probed only after it has left a call unanswered, and its
//! connection is given up only for one that has answered sooner. That also holds on a slow line. A connection that its gateway
//! has [deferred](quorate_link::deferral) is not probed.

use std::{sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_link::{Env, TaskHandle, deferral::Deferral};
use tokio::sync::{Notify, watch};

/// A deferral after a short stall ends within this time. No customer waits for a longer one.
const SHORT_DEFERRAL: Duration = Duration::from_secs(3);

/// A gateway counts as overloaded for this long after a deferral, a rejection or a pause: beyond the longest delay that it asks for. It
/// may answer the next call late, or defer it.
const OVERLOAD_REMEMBERED: Duration = Duration::from_secs(150);
/// A probe of such a gateway has so many further head starts, because the notice of its deferral takes longer than one.
const OVERLOAD_HEAD_STARTS: u32 = 3;

/// If no gateway answers, a connection is given up after so many replacements were tried.
const REPLACEMENTS_MAX: u32 = 4;

/// Watches one connection, until that is lost or this is dropped.
pub(crate) struct Liveness {
    shared: Arc<Shared>,
    task: TaskHandle,
}

/// How a silent connection is tested.
pub(crate) struct Probe {
    /// The silence after which it is sent. A call with a short time limit can halve it.
    pub(crate) after: Duration,
    /// The time for its answer, beyond a round trip, before a replacement is tried. It doubles after each that fails.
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
    deferral: Deferral,
    env: Env,
}

/// Times are monotonic.
#[derive(Default)]
struct Calls {
    open: u32,
    /// That of the newest call.
    time_limit: Duration,
    /// A call that is given up leaves this set, so that calls with short deadlines also lead to a probe.
    silent_since: Option<Duration>,
    /// Whether a new connection has been tried during this silence.
    is_being_replaced: bool,
    /// The shortest time of a call that has succeeded. A failed one may not have left this machine.
    round_trip: Option<Duration>,
    /// The end of the time for which the last rejection or pause is remembered.
    overloaded_until: Duration,
}

struct OpenCall<'a>(&'a Shared);

impl Liveness {
    pub(crate) fn new(probe: Probe, deferral: Deferral, env: &Env) -> Self {
        let shared = Arc::new(Shared {
            calls: Mutex::default(),
            call_began: Notify::new(),
            is_lost: watch::Sender::new(false),
            deferral,
            env: env.clone(),
        });
        let task = env.spawn("liveness", shared.clone().watch(probe));
        Self { shared, task }
    }

    /// Runs a call. `None`: the connection is lost.
    pub(crate) async fn during<T, E>(
        &self,
        call: impl Future<Output = Result<T, E>> + Unpin,
        time_limit: Duration,
    ) -> Option<Result<T, E>> {
        let began_at = self.shared.env.monotonic();
        let (open, mut is_lost) = (
            OpenCall::new(&self.shared, time_limit),
            self.shared.is_lost.subscribe(),
        );
        let answer = tokio::select! {
            biased;
            answer = call => answer,
            _ = is_lost.wait_for(|it| *it) => return None,
        };
        drop(open);
        if answer.is_ok() {
            let time = self.shared.env.monotonic() - began_at;
            let round_trip = &mut self.shared.calls.lock().round_trip;
            *round_trip = Some(round_trip.map_or(time, |it| it.min(time)));
        }
        self.shared.note_answer();
        Some(answer)
    }

    /// Waits for the end of a short deferral. Returns whether the connection is read.
    pub(crate) async fn is_read_within(&self, time: Duration) -> bool {
        let Shared { deferral, env, .. } = &*self.shared;
        let Some(age) = deferral.age() else {
            return true;
        };
        let time = time.min(SHORT_DEFERRAL.saturating_sub(age));
        env.timeout(time, Box::pin(deferral.end())).await.is_ok()
    }

    pub(crate) fn deferral(&self) -> &Deferral {
        &self.shared.deferral
    }

    pub(crate) fn note_overload(&self) {
        self.shared.calls.lock().overloaded_until =
            self.shared.env.monotonic() + OVERLOAD_REMEMBERED;
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.shared.is_overloaded() || self.shared.calls.lock().is_being_replaced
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
            if self.deferral.ended().is_some_and(|it| it.end > since) {
                self.note_answer();
                continue;
            }
            if self.deferral.age().is_some() {
                let _is_asked_again = self.env.timeout(SHORT_DEFERRAL, self.deferral.end()).await;
                continue;
            }
            let silence = self.env.monotonic().saturating_sub(since);
            let left = self.silence_max(&probe).saturating_sub(silence);
            if !left.is_zero() {
                // The next call may have less time.
                self.env.sleep(left.min(probe.after / 2)).await;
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
        self.env.sleep(self.probe_time(probe)).await;
        for attempt in 1..=REPLACEMENTS_MAX {
            self.env
                .sleep(probe.head_start.saturating_mul(1 << (attempt - 1)))
                .await;
            if self.silent_since() != Some(silent_since) || self.was_deferred_after(silent_since) {
                return false;
            }
            self.calls.lock().is_being_replaced = true;
            if (probe.replace)(attempt).await {
                break;
            }
        }
        true
    }

    /// The time in which a gateway that works answers a probe, or defers it.
    fn probe_time(&self, probe: &Probe) -> Duration {
        // The only answer so far may have waited for an election.
        let round_trip = self
            .calls
            .lock()
            .round_trip
            .unwrap_or_default()
            .min(probe.after);
        let head_starts = if self.is_overloaded() {
            OVERLOAD_HEAD_STARTS
        } else {
            0
        };
        round_trip.saturating_add(probe.head_start.saturating_mul(head_starts))
    }

    fn is_overloaded(&self) -> bool {
        let now = self.env.monotonic();
        now < self.calls.lock().overloaded_until
            || self.was_deferred_after(now.saturating_sub(OVERLOAD_REMEMBERED))
    }

    fn was_deferred_after(&self, time: Duration) -> bool {
        self.deferral.age().is_some() || self.deferral.ended().is_some_and(|it| it.end > time)
    }

    fn silence_max(&self, probe: &Probe) -> Duration {
        // The probe's head start, and as long each for a new connection and for another attempt.
        let failover = probe.head_start.saturating_mul(3);
        let spare = self.calls.lock().time_limit.saturating_sub(failover);
        spare.clamp(probe.after / 2, probe.after)
    }

    fn silent_since(&self) -> Option<Duration> {
        self.calls.lock().silent_since
    }

    fn note_answer(&self) {
        let mut calls = self.calls.lock();
        calls.silent_since = (calls.open > 0).then(|| self.env.monotonic());
        calls.is_being_replaced = false;
    }
}

impl<'a> OpenCall<'a> {
    fn new(shared: &'a Shared, time_limit: Duration) -> Self {
        let mut calls = shared.calls.lock();
        calls.open += 1;
        calls.time_limit = time_limit;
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

    type Answer = Result<(), ()>;

    const ANSWER: Answer = Ok(());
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
        let env = Env::system();
        (
            Liveness::new(probe, Deferral::new(env.clone()), &env),
            probes,
        )
    }

    #[tokio::test]
    async fn only_a_call_without_an_answer_leads_to_a_probe_even_if_it_was_given_up() {
        let (liveness, mut probes) = watched(None);
        assert_eq!(liveness.during(ready(ANSWER), NEVER).await, Some(ANSWER));
        assert!(
            Env::system()
                .timeout(10 * TICK, probes.recv())
                .await
                .is_err()
        );
        assert_eq!(
            liveness.during(pending::<Answer>(), NEVER).now_or_never(),
            None
        );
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
            ANSWER
        };
        assert_eq!(liveness.during(call.boxed(), NEVER).await, Some(ANSWER));
    }

    #[tokio::test]
    async fn a_silent_connection_is_lost_when_another_answers_or_all_have_failed() {
        for works_from in [2, u32::MAX] {
            let (liveness, _probes) = watched(Some(works_from));
            assert_eq!(liveness.during(pending::<Answer>(), NEVER).await, None);
            assert!(liveness.is_lost());
        }
    }

    fn unanswered_probe() -> Probe {
        Probe {
            after: 6 * TICK,
            head_start: TICK,
            send: Box::new(|| pending().boxed()),
            replace: Box::new(|_| pending().boxed()),
        }
    }

    #[tokio::test]
    async fn a_probe_on_a_slow_line_gets_a_round_trip_before_a_new_connection_is_tried() {
        let ((liveness, _probes), probe) = (watched(None), unanswered_probe());
        assert_eq!(liveness.shared.probe_time(&probe), Duration::ZERO);
        let slow_call = Env::system().sleep(2 * probe.after).map(|()| ANSWER);
        liveness.during(slow_call, NEVER).await;
        liveness.during(ready(Answer::Err(())), NEVER).await;
        assert_eq!(liveness.shared.probe_time(&probe), probe.after);
    }

    #[tokio::test]
    async fn a_short_call_keeps_time_for_another_gateway() {
        let (liveness, _probes) = watched(None);
        let probe = unanswered_probe();
        for (time_limit, silence) in [(1, 3), (6, 3), (8, 5), (60, 6)] {
            liveness.during(ready(ANSWER), time_limit * TICK).await;
            assert_eq!(liveness.shared.silence_max(&probe), silence * TICK);
        }
    }

    #[tokio::test]
    async fn a_deferred_connection_gets_neither_calls_nor_probes() {
        let ((liveness, mut probes), env) = (watched(Some(1)), Env::system());
        liveness.shared.deferral.set(true);
        let mut call = liveness.during(pending::<Answer>(), NEVER).boxed();
        assert!(env.timeout(10 * TICK, &mut call).await.is_err());
        assert!(probes.try_recv().is_err() && !liveness.is_read_within(TICK).await);
        liveness.shared.deferral.set(false);
        assert!(
            liveness.is_busy(),
            "its answer may come too late for the call"
        );
        assert!(liveness.is_read_within(TICK).await);
        assert_eq!(call.await, None);
    }
}
