//! The cluster view: nodes, shards, placement, programs and settings, kept by the system shard.

use std::num::NonZeroU32;

use minicbor::{Decode, Encode};

use crate::{
    backup::{BackupId, ClusterSettings},
    command::Split,
    ids::{ClusterVersion, Epoch, NodeId, ReplicaId, ShardId, SiteType},
    operation::{Operation, OperationKind, Plan},
    pepper::{PepperName, Peppers},
    program::Program,
    ring::RingRange,
    version::SupportedVersions,
};

/// The state of the cluster that nodes and gateways need. It is small and always sent whole.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct ClusterView {
    /// Increases by one with every change.
    #[n(0)]
    pub version: u64,
    /// Identity of the cluster.
    #[n(1)]
    pub cluster_id: String,
    /// Hash of the cluster's configuration, which is the same on all nodes.
    #[n(2)]
    pub fingerprint: String,
    /// By id.
    #[n(3)]
    pub nodes: Vec<NodeInfo>,
    /// The system shard first, then the data shards by range.
    #[n(4)]
    pub shards: Vec<ShardInfo>,
    /// By id.
    #[n(5)]
    pub programs: Vec<Program>,
    /// By site type; `None`: any number of terminals may be logged in everywhere.
    #[n(6)]
    pub session_limits: Option<Vec<SessionLimit>>,
    /// Whether a second operator must approve each [`ProtectedChange`].
    #[n(7)]
    pub approval_required: bool,
    /// By number; at most one for each program, and one more.
    #[n(8)]
    pub pending_changes: Vec<PendingChange>,
    /// By number: those that are under way, and the last ones that have ended.
    #[n(9)]
    pub operations: Vec<Operation>,
    /// Nodes that get no replicas, and lead nothing while others can.
    #[n(10)]
    pub drained: Vec<NodeId>,
    /// Disks that were replaced or whose node was removed, with their nodes: such a disk cannot join again.
    #[n(11)]
    pub removed: Vec<(NodeId, u64)>,
    /// By which log entries are written and applied. Every node supports it.
    #[n(12)]
    pub cluster_version: ClusterVersion,
    /// Whether it rises only when an operator says so.
    #[n(13)]
    pub version_held: bool,
    /// Nodes that were drained because they did not answer. They get replicas again as soon as they answer.
    #[n(14)]
    pub silent: Vec<NodeId>,
    /// The backup that the cluster was filled from, or is being filled from; `None`: it started empty.
    #[n(15)]
    pub restored: Option<RestoredCluster>,
    /// The peppers that every gateway must have. `None` until the cluster has its first program.
    #[n(16)]
    pub peppers: Option<Peppers>,
}

/// The restore of a backup into a new cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RestoredCluster {
    /// The backup.
    #[n(0)]
    pub backup: BackupId,
    /// Whether every shard has its rows, and the cluster its programs.
    #[n(1)]
    pub complete: bool,
}

/// The part of a [`ClusterView`] that every build can read, however new the cluster is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Decode)]
pub struct VersionOfView {
    /// See [`ClusterView::cluster_version`].
    #[n(12)]
    pub cluster_version: ClusterVersion,
}

impl ClusterView {
    /// Whether a replica on this node has yet to get its data or its vote. Until then, the disk that it replaces may be needed.
    #[must_use]
    pub fn is_refilling(&self, node: NodeId) -> bool {
        let is_refilling = |info: &ShardInfo| {
            info.replica_on(node)
                .is_some_and(|id| info.refilling.contains(&id))
        };
        self.shards.iter().any(is_refilling)
    }

    /// How many terminals of a site of this type may be logged in at the same time; `None`: any number.
    #[must_use]
    pub fn terminals_max(&self, site_type: SiteType) -> Option<NonZeroU32> {
        let limits = self.session_limits.iter().flatten();
        limits
            .copied()
            .find(|limit| limit.site_type == site_type)
            .map(|limit| limit.terminals_max)
    }

    /// Replaces the shard that is being split into `new_shard` by its two parts. Returns false if there is no such shard.
    pub fn finish_split(&mut self, new_shard: ShardId) -> bool {
        let found = self.shards.iter().enumerate().find_map(|(at, info)| {
            let parts = info.parts().filter(|[_, upper]| upper.shard == new_shard)?;
            Some((at, parts))
        });
        let Some((at, parts)) = found else {
            return false;
        };
        self.shards.splice(at..=at, parts);
        true
    }

    /// Whether the cluster is being filled from a backup. Nobody can buy before it is complete.
    #[must_use]
    pub fn is_being_restored(&self) -> bool {
        self.restored.is_some_and(|restored| !restored.complete)
    }
}

