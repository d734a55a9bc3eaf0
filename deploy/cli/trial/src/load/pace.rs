//! When the next visit starts: as soon as a client is free (closed loop), or at a fixed time (open loop).
//!
//! Invariant of the open loop: arrival `n` is due `n / rate` after the start, and its latency counts from then. A slow
//! generator or service increases the latency and does not reduce the load, except that visits are left out which have not
//! started [`OVERTIME_MAX`] after the end.

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use super::plan::{Plan, Visit};

/// How long after the end of an open loop late visits still start. The report shows such a generator as saturated.
const OVERTIME_MAX: Duration = Duration::from_secs(1);

/// Distributes the visits to the workers.
pub(super) struct Feed {
    state: Mutex<State>,
    schedule: Schedule,
}

struct State {
    plan: Box<dyn Plan>,
    /// Visits so far.
    arrivals: u64,
    /// Visits that were due and did not start in time.
    left_out: u64,
}

/// When visits start, and when the load ends.
#[derive(Clone, Copy, Debug)]
pub(super) struct Schedule {
    /// Monotonic time at which the load begins.
    pub(super) start: Duration,
    /// Monotonic time after which no visit begins.
    pub(super) end: Option<Duration>,
    /// Largest number of visits.
    pub(super) arrivals_max: Option<u64>,
    /// Arrivals a second; `None`: closed loop.
    pub(super) rate: Option<f64>,
}

/// The start of a visit.
#[derive(Debug)]
pub(super) struct Arrival {
    /// Counted from 0.
    pub(super) number: u64,
    pub(super) visit: Visit,
    /// Monotonic time at which it is due; `None`: now.
    pub(super) due: Option<Duration>,
}

impl Feed {
    pub(super) fn new(plan: Box<dyn Plan>, schedule: Schedule) -> Self {
        let state = State {
            plan,
            arrivals: 0,
            left_out: 0,
        };
        Self {
            state: Mutex::new(state),
            schedule,
        }
    }

    /// The next visit; `None`: the load is over.
    pub(super) fn next(&self, now: Duration) -> Option<Arrival> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let number = state.arrivals;
        let due = self.schedule.due(number);
        let begins = due.map_or(now, |due| due.max(now.saturating_sub(OVERTIME_MAX)));
        let over = self.schedule.end.is_some_and(|end| begins >= end)
            || self.schedule.arrivals_max.is_some_and(|max| number >= max);
        if over {
            state.left_out = self.schedule.visits().saturating_sub(number);
            return None;
        }
        let visit = state.plan.next_visit()?;
        state.arrivals += 1;
        Some(Arrival { number, visit, due })
    }

    /// Visits that were due before the end and did not start.
    pub(super) fn left_out(&self) -> u64 {
        self.state
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .left_out
    }
}

impl Schedule {
    /// The visits of an open loop with an end; otherwise 0.
    fn visits(&self) -> u64 {
        let visits = self.rate.zip(self.end);
        let visits = visits.map_or(0.0, |(rate, end)| rate * (end - self.start).as_secs_f64());
        (visits as u64).min(self.arrivals_max.unwrap_or(u64::MAX))
    }

    fn due(&self, number: u64) -> Option<Duration> {
        let rate = self.rate?;
        Some(self.start + Duration::from_secs_f64(number as f64 / rate))
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::quantity::Amount;

    use super::*;
    use crate::load::plan::Steady;

    const SECOND: Duration = Duration::from_secs(1);

    fn feed(schedule: Schedule) -> Feed {
        Feed::new(Box::new(Steady::new(1, 1, 10, Amount::ONE, 0.0)), schedule)
    }

    #[test]
    fn visits_that_do_not_start_in_time_are_counted() {
        let feed = feed(Schedule {
            end: Some(3 * SECOND),
            rate: Some(100.0),
            ..closed()
        });
        assert!(feed.next(SECOND).is_some());
        assert!(feed.next(10 * SECOND).is_none());
        assert_eq!(feed.left_out(), 199);
    }

    fn closed() -> Schedule {
        Schedule {
            start: SECOND,
            end: None,
            arrivals_max: None,
            rate: None,
        }
    }

    #[test]
    fn an_open_loop_keeps_its_schedule() {
        let feed = feed(Schedule {
            rate: Some(10.0),
            end: Some(2 * SECOND),
            ..closed()
        });
        assert!(feed.next(2 * SECOND + OVERTIME_MAX).is_none());
        // Just after the end, the visits that were due before it still start, with their due times.
        let due: Vec<_> = std::iter::from_fn(|| feed.next(2 * SECOND))
            .map(|arrival| arrival.due)
            .collect();
        assert_eq!(due.len(), 10);
        assert_eq!(due[3], Some(SECOND + 3 * SECOND / 10));
    }

    #[test]
    fn a_closed_loop_ends_at_its_time_or_count() {
        let timed = feed(Schedule {
            end: Some(2 * SECOND),
            ..closed()
        });
        assert!(
            timed
                .next(SECOND)
                .is_some_and(|arrival| arrival.due.is_none())
        );
        assert!(timed.next(2 * SECOND).is_none());
        let counted = feed(Schedule {
            arrivals_max: Some(2),
            ..closed()
        });
        let numbers: Vec<_> = std::iter::from_fn(|| counted.next(SECOND))
            .map(|arrival| arrival.number)
            .collect();
        assert_eq!(numbers, [0, 1]);
    }
}
