//! The simulated cluster: starts, stops and observes nodes and gateways.
//!
//! A node that stops by itself although its disk has not failed is a violation.

mod gateways;
mod nodes;
mod observe;
mod placement;
mod strangers;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use quorate_check::history::Position;
use quorate_gateway::seams::Dispatch;
use quorate_link::{Env, TaskHandle};
use quorate_node::seams::{ObservedReplica, RunningNode};
use quorate_proto::cluster::{ClusterView, ShardInfo};
use quorate_proto::ids::ShardId;
use quorate_proto::operation::Operation;
use quorate_proto::pepper::Peppers;
use quorate_proto::version::SupportedVersions;

use crate::bug::Bug;
use crate::coverage::{Coverage, Event};
use crate::disk::SimDisk;
use crate::executor::Tasks;
use crate::invariants::{Invariants, NodeRun};
use crate::net::address::address;
use crate::net::{Network, ProcessId};
use crate::plan::Plan;
use crate::shelves::Shelves;
use crate::trace::Log;
pub use strangers::{DiskCopy, Rehearsal};
use volumes::Volume;

/// Id of the cluster.
pub const CLUSTER: &str = "sim";

/// How a node is stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopKind {
    /// It shuts down.
    Graceful,
    /// Its process is killed.
    Kill,
    /// Its machine loses power.
    PowerCut,
}

/// The parts of a cluster.
pub struct ClusterParts {
    /// The plan of the run.
    pub plan: Arc<Plan>,
    /// A deliberate bug.
    pub bug: Option<Bug>,
    /// Starts and kills processes.
    pub tasks: Tasks,
    /// The driver's.
    pub env: Env,
    /// Connects all processes.
    pub network: Network,
    /// The disks, by node.
    pub disks: BTreeMap<ProcessId, Arc<SimDisk>>,
    /// The disks of an earlier founding, if the plan needs them.
    pub rehearsal: Option<Rehearsal>,
    /// Checks what is observed.
    pub invariants: Invariants,
    /// Counts events.
    pub coverage: Coverage,
    /// The log of the run.
    pub log: Log,
}

/// The simulated cluster.
pub struct Cluster {
    parts: ClusterParts,
    shelves: Shelves,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    nodes: BTreeMap<ProcessId, Node>,
    gateways: BTreeMap<ProcessId, Gateway>,
    starts: u64,
    /// The newest view of any node.
    view: Option<ClusterView>,
    /// The node whose disk was lost or damaged, until its replicas have been replaced.
    lost_disk: Option<ProcessId>,
    /// Running processes whose disks are not of the cluster, and the tasks that wait for their ends.
    strangers: BTreeMap<ProcessId, TaskHandle>,
    /// When the second rule of the program begins, Unix milliseconds; `None`: there is none.
    second_rule_ms: Option<i64>,
}

/// One node, running or not.
struct Node {
    /// Number of its disk.
    disk: u64,
    /// How many disks it has had.
    disks: u64,
    /// Its other volume, while it is open which of the two it will keep.
    unmounted: Option<Volume>,
    /// The address that it is started with. It always listens at the right one.
    advertise: String,
    /// Whether it is started with `--bootstrap`.
    founding: bool,
    /// Number of active faults that would stop it again after a restart.
    restarts_held: u32,
    /// How often it has stopped by itself.
    stops: u64,
    paused: bool,
    /// The cluster versions that its build supports. Its second start is with the next build, so that many runs have nodes
    /// of two builds.
    supported: SupportedVersions,
    up: Option<Running>,
}

/// A node that is starting or running.
struct Running {
    run: NodeRun,
    /// Failures of its disk before it was started.
    failures_before: u64,
    /// Absent until it has started.
    node: Option<Arc<RunningNode>>,
    /// The version of its view; 0 if it has none.
    view_version: u64,
    /// Tasks of the driver that observe it.
    watchers: Vec<TaskHandle>,
}

struct Gateway {
    dispatch: Arc<Dispatch>,
    env: Env,
}

impl Cluster {
    /// A cluster in which nothing is running.
    pub fn new(parts: ClusterParts) -> Arc<Self> {
        let nodes = parts.plan.node_ids().map(|process| {
            let node = Node {
                disk: 1,
                disks: 1,
                unmounted: None,
                advertise: address(process),
                founding: true,
                restarts_held: 0,
                stops: 0,
                paused: false,
                supported: parts.plan.first_build,
                up: None,
            };
            (process, node)
        });
        let state = State {
            nodes: nodes.collect(),
            ..State::default()
        };
        Arc::new(Self {
            shelves: Shelves::default(),
            state: Mutex::new(state),
            parts,
        })
    }

    /// The plan of the run.
    pub fn plan(&self) -> &Plan {
        &self.parts.plan
    }

    /// The network.
    pub fn network(&self) -> &Network {
        &self.parts.network
    }

    /// Hashes of all messages and of the writes to each disk.
    pub fn hashes(&self) -> impl Iterator<Item = u64> {
        let disks = self.parts.disks.values();
        std::iter::once(self.network().sent()).chain(disks.map(|disk| disk.written()))
    }

