//! The cluster view: nodes, shards, placement, programs and settings, kept by the system shard.

mod commands;

use std::num::NonZeroU32;

use data_encoding::HEXLOWER;
use minicbor::{Decode, Encode};
use sha2::{Digest as _, Sha256};

use crate::{
    backup::BackupId,
    command::Split,
    deferred::Deferred,
    desk::DeskGuards,
    encoding::added,
    ids::{
        ClusterVersion, Epoch, FoundingId, HistoryId, NodeId, ProgramId, ReplicaId, ShardId,
        SiteType,
    },
    merge::{Merge, MergedShard},
    operation::Operation,
    pepper::Peppers,
    placement::{PlacementGoal, REPLICA_COUNTS},
    portal::Portal,
    program::Program,
    repair::{RepairSource, ShardRepair},
    ring::RingRange,
    trust::TrustMark,
    version::SupportedVersions,
};

pub use commands::{PendingChange, ProtectedChange, SettingChange, SystemCommand, SystemOutcome};

/// The state of the cluster that nodes and gateways need. It is small and always sent whole.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct ClusterView {
    /// Increases by one with every change, and by more when the system shard is repaired.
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
    /// By number; at most one for each program and each setting.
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
    /// `None` until the cluster has reached [`ClusterVersion::SECOND`]; then it never changes.
    #[n(17)]
    pub founding: Option<FoundingId>,
    /// Replicas on disks that their nodes have started without, as long as their groups may count on them. Oldest first.
    #[cbor(n(18), with = "added", has_nil)]
    pub absent: Vec<AbsentReplica>,
    /// Nodes that have not answered the leader of the system shard for some seconds, or whose disks hang. By id.
    #[cbor(n(19), with = "added", has_nil)]
    pub unresponsive: Vec<NodeId>,
    /// Writes that wait for their shards, oldest first. Gateways are sent only the revocations.
    #[cbor(n(20), with = "added", has_nil)]
    pub deferred: Vec<Deferred>,
    /// See [`Self::default_program`]. `None` until a program is added or chosen in [`ClusterVersion::THIRD`].
    #[n(21)]
    pub chosen_default: Option<ProgramId>,
    /// What is left of programs that were removed, oldest first: see [`Program::removed`]. Their ids are never used again.
    #[cbor(n(22), with = "added", has_nil)]
    pub removed_programs: Vec<Program>,
    /// See [`Self::repairs`]. `None` until the first one.
    #[n(23)]
    pub last_repair: Option<u64>,
    /// Set if a pepper was retired before its sales were due for erasure: when it was replaced, Unix milliseconds. Holders who
    /// did not return in between have lost the sales from before.
    #[n(24)]
    pub sales_abandoned_before_ms: Option<i64>,
    /// See [`Self::expects_archive`]. `Some(false)` from [`ClusterVersion::NINTH`] on: an operator has decided to have no archive.
    #[n(25)]
    pub archive_expected: Option<bool>,
    /// The limits of the help desk; `None`: gateways apply [`DeskGuards::STANDARD`].
    #[n(26)]
    pub desk_guards: Option<DeskGuards>,
    /// `None` until a gateway has had a change of keys, certificates or revocations in [`ClusterVersion::SEVENTH`].
    #[n(27)]
    pub trust: Option<TrustMark>,
    /// `None` until an operator or the configuration has stated one in [`ClusterVersion::EIGHTH`]; the default then applies.
    #[n(28)]
    pub goal: Option<PlacementGoal>,
    /// The merge that is under way. A cluster has one at a time.
    #[n(29)]
    pub merging: Option<Merge>,
    /// The last shards that merges have ended, oldest first.
    #[cbor(n(30), with = "added", has_nil)]
    pub merged: Vec<MergedShard>,
    /// The portals that may register holders, by name and program.
    #[cbor(n(31), with = "added", has_nil)]
    pub portals: Vec<Portal>,
    /// An instant after the last restore or repair, Unix milliseconds. `None`: there was none, or it has no date yet.
    #[n(32)]
    pub loss_dated_ms: Option<i64>,
}

