//! The kinds of faults: their names, what they do, what they need from the machine, and which can be combined.

mod lasting;

use std::{fmt, str::FromStr, time::Duration};

use anyhow::{Context as _, bail};
use clap::ValueEnum;
use serde::{Deserialize, Serialize};

pub use lasting::Lasting;

/// One kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// SIGKILL to the node that leads the most shards.
    KillNode,
    /// SIGKILL to a gateway.
    KillGateway,
    /// SIGKILL to every node.
    KillAll,
    /// SIGSTOP to the node that leads the most shards.
    PauseNode,
    /// SIGSTOP and SIGCONT in turn.
    StutterNode,
    /// SIGTERM to a node.
    RestartNode,
    /// SIGTERM to every node, one after the other.
    RollingRestart,
    /// The node that leads the most shards is cut off from the two others.
    PartitionMinority,
    /// A node that leads fewer shards is cut off from the two others.
    PartitionFollower,
    /// All nodes are cut off from each other.
    PartitionMajority,
    /// Messages from one node to the others are lost, or those from the others to it.
    PartitionOneWay,
    /// A gateway and a node are cut off from each other.
    PartitionGateway,
    /// Two nodes are cut off from each other; both reach the third.
    PartitionBridge,
    /// All connections are slow and have little bandwidth.
    SlowLinks,
    /// Connections are reset or half closed, again and again.
    LossyLinks,
    /// A node's clock jumps ahead.
    ClockAhead,
    /// A node's clock jumps back.
    ClockBehind,
    /// Clocks run at wrong rates.
    ClockDrift,
    /// Every sync of a node is slow.
    SlowSync,
    /// Every sync of a node fails.
    FailingSync,
    /// A node's disk is full.
    DiskFull,
    /// A node loses power, several times.
    PowerCut,
    /// All nodes lose power at once.
    PowerCutAll,
    /// One bit of a node's files changes.
    BitFlip,
    /// A file of a node is truncated.
    Truncation,
    /// A node's disk is replaced by an old copy.
    StaleCopy,
    /// A node's database is deleted; its identity file stays.
    LostDatabase,
    /// A node comes back with an empty disk: every group changes its members.
    ReplaceNode,
    /// A node runs out of file descriptors.
    NoFiles,
    /// A node runs out of memory.
    NoMemory,
    /// Nothing reaches a node or leaves it, and no connection is refused.
    SilentNode,
    /// All nodes of a zone are silent, until other nodes have their replicas.
    SilentZone,
    /// Most nodes of some shards are dead, until the other shards have new replicas.
    LostMajority,
    /// No sync of a node returns.
    HungDisk,
    /// A node's disk has less room than its reserve.
    DiskNearlyFull,
    /// A node starts with its disk of an earlier founding.
    ForeignDisk,
    /// A copy of a running node starts at another address.
    Clone,
    /// A node advertises an address at which nothing listens.
    WrongAddress,
    /// A node starts without its volume and then with it, while another one is dead.
    MissingVolume,
    /// Most nodes of some shards are lost, and an operator repairs these shards.
    Repair,
    /// A lasting fault of [`Profile::Zones`].
    Lasting(Lasting),
}

/// Where the cluster runs, which decides the kinds of its faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Profile {
    /// Short faults of processes, disks, clocks and connections, under a heavy load
    #[default]
    Loopback,
    /// Lasting faults of lines and disks, on hosts in three zones, under a light load; needs root
    Zones,
}

impl Profile {
    /// Its kinds.
    #[must_use]
    pub const fn kinds(self) -> &'static [Kind] {
        match self {
            Self::Loopback => &Kind::ALL,
            Self::Zones => &Kind::IN_ZONES,
        }
    }
}

/// What a kind needs from the machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Needs {
    /// Only signals and files.
    Nothing,
    /// A C compiler and preloading, for clocks and syncs, and to tell connections apart.
    Shim,
    /// Root, loop devices and ext4, for power cuts and full disks.
    Volumes,
    /// Root, a C compiler, `nsenter` and TUN devices, for hosts in network namespaces.
    Hosts,
}

