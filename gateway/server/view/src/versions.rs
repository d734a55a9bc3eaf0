//! The cluster versions that a gateway serves, and what a cluster can do only in the newer one. The gateway compares cluster
//! versions nowhere else.

use quorate_proto::{ids::ClusterVersion, shard_map::ShardMap};

/// The oldest cluster version that a gateway serves. It never takes the view of an older cluster.
pub const OLDEST: ClusterVersion = ClusterVersion::EIGHTH;

/// Something that a cluster lacks until its upgrade from [`OLDEST`] is finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// Every node says whether the cluster is a trial.
    KnownPurpose,
    /// The cluster remembers a decision to have no archive.
    ArchiveDeclined,
    /// An import's record has the dialect of its file.
    ImportDialects,
    /// A complete file spares holders whom no file has listed, unless it is told to end them.
    UnlistedHolders,
}

impl Feature {
    /// The first cluster version that has the feature.
    #[must_use]
    pub const fn since(self) -> ClusterVersion {
        match self {
            Self::KnownPurpose
            | Self::ArchiveDeclined
            | Self::ImportDialects
            | Self::UnlistedHolders => ClusterVersion::NINTH,
        }
    }

    /// Whether the cluster of this map has the feature.
    #[must_use]
    pub fn is_on(self, map: &ShardMap) -> bool {
        map.view().cluster_version >= self.since()
    }
}
