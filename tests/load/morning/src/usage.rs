//! What each kind of process uses of the machine.

use std::{collections::HashMap, time::Duration};

use quorate_meter::machine;
use serde::{Deserialize, Serialize};

use crate::clock::Window;

/// The peak is the mean of so many samples in a row.
const PEAK_SAMPLES: usize = 10;
/// A machine with less idle time than this part of its cores has none to spare.
const IDLE_PART_MIN: f64 = 0.1;
/// Servers that use this part of their share have none to spare. The kernel's accounting leaves a few percent unused.
const SHARE_PART_MAX: f64 = 0.93;
/// Other work takes about a tenth of a quiet machine.
const OTHER_PART_MAX: f64 = 0.25;
/// With less available memory than this, the operating system no longer caches the tables.
const AVAILABLE_BYTES_MIN: u64 = 1 << 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Nodes,
    Gateways,
    PublicGateway,
    Archiver,
    Generators,
    /// This process.
    PublicReaders,
}

/// In the order of [`Kind`].
pub(crate) const NAMES: [&str; 6] = [
    "nodes",
    "gateways for terminals",
    "the public gateway",
    "the archiver",
    "generators of terminals",
    "readers of the public API",
];

/// Reads the kernel's counters whenever it is asked to.
#[derive(Default)]
pub(crate) struct Meter {
    /// The processor time of each process at the last sample.
    known: HashMap<u32, Duration>,
    samples: Vec<Sample>,
}

/// Times are sums since some earlier instant.
#[derive(Clone, Default)]
struct Sample {
    at: Duration,
    used: [Duration; NAMES.len()],
    resident_bytes: [u64; NAMES.len()],
    idle: Duration,
    available_bytes: u64,
}

/// What was used in a window.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Usage {
    pub(crate) mean: Cores,
    /// In the ten seconds with the least idle time.
    pub(crate) peak: Cores,
    /// The most that all processes of each kind had together.
    pub(crate) resident_bytes: [u64; NAMES.len()],
    /// The least that the machine had.
    pub(crate) available_bytes: u64,
}

/// Processor time divided by real time.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Cores {
    pub(crate) by_kind: [f64; NAMES.len()],
    /// Other processes, the kernel's threads, and the host of a virtual machine.
    pub(crate) other: f64,
    pub(crate) idle: f64,
}

impl Meter {
    pub(crate) fn sample(&mut self, at: Duration, processes: &[(Kind, u32)]) {
        let mut sample = Sample {
            at,
            used: self.samples.last().map(|it| it.used).unwrap_or_default(),
            idle: machine::idle_time(),
            available_bytes: machine::available_bytes(),
            ..Sample::default()
        };
        for &(kind, pid) in processes {
            // A generator may have just ended.
            if let Ok(used) = machine::coarse_cpu_time(pid) {
                let before = self.known.insert(pid, used).unwrap_or_default();
                sample.used[kind as usize] += used.saturating_sub(before);
            }
            sample.resident_bytes[kind as usize] += machine::resident_bytes(pid).unwrap_or(0);
        }
        self.samples.push(sample);
    }

    /// `None`: the window has fewer than two samples.
    pub(crate) fn usage(&self, window: Window) -> Option<Usage> {
        let inside: Vec<_> = self.samples.iter().filter(|it| window.has(it.at)).collect();
        let [first, .., last] = inside[..] else {
            return None;
        };
        let runs = inside.windows(inside.len().min(PEAK_SAMPLES + 1));
        let runs = runs.map(|run| Cores::between(run[0], run[run.len() - 1]));
        let most = |kind: usize| inside.iter().map(|it| it.resident_bytes[kind]).max();
        Some(Usage {
            mean: Cores::between(first, last),
            peak: runs.min_by(|one, other| one.idle.total_cmp(&other.idle))?,
            resident_bytes: std::array::from_fn(|kind| most(kind).unwrap_or(0)),
            available_bytes: inside.iter().map(|it| it.available_bytes).min()?,
        })
    }
}

impl Cores {
    pub(crate) const fn of(&self, kind: Kind) -> f64 {
        self.by_kind[kind as usize]
    }

    /// Whether other work, such as a compiler, has competed with the servers for processor time.
    pub(crate) fn is_disturbed(&self) -> bool {
        let all = self.by_kind.iter().sum::<f64>() + self.other + self.idle;
        self.idle < IDLE_PART_MIN * all && self.other > OTHER_PART_MAX * all
    }

    fn between(first: &Sample, last: &Sample) -> Self {
        let of = |time: Duration| time.div_duration_f64(last.at - first.at);
        let by_kind = std::array::from_fn(|kind| of(last.used[kind] - first.used[kind]));
        let idle = of(last.idle.saturating_sub(first.idle));
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            by_kind,
            other: (cores as f64 - idle - by_kind.iter().sum::<f64>()).max(0.0),
            idle,
        }
    }
}

impl Usage {
    /// What limits the size of a morning on this machine, as a sentence. `share_used`: the part of their share that confined servers
    /// have used at the peak.
    pub(crate) fn limit(&self, share_used: Option<f64>) -> String {
        let Cores {
            by_kind,
            other,
            idle,
        } = &self.peak;
        let all = by_kind.iter().sum::<f64>() + other + idle;
        let users = NAMES
            .into_iter()
            .zip(by_kind)
            .chain([("other work", other)]);
        let (name, cores) = users
            .max_by(|one, other| one.1.total_cmp(other.1))
            .expect("there are some");
        let limit = match (
            idle / all < IDLE_PART_MIN || share_used.is_some_and(|it| it >= SHARE_PART_MAX),
            self.available_bytes < AVAILABLE_BYTES_MIN,
        ) {
            (true, true) => "Processor time and memory limit the size",
            (true, false) => "Processor time limits the size",
            (false, true) => "Memory limits the size",
            (false, false) => "Neither processor time nor memory is used up",
        };
        let share = share_used.map_or(String::new(), |it| {
            format!("the servers used {:.0} % of their share, ", 100.0 * it)
        });
        format!(
            "{limit}. At the peak, {share}{:.0} % of the machine's cores were idle, and most time went to {name}: {:.0} %. \
             At least {:.1} GiB of memory were available.",
            100.0 * idle / all,
            100.0 * cores / all,
            self.available_bytes as f64 / f64::from(1 << 30),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_that_use_their_whole_share_lack_time_on_an_idle_machine() {
        let cores = Cores {
            by_kind: [0.2; NAMES.len()],
            other: 0.0,
            idle: 0.8,
        };
        let usage = Usage {
            mean: cores.clone(),
            peak: cores,
            resident_bytes: [0; NAMES.len()],
            available_bytes: u64::MAX,
        };
        for (share_used, verdict) in [
            (None, "Neither"),
            (Some(0.5), "Neither"),
            (Some(0.97), "Processor time limits"),
        ] {
            assert!(usage.limit(share_used).starts_with(verdict));
        }
    }
}
