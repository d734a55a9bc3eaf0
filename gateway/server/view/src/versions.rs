//! What a cluster can do only from some cluster version on. The gateway compares cluster versions nowhere else.
//!
//! A method that needs a version as a whole has it in the table of methods instead.

use quorate_proto::{ids::ClusterVersion, shard_map::ShardMap};

/// Something that a cluster lacks until its upgrade is finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// The system shard keeps an operator's write while its own shard is lost.
    DeferredWrites,
    /// A site can change its held stock by a difference.
    HeldStockChanges,
    /// Shards without a majority can be repaired.
    Repairs,
    /// A program says when its data is erased.
    ErasurePeriods,
    /// A slip that awaits confirmation can be found by its site.
    ReviewBySite,
    /// An operator who accepts a device's slips also accepts those that are too old.
    LateSlipsAccepted,
    /// A shard answers queries for a holder's row of the register.
    Holders,
    /// The cluster remembers that it has an archiver.
    ArchiveExpected,
    /// Every node says whether the cluster is a trial.
    KnownPurpose,
    /// The cluster remembers a decision to have no archive.
    ArchiveDeclined,
    /// A shard answers queries for a holder's balance.
    Balances,
    /// A site stores the codes that were issued for its tills. Before, a code had only its signature.
    EnrollmentCodes,
    /// A shard answers queries for a slip that it keeps under the previous pepper.
    KeptSlips,
    /// A shard can find the devices that have a key.
    KeySearch,
    /// A site's region may be a long name.
    LongRegions,
    /// Imports of the register are numbered and guarded.
    NumberedImports,
    /// A pepper can be retired although sales under it still count. Before, no plain program needed one for that long.
    PepperAbandonsSales,
    /// The shards keep earlier versions of a program.
    ProgramHistory,
    /// The cluster counts the work of its help desk.
    DeskBudgets,
    /// Approvals and budgets tell operators apart by their accounts, and not only by their names.
    StaffAccounts,
    /// A statement can be limited to one program.
    StatementsByProgram,
    /// The cluster remembers the last change of its keys and certificates.
    TrustHistory,
    /// Shards can be merged.
    Merges,
    /// Portals can register holders, and every shard counts their calls.
    Portals,
    /// A row of the register has room for the holder's own site and next permit.
    RowAdditions,
    /// An import's record has the dialect of its file.
    ImportDialects,
    /// A complete file spares holders whom no file has listed, unless it is told to end them.
    UnlistedHolders,
}

impl Feature {
    /// The first cluster version that has it.
    #[must_use]
    pub const fn since(self) -> ClusterVersion {
        match self {
            Self::DeferredWrites => ClusterVersion::SECOND,
            Self::HeldStockChanges => ClusterVersion::THIRD,
            Self::Repairs | Self::ErasurePeriods | Self::ReviewBySite | Self::LateSlipsAccepted => {
                ClusterVersion::FOURTH
            }
            Self::Holders => ClusterVersion::FIFTH,
            Self::KnownPurpose
            | Self::ImportDialects
            | Self::UnlistedHolders
            | Self::ArchiveDeclined => ClusterVersion::NINTH,
            Self::ArchiveExpected
            | Self::Balances
            | Self::EnrollmentCodes
            | Self::KeptSlips
            | Self::KeySearch
            | Self::LongRegions
            | Self::NumberedImports
            | Self::PepperAbandonsSales
            | Self::ProgramHistory => ClusterVersion::SIXTH,
            Self::DeskBudgets
            | Self::StaffAccounts
            | Self::StatementsByProgram
            | Self::TrustHistory => ClusterVersion::SEVENTH,
            Self::Merges | Self::Portals | Self::RowAdditions => ClusterVersion::EIGHTH,
        }
    }

    /// Whether the cluster of this map has it.
    #[must_use]
    pub fn is_on(self, map: &ShardMap) -> bool {
        has_reached(map, self.since())
    }
}

/// Whether the cluster is at this version or a later one.
#[must_use]
pub fn has_reached(map: &ShardMap, version: ClusterVersion) -> bool {
    map.view().cluster_version >= version
}