/// What a kind affects. Kinds with the same target are not combined, as their effects cannot be told apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Target {
    /// One node's process.
    Node,
    /// One node's disk, whose contents are lost.
    Disk,
    /// The processes of all nodes.
    Fleet,
    /// A gateway's process.
    Gateway,
    /// Connections between processes.
    Links,
    /// Clocks.
    Clocks,
    /// The speed of a disk.
    Pace,
    /// The whole cluster, which has to respond in a way that other faults would prevent.
    Cluster,
    /// The lines or disks of hosts in zones. The step itself adds the stop of a node.
    Zones,
}

impl Kind {
    /// All kinds of [`Profile::Loopback`].
    pub const ALL: [Self; 40] = [
        Self::KillNode,
        Self::KillGateway,
        Self::KillAll,
        Self::PauseNode,
        Self::StutterNode,
        Self::RestartNode,
        Self::RollingRestart,
        Self::PartitionMinority,
        Self::PartitionFollower,
        Self::PartitionMajority,
        Self::PartitionOneWay,
        Self::PartitionGateway,
        Self::PartitionBridge,
        Self::SlowLinks,
        Self::LossyLinks,
        Self::ClockAhead,
        Self::ClockBehind,
        Self::ClockDrift,
        Self::SlowSync,
        Self::FailingSync,
        Self::DiskFull,
        Self::PowerCut,
        Self::PowerCutAll,
        Self::BitFlip,
        Self::Truncation,
        Self::StaleCopy,
        Self::LostDatabase,
        Self::ReplaceNode,
        Self::NoFiles,
        Self::NoMemory,
        Self::SilentNode,
        Self::SilentZone,
        Self::LostMajority,
        Self::HungDisk,
        Self::DiskNearlyFull,
        Self::ForeignDisk,
        Self::Clone,
        Self::WrongAddress,
        Self::MissingVolume,
        Self::Repair,
    ];

    /// All kinds of [`Profile::Zones`].
    pub const IN_ZONES: [Self; 11] = [
        Self::KillNode,
        Self::Lasting(Lasting::FarZone),
        Self::Lasting(Lasting::NarrowLine),
        Self::Lasting(Lasting::LossyLine),
        Self::Lasting(Lasting::MtuNode),
        Self::Lasting(Lasting::MtuGateway),
        Self::Lasting(Lasting::CutLink),
        Self::Lasting(Lasting::CutZone),
        Self::Lasting(Lasting::CutOneWay),
        Self::Lasting(Lasting::SlowDisk),
        Self::Lasting(Lasting::SlowDisks),
    ];

