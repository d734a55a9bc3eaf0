//! Starts single nodes, whose peers are real or scripted.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{BoxFuture, ready};
use futures_util::stream::{BoxStream, unfold};
use futures_util::{FutureExt as _, StreamExt as _};
use quorate_core::version::SUPPORTED;
use quorate_node::seams::{
    AddressBook, Calls, NodeParts, PeerUnreachable, RunningNode, SystemError, Upkeep,
};
use quorate_node::{ClusterConfig, InitialNode, Purpose, ShardLimits};
use quorate_proto::cluster::{ClusterView, SystemCommand, SystemOutcome};
use quorate_proto::encoding;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{
    CallBackResponse, ClusterEvent, DeliverStockRequest, DeliverStockResponse, NodeProcess,
    PeerFrame, SnapshotFrame, SnapshotReply,
};
use quorate_proto::version::SupportedVersions;
use quorate_sim::disk::SimDisk;
use quorate_sim::executor::Executor;
use tokio::sync::watch;

/// Nodes 1 to 3 found the cluster. Others may join.
const FOUNDERS: u64 = 3;
const NODES: u64 = 5;

/// After this time, a node is replaced if there are enough others.
pub(crate) const NODE_SILENCE_MAX: Duration = Duration::from_secs(20);

pub(crate) fn cluster(shards: u32) -> ClusterConfig {
    let node = |id: u64| InitialNode {
        node_id: NodeId::new(id),
        address: format!("node-{id}:1"),
        zone: format!("zone-{id}"),
    };
    ClusterConfig {
        cluster_id: "sim".to_owned(),
        shards,
        initial_nodes: (1..=FOUNDERS).map(node).collect(),
        purpose: Purpose::Production,
        clock: None,
        node_silence_max: Some(NODE_SILENCE_MAX),
        step_pause: Duration::ZERO,
        first_goal: Default::default(),
        shard_limits: ShardLimits::default(),
    }
}

/// The addresses of all nodes, which never change.
pub(crate) fn addresses() -> Arc<AddressBook> {
    AddressBook::new((1..=NODES).map(|node| (NodeId::new(node), format!("node-{node}:1"))))
}

/// Holds a node once it has started.
pub(crate) type Slot = Arc<Mutex<Option<Arc<RunningNode>>>>;

/// Starts a node on its disk. The initial nodes are always started as founders. A node that cannot start panics.
pub(crate) fn start(
    executor: &Executor,
    disk: &SimDisk,
    disk_of: (u64, u64),
    calls: Arc<dyn Calls>,
) -> Slot {
    start_with(executor, disk, disk_of, calls, cluster(1), SUPPORTED)
}

/// The same in this cluster, as a build that supports these cluster versions.
pub(crate) fn start_with(
    executor: &Executor,
    disk: &SimDisk,
    disk_of: (u64, u64),
    calls: Arc<dyn Calls>,
    cluster: ClusterConfig,
    supported: SupportedVersions,
) -> Slot {
    start_with_upkeep(executor, disk, disk_of, calls, cluster, supported, upkeep())
}

/// Logs are purged at once, so that a new replica needs a snapshot.
pub(crate) fn upkeep() -> Upkeep {
    Upkeep {
        flush_interval: Duration::from_millis(500),
        flush_entries: 1,
        log_keep_time: Duration::ZERO,
        log_keep_entries: 0,
        follower_lag_entries: 500,
        ..Upkeep::default()
    }
}

/// The same with this upkeep.
pub(crate) fn start_with_upkeep(
    executor: &Executor,
    disk: &SimDisk,
    (node, incarnation): (u64, u64),
    calls: Arc<dyn Calls>,
    cluster: ClusterConfig,
    supported: SupportedVersions,
    upkeep: Upkeep,
) -> Slot {
    let env = executor.tasks().env(node);
    let env = cluster.clock.map_or(env.clone(), |it| env.on_set_clock(it));
    let parts = NodeParts {
        node: NodeId::new(node),
        advertise: format!("node-{node}:1"),
        zone: format!("zone-{node}"),
        incarnation,
        disk_secret: [node as u8; 32],
        founding: node <= FOUNDERS,
        supported,
        engine: disk.open(env.clone()),
        calls,
        addresses: addresses(),
        upkeep,
        env: env.clone(),
        cluster,
        tracer: Default::default(),
    };
    let slot = Slot::default();
    let started = Arc::clone(&slot);
    env.spawn("start", async move {
        let node = RunningNode::start(parts).await;
        let node = node.unwrap_or_else(|error| panic!("{error}"));
        *started.lock().unwrap() = Some(node);
    });
    slot
}

