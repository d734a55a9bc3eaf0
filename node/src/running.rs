//! A running node without its sockets, certificates and database.
//!
//! The transport, the storage engine, the clock, the random generator and the task spawner are passed in through
//! [`NodeParts`], so the simulator runs the same code.

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use quorate_link::env::{Env, TaskHandle};
use quorate_link::trace::Tracer;
use quorate_proto::cluster::NodeInfo;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::NodeProcess;
use quorate_proto::version::SupportedVersions;
use tokio::sync::{Mutex, Semaphore, watch};

use crate::admission::Admission;
use crate::calls::Calls;
use crate::clock::NodeClock;
use crate::config::{ClusterConfig, Purpose};
use crate::contacts::Contacts;
use crate::failure::{Failure, StartError};
use crate::health::{Health, HealthReport};
use crate::limits;
use crate::links::{Headers, PeerLinks};
use crate::mending::Keeper;
use crate::metrics::Metrics;
use crate::placement::{
    catch_up, run_founding, run_growth_watch, run_leader_balance, run_merges, run_registration,
    run_replica_placement, run_silence_watch, run_view_completion, start_reconciler,
};
use crate::raft::{GroupParts, SnapshotThrottle};
use crate::shard::{
    ReplicaSet, Upkeep, run_flusher, run_heartbeats, run_leadership_guard, run_log_expiry,
    run_outbox_relays, run_reconnections, run_set_aside_watch, run_sweeper,
};
use crate::storage::{Engine, LogCommitter, LogQueue, RollbackDetector, StorageError};
use crate::system::{AddressBook, System, run_view_record};
use crate::usage::ProcessUsage;
use crate::version::KnownVersion;

/// What a node consists of.
pub struct NodeParts {
    /// The cluster that the node belongs to.
    pub cluster: ClusterConfig,
    /// This node's id.
    pub node: NodeId,
    /// `host:port` at which other nodes and gateways reach this node.
    pub advertise: String,
    /// Failure zone.
    pub zone: String,
    /// A random number that identifies the disk; never 0.
    pub incarnation: u64,
    /// Random bytes that are kept on this disk only.
    pub disk_secret: [u8; 32],
    /// Whether the node founds the cluster with the other initial nodes, unless it exists.
    pub founding: bool,
    /// The cluster versions that the node supports: those of its build.
    pub supported: SupportedVersions,
    /// The storage engine.
    pub engine: Arc<dyn Engine>,
    /// Calls to other nodes.
    pub calls: Arc<dyn Calls>,
    /// The other nodes' addresses. The node updates them from the cluster view.
    pub addresses: Arc<AddressBook>,
    /// Traces the calls that gateways have sampled.
    pub tracer: Tracer,
    /// Settings for flushing, purging and snapshots.
    pub upkeep: Upkeep,
    /// Clock, random generator and task spawner. The clock is that of the cluster.
    pub env: Env,
}

/// A running node. The transport or the simulator passes calls of other nodes and gateways to its methods.
pub struct RunningNode {
    pub(crate) env: Env,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) replicas: Arc<ReplicaSet>,
    pub(crate) keeper: Arc<Keeper>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) system: Arc<System>,
    pub(crate) links: Arc<PeerLinks>,
    pub(crate) failure: Failure,
    pub(crate) headers: Headers,
    pub(crate) purpose: Purpose,
    /// Limits the snapshots that are received at the same time.
    pub(crate) incoming_snapshots: Semaphore,
    /// Limits the shards that are copied for backups at the same time.
    pub(crate) backups: Arc<Semaphore>,
    /// Lets the site feeds of all shards and gateways read one full frame at a time.
    pub(crate) site_feed_turn: Arc<Semaphore>,
    pub(crate) usage: ProcessUsage,
    pub(crate) tracer: Tracer,
    /// Whether this node may found the cluster.
    may_found: watch::Sender<bool>,
    queue: LogQueue,
    committer: Mutex<TaskHandle>,
}

