//! How fast a core is. That of a virtual machine shares its execution units and caches with other guests, and can lose half
//! of its speed for seconds or minutes without any stolen time.

use std::{
    io::{self, Read as _, Write as _},
    os::unix::net::UnixStream,
    sync::Arc,
    thread,
    time::Duration,
};

use parking_lot::Mutex;
use rustix::{
    thread::{CpuSet, sched_setaffinity},
    time::{ClockId, clock_gettime},
};

/// Between two samples. They take about a hundredth of the core.
const INTERVAL: Duration = Duration::from_millis(40);
/// The messages of a sample, and the numbers in each.
const MESSAGES: (u32, u32) = (30, 10);
/// The time of a sample on the reference core: one of a Xeon with 2.0 GHz, which no other guest uses.
const REFERENCE: Duration = Duration::from_micros(180);

/// Repeats a short computation on one core and notes the processor time that it takes, until it is dropped.
pub(crate) struct SpeedMeter {
    samples: Arc<Mutex<Vec<Duration>>>,
}

/// A moment from which the speed is measured.
#[derive(Clone, Copy)]
pub(crate) struct Mark(usize);

impl SpeedMeter {
    /// Starts a thread on this core.
    ///
    /// # Panics
    /// That thread panics if the process may not use the core, or cannot open a socket.
    pub(crate) fn start(core: usize) -> Self {
        let samples = Arc::new(Mutex::new(Vec::new()));
        let noted = Arc::downgrade(&samples);
        thread::spawn(move || {
            let mut cores = CpuSet::new();
            cores.set(core);
            sched_setaffinity(None, &cores).expect("the cluster runs on this core");
            let sockets = UnixStream::pair().expect("two sockets are left");
            loop {
                #[allow(
                    clippy::disallowed_methods,
                    reason = "a thread of its own, on one core"
                )]
                thread::sleep(INTERVAL);
                let sample = sample(&sockets).expect("both sockets are open");
                match noted.upgrade() {
                    Some(samples) => samples.lock().push(sample),
                    None => return,
                }
            }
        });
        Self { samples }
    }

    /// This moment.
    pub(crate) fn mark(&self) -> Mark {
        Mark(self.samples.lock().len())
    }

    /// The mean speed since the mark, as a multiple of that of the reference core.
    pub(crate) fn since(&self, mark: Mark) -> f64 {
        relative_speed(&self.samples.lock(), mark)
    }

    /// The same for the last second.
    pub(crate) fn current(&self) -> f64 {
        let samples = INTERVAL.as_secs_f64().recip() as usize;
        self.since(Mark(self.mark().0.saturating_sub(samples)))
    }
}

fn relative_speed(samples: &[Duration], Mark(first): Mark) -> f64 {
    let since = &samples[first..];
    if since.is_empty() {
        return 1.0;
    }
    since.len() as f64 * REFERENCE.div_duration_f64(since.iter().sum())
}

/// Formats numbers and sends them through a socket. Beside another guest, arithmetic slows down more than a server does, and the
/// kernel less.
fn sample((sender, receiver): &(UnixStream, UnixStream)) -> io::Result<Duration> {
    let (mut sender, mut receiver, started) = (sender, receiver, thread_time());
    let ((messages, numbers), mut message) = (MESSAGES, Vec::new());
    for first in 0..messages {
        message.clear();
        for number in first * numbers..(first + 1) * numbers {
            write!(message, "{}", f64::from(number).sqrt())?;
        }
        sender.write_all(&message)?;
        receiver.read_exact(&mut message)?;
    }
    Ok(thread_time() - started)
}

fn thread_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::try_from(time).expect("processor time is not negative")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_samples_are_compared_with_the_reference() {
        let samples = [4, 2, 3, 5].map(|halves| REFERENCE * halves / 2);
        let percent = |first| (100.0 * relative_speed(&samples, Mark(first))).round();
        assert_eq!([2, 3, 4].map(percent), [50.0, 40.0, 100.0]);
    }
}
