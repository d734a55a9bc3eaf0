//! Keeps the work of a low-priority thread from using up a CPU limit.
//!
//! A priority only orders the threads that are ready to run. Under the limit of a container, a background thread runs whenever the others
//! wait for the network. It so spends their quota, and the kernel then throttles the whole process. Therefore, while the process is being
//! throttled, such a thread sleeps whenever it has had more time than its priority would give it on a busy core.

use std::{path::PathBuf, thread, time::Duration};

use rustix::time::{ClockId, clock_gettime};

use super::cgroups::{ControlGroup, ReadFile, number_after, read_file};
use crate::limits;

/// A long job of the calling thread.
pub struct BackgroundJob {
    /// The files `cpu.stat` of the control groups that have a limit.
    counters: Vec<PathBuf>,
    budget: Budget,
}

/// One reading of the clocks and counters.
#[derive(Clone, Copy, Default)]
struct Usage {
    /// Monotonic.
    at: Duration,
    thread_time: Duration,
    process_time: Duration,
    throttled_periods: usize,
}

/// Decides whether the job must sleep. Pure.
struct Budget {
    last: Usage,
    throttled_until: Duration,
    /// The processor time that the job may still use while the process is throttled. Negative after it has used too much.
    credit_seconds: f64,
}

impl BackgroundJob {
    /// `None`: the process has no CPU limit, so a low priority is enough.
    pub fn begin() -> Option<Self> {
        let counters = Some(counters_of_limits(&read_file)).filter(|it| !it.is_empty())?;
        let budget = Budget::new(Usage::read(&counters));
        Some(Self { counters, budget })
    }

    /// Blocks the thread while it is over its share. Call it after about each millisecond of work.
    pub fn give_way(&mut self) {
        for _ in 0..limits::BACKGROUND_PAUSES_MAX {
            if !self.budget.is_spent(Usage::read(&self.counters)) {
                return;
            }
            #[expect(clippy::disallowed_methods, reason = "a library's own thread")]
            thread::sleep(limits::BACKGROUND_PAUSE);
        }
    }
}

impl Usage {
    fn read(counters: &[PathBuf]) -> Self {
        let time = |clock| clock_gettime(clock).try_into().unwrap_or_default();
        let throttled = |file: &PathBuf| number_after("nr_throttled", &read_file(file));
        Self {
            at: time(ClockId::Monotonic),
            thread_time: time(ClockId::ThreadCPUTime),
            process_time: time(ClockId::ProcessCPUTime),
            throttled_periods: counters.iter().filter_map(throttled).sum(),
        }
    }
}

impl Budget {
    fn new(now: Usage) -> Self {
        Self {
            last: now,
            throttled_until: Duration::ZERO,
            credit_seconds: 0.0,
        }
    }

    fn is_spent(&mut self, now: Usage) -> bool {
        let last = std::mem::replace(&mut self.last, now);
        if now.throttled_periods != last.throttled_periods {
            self.throttled_until = now.at + limits::THROTTLED_TIME;
        }
        if now.at >= self.throttled_until {
            self.credit_seconds = 0.0;
            return false;
        }
        let earned = now.process_time.saturating_sub(last.process_time) / limits::BACKGROUND_PART;
        let used = now.thread_time.saturating_sub(last.thread_time);
        // A job that has waited for its disk must not save up for a burst.
        let saved = self
            .credit_seconds
            .min(limits::BACKGROUND_PAUSE.as_secs_f64());
        self.credit_seconds = saved + earned.as_secs_f64() - used.as_secs_f64();
        self.credit_seconds < 0.0
    }
}

fn counters_of_limits(read: ReadFile) -> Vec<PathBuf> {
    let groups = ControlGroup::all_with("cpu", read);
    let directories = groups.iter().flat_map(ControlGroup::with_parents);
    // The kernel counts periods only under a limit.
    directories
        .map(|it| it.join("cpu.stat"))
        .filter(|it| number_after("nr_periods", &read(it)) > Some(0))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP: Duration = Duration::from_millis(1);
    /// The kernel's default period, in steps.
    const PERIOD: u32 = 100;
    const PERIODS: u32 = 600;

    /// Plays a job beside requests that need `demand` cores, under a limit. Returns the cores that the requests and the job have got.
    fn cores_used(limit: f64, demand: f64, gives_way: bool) -> (f64, f64) {
        let (mut now, mut backlog, mut wakes_at) = <(Usage, Duration, Duration)>::default();
        let mut budget = Budget::new(now);
        for _ in 0..PERIODS {
            let quota_end = now.process_time + (PERIOD * STEP).mul_f64(limit);
            for _ in 0..PERIOD {
                now.at += STEP;
                backlog += STEP.mul_f64(demand);
                if now.process_time >= quota_end {
                    continue;
                }
                // Requests wait for the network, so they catch up at no more than twice their rate.
                let served = backlog.min(STEP.mul_f64(2.0 * demand));
                backlog -= served;
                now.process_time += served;
                if now.at >= wakes_at && gives_way && budget.is_spent(now) {
                    wakes_at = now.at + limits::BACKGROUND_PAUSE;
                }
                if now.at >= wakes_at {
                    now.thread_time += STEP;
                    now.process_time += STEP;
                }
            }
            now.throttled_periods += usize::from(now.process_time >= quota_end);
        }
        let cores = |time: Duration| time.div_duration_f64(now.at);
        (
            cores(now.process_time - now.thread_time),
            cores(now.thread_time),
        )
    }

    #[test]
    fn requests_keep_their_time_only_if_the_job_gives_way() {
        for limit in [0.1, 0.5, 1.0] {
            let demand = 0.8 * limit;
            let (requests, job) = cores_used(limit, demand, true);
            assert!(requests > 0.99 * demand, "{limit}: {requests}");
            assert!(job > 0.09 * limit, "{limit}: {job}");
            assert!(cores_used(limit, demand, false).0 < 0.8 * demand);
        }
    }

    #[test]
    fn an_overload_leaves_the_job_a_tenth() {
        // Under a higher limit, requests spend the quota so fast that one thread gets less, even if it never sleeps.
        for limit in [0.1, 1.0, 2.0] {
            let part = cores_used(limit, 1.2 * limit, true).1 / limit;
            assert!((0.09..0.11).contains(&part), "{limit}: {part}");
        }
    }

    #[test]
    fn the_job_gets_time_that_requests_leave() {
        assert_eq!(cores_used(2.0, 0.5, true).1, 1.0);
        assert!(cores_used(0.5, 0.0, true).1 > 0.15);
    }

    #[test]
    fn only_groups_with_a_limit_are_watched() {
        for (membership, mount) in [
            ("0::/a/b", "cgroup2 cgroup2 rw"),
            ("2:cpuset:/\n1:cpu,cpuacct:/a/b", "cgroup cgroup rw,cpu"),
        ] {
            let found = counters_of_limits(&|path| match path.to_str() {
                Some("/proc/self/cgroup") => membership.to_owned(),
                Some("/proc/self/mountinfo") => format!("35 24 0:30 / /cg rw - {mount}"),
                Some("/cg/a/cpu.stat") => "nr_periods 7\nnr_throttled 0\n".to_owned(),
                _ => "nr_periods 0\nnr_throttled 0\n".to_owned(),
            });
            assert_eq!(found, [PathBuf::from("/cg/a/cpu.stat")]);
        }
    }
}
