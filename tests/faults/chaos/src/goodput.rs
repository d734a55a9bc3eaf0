//! Measures goodput, the answers a second, before, during and after a fault. Samples are taken while a run goes on
//! and evaluated by pure functions.
//!
//! A step is measured from the end of its last fault. Goodput has recovered when the last slump is over and the mean
//! from then on is back as well. A slump is a run of windows below [`SHARE`] that is long or deep. Shorter and
//! shallower dips are normal on a busy machine and are reported separately.

use std::{
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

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
                lock(&to).push(now);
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
        let samples = lock(&self.samples);
        let from = samples.partition_point(|(at, _)| *at < since);
        median(rates(&samples[from..]).map(|(_, rate)| rate))
    }

    /// The number of answers in each second since `begun`.
    pub(crate) fn by_second(&self, begun: Duration) -> Vec<u64> {
        let samples = lock(&self.samples);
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
                let recovery = recovery(&lock(&self.samples), ended, usual);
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

fn lock(samples: &Mutex<Vec<Sample>>) -> MutexGuard<'_, Vec<Sample>> {
    samples.lock().unwrap_or_else(PoisonError::into_inner)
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

    /// Milliseconds until the rate had recovered, and milliseconds of relapse.
    fn recovered(ended_ms: u64, share: impl Fn(u64) -> f64) -> (Option<u64>, u64) {
        let recovery = recovery(&played(share), Duration::from_millis(ended_ms), USUAL);
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        (recovery.after.map(millis), millis(recovery.relapse))
    }

    /// No answers in these tenths of a second, the usual rate in all others.
    fn out(tenths: std::ops::Range<u64>) -> impl Fn(u64) -> f64 {
        move |tenth| f64::from(u8::from(!tenths.contains(&tenth)))
    }

    #[test]
    fn an_unaffected_rate_has_recovered_at_once() {
        assert_eq!(recovered(6_000, |_| 1.0), (Some(0), 0));
    }

    #[test]
    fn a_rate_has_recovered_when_the_outage_is_over() {
        // A window may begin one sample early: 95 % of the rate are enough.
        assert_eq!(recovered(6_000, out(50..80)), (Some(1_950), 0));
        assert_eq!(recovered(6_000, out(50..1_000)), (None, 0));
    }

    #[test]
    fn a_fault_that_ends_early_is_measured_from_its_end() {
        assert_eq!(recovered(4_000, out(40..100)), (Some(5_950), 0));
    }

    #[test]
    fn a_slump_after_a_good_second_is_not_yet_recovery() {
        let refilled = |tenth: u64| match tenth {
            50..60 => 0.0,
            80..150 => 0.7,
            _ => 1.0,
        };
        let (after, relapse) = recovered(5_000, refilled);
        assert!(
            after.is_some_and(|ms| (9_700..=10_000).contains(&ms)),
            "{after:?}"
        );
        assert!((7_000..=8_000).contains(&relapse), "{relapse}");
        // Short, but deep.
        let (after, _) = recovered(5_000, out(120..125));
        assert!(
            after.is_some_and(|ms| (7_400..=7_500).contains(&ms)),
            "{after:?}"
        );
        // Shallow, but long.
        let (after, _) = recovered(
            5_000,
            |tenth| if (80..110).contains(&tenth) { 0.9 } else { 1.0 },
        );
        assert!(
            after.is_some_and(|ms| (5_000..=6_000).contains(&ms)),
            "{after:?}"
        );
    }

    #[test]
    fn a_slump_that_lasts_leaves_the_rate_unrecovered() {
        let (after, _) = recovered(5_000, |tenth| if tenth < 100 { 1.0 } else { 0.7 });
        assert_eq!(after, None);
    }

    #[test]
    fn a_short_dip_is_reported_and_is_no_slump() {
        let (after, relapse) = recovered(5_000, |tenth| if tenth == 120 { 0.1 } else { 1.0 });
        assert_eq!(after, Some(0));
        assert!((700..=1_500).contains(&relapse), "{relapse}");
    }

    #[test]
    fn a_burst_of_delayed_answers_is_not_recovery() {
        // All waiting clients are answered at once, then nothing for two seconds.
        let burst = |tenth: u64| match tenth {
            50..60 | 63..83 => 0.0,
            60..63 => 5.0,
            _ => 1.0,
        };
        let (after, _) = recovered(5_000, burst);
        assert!(
            after.is_some_and(|ms| (3_200..=3_400).contains(&ms)),
            "{after:?}"
        );
    }

    #[test]
    fn good_windows_between_bad_ones_are_not_recovery() {
        let limps = |tenth: u64| match tenth {
            50.. if tenth % 20 < 11 => 0.88,
            _ => 1.0,
        };
        let (after, _) = recovered(5_000, limps);
        assert!(after.is_some_and(|ms| ms >= 10_000), "{after:?}");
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
        let samples = played(out(50..80));
        let rates: Vec<f64> = rates(&samples).map(|(_, rate)| rate).collect();
        assert!((median(rates) - USUAL).abs() < 20.0);
    }
}
