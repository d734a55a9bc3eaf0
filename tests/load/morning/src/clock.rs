//! The time since the start of a run, on which all its processes agree, and spans of time.

use std::time::Duration;

use quorate_link::Env;

/// A span of time, without its end.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Window {
    pub(crate) from: Duration,
    pub(crate) to: Duration,
}

impl Window {
    pub(crate) fn has(self, at: Duration) -> bool {
        (self.from..self.to).contains(&at)
    }

    pub(crate) fn seconds(self) -> f64 {
        (self.to - self.from).as_secs_f64()
    }

    /// Consecutive parts of this length. A shorter rest is left out.
    pub(crate) fn parts(self, length: Duration) -> impl Iterator<Item = Self> {
        let starts = (0..).map(move |number| self.from + length * number);
        starts
            .map(move |from| Self {
                from,
                to: from + length,
            })
            .take_while(move |part| part.to <= self.to)
    }
}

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
