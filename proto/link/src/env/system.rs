//! The [`Env`](super::Env) of real processes: the operating system's clocks, random generator and threads, and
//! tokio's tasks. No other production code uses them directly.

use std::{
    fs, io, thread,
    time::{Duration, Instant, SystemTime},
};

use futures_util::FutureExt as _;

use super::{BoxFuture, Clock, Random, Spawner, TaskHandle, prepare};

/// The operating system's clocks.
pub(super) struct SystemClock {
    started: Instant,
}

impl SystemClock {
    pub(super) fn new() -> SystemClock {
        #[expect(clippy::disallowed_methods, reason = "implements `Clock`")]
        let started = Instant::now();
        SystemClock { started }
    }
}

impl Clock for SystemClock {
    fn unix_ms(&self) -> i64 {
        #[expect(clippy::disallowed_methods, reason = "implements `Clock`")]
        let now = SystemTime::now();
        // A clock set before 1970 reads as 1970.
        let since = now
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default();
        i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
    }

    fn monotonic(&self) -> Duration {
        self.started.elapsed()
    }

    #[cfg(any(target_os = "linux", target_os = "android", target_os = "macos"))]
    fn since_boot(&self) -> Option<Duration> {
        use rustix::time::{ClockId, clock_gettime};

        // On macOS, this clock counts sleep, unlike the one behind `Instant`.
        #[cfg(target_os = "macos")]
        let clock = ClockId::Monotonic;
        #[cfg(not(target_os = "macos"))]
        let clock = ClockId::Boottime;
        Duration::try_from(clock_gettime(clock)).ok()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        #[expect(clippy::disallowed_methods, reason = "implements `Clock`")]
        let sleep = tokio::time::sleep(duration);
        sleep.boxed()
    }
}

/// The process's random generator, seeded by the operating system.
pub(super) struct SystemRandom;

impl Random for SystemRandom {
    fn fill(&self, buffer: &mut [u8]) {
        use rand::Rng as _;
        #[expect(clippy::disallowed_methods, reason = "implements `Random`")]
        rand::rng().fill_bytes(buffer);
    }
}

/// With this much more niceness, a thread gets about a tenth of a core that it shares with a normal thread.
const LOW_PRIORITY_NICENESS: i32 = 10;

/// Lowers the scheduling priority of all current threads of this process with this name, for libraries that
/// start their own threads. Linux truncates thread names to 15 bytes. Does nothing on other systems or without
/// permission.
pub fn lower_priority_of_threads(name: &str) {
    lower_priority_of_threads_by(name, LOW_PRIORITY_NICENESS);
}

/// As [`lower_priority_of_threads`], by this much niceness.
pub fn lower_priority_of_threads_by(name: &str, steps: i32) {
    let niceness = rustix::process::getpriority_process(None).unwrap_or(0) + steps;
    for task in fs::read_dir("/proc/self/task").into_iter().flatten() {
        let Ok(task) = task else { continue };
        let thread_name = fs::read_to_string(task.path().join("comm")).unwrap_or_default();
        let thread_id = task.file_name().to_string_lossy().parse().ok();
        if thread_name.trim_end() == name
            && let Some(thread) = thread_id.and_then(rustix::process::Pid::from_raw)
        {
            // On Linux, setpriority with a thread id changes only that thread.
            let _ignored = rustix::process::setpriority_process(Some(thread), niceness);
        }
    }
}

/// Spawns on the current tokio runtime, and on new threads for tasks that block.
pub(super) struct SystemSpawner;

/// Logs an error if it is dropped by a panic.
struct PanicReport(&'static str);

impl Drop for PanicReport {
    fn drop(&mut self) {
        if std::thread::panicking() {
            tracing::error!(task = self.0, "task panicked");
        }
    }
}

impl Spawner for SystemSpawner {
    fn spawn(&self, name: &'static str, future: BoxFuture<'static, ()>) -> TaskHandle {
        let (task, handle) = prepare(future);
        #[expect(clippy::disallowed_methods, reason = "implements `Spawner`")]
        let _detached = tokio::spawn(async move {
            let _report = PanicReport(name);
            task.await;
        });
        handle
    }

    fn spawn_blocking(
        &self,
        name: &'static str,
        future: BoxFuture<'static, ()>,
    ) -> io::Result<TaskHandle> {
        let (task, handle) = prepare(future);
        let _detached = thread::Builder::new()
            .name(name.to_owned())
            .spawn(move || {
                let _report = PanicReport(name);
                futures_executor::block_on(task);
            })?;
        Ok(handle)
    }

    fn lower_priority(&self) {
        // On Linux, nice changes only the calling thread. Fails without permission, which is harmless.
        #[cfg(target_os = "linux")]
        let _ignored = rustix::process::nice(LOW_PRIORITY_NICENESS);
    }
}

/// The host name of this machine, or the name of its pod. Empty if it is not known.
pub fn host_name() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname");
    name.unwrap_or_default().trim().to_owned()
}
