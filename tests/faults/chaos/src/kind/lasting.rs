//! The kinds of faults that need hosts in zones.

/// A fault of the lines or disks that lasts while the cluster has to sell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Lasting {
    /// Round trips to one zone take up to 600 ms.
    FarZone,
    /// The line of one zone carries 2 to 4 Mbit/s, and its node has missed an import.
    NarrowLine,
    /// The line of one zone loses 1 to 5 % of its packets, and its node has missed an import.
    LossyLine,
    /// The line of a node drops large packets, during an import.
    MtuNode,
    /// The line of a gateway drops large packets, during an import.
    MtuGateway,
    /// No packet passes between two nodes.
    CutLink,
    /// A zone is cut off with its gateway, and an operator follows the advice of the status.
    CutZone,
    /// All packets from one zone to another are lost.
    CutOneWay,
    /// Every sync of one node takes up to 2.8 s.
    SlowDisk,
    /// Every sync of every node takes up to 2.8 s.
    SlowDisks,
}

impl Lasting {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::FarZone => "far-zone",
            Self::NarrowLine => "narrow-line",
            Self::LossyLine => "lossy-line",
            Self::MtuNode => "mtu-node",
            Self::MtuGateway => "mtu-gateway",
            Self::CutLink => "cut-link",
            Self::CutZone => "cut-zone",
            Self::CutOneWay => "cut-one-way",
            Self::SlowDisk => "slow-disk",
            Self::SlowDisks => "slow-disks",
        }
    }

    pub(super) const fn description(self) -> &'static str {
        match self {
            Self::FarZone => "round trips to one zone take up to 600 ms",
            Self::NarrowLine => {
                "the line of one zone carries 2 to 4 Mbit/s, and its node has missed an import"
            }
            Self::LossyLine => {
                "the line of one zone loses 1 to 5 % of its packets, and its node has missed an import"
            }
            Self::MtuNode => "the line of a node drops large packets, during an import",
            Self::MtuGateway => "the line of a gateway drops large packets, during an import",
            Self::CutLink => "no packet passes between two nodes",
            Self::CutZone => {
                "a zone is cut off with its gateway, and an operator follows the advice of the status"
            }
            Self::CutOneWay => "all packets from one zone to another are lost",
            Self::SlowDisk => "every sync of one node takes up to 2.8 s",
            Self::SlowDisks => "every sync of every node takes up to 2.8 s",
        }
    }
}
