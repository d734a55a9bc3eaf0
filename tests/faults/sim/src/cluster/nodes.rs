//! Starting and stopping nodes.

use std::sync::Arc;
use std::time::Duration;

use quorate_core::keys;
use quorate_core::version::SUPPORTED;
use quorate_node::seams::{NodeParts, RunningNode};
use quorate_node::{ClusterConfig, InitialNode, Purpose};
use quorate_proto::ids::{ClusterVersion, NodeId, ShardId};
use quorate_proto::placement::PlacementGoal;
use quorate_proto::version::SupportedVersions;
use tokio::sync::oneshot;

use super::{CLUSTER, Cluster, Running, StopKind};
use crate::coverage::Event;
use crate::disk::{Crash, SimDisk};
use crate::invariants::NodeRun;
use crate::net::ProcessId;
use crate::net::address::{address, address_book, node_of};
use crate::net::peers::NodeCalls;
use crate::plan::zone_name;
use crate::prng::mix;

/// A node that stopped by itself is started again after this long.
const RESTART_PAUSE: Duration = Duration::from_millis(400);
/// A graceful stop that takes longer becomes a kill.
const STOP_TIME_MAX: Duration = Duration::from_secs(5);

/// What the next build will support.
const NEXT_BUILD: SupportedVersions = SupportedVersions {
    first: SUPPORTED.first,
    last: ClusterVersion::new(SUPPORTED.last.get() + 1),
};

/// What a process of a node is started with.
pub(super) struct Machine<'d> {
    pub(super) process: ProcessId,
    pub(super) disk: &'d SimDisk,
    pub(super) incarnation: u64,
    pub(super) advertise: String,
    pub(super) founding: bool,
    pub(super) supported: SupportedVersions,
}

/// The identity of a node's disk with this number, in the run of a seed.
pub(super) fn incarnation(seed: u64, node: ProcessId, disk: u64) -> u64 {
    mix(mix(seed) ^ (node << 32) ^ disk).max(1)
}

impl Cluster {
    /// Starts a node that is down. Returns when it has started or stopped again.
    pub async fn start(self: &Arc<Self>, process: ProcessId) {
        let (run, parts) = {
            let mut state = self.lock();
            state.starts += 1;
            let start = state.starts;
            if state.strangers.contains_key(&process) {
                return;
            }
            let Some(node) = state.nodes.get_mut(&process) else {
                return;
            };
            if node.up.is_some() {
                return;
            }
            let run = NodeRun {
                node: process,
                disk: node.disk,
                start,
            };
            let parts = self.node_parts(Machine {
                process,
                disk: self.disk(process),
                incarnation: incarnation(self.plan().seed, process, node.disk),
                advertise: node.advertise.clone(),
                founding: node.founding,
                supported: node.supported,
            });
            node.supported = NEXT_BUILD;
            node.paused = false;
            node.up = Some(Running {
                run,
                failures_before: self.disk(process).failures(),
                node: None,
                view_version: 0,
                watchers: Vec::new(),
            });
            (run, parts)
        };
        let env = parts.env.clone();
        self.parts.network.up(process, env.clone());
        self.parts
            .log
            .write(format_args!("start: node {process} disk {}", run.disk));
        let (sender, result) = oneshot::channel();
        let cluster = self.clone();
        env.spawn("start", async move {
            let damaged_reads = || cluster.disk(process).damaged_log_reads();
            let before = damaged_reads();
            let started = RunningNode::start(parts).await;
            if started.is_ok() && damaged_reads() > before {
                cluster.report(
                    "damage is not ignored",
                    format!("node {process} has read a damaged log, and has started"),
                );
            }
            // Fails if the driver was ended meanwhile.
            let _ = sender.send(started);
        });
        match result.await {
            Ok(Ok(node)) => self.started(run, &node),
            Ok(Err(error)) => self.stopped_itself(run, error.to_string()),
            // The node was killed while it was starting.
            Err(_) => {}
        }
    }

