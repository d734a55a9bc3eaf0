//! Runs a node as a process: opens its disk and its ports, and shuts it down.

use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::path::Path;
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use quorate_link::env::Env;
use quorate_link::monitoring;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

use crate::config::NodeConfig;
use crate::error::{NodeError, lock_failed};
use crate::failure::StartError;
use crate::migrate::{run_migration, stored_version};
use crate::monitor::Monitor;
use crate::preflight;
use crate::running::{NodeParts, RunningNode};
use crate::shard::{Upkeep, run_majority_watch};
use crate::storage::{DirectoryLock, DiskIdentity, DiskSecret, RocksEngine, StorageError, format};
use crate::transport::{self, NodeCalls};

/// Runs a node until `shutdown` completes or a fatal error occurs. Sends to `ready` once the node accepts connections.
///
/// # Errors
/// See [`NodeError`]. Even then, everything that was acknowledged is durable.
pub fn run(
    config: NodeConfig,
    env: Env,
    ready: oneshot::Sender<()>,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, Result<(), NodeError>> {
    // The code of an unboxed future is compiled again in every crate that awaits it.
    run_until(config, env, ready, shutdown).boxed()
}

async fn run_until(
    config: NodeConfig,
    env: Env,
    ready: oneshot::Sender<()>,
    shutdown: BoxFuture<'static, ()>,
) -> Result<(), NodeError> {
    config.cluster.validate()?;
    let env = config.cluster.with_cluster_clock(env);
    let certificates = preflight::certificates(&config, &env)?;
    preflight::check_owner(&config.data_dir)?;
    // Before the lock, which writes to the directory.
    format::check(&config.data_dir)?;
    // Before the ports: they would be in use as well.
    let _lock = DirectoryLock::take(&config.data_dir)
        .map_err(|error| lock_failed(&config.data_dir, &error))?;
    let listener = listen(config.listen).await?;
    let metrics_listener = match config.metrics_listen {
        Some(address) => Some(listen(address).await?),
        None => None,
    };
    let is_disk_new = DiskIdentity::read(&config.data_dir)?.is_none();
    let monitor = Monitor::new(
        config.node_id,
        Arc::clone(&certificates),
        is_disk_new,
        env.clone(),
    );
    // Before the databases: recovering them can take longer than a liveness probe waits.
    let monitoring =
        metrics_listener.map(|it| monitoring::Server::start(it, monitor.clone(), &env));
    let _monitoring = monitoring
        .transpose()
        .map_err(|error| NodeError::Serve(error.to_string()))?;
    let identity = open_identity(&config, &env)?;
    format::mark_current(&config.data_dir)?;
    let storage_failed = |error: StorageError| NodeError::Storage {
        dir: config.data_dir.clone(),
        detail: error.to_string(),
    };

    let engine = RocksEngine::open(&config.data_dir, config.storage).map_err(storage_failed)?;
    // Before any row is written, so that the old release can still run on this disk. Every release reads the tables that RocksDB has
    // made of its write-ahead log, because their format is pinned.
    if !config.migrate
        && let Some(version) = stored_version(&engine).map_err(storage_failed)?
        && version < config.supported.first
    {
        return Err(NodeError::NeedsMigration(version, config.data_dir));
    }
    let engine = Arc::new(engine);
    let monitored_engine = Arc::downgrade(&engine);
    let addresses = config.cluster.addresses(&config.seeds);
    let calls = NodeCalls::new(
        config.cluster.cluster_id.clone(),
        Arc::clone(&addresses),
        certificates.client(),
        env.clone(),
    );
    let node = RunningNode::start(NodeParts {
        cluster: config.cluster.clone(),
        node: config.node_id,
        advertise: config.advertise.clone(),
        zone: config.zone.clone(),
        incarnation: identity.incarnation,
        disk_secret: identity.secret.0,
        founding: config.bootstrap,
        supported: config.supported,
        engine,
        calls: Arc::new(calls),
        addresses,
        tracer: config.tracer.clone(),
        upkeep: upkeep(&config),
        env: env.clone(),
    })
    .await
    .map_err(|error| match error {
        StartError::Storage(error) => storage_failed(error),
        StartError::Version(_) => NodeError::Version(error.to_string()),
    })?;
    if config.metrics_listen.is_some() {
        let follow = monitor.follow(Arc::downgrade(&node), monitored_engine);
        env.spawn("monitor", follow);
    }
    if config.migrate {
        env.spawn("migration", run_migration(Arc::clone(&node.system)));
    }
    let majorities = run_majority_watch(Arc::clone(&node.replicas));
    let majorities = env.spawn("majority watch", majorities);
    let system = Arc::clone(&node.system);
    let processor = env.spawn("processor watch", async move {
        system.health.watch_processor().await
    });
    let rotation = Arc::clone(&certificates).follow(config.tls.changes);
    let rotation = env.spawn("certificates", rotation);

    tracing::info!(node = %config.node_id, address = %config.listen, "serving");
    // The caller may not wait for it.
    let _ = ready.send(());
    let (failed, draining) = (Arc::clone(&node), Arc::clone(&node));
    let stop = async move {
        let failed = async move { failed.failure().await };
        futures_util::future::select(shutdown, failed.boxed()).await;
        draining.drain().await;
    };
    let served = transport::serve(listener, certificates, Arc::clone(&node), stop).await;
    rotation.abort();
    majorities.abort();
    processor.abort();
    // The database must be closed before the process exits.
    node.shutdown().await;
    if let Some(cause) = node.failed() {
        return Err(NodeError::Failed(cause));
    }
    served.map_err(|e| NodeError::Serve(e.to_string()))
}

async fn listen(address: SocketAddr) -> Result<TcpListener, NodeError> {
    let bound = TcpListener::bind(address).await;
    bound.map_err(|source| NodeError::Listen { address, source })
}

fn upkeep(config: &NodeConfig) -> Upkeep {
    let defaults = Upkeep::default();
    let rate = config.snapshot_bytes_per_second.map(NonZeroU64::get);
    Upkeep {
        snapshot_bytes_per_second: rate.unwrap_or(defaults.snapshot_bytes_per_second),
        log_keep_time: config.log_keep_time.unwrap_or(defaults.log_keep_time),
        log_caches_bytes: config.storage.log_caches_bytes,
        ..defaults
    }
}

/// Reads and checks the disk's identity, or creates it on an unused disk.
fn open_identity(config: &NodeConfig, env: &Env) -> Result<DiskIdentity, NodeError> {
    let dir: &Path = &config.data_dir;
    if let Some(identity) = DiskIdentity::read(dir)? {
        identity.check(dir, &config.cluster.cluster_id, config.node_id)?;
        return Ok(identity);
    }
    let mut secret = DiskSecret([0; 32]);
    env.random.fill(&mut secret.0);
    let identity = DiskIdentity {
        cluster_id: config.cluster.cluster_id.clone(),
        node: config.node_id,
        incarnation: env.random_u64().max(1),
        secret,
    };
    identity.create(dir)?;
    Ok(identity)
}
