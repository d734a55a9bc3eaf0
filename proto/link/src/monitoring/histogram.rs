//! A histogram of durations. That of `prometheus-client` takes a lock for each observation.

use std::{
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

/// Counts durations in buckets, without a lock or an allocation.
#[derive(Debug)]
pub struct Histogram {
    bounds: &'static [f64],
    /// One more than `bounds`: the last one counts what exceeds them all.
    counts: Box<[AtomicU64]>,
    sum_us: AtomicU64,
}

/// The content of a [`Histogram`] at one time.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Distribution {
    /// The upper bound of each bucket in seconds, and the durations in it and in no lower one. The last bound is infinite.
    pub buckets: Vec<(f64, u64)>,
    /// Of all durations.
    pub sum: Duration,
}

impl Histogram {
    /// An empty histogram. `bounds`: the upper bounds of its buckets in seconds, ascending.
    #[must_use]
    pub fn new(bounds: &'static [f64]) -> Self {
        Self {
            bounds,
            counts: (0..=bounds.len()).map(|_| AtomicU64::new(0)).collect(),
            sum_us: AtomicU64::new(0),
        }
    }

    /// Adds a duration.
    pub fn observe(&self, duration: Duration) {
        let seconds = duration.as_secs_f64();
        let bucket = self.bounds.partition_point(|bound| *bound < seconds);
        self.counts[bucket].fetch_add(1, Relaxed);
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        self.sum_us.fetch_add(micros, Relaxed);
    }

    /// The number of durations so far.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.counts.iter().map(|count| count.load(Relaxed)).sum()
    }

    /// The durations so far.
    #[must_use]
    pub fn read(&self) -> Distribution {
        let bounds = self.bounds.iter().copied().chain([f64::INFINITY]);
        let counts = self.counts.iter().map(|count| count.load(Relaxed));
        Distribution {
            buckets: bounds.zip(counts).collect(),
            sum: Duration::from_micros(self.sum_us.load(Relaxed)),
        }
    }
}

impl Distribution {
    /// The number of durations.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.buckets.iter().map(|(_, count)| count).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_includes_its_upper_bound() {
        let histogram = Histogram::new(&[0.25, 1.0]);
        for ms in [0, 250, 251, 1000, 1001] {
            histogram.observe(Duration::from_millis(ms));
        }
        let read = histogram.read();
        assert_eq!(read.buckets, [(0.25, 2), (1.0, 2), (f64::INFINITY, 1)]);
        assert_eq!(read.sum, Duration::from_millis(2502));
        assert_eq!((read.count(), histogram.count()), (5, 5));
    }
}
