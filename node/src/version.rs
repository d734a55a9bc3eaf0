//! The cluster version as this node knows it, the versions that it supports, and the switches for what a node does only from
//! some version on. The switches of the ledger are in `node/core/src/ledger/legacy/versions.rs`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use quorate_proto::cluster::ClusterView;
use quorate_proto::ids::ClusterVersion;
use quorate_proto::version::{SupportedVersions, UnsupportedVersion};

/// The cluster version that this node knows, and the versions that it supports.
pub(crate) struct KnownVersion {
    pub(crate) supported: SupportedVersions,
    /// That of the newest cluster view. Before there is one, the first version, which no node serves.
    cluster: AtomicU32,
}

impl KnownVersion {
    pub(crate) fn new(supported: SupportedVersions) -> Arc<Self> {
        Arc::new(Self {
            supported,
            cluster: AtomicU32::new(supported.replayed().first.get()),
        })
    }

    /// The version of new log entries.
    pub(crate) fn cluster(&self) -> ClusterVersion {
        ClusterVersion::new(self.cluster.load(Ordering::Relaxed))
    }

    /// Whether the node knows the cluster's version, and serves that version. Once true, it stays true.
    pub(crate) fn is_served(&self) -> bool {
        self.cluster() >= self.supported.first
    }

    /// Takes the version of a cluster view. The known version never falls, so an outdated view changes nothing.
    ///
    /// # Errors
    /// The version is later than this build's, so the node must stop.
    pub(crate) fn follow(&self, cluster: ClusterVersion) -> Result<(), UnsupportedVersion> {
        self.supported.replayed().check(cluster)?;
        self.cluster.fetch_max(cluster.get(), Ordering::Relaxed);
        Ok(())
    }
}

/// Whether a leader of the system shard with this build must hold the cluster version before it logs anything else.
pub(crate) fn must_hold(view: &ClusterView, supported: SupportedVersions) -> bool {
    !view.version_held && supported.last > view.cluster_version
}

/// Whether the view has the date of the last restore or repair. Versions before 9 have no command for it.
pub(crate) fn dates_losses(cluster: ClusterVersion) -> bool {
    cluster >= ClusterVersion::NINTH
}