    pub(super) fn node_parts(&self, machine: Machine<'_>) -> NodeParts {
        let (process, node) = (machine.process, node_of(machine.process));
        let env = self.parts.tasks.env(process);
        let cluster = ClusterConfig {
            cluster_id: CLUSTER.to_owned(),
            shards: self.plan().shards,
            initial_nodes: self
                .plan()
                .node_ids()
                .map(|process| InitialNode {
                    node_id: NodeId::new(process),
                    address: address(process),
                    zone: zone_name(self.plan().zone_of(process)),
                })
                .collect(),
            purpose: Purpose::Production,
            clock: None,
            node_silence_max: self.plan().node_silence_max,
            step_pause: self.plan().step_pause,
            shard_limits: self.plan().shard_limits,
            first_goal: PlacementGoal::default(),
        };
        let disk_here = machine.disk;
        let shards = (0..=self.plan().shards).map(ShardId::new);
        let redone = shards.filter(|shard| disk_here.has_log(&keys::raft::installing(*shard)));
        let redone = redone.count() as u64;
        self.parts.coverage.event(Event::InstallRedone, redone);
        let addresses = address_book(self.plan().node_ids());
        let engine = disk_here.open_with_bug(env.clone(), self.parts.bug);
        let calls = Arc::new(NodeCalls {
            network: self.parts.network.clone(),
            here: process,
            addresses: addresses.clone(),
            observer: Arc::new(self.parts.invariants.clone()),
            coverage: self.parts.coverage.clone(),
            bug: self.parts.bug,
        });
        NodeParts {
            cluster,
            node,
            advertise: machine.advertise,
            zone: format!("zone-{}", self.plan().zone_of(node.get())),
            incarnation: machine.incarnation,
            disk_secret: [node.get() as u8; 32],
            founding: machine.founding,
            supported: machine.supported,
            engine,
            calls,
            addresses,
            upkeep: self.plan().upkeep,
            tracer: Default::default(),
            env,
        }
    }

    fn started(self: &Arc<Self>, run: NodeRun, node: &Arc<RunningNode>) {
        if !self.is_running(run) {
            return;
        }
        self.parts.network.serves(run.node, Arc::clone(node));
        let mut watchers = self.watch(run, node);
        let (cluster, failing) = (self.clone(), Arc::clone(node));
        watchers.push(self.parts.env.spawn("failure", async move {
            let why = failing.failure().await;
            drop(failing);
            cluster.stopped_itself(run, why);
        }));
        let mut state = self.lock();
        if let Some(up) = state
            .nodes
            .get_mut(&run.node)
            .and_then(|node| node.up.as_mut())
        {
            up.node = Some(Arc::clone(node));
            up.watchers = watchers;
        }
    }

    /// Handles a node that has stopped by itself, and restarts it after a while, as a supervisor would.
    fn stopped_itself(self: &Arc<Self>, run: NodeRun, why: String) {
        if !self.is_running(run) {
            return;
        }
        self.parts
            .log
            .write(format_args!("node {} stopped itself: {why}", run.node));
        self.event(Event::NodeStopped);
        let failures = self.disk(run.node).failures();
        let disk_failed = {
            let mut state = self.lock();
            let node = state.nodes.get_mut(&run.node);
            node.is_some_and(|node| {
                node.stops += 1;
                let up = node.up.as_ref();
                up.is_some_and(|up| failures > up.failures_before)
            })
        };
        let is_outdated = self.is_outdated_volume(run, &why);
        if !disk_failed && !is_outdated {
            let detail = format!("node {} stopped itself: {why}", run.node);
            self.parts
                .invariants
                .report("nodes stop only for disk failures", detail);
        }
        // After a failed sync, unsynced data may be lost: sometimes treat it as a power cut.
        let how = match self.parts.env.random_u64() % 2 {
            0 => StopKind::Kill,
            _ => StopKind::PowerCut,
        };
        self.remove(run, how);
        if is_outdated {
            self.event(Event::VolumeOutdated);
            self.exchange_volumes(run.node);
        }
        let cluster = self.clone();
        self.parts.env.spawn("supervisor", async move {
            loop {
                cluster.parts.env.sleep(RESTART_PAUSE).await;
                let is_held = {
                    let state = cluster.lock();
                    let node = state.nodes.get(&run.node);
                    node.is_some_and(|node| node.restarts_held > 0 && node.up.is_none())
                };
                if !is_held {
                    return cluster.start(run.node).await;
                }
            }
        });
    }

