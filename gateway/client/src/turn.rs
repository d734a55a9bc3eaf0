//! When a terminal may call again, after the gateways had too much to do.

use std::{
    ops::Range,
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use parking_lot::RwLock;
use quorate_link::Env;
use quorate_proto::status::{ErrorReason, reason_of, retry_after_of};
use tonic::Status;

use crate::{
    deadline::Deadline,
    error::{Failed, SessionError},
    line::{Line, Place},
    pause,
};

/// Longest pause after a first call without an answer; it doubles with each further one.
const SILENCE_PAUSE_FIRST: Duration = Duration::from_millis(500);
const SILENCE_PAUSE_MAX: Duration = Duration::from_secs(8);

/// A deferral has no headers that could ask for a pause of uploads. So they wait for so many times its length.
const DEFERRED_UPLOAD_FACTOR: u32 = 4;

/// Holds back a terminal's calls until a gateway's retry-after delay has passed.
#[derive(Debug, Default)]
pub(crate) struct Turn {
    /// Monotonic time. It stays set until a call after that time is answered.
    until: RwLock<Option<Duration>>,
    /// The end of a pause that the answer to a sale has asked for. It holds back only checks and sales.
    customers_until: RwLock<Duration>,
    /// The pause of uploads, from the latest sale, rejection or deferral on.
    upload_pause: RwLock<Range<Duration>>,
    /// Calls that begin while `until` is set are made one after the other. Together they would be rejected again.
    line: Line,
    /// Calls in a row that no gateway answered in time.
    unanswered: AtomicU32,
}

impl Turn {
    /// Waits until this terminal may call again. Fails if that is too late for this deadline. Of the calls that wait, the
    /// newest is made when the result is dropped.
    pub(crate) async fn wait(
        &self,
        deadline: Deadline,
        env: &Env,
    ) -> Result<Option<Place<'_>>, Failed> {
        if self.until().is_none() {
            return Ok(None);
        }
        let place = self.line.join();
        let mut is_first = false;
        loop {
            let wait = self.time_to_wait(env);
            if wait.is_zero() && is_first {
                if !place.let_newer_pass() {
                    return Ok(Some(place));
                }
                is_first = false;
            }
            let spare = deadline.wait_max(env);
            if wait > spare {
                return Err(Failed::sent_back(wait));
            }
            if is_first {
                env.sleep(wait).await;
            } else {
                let first = env.timeout(spare, place.until_first()).await;
                first.map_err(|_| Failed::sent_back(self.time_to_wait(env)))?;
                is_first = true;
            }
        }
    }

    /// Waits until this terminal may upload slips. Fails if that is too late for this deadline.
    pub(crate) async fn wait_for_upload(
        &self,
        deadline: Deadline,
        env: &Env,
    ) -> Result<(), Failed> {
        wait_until(|| self.upload_delay(env), deadline, env).await
    }

    /// Slips wait for at least as long as customers.
    pub(crate) fn upload_delay(&self, env: &Env) -> Duration {
        let paused_until = (self.upload_pause.read().end).max(*self.customers_until.read());
        let paused = paused_until.saturating_sub(env.monotonic());
        paused.max(self.time_to_wait(env))
    }

    /// Waits for the end of a pause, and returns what is left of the time limit. Fails if too little would be.
    pub(crate) async fn wait_for_customer(
        &self,
        time_limit: Duration,
        env: &Env,
    ) -> Result<Duration, Failed> {
        let deadline = Deadline::after(env, time_limit);
        let paused = || self.customers_until.read().saturating_sub(env.monotonic());
        wait_until(paused, deadline, env).await?;
        Ok(deadline.left(env))
    }

    pub(crate) fn pause(&self, time: Duration, env: &Env) {
        let mut until = self.customers_until.write();
        *until = (*until).max(env.monotonic() + time);
    }

    /// Replaces an earlier pause of uploads, so that slips follow soon when the gateway has time again.
    pub(crate) fn pause_uploads(&self, time: Duration, env: &Env) {
        let now = env.monotonic();
        *self.upload_pause.write() = now..now + time;
    }

    /// Notes the monotonic times between which a gateway has not read the connection. A later answer knows better.
    pub(crate) fn was_deferred(&self, Range { start, end }: Range<Duration>) {
        let mut pause = self.upload_pause.write();
        if pause.start < end {
            let until = start + DEFERRED_UPLOAD_FACTOR * end.saturating_sub(start);
            *pause = end..until.max(pause.end);
        }
    }

    /// Whether a gateway has asked this terminal to wait, or has left its last call unanswered a moment ago.
    pub(crate) fn is_delayed(&self, env: &Env) -> bool {
        !self.time_to_wait(env).is_zero() || env.monotonic() < *self.customers_until.read()
    }

    fn time_to_wait(&self, env: &Env) -> Duration {
        let until = self.until().unwrap_or_default();
        until.saturating_sub(env.monotonic())
    }

    fn until(&self) -> Option<Duration> {
        *self.until.read()
    }

    /// Notes why an attempt failed.
    pub(crate) fn attempt_failed(&self, status: &Status, env: &Env) {
        if reason_of(status) == Some(ErrorReason::Overloaded)
            && let Some(wait) = retry_after_of(status)
        {
            self.sent_back(wait, env);
            self.pause_uploads(pause::of_uploads(status.metadata()), env);
        }
    }

    fn sent_back(&self, wait: Duration, env: &Env) {
        let mut until = self.until.write();
        *until = (*until).max(Some(env.monotonic() + wait));
    }

    /// Notes why a login failed.
    pub(crate) fn login_failed(&self, error: &SessionError, env: &Env) {
        if let SessionError::Unavailable(outage) = error
            && outage.reason == Some(ErrorReason::Overloaded)
            && let Some(wait) = outage.retry_after
        {
            self.sent_back(wait, env);
        }
    }

    /// Notes that a gateway answered, whatever it said.
    pub(crate) fn answered(&self, env: &Env) {
        let mut until = self.until.write();
        until.take_if(|until| *until <= env.monotonic());
        self.unanswered.store(0, Ordering::Relaxed);
    }

    /// Notes that no gateway answered in time. A gateway that is too busy even to reject calls does not recover while
    /// they are repeated at once, so the next one waits: longer each time, and at random.
    pub(crate) fn unanswered(&self, env: &Env) {
        let before = self.unanswered.fetch_add(1, Ordering::Relaxed);
        let longest = (SILENCE_PAUSE_FIRST * 2_u32.saturating_pow(before)).min(SILENCE_PAUSE_MAX);
        self.sent_back(longest / 2 + env.random_up_to(longest / 2), env);
    }
}

