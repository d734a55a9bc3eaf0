//! When the next arrival of a load is due: as soon as a client is free (closed loop), or at a fixed time (open loop). Pure.
//!
//! Invariant of the open loop: the due times depend on the rate alone, and a latency counts from the due time. So a slow generator or
//! service increases the latency, and does not reduce the load.

use std::time::Duration;

/// How long after the end of an open loop late arrivals still start.
const OVERTIME_MAX: Duration = Duration::from_secs(1);

/// The pace and the length of a load. All times are monotonic. The default is a closed loop without an end.
#[derive(Clone, Copy, Debug, Default)]
pub struct Schedule {
    /// When the load begins.
    pub start: Duration,
    /// No arrival is due from this time on.
    pub end: Option<Duration>,
    /// The largest number of arrivals.
    pub arrivals_max: Option<u64>,
    /// Arrivals a second; `None`: closed loop.
    pub rate: Option<f64>,
    /// The time in which the rate grows evenly from zero.
    pub rise: Duration,
}

impl Schedule {
    /// When the arrival with this number, from 0, is due. In a closed loop, that is `now`. `None`: the load is over.
    #[must_use]
    pub fn due(&self, number: u64, now: Duration) -> Option<Duration> {
        let (due, begins) = self.rate.map_or((now, now), |rate| {
            let due = self.start + self.offset(number, rate);
            (due, due.max(now.saturating_sub(OVERTIME_MAX)))
        });
        let is_over = self.end.is_some_and(|end| begins >= end)
            || self.arrivals_max.is_some_and(|max| number >= max);
        (!is_over).then_some(due)
    }

    /// The number of arrivals of an open loop with an end and without a rise; otherwise 0.
    #[must_use]
    pub fn arrivals(&self) -> u64 {
        let planned = self.rate.zip(self.end).filter(|_| self.rise.is_zero());
        let arrivals = planned.map_or(0.0, |(rate, end)| rate * (end - self.start).as_secs_f64());
        (arrivals as u64).min(self.arrivals_max.unwrap_or(u64::MAX))
    }

    fn offset(&self, number: u64, rate: f64) -> Duration {
        let (without_rise, rise) = (number as f64 / rate, self.rise.as_secs_f64());
        // The rise has half as many arrivals as the same time at the full rate.
        Duration::from_secs_f64(if without_rise < rise / 2.0 {
            (2.0 * without_rise * rise).sqrt()
        } else {
            without_rise + rise / 2.0
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrivals_are_due_by_the_rate_until_the_end() {
        let ms = Duration::from_millis;
        let closed = Schedule {
            start: ms(1000),
            end: Some(ms(5000)),
            ..Schedule::default()
        };
        let counted = Schedule {
            arrivals_max: Some(2),
            ..closed
        };
        let open = Schedule {
            rate: Some(100.0),
            ..closed
        };
        let rising = Schedule {
            rise: ms(2000),
            ..open
        };
        for (schedule, number, now_ms, due_ms) in [
            (closed, 7, 1200, Some(1200)),
            (closed, 7, 5000, None),
            (counted, 1, 1000, Some(1000)),
            (counted, 2, 1000, None),
            (open, 25, 1000, Some(1250)),
            (open, 400, 1000, None),
            // Just after the end, late arrivals still start, with their due times.
            (open, 300, 5000, Some(4000)),
            (open, 300, 6000, None),
            (rising, 25, 1000, Some(2000)),
            (rising, 100, 1000, Some(3000)),
            (rising, 200, 1000, Some(4000)),
        ] {
            let due = schedule.due(number, ms(now_ms));
            assert_eq!(due, due_ms.map(ms), "{number} of {schedule:?}");
        }
        assert_eq!((open.arrivals(), closed.arrivals()), (400, 0));
    }
}
