//! Faults: injected at their time in the plan, and ended after their duration.
//!
//! At most one disk is lost or damaged at a time, and its replicas are replaced before the next one: three replicas
//! survive no more. All other faults can overlap.

mod disks;
mod links;
mod operations;
mod outages;

use std::sync::Arc;
use std::time::Duration;

use quorate_link::Env;
use strum::VariantArray as _;

use crate::cluster::{Cluster, StopKind};
use crate::coverage::Coverage;
use crate::net::ProcessId;
use crate::plan::PlannedFault;
use crate::prng::Prng;
use crate::trace::Log;
pub use operations::start_of;
pub use outages::Outage;

/// Nodes that a rolling restart reaches: all of a small cluster.
const ROLLING_NODES_MAX: usize = 5;

/// The kinds of faults. Plans draw them by their index, so another order would change the run of every seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum FaultKind {
    /// One node's process is killed; its machine keeps running.
    Kill,
    /// One node loses power.
    PowerCutOne,
    /// A minority of the nodes loses power together.
    PowerCutMinority,
    /// All nodes lose power together.
    PowerCutAll,
    /// One node is stopped gracefully and started again.
    Restart,
    /// All nodes are stopped and started, one after the other.
    RollingRestart,
    /// One node is paused.
    Pause,
    /// One node is disconnected from all others.
    IsolateOne,
    /// A minority of the nodes is disconnected from the others.
    IsolateMinority,
    /// One node can send but not receive.
    Deaf,
    /// One node can receive but not send.
    Mute,
    /// Two nodes are disconnected from each other, but not from the rest.
    Bridge,
    /// A gateway is killed and started again.
    GatewayKill,
    /// The connections of one node break repeatedly.
    Flaky,
    /// The delays of one node's messages are many times as long.
    SlowLinks,
    /// Syncs of one node's disk are slow.
    SlowSync,
    /// Syncs of one node's disk fail.
    FailedSync,
    /// One node's disk is full.
    DiskFull,
    /// One node loses its disk and gets an empty one.
    EmptyDisk,
    /// A row of one node's disk is damaged; the disk is then replaced.
    BitFlip,
    /// One node's wall clock jumps by hours, days or years, and is set right later.
    ClockJump,
    /// One node is disconnected from all gateways.
    GatewayCut,
    /// One node's machine drops all packets. In half of the cases it has lost power.
    SilentNode,
    /// The same for all machines of a zone.
    SilentZone,
    /// The same for the machines with most replicas of one data shard.
    LostMajority,
    /// One node's disk completes no sync.
    HungDisk,
    /// One node's disk has room for its log, but for no snapshot.
    NearlyFullDisk,
    /// One node is started on its disk of an earlier founding.
    ForeignDisk,
    /// A copy of a running node is started on another machine.
    Clone,
    /// One node is started with an address at which it does not listen.
    WrongAddress,
    /// One node is started with an empty directory, and later with its volume again.
    MissingVolume,
    /// One node's disk writes less than the others, for most of the run.
    SlowDisk,
    /// An operator splits a shard, or several.
    Split,
    /// An operator merges two shards, or several.
    Merge,
    /// An operator changes the number of replicas, the leading zones, or both.
    ChangeGoal,
    /// An operator drains a node.
    DrainNode,
    /// An operator moves a replica to another node.
    MoveReplica,
    /// An operator has another node lead a shard.
    TransferLeader,
}

impl FaultKind {
    /// The kinds that any run may have, in any combination.
    pub const COMMON: &[FaultKind] = Self::VARIANTS.split_at(31).0;

    /// Those of them that can last as long as needed: see [`Outage`].
    pub const OUTAGES: &[FaultKind] = Self::COMMON.split_at(21).1;

    /// What operators do with more nodes than a shard has replicas.
    pub const OPERATIONS: &[FaultKind] = Self::VARIANTS.split_at(35).1;
}

/// Injects faults.
pub struct FaultInjector {
    /// The cluster.
    pub cluster: Arc<Cluster>,
    /// The driver's.
    pub env: Env,
    /// Counts the faults that had an effect.
    pub coverage: Coverage,
    /// The log of the run.
    pub log: Log,
}

impl FaultInjector {
    /// Injects each fault at its time. Returns when all have ended.
    pub async fn run(self: Arc<Self>, faults: Vec<PlannedFault>) {
        let began = self.env.monotonic();
        let mut injected = Vec::new();
        for fault in faults {
            let wait = (began + fault.at).saturating_sub(self.env.monotonic());
            self.env.sleep(wait).await;
            let injector = self.clone();
            let inject = async move { injector.inject(fault).await };
            injected.push(self.env.spawn("fault", inject));
        }
        for mut fault in injected {
            fault.finished().await;
        }
    }

