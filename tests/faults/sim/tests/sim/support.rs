//! Starts single nodes, whose peers are scripted.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{BoxFuture, ready};
use futures_util::stream::{BoxStream, unfold};
use futures_util::{FutureExt as _, StreamExt as _};
use quorate_core::version::SUPPORTED;
use quorate_core::{codec, keys};
use quorate_node::seams::{
    Calls, Engine, PeerUnreachable, RowOp, RunningNode, SystemError, Upkeep,
};
use quorate_proto::cluster::{ClusterView, NodeInfo, ShardInfo, SystemCommand, SystemOutcome};
use quorate_proto::encoding;
use quorate_proto::ids::{Epoch, NodeId, ReplicaId, ShardId};
use quorate_proto::internal::{
    AwaitMergeRequest, AwaitMergeResponse, CallBackResponse, ClusterEvent, CompareSalesRequest,
    CompareSalesResponse, DeliverStockRequest, DeliverStockResponse, NodeProcess, PeerFrame,
    SnapshotFrame, SnapshotReply,
};
use quorate_proto::ring::even_split;
use quorate_proto::storage::{HostedReplica, LogEntry, LogId, log_entry::Payload};
use quorate_sim::disk::{Crash, SimDisk};
use quorate_sim::executor::Executor;
use quorate_sim::plain::{Setup, Starting};
use tokio::sync::watch;

/// Nodes 1 to 3 found the cluster, and have the system shard. Others may join.
const FOUNDERS: u64 = 3;
const NODES: u64 = 5;
/// A node that is no founder.
pub(crate) const NODE: u64 = 4;
/// The first data shard.
pub(crate) const SHARD: ShardId = ShardId::new(1);

/// After this time, a node is replaced if there are enough others.
pub(crate) const NODE_SILENCE_MAX: Duration = Duration::from_secs(20);

/// Logs are purged at once, so that a new replica needs a snapshot.
pub(crate) fn setup(shards: u32) -> Setup {
    let mut setup = Setup::new(FOUNDERS, shards);
    setup.nodes = NODES;
    setup.config.node_silence_max = Some(NODE_SILENCE_MAX);
    setup.upkeep = Upkeep {
        flush_interval: Duration::from_millis(500),
        flush_entries: 1,
        log_keep_time: Duration::ZERO,
        log_keep_entries: 0,
        follower_lag_entries: 500,
        ..Upkeep::default()
    };
    setup
}

/// The machine of one node, whose peers are scripted.
pub(crate) struct Machine {
    pub(crate) executor: Executor,
    pub(crate) disk: Arc<SimDisk>,
    pub(crate) setup: Setup,
    node: u64,
}

impl Machine {
    pub(crate) fn new(node: u64, seed: u64, start_unix_ms: i64) -> Self {
        Self {
            executor: Executor::new(seed, start_unix_ms),
            disk: SimDisk::new(seed),
            setup: setup(1),
            node,
        }
    }

    /// Starts the node, and lets no time pass.
    pub(crate) fn launch(&self, peers: &Arc<Peers>) -> Starting {
        self.setup
            .start(&self.executor, &self.disk, (self.node, 1), peers.clone())
    }

    /// Starts the node and waits until it runs.
    pub(crate) fn start(&mut self, peers: &Arc<Peers>) -> Arc<RunningNode> {
        let mut starting = self.launch(peers);
        self.until(|| !starting.is_empty());
        starting.try_recv().unwrap()
    }

    pub(crate) fn run(&mut self, duration: Duration) {
        self.executor.run_for(duration).unwrap();
    }

    pub(crate) fn until(&mut self, holds: impl Fn() -> bool) {
        let deadline = self.executor.now() + Duration::from_secs(10);
        while !holds() {
            assert!(self.executor.now() < deadline, "not within ten seconds");
            self.run(Duration::from_millis(1));
        }
    }

    pub(crate) fn crash(&self, how: Crash) {
        self.disk.crash(how);
        self.executor.tasks().kill(self.node);
    }

