//! The kinds of faults: their names, what they do, what they need from the machine, and which can be combined.

use std::{fmt, str::FromStr, time::Duration};

use anyhow::Context as _;
use clap::{ValueEnum, builder::PossibleValue};
use serde::{Deserialize, Serialize};

/// One kind of fault. `--list` prints the comments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// SIGKILL to the node that leads the most shards
    KillNode,
    /// SIGKILL to a gateway
    KillGateway,
    /// SIGKILL to every node
    KillAll,
    /// SIGSTOP to the node that leads the most shards
    PauseNode,
    /// SIGSTOP and SIGCONT to a node, in turn
    StutterNode,
    /// SIGTERM to a node, which is started again
    RestartNode,
    /// SIGTERM to every node, one after the other
    RollingRestart,
    /// The node that leads the most shards is cut off from the others; gateways reach all
    PartitionMinority,
    /// A node that leads fewer shards is cut off from the others; gateways reach all
    PartitionFollower,
    /// All nodes are cut off from each other; gateways reach all
    PartitionMajority,
    /// Messages from one node to the others are lost, or those to it; gateways reach all
    PartitionOneWay,
    /// A gateway and a node are cut off from each other
    PartitionGateway,
    /// Two nodes are cut off from each other; both reach the third
    PartitionBridge,
    /// All connections are slow and have little bandwidth
    SlowLinks,
    /// Connections are reset or half closed, again and again
    LossyLinks,
    /// A node's clock jumps ahead, by up to two years
    ClockAhead,
    /// A node's clock jumps back, by up to two years
    ClockBehind,
    /// Clocks run up to a tenth faster and slower, monotonic ones too
    ClockDrift,
    /// Every sync of a node takes up to a quarter of a second more
    SlowSync,
    /// Every sync of a node fails with EIO
    FailingSync,
    /// A node's disk has no room left
    DiskFull,
    /// A node loses power three times, and with it all unsynced data
    PowerCut,
    /// All nodes lose power at once
    PowerCutAll,
    /// One bit of a node's files changes
    BitFlip,
    /// A file of a node is truncated
    Truncation,
    /// A node's disk is replaced by an old copy
    StaleCopy,
    /// A node's database is deleted; its identity file stays
    LostDatabase,
    /// A node comes back with an empty disk: every group changes members
    ReplaceNode,
    /// A node runs out of file descriptors
    NoFiles,
    /// A node runs out of memory
    NoMemory,
    /// Nothing reaches a node or leaves it, and no connection is refused
    SilentNode,
    /// All nodes of a zone are silent, until other nodes have their replicas
    SilentZone,
    /// Most nodes of some shards are dead, until the other shards have new replicas
    LostMajority,
    /// No sync of a node returns
    HungDisk,
    /// A node's disk has less room than its reserve
    DiskNearlyFull,
    /// A node starts with its disk of an earlier founding
    ForeignDisk,
    /// A copy of a running node starts at another address
    Clone,
    /// A node advertises an address at which nothing listens
    WrongAddress,
    /// A node starts without its volume and then with it, while another one is dead
    MissingVolume,
    /// Most nodes of some shards are lost, and an operator repairs these shards
    Repair,
    /// A lasting fault of [`Profile::Zones`].
    #[value(skip)]
    #[serde(untagged)]
    Lasting(Lasting),
}

/// A fault of the lines or disks that lasts while the cluster has to sell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Lasting {
    /// Round trips to one zone take up to 600 ms
    FarZone,
    /// The line of one zone carries 2 to 4 Mbit/s, and its node has missed an import
    NarrowLine,
    /// The line of one zone loses 1 to 5 % of its packets, and its node has missed an import
    LossyLine,
    /// The line of a node drops large packets, during an import
    MtuNode,
    /// The line of a gateway drops large packets, during an import
    MtuGateway,
    /// No packet passes between two nodes
    CutLink,
    /// A zone is cut off with its gateway, and an operator follows the advice of the status
    CutZone,
    /// All packets from one zone to another are lost
    CutOneWay,
    /// Every sync of one node takes up to 2.8 s
    SlowDisk,
    /// Every sync of every node takes up to 2.8 s
    SlowDisks,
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
    pub fn kinds(self) -> Vec<Kind> {
        let lasting = Lasting::value_variants().iter().copied().map(Kind::Lasting);
        match self {
            Self::Loopback => Kind::value_variants().to_vec(),
            Self::Zones => [Kind::KillNode].into_iter().chain(lasting).collect(),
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
    /// Its name and its description, as the command line has them.
    #[must_use]
    pub fn value(self) -> PossibleValue {
        let value = match self {
            Self::Lasting(kind) => kind.to_possible_value(),
            kind => kind.to_possible_value(),
        };
        value.expect("every other kind is a value")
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
        f.pad(self.value().get_name())
    }
}

impl FromStr for Kind {
    type Err = anyhow::Error;

    fn from_str(name: &str) -> anyhow::Result<Self> {
        let mut kinds = Profile::value_variants()
            .iter()
            .flat_map(|profile| profile.kinds());
        let named = kinds.find(|kind| kind.to_string() == name);
        named.with_context(|| format!("{name:?} is not a kind of fault; --list names them"))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn every_kind_has_one_name_on_the_command_line_and_in_reports() {
        for kind in [Profile::Loopback, Profile::Zones]
            .map(Profile::kinds)
            .concat()
        {
            assert_eq!(kind.to_string().parse::<Kind>().unwrap(), kind);
            assert_eq!(serde_json::to_value(kind).unwrap(), kind.to_string());
        }
        assert!("earthquake".parse::<Kind>().is_err());
    }

    #[test]
    fn mixing_is_mutual_and_leaves_only_faults_of_the_whole_cluster_alone() {
        for a in Profile::Loopback.kinds() {
            assert!(!a.mixes_with(a), "{a} with itself");
            for b in Profile::Loopback.kinds() {
                assert_eq!(a.mixes_with(b), b.mixes_with(a), "{a} and {b}");
            }
            let partners = Profile::Loopback
                .kinds()
                .iter()
                .filter(|b| a.mixes_with(**b))
                .count();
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
        let lost: Vec<Kind> = Profile::Loopback
            .kinds()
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
        for kind in Profile::Loopback.kinds() {
            if matches!(kind.target(), Target::Node | Target::Fleet) {
                assert!(Kind::ReplaceNode.mixes_with(kind), "{kind}");
                // Healed in the order of injection: a process that both have stopped is started once.
                let step = [Kind::ReplaceNode, kind];
                assert_eq!(kind.heals_at(&step), Kind::ReplaceNode.heals_at(&step));
            }
        }
    }
}
