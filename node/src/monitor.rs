//! Reads the state of a node for a scrape or a probe.
//!
//! Invariant: nothing here waits for the disk, or for a lock that is held while another thread does.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use quorate_link::env::Env;
use quorate_link::monitoring::{Monitored, Page};
use quorate_link::rotation::Certificates;
use quorate_proto::ids::{NodeId, ShardId};
use quorate_proto::placement::Shortfall;
use quorate_proto::shard_map::ShardMap;
use tokio::sync::watch;

use crate::limits;
use crate::metrics::{ClusterReading, Metrics, Reading};
use crate::readiness::{self, NotReady};
use crate::running::RunningNode;
use crate::shard::ShardHealth;
use crate::storage::{EngineStats, RocksEngine, on_own_thread};

/// What is monitored of a node, from before it opens its disk.
pub(crate) struct Monitor {
    id: NodeId,
    certificates: Arc<Certificates>,
    /// Whether the data directory was empty when this process started.
    is_disk_new: bool,
    node: OnceLock<Weak<RunningNode>>,
    engine_stats: watch::Sender<Option<EngineStats>>,
    /// Monotonic time.
    started_at: Duration,
    env: Env,
}

impl Monitor {
    pub(crate) fn new(
        id: NodeId,
        certificates: Arc<Certificates>,
        is_disk_new: bool,
        env: Env,
    ) -> Arc<Self> {
        Arc::new(Self {
            id,
            certificates,
            is_disk_new,
            node: OnceLock::new(),
            engine_stats: watch::Sender::default(),
            started_at: env.monotonic(),
            env,
        })
    }

    /// Monitors a node that has started, and samples its engine until that is closed.
    pub(crate) async fn follow(
        self: Arc<Self>,
        node: Weak<RunningNode>,
        engine: Weak<RocksEngine>,
    ) {
        self.node.get_or_init(|| node);
        while let Some(engine) = engine.upgrade() {
            let stats = on_own_thread(&self.env, "engine stats", async move { engine.stats() });
            self.engine_stats.send_replace(stats.await.ok());
            self.env.sleep(limits::ENGINE_STATS_INTERVAL).await;
        }
    }

    fn node(&self) -> Option<Arc<RunningNode>> {
        self.node.get()?.upgrade()
    }

    fn read(&self, node: &RunningNode, process: Reading) -> Reading {
        let system = &node.system;
        let (health, replicas) = (node.health_report(), ShardHealth::of_all(&node.replicas));
        let (view, clock) = (system.views.borrow().clone(), system.clock.state());
        let (outbox_pending, outbox_oldest) = outboxes(node);
        let has_earlier_disk = |map: &ShardMap| has_earlier_disk(map, node);
        Reading {
            is_ready: readiness::check(node, &health, &replicas).is_ok()
                && self.certificates.check_unexpired().is_ok(),
            usage: Some(node.usage.read()),
            is_disk_replaced: self.is_disk_new && view.as_deref().is_some_and(has_earlier_disk),
            clock_ahead_ms: clock.ahead_ms(),
            is_clock_wrong: !clock.may_lead(),
            admission_limit: Some(limits::COMMANDS_IN_PROGRESS_MAX),
            outbox_pending,
            outbox_oldest,
            engine: self.engine_stats.borrow().clone(),
            cluster: view.map(|map| cluster(&map, &replicas)),
            links: system.links(),
            health,
            replicas,
            ..process
        }
    }
}

impl Monitored for Monitor {
    fn metrics(&self) -> Page {
        let process = Reading {
            id: Some(self.id),
            uptime: self.env.monotonic().saturating_sub(self.started_at),
            certificate: Some(self.certificates.state()),
            ..Reading::default()
        };
        match self.node() {
            Some(node) => node.system.metrics.page(&self.read(&node, process)),
            None => Metrics::new().page(&process),
        }
    }

    fn readiness(&self) -> Result<(), String> {
        self.certificates.check_unexpired()?;
        let checked = self.node().ok_or(NotReady::Starting).and_then(|node| {
            let replicas = ShardHealth::of_all(&node.replicas);
            readiness::check(&node, &node.health_report(), &replicas)
        });
        checked.map_err(|why| why.to_string())
    }
}

/// The unacknowledged rows of the shards that a node leads, and the age of the oldest.
fn outboxes(node: &RunningNode) -> (u64, Duration) {
    let now = node.env.monotonic();
    let (mut pending, mut oldest) = (0, Duration::ZERO);
    for group in node.replicas.groups() {
        if group.leadership().borrow().here {
            let stats = group.state().stats();
            pending += stats.outbox().borrow().pending();
            oldest = oldest.max(stats.lag(now));
        }
    }
    (pending, oldest)
}

fn has_earlier_disk(map: &ShardMap, node: &RunningNode) -> bool {
    let (view, system) = (map.view(), &node.system);
    let absent = view.absent.iter().map(|it| (it.node, it.disk));
    let mut disks = absent.chain(view.removed.iter().copied());
    disks.any(|(node, disk)| node == system.this && disk != system.process.incarnation)
}

fn cluster(map: &ShardMap, replicas: &[ShardHealth]) -> ClusterReading {
    let view = map.view();
    // The view of any other node may be stale, and would call nodes unresponsive that are back.
    let is_system_leader = |it: &ShardHealth| it.vitals.shard == ShardId::SYSTEM && it.vitals.leads;
    let is_current = replicas.iter().any(is_system_leader);
    let members = map.nodes().filter(|_| is_current);
    let running = || view.operations.iter().filter(|it| it.result.is_none());
    ClusterReading {
        shards: view.shards.len(),
        members: members
            .map(|it| (it.id, view.unresponsive.contains(&it.id)))
            .collect(),
        shards_misplaced: is_current.then(|| Shortfall::of(view).shards()),
        operations_running: running().count(),
        operation_steps_left: running().map(|it| u64::from(it.left)).sum(),
    }
}
