//! Turns readings of the gateway's counters into the history of its calls, and the calls of the last seconds.

use std::{collections::VecDeque, time::Duration};

use quorate_proto::{
    activity::{History, step_start_ms},
    admin::GetAdmissionResponse,
    internal::{CallStep, CallTally, GatewaySummary},
    limits::ACTIVITY_STEP_MS,
};

use crate::limits;

/// The counters at one moment. They count from the start of the gateway.
#[derive(Clone, Default)]
pub(super) struct Sample {
    /// By the monotonic clock.
    pub(super) at: Duration,
    pub(super) calls: CallTally,
    pub(super) admission: GetAdmissionResponse,
}

/// What the samples so far have shown.
pub(super) struct Samples {
    pub(super) history: History,
    /// Oldest first, and never empty. The first is about [`limits::RECENT_TIME`] old.
    recent: VecDeque<Sample>,
}

impl Samples {
    /// For counters that are zero at this monotonic time.
    pub(super) fn new(at: Duration) -> Samples {
        let zero = Sample {
            at,
            ..Sample::default()
        };
        Samples {
            history: History::default(),
            recent: [zero].into(),
        }
    }

    /// Adds a sample that was taken at `now_ms`, Unix milliseconds, and updates what the summary says about calls.
    pub(super) fn add(&mut self, sample: Sample, now_ms: i64, summary: &mut GatewaySummary) {
        let last = &self.recent[self.recent.len() - 1];
        let calls = difference(&sample.calls, &last.calls);
        if calls.failed > 0 {
            summary.failures_in_a_row += calls.failed;
            summary.failed_ms = now_ms;
        }
        if calls.answered > 0 {
            summary.failures_in_a_row = 0;
            summary.answered_ms = now_ms;
        }
        if calls.sales > 0 {
            summary.sold_ms = now_ms;
        }
        // After a stall the calls count for one step, and the steps before it stay unknown.
        let elapsed_ms = sample.at.saturating_sub(last.at).as_millis();
        let observed_ms = elapsed_ms.min(ACTIVITY_STEP_MS.into()) as u32;
        self.history.add(&CallStep {
            start_ms: step_start_ms(now_ms - i64::from(observed_ms / 2), ACTIVITY_STEP_MS),
            observed_ms: observed_ms.into(),
            calls: Some(calls),
        });

        let slack = Duration::from_millis((limits::ACTIVITY_INTERVAL_MS / 2).into());
        let is_old = |it: &Sample| it.at + limits::RECENT_TIME <= sample.at + slack;
        while self.recent.get(1).is_some_and(is_old) {
            self.recent.pop_front();
        }
        summary.recent = Some(difference(&sample.calls, &self.recent[0].calls));
        summary.admission = Some(self.with_recent(sample.admission.clone()));
        self.recent.push_back(sample);
    }

    /// Fills in what each type of site was recently served and rejected, and the connections that were refused.
    pub(super) fn with_recent(&self, mut now: GetAdmissionResponse) -> GetAdmissionResponse {
        for calls in &mut now.site_types {
            let mut earlier = self.recent[0].admission.site_types.iter();
            let earlier = earlier.find(|it| it.site_type == calls.site_type);
            let (served, rejected) =
                earlier.map_or((0, 0), |it| (it.served_total, it.rejected_total));
            calls.served_recently = calls.served_total.saturating_sub(served);
            calls.rejected_recently = calls.rejected_total.saturating_sub(rejected);
        }
        let refused = self.recent[0].admission.connections_refused_total;
        now.connections_refused_recently = now.connections_refused_total.saturating_sub(refused);
        now
    }
}

fn difference(now: &CallTally, earlier: &CallTally) -> CallTally {
    let more = |count: fn(&CallTally) -> u64| count(now).saturating_sub(count(earlier));
    let earlier_latencies = earlier.latencies.iter().chain(std::iter::repeat(&0));
    let latencies = now.latencies.iter().zip(earlier_latencies);
    let mut latencies: Vec<u64> = latencies
        .map(|(now, earlier)| now.saturating_sub(*earlier))
        .collect();
    while latencies.last() == Some(&0) {
        latencies.pop();
    }
    CallTally {
        sales: more(|calls| calls.sales),
        denials: more(|calls| calls.denials),
        answered: more(|calls| calls.answered),
        rejected: more(|calls| calls.rejected),
        failed: more(|calls| calls.failed),
        invalid: more(|calls| calls.invalid),
        latencies,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    /// A sample each second: one answered call in each of the first 15, then one failed call in each.
    fn after(seconds: u64) -> (Samples, GatewaySummary) {
        let (mut samples, mut summary) = (Samples::new(Duration::ZERO), GatewaySummary::default());
        for second in 1..=seconds {
            let sample = Sample {
                at: Duration::from_secs(second),
                calls: CallTally {
                    answered: second.min(15),
                    failed: second.saturating_sub(15),
                    ..CallTally::default()
                },
                ..Sample::default()
            };
            samples.add(sample, 1000 * second as i64, &mut summary);
        }
        (samples, summary)
    }

    #[test]
    fn the_summary_has_the_last_ten_seconds_and_the_failures_since_the_last_verdict() {
        let (_, summary) = after(22);
        let recent = summary.recent.unwrap();
        assert_eq!((recent.answered, recent.failed), (3, 7));
        assert_eq!(summary.failures_in_a_row, 7);
        assert_eq!((summary.answered_ms, summary.failed_ms), (15_000, 22_000));
    }

    #[test]
    fn each_call_is_in_the_step_in_which_it_ended() {
        let (samples, _) = after(22);
        let steps = samples.history.since(0).map(|step| {
            let calls = step.calls.as_ref().unwrap();
            (
                step.start_ms,
                step.observed_ms,
                calls.answered,
                calls.failed,
            )
        });
        assert_eq!(
            steps.collect::<Vec<_>>(),
            [
                (0, 10_000, 10, 0),
                (10_000, 10_000, 5, 5),
                (20_000, 2_000, 0, 2)
            ]
        );
    }
}