/// How many terminals of each site of one type may be logged in at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SessionLimit {
    /// The type.
    #[n(0)]
    pub site_type: SiteType,
    /// Terminals of one site.
    #[n(1)]
    pub terminals_max: NonZeroU32,
}

/// A physical node.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct NodeInfo {
    /// The node.
    #[n(0)]
    pub id: NodeId,
    /// Generated when the node's disk was first used: another value is another disk. 0: a founding node that has not
    /// registered yet.
    #[n(1)]
    pub incarnation: u64,
    /// `host:port` where it serves nodes and gateways.
    #[n(2)]
    pub address: String,
    /// Failure zone.
    #[n(3)]
    pub zone: String,
    /// The cluster versions that its build supports. A founding node that has not registered yet counts as supporting
    /// only the first one.
    #[n(4)]
    pub supported: SupportedVersions,
}

/// A shard and where its replicas are to be.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ShardInfo {
    /// The shard.
    #[n(0)]
    pub shard: ShardId,
    /// Its part of the ring; `None` for the system shard.
    #[n(1)]
    pub range: Option<RingRange>,
    /// Generation of the range; 0 for the system shard.
    #[n(2)]
    pub epoch: Epoch,
    /// The replicas and the nodes that host them.
    #[n(3)]
    pub replicas: Vec<(ReplicaId, NodeId)>,
    /// Replica ids from this one on are unused. They are never reused.
    #[n(4)]
    pub next_replica_id: ReplicaId,
    /// The replica that forms the Raft group; `None` once it is formed.
    #[n(5)]
    pub forming: Option<ReplicaId>,
    /// Replicas that have taken the place of others and do not vote yet, at most one at a time. After the loss of a disk,
    /// it lacks data. Until the list is empty, no other replica is given up, and replaced ones keep their data.
    #[n(6)]
    pub refilling: Vec<ReplicaId>,
    /// The replica that is being added to take the place of another one.
    #[n(7)]
    pub joining: Option<JoiningReplica>,
    /// The split that is under way. It cannot be taken back, and the replicas stay the same until it is finished.
    #[n(8)]
    pub splitting: Option<Split>,
    /// See [`ShardInfo::preferred_leader`].
    #[n(9)]
    pub chosen_leader: Option<NodeId>,
}

/// A replica that receives a shard's data on another node. It never has a vote before it is one of
/// [`ShardInfo::replicas`], so it can be given up at any time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct JoiningReplica {
    /// The replica.
    #[n(0)]
    pub replica: ReplicaId,
    /// Its node.
    #[n(1)]
    pub node: NodeId,
    /// The node whose replica it replaces once it has the data.
    #[n(2)]
    pub replaces: NodeId,
    /// The [`Operation`] that moves it.
    #[n(3)]
    pub operation: u64,
}

impl ShardInfo {
    /// The replica that this node hosts.
    #[must_use]
    pub fn replica_on(&self, node: NodeId) -> Option<ReplicaId> {
        self.replicas
            .iter()
            .find(|(_, host)| *host == node)
            .map(|(replica, _)| *replica)
    }

    /// The node that hosts this replica.
    #[must_use]
    pub fn node_of(&self, replica: ReplicaId) -> Option<NodeId> {
        self.replicas
            .iter()
            .find(|(id, _)| *id == replica)
            .map(|(_, node)| *node)
    }

    /// Another node whose replica may lack data. Until it has them, the replica on `node` must not be given up.
    #[must_use]
    pub fn refilling_elsewhere(&self, node: NodeId) -> Option<NodeId> {
        let mut hosts = self.refilling.iter().filter_map(|id| self.node_of(*id));
        hosts.find(|host| *host != node)
    }

    /// The node that should lead the shard while it is healthy: the chosen one if it has a replica, or else the first.
    #[must_use]
    pub fn preferred_leader(&self) -> Option<NodeId> {
        let chosen = self
            .chosen_leader
            .filter(|node| self.replica_on(*node).is_some());
        chosen.or(self.replicas.first().map(|(_, node)| *node))
    }

    /// This shard and the new one, as they will be after the split that is under way.
    #[must_use]
    pub fn parts(&self) -> Option<[Self; 2]> {
        let split = self.splitting?;
        let (lower, upper) = self.range?.split_at(split.at)?;
        let part = |shard, range| Self {
            shard,
            range: Some(range),
            epoch: self.epoch.next(),
            splitting: None,
            ..self.clone()
        };
        Some([part(self.shard, lower), part(split.new_shard, upper)])
    }

    /// The replicas and the nodes that host them, including the one that is joining.
    pub fn placed(&self) -> impl Iterator<Item = (ReplicaId, NodeId)> {
        let joining = self.joining.iter();
        let joining = joining.map(|joining| (joining.replica, joining.node));
        self.replicas.iter().copied().chain(joining)
    }
}

