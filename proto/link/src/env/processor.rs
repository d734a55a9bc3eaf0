//! Measures how much of the processor time that this process can get is in use.

use std::{path::Path, thread, time::Duration};

use rustix::time::{ClockId, clock_gettime};

use super::cgroups::{ControlGroup, ReadFile, read_file};
use crate::limits;

/// Compares each reading with the one before.
pub struct ProcessorMeter {
    last: Reading,
    percent: Option<u32>,
}

#[derive(Clone, Copy, Default)]
struct Reading {
    /// Monotonic.
    at: Duration,
    process_time: Duration,
    /// The ticks of all processors of the machine, and those in which they had nothing to run.
    ticks: u64,
    idle_ticks: u64,
}

impl ProcessorMeter {
    /// Takes the first reading.
    #[must_use]
    pub fn start() -> Self {
        Self {
            last: Reading::take(&read_file),
            percent: None,
        }
    }

    /// The use in the last seconds: that of the process's cores or quota, or that of the whole machine if it is higher. `None` at first.
    pub fn percent(&mut self) -> Option<u32> {
        if time(ClockId::Monotonic) >= self.last.at + limits::PROCESSOR_READING_INTERVAL {
            let now = Reading::take(&read_file);
            let cores = thread::available_parallelism().map_or(1.0, |it| it.get() as f64);
            let cores = quota(&read_file).map_or(cores, |quota| quota.min(cores));
            self.percent = Some(now.percent_since(&self.last, cores));
            self.last = now;
        }
        self.percent
    }
}

impl Reading {
    fn take(read: ReadFile) -> Self {
        let stat = read(Path::new("/proc/stat"));
        // User, nice, system, idle, waiting for a disk, two kinds of interrupts, and stolen.
        let ticks = stat.split_whitespace().skip(1).take(8);
        let ticks: Vec<u64> = ticks.map_while(|it| it.parse().ok()).collect();
        // Work of a lower priority gives way to a sale.
        let idle_ticks = [1, 3, 4].iter().filter_map(|at| ticks.get(*at)).sum();
        Self {
            at: time(ClockId::Monotonic),
            process_time: time(ClockId::ProcessCPUTime),
            ticks: ticks.iter().sum(),
            idle_ticks,
        }
    }

    fn percent_since(&self, earlier: &Self, cores: f64) -> u32 {
        let used = self.process_time.saturating_sub(earlier.process_time);
        let own = used.div_duration_f64(self.at - earlier.at) / cores;
        let ticks = self.ticks.saturating_sub(earlier.ticks);
        let busy = ticks.saturating_sub(self.idle_ticks.saturating_sub(earlier.idle_ticks));
        let machine = (100 * busy).checked_div(ticks).unwrap_or(0);
        ((100.0 * own).round() as u64).max(machine).min(100) as u32
    }
}

/// The lowest limit of the process's control groups, in cores.
fn quota(read: ReadFile) -> Option<f64> {
    let groups = ControlGroup::all_with("cpu", read);
    let directories = groups.iter().flat_map(ControlGroup::with_parents);
    let limits = directories.filter_map(|directory| {
        // Version 2 has both numbers in the first file. No limit is `max` there, and -1 in version 1.
        let files = ["cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"];
        let text = files.map(|name| read(&directory.join(name))).join(" ");
        let mut numbers = text.split_whitespace().map(str::parse::<u32>);
        let (quota, period) = (numbers.next()?.ok()?, numbers.next()?.ok()?);
        Some(f64::from(quota) / f64::from(period))
    });
    limits.min_by(f64::total_cmp)
}

fn time(clock: ClockId) -> Duration {
    clock_gettime(clock).try_into().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_higher_of_the_own_use_and_that_of_the_machine_counts() {
        let percent = |process_ms, stat: &'static str, cores| {
            let now = Reading {
                at: Duration::from_secs(1),
                process_time: Duration::from_millis(process_ms),
                ..Reading::take(&|_| stat.to_owned())
            };
            now.percent_since(&Reading::default(), cores)
        };
        let calm = "cpu  10 50 10 300 30 0 0 0 0 0\ncpu0 1 2 3";
        assert_eq!(percent(100, calm, 4.0), 5);
        assert_eq!(percent(450, calm, 0.5), 90);
        assert_eq!(percent(100, "cpu  300 0 60 40 0 0 0 0", 4.0), 90);
        assert_eq!(percent(900, "", 0.5), 100);
    }

    #[test]
    fn the_lowest_limit_of_either_version_is_found() {
        let found = |membership: &'static str, mount: &'static str| {
            quota(&|path| match path.to_str().unwrap_or_default() {
                "/proc/self/cgroup" => membership.to_owned(),
                "/proc/self/mountinfo" => mount.to_owned(),
                "/two/a/b/cpu.max" => "max 100000\n".to_owned(),
                "/two/a/cpu.max" => "150000 100000\n".to_owned(),
                "/one/a/cpu.cfs_quota_us" => "-1\n".to_owned(),
                "/one/a/b/cpu.cfs_quota_us" => "5000\n".to_owned(),
                other if other.starts_with("/one") && other.ends_with("period_us") => {
                    "20000\n".to_owned()
                }
                _ => String::new(),
            })
        };
        assert_eq!(
            found("0::/a/b", "35 24 0:30 / /two rw - cgroup2 cgroup2 rw"),
            Some(1.5)
        );
        let first = "35 24 0:30 / /one rw - cgroup cgroup rw,cpu";
        assert_eq!(found("1:cpu:/a/b", first), Some(0.25));
        assert_eq!(found("1:cpu:/a", first), None);
    }
}
