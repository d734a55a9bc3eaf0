//! The calls of terminals, as gateways count them and as nodes add them up.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use crate::{
    admin::CallCounts,
    internal::{CallStep, CallTally},
    limits::{ACTIVITY_KEPT, ACTIVITY_STEP_MS},
};

/// The upper ends of the buckets of [`CallTally::latencies`], microseconds. The last bucket also has all longer calls. Releases
/// exchange these buckets, so the list cannot change.
pub const LATENCY_BOUNDS_US: [u64; 13] = [
    1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
    5_000_000, 10_000_000,
];

const STEPS_MAX: usize = (ACTIVITY_KEPT.as_millis() / ACTIVITY_STEP_MS as u128) as usize;

/// The index of the bucket in [`LATENCY_BOUNDS_US`] for a call that took this long.
#[must_use]
pub fn latency_bucket(latency: Duration) -> usize {
    let us = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
    let bucket = LATENCY_BOUNDS_US.partition_point(|bound| *bound < us);
    bucket.min(LATENCY_BOUNDS_US.len() - 1)
}

/// The start of the step of this length that contains an instant, Unix milliseconds.
#[must_use]
pub fn step_start_ms(at_ms: i64, step_ms: u32) -> i64 {
    at_ms.saturating_sub(at_ms.rem_euclid(step_ms.max(1).into()))
}

impl CallTally {
    /// Adds other calls to these.
    pub fn add(&mut self, other: &CallTally) {
        let buckets = other.latencies.len().min(LATENCY_BOUNDS_US.len());
        self.latencies.resize(self.latencies.len().max(buckets), 0);
        let counts = [
            (&mut self.sales, &other.sales),
            (&mut self.denials, &other.denials),
            (&mut self.answered, &other.answered),
            (&mut self.rejected, &other.rejected),
            (&mut self.failed, &other.failed),
            (&mut self.invalid, &other.invalid),
        ];
        let latencies = self.latencies.iter_mut().zip(&other.latencies);
        for (sum, more) in counts.into_iter().chain(latencies) {
            *sum = sum.saturating_add(*more);
        }
    }

    /// All calls, however they ended.
    #[must_use]
    pub fn total(&self) -> u64 {
        let ends = [self.answered, self.rejected, self.failed, self.invalid];
        ends.into_iter().fold(0, u64::saturating_add)
    }

    /// The calls as operators get them.
    #[must_use]
    pub fn counts(&self) -> CallCounts {
        CallCounts {
            sales: self.sales,
            denials: self.denials,
            answered: self.answered,
            rejected: self.rejected,
            failed: self.failed,
            invalid: self.invalid,
            latency_p50_us: self.percentile_us(50),
            latency_p99_us: self.percentile_us(99),
        }
    }

    /// Assumes that the calls in a bucket are spread evenly.
    fn percentile_us(&self, percent: u128) -> u64 {
        let buckets = self.latencies.iter().map(|calls| u128::from(*calls));
        // In hundredths of a call.
        let mut rank = buckets.clone().sum::<u128>() * percent;
        let mut lower = 0;
        for (calls, upper) in buckets.zip(LATENCY_BOUNDS_US) {
            if calls > 0 && rank <= 100 * calls {
                // At most the width of the bucket.
                return lower + (u128::from(upper - lower) * rank / (100 * calls)) as u64;
            }
            rank -= 100 * calls;
            lower = upper;
        }
        0
    }
}

impl CallStep {
    /// Adds the calls of another step, but not its time.
    fn add_calls(&mut self, other: &CallStep) {
        if let Some(calls) = &other.calls {
            self.calls.get_or_insert_default().add(calls);
        }
    }
}

/// The calls at one gateway process, in steps of [`ACTIVITY_STEP_MS`]. It holds as many steps as [`ACTIVITY_KEPT`] has.
#[derive(Clone, Debug, Default)]
pub struct History(BTreeMap<i64, CallStep>);

impl History {
    /// Adds a step to the one with the same start, as a later part of it.
    pub fn add(&mut self, step: &CallStep) {
        add_part(&mut self.0, step.start_ms, step);
        if self.0.len() > STEPS_MAX {
            self.0.pop_first();
        }
    }

    /// Replaces the step with the same start.
    pub fn replace(&mut self, step: &CallStep) {
        self.0.remove(&step.start_ms);
        self.add(step);
    }

    /// The steps that start at this instant or later, oldest first.
    pub fn since(&self, first_ms: i64) -> impl Iterator<Item = &CallStep> {
        self.0.range(first_ms..).map(|(_, step)| step)
    }
}

/// The sum of the steps of several gateways that start within `span_ms`, in steps of `step_ms`, oldest first.
pub fn sum<'a>(
    histories: impl IntoIterator<Item = &'a History>,
    span_ms: Range<i64>,
    step_ms: u32,
) -> Vec<CallStep> {
    let mut fine = BTreeMap::<i64, CallStep>::new();
    for history in histories {
        let steps = history.since(span_ms.start);
        for step in steps.take_while(|step| step.start_ms < span_ms.end) {
            let all = fine.entry(step.start_ms).or_default();
            // Gateways run side by side.
            all.observed_ms = all.observed_ms.max(step.observed_ms);
            all.add_calls(step);
        }
    }
    let mut coarse = BTreeMap::new();
    for (start_ms, step) in &fine {
        add_part(&mut coarse, step_start_ms(*start_ms, step_ms), step);
    }
    coarse.into_values().collect()
}

fn add_part(steps: &mut BTreeMap<i64, CallStep>, start_ms: i64, part: &CallStep) {
    let step = steps.entry(start_ms).or_default();
    step.start_ms = start_ms;
    step.observed_ms = step.observed_ms.saturating_add(part.observed_ms);
    step.add_calls(part);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(start_ms: i64, observed_ms: u64, sales: u64) -> CallStep {
        CallStep {
            start_ms,
            observed_ms,
            calls: Some(CallTally {
                sales,
                ..CallTally::default()
            }),
        }
    }

    fn history(steps: &[CallStep]) -> History {
        let mut history = History::default();
        steps.iter().for_each(|step| history.replace(step));
        history
    }

    #[test]
    fn gateways_add_their_calls_but_not_their_time() {
        let one = history(&[
            step(0, 4_000, 1),
            step(0, 10_000, 2),
            step(10_000, 10_000, 3),
        ]);
        let other = history(&[
            step(10_000, 5_000, 10),
            step(60_000, 1_000, 20),
            step(90_000, 1, 1),
        ]);
        assert_eq!(
            sum([&one, &other], 0..90_000, 30_000),
            [step(0, 20_000, 15), step(60_000, 1_000, 20)],
            "a step without a gateway is missing"
        );
    }

    #[test]
    fn a_history_forgets_its_oldest_steps() {
        let steps: Vec<_> = (0..STEPS_MAX as i64 + 5).map(|at| step(at, 1, 1)).collect();
        let kept: Vec<_> = history(&steps).since(0).cloned().collect();
        assert_eq!(kept, steps[5..]);
    }

    #[test]
    fn percentiles_lie_in_the_bucket_of_their_call() {
        let mut calls = CallTally::default();
        assert_eq!(calls.counts().latency_p99_us, 0);
        calls.latencies = vec![0; LATENCY_BOUNDS_US.len()];
        calls.latencies[latency_bucket(Duration::from_millis(4))] = 98;
        calls.latencies[latency_bucket(Duration::from_secs(3600))] = 2;
        let counts = calls.counts();
        assert_eq!(
            (counts.latency_p50_us, counts.latency_p99_us),
            (3_775, 7_500_000)
        );
    }
}
