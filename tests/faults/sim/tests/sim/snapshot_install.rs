//! What happens while a snapshot is being installed: reads, and a disk that fails.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quorate_core::keys;
use quorate_core::version::SUPPORTED;
use quorate_node::ClusterConfig;
use quorate_node::seams::{RunningNode, Upkeep};
use quorate_proto::ids::ShardId;
use quorate_proto::internal::{PeerFrame, SnapshotHeader, envelope::Body};
use quorate_proto::version::SupportedVersions;
use quorate_sim::coverage::Coverage;
use quorate_sim::disk::{Crash, SimDisk};
use quorate_sim::executor::{DRIVER, Executor};
use quorate_sim::net::peers::{MessageObserver, NodeCalls};
use quorate_sim::net::{Network, NetworkConditions, ProcessId};
use quorate_sim::plan::START_UNIX_MS;
use quorate_sim::prng::Prng;

use crate::support::{self, start_with_upkeep};

const CALM: NetworkConditions = NetworkConditions {
    delay_min: Duration::from_micros(100),
    delay_max: Duration::from_millis(1),
    late_per_mille: 0,
    late_max: Duration::from_millis(1),
    repeated_per_mille: 0,
};

/// The node whose disk is replaced and then fails.
const VICTIM: u64 = 3;

/// Counts the frames between nodes.
#[derive(Default)]
struct Frames {
    all: AtomicU64,
    /// Messages in them that ask for a vote, or whether there would be one.
    vote_requests: AtomicU64,
}

impl MessageObserver for Frames {
    fn frame(&self, _: ProcessId, frame: &PeerFrame) {
        self.all.fetch_add(1, Ordering::Relaxed);
        for envelope in &frame.envelopes {
            if let Some(Body::Vote(_) | Body::PreVote(_)) = envelope.body {
                self.vote_requests.fetch_add(1, Ordering::Relaxed);
            }
        }
    }

    fn snapshot(&self, _: ProcessId, _: &SnapshotHeader) {}
}

/// Three nodes that stay down when they stop.
pub(crate) struct Cluster {
    pub(crate) executor: Executor,
    pub(crate) network: Network,
    pub(crate) disks: BTreeMap<u64, Arc<SimDisk>>,
    pub(crate) config: ClusterConfig,
    pub(crate) upkeep: Upkeep,
    frames: Arc<Frames>,
}

impl Cluster {
    pub(crate) fn new(shards: u32) -> Self {
        let executor = Executor::new(1, START_UNIX_MS);
        let network = Network::new(executor.tasks().env(DRIVER), Prng::new(1), CALM);
        let disks = (1..=3).map(|node| (node, SimDisk::new(node)));
        Self {
            executor,
            network,
            disks: disks.collect(),
            config: support::cluster(shards),
            upkeep: support::upkeep(),
            frames: Arc::default(),
        }
    }

    /// Frames that the nodes have sent to each other.
    pub(crate) fn frames(&self) -> u64 {
        self.frames.all.load(Ordering::Relaxed)
    }

    /// How often a replica has asked another one for its vote, or whether it would get it.
    pub(crate) fn vote_requests(&self) -> u64 {
        self.frames.vote_requests.load(Ordering::Relaxed)
    }

    pub(crate) fn start(&mut self, node: u64, incarnation: u64) -> Arc<RunningNode> {
        self.start_build(node, incarnation, SUPPORTED)
    }

    /// Starts a node as a build that supports these cluster versions.
    pub(crate) fn start_build(
        &mut self,
        node: u64,
        incarnation: u64,
        supported: SupportedVersions,
    ) -> Arc<RunningNode> {
        let env = self.executor.tasks().env(node);
        self.network.up(node, env, None);
        let calls = NodeCalls {
            network: self.network.clone(),
            here: node,
            addresses: support::addresses(),
            observer: Arc::clone(&self.frames) as _,
            coverage: Coverage::default(),
        };
        let disk = &self.disks[&node];
        let starting = start_with_upkeep(
            &self.executor,
            disk,
            (node, incarnation),
            Arc::new(calls),
            self.config.clone(),
            supported,
            self.upkeep,
        );
        self.run(Duration::from_millis(200));
        let started = starting.lock().unwrap().take().unwrap();
        self.network.serves(node, Arc::clone(&started));
        started
    }

    /// Kills the process; its writes are kept.
    pub(crate) fn kill(&mut self, node: u64) {
        self.crash(node, Crash::Process);
    }

    pub(crate) fn crash(&mut self, node: u64, how: Crash) {
        self.disks[&node].crash(how);
        self.executor.tasks().kill(node);
        self.network.down(node, false);
    }

    pub(crate) fn run(&mut self, duration: Duration) {
        self.executor.run_for(duration).unwrap();
    }
}

/// A cluster in which [`VICTIM`] is about to receive snapshots, and the disk and process of that node.
fn restarted_with_an_empty_disk() -> (Cluster, Arc<SimDisk>, Arc<RunningNode>) {
    let mut cluster = Cluster::new(1);
    let nodes: Vec<_> = (1..=3).map(|node| cluster.start(node, 1)).collect();
    cluster.run(Duration::from_secs(10));
    drop(nodes);

    let disk = Arc::clone(&cluster.disks[&VICTIM]);
    cluster.kill(VICTIM);
    disk.wipe();
    let node = cluster.start(VICTIM, 2);
    (cluster, disk, node)
}

/// The marker of the install is written, but its sync fails: it may be on the disk after a restart, and names tables
/// that must still be there.
#[test]
fn a_node_starts_again_after_the_sync_of_an_install_marker_failed() {
    let (mut cluster, disk, node) = restarted_with_an_empty_disk();
    let installs = |shard| disk.has_log(&keys::raft::installing(shard));
    while !installs(ShardId::SYSTEM) && !installs(ShardId::new(1)) {
        assert!(
            cluster.executor.now() < Duration::from_secs(60),
            "no snapshot"
        );
        cluster.executor.step().unwrap();
    }
    disk.fail_sync(true);
    cluster.run(Duration::from_secs(1));
    assert!(node.failed().is_some());
    drop(node);

    cluster.kill(VICTIM);
    disk.heal();
    let node = cluster.start(VICTIM, 2);
    cluster.run(Duration::from_secs(10));
    assert_eq!(node.failed(), None);
    assert_eq!(node.shards(), [ShardId::SYSTEM, ShardId::new(1)]);
}

#[test]
fn a_state_is_not_read_while_a_snapshot_replaces_it() {
    let (mut cluster, disk, node) = restarted_with_an_empty_disk();
    let mut digests = BTreeMap::new();
    let mut has_installed = false;
    let end = cluster.executor.now() + Duration::from_secs(10);
    while cluster.executor.now() < end {
        cluster.executor.step().unwrap();
        for shard in node.shards() {
            has_installed |= disk.has_log(&keys::raft::installing(shard));
            if let Some(state) = node.observe_state(shard).unwrap() {
                let first = digests.entry((shard, state.at)).or_insert(state.digest);
                assert_eq!(*first, state.digest, "shard {shard} at {:?}", state.at);
            }
        }
    }
    assert!(has_installed);
}