impl RunningNode {
    /// Opens every replica recorded in the engine and starts the node's tasks.
    ///
    /// # Errors
    /// See [`StartError`]. Tasks that were already started end by themselves.
    pub fn start(parts: NodeParts) -> BoxFuture<'static, Result<Arc<Self>, StartError>> {
        // Boxed for the same reason as `run`.
        Self::open(parts).boxed()
    }

    async fn open(parts: NodeParts) -> Result<Arc<Self>, StartError> {
        let env = parts.env.clone();
        let failure = Failure::default();
        let rollback =
            RollbackDetector::open(&*parts.engine, parts.incarnation, &parts.disk_secret)?;
        let (queue, committer) =
            LogCommitter::new(Arc::clone(&parts.engine), Arc::clone(&rollback));
        let metrics = Arc::new(Metrics::new());
        let committer = committer.with_metrics(Arc::clone(&metrics), env.clone());
        let committer = run_committer(committer, &env, failure.clone())?;

        let cluster_id = &parts.cluster.cluster_id;
        let nodes = parts.cluster.initial_nodes.len();
        let clock = Arc::new(NodeClock::new(env.clone(), nodes));
        let version = KnownVersion::new(parts.supported);
        let system = Arc::new(System {
            cluster_id: cluster_id.clone(),
            this: parts.node,
            process: NodeProcess {
                incarnation: parts.incarnation,
                run: env.random_u64(),
            },
            started_at: env.monotonic(),
            founders: parts.cluster.founders(),
            step_pause: parts.cluster.step_pause,
            loads: watch::Sender::default(),
            replica: watch::Sender::new(None),
            views: watch::Sender::new(None),
            addresses: Arc::clone(&parts.addresses),
            calls: Arc::clone(&parts.calls),
            env: env.clone(),
            clock,
            version: Arc::clone(&version),
            health: Health::new(env.clone()),
            contacts: Contacts::default(),
            failure: failure.clone(),
            metrics: Arc::clone(&metrics),
        });
        system.recall_view(&*parts.engine)?;
        let headers = Headers {
            system: Arc::clone(&system),
            rollback,
        };
        let links = Arc::new(PeerLinks::new(headers.clone()));
        let shared = GroupParts {
            cluster_id: cluster_id.clone(),
            engine: Arc::clone(&parts.engine),
            queue: queue.clone(),
            peers: Arc::clone(&links) as _,
            digests: Arc::new(Semaphore::new(limits::DIGESTS_AT_ONCE)),
            log_keep_entries: parts.upkeep.log_keep_entries,
            log_keep_time: parts.upkeep.log_keep_time,
            log_caches_bytes: parts.upkeep.log_caches_bytes,
            follower_lag_entries: parts.upkeep.follower_lag_entries,
            snapshots: SnapshotThrottle::new(
                parts.upkeep.snapshot_frame_bytes,
                parts.upkeep.snapshot_bytes_per_second,
            ),
            version,
            ranges_changed: Arc::default(),
            env: env.clone(),
        };
        let replicas = ReplicaSet::new(
            shared,
            Arc::clone(&system),
            start_reconciler,
            |group, system| catch_up(group, system).boxed(),
        );
        replicas.open_recorded().await?;
        let node = Arc::new(Self {
            admission: Admission::new(metrics, env.clone()),
            env,
            engine: Arc::clone(&parts.engine),
            keeper: Keeper::new(
                Arc::clone(&replicas),
                Arc::clone(&parts.engine),
                queue.clone(),
            ),
            replicas,
            system,
            links,
            failure,
            headers,
            purpose: parts.cluster.purpose,
            incoming_snapshots: Semaphore::new(limits::INCOMING_SNAPSHOTS_MAX),
            backups: Arc::new(Semaphore::new(limits::COPIES_MAX)),
            site_feed_turn: Arc::new(Semaphore::new(1)),
            usage: ProcessUsage::open(),
            tracer: parts.tracer.clone(),
            may_found: watch::Sender::new(parts.founding),
            queue,
            committer: Mutex::new(committer),
        });
        node.start_tasks(parts);
        Ok(node)
    }

    fn start_tasks(&self, parts: NodeParts) {
        let env = &self.env;
        let system = || Arc::clone(&self.system);
        let replicas = || Arc::clone(&self.replicas);
        let links = || Arc::clone(&self.links);
        let views = self.system.views.subscribe();
        env.spawn("neighbours", links().follow_views(views));
        env.spawn("local view", system().run_local_view());
        env.spawn("remote view", system().run_remote_view());
        let record = run_view_record(self.system.views.subscribe(), self.queue.clone());
        env.spawn("view record", record);
        let completion = run_view_completion(system(), parts.cluster.first_goal.clone());
        env.spawn("view completion", completion);
        let watch = run_silence_watch(parts.cluster.node_silence_max, links(), system());
        env.spawn("silence watch", watch);
        let (watched, log, engine) = (system(), self.queue.clone(), Arc::downgrade(&self.engine));
        env.spawn(
            "health",
            async move { watched.health.watch(log, engine).await },
        );
        let patience = parts.upkeep.balance_patience;
        env.spawn("leader balance", run_leader_balance(replicas(), patience));
        let growth = run_growth_watch(replicas(), parts.cluster.shard_limits, patience);
        env.spawn("growth watch", growth);
        let clock_speed = parts.cluster.clock.map_or(1, |clock| clock.speed);
        let sweeper = run_sweeper(replicas(), parts.upkeep.sweep_interval, clock_speed);
        env.spawn("sweeper", sweeper);
        env.spawn("set-aside watch", run_set_aside_watch(replicas()));
        let engine = Arc::downgrade(&self.engine);
        let expiry = run_log_expiry(replicas(), engine, parts.upkeep.log_expiry_interval);
        env.spawn("log expiry", expiry);
        let fingerprint = parts.cluster.fingerprint();
        let founding = run_founding(parts.cluster, self.may_found.subscribe(), replicas());
        env.spawn("founding", founding);
        let record = NodeInfo {
            id: parts.node,
            incarnation: parts.incarnation,
            address: parts.advertise,
            zone: parts.zone,
            supported: parts.supported,
        };
        let registration = run_registration(record, fingerprint, system());
        env.spawn("registration", registration);
        let keeper = || Arc::clone(&self.keeper);
        env.spawn("kept sales", keeper().run());
        let placement = run_replica_placement(parts.incarnation, replicas(), keeper(), system());
        env.spawn("placement", placement);
        env.spawn("merges", run_merges(replicas()));
        env.spawn("heartbeats", run_heartbeats(replicas()));
        env.spawn("reconnections", run_reconnections(replicas(), links()));
        env.spawn("leadership guard", run_leadership_guard(replicas()));
        env.spawn("flusher", run_flusher(replicas(), parts.upkeep));
        let relays = run_outbox_relays(replicas(), Arc::clone(&self.system.metrics));
        env.spawn("outbox relays", relays);
    }

    /// The health of this node now.
    pub(crate) fn health_report(&self) -> HealthReport {
        self.system.health.report(&self.queue)
    }

    /// Lets this node found the cluster with the other initial nodes, unless it exists.
    pub fn allow_founding(&self) {
        if self.system.view_version() == 0 && !self.may_found.send_replace(true) {
            tracing::info!("an operator has allowed founding the cluster");
        }
    }

    /// The fatal error that stopped the node; `None` while it runs.
    #[must_use]
    pub fn failed(&self) -> Option<String> {
        self.failure.cause().map(|cause| cause.to_string())
    }

    /// Waits for a fatal error and returns it. Nothing is acknowledged afterwards unless it is durable.
    pub async fn failure(&self) -> String {
        self.failure.raised().await.to_string()
    }

    /// Hands over the groups that this node leads. Call it before other nodes can no longer reach this one.
    pub async fn drain(&self) {
        if self.failure.cause().is_none() {
            // In a rolling restart, the node that was restarted before this one has to take its place.
            self.links.await_newcomers().await;
        }
        self.replicas.drain().await;
    }

    /// Hands over leadership, stops every replica and writes everything that is queued for the log. Some background
    /// readers may still use the engine when this returns.
    pub async fn shutdown(&self) {
        self.replicas.shutdown().await;
        self.failure.close();
        self.queue.close().await;
        self.committer.lock().await.finished().await;
    }
}

/// Starts the log committer on its own thread, because it blocks on the disk.
fn run_committer(
    committer: LogCommitter,
    env: &Env,
    failure: Failure,
) -> Result<TaskHandle, StorageError> {
    let run = async move {
        if let Err(error) = committer.run().await {
            failure.log_failed(error);
        }
    };
    env.spawn_blocking("log committer", run)
        .map_err(|e| StorageError::new("starting the log committer", e))
}