    async fn inject(&self, fault: PlannedFault) {
        let victim = self.victim(fault.choice);
        self.log
            .write(format_args!("fault: {:?} node {victim}", fault.kind));
        let took_effect = match fault.kind {
            FaultKind::Kill => self.lose(&[victim], StopKind::Kill, fault.lasts).await,
            FaultKind::PowerCutOne => self.lose(&[victim], StopKind::PowerCut, fault.lasts).await,
            FaultKind::PowerCutMinority => {
                let few = self.minority(victim);
                self.lose(&few, StopKind::PowerCut, fault.lasts).await
            }
            FaultKind::PowerCutAll => {
                let all: Vec<ProcessId> = self.cluster.plan().node_ids().collect();
                self.lose(&all, StopKind::PowerCut, fault.lasts).await
            }
            FaultKind::Restart => self.lose(&[victim], StopKind::Graceful, fault.lasts).await,
            FaultKind::RollingRestart => self.rolling_restart(fault.lasts).await,
            FaultKind::Pause => self.pause(victim, fault.lasts).await,
            FaultKind::IsolateOne
            | FaultKind::IsolateMinority
            | FaultKind::Deaf
            | FaultKind::Mute
            | FaultKind::Bridge
            | FaultKind::Flaky
            | FaultKind::SlowLinks => self.inject_in_network(victim, fault).await,
            FaultKind::GatewayKill => self.kill_gateway(fault).await,
            FaultKind::SlowSync
            | FaultKind::SlowDisk
            | FaultKind::FailedSync
            | FaultKind::DiskFull
            | FaultKind::EmptyDisk
            | FaultKind::BitFlip => self.inject_in_disk(victim, fault).await,
            FaultKind::GatewayCut
            | FaultKind::SilentNode
            | FaultKind::SilentZone
            | FaultKind::LostMajority
            | FaultKind::HungDisk
            | FaultKind::NearlyFullDisk
            | FaultKind::ForeignDisk
            | FaultKind::Clone
            | FaultKind::WrongAddress
            | FaultKind::MissingVolume => self.inject_outage(victim, fault).await,
            FaultKind::DrainNode
            | FaultKind::MoveReplica
            | FaultKind::TransferLeader
            | FaultKind::Split
            | FaultKind::Merge => self.operate(victim, fault).await,
            FaultKind::ChangeGoal => self.change_goal(fault).await,
            FaultKind::ClockJump => {
                let jump_ms = clock_jump_ms(fault.choice);
                self.jump_clock(victim, jump_ms, fault.lasts).await
            }
        };
        if took_effect {
            self.coverage.fault(fault.kind);
        }
        self.log.write(format_args!(
            "fault ended: {:?} node {victim}{}",
            fault.kind,
            if took_effect { "" } else { " (no effect)" }
        ));
    }

    /// Selects a node; in half of the cases one that leads a shard.
    pub fn victim(&self, choice: u64) -> ProcessId {
        let nodes: Vec<ProcessId> = self.cluster.plan().node_ids().collect();
        let count = nodes.len() as u64;
        let any = nodes[usize::try_from(choice / 2 % count).unwrap_or_default()];
        if choice.is_multiple_of(2) {
            return any;
        }
        let leaders = self.cluster.leaders();
        match leaders.len() as u64 {
            0 => any,
            count => leaders[usize::try_from(choice / 2 % count).unwrap_or_default()],
        }
    }

    /// The largest minority of nodes that starts with this one.
    fn minority(&self, first: ProcessId) -> Vec<ProcessId> {
        let nodes = self.cluster.plan().nodes;
        let count = (nodes - 1) / 2;
        (0..count)
            .map(|step| (first - 1 + step) % nodes + 1)
            .collect()
    }

    /// Stops nodes together and starts them one by one.
    async fn lose(&self, nodes: &[ProcessId], how: StopKind, lasts: Duration) -> bool {
        let mut stopped = Vec::new();
        for node in nodes {
            if self.cluster.stop(*node, how).await {
                stopped.push(*node);
            }
        }
        self.env.sleep(lasts).await;
        for node in &stopped {
            self.cluster.start(*node).await;
        }
        !stopped.is_empty()
    }

    async fn rolling_restart(&self, lasts: Duration) -> bool {
        let mut all = true;
        for node in self.cluster.plan().node_ids().take(ROLLING_NODES_MAX) {
            let few = lasts / 8;
            all &= self.lose(&[node], StopKind::Graceful, few).await;
            self.env.sleep(lasts / 4).await;
        }
        all
    }

    async fn pause(&self, node: ProcessId, lasts: Duration) -> bool {
        if !self.cluster.pause(node) {
            return false;
        }
        self.env.sleep(lasts).await;
        self.cluster.resume(node);
        true
    }

    /// Moves the clock, and sets it right at the end. Has an effect if the node reads it.
    async fn jump_clock(&self, node: ProcessId, by_ms: i64, lasts: Duration) -> bool {
        let before = self.cluster.clock_reads(node);
        self.cluster.jump_clock(node, by_ms);
        self.env.sleep(lasts).await;
        self.cluster.jump_clock(node, -by_ms);
        self.cluster.clock_reads(node) > before
    }

    async fn kill_gateway(&self, fault: PlannedFault) -> bool {
        let gateways: Vec<ProcessId> = self.cluster.plan().gateway_ids().collect();
        let count = gateways.len() as u64;
        let gateway = gateways[usize::try_from(fault.choice % count).unwrap_or_default()];
        if !self.cluster.kill_gateway(gateway) {
            return false;
        }
        self.env
            .sleep(fault.lasts.min(Duration::from_millis(500)))
            .await;
        self.cluster.start_gateway(gateway);
        true
    }
}

/// A jump of hours, days or years in either direction. So large that no two wrong clocks agree by chance.
fn clock_jump_ms(choice: u64) -> i64 {
    const HOUR_MS: u64 = 3_600_000;
    const DAY_MS: u64 = 24 * HOUR_MS;
    let mut prng = Prng::new(choice).fork("clock jump");
    let longest_ms = *prng.pick(&[DAY_MS, 60 * DAY_MS, 10 * 365 * DAY_MS]);
    let jump_ms = prng.between(HOUR_MS, longest_ms).cast_signed();
    if prng.one_in(2) { -jump_ms } else { jump_ms }
}