    /// Goods received at the sites.
    pub fn shelves(&self) -> &Shelves {
        &self.shelves
    }

    /// The driver's time, Unix milliseconds.
    pub fn unix_ms(&self) -> i64 {
        self.parts.env.unix_ms()
    }

    /// Notes that a client has received the answer to its request, decided at this position.
    pub fn acknowledged(&self, position: Position) {
        let shard = ShardId::new(position.shard);
        self.parts
            .invariants
            .acknowledged(shard, position.index, position.term);
    }

    /// Pauses a node. False if it is down or paused already.
    pub fn pause(&self, process: ProcessId) -> bool {
        let mut state = self.lock();
        let Some(node) = state.nodes.get_mut(&process) else {
            return false;
        };
        if node.up.is_none() || node.paused {
            return false;
        }
        node.paused = true;
        drop(state);
        self.stop_clone(process);
        self.parts.tasks.pause(process);
        true
    }

    /// Resumes a paused node.
    pub fn resume(&self, process: ProcessId) {
        let mut state = self.lock();
        if let Some(node) = state.nodes.get_mut(&process)
            && node.paused
        {
            node.paused = false;
            self.parts.tasks.resume(process);
        }
    }

    /// Reports a violation.
    pub fn report(&self, invariant: &'static str, detail: String) {
        self.parts.invariants.report(invariant, detail);
    }

    /// How often a node's wall clock was read.
    pub fn clock_reads(&self, process: ProcessId) -> u64 {
        self.parts.tasks.clock_reads(process)
    }

    /// Moves a wall clock.
    pub fn jump_clock(&self, process: ProcessId, by_ms: i64) {
        self.parts.tasks.jump_clock(process, by_ms);
    }

    /// Runs a task in the process of a node.
    #[cfg(test)]
    pub(crate) fn run_on(
        &self,
        process: ProcessId,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        self.parts.tasks.env(process).spawn("test", task);
    }

    /// Ends all faults and starts every node and gateway that is down.
    pub async fn heal(self: &Arc<Self>) {
        self.parts.network.mend_all();
        for process in self.plan().gateway_ids() {
            self.start_gateway(process);
        }
        for process in self.plan().node_ids() {
            self.parts.disks[&process].heal();
            self.resume(process);
            self.start(process).await;
        }
    }

    /// Waits until the cluster is healthy: every node is running, every operation has ended, and exactly the replicas of the
    /// view are on their nodes, have applied all committed entries, and are asleep.
    ///
    /// # Errors
    /// What is missing after the time limit.
    pub async fn healthy(&self, time_limit: Duration) -> Result<(), String> {
        let deadline = self.parts.env.monotonic() + time_limit;
        loop {
            let missing = self.missing();
            match missing {
                None => return Ok(()),
                Some(what) if self.parts.env.monotonic() > deadline => return Err(what),
                Some(_) => self.parts.env.sleep(Duration::from_millis(50)).await,
            }
        }
    }

    /// Nodes that lead a shard.
    pub fn leaders(&self) -> Vec<ProcessId> {
        let mut leaders: Vec<ProcessId> = self
            .replicas()
            .into_iter()
            .filter(|(_, seen)| seen.leads)
            .map(|(process, _)| process)
            .collect();
        leaders.dedup();
        leaders
    }

    /// Every replica of the running nodes.
    pub fn replicas(&self) -> Vec<(ProcessId, ObservedReplica)> {
        let mut replicas = Vec::new();
        for (process, node) in self.running() {
            let shards = node.shards().into_iter();
            replicas.extend(shards.filter_map(|shard| Some((process, node.observe(shard)?))));
        }
        replicas
    }

    /// The newest view of any node.
    pub fn view(&self) -> Option<ClusterView> {
        self.lock().view.clone()
    }

    /// Whether the cluster has the id that tells its founding from others.
    pub fn has_founding_id(&self) -> bool {
        self.lock()
            .view
            .as_ref()
            .is_some_and(|view| view.founding.is_some())
    }

    /// The running nodes whose views are older than this version.
    pub fn behind(&self, version: u64) -> BTreeSet<ProcessId> {
        let state = self.lock();
        let is_behind = |node: &Node| node.up.as_ref().is_some_and(|up| up.view_version < version);
        let behind = state.nodes.iter().filter(|(_, node)| is_behind(node));
        behind.map(|(process, _)| *process).collect()
    }

    /// The shards in the newest view.
    pub fn shards(&self) -> Vec<ShardInfo> {
        self.lock()
            .view
            .as_ref()
            .map_or_else(Vec::new, |view| view.shards.clone())
    }

    /// The operations in the newest view.
    pub fn operations(&self) -> Vec<Operation> {
        let state = self.lock();
        let view = state.view.as_ref();
        view.map_or_else(Vec::new, |view| view.operations.clone())
    }

    /// The peppers in the newest view.
    pub fn peppers(&self) -> Option<Peppers> {
        self.lock().view.as_ref()?.peppers
    }

