//! Faults of resource limits: open files, memory.

use std::fs;

use anyhow::{Context as _, ensure};
use rustix::process::{Pid, Resource, Rlimit, prlimit};

use super::{END_BY_ITSELF_MAX, InjectedFault, proof};
use crate::{links::Endpoint, testbed::Testbed};

/// Files that a node can still open: fewer than it has connections.
const FILES_LEFT: u64 = 2;

fn pid(testbed: &mut Testbed, node: u16) -> anyhow::Result<u32> {
    let pid = testbed.node(node).pid();
    pid.with_context(|| format!("node {node} does not run"))
}

fn limit(pid: u32, resource: Resource, soft: Option<u64>) -> anyhow::Result<()> {
    let pid = Pid::from_raw(i32::try_from(pid)?);
    let set = |current, maximum| prlimit(pid, resource, Rlimit { current, maximum });
    // Without the privilege to change the hard limit, that limit stays.
    if set(soft, None).is_err() {
        let maximum = rustix::process::getrlimit(resource).maximum;
        set(soft.or(maximum), maximum)?;
    }
    Ok(())
}

/// The number of open files of a process, and how many of them are sockets.
fn open_files(pid: u32) -> anyhow::Result<(u64, u64)> {
    let (mut all, mut sockets) = (0, 0);
    for entry in fs::read_dir(format!("/proc/{pid}/fd"))?.flatten() {
        all += 1;
        let to = fs::read_link(entry.path()).unwrap_or_default();
        sockets += u64::from(to.to_string_lossy().starts_with("socket:"));
    }
    Ok((all, sockets))
}

/// Resets every connection, so that the node must reconnect without a file descriptor left.
pub(super) fn no_files(testbed: &mut Testbed, fault: &mut InjectedFault) -> anyhow::Result<()> {
    let node = fault.first()?;
    let pid = pid(testbed, node)?;
    let (all, sockets) = open_files(pid)?;
    let left = all.saturating_sub(sockets) + FILES_LEFT;
    limit(pid, Resource::Nofile, Some(left))?;
    testbed.links.break_all();
    Ok(())
}

pub(super) fn files_again(testbed: &mut Testbed, fault: &mut InjectedFault) -> anyhow::Result<()> {
    const FILES: u64 = 20_000;
    let node = fault.first()?;
    let log = testbed.node(node).log_since(fault.log);
    ensure!(
        log.contains("Too many open files") || log.contains("os error 24"),
        "node {node} did not run out of files"
    );
    fault.prove(format!("node {node} ran out of files"));
    if testbed.node(node).is_running() {
        let pid = pid(testbed, node)?;
        return limit(pid, Resource::Nofile, Some(FILES));
    }
    fault.prove(format!("node {node} stopped"));
    testbed.start_again(Endpoint::Node(node))
}

/// Limits the address space to less than the node uses now.
pub(super) fn no_memory(testbed: &mut Testbed, fault: &mut InjectedFault) -> anyhow::Result<()> {
    let pid = pid(testbed, fault.first()?)?;
    limit(pid, Resource::As, Some(1 << 20))
}

/// The node may panic, but only for lack of memory.
pub(super) async fn memory_again(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
) -> anyhow::Result<()> {
    let node = fault.first()?;
    let ended = testbed.stops_by_itself(node, END_BY_ITSELF_MAX).await;
    let status = ended.with_context(|| format!("node {node} did not run out of memory"))?;
    let log = testbed.new_log_lines(Endpoint::Node(node))?;
    let said = proof::died_of_memory(&log);
    let said = said.with_context(|| format!("node {node} stopped with {status}"))?;
    fault.prove(format!("node {node} stopped with {status}: {said}"));
    testbed.start_again(Endpoint::Node(node))
}
