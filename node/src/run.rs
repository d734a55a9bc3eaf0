//! Runs a node as a process: opens its disk and its ports, and shuts it down.

use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use quorate_link::env::Env;
use quorate_link::monitoring;
use quorate_link::tls::TlsError;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

use crate::config::{ClusterConfigError, NodeConfig};
use crate::failure::StartError;
use crate::monitor::Monitor;
use crate::preflight;
use crate::running::{NodeParts, RunningNode};
use crate::shard::{Upkeep, run_majority_watch};
use crate::storage::{
    DirectoryLock, DiskIdentity, DiskSecret, FormatError, IdentityError, LockError, RocksEngine,
    StorageError, format, owner,
};
use crate::transport::{self, NodeCalls};

/// Why a node did not start, or stopped.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The cluster configuration is invalid.
    #[error("the cluster configuration is invalid: {0}")]
    Config(#[from] ClusterConfigError),
    /// The certificates cannot be used.
    #[error("the certificates cannot be used: {0}")]
    Tls(#[from] TlsError),
    /// The address is in use or does not belong to this machine.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The configured address.
        address: std::net::SocketAddr,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// Another process uses the data directory.
    #[error("the node is already running as {process}, which uses {dir}", dir = dir.display())]
    AlreadyRunning {
        /// `process N`, or `another process` if its id is not known.
        process: String,
        /// The data directory.
        dir: PathBuf,
    },
    /// The disk belongs to another node, has another format, or its identity is damaged.
    #[error("{0}")]
    Disk(String),
    /// Files of the data directory belong to another user.
    #[error("{detail}")]
    Owner {
        /// The data directory.
        dir: PathBuf,
        /// The id of the user that the node runs as.
        user: u32,
        /// Which file, and whose it is.
        detail: String,
    },
    /// Storage failed during startup.
    #[error("{dir}: {detail}", dir = dir.display())]
    Storage {
        /// The data directory.
        dir: PathBuf,
        /// What failed, with file and offset if known.
        detail: String,
    },
    /// The cluster has a version that this build does not support.
    #[error("{0}")]
    Version(String),
    /// The server failed.
    #[error("the server failed: {0}")]
    Serve(String),
    /// The node stopped because of a fatal error.
    #[error("the node stopped: {0}")]
    Failed(String),
}

impl From<IdentityError> for NodeError {
    fn from(error: IdentityError) -> Self {
        Self::Disk(error.to_string())
    }
}

impl From<FormatError> for NodeError {
    fn from(error: FormatError) -> Self {
        Self::Disk(error.to_string())
    }
}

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
    check_owner(&config.data_dir)?;
    // Before the lock, which writes to the directory.
    format::check(&config.data_dir)?;
    // Before the ports: they would be in use as well.
    let _lock = lock_directory(&config.data_dir)?;
    let listener = TcpListener::bind(config.listen)
        .await
        .map_err(|source| NodeError::Listen {
            address: config.listen,
            source,
        })?;
    let metrics_listener = match config.metrics_listen {
        Some(address) => Some(
            TcpListener::bind(address)
                .await
                .map_err(|source| NodeError::Listen { address, source })?,
        ),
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

pub(crate) fn check_owner(dir: &Path) -> Result<(), NodeError> {
    owner::check(dir).map_err(|foreign| NodeError::Owner {
        dir: dir.to_owned(),
        user: foreign.user,
        detail: foreign.to_string(),
    })
}

fn lock_directory(dir: &Path) -> Result<DirectoryLock, NodeError> {
    DirectoryLock::take(dir).map_err(|error| lock_failed(dir, &error))
}

/// Why a data directory cannot be used.
pub(crate) fn lock_failed(dir: &Path, error: &LockError) -> NodeError {
    match error {
        LockError::InUse(process) => NodeError::AlreadyRunning {
            process: process.map_or("another process".to_owned(), |id| format!("process {id}")),
            dir: dir.to_owned(),
        },
        LockError::Io { .. } => NodeError::Disk(error.to_string()),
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