    /// Every running node.
    pub fn running(&self) -> Vec<(ProcessId, Arc<RunningNode>)> {
        let state = self.lock();
        let running = state.nodes.iter().filter_map(|(process, node)| {
            let node = node.up.as_ref()?.node.clone()?;
            Some((*process, node))
        });
        running.collect()
    }

    /// Why the cluster is not healthy; `None`: it is.
    fn missing(&self) -> Option<String> {
        let replicas = self.replicas();
        let state = self.lock();
        for (process, node) in &state.nodes {
            if node.up.as_ref().is_none_or(|up| up.node.is_none()) {
                return Some(format!("node {process} is down"));
            }
        }
        let Some(view) = &state.view else {
            return Some("no node has a view".to_owned());
        };
        let mut operations = view.operations.iter();
        if let Some(operation) = operations.find(|operation| operation.result.is_none()) {
            return Some(format!("an operation is under way: {operation:?}"));
        }
        if let Some(node) = view.silent.first() {
            return Some(format!("node {node} is not known to answer again"));
        }
        if let Some(node) = view.unresponsive.first() {
            return Some(format!("node {node} still counts as unresponsive"));
        }
        let is_stray = |seen: &ObservedReplica| view.shards.iter().all(|it| it.shard != seen.shard);
        if let Some((node, seen)) = replicas.iter().find(|(_, seen)| is_stray(seen)) {
            return Some(format!(
                "node {node} has a replica of shard {}, which does not exist",
                seen.shard
            ));
        }
        if let Some(merge) = &view.merging {
            return Some(format!("shards {:?} are being merged", merge.parts));
        }
        let mut shards = view.shards.iter();
        let incomplete = shards.find_map(|shard| missing_in(shard, &replicas));
        incomplete.or_else(|| placement::missed_goal(view))
    }

    /// Waits until every outbox row has been acknowledged.
    ///
    /// # Errors
    /// Some have not after the time limit.
    pub async fn drained(&self, time_limit: Duration) -> Result<(), String> {
        let deadline = self.parts.env.monotonic() + time_limit;
        loop {
            let pending: Vec<String> = self
                .replicas()
                .iter()
                .filter(|(_, seen)| seen.leads && seen.outbox.pending() > 0)
                .map(|(_, seen)| format!("shard {}: {:?}", seen.shard, seen.outbox))
                .collect();
            if pending.is_empty() {
                return Ok(());
            }
            if self.parts.env.monotonic() > deadline {
                return Err(format!("outboxes are not empty: {pending:?}"));
            }
            self.parts.env.sleep(Duration::from_millis(100)).await;
        }
    }

    /// The last shards that were merged, as they were at their ends.
    #[must_use]
    pub fn merged_shards(&self) -> Vec<ShardInfo> {
        let state = self.lock();
        let merged = state.view.iter().flat_map(|view| &view.merged);
        merged.map(|it| it.info.clone()).collect()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn event(&self, event: Event) {
        self.parts.coverage.event(event, 1);
    }
}

/// Why these replicas do not make a shard complete; `None`: they do.
pub fn missing_in(shard: &ShardInfo, replicas: &[(ProcessId, ObservedReplica)]) -> Option<String> {
    let id = shard.shard;
    if shard.splitting.is_some() {
        return Some(format!("shard {id} is being split"));
    }
    if shard.replicas_lacking() > 0 {
        return Some(format!("shard {id} lacks replicas since its repair"));
    }
    let of_shard = || replicas.iter().filter(move |(_, seen)| seen.shard == id);
    let Some((_, leader)) = of_shard()
        .filter(|(_, seen)| seen.leads)
        .max_by_key(|(_, seen)| seen.term)
    else {
        return Some(format!("shard {id} has no leader"));
    };
    let replicas_wanted = shard.replicas.iter();
    let mut wanted: Vec<u64> = replicas_wanted.map(|(id, _)| id.get()).collect();
    wanted.sort_unstable();
    if leader.voters != [wanted.clone()] || leader.members.len() != wanted.len() {
        return Some(format!("shard {id} has the voters {:?}", leader.voters));
    }
    if of_shard().count() != wanted.len() || shard.joining.is_some() || shard.leaving.is_some() {
        return Some(format!("a replica of shard {id} is being replaced"));
    }
    for (replica, node) in &shard.replicas {
        let is_it = |seen: &ObservedReplica| seen.replica == *replica;
        let here = of_shard().find(|(process, seen)| *process == node.get() && is_it(seen));
        let Some((_, seen)) = here else {
            return Some(format!("node {node} lacks its replica of shard {id}"));
        };
        if let Some(failure) = &seen.failure {
            return Some(format!("shard {id} on node {node}: {failure}"));
        }
        if !seen.is_asleep {
            return Some(format!("the replica of shard {id} on node {node} is awake"));
        }
        if seen.applied < leader.committed || leader.committed.is_none() {
            let (applied, committed) = (seen.applied, leader.committed);
            return Some(format!(
                "node {node} is behind in shard {id}: applied {applied:?}, committed {committed:?}"
            ));
        }
    }
    None
}
