//! The time since the start of a run, on which all its processes agree.

use std::time::Duration;

use quorate_link::Env;

#[derive(Clone)]
pub(crate) struct Clock {
    env: Env,
    /// The monotonic time at which this clock was made.
    made: Duration,
    /// Its reading at that time; negative before the start.
    offset_ms: i64,
}

impl Clock {
    pub(crate) fn starting_at(unix_ms: i64, env: &Env) -> Self {
        Self {
            env: env.clone(),
            made: env.monotonic(),
            offset_ms: env.unix_ms() - unix_ms,
        }
    }

    /// Zero before the start.
    pub(crate) fn now(&self) -> Duration {
        let elapsed = self.env.monotonic() - self.made;
        let offset = Duration::from_millis(self.offset_ms.unsigned_abs());
        if self.offset_ms < 0 {
            elapsed.saturating_sub(offset)
        } else {
            elapsed + offset
        }
    }

    /// Returns at once if this time has passed.
    pub(crate) async fn until(&self, at: Duration) {
        while self.now() < at {
            self.env.sleep(at.saturating_sub(self.now())).await;
        }
    }
}