/// A replica on a disk that its node has started without. If the disk returns, the replica has its place again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct AbsentReplica {
    /// Its shard.
    #[n(0)]
    pub shard: ShardId,
    /// The replica. It stays among [`ShardInfo::replicas`] until the shard can refill another one.
    #[n(1)]
    pub replica: ReplicaId,
    /// Its node.
    #[n(2)]
    pub node: NodeId,
    /// The [`NodeInfo::incarnation`] of its disk.
    #[n(3)]
    pub disk: u64,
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
    /// The program that is meant where none is named; `None`: there is no program. Until one is chosen, it is the first by id.
    #[must_use]
    pub fn default_program(&self) -> Option<&Program> {
        let is_chosen = |program: &&Program| Some(program.id()) == self.chosen_default;
        let chosen = self.programs.iter().find(is_chosen);
        chosen.or(self.programs.first())
    }

    /// Changes whenever the cluster may have lost acknowledged writes, so that terminals upload their slips again. It also
    /// changes once when the cluster gets its [`Self::founding`].
    ///
    /// # Panics
    /// It cannot.
    #[must_use]
    pub fn history(&self) -> HistoryId {
        let founding = self.founding.map_or(0, FoundingId::get);
        let hash = Sha256::new()
            .chain_update(founding.to_be_bytes())
            .chain_update(self.repairs().to_be_bytes())
            .chain_update(&self.cluster_id)
            .finalize();
        HistoryId::parse(&HEXLOWER.encode(&hash[..16])).expect("32 hexadecimal digits are an id")
    }

    /// The number of replicas that each shard should have.
    #[must_use]
    pub fn replicas_wanted(&self) -> usize {
        self.goal
            .as_ref()
            .map_or(REPLICA_COUNTS[0], |goal| goal.replicas) as usize
    }

    /// Whether a node that could have replicas has none of a data shard.
    #[must_use]
    pub fn has_idle_node(&self) -> bool {
        let data = || self.shards.iter().filter(|info| !info.shard.is_system());
        self.nodes.iter().map(|it| it.id).any(|node| {
            !self.drained.contains(&node)
                && !self.unresponsive.contains(&node)
                && data().all(|info| info.replica_on(node).is_none())
        })
    }

    /// Whether it is a problem that no archiver reports.
    #[must_use]
    pub fn expects_archive(&self) -> bool {
        self.archive_expected == Some(true)
    }

    /// What every shard must have: the programs, and what is left of removed ones.
    pub fn all_programs(&self) -> impl Iterator<Item = &Program> {
        self.programs.iter().chain(&self.removed_programs)
    }

    /// Whether a replica on this node has yet to get its data or its vote. Until then, the disk that it replaces may be needed.
    #[must_use]
    pub fn is_refilling(&self, node: NodeId) -> bool {
        let is_refilling = |info: &ShardInfo| {
            info.replica_on(node)
                .is_some_and(|id| info.refilling.contains(&id))
        };
        self.shards.iter().any(is_refilling)
    }

    /// Whether a disk that is no longer that of its node may hold a replica that a shard still needs.
    #[must_use]
    pub fn may_need_disk(&self, node: NodeId, disk: u64) -> bool {
        self.is_refilling(node) || self.is_absent_disk(node, disk)
    }

    /// Whether a disk has [`Self::absent`] replicas.
    #[must_use]
    pub fn is_absent_disk(&self, node: NodeId, disk: u64) -> bool {
        let mut absent = self.absent.iter();
        absent.any(|absent| (absent.node, absent.disk) == (node, disk))
    }

    /// Whether half of a shard's replicas or more are on unresponsive nodes or absent disks, so that it can change nothing.
    #[must_use]
    pub fn lacks_majority(&self, info: &ShardInfo) -> bool {
        let is_lost = |node: NodeId| {
            let mut absent = self.absent.iter();
            self.unresponsive.contains(&node)
                || absent.any(|absent| (absent.shard, absent.node) == (info.shard, node))
                    && info.replica_on(node).is_some_and(|replica| {
                        info.refilling.contains(&replica) || self.is_absent(info.shard, replica)
                    })
        };
        !info.has_majority(|node| !is_lost(node))
    }

    /// From when on the previous pepper can be retired without a loss of sales, Unix milliseconds; `None`: there is none.
    #[must_use]
    pub fn pepper_needed_until_ms(&self) -> Option<i64> {
        let previous = self.peppers?.previous?;
        Some(if self.cluster_version >= ClusterVersion::SIXTH {
            previous.kept_until_ms(&self.programs)
        } else {
            previous.counts_until_ms(&self.programs)
        })
    }

    /// The number of repairs so far. Each may have lost acknowledged writes.
    #[must_use]
    pub fn repairs(&self) -> u64 {
        self.last_repair.unwrap_or(0)
    }

    /// Whether the cluster was ever restored or repaired. Any shard may be affected: splits and new peppers move holders.
    #[must_use]
    pub fn may_have_lost_writes(&self) -> bool {
        self.restored.is_some() || self.repairs() > 0
    }

    /// Whether a replica is among [`Self::absent`].
    #[must_use]
    pub fn is_absent(&self, shard: ShardId, replica: ReplicaId) -> bool {
        let mut absent = self.absent.iter();
        absent.any(|absent| (absent.shard, absent.replica) == (shard, replica))
    }

    /// Rises with every change of what decides a sale: a program, or the peppers.
    #[must_use]
    pub fn policy_version(&self) -> u64 {
        let epochs = |peppers: Peppers| {
            u64::from(peppers.epoch.get()) + u64::from(peppers.oldest_epoch().get())
        };
        let programs = self.all_programs().map(Program::version);
        programs.fold(self.peppers.map_or(0, epochs), u64::saturating_add)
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
        let of_old = self.absent.iter().filter(|it| it.shard == parts[0].shard);
        let of_new = of_old.map(|absent| AbsentReplica {
            shard: new_shard,
            ..*absent
        });
        let of_new: Vec<AbsentReplica> = of_new.collect();
        self.absent.extend(of_new);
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
    /// only the version that the cluster was founded with.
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
    /// `None`: it has never lost its majority for good.
    #[n(10)]
    pub repair: Option<ShardRepair>,
    /// A replica that was taken out of [`Self::replicas`] without a successor, and may still vote. Until its group has confirmed that it
    /// does not, it keeps its data, and the shard begins no other move and no split.
    #[n(11)]
    pub leaving: Option<ReplicaId>,
    /// The node that an operator has made the leader. It stays the preferred one while it has a replica and is not drained.
    #[n(12)]
    pub pinned_leader: Option<NodeId>,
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
    /// The node whose replica it replaces once it has the data; 0: none, because the shard grows.
    #[n(2)]
    pub replaces: NodeId,
    /// The [`Operation`] that moves it; 0 if the shard grows back after a repair.
    #[n(3)]
    pub operation: u64,
}