    /// The name on the command line and in reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::KillNode => "kill-node",
            Self::KillGateway => "kill-gateway",
            Self::KillAll => "kill-all",
            Self::PauseNode => "pause-node",
            Self::StutterNode => "stutter-node",
            Self::RestartNode => "restart-node",
            Self::RollingRestart => "rolling-restart",
            Self::PartitionMinority => "partition-minority",
            Self::PartitionFollower => "partition-follower",
            Self::PartitionMajority => "partition-majority",
            Self::PartitionOneWay => "partition-one-way",
            Self::PartitionGateway => "partition-gateway",
            Self::PartitionBridge => "partition-bridge",
            Self::SlowLinks => "slow-links",
            Self::LossyLinks => "lossy-links",
            Self::ClockAhead => "clock-ahead",
            Self::ClockBehind => "clock-behind",
            Self::ClockDrift => "clock-drift",
            Self::SlowSync => "slow-sync",
            Self::FailingSync => "failing-sync",
            Self::DiskFull => "disk-full",
            Self::PowerCut => "power-cut",
            Self::PowerCutAll => "power-cut-all",
            Self::BitFlip => "bit-flip",
            Self::Truncation => "truncation",
            Self::StaleCopy => "stale-copy",
            Self::LostDatabase => "lost-database",
            Self::ReplaceNode => "replace-node",
            Self::NoFiles => "no-files",
            Self::NoMemory => "no-memory",
            Self::SilentNode => "silent-node",
            Self::SilentZone => "silent-zone",
            Self::LostMajority => "lost-majority",
            Self::HungDisk => "hung-disk",
            Self::DiskNearlyFull => "disk-nearly-full",
            Self::ForeignDisk => "foreign-disk",
            Self::Clone => "clone",
            Self::WrongAddress => "wrong-address",
            Self::MissingVolume => "missing-volume",
            Self::Repair => "repair",
            Self::Lasting(kind) => kind.name(),
        }
    }

    /// A one-line description.
    #[must_use]
    pub const fn description(self) -> &'static str {
        match self {
            Self::KillNode => "SIGKILL to the node that leads the most shards",
            Self::KillGateway => "SIGKILL to a gateway",
            Self::KillAll => "SIGKILL to every node",
            Self::PauseNode => "SIGSTOP to the node that leads the most shards",
            Self::StutterNode => "SIGSTOP and SIGCONT to a node, in turn",
            Self::RestartNode => "SIGTERM to a node, which is started again",
            Self::RollingRestart => "SIGTERM to every node, one after the other",
            Self::PartitionMinority => {
                "the node that leads the most shards is cut off from the others; gateways reach all"
            }
            Self::PartitionFollower => {
                "a node that leads fewer shards is cut off from the others; gateways reach all"
            }
            Self::PartitionMajority => "all nodes are cut off from each other; gateways reach all",
            Self::PartitionOneWay => {
                "messages from one node to the others are lost, or those to it; gateways reach all"
            }
            Self::PartitionGateway => "a gateway and a node are cut off from each other",
            Self::PartitionBridge => "two nodes are cut off from each other; both reach the third",
            Self::SlowLinks => "all connections are slow and have little bandwidth",
            Self::LossyLinks => "connections are reset or half closed, again and again",
            Self::ClockAhead => "a node's clock jumps ahead, by up to two years",
            Self::ClockBehind => "a node's clock jumps back, by up to two years",
            Self::ClockDrift => "clocks run up to a tenth faster and slower, monotonic ones too",
            Self::SlowSync => "every sync of a node takes up to a quarter of a second more",
            Self::FailingSync => "every sync of a node fails with EIO",
            Self::DiskFull => "a node's disk has no room left",
            Self::PowerCut => "a node loses power three times, and with it all unsynced data",
            Self::PowerCutAll => "all nodes lose power at once",
            Self::BitFlip => "one bit of a node's files changes",
            Self::Truncation => "a file of a node is truncated",
            Self::StaleCopy => "a node's disk is replaced by an old copy",
            Self::LostDatabase => "a node's database is deleted; its identity file stays",
            Self::ReplaceNode => {
                "a node comes back with an empty disk: every group changes members"
            }
            Self::NoFiles => "a node runs out of file descriptors",
            Self::NoMemory => "a node runs out of memory",
            Self::SilentNode => "nothing reaches a node or leaves it, and no connection is refused",
            Self::SilentZone => {
                "all nodes of a zone are silent, until other nodes have their replicas"
            }
            Self::LostMajority => {
                "most nodes of some shards are dead, until the other shards have new replicas"
            }
            Self::HungDisk => "no sync of a node returns",
            Self::DiskNearlyFull => "a node's disk has less room than its reserve",
            Self::ForeignDisk => "a node starts with its disk of an earlier founding",
            Self::Clone => "a copy of a running node starts at another address",
            Self::WrongAddress => "a node advertises an address at which nothing listens",
            Self::MissingVolume => {
                "a node starts without its volume and then with it, while another one is dead"
            }
            Self::Repair => {
                "most nodes of some shards are lost, and an operator repairs these shards"
            }
            Self::Lasting(kind) => kind.description(),
        }
    }

    /// What it needs from the machine.
    #[must_use]
    pub const fn needs(self) -> Needs {
        match self {
            Self::ClockAhead
            | Self::ClockBehind
            | Self::ClockDrift
            | Self::SlowSync
            | Self::FailingSync
            | Self::HungDisk
            | Self::SilentNode
            | Self::SilentZone => Needs::Shim,
            _ if matches!(self.target(), Target::Links) => Needs::Shim,
            Self::DiskFull | Self::DiskNearlyFull | Self::PowerCut | Self::PowerCutAll => {
                Needs::Volumes
            }
            Self::Lasting(_) => Needs::Hosts,
            _ => Needs::Nothing,
        }
    }

    const fn target(self) -> Target {
        match self {
            Self::KillNode
            | Self::PauseNode
            | Self::StutterNode
            | Self::RestartNode
            | Self::FailingSync
            | Self::DiskFull
            | Self::PowerCut
            | Self::NoFiles
            | Self::NoMemory => Target::Node,
            Self::BitFlip
            | Self::Truncation
            | Self::StaleCopy
            | Self::LostDatabase
            | Self::ReplaceNode => Target::Disk,
            Self::KillAll | Self::RollingRestart | Self::PowerCutAll => Target::Fleet,
            Self::KillGateway => Target::Gateway,
            Self::PartitionMinority
            | Self::PartitionFollower
            | Self::PartitionMajority
            | Self::PartitionOneWay
            | Self::PartitionGateway
            | Self::PartitionBridge
            | Self::SlowLinks
            | Self::LossyLinks => Target::Links,
            Self::ClockAhead | Self::ClockBehind | Self::ClockDrift => Target::Clocks,
            Self::SlowSync => Target::Pace,
            Self::SilentNode
            | Self::SilentZone
            | Self::LostMajority
            | Self::HungDisk
            | Self::DiskNearlyFull
            | Self::ForeignDisk
            | Self::Clone
            | Self::WrongAddress
            | Self::MissingVolume
            | Self::Repair => Target::Cluster,
            Self::Lasting(_) => Target::Zones,
        }
    }

    /// Whether one step can have both kinds. Two nodes may be down at once. A kind that affects all nodes cannot be
    /// combined with one that needs a running node. One of three disks may be lost while other nodes are down, as
    /// their disks still hold what was synced. Damage must be found by a running node, with the others reachable.
    #[must_use]
    pub fn mixes_with(self, other: Self) -> bool {
        use Target::{Clocks, Cluster, Disk, Fleet, Gateway, Links, Node, Pace, Zones};
        match (self.target(), other.target()) {
            (Cluster | Zones, _) | (_, Cluster | Zones) => false,
            (Node, Node) => self != other,
            (Node, Fleet) | (Fleet, Node | Fleet) | (Disk, Disk) => false,
            (Node | Fleet, Disk) => other == Self::ReplaceNode,
            (Disk, Node | Fleet) => self == Self::ReplaceNode,
            // Only the other nodes can tell that a disk is older than it was.
            (Disk, Links) | (Links, Disk) => {
                !self.is_noticed_by_others() && !other.is_noticed_by_others()
            }
            (Links, Links) | (Clocks, Clocks) | (Pace, Pace) | (Gateway, Gateway) => false,
            _ => true,
        }
    }

    const fn is_noticed_by_others(self) -> bool {
        matches!(
            self,
            Self::StaleCopy | Self::LostDatabase | Self::Truncation
        )
    }

    /// Whether it kills a leader at once, the case for which a recovery time is guaranteed.
    #[must_use]
    pub const fn leader_dies(self) -> bool {
        matches!(self, Self::KillNode | Self::PowerCut)
    }

    /// How much longer than other kinds it lasts at least: until the cluster has given up on the node, which takes ten
    /// seconds.
    #[must_use]
    pub const fn extra_hold(self) -> Duration {
        match self {
            Self::SilentNode
            | Self::SilentZone
            | Self::LostMajority
            | Self::HungDisk
            | Self::MissingVolume => Duration::from_secs(10),
            _ => Duration::ZERO,
        }
    }

    /// Whether the stock may stand still for as long as it lasts. A leader delivers sales directly to the leader of the site's
    /// shard, and two leaders that are cut off from each other both keep their majorities.
    #[must_use]
    pub const fn delays_stock(self) -> bool {
        matches!(self, Self::PartitionBridge)
    }

    /// Whether it lasts until the cluster has replaced the replicas of its nodes.
    #[must_use]
    pub const fn awaits_repair(self) -> bool {
        matches!(self, Self::SilentZone | Self::LostMajority)
    }

    /// Whether operators must change nothing else meanwhile. A repair may lose a change that is under way.
    #[must_use]
    pub const fn excludes_changes(self) -> bool {
        matches!(self, Self::Repair)
    }

    /// How often it is chosen, compared with other kinds. Power cuts are what the durability guarantee is about;
    /// membership changes must work during any other fault.
    #[must_use]
    pub const fn weight(self) -> usize {
        match self {
            Self::PowerCut => 3,
            Self::KillNode | Self::PowerCutAll | Self::ReplaceNode => 2,
            _ => 1,
        }
    }

    /// The percentage of steps beginning with this kind that have a second kind as well.
    #[must_use]
    pub const fn mixed_of_100(self) -> u32 {
        match self {
            Self::ReplaceNode => 85,
            _ => 40,
        }
    }

    /// The order in which the kinds of a step are healed, smallest first. A process that must stop by itself needs
    /// the others to be reachable, so links come first, unless all nodes or gateways are down: then links are healed
    /// after the processes have started. Clocks and disk speeds are healed last, so that processes start with these
    /// faults.
    #[must_use]
    pub(crate) fn heals_at(self, step: &[Self]) -> u8 {
        let leaves_no_process =
            |kind: &Self| matches!(kind.target(), Target::Fleet | Target::Gateway);
        match self.target() {
            Target::Links if step.iter().any(leaves_no_process) => HEALS_LAST,
            Target::Links | Target::Zones => 0,
            Target::Node | Target::Disk | Target::Fleet | Target::Gateway | Target::Cluster => 1,
            Target::Clocks | Target::Pace => HEALS_LAST,
        }
    }
}

