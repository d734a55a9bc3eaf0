//! A wall clock with its own start time and speed, for demos, trials and replays.
//!
//! It is a pure function of real time, so processes with the same settings agree, also after a restart.
//! Sleeping and monotonic time are not affected.

use std::{sync::Arc, time::Duration};

use crate::env::{BoxFuture, Clock, Env, WallTime};

/// At this speed a week passes in three minutes, and one second of delay becomes an hour.
pub const CLOCK_SPEED_MAX: u32 = 3_600;

/// The start and speed of a trial's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SetClock {
    /// The time it showed when it was started, Unix milliseconds.
    pub starts_at_ms: i64,
    /// The real time when it was started, Unix milliseconds.
    pub started_real_ms: i64,
    /// Milliseconds that pass per real millisecond, 1 to [`CLOCK_SPEED_MAX`].
    pub speed: u32,
}

impl SetClock {
    /// The time it shows at the given real time; both are Unix milliseconds.
    #[must_use]
    pub fn at_real_ms(&self, real_ms: i64) -> i64 {
        let elapsed_ms = real_ms.saturating_sub(self.started_real_ms);
        self.starts_at_ms
            .saturating_add(elapsed_ms.saturating_mul(i64::from(self.speed)))
    }
}

impl Env {
    /// The same environment with `set` as its wall clock.
    #[must_use]
    pub fn on_set_clock(&self, set: SetClock) -> Env {
        let real = self.clock.clone();
        Env {
            clock: Arc::new(TrialClock { real, set }),
            ..self.clone()
        }
    }
}

struct TrialClock {
    real: Arc<dyn Clock>,
    set: SetClock,
}

impl Clock for TrialClock {
    fn unix_ms(&self) -> i64 {
        self.wall_time().unix_ms
    }

    fn wall_time(&self) -> WallTime {
        let machine_ms = self.real.unix_ms();
        WallTime {
            machine_ms,
            unix_ms: self.set.at_real_ms(machine_ms),
        }
    }

    fn monotonic(&self) -> Duration {
        self.real.monotonic()
    }

    /// It runs at the trial's speed, because terminals compare it with the wall clock.
    fn since_boot(&self) -> Option<Duration> {
        self.real.since_boot()?.checked_mul(self.set.speed)
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.real.sleep(duration)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SET: SetClock = SetClock {
        starts_at_ms: 1_583_715_600_000,
        started_real_ms: 1_700_000_000_000,
        speed: 60,
    };

    #[test]
    fn time_runs_at_the_given_speed() {
        assert_eq!(SET.at_real_ms(SET.started_real_ms), SET.starts_at_ms);
        assert_eq!(
            SET.at_real_ms(SET.started_real_ms + 1_000) - SET.starts_at_ms,
            60_000
        );
        // Real times before the start also work: other processes may have started slightly earlier.
        assert_eq!(
            SET.at_real_ms(SET.started_real_ms - 1_000) - SET.starts_at_ms,
            -60_000
        );
        assert_eq!(SET.at_real_ms(i64::MAX), i64::MAX);
    }

    #[test]
    fn one_reading_has_the_time_of_the_machine_and_of_the_trial() {
        let real = Env::system();
        let before_ms = real.unix_ms();
        let time = real.on_set_clock(SET).wall_time();
        assert!((before_ms..=real.unix_ms()).contains(&time.machine_ms));
        assert_eq!(time.unix_ms, SET.at_real_ms(time.machine_ms));
    }

    #[test]
    fn monotonic_time_is_not_affected() {
        let real = Env::system();
        let set = real.on_set_clock(SET);
        assert!(set.unix_ms() > SET.starts_at_ms);
        let apart = set.monotonic().abs_diff(real.monotonic());
        assert!(apart < Duration::from_secs(1), "{apart:?}");
    }
}
