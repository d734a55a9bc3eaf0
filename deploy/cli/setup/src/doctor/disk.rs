//! Whether a node can keep its data in its directory: owners, file system, free space and the time of a sync.

use std::{
    io::{self, Write as _},
    path::Path,
    time::Duration,
};

use quorate_common::ui::output::bytes;
use quorate_link::Env;
use quorate_node::{NodeConfig, preflight};
use rustix::fs::{Access, FsWord};

use super::{Check, Finding, Verdict};
use crate::node_error;

/// For all checks of the disk. After that, it hangs.
const TIME_MAX: Duration = Duration::from_secs(20);

/// Syncs are measured until there are this many, or [`MEASURED_TIME_MAX`] has passed.
const SYNCS_MAX: usize = 100;
const MEASURED_TIME_MAX: Duration = Duration::from_secs(2);

/// Every sale waits for a sync. Solid-state disks take less than this, also over a network.
const SYNC_TIME_MAX: Duration = Duration::from_millis(10);

/// File systems that do not keep what was synced, or not for long, by their numbers in statfs(2).
const UNFIT: [(FsWord, Verdict, &str); 3] = [
    (
        0x0102_1994,
        Verdict::Failed,
        "in memory (tmpfs), so a restart of the machine empties it",
    ),
    (
        0x794c_7630,
        Verdict::Warning,
        "in a container's own file system (overlayfs): mount a volume",
    ),
    (
        0x6969,
        Verdict::Warning,
        "on a file server (NFS), which other nodes must not share",
    ),
];

/// Runs on its own thread, because every call may hang.
pub(super) async fn examine(config: NodeConfig, env: &Env) -> Vec<Finding> {
    let clock = env.clone();
    let findings = env.on_own_thread("doctor", async move { examine_directory(&config, &clock) });
    let (verdict, detail) = match env.timeout(TIME_MAX, findings).await {
        Ok(Ok(findings)) => return findings,
        Ok(Err(error)) => (Verdict::Unknown, format!("the check failed: {error}")),
        Err(_) => (Verdict::Failed, "the disk does not answer".to_owned()),
    };
    vec![Check::DataDirectory.found(verdict, detail)]
}

fn examine_directory(config: &NodeConfig, env: &Env) -> Vec<Finding> {
    let dir = std::path::absolute(&config.data_dir).unwrap_or_else(|_| config.data_dir.clone());
    let found = |verdict, what: &str| {
        Check::DataDirectory.found(verdict, format!("{} is {what}", dir.display()))
    };
    let mut findings = vec![match preflight::data_directory(config) {
        Ok(true) => found(Verdict::Ok, "this node's"),
        Ok(false) => found(
            Verdict::Ok,
            "unused; if the node has run before, its volume is not mounted",
        ),
        Err(error) => {
            return vec![Check::DataDirectory.found(Verdict::Failed, node_error::failure(error))];
        }
    }];
    // The node creates what is missing.
    let existing = dir.ancestors().find(|it| it.exists()).unwrap_or(&dir);
    if let Err(error) = rustix::fs::access(existing, Access::WRITE_OK | Access::EXEC_OK) {
        let what = format!("not writable ({error}): create it, and give it to the node's user");
        return vec![found(Verdict::Failed, &what)];
    }
    let kind = rustix::fs::statfs(existing).map(|it| it.f_type);
    let unfit = UNFIT.iter().filter(|(number, ..)| kind == Ok(*number));
    findings.extend(unfit.map(|(_, verdict, what)| found(*verdict, what)));
    findings.push(match rustix::fs::statvfs(existing) {
        Ok(disk) => free_space(disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize),
        Err(error) => Check::FreeSpace.found(Verdict::Unknown, error),
    });
    findings.push(match measure_syncs(existing, env) {
        Ok(times) => sync_time(times),
        Err(error) => Check::SyncTime.found(Verdict::Failed, format!("cannot write: {error}")),
    });
    findings
}

fn free_space(free: u64, capacity: u64) -> Finding {
    let reserve = preflight::reserve_bytes(capacity);
    let space = format!("{} of {}", bytes(free), bytes(capacity));
    let (verdict, detail) = if free < reserve {
        (
            Verdict::Failed,
            format!("{space}, less than the reserve of {}", bytes(reserve)),
        )
    } else if free < capacity / 10 {
        (Verdict::Warning, format!("{space}, less than a tenth"))
    } else {
        (Verdict::Ok, space)
    };
    Check::FreeSpace.found(verdict, detail)
}

/// Appends and syncs as the log does, in a file that has no name by then. Returns at least one time.
fn measure_syncs(dir: &Path, env: &Env) -> io::Result<Vec<Duration>> {
    let mut file = tempfile::tempfile_in(dir)?;
    let (mut times, end) = (Vec::new(), env.monotonic() + MEASURED_TIME_MAX);
    loop {
        let started = env.monotonic();
        file.write_all(&[1; 4096])?;
        file.sync_data()?;
        times.push(env.monotonic() - started);
        if times.len() == SYNCS_MAX || env.monotonic() > end {
            return Ok(times);
        }
    }
}

fn sync_time(mut times: Vec<Duration>) -> Finding {
    times.sort_unstable();
    let (median, longest) = (times[times.len() / 2], times[times.len() - 1]);
    let measured = format!(
        "median {median:.1?}, longest {longest:.1?} of {}",
        times.len()
    );
    if median > SYNC_TIME_MAX {
        let detail = format!("{measured}; every sale waits for it, so use a faster disk");
        Check::SyncTime.found(Verdict::Warning, detail)
    } else {
        Check::SyncTime.found(Verdict::Ok, measured)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_needs_the_reserve_and_should_have_a_tenth() {
        let verdict = |free_mib: u64| free_space(free_mib << 20, 100 << 30).verdict;
        assert_eq!(verdict(1_023), Verdict::Failed);
        assert_eq!(verdict(1_024), Verdict::Warning);
        assert_eq!(verdict(10_240), Verdict::Ok);
    }

    #[test]
    fn one_slow_sync_is_no_slow_disk() {
        let verdict = |ms: [u64; 3]| sync_time(ms.map(Duration::from_millis).to_vec()).verdict;
        assert_eq!(verdict([1, 900, 2]), Verdict::Ok);
        assert_eq!(verdict([1, 30, 25]), Verdict::Warning);
    }
}
