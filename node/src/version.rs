//! The cluster version as this node knows it, and the versions that it supports.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use quorate_proto::ids::ClusterVersion;
use quorate_proto::version::{SupportedVersions, UnsupportedVersion};

/// The cluster version that this node knows, and the versions that it supports.
pub(crate) struct KnownVersion {
    pub(crate) supported: SupportedVersions,
    /// That of the newest cluster view. Before there is one, the first that this node supports.
    cluster: AtomicU32,
}

impl KnownVersion {
    pub(crate) fn new(supported: SupportedVersions) -> Arc<Self> {
        Arc::new(Self {
            supported,
            cluster: AtomicU32::new(supported.first.get()),
        })
    }

    /// The version of new log entries.
    pub(crate) fn cluster(&self) -> ClusterVersion {
        ClusterVersion::new(self.cluster.load(Ordering::Relaxed))
    }

    /// Takes the version of a cluster view. It never falls.
    ///
    /// # Errors
    /// This node does not support it, and must stop.
    pub(crate) fn follow(&self, cluster: ClusterVersion) -> Result<(), UnsupportedVersion> {
        self.supported.check(cluster)?;
        self.cluster.fetch_max(cluster.get(), Ordering::Relaxed);
        Ok(())
    }
}