    /// Writes to the log while the node is down.
    pub(crate) fn write_log(&self, rows: Vec<RowOp>) {
        write_log(&*self.disk.open(self.executor.tasks().env(self.node)), rows);
    }
}

pub(crate) fn write_log(engine: &dyn Engine, rows: Vec<RowOp>) {
    let written = engine.write_log(rows, false).now_or_never();
    written.expect("nothing is synced").unwrap();
}

/// The row of an entry that this replica has written as the leader of a term.
pub(crate) fn entry_row(
    shard: ShardId,
    (term, leader_replica): (u64, u64),
    index: u64,
    payload: Payload,
) -> RowOp {
    let entry = LogEntry {
        log_id: Some(LogId {
            term,
            leader_replica,
            index,
        }),
        payload: Some(payload),
    };
    RowOp::Put(keys::raft::entry(shard, index), codec::seal(&entry))
}

/// The row that says which replica of a shard a node has.
pub(crate) fn replica_row(shard: ShardId, replica: u64) -> RowOp {
    let record = HostedReplica {
        replica,
        ..HostedReplica::default()
    };
    RowOp::Put(keys::raft::replica(shard), codec::seal(&record))
}

pub(crate) fn leads(node: &RunningNode, shard: ShardId) -> bool {
    node.observe(shard).is_some_and(|seen| seen.leads)
}

/// The view that a node sends to subscribers.
pub(crate) fn view_of(node: &RunningNode) -> Option<ClusterView> {
    let view = node.watch().next().now_or_never()??.view?;
    Some(encoding::decode("cluster view", &view).unwrap())
}

pub(crate) fn view_version(node: &RunningNode) -> Option<u64> {
    Some(view_of(node)?.version)
}

/// A view with `shards` data shards, each with these replicas and their nodes. Replica 1 forms the groups.
pub(crate) fn view(version: u64, shards: u32, replicas: &[(u64, u64)]) -> ClusterView {
    let place = |&(replica, node): &(u64, u64)| (ReplicaId::new(replica), NodeId::new(node));
    let hosts = (1..=3).map(|id| place(&(id, id))).collect();
    let system = ShardInfo::new(ShardId::SYSTEM, None, Epoch(0), hosts);
    let replicas: Vec<_> = replicas.iter().map(place).collect();
    let data = (1..)
        .zip(even_split(shards))
        .map(|(shard, range)| ShardInfo {
            forming: Some(ReplicaId(1)),
            ..ShardInfo::new(ShardId(shard), Some(range), Epoch(1), replicas.clone())
        });
    let node = |id| NodeInfo {
        id: NodeId::new(id),
        incarnation: 1,
        address: format!("node-{id}:1"),
        zone: format!("zone-{id}"),
        supported: SUPPORTED,
    };
    ClusterView {
        version,
        cluster_id: "sim".to_owned(),
        nodes: (1..=5).map(node).collect(),
        shards: std::iter::once(system).chain(data).collect(),
        cluster_version: SUPPORTED.last,
        ..ClusterView::default()
    }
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

    /// Peers that accept proposals, of which one sends this view.
    pub(crate) fn with_view(node: u64, view: ClusterView) -> Arc<Self> {
        let peers = Self::new(Proposals::Accepted);
        peers.publish(node, view);
        peers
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

    fn await_merge(
        &self,
        node: NodeId,
        _: AwaitMergeRequest,
    ) -> BoxFuture<'static, Result<AwaitMergeResponse, PeerUnreachable>> {
        unreachable(node)
    }

    fn compare_sales(
        &self,
        node: NodeId,
        _: CompareSalesRequest,
    ) -> BoxFuture<'static, Result<CompareSalesResponse, PeerUnreachable>> {
        unreachable(node)
    }

    fn deliver_stock(
        &self,
        node: NodeId,
        _: DeliverStockRequest,
    ) -> BoxFuture<'static, Result<DeliverStockResponse, PeerUnreachable>> {
        unreachable(node)
    }
}
