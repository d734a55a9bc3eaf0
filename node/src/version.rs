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

/// Whether a leader of the system shard with this build must hold the cluster version before it logs anything else. A new cluster is
/// not held: it gets the latest version of its nodes when the last of them registers.
pub(crate) fn must_hold(view: &ClusterView, supported: SupportedVersions) -> bool {
    // An initial node has no incarnation until it has registered.
    let is_new = view.nodes.iter().any(|node| node.incarnation == 0);
    !view.version_held && !is_new && supported.last > view.cluster_version
}

/// Whether every node can call back to the address of a node that joins. Builds of version 1 cannot.
pub(crate) fn can_call_back(cluster: ClusterVersion) -> bool {
    cluster >= ClusterVersion::SECOND
}

/// Whether the view has a founding id, and its programs have the rules of their time zones. Version 1 has neither.
pub(crate) fn completes_view(cluster: ClusterVersion) -> bool {
    cluster >= ClusterVersion::SECOND
}

/// Whether the view lists the nodes that do not answer. Version 1 has no such list.
pub(crate) fn lists_unresponsive_nodes(cluster: ClusterVersion) -> bool {
    cluster >= ClusterVersion::SECOND
}

/// Whether leaders count denied checks. Versions 1 and 2 have no command for the counts.
pub(crate) fn counts_denied_checks(cluster: ClusterVersion) -> bool {
    cluster >= ClusterVersion::THIRD
}

/// Whether leaders drive sweeps. Before version 4, a row is erased only when a command writes to its holder or site.
pub(crate) fn has_sweeps(cluster: ClusterVersion) -> bool {
    cluster >= ClusterVersion::FOURTH
}

/// Whether a shard can have records that are set aside. Before version 6, such a record fails its batch.
pub(crate) fn sets_bad_records_aside(cluster: ClusterVersion) -> bool {
    cluster >= ClusterVersion::SIXTH
}

/// Whether the view has the date of the last restore or repair. Versions before 9 have no command for it.
pub(crate) fn dates_losses(cluster: ClusterVersion) -> bool {
    cluster >= ClusterVersion::NINTH
}

/// Whether the view can have a placement goal. Before version 8, every shard has three replicas.
pub(crate) fn has_placement_goal(cluster: ClusterVersion) -> bool {
    cluster >= ClusterVersion::EIGHTH
}
