//! Starts nodes without a plan, a driver or invariants, for idle clusters and for tests that control each step.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use prost::Message as _;
use quorate_core::version::SUPPORTED;
use quorate_node::seams::{Calls, NodeParts, RunningNode, Upkeep};
use quorate_node::{ClusterConfig, InitialNode, Purpose, ShardLimits};
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{PeerFrame, SnapshotHeader, envelope::Body};
use quorate_proto::version::SupportedVersions;
use tokio::sync::oneshot;

use crate::cluster::CLUSTER;
use crate::coverage::Coverage;
use crate::disk::SimDisk;
use crate::executor::Executor;
use crate::net::address::{address, address_book};
use crate::net::peers::{MessageObserver, NodeCalls};
use crate::net::{Network, ProcessId};
use crate::plan::zone_name;

/// Receives a node once it has started.
pub type Starting = oneshot::Receiver<Arc<RunningNode>>;

/// What nodes are started with.
pub struct Setup {
    /// Its initial nodes are always started as founders.
    pub config: ClusterConfig,
    /// The number of nodes that have an address, founders included.
    pub nodes: u64,
    /// When nodes flush and purge.
    pub upkeep: Upkeep,
    /// The cluster versions of their build.
    pub supported: SupportedVersions,
}

/// What the nodes have sent each other.
#[derive(Default)]
pub struct Sent {
    /// Frames.
    pub frames: AtomicU64,
    /// Messages in those frames.
    pub messages: AtomicU64,
    /// Messages that ask for a vote, or whether there would be one.
    pub vote_requests: AtomicU64,
    /// Bytes of the frames.
    pub bytes: AtomicU64,
}

impl Setup {
    /// A cluster with a zone for each node, which replaces no silent node.
    #[must_use]
    pub fn new(founders: u64, shards: u32) -> Self {
        let founder = |node| InitialNode {
            node_id: NodeId::new(node),
            address: address(node),
            zone: zone_name(node),
        };
        Self {
            config: ClusterConfig {
                cluster_id: CLUSTER.to_owned(),
                shards,
                initial_nodes: (1..=founders).map(founder).collect(),
                purpose: Purpose::Production,
                clock: None,
                node_silence_max: None,
                step_pause: Duration::ZERO,
                first_goal: Default::default(),
                shard_limits: ShardLimits::default(),
            },
            nodes: founders,
            upkeep: Upkeep::default(),
            supported: SUPPORTED,
        }
    }

    /// Connects a node to the network, and returns its calls to other nodes.
    pub fn connect(
        &self,
        executor: &Executor,
        network: &Network,
        node: ProcessId,
        sent: &Arc<Sent>,
    ) -> Arc<dyn Calls> {
        network.up(node, executor.tasks().env(node));
        Arc::new(NodeCalls {
            network: network.clone(),
            here: node,
            addresses: address_book(1..=self.nodes),
            observer: Arc::clone(sent) as _,
            coverage: Coverage::default(),
            bug: None,
        })
    }

    /// Starts a node on its disk. If the node cannot start, its task panics.
    pub fn start(
        &self,
        executor: &Executor,
        disk: &SimDisk,
        (node, incarnation): (ProcessId, u64),
        calls: Arc<dyn Calls>,
    ) -> Starting {
        let env = executor.tasks().env(node);
        let env = self
            .config
            .clock
            .map_or(env.clone(), |clock| env.on_set_clock(clock));
        let parts = NodeParts {
            cluster: self.config.clone(),
            node: NodeId::new(node),
            advertise: address(node),
            zone: zone_name(node),
            incarnation,
            disk_secret: [node as u8; 32],
            founding: node <= self.config.initial_nodes.len() as u64,
            supported: self.supported,
            engine: disk.open(env.clone()),
            calls,
            addresses: address_book(1..=self.nodes),
            upkeep: self.upkeep,
            tracer: Default::default(),
            env: env.clone(),
        };
        let (sender, starting) = oneshot::channel();
        env.spawn("start", async move {
            let node = RunningNode::start(parts).await;
            // Fails if the caller no longer waits for the node.
            let _ = sender.send(node.unwrap_or_else(|error| panic!("{error}")));
        });
        starting
    }
}

impl MessageObserver for Sent {
    fn frame(&self, _: ProcessId, frame: &PeerFrame) {
        let votes = frame.envelopes.iter();
        let votes =
            votes.filter(|sent| matches!(sent.body, Some(Body::Vote(_) | Body::PreVote(_))));
        self.frames.fetch_add(1, Relaxed);
        self.messages
            .fetch_add(frame.envelopes.len() as u64, Relaxed);
        self.vote_requests.fetch_add(votes.count() as u64, Relaxed);
        self.bytes.fetch_add(frame.encoded_len() as u64, Relaxed);
    }

    fn snapshot(&self, _: ProcessId, _: &SnapshotHeader) {}
}
