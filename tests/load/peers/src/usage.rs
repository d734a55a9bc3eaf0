//! What the processes of a measurement use for each call. Counts vary less from run to run than times do.

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use quorate_meter::machine;
use serde::Serialize;

use crate::{servers::run, zones};

const COUNTER: &str = include_str!("counter.c");

/// Below the directory of a measurement: the library, and a file for each process that has loaded it.
const COUNTS: &str = "counts";

/// The part that a process plays.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Role {
    /// A load generator.
    Client,
    /// A gateway, or the front.
    Front,
    /// A node, or a process of a database.
    Store,
    /// The proxies between zones.
    Proxy,
}

/// The processor time in nanoseconds, the thread switches, the allocations and the copied bytes.
type Counts = [u64; 4];

/// What all processes of one role use.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    pub(crate) processor_us: f64,
    pub(crate) switches: f64,
    /// 0 without [`count_memory`], like the next field.
    pub(crate) allocations: f64,
    pub(crate) moved_bytes: f64,
}

/// What this process and its descendants have used during some time.
pub(crate) struct Used {
    time: Duration,
    by_role: BTreeMap<Role, Counts>,
}

impl Used {
    /// Measures from `start` on. `directory` is that of the measurement.
    pub(crate) async fn during(start: Instant, time: Duration, directory: &Path) -> Self {
        tokio::time::sleep_until(start.into()).await;
        let (started, before) = (Instant::now(), threads(directory));
        tokio::time::sleep_until((start + time).into()).await;
        let mut by_role = BTreeMap::<_, Counts>::new();
        let time = started.elapsed();
        for (thread, (role, counts)) in threads(directory) {
            let earlier = before.get(&thread).map(|it| it.1).unwrap_or_default();
            let sums = by_role.entry(role).or_default();
            *sums = std::array::from_fn(|at| sums[at] + counts[at].saturating_sub(earlier[at]));
        }
        Self { time, by_role }
    }

    /// The share of one call, if there were so many in a second.
    pub(crate) fn per_call(&self, per_second: f64) -> BTreeMap<Role, Usage> {
        let calls = per_second * self.time.as_secs_f64();
        let usage = |counts: &Counts| {
            let [processor_ns, switches, allocations, moved_bytes] =
                counts.map(|it| it as f64 / calls);
            Usage {
                processor_us: processor_ns / 1e3,
                switches,
                allocations,
                moved_bytes,
            }
        };
        let roles = self.by_role.iter();
        roles.map(|(role, counts)| (*role, usage(counts))).collect()
    }
}

/// Lets a command and its children count their allocations and copies. They must use the C library's allocator.
pub(crate) fn count_memory(command: &mut Command, directory: &Path) -> anyhow::Result<()> {
    let counts = directory.join(COUNTS);
    let (source, library) = (counts.join("counter.c"), counts.join("counter.so"));
    fs::create_dir(&counts)?;
    fs::write(&source, COUNTER)?;
    let mut compile = Command::new("cc");
    compile.args(["-O2", "-Wall", "-fno-builtin", "-shared", "-fPIC", "-o"]);
    run(compile.args([&library, &source]))?;
    command.env("LD_PRELOAD", library).env("COUNTS_DIR", counts);
    Ok(())
}

/// The threads of this process and of its descendants, by id. One that ends meanwhile is left out.
fn threads(directory: &Path) -> BTreeMap<i32, (Role, Counts)> {
    let (mut found, mut processes) = (BTreeMap::new(), vec![std::process::id()]);
    while let Some(pid) = processes.pop() {
        let role = role_of(
            pid,
            &fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default(),
        );
        // They count for the whole process, so only its first thread gets them.
        let mut memory = memory_counts(&directory.join(COUNTS).join(pid.to_string()));
        for thread in machine::threads(pid).unwrap_or_default() {
            let children = fs::read_to_string(thread.path.join("children")).unwrap_or_default();
            processes.extend(children.split_whitespace().flat_map(str::parse::<u32>));
            if let Some(used) = thread.schedule() {
                let [allocations, moved_bytes] = std::mem::take(&mut memory);
                found.insert(
                    thread.id,
                    (
                        role,
                        [used.sum_exec_runtime, used.pcount, allocations, moved_bytes],
                    ),
                );
            }
        }
    }
    found
}

fn role_of(pid: u32, command_line: &str) -> Role {
    let has = |is_it: fn(&str) -> bool| command_line.split('\0').any(is_it);
    if pid == std::process::id() || has(|word| word == "load") {
        Role::Client
    } else if has(|word| word == "gateway" || word.ends_with("-front")) {
        Role::Front
    } else if has(|word| word == zones::COMMAND) {
        Role::Proxy
    } else {
        Role::Store
    }
}

fn memory_counts(path: &Path) -> [u64; 2] {
    match fs::read(path).unwrap_or_default().as_chunks() {
        ([allocations, moved_bytes], []) => [*allocations, *moved_bytes].map(u64::from_ne_bytes),
        _ => [0; 2],
    }
}
