//! Measures goodput, the answers a second, before, during and after a fault. Samples are taken while a run goes on
//! and evaluated by pure functions.
//!
//! A step is measured from the end of its last fault. Goodput has recovered when the last slump is over and the mean
//! from then on is back as well. A slump is a run of windows below [`SHARE`] that is long or deep. Shorter and
//! shallower dips are normal on a busy machine and are reported separately.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use quorate_harness::median;
use quorate_link::{Env, TaskHandle};

/// How often answers are counted.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);
/// Length of the window over which a rate is computed.
const WINDOW: Duration = Duration::from_secs(1);
/// The share of the usual rate that counts as recovered.
const SHARE: f64 = 0.95;
/// A run of windows below [`SHARE`] that lasts longer than this is a slump.
const DIP_MAX: Duration = Duration::from_millis(1_500);
/// So is one with a window below this share, however short.
const DEEP: f64 = 0.8;
/// How far the rate before a fault may lie below that of earlier steps. A lower rate is an effect of the earlier
/// faults and must not lower the target.
const SAG: f64 = 0.97;

/// A time, and the number of answers up to then.
type Sample = (Duration, u64);

/// How the rate developed after a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Recovery {
    /// Time from the end of the fault until the rate had recovered for good; `None`: it has not yet.
    pub(crate) after: Option<Duration>,
    /// How long it was below [`SHARE`] again after it had first recovered.
    pub(crate) relapse: Duration,
}

/// Counts answers until it is dropped.
pub(crate) struct Goodput {
    env: Env,
    samples: Arc<Mutex<Vec<Sample>>>,
    sampler: TaskHandle,
}

impl Goodput {
    pub(crate) fn watch(env: Env, answers: Arc<AtomicU64>) -> Self {
        let samples: Arc<Mutex<Vec<Sample>>> = Arc::default();
        let (to, clock) = (samples.clone(), env.clone());
        let sample = async move {
            loop {
                let now = (clock.monotonic(), answers.load(Ordering::Relaxed));
                to.lock().push(now);
                clock.sleep(SAMPLE_INTERVAL).await;
            }
        };
        let sampler = env.spawn("goodput", Box::pin(sample));
        Self {
            env,
            samples,
            sampler,
        }
    }

    /// The median rate of the last `time`, in answers a second.
    pub(crate) fn usual(&self, time: Duration) -> f64 {
        let since = self.env.monotonic().saturating_sub(time);
        let samples = self.samples.lock();
        let from = samples.partition_point(|(at, _)| *at < since);
        median(rates(&samples[from..]).map(|(_, rate)| rate))
    }

    /// The number of answers in each second since `begun`.
    pub(crate) fn by_second(&self, begun: Duration) -> Vec<u64> {
        let samples = self.samples.lock();
        let from = samples.partition_point(|(at, _)| *at < begun);
        let (mut seconds, mut next) = (Vec::new(), begun + Duration::from_secs(1));
        let mut counted = samples.get(from).map_or(0, |(_, count)| *count);
        for &(at, count) in &samples[from..] {
            if at >= next {
                seconds.push(count - counted);
                counted = count;
                next += Duration::from_secs(1);
            }
        }
        seconds
    }

    /// Measures until `until`, and then until the rate has recovered, but no longer than `limit` after `ended`.
    pub(crate) async fn recovery(
        &self,
        ended: Duration,
        usual: f64,
        until: Duration,
        limit: Duration,
    ) -> Recovery {
        loop {
            let now = self.env.monotonic();
            if now >= until {
                let recovery = recovery(&self.samples.lock(), ended, usual);
                if recovery.after.is_some() || now > ended + limit {
                    return recovery;
                }
            }
            self.env.sleep(SAMPLE_INTERVAL).await;
        }
    }
}

impl Drop for Goodput {
    fn drop(&mut self) {
        self.sampler.abort();
    }
}

/// The rate of each complete [`WINDOW`], one for each sample at which it begins.
fn rates(samples: &[Sample]) -> impl Iterator<Item = (Duration, f64)> {
    samples
        .iter()
        .enumerate()
        .filter_map(|(index, &(at, count))| {
            let later = &samples[index..];
            let end = later.partition_point(|(later, _)| *later < at + WINDOW);
            let &(until, until_count) = later.get(end)?;
            let rate = (until_count - count) as f64 / (until - at).as_secs_f64();
            Some((at, rate))
        })
}

/// The rate to compare with: the one just before the fault, corrected if it has sagged below those before earlier
/// steps, or if it exceeds what the clients ask for, as when delayed calls arrive at once.
pub(crate) fn usual_rate(before: f64, earlier: &[f64], requested: f64) -> f64 {
    before.max(SAG * median(earlier.to_vec())).min(requested)
}

