//! The machine, and the kernel's counters for a process.

use std::{
    fmt, fs,
    ops::Range,
    path::Path,
    process::{Child, Command, Stdio},
    time::Duration,
};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};

/// The machine of the measurements.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Machine {
    cores: usize,
    processor: String,
    memory_gib: u64,
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} cores ({}), {} GiB of memory",
            self.cores, self.processor, self.memory_gib
        )
    }
}

/// This machine. A process that is restricted to some cores sees only these.
#[must_use]
pub fn describe() -> Machine {
    let cpuinfo = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let processor = cpuinfo
        .lines()
        .find_map(|line| line.strip_prefix("model name"))
        .and_then(|rest| rest.split_once(':'))
        .map_or("unknown", |(_, name)| name.trim());
    let meminfo = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    Machine {
        cores: std::thread::available_parallelism().map_or(1, usize::from),
        processor: processor.to_owned(),
        memory_gib: field(&meminfo, "MemTotal:").unwrap_or(0) >> 20,
    }
}

/// How long the cores of a virtual machine have waited for their host since it started, added up. Zero if it is not counted.
#[must_use]
pub fn stolen_time() -> Duration {
    ticks(&fs::read_to_string("/proc/stat").unwrap_or_default(), 8..9)
}

/// How long the cores have had nothing to do since the machine started, added up. It includes waiting for a disk.
#[must_use]
pub fn idle_time() -> Duration {
    ticks(&fs::read_to_string("/proc/stat").unwrap_or_default(), 4..6)
}

/// Memory that processes can still get, bytes.
#[must_use]
pub fn available_bytes() -> u64 {
    let meminfo = fs::read_to_string("/proc/meminfo").unwrap_or_default();
    field(&meminfo, "MemAvailable:").unwrap_or(0) * 1024
}

/// Keeps all cores busy at the lowest priority, until it is dropped.
///
/// An idle core of a virtual machine is returned to the host, and may have to wait for it when work arrives. Busy cores wait less.
pub struct Awake(Vec<Child>);

impl Awake {
    /// Starts a loop on each core. The loops also end if this process is killed.
    ///
    /// # Errors
    /// `taskset` cannot be started.
    pub fn start() -> anyhow::Result<Self> {
        let mut awake = Self(Vec::new());
        for core in 0..describe().cores {
            let child = Command::new("taskset")
                .args(["--cpu-list", &core.to_string(), "chrt", "--idle", "0"])
                .args(["sh", "-c", "while kill -0 $PPID; do :; done"])
                .stderr(Stdio::null())
                .spawn();
            awake.0.push(child.context("cannot start taskset")?);
        }
        Ok(awake)
    }
}

impl Drop for Awake {
    fn drop(&mut self) {
        for child in &mut self.0 {
            let _already_ended = child.kill().and_then(|()| child.wait());
        }
    }
}

/// The size of a file, or of all files below a directory. One that is deleted meanwhile counts as empty.
pub fn bytes_below(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|it| bytes_below(&it.path())).sum(),
        Err(_) => fs::metadata(path).map_or(0, |file| file.len()),
    }
}

/// Bytes that a process has written to storage since it started.
///
/// # Errors
/// It does not run, or its counters cannot be read.
pub fn written_bytes(pid: u32) -> anyhow::Result<u64> {
    let path = format!("/proc/{pid}/io");
    let text = fs::read_to_string(&path).with_context(|| path.clone())?;
    field(&text, "write_bytes:").with_context(|| format!("{path} has no write_bytes"))
}

/// Resident memory of a process, in bytes.
///
/// # Errors
/// It does not run.
pub fn resident_bytes(pid: u32) -> anyhow::Result<u64> {
    memory_bytes(pid, "VmRSS:")
}

/// The most that [`resident_bytes`] has been since the process started, or since [`forget_peak`].
///
/// # Errors
/// It does not run.
pub fn peak_resident_bytes(pid: u32) -> anyhow::Result<u64> {
    memory_bytes(pid, "VmHWM:")
}

/// Lowers [`peak_resident_bytes`] to the present value.
///
/// # Errors
/// It does not run, or belongs to another user.
pub fn forget_peak(pid: u32) -> anyhow::Result<()> {
    let path = format!("/proc/{pid}/clear_refs");
    fs::write(&path, "5").context(path)
}

fn memory_bytes(pid: u32, name: &str) -> anyhow::Result<u64> {
    let path = format!("/proc/{pid}/status");
    let text = fs::read_to_string(&path).with_context(|| path.clone())?;
    let kib = field(&text, name).with_context(|| format!("{path} has no {name}"))?;
    Ok(kib * 1024)
}

/// CPU time that a process has used since it started.
///
/// # Errors
/// It does not run, or the kernel does not count the time of its threads.
pub fn cpu_time(pid: u32) -> anyhow::Result<Duration> {
    let mut nanoseconds = 0;
    for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
        let text = fs::read_to_string(thread?.path().join("schedstat"))?;
        let mut fields = text.split_whitespace();
        let spent: Option<u64> = fields.next().and_then(|it| it.parse().ok());
        nanoseconds += spent.context("the kernel does not count the CPU time of threads")?;
    }
    Ok(Duration::from_nanos(nanoseconds))
}

/// As [`cpu_time`], in steps of 10 ms, but with the time of threads that have ended.
///
/// # Errors
/// It does not run.
pub fn coarse_cpu_time(pid: u32) -> anyhow::Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // The name is in parentheses, and may contain any character.
    let (_, fields) = stat.rsplit_once(") ").context("a process has no name")?;
    Ok(ticks(fields, 11..13))
}

/// The sum of some fields of a line that count clock ticks.
fn ticks(line: &str, fields: Range<usize>) -> Duration {
    const TICK_MS: u64 = 10;
    let fields = line.split_whitespace().take(fields.end).skip(fields.start);
    Duration::from_millis(fields.filter_map(|it| it.parse::<u64>().ok()).sum::<u64>() * TICK_MS)
}

fn field(text: &str, name: &str) -> Option<u64> {
    let rest = text.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split_whitespace().next()?.parse().ok()
}