impl ShardInfo {
    /// A formed shard whose replicas are at rest, and have the only ids that it has used.
    #[must_use]
    pub fn new(
        shard: ShardId,
        range: Option<RingRange>,
        epoch: Epoch,
        replicas: Vec<(ReplicaId, NodeId)>,
    ) -> Self {
        let newest = replicas.iter().map(|(replica, _)| replica.get()).max();
        Self {
            shard,
            range,
            epoch,
            replicas,
            next_replica_id: ReplicaId(newest.unwrap_or(0) + 1),
            forming: None,
            refilling: Vec::new(),
            joining: None,
            splitting: None,
            chosen_leader: None,
            repair: None,
            leaving: None,
            pinned_leader: None,
        }
    }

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

    /// Whether a repair has given up this replica. It may still run, but must not act for the shard.
    #[must_use]
    pub fn has_given_up(&self, replica: ReplicaId) -> bool {
        self.repair.is_some_and(|repair| replica < repair.replica)
    }

    /// The source of the repair that is under way; `None` if there is none.
    #[must_use]
    pub fn pending_repair(&self) -> Option<RepairSource> {
        self.repair?.pending
    }

    /// How many more replicas the shard is to get after a repair.
    #[must_use]
    pub fn replicas_lacking(&self) -> usize {
        let wanted = self.repair.map_or(0, |repair| repair.replicas_wanted);
        (wanted as usize).saturating_sub(self.replicas.len())
    }

    /// Whether more than half of the replicas are on such nodes.
    pub fn has_majority(&self, on: impl Fn(NodeId) -> bool) -> bool {
        let replicas = self.replicas.iter();
        2 * replicas.filter(|(_, node)| on(*node)).count() > self.replicas.len()
    }

    /// Whether its group may have other voters than [`Self::replicas`].
    #[must_use]
    pub fn is_changing_voters(&self) -> bool {
        !self.refilling.is_empty() || self.leaving.is_some()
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