/// Waits until no time is `left`. The end may be postponed meanwhile.
async fn wait_until(
    left: impl Fn() -> Duration,
    deadline: Deadline,
    env: &Env,
) -> Result<(), Failed> {
    loop {
        let wait = left();
        if wait.is_zero() {
            return Ok(());
        }
        if wait > deadline.wait_max(env) {
            return Err(Failed::sent_back(wait));
        }
        env.sleep(wait).await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn after_a_rejection_one_call_finds_out_whether_there_is_room() {
        let (turn, env) = (Turn::default(), Env::system());
        let begin = || {
            let deadline = Deadline::after(&env, Duration::from_secs(600));
            turn.wait(deadline, &env).now_or_never()
        };
        turn.sent_back(Duration::ZERO, &env);
        let first = begin();
        assert!(matches!(first, Some(Ok(_))));
        assert!(begin().is_none(), "the second waits");
        turn.answered(&env);
        assert!(matches!(begin(), Some(Ok(None))), "later ones do not");
    }

    #[tokio::test]
    async fn of_the_calls_that_wait_the_newest_is_made_first() {
        let (turn, env) = (Turn::default(), Env::system());
        let deadline = Deadline::after(&env, Duration::from_secs(600));
        turn.sent_back(Duration::ZERO, &env);
        let first = turn.wait(deadline, &env).await;
        let [mut older, mut newer] = [(); 2].map(|()| turn.wait(deadline, &env).boxed());
        assert!((&mut older).now_or_never().is_none() && (&mut newer).now_or_never().is_none());
        drop(first);
        assert!((&mut older).now_or_never().is_none());
        assert!(newer.now_or_never().is_some());
        assert!(older.now_or_never().is_some());
    }
}