    /// Stops a node. False if it was down; a power cut still affects its disk.
    pub async fn stop(self: &Arc<Self>, process: ProcessId, how: StopKind) -> bool {
        let (run, node) = {
            let state = self.lock();
            match state.nodes.get(&process).and_then(|node| node.up.as_ref()) {
                Some(up) => (up.run, up.node.clone()),
                None => {
                    drop(state);
                    if how == StopKind::PowerCut {
                        self.crash_disk(process, Crash::Power);
                    }
                    return false;
                }
            }
        };
        if how == StopKind::Graceful
            && let Some(node) = node
        {
            // A paused node cannot shut down.
            self.resume(process);
            let (sender, stopped) = oneshot::channel();
            self.parts.tasks.env(process).spawn("stop", async move {
                node.shutdown().await;
                // Fails after the timeout.
                let _ = sender.send(());
            });
            let env = &self.parts.env;
            // After the timeout the node is killed.
            let _ = env.timeout(STOP_TIME_MAX, stopped).await;
        }
        if !self.is_running(run) {
            return false;
        }
        self.parts
            .log
            .write(format_args!("stop: node {process} {how:?}"));
        self.remove(run, how);
        true
    }

    /// Crashes the node's disk, and drops its tasks and connections.
    fn remove(&self, run: NodeRun, how: StopKind) {
        self.stop_clone(run.node);
        let up = {
            let mut state = self.lock();
            let Some(node) = state.nodes.get_mut(&run.node) else {
                return;
            };
            node.paused = false;
            node.up.take()
        };
        if let Some(up) = &up {
            if let Some(node) = &up.node {
                self.observe_last_entries(run, node);
            }
            for watcher in &up.watchers {
                watcher.abort();
            }
        }
        let crash = match how {
            StopKind::Graceful | StopKind::Kill => Crash::Process,
            StopKind::PowerCut => Crash::Power,
        };
        // First, so that destructors of dropped tasks cannot write.
        self.crash_disk(run.node, crash);
        self.parts.tasks.kill(run.node);
        self.parts.network.down(run.node, how == StopKind::PowerCut);
        drop(up);
    }

    /// Removes every node and gateway. Nodes and the network refer to each other, so they would never be freed.
    pub fn end(&self) {
        for run in self.runs() {
            self.remove(run, StopKind::PowerCut);
        }
        for process in self.plan().node_ids() {
            self.stop_stranger(process);
        }
        for process in self.plan().gateway_ids() {
            self.kill_gateway(process);
        }
    }

    /// Those of the nodes that are starting or running.
    pub(super) fn runs(&self) -> Vec<NodeRun> {
        let state = self.lock();
        state
            .nodes
            .values()
            .filter_map(|node| Some(node.up.as_ref()?.run))
            .collect()
    }

    fn crash_disk(&self, process: ProcessId, how: Crash) {
        let report = self.parts.disks[&process].crash(how);
        self.parts
            .log
            .write(format_args!("disk of node {process}: {report:?}"));
        for (event, lost) in [
            (Event::LogCut, report.log_batches_lost),
            (Event::StateRolledBack, report.state_batches_lost),
            (Event::TableTorn, report.tables_torn),
        ] {
            self.parts.coverage.event(event, u64::from(lost > 0));
        }
    }

    /// Whether this run of a node has not ended.
    pub(super) fn is_running(&self, run: NodeRun) -> bool {
        let state = self.lock();
        let up = state.nodes.get(&run.node).and_then(|node| node.up.as_ref());
        up.is_some_and(|up| up.run == run)
    }

    /// Starts or ends a fault during which a node that stops by itself is not restarted.
    pub fn hold_restarts(&self, process: ProcessId, hold: bool) {
        if let Some(node) = self.lock().nodes.get_mut(&process) {
            node.restarts_held = match hold {
                true => node.restarts_held + 1,
                false => node.restarts_held.saturating_sub(1),
            };
        }
    }

    /// Sets the address that a node advertises from its next start on.
    pub fn advertise(&self, process: ProcessId, address: String) {
        if let Some(node) = self.lock().nodes.get_mut(&process) {
            node.advertise = address;
        }
    }

    /// How often a node has stopped by itself.
    pub fn stops(&self, process: ProcessId) -> u64 {
        let state = self.lock();
        state.nodes.get(&process).map_or(0, |node| node.stops)
    }

    /// Whether a node is starting or running.
    pub fn is_up(&self, process: ProcessId) -> bool {
        let state = self.lock();
        state
            .nodes
            .get(&process)
            .is_some_and(|node| node.up.is_some())
    }

    /// A node's disk.
    pub fn disk(&self, process: ProcessId) -> &SimDisk {
        &self.parts.disks[&process]
    }
}
