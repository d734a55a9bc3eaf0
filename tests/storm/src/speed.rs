//! How fast a core is. That of a virtual machine shares its execution units and caches with other guests, and can lose half
//! of its speed for seconds or minutes without any stolen time.

use std::{
    hint::black_box,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
    time::Duration,
};

use rustix::{
    thread::{CpuSet, sched_setaffinity},
    time::{ClockId, clock_gettime},
};

/// Between two samples. They take about a thousandth of the core.
const INTERVAL: Duration = Duration::from_millis(40);
/// Steps of the computation in a sample.
const STEPS: u64 = 20_000;

/// Repeats a short computation on one core and notes the processor time that it takes, until it is dropped.
pub struct SpeedMeter {
    samples: Arc<Mutex<Vec<Duration>>>,
}

/// A moment from which the speed is measured.
#[derive(Clone, Copy)]
pub struct Mark(usize);

impl SpeedMeter {
    /// Starts a thread on this core.
    ///
    /// # Panics
    /// That thread panics if the process may not use the core.
    #[must_use]
    pub fn start(core: usize) -> Self {
        let samples = Arc::new(Mutex::new(Vec::new()));
        let noted = Arc::downgrade(&samples);
        thread::spawn(move || {
            let mut cores = CpuSet::new();
            cores.set(core);
            sched_setaffinity(None, &cores).expect("the cluster runs on this core");
            loop {
                #[allow(
                    clippy::disallowed_methods,
                    reason = "a thread of its own, on one core"
                )]
                thread::sleep(INTERVAL);
                let sample = sample();
                match noted.upgrade() {
                    Some(samples) => lock(&samples).push(sample),
                    None => return,
                }
            }
        });
        Self { samples }
    }

    /// This moment.
    #[must_use]
    pub fn mark(&self) -> Mark {
        Mark(lock(&self.samples).len())
    }

    /// The mean speed since the mark, as a share of the highest one so far. The best sample in a hundred counts as that, because
    /// single ones can be too short.
    #[must_use]
    pub fn since(&self, mark: Mark) -> f64 {
        relative_speed(&lock(&self.samples), mark)
    }
}

fn relative_speed(samples: &[Duration], Mark(first): Mark) -> f64 {
    let since = &samples[first..];
    if since.is_empty() {
        return 1.0;
    }
    let mut all = samples.to_vec();
    let (_, fastest, _) = all.select_nth_unstable(samples.len() / 100);
    since.len() as f64 * fastest.div_duration_f64(since.iter().sum())
}

/// The chains are independent, so that they keep all execution units busy.
fn sample() -> Duration {
    let started = thread_time();
    let mut chains = black_box([1_u64, 2, 3, 4, 5, 6]);
    for step in 0..STEPS {
        for (chain, bits) in chains.iter_mut().zip(1..) {
            *chain = chain.wrapping_add(chain.rotate_left(bits) ^ step);
        }
    }
    black_box(chains);
    thread_time() - started
}

fn thread_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::try_from(time).expect("processor time is not negative")
}

fn lock(samples: &Mutex<Vec<Duration>>) -> MutexGuard<'_, Vec<Duration>> {
    samples.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_samples_are_compared_with_the_fastest_of_all() {
        let samples = [40, 20, 30, 50].map(Duration::from_micros);
        let percent = |first| (100.0 * relative_speed(&samples, Mark(first))).round();
        assert_eq!([2, 3, 4].map(percent), [50.0, 40.0, 100.0]);
    }
}