/// A change of the cluster view: the payload of a log entry of the system shard.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum SystemCommand {
    /// Creates the first view. Ignored if there is one.
    #[n(0)]
    Bootstrap {
        /// Identity of the cluster.
        #[n(0)]
        cluster_id: String,
        /// Hash of the cluster's configuration.
        #[n(1)]
        fingerprint: String,
        /// Number of data shards.
        #[n(2)]
        shards: u32,
        /// The founding nodes.
        #[n(3)]
        nodes: Vec<NodeInfo>,
    },
    /// Adds a node, changes its address, or, if its disk is another one, replaces every replica it hosted.
    #[n(1)]
    RegisterNode {
        /// The node.
        #[n(0)]
        node: NodeInfo,
        /// Hash of its cluster configuration.
        #[n(1)]
        fingerprint: String,
        /// Whether its disk has a replica of the system shard: the only one that can be older than a node's registration.
        #[n(2)]
        has_system_replica: bool,
    },
    /// Notes that the Raft group of a shard exists.
    #[n(2)]
    ShardFormed {
        /// The shard.
        #[n(0)]
        shard: ShardId,
        /// The replica that formed it.
        #[n(1)]
        replica: ReplicaId,
    },
    /// Changes a setting, for an operator.
    #[n(3)]
    ChangeSetting(#[n(0)] SettingChange),
    /// Notes that a replica has its vote, and that the group has exactly the replicas of the cluster view.
    #[n(4)]
    ReplicaFilled {
        /// The shard.
        #[n(0)]
        shard: ShardId,
        /// The replica.
        #[n(1)]
        replica: ReplicaId,
    },
    /// Notes that a joining replica has the shard's data.
    #[n(5)]
    ReplicaReady {
        /// The shard.
        #[n(0)]
        shard: ShardId,
        /// The replica.
        #[n(1)]
        replica: ReplicaId,
    },
    /// Notes that a joining replica, or one that an operation wants to lead, does not answer.
    #[n(6)]
    ReplicaSilent {
        /// The shard.
        #[n(0)]
        shard: ShardId,
        /// The replica.
        #[n(1)]
        replica: ReplicaId,
    },
    /// Notes that a node leads a shard, as an operation wants it to.
    #[n(7)]
    LeaderTransferred {
        /// The shard.
        #[n(0)]
        shard: ShardId,
        /// Its leader.
        #[n(1)]
        node: NodeId,
    },
    /// Notes that a node has not answered for so long that it is replaced.
    #[n(8)]
    NodeSilent {
        /// The node.
        #[n(0)]
        node: NodeId,
    },
    /// Notes that a node answers again that did not.
    #[n(9)]
    NodeAnswers {
        /// The node.
        #[n(0)]
        node: NodeId,
    },
    /// Notes that a shard that was split off has committed an entry, so a majority of its replicas has its data.
    #[n(10)]
    SplitFinished {
        /// The new shard.
        #[n(0)]
        new_shard: ShardId,
    },
    /// Notes that a shard has so much data, or so many sales, that it should be split.
    #[n(11)]
    ShardOutgrown {
        /// The shard.
        #[n(0)]
        shard: ShardId,
        /// Of the range that was measured.
        #[n(1)]
        epoch: Epoch,
    },
}

/// A change for which a cluster can require a second operator.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum ProtectedChange {
    /// Adds a program or its next version.
    #[n(0)]
    Program {
        /// Its version is ignored.
        #[n(0)]
        program: Program,
        /// Refused if the stored version is another one; 0: any.
        #[n(1)]
        expected_version: u64,
        /// Change decisions at once, shard by shard. Otherwise the change must not affect decisions before it has
        /// certainly reached every shard.
        #[n(2)]
        immediate: bool,
    },
    /// Requires a second operator from now on, or no longer.
    #[n(1)]
    RequireApproval {
        /// Whether one is required.
        #[n(0)]
        required: bool,
    },
}

/// A change that awaits approval.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PendingChange {
    /// Names it.
    #[n(0)]
    pub number: u64,
    /// Who has proposed it.
    #[n(1)]
    pub operator: String,
    /// What would be changed.
    #[n(2)]
    pub change: ProtectedChange,
}