/// Evaluates the samples since a fault ended.
fn recovery(samples: &[Sample], ended: Duration, usual: f64) -> Recovery {
    let samples = &samples[samples.partition_point(|(at, _)| *at < ended)..];
    let windows: Vec<(Duration, f64)> = rates(samples).collect();
    let is_good = |&(_, rate): &(Duration, f64)| rate >= SHARE * usual;
    let mut recovery = Recovery {
        after: None,
        relapse: Duration::ZERO,
    };
    let Some(first_good) = windows.iter().position(is_good) else {
        return recovery;
    };
    let mut back = first_good;
    let mut at = first_good;
    while let Some(dip) = windows[at..].iter().position(|window| !is_good(window)) {
        let begin = at + dip;
        let later = windows[begin..].iter().position(is_good);
        at = later.map_or(windows.len(), |later| begin + later);
        let end = windows.get(at).unwrap_or(&windows[at - 1]).0;
        let time = end - windows[begin].0;
        recovery.relapse += time;
        let is_deep = windows[begin..at]
            .iter()
            .any(|(_, rate)| *rate < DEEP * usual);
        if time > DIP_MAX || is_deep {
            back = at;
        }
    }
    let mean_is_back = |since: Duration| {
        let begin = samples.partition_point(|(at, _)| *at < since);
        let rest = samples.get(begin).zip(samples.last());
        rest.is_some_and(|((at, count), (until, until_count))| {
            let time = (*until - *at).as_secs_f64();
            (until_count - count) as f64 >= SHARE * usual * time
        })
    };
    let for_good = windows[back..]
        .iter()
        .find(|window| is_good(window) && mean_is_back(window.0));
    recovery.after = for_good.map(|(at, _)| *at - ended);
    recovery
}

#[cfg(test)]
mod tests {
    use std::ops::{Range, RangeInclusive};

    use super::*;

    const USUAL: f64 = 1_000.0;

    /// A sample every 50 ms for twenty seconds; `share` gives the share of the usual rate in each tenth of a second.
    fn played(share: impl Fn(u64) -> f64) -> Vec<Sample> {
        let mut answers = 0.0;
        let mut samples = vec![(Duration::ZERO, 0)];
        for twentieth in 0..400_u64 {
            answers += share(twentieth / 2) * USUAL / 20.0;
            let at = Duration::from_millis(50) * u32::try_from(twentieth + 1).unwrap_or(u32::MAX);
            samples.push((at, answers.round() as u64));
        }
        samples
    }

    /// The usual rate, except for these shares in these tenths of a second.
    fn except(shares: &[(Range<u64>, f64)]) -> impl Fn(u64) -> f64 {
        move |tenth| {
            let exception = shares.iter().find(|(tenths, _)| tenths.contains(&tenth));
            exception.map_or(1.0, |(_, share)| *share)
        }
    }

    #[test]
    fn a_rate_has_recovered_when_the_last_slump_is_over() {
        const ANY: RangeInclusive<u128> = 0..=u128::MAX;
        let limps = Vec::from_iter(
            (40..200)
                .step_by(20)
                .map(|from| (from.max(50)..from + 11, 0.88)),
        );
        // What happens, the second in which the fault ends, the shares, and the milliseconds until recovery and of relapse.
        #[rustfmt::skip]
        let cases = [
            ("no effect", 6, &[][..], Some(0..=0), 0..=0),
            // A window may begin one sample early: 95 % of the rate are enough.
            ("an outage", 6, &[(50..80, 0.0)], Some(1_950..=1_950), 0..=0),
            ("a lasting outage", 6, &[(50..1_000, 0.0)], None, 0..=0),
            ("a fault that ends early", 4, &[(40..100, 0.0)], Some(5_950..=5_950), 0..=0),
            ("a slump after a good second", 5, &[(50..60, 0.0), (80..150, 0.7)], Some(9_700..=10_000), 7_000..=8_000),
            ("a short and deep slump", 5, &[(120..125, 0.0)], Some(7_400..=7_500), ANY),
            ("a shallow and long slump", 5, &[(80..110, 0.9)], Some(5_000..=6_000), ANY),
            ("a lasting slump", 5, &[(100..1_000, 0.7)], None, ANY),
            ("a short dip", 5, &[(120..121, 0.1)], Some(0..=0), 700..=1_500),
            ("a burst of delayed answers", 5, &[(60..63, 5.0), (50..83, 0.0)], Some(3_200..=3_400), ANY),
            ("good windows between bad ones", 5, &limps, Some(10_000..=u128::MAX), ANY),
        ];
        for (what, ended, shares, after, relapse) in cases {
            let found = recovery(&played(except(shares)), Duration::from_secs(ended), USUAL);
            let is_on_time = match (after, found.after) {
                (Some(expected), Some(time)) => expected.contains(&time.as_millis()),
                (expected, time) => expected.is_none() && time.is_none(),
            };
            assert!(
                is_on_time && relapse.contains(&found.relapse.as_millis()),
                "{what}: {found:?}"
            );
        }
    }

    #[test]
    fn a_baseline_that_sags_hides_no_slump() {
        let earlier = [1_000.0, 1_010.0, 990.0];
        for (before, earlier, usual) in [
            (900.0, &earlier[..], 970.0),
            (990.0, &earlier, 990.0),
            (990.0, &[], 990.0),
            (1_050.0, &earlier, 1_005.0),
        ] {
            assert!((usual_rate(before, earlier, 1_005.0) - usual).abs() < 0.001);
        }
        // Compared with 90 % of the rate, 90 % would look like a full recovery.
        let sagged = |usual| recovery(&played(|_| 0.9), Duration::from_secs(5), usual).after;
        assert_eq!(sagged(900.0), Some(Duration::ZERO));
        assert_eq!(sagged(usual_rate(900.0, &[USUAL], USUAL)), None);
    }

    #[test]
    fn the_usual_rate_ignores_a_short_outage() {
        let samples = played(except(&[(50..80, 0.0)]));
        let rates: Vec<f64> = rates(&samples).map(|(_, rate)| rate).collect();
        assert!((median(rates) - USUAL).abs() < 20.0);
    }
}
