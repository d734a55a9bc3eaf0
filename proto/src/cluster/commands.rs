//! The commands that change the cluster view, and their outcome.

use std::num::NonZeroU32;

use minicbor::{Decode, Encode};

use super::{ClusterView, NodeInfo};
use crate::{
    backup::{BackupId, ClusterSettings},
    deferred::DeferredWrite,
    desk::DeskGuards,
    ids::{Epoch, FoundingId, NodeId, ProgramId, ReplicaId, ShardId, SiteType},
    operation::{OperationKind, Plan},
    pepper::PepperName,
    placement::{GoalChange, PlacementGoal},
    portal::Portal,
    program::{Program, ZoneRules},
    repair::DataRepair,
    trust::TrustMark,
};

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
    /// Notes that a shard that a split or a merge has started has committed an entry, so a majority of its replicas has its data.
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
    /// Gives the cluster its [`founding`](super::ClusterView::founding). Ignored if it has one.
    #[n(12)]
    NameFounding {
        /// Drawn by the leader of the system shard.
        #[n(0)]
        founding: FoundingId,
    },
    /// Gives these rules to the programs of a time zone, unless they have the same or later ones.
    #[n(13)]
    UpdateZoneRules {
        /// IANA name.
        #[n(0)]
        time_zone: String,
        /// Those of the build that leads the system shard.
        #[n(1)]
        rules: ZoneRules,
    },
    /// Sets the [`unresponsive`](super::ClusterView::unresponsive) nodes.
    #[n(14)]
    NodesUnresponsive {
        /// All of them, by id.
        #[n(0)]
        nodes: Vec<NodeId>,
    },
    /// Notes that a shard has taken over its deferred writes.
    #[n(15)]
    DeferredWritten {
        /// The shard.
        #[n(0)]
        shard: ShardId,
        /// The [`number`](crate::deferred::Deferred::number) of the last one.
        #[n(1)]
        through: u64,
    },
    /// Creates the view of a system shard that was repaired. Ignored if there is one.
    #[n(16)]
    AdoptView(#[n(0)] Box<ClusterView>),
    /// Gives the cluster the [`goal`](super::ClusterView::goal) of the nodes' configuration. Ignored if it has one.
    #[n(17)]
    AdoptGoal(#[n(0)] PlacementGoal),
    /// Notes that a group no longer has its [`leaving`](super::ShardInfo::leaving) replica.
    #[n(18)]
    ReplicaLeft {
        /// The shard.
        #[n(0)]
        shard: ShardId,
        /// The replica.
        #[n(1)]
        replica: ReplicaId,
    },
    /// Changes nothing. Its outcome has the version of the current view.
    #[n(19)]
    ConfirmView,
    /// Gives the cluster its [`loss_dated_ms`](super::ClusterView::loss_dated_ms). Ignored if it has one, or was repaired since.
    #[n(20)]
    DateLoss {
        /// The [`repairs`](super::ClusterView::repairs) that the leader has seen.
        #[n(0)]
        repairs: u64,
        /// The leader's time, Unix milliseconds.
        #[n(1)]
        at_ms: i64,
    },
    /// Raises the cluster version to that of this entry. Proposed only at a version that nodes no longer serve.
    #[n(21)]
    Migrate,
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
    /// Chooses the [default program](super::ClusterView::default_program).
    #[n(2)]
    DefaultProgram {
        /// It must exist.
        #[n(0)]
        program: ProgramId,
    },
    /// Removes a program that has ended, and erases everything that was recorded under it.
    #[n(3)]
    RemoveProgram {
        /// Its id is never used again.
        #[n(0)]
        program: ProgramId,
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
        /// Of the [`Operation`](crate::operation::Operation).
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
    /// Keeps a write until its shard takes it over.
    #[n(14)]
    Defer {
        /// The write.
        #[n(0)]
        write: DeferredWrite,
        /// Set by the node that proposes it, Unix milliseconds.
        #[n(1)]
        proposed_at_ms: i64,
    },
    /// Gives up the replicas of data shards, and starts each again with one replica.
    #[n(15)]
    RepairShards {
        /// Which shards, and from what.
        #[n(0)]
        repair: DataRepair,
        /// Set by the node that proposes it, Unix milliseconds.
        #[n(1)]
        proposed_at_ms: i64,
    },
    /// As `RetirePepper`, from a gateway that has counted which rows of registers are lost by it. From cluster version 5 on.
    #[n(16)]
    RetireCountedPepper {
        /// The pepper whose rows were counted.
        #[n(0)]
        name: PepperName,
        /// Does not wait for windows that outlast the retention time.
        #[n(1)]
        abandon_sales: bool,
        /// Set by the node that proposes it, Unix milliseconds.
        #[n(2)]
        proposed_at_ms: i64,
    },
    /// Sets [`ClusterView::expects_archive`]. From cluster version 6 on.
    #[n(17)]
    ExpectArchive {
        /// The new value.
        #[n(0)]
        expected: bool,
    },
    /// Replaces the limits of the help desk. Idempotent.
    #[n(18)]
    GuardDesk(#[n(0)] DeskGuards),
    /// Moves [`ClusterView::trust`] forward, unless another gateway has changed it meanwhile.
    #[n(19)]
    AdvanceTrust {
        /// The mark that the gateway has found in its own history.
        #[n(0)]
        from: Option<TrustMark>,
        /// The end of that history.
        #[n(1)]
        to: TrustMark,
    },
    /// Replaces or withdraws the permission of a portal. Idempotent.
    #[n(21)]
    SetPortal(#[n(0)] Portal),
    /// Changes the placement goal, and starts the balance that reaches it.
    #[n(20)]
    ChangeGoal {
        /// What changes.
        #[n(0)]
        change: GoalChange,
        /// Name of the operator.
        #[n(1)]
        operator: String,
        /// Change nothing: the outcome has the plan.
        #[n(2)]
        dry_run: bool,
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
            | Self::Defer { proposed_at_ms, .. }
            | Self::RepairShards { proposed_at_ms, .. }
            | Self::RetireCountedPepper { proposed_at_ms, .. }
            | Self::RetirePepper { proposed_at_ms } => Some(proposed_at_ms),
            Self::LimitSessions { .. }
            | Self::Discard { .. }
            | Self::StartOperation { .. }
            | Self::CancelOperation { .. }
            | Self::HoldVersion { .. }
            | Self::FinishUpgrade
            | Self::ExpectArchive { .. }
            | Self::GuardDesk(_)
            | Self::SetPortal(_)
            | Self::AdvanceTrust { .. }
            | Self::ChangeGoal { .. }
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
