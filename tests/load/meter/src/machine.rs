//! The machine, and the kernel's counters for a process. A function that takes a process id fails if that process does not run.

use std::{
    fmt, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::LazyLock,
    time::Duration,
};

use anyhow::{Context as _, Result};
use procfs_core::{
    CpuInfo, CpuTime, ExplicitSystemInfo, FromRead, FromReadSI as _, KernelStats, Meminfo,
    process::{Io, Schedstat, Stat, Status},
};
use quorate_driver::Child;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde::{Deserialize, Serialize};

/// The unit in which Linux reports processor time to programs.
const TICKS_PER_SECOND: u64 = 100;

/// The machine of the measurements.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Machine {
    /// The cores that this process may use.
    pub cores: usize,
    processor: String,
    memory_gib: u64,
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            cores,
            processor,
            memory_gib,
        } = self;
        write!(f, "{cores} cores ({processor}), {memory_gib} GiB of memory")
    }
}

/// This machine, as it was at the first call. A process may restrict itself to some of the cores afterwards.
#[must_use]
pub fn describe() -> Machine {
    static MACHINE: LazyLock<Machine> = LazyLock::new(|| {
        let processors = CpuInfo::from_file("/proc/cpuinfo").ok();
        let name = processors
            .as_ref()
            .and_then(|processors| processors.model_name(0));
        Machine {
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            processor: name.unwrap_or("unknown").to_owned(),
            memory_gib: Meminfo::from_file("/proc/meminfo")
                .map_or(0, |memory| memory.mem_total >> 30),
        }
    });
    MACHINE.clone()
}

/// How long the cores of a virtual machine have waited for their host since it started, added up. Zero if that is not counted.
#[must_use]
pub fn stolen_time() -> Duration {
    times_of_all_cores()
        .and_then(|times| times.steal_duration())
        .unwrap_or_default()
}

/// How long the cores have had nothing to do since the machine started, added up. That includes waiting for a disk.
#[must_use]
pub fn idle_time() -> Duration {
    let idle = |times: CpuTime| times.idle_duration() + times.iowait_duration().unwrap_or_default();
    times_of_all_cores().map(idle).unwrap_or_default()
}

fn times_of_all_cores() -> Option<CpuTime> {
    // Only the ticks matter for this file.
    let system = ExplicitSystemInfo {
        ticks_per_second: TICKS_PER_SECOND,
        boot_time_secs: 0,
        page_size: 0,
        is_little_endian: true,
    };
    Some(KernelStats::from_file("/proc/stat", &system).ok()?.total)
}

/// Memory that processes can still get, bytes.
#[must_use]
pub fn available_bytes() -> u64 {
    let memory = Meminfo::from_file("/proc/meminfo").ok();
    memory.and_then(|memory| memory.mem_available).unwrap_or(0)
}

/// The TCP connections that were accepted in this network namespace so far.
pub fn accepted_connections() -> Result<u64> {
    // The `Snmp` of procfs fails on a kernel without UDP-Lite.
    let text = fs::read_to_string("/proc/self/net/snmp")?;
    let rows = text.lines().filter(|row| row.starts_with("Tcp:"));
    let mut rows = rows.map(str::split_whitespace);
    let (names, values) = rows.next().zip(rows.next()).context("no counters of TCP")?;
    let accepted = names.zip(values).find(|(name, _)| *name == "PassiveOpens");
    Ok(accepted.context("no count of connections")?.1.parse()?)
}

/// Lets this process and its children open as many files as the system allows, and returns that number. `None`: there is no limit.
pub fn allow_all_files() -> Result<Option<u64>> {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: maximum,
            maximum,
        },
    )?;
    Ok(maximum)
}

/// Keeps all cores busy at the lowest priority, until the loops are dropped or this process is killed.
///
/// An idle core of a virtual machine is returned to the host, and may have to wait for the host when work arrives. Busy cores wait less.
pub fn keep_awake() -> Result<Vec<Child>> {
    let loops = (0..describe().cores).map(|core| {
        let mut command = Command::new("taskset");
        command.args(["--cpu-list", &core.to_string(), "chrt", "--idle", "0"]);
        command.args(["sh", "-c", "while kill -0 $PPID; do :; done"]);
        Child::start(command.stderr(Stdio::null())).context("cannot start taskset")
    });
    loops.collect()
}

/// The size of a file, or of all files below a directory. A file that is deleted meanwhile counts as empty.
pub fn bytes_below(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries
            .flatten()
            .map(|entry| bytes_below(&entry.path()))
            .sum(),
        Err(_) => fs::metadata(path).map_or(0, |file| file.len()),
    }
}

/// Bytes that a process has written to storage since it started.
pub fn written_bytes(pid: u32) -> Result<u64> {
    Ok(read::<Io>(pid, "io")?.write_bytes)
}

/// Resident memory of a process, in bytes.
pub fn resident_bytes(pid: u32) -> Result<u64> {
    Ok(read::<Status>(pid, "status")?
        .vmrss
        .context("the process has ended")?
        << 10)
}

/// The most that [`resident_bytes`] has been since the process started, or since [`forget_peak`].
pub fn peak_resident_bytes(pid: u32) -> Result<u64> {
    Ok(read::<Status>(pid, "status")?
        .vmhwm
        .context("the process has ended")?
        << 10)
}

/// Lowers [`peak_resident_bytes`] to the present value.
pub fn forget_peak(pid: u32) -> Result<()> {
    let path = format!("/proc/{pid}/clear_refs");
    fs::write(&path, "5").context(path)
}

/// Processor time that the present threads of a process have used.
pub fn cpu_time(pid: u32) -> Result<Duration> {
    let threads = threads(pid)?
        .into_iter()
        .filter_map(|thread| thread.schedule());
    Ok(Duration::from_nanos(
        threads.map(|thread| thread.sum_exec_runtime).sum(),
    ))
}

/// As [`cpu_time`], in steps of 10 ms, but with the time of threads that have ended.
pub fn coarse_cpu_time(pid: u32) -> Result<Duration> {
    let Stat { utime, stime, .. } = read(pid, "stat")?;
    Ok(Duration::from_millis(
        (utime + stime) * 1000 / TICKS_PER_SECOND,
    ))
}

fn read<File: FromRead>(pid: u32, name: &str) -> Result<File> {
    Ok(File::from_file(format!("/proc/{pid}/{name}"))?)
}

/// A thread of a process. It may end at any moment, and then has no counters.
pub struct Thread {
    /// The id that the kernel has given it.
    pub id: i32,
    /// Its directory below `/proc`.
    pub path: PathBuf,
}

/// The threads of a process.
pub fn threads(pid: u32) -> Result<Vec<Thread>> {
    let threads = fs::read_dir(format!("/proc/{pid}/task"))?.map(|entry| {
        let entry = entry?;
        Ok(Thread {
            id: entry.file_name().to_string_lossy().parse()?,
            path: entry.path(),
        })
    });
    threads.collect()
}

impl Thread {
    /// Its processor time, and how often it was given a core.
    #[must_use]
    pub fn schedule(&self) -> Option<Schedstat> {
        Schedstat::from_file(self.path.join("schedstat")).ok()
    }

    /// Whether a signal has stopped it, or it has ended.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        let stat = Stat::from_file(self.path.join("stat")).ok();
        stat.is_none_or(|stat| matches!(stat.state, 'T' | 't' | 'Z' | 'X'))
    }
}
