//! An instant of monotonic time after which a call is given up.

use std::time::Duration;

use quorate_link::Env;
use tonic::Status;

/// Less time than this is not enough for another attempt. A late answer to a sale would leave its outcome unknown.
pub(crate) const ATTEMPT_TIME_MIN: Duration = Duration::from_millis(500);
/// A visit at an overloaded gateway needs about this long. With less, its terminal would waste its turn.
const BUSY_ATTEMPT_TIME: Duration = Duration::from_secs(2);

/// Set once when a call begins; all attempts and pauses share it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadline {
    at: Duration,
    /// The part of the time that is not spent on waiting for a turn.
    reserve: Duration,
}

impl Deadline {
    pub(crate) fn after(env: &Env, time: Duration) -> Self {
        Self {
            at: env.monotonic().saturating_add(time),
            reserve: (time / 2).clamp(ATTEMPT_TIME_MIN, BUSY_ATTEMPT_TIME),
        }
    }

    /// This deadline, or the instant after this time if that is earlier.
    pub(crate) fn within(self, time: Duration, env: &Env) -> Self {
        std::cmp::min_by_key(self, Self::after(env, time), |it| it.at)
    }

    /// The longest delay of an overloaded gateway that is still worth waiting for.
    pub(crate) fn wait_max(self, env: &Env) -> Duration {
        self.left(env).saturating_sub(self.reserve)
    }

    /// Zero once it has passed.
    pub(crate) fn left(self, env: &Env) -> Duration {
        self.at.saturating_sub(env.monotonic())
    }
}

/// Waits for an answer on a stream. Silence counts as a gateway that cannot be reached.
pub(crate) async fn in_time<T>(
    env: &Env,
    limit: Duration,
    answer: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let answered = env.timeout(limit, answer).await;
    answered.map_err(|_| Status::unavailable("no answer in time"))?
}
