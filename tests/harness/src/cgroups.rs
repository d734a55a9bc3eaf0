//! The control groups of a run, with the cpu controller of version 1 or 2. They are removed when the run ends.

use std::{
    collections::BTreeMap,
    fmt::Display,
    fs,
    path::{Path, PathBuf},
    process, thread,
    time::Duration,
};

use anyhow::Context as _;
use parking_lot::Mutex;
use rustix::{
    process::Pid,
    thread::{CpuSet, sched_getaffinity, sched_setaffinity},
};

const MOUNT_V1: &str = "/sys/fs/cgroup/cpu";
const MOUNT_V2: &str = "/sys/fs/cgroup";
/// Short, so that a confined server resembles a slow one and not one that pauses.
const PERIOD_US: f64 = 20_000.0;
/// The least quota that the kernel takes. A smaller share needs a longer period.
const QUOTA_US_MIN: f64 = 1000.0;
/// The weight of the run against other work on the machine, in multiples of the default. It is the most that version 2 takes.
const RUN_WEIGHT: u32 = 100;
/// The weight of the generators against each server that is not confined.
const GENERATORS_WEIGHT: u32 = 8;
/// That of a confined server. With less, busy generators would take a part of its share, and so get busier.
const CONFINED_WEIGHT: u32 = 100;
/// The group of this process, and of its children until they are confined.
const GENERATORS: &str = "generators";
const REMOVAL_ATTEMPTS: u32 = 100;
const REMOVAL_PAUSE: Duration = Duration::from_millis(50);

/// The group of a run, and one below it for each share.
pub struct Cgroups {
    is_v1: bool,
    root: PathBuf,
    /// The group in which this process was started.
    origin: PathBuf,
    /// The cores of each group; `None`: no limit.
    shares: Mutex<BTreeMap<PathBuf, Option<f64>>>,
}

impl Cgroups {
    /// Makes the group of the run, and moves this process into it.
    ///
    /// # Errors
    /// The kernel refuses it.
    pub fn enter() -> anyhow::Result<Self> {
        Self::create()
            .context("shares of processor time need root and the cpu controller of cgroups")
    }

    /// Moves a process into a group that has this share. `None`: no limit.
    ///
    /// # Errors
    /// The kernel refuses it.
    pub fn confine(&self, name: &str, pid: u32, cores: Option<f64>) -> anyhow::Result<()> {
        let group = self.root.join(name);
        fs::create_dir_all(&group)?;
        self.weigh(&group, cores.map_or(1, |_| CONFINED_WEIGHT))?;
        self.set_quota(&group, cores)?;
        self.shares.lock().insert(group.clone(), cores);
        write(&group, "cgroup.procs", pid)
    }

    /// Gives each confined group as much time as its share needs on a processor of this relative speed.
    ///
    /// # Errors
    /// The kernel refuses it.
    pub fn compensate(&self, speed: f64) -> anyhow::Result<()> {
        for (group, cores) in &*self.shares.lock() {
            if let Some(cores) = cores {
                self.set_quota(group, Some(cores / speed))?;
            }
        }
        Ok(())
    }

    fn set_quota(&self, group: &Path, cores: Option<f64>) -> anyhow::Result<()> {
        let period_us = cores.map_or(PERIOD_US, |it| PERIOD_US.max(QUOTA_US_MIN / it).ceil());
        let quota_us = cores.map(|it| (it * period_us).round().to_string());
        if self.is_v1 {
            write(group, "cpu.cfs_period_us", period_us)?;
            write(
                group,
                "cpu.cfs_quota_us",
                quota_us.as_deref().unwrap_or("-1"),
            )
        } else {
            write(
                group,
                "cpu.max",
                format!("{} {period_us}", quota_us.as_deref().unwrap_or("max")),
            )
        }
    }

