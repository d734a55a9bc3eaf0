//! When rejected terminals may return. Pure.
//!
//! A rejection costs a gateway almost as much as a served call, and under a lasting overload each terminal that returns causes one. So the
//! terminals of a lane return at a small part of the rate at which calls are answered, however many they are.

use std::{collections::BTreeMap, time::Duration};

use super::caller::{Caller, Lane};
use crate::limits;

/// All times are monotonic.
#[derive(Default)]
pub(super) struct RetrySchedule {
    lanes: BTreeMap<Lane, Overload>,
    /// The calls that were answered in each of the last seconds.
    answers: BTreeMap<u64, u32>,
}

struct Overload {
    last_rejection_at: Duration,
    last_return_at: Duration,
}

impl RetrySchedule {
    pub(super) fn note_answer(&mut self, now: Duration) {
        *self.answers.entry(now.as_secs()).or_default() += 1;
        if self.answers.len() > limits::ANSWER_RATE_SECONDS {
            self.answers.pop_first();
        }
    }

    /// Adds a terminal that counts as `weight` rejected ones. Its delay is between the result and twice as much, which is at most `longest`.
    pub(super) fn add(
        &mut self,
        caller: Caller,
        weight: f64,
        longest: Duration,
        now: Duration,
    ) -> Duration {
        let step = self.spacing(caller, now).mul_f64(weight);
        let mean = self.lengthen(caller.lane(), step, longest * 3 / 4, now);
        (mean * 2 / 3).max(limits::RETRY_AFTER_OVERLOADED / 2)
    }

    /// Adds `step` to the mean delay of a lane, up to `mean_max`, and returns the result.
    pub(super) fn lengthen(
        &mut self,
        lane: Lane,
        step: Duration,
        mean_max: Duration,
        now: Duration,
    ) -> Duration {
        let length = self.length(lane, now);
        let mean = mean_max.min(length + step);
        let overload = Overload {
            last_rejection_at: now,
            // A rejection must not shorten the pauses of its lane, which can be longer.
            last_return_at: now + mean.max(length),
        };
        self.lanes.insert(lane, overload);
        mean
    }

    /// The new delay of a terminal that has some `left`. It ignores delays or has many calls at once, which must not lengthen
    /// the delays of the others.
    pub(super) fn extend(&self, caller: Caller, left: Duration, now: Duration) -> Duration {
        (left + limits::REPEATED_REJECTION_WEIGHT * self.spacing(caller, now))
            .min(limits::RETRY_AFTER_MAX)
    }

    /// Whether the lane rejects terminals faster than they may return.
    pub(super) fn is_overloaded(&self, lane: Lane, now: Duration) -> bool {
        self.lanes.get(&lane).is_some_and(|it| {
            now < it.last_rejection_at + limits::BUSY_TIME
                && now + limits::RETRY_AFTER_OVERLOADED < it.last_return_at
        })
    }

    /// Whether it is overloaded, with delays at least half as long as those of any type of site. A stall of the nodes causes
    /// rejections in every lane, but only a few in a lane that asks for little.
    pub(super) fn is_most_overloaded(&self, lane: Lane, now: Duration) -> bool {
        let mut delays = self.customer_delays(now);
        self.is_overloaded(lane, now) && delays.all(|other| other <= 2 * self.length(lane, now))
    }

    /// Whether any type of site has delays that keep customers away.
    pub(super) fn keeps_customers_away(&self, now: Duration) -> bool {
        self.customer_delays(now)
            .any(|it| it > limits::RETRY_AFTER_OVERLOADED)
    }

    /// Whether terminals of the lane have yet to return, or have just done so and may overload it again.
    pub(super) fn is_recovering(&self, lane: Lane, now: Duration) -> bool {
        self.lanes
            .get(&lane)
            .is_some_and(|it| now < it.last_return_at + limits::DELAY_HALF_LIFE)
    }

    /// The mean delay of the next terminal.
    pub(super) fn length(&self, lane: Lane, now: Duration) -> Duration {
        self.lanes.get(&lane).map_or(Duration::ZERO, |it| {
            let quiet = now.saturating_sub(it.last_rejection_at + limits::BUSY_TIME);
            let kept = (-quiet.div_duration_f64(limits::DELAY_HALF_LIFE)).exp2();
            it.last_return_at.saturating_sub(now).mul_f64(kept)
        })
    }

    fn customer_delays(&self, now: Duration) -> impl Iterator<Item = Duration> {
        let lanes = self.lanes.keys();
        let customers = lanes.filter(|it| matches!(it, Lane::Customers(_)));
        customers.map(move |it| self.length(*it, now))
    }

    /// The time between two returns. It is zero in an outage, so that terminals are back as soon as that ends.
    fn spacing(&self, caller: Caller, now: Duration) -> Duration {
        let mut recent = self.answers.range(now.as_secs().saturating_sub(1)..);
        let is_outage = recent.next().is_none() && caller.unread <= limits::UNREAD_USUAL;
        // The best second counts, because the few answers during an election say nothing about the time after it.
        let best = self.answers.values().max().filter(|_| !is_outage);
        best.map_or(Duration::ZERO, |&per_second| {
            Duration::from_secs(limits::CALLS_PER_REJECTION) / per_second
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// It has answered so many calls in its first second that 100 terminals a second may return.
    fn schedule() -> RetrySchedule {
        let mut schedule = RetrySchedule::default();
        (0..100 * limits::CALLS_PER_REJECTION).for_each(|_| schedule.note_answer(Duration::ZERO));
        schedule
    }

    fn longest_delay(schedule: &mut RetrySchedule, terminals: u32, now: Duration) -> Duration {
        let delays = (0..terminals)
            .map(|_| 2 * schedule.add(Caller::login(None), 1.0, limits::RETRY_AFTER_MAX, now));
        delays.max().unwrap_or_default()
    }

    #[test]
    fn delays_grow_with_the_crowd_of_their_own_lane() {
        for (terminals, delay) in [
            (1, limits::RETRY_AFTER_OVERLOADED),
            (300, 4 * SECOND),
            (100_000, limits::RETRY_AFTER_MAX),
        ] {
            let mut it = schedule();
            assert_eq!(longest_delay(&mut it, terminals, SECOND), delay);
            assert_eq!(it.is_overloaded(Lane::Logins, SECOND), terminals > 1);
            assert!(!it.is_overloaded(Lane::Slips, SECOND));
            assert!(!it.is_overloaded(Lane::Logins, SECOND + limits::BUSY_TIME));
        }
    }

    #[test]
    fn neither_an_outage_nor_its_first_answer_makes_delays_long() {
        let (mut it, later) = (schedule(), 300 * SECOND);
        assert_eq!(
            longest_delay(&mut it, 3000, later),
            limits::RETRY_AFTER_OVERLOADED
        );
        it.note_answer(later);
        assert_eq!(longest_delay(&mut it, 300, later), 4 * SECOND);
    }
}
