//! How long an attempt at a request may take.
//!
//! The first attempt is short, so that a lost request costs seconds. Each further one allows more, so that a slow link gets
//! through.

use std::{iter, time::Duration};

/// For the first attempt's answer. A store usually takes a tenth of a second, and the archive should stay within 10 s.
const WAIT_FIRST: Duration = Duration::from_secs(4);

/// The slowest transfer that the first attempt accepts, bytes a second.
const RATE_MIN_FIRST: u32 = 256 << 10;

/// Together, they wait two minutes for a small request. The last accepts 1 KiB a second.
const ATTEMPTS_MAX: u32 = 5;

/// How long requests begin with the allowance that an earlier one has needed. Without this, a slow link would carry every file twice.
const MEMORY_TIME: Duration = Duration::from_secs(60);

/// The time limits of one attempt. Each allowance waits twice as long as the one before, and accepts a quarter of its rate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Allowance(u32);

/// The allowance that a link has needed lately.
#[derive(Debug, Default)]
pub(super) struct Pace {
    needed: Allowance,
    /// By the monotonic clock.
    until: Duration,
}

impl Allowance {
    /// This one, and all larger ones.
    pub(super) fn and_larger(self) -> impl Iterator<Item = Self> + Send {
        iter::successors(Some(self), |it| {
            (it.0 + 1 < ATTEMPTS_MAX).then_some(Self(it.0 + 1))
        })
    }

    /// The longest pause within an answer.
    pub(super) fn silence_max(self) -> Duration {
        WAIT_FIRST * (1 << self.0)
    }

    /// The time from the start of an attempt until it must have transferred this much.
    pub(super) fn time_for(self, bytes: usize) -> Duration {
        let rate_min = RATE_MIN_FIRST >> (2 * self.0);
        self.silence_max() + Duration::from_secs(bytes as u64) / rate_min
    }
}

impl Pace {
    /// For the first attempt of a request.
    pub(super) fn first(&self, now: Duration) -> Allowance {
        if now < self.until {
            self.needed
        } else {
            Allowance::default()
        }
    }

    /// Notes an attempt that has succeeded. One that was lost says nothing about the link.
    pub(super) fn note(&mut self, bytes: usize, taken: Duration, now: Duration) {
        let mut all = Allowance::default().and_larger();
        if let Some(needed) = all.find(|it| taken <= it.time_for(bytes))
            && needed >= self.first(now)
        {
            *self = Self {
                needed,
                until: now + MEMORY_TIME,
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_lost_segment_costs_seconds_and_a_slow_file_gets_through() {
        let first = Allowance::default();
        assert!(first.time_for(10_000) < 5 * SECOND);
        let small: Duration = first.and_larger().map(|it| it.time_for(0)).sum();
        assert_eq!(small, 124 * SECOND);
        // 16 MiB at 64 kbit/s.
        let suffices = |it: Allowance| it.time_for(16 << 20) > 2100 * SECOND;
        assert!(first.and_larger().any(suffices));
    }

    #[test]
    fn a_slow_link_is_remembered_while_it_is_slow() {
        let (mut pace, file) = (Pace::default(), 4 << 20);
        pace.note(file, SECOND, 10 * SECOND);
        assert_eq!(pace.first(11 * SECOND), Allowance(0));
        pace.note(file, 100 * SECOND, 200 * SECOND);
        // A small request between two files is fast on any link.
        pace.note(100, SECOND, 201 * SECOND);
        assert_eq!(pace.first(202 * SECOND), Allowance(2));
        assert_eq!(pace.first(200 * SECOND + MEMORY_TIME), Allowance(0));
    }
}