    fn create() -> anyhow::Result<Self> {
        let is_v1 = Path::new(MOUNT_V1).join("cpu.shares").exists();
        let (mount, controller) = if is_v1 {
            (MOUNT_V1, "cpu")
        } else {
            (MOUNT_V2, "")
        };
        let memberships = fs::read_to_string("/proc/self/cgroup")?;
        let own = memberships.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(":/")?;
            controllers
                .split(',')
                .any(|it| it == controller)
                .then_some(path)
        });
        let origin = Path::new(mount).join(own.context("this process is in no group")?);
        // In version 2, only the root may have both processes and groups with a controller.
        let parent = if is_v1 { &origin } else { Path::new(mount) };
        let root = parent.join(format!("quorate-shares-{}", process::id()));
        fs::create_dir(&root)?;
        let groups = Self {
            is_v1,
            root,
            origin,
            shares: Mutex::default(),
        };
        if !is_v1 {
            write(&groups.root, "cgroup.subtree_control", "+cpu")?;
        }
        groups.weigh(&groups.root, RUN_WEIGHT)?;
        groups.confine(GENERATORS, process::id(), None)?;
        groups.weigh(&groups.root.join(GENERATORS), GENERATORS_WEIGHT)?;
        Ok(groups)
    }

    fn weigh(&self, group: &Path, weight: u32) -> anyhow::Result<()> {
        let (file, default) = if self.is_v1 {
            ("cpu.shares", 1024)
        } else {
            ("cpu.weight", 100)
        };
        write(group, file, weight * default)
    }

    fn remove(&self) -> anyhow::Result<()> {
        for entry in fs::read_dir(&self.root)? {
            let group = entry?.path();
            if group.is_dir() {
                for pid in fs::read_to_string(group.join("cgroup.procs"))?.lines() {
                    let _has_ended = write(&self.origin, "cgroup.procs", pid);
                }
                fs::remove_dir(group)?;
            }
        }
        Ok(fs::remove_dir(&self.root)?)
    }
}

impl Drop for Cgroups {
    fn drop(&mut self) {
        // A process that is exiting cannot be moved, and keeps its group busy for a moment.
        for _ in 0..REMOVAL_ATTEMPTS {
            if self.remove().is_ok() {
                return;
            }
            thread::park_timeout(REMOVAL_PAUSE);
        }
        eprintln!("{} cannot be removed", self.root.display());
    }
}

/// Keeps the servers on one processor if all their shares together, `cores`, fit on it. Priorities only order the threads of a
/// processor, so on another one, a compaction could use up the whole share. That cannot happen on a slow machine.
///
/// # Errors
/// The kernel refuses it.
pub fn pin(pid: u32, cores: Option<f64>) -> anyhow::Result<()> {
    let mut processors = sched_getaffinity(None)?;
    if cores.is_some_and(|it| it < 1.0) {
        processors = CpuSet::new();
        processors.set(confined_processor()?);
    }
    set_processors(pid, &processors)
}

/// Keeps a process off the processor of the [pinned](pin) servers, if there is another one.
///
/// # Errors
/// The kernel refuses it.
pub fn pin_elsewhere(pid: u32) -> anyhow::Result<()> {
    let mut processors = sched_getaffinity(None)?;
    if processors.count() > 1 {
        processors.unset(confined_processor()?);
    }
    set_processors(pid, &processors)
}

fn set_processors(pid: u32, processors: &CpuSet) -> anyhow::Result<()> {
    for thread in crate::machine::threads(pid)? {
        let _has_ended = sched_setaffinity(Pid::from_raw(thread.id), processors);
    }
    Ok(())
}

/// The processor to which servers are [pinned](pin).
///
/// # Errors
/// The kernel refuses it.
pub fn confined_processor() -> anyhow::Result<usize> {
    let processors = sched_getaffinity(None)?;
    let last = (0..CpuSet::MAX_CPU).rfind(|it| processors.is_set(*it));
    last.context("no processor")
}

fn write(group: &Path, file: &str, value: impl Display) -> anyhow::Result<()> {
    let path = group.join(file);
    fs::write(&path, value.to_string())
        .with_context(|| format!("write {value} to {}", path.display()))
}
