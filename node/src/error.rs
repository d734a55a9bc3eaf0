//! Why a node did not start, or stopped.

use std::path::{Path, PathBuf};

use quorate_link::tls::TlsError;
use quorate_proto::ids::ClusterVersion;

use crate::config::ClusterConfigError;
use crate::storage::{FormatError, IdentityError, LockError};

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
    /// The disk has a cluster version that this build no longer serves, and no migration was asked for.
    #[error(
        "{dir} has cluster version {0}, which this release opens only in a migration; no data was changed. Either stop every node \
         and gateway, and start all nodes with `quorate node --migrate` or QUORATE_MIGRATE=true; or upgrade to release 1.2.0 \
         without a stop, and run `quorate admin upgrade finish` there. If the other nodes have done one of these already, migrate \
         only this node, which then catches up",
        dir = .1.display()
    )]
    NeedsMigration(ClusterVersion, PathBuf),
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