/// What gateways may propose to the system shard.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum SettingChange {
    /// Makes a change, or keeps it until a second operator has approved it.
    #[n(0)]
    Protected {
        /// The change.
        #[n(0)]
        change: ProtectedChange,
        /// Name of the operator.
        #[n(1)]
        operator: String,
        /// Set by the node that proposes it, Unix milliseconds.
        #[n(2)]
        proposed_at_ms: i64,
    },
    /// Limits how many terminals of each site of one type may be logged in at the same time.
    #[n(1)]
    LimitSessions {
        /// The type.
        #[n(0)]
        site_type: SiteType,
        /// Terminals of one site; `None`: any number.
        #[n(1)]
        terminals_max: Option<NonZeroU32>,
    },
    /// Makes a change that another operator has proposed.
    #[n(2)]
    Approve {
        /// Of the [`PendingChange`].
        #[n(0)]
        number: u64,
        /// Name of the operator who approves it.
        #[n(1)]
        operator: String,
        /// Set by the node that proposes it, Unix milliseconds.
        #[n(2)]
        proposed_at_ms: i64,
    },
    /// Drops a change that was not approved.
    #[n(3)]
    Discard {
        /// Of the [`PendingChange`].
        #[n(0)]
        number: u64,
    },
    /// Starts an operation, unless the same one is under way.
    #[n(4)]
    StartOperation {
        /// What it changes.
        #[n(0)]
        kind: OperationKind,
        /// Name of the operator.
        #[n(1)]
        operator: String,
        /// Change nothing: the outcome has the plan.
        #[n(2)]
        dry_run: bool,
    },
    /// Ends an operation. What it has changed stays so.
    #[n(5)]
    CancelOperation {
        /// Of the [`Operation`].
        #[n(0)]
        number: u64,
    },
    /// Holds the cluster version, or lets it rise by itself.
    #[n(6)]
    HoldVersion {
        /// Whether it rises only with [`Self::FinishUpgrade`].
        #[n(0)]
        held: bool,
    },
    /// Raises the cluster version to the latest one that the nodes support.
    #[n(7)]
    FinishUpgrade,
    /// Notes that a new cluster is being filled from a backup.
    #[n(8)]
    BeginRestore {
        /// The backup.
        #[n(0)]
        backup: BackupId,
    },
    /// Gives the cluster the programs and settings of the backup, once every shard has its rows.
    #[n(9)]
    FinishRestore {
        /// The backup.
        #[n(0)]
        backup: BackupId,
        /// What it has of the system shard.
        #[n(1)]
        settings: ClusterSettings,
    },
    /// Changes nothing. Every replica computes the digest of its state at this entry.
    #[n(10)]
    Checkpoint,
    /// Names the pepper of a new cluster. Ignored if it has one.
    #[n(11)]
    NamePepper {
        /// That of the gateway.
        #[n(0)]
        name: PepperName,
    },
    /// Begins the epoch of another pepper.
    #[n(12)]
    ReplacePepper {
        /// The new one.
        #[n(0)]
        name: PepperName,
        /// Set by the node that proposes it, Unix milliseconds.
        #[n(1)]
        proposed_at_ms: i64,
    },
    /// Gives up the previous pepper and its records, once they have expired.
    #[n(13)]
    RetirePepper {
        /// Set by the node that proposes it, Unix milliseconds.
        #[n(0)]
        proposed_at_ms: i64,
    },
}

impl SettingChange {
    /// A change of a program, as an operator proposes it.
    #[must_use]
    pub fn program(program: Program, immediate: bool, operator: &str) -> Self {
        Self::Protected {
            change: ProtectedChange::Program {
                program,
                expected_version: 0,
                immediate,
            },
            operator: operator.to_owned(),
            proposed_at_ms: 0,
        }
    }

    /// The time of the proposal, which the proposing node sets.
    pub const fn proposed_at_ms(&mut self) -> Option<&mut i64> {
        match self {
            Self::Protected { proposed_at_ms, .. }
            | Self::Approve { proposed_at_ms, .. }
            | Self::ReplacePepper { proposed_at_ms, .. }
            | Self::RetirePepper { proposed_at_ms } => Some(proposed_at_ms),
            Self::LimitSessions { .. }
            | Self::Discard { .. }
            | Self::StartOperation { .. }
            | Self::CancelOperation { .. }
            | Self::HoldVersion { .. }
            | Self::FinishUpgrade
            | Self::NamePepper { .. }
            | Self::BeginRestore { .. }
            | Self::FinishRestore { .. }
            | Self::Checkpoint => None,
        }
    }
}

/// The result of a [`SystemCommand`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct SystemOutcome {
    /// Why nothing was changed, as a sentence; `None`: done.
    #[n(0)]
    pub refused: Option<String>,
    /// Version of the view that contains the change.
    #[n(1)]
    pub view_version: u64,
    /// Whether the same command may be accepted later.
    #[n(2)]
    pub refused_for_now: bool,
    /// What an operation will do, or would do.
    #[n(3)]
    pub plan: Plan,
    /// Index of its log entry. Set by the node that has proposed it.
    #[n(4)]
    pub log_index: u64,
}