/// How peers answer a proposal to the system shard.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Proposals {
    /// Accepted.
    Accepted,
    /// No peer can be reached.
    Unreachable,
}

/// Scripted peers: they answer proposals and send cluster views. All other calls fail.
pub(crate) struct Peers {
    proposals: Proposals,
    /// By node. A node without an entry is down.
    views: Mutex<BTreeMap<NodeId, watch::Sender<Option<ClusterView>>>>,
}

impl Peers {
    pub(crate) fn new(proposals: Proposals) -> Arc<Self> {
        Arc::new(Self {
            proposals,
            views: Mutex::default(),
        })
    }

    /// The founders of a new cluster, which answer that they have no view.
    pub(crate) fn founders() -> Arc<Self> {
        let views = (1..=FOUNDERS).map(|node| (NodeId::new(node), watch::Sender::default()));
        Arc::new(Self {
            proposals: Proposals::Unreachable,
            views: Mutex::new(views.collect()),
        })
    }

    /// Makes a node send this view, now and to later subscribers.
    pub(crate) fn publish(&self, node: u64, view: ClusterView) {
        let mut views = self.views.lock().unwrap();
        let sender = views.entry(NodeId::new(node)).or_default();
        sender.send_replace(Some(view));
    }
}

fn unreachable<T: Send + 'static>(node: NodeId) -> BoxFuture<'static, Result<T, PeerUnreachable>> {
    let detail = "connection refused".to_owned();
    ready(Err(PeerUnreachable { node, detail })).boxed()
}

impl Calls for Peers {
    fn exchange(
        &self,
        node: NodeId,
        _: BoxStream<'static, PeerFrame>,
    ) -> BoxFuture<'static, Result<BoxStream<'static, PeerFrame>, PeerUnreachable>> {
        unreachable(node)
    }

    fn install_snapshot(
        &self,
        node: NodeId,
        _: BoxStream<'static, SnapshotFrame>,
    ) -> BoxFuture<'static, Result<SnapshotReply, PeerUnreachable>> {
        unreachable(node)
    }

    fn identify(
        &self,
        node: NodeId,
        _: String,
    ) -> BoxFuture<'static, Result<NodeProcess, PeerUnreachable>> {
        unreachable(node)
    }

    fn call_back(
        &self,
        node: NodeId,
        _: String,
    ) -> BoxFuture<'static, Result<CallBackResponse, PeerUnreachable>> {
        unreachable(node)
    }

    fn propose_system(
        &self,
        _: NodeId,
        _: u64,
        _: SystemCommand,
    ) -> BoxFuture<'static, Result<SystemOutcome, SystemError>> {
        match self.proposals {
            Proposals::Accepted => {
                let accepted = SystemOutcome {
                    view_version: 1,
                    ..SystemOutcome::default()
                };
                ready(Ok(accepted)).boxed()
            }
            Proposals::Unreachable => ready(Err(SystemError::Unavailable)).boxed(),
        }
    }

    fn watch(
        &self,
        node: NodeId,
    ) -> BoxFuture<'static, Result<BoxStream<'static, ClusterEvent>, SystemError>> {
        let views = self.views.lock().unwrap();
        let Some(sender) = views.get(&node) else {
            return ready(Err(SystemError::Unavailable)).boxed();
        };
        let mut views = sender.subscribe();
        views.mark_changed();
        let events = unfold(views, |mut views| async move {
            views.changed().await.ok()?;
            let view = views.borrow_and_update().as_ref().map(encoding::encode);
            let event = ClusterEvent {
                view: view.map(Into::into),
                ..ClusterEvent::default()
            };
            Some((event, views))
        });
        ready(Ok(events.boxed())).boxed()
    }

    fn deliver_stock(
        &self,
        node: NodeId,
        _: DeliverStockRequest,
    ) -> BoxFuture<'static, Result<DeliverStockResponse, PeerUnreachable>> {
        unreachable(node)
    }
}