/// See [`Kind::heals_at`].
pub(crate) const HEALS_LAST: u8 = 2;

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Kind {
    type Err = anyhow::Error;

    fn from_str(name: &str) -> anyhow::Result<Self> {
        let named = Self::ALL
            .into_iter()
            .chain(Self::IN_ZONES)
            .find(|kind| kind.name() == name);
        named.with_context(|| format!("{name:?} is not a kind of fault; --list names them"))
    }
}

/// Reads `a,b,c`.
///
/// # Errors
/// A name is no kind, or there is none.
pub fn parse_list(list: &str) -> anyhow::Result<Vec<Kind>> {
    let kinds: Vec<Kind> = list.split(',').map(str::parse).collect::<Result<_, _>>()?;
    if kinds.is_empty() {
        bail!("the list of kinds is empty");
    }
    Ok(kinds)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_kind_is_listed_once_and_found_by_its_name() {
        let names: BTreeSet<&str> = Kind::ALL.iter().map(|kind| kind.name()).collect();
        assert_eq!(names.len(), Kind::ALL.len());
        for kind in Kind::ALL.into_iter().chain(Kind::IN_ZONES) {
            assert_eq!(kind.name().parse::<Kind>().unwrap(), kind);
        }
        assert!(parse_list("kill-node,earthquake").is_err());
    }

    #[test]
    fn mixing_is_mutual_and_leaves_only_faults_of_the_whole_cluster_alone() {
        for a in Kind::ALL {
            assert!(!a.mixes_with(a), "{a} with itself");
            for b in Kind::ALL {
                assert_eq!(a.mixes_with(b), b.mixes_with(a), "{a} and {b}");
            }
            let partners = Kind::ALL.iter().filter(|b| a.mixes_with(**b)).count();
            assert!(
                partners >= 5 || a.target() == Target::Cluster,
                "{a} mixes with {partners} kinds only"
            );
        }
        assert!(!Kind::KillAll.mixes_with(Kind::PauseNode));
        assert!(!Kind::KillAll.mixes_with(Kind::PowerCutAll));
    }

    #[test]
    fn one_disk_is_lost_at_a_time() {
        let lost: Vec<Kind> = Kind::ALL
            .into_iter()
            .filter(|kind| kind.target() == Target::Disk)
            .collect();
        assert_eq!(lost.len(), 5);
        for a in &lost {
            assert!(lost.iter().all(|b| !a.mixes_with(*b)), "{a}");
        }
        assert!(!Kind::BitFlip.mixes_with(Kind::KillNode));
        assert!(!Kind::LostDatabase.mixes_with(Kind::PowerCutAll));
    }

    #[test]
    fn a_node_can_be_replaced_during_any_fault_of_other_nodes() {
        for kind in Kind::ALL {
            if matches!(kind.target(), Target::Node | Target::Fleet) {
                assert!(Kind::ReplaceNode.mixes_with(kind), "{kind}");
                // Healed in the order of injection: a process that both have stopped is started once.
                let step = [Kind::ReplaceNode, kind];
                assert_eq!(kind.heals_at(&step), Kind::ReplaceNode.heals_at(&step));
            }
        }
    }
}
