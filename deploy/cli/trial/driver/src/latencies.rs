//! Percentiles of times, and whether a load generator kept up.

use std::time::Duration;

use hdrhistogram::Histogram;
use rustix::time::{ClockId, clock_gettime};

/// The precision of a percentile, decimal digits.
const DIGITS: u8 = 3;

/// A generator that uses more of its threads than this delays the answers that it measures.
const BUSY_MAX: f64 = 0.95;

/// A generator that starts one arrival in a hundred later than this does not keep its schedule. Timers are late by up to 2 ms.
const LATE_MAX: Duration = Duration::from_millis(10);

/// A histogram of times, in microseconds. It grows with the longest time.
#[derive(Clone, Debug)]
pub struct Latencies(Histogram<u64>);

impl Latencies {
    /// Counts one time.
    pub fn add(&mut self, time: Duration) {
        self.0 += micros(time);
    }

    /// The number of times.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.0.len()
    }

    /// The time that this share of all times does not exceed, rounded up by at most a thousandth. Zero if there are none.
    #[must_use]
    pub fn at(&self, share: f64) -> Duration {
        Duration::from_micros(self.0.value_at_quantile(share))
    }

    /// [`Self::at`] in milliseconds.
    #[must_use]
    pub fn ms_at(&self, share: f64) -> f64 {
        self.at(share).as_secs_f64() * 1e3
    }

    /// The mean time.
    #[must_use]
    pub fn mean(&self) -> Duration {
        Duration::from_micros(self.0.mean().round() as u64)
    }
}

impl Default for Latencies {
    fn default() -> Self {
        Self(Histogram::new(DIGITS).expect("the precision is a constant"))
    }
}

impl FromIterator<Duration> for Latencies {
    fn from_iter<I: IntoIterator<Item = Duration>>(times: I) -> Self {
        let mut latencies = Self::default();
        times.into_iter().for_each(|time| latencies.add(time));
        latencies
    }
}

/// Whether the latencies that a generator measures are its own. `busy` is the share of its threads that it used, and `late_p99` the
/// delay that 99 of 100 arrivals did not exceed.
#[must_use]
pub fn is_saturated(busy: f64, late_p99: Duration) -> bool {
    busy > BUSY_MAX || late_p99 > LATE_MAX
}

/// The processor time that this process has used.
#[must_use]
pub fn processor_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default()
}

/// A time in whole microseconds.
#[must_use]
pub fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_processor_time_grows() {
        let before = processor_time();
        (0..20_000_000).for_each(|number| _ = std::hint::black_box(number));
        assert!(processor_time() > before);
    }

    #[test]
    fn percentiles_are_rounded_up_by_at_most_a_thousandth() {
        let times = (1..1000).chain([10_000_000]).rev();
        let latencies = Latencies::from_iter(times.map(Duration::from_millis));
        for (share, ms) in [(0.5, 500.0), (0.99, 990.0), (0.999, 999.0), (1.0, 1e7)] {
            let found = latencies.ms_at(share);
            assert!((ms..=ms * 1.001).contains(&found), "{share}: {found}");
        }
        assert_eq!(Latencies::default().at(0.99), Duration::ZERO);
    }
}
