//! Identifiers that are numbers.

use derive_more::{Constructor, Display};
use minicbor::{Decode, Encode};
use thiserror::Error;

macro_rules! number_id {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, Constructor, Display)]
        #[cbor(transparent)]
        pub struct $name(#[n(0)] pub $inner);

        impl $name {
            /// The number.
            #[must_use]
            pub const fn get(self) -> $inner {
                self.0
            }
        }
    };
}

number_id! {
    /// A node. Its operator chooses the number. It stays the same when the disk is replaced.
    NodeId(u64)
}
number_id! {
    /// A shard, which is one Raft group. 0 is the system shard; data shards have numbers from 1.
    ShardId(u32)
}
number_id! {
    /// A replica of a shard. An id is never reused within its shard, not even after a disk was lost: a replica that has
    /// forgotten its votes could otherwise help to elect a second leader.
    ReplicaId(u64)
}
number_id! {
    /// The version of a shard's range. 0: the shard has no range yet. In a command, 0 matches any epoch.
    Epoch(u64)
}
number_id! {
    /// Version of the log's format, and of the rules by which its entries are applied. It can rise when every node supports a
    /// later one, and never falls.
    ClusterVersion(u32)
}
number_id! {
    /// Tells apart clusters that were founded with the same configuration. Random, and never 0.
    FoundingId(u64)
}
number_id! {
    /// Counts the peppers of a cluster from 1.
    PepperEpoch(u16)
}
number_id! {
    /// A position on the 64-bit hash ring.
    RingPosition(u64)
}

impl ShardId {
    /// The system shard. It stores the cluster view and has no range.
    pub const SYSTEM: Self = Self(0);

    /// Whether this is the system shard.
    #[must_use]
    pub const fn is_system(self) -> bool {
        self.0 == Self::SYSTEM.0
    }
}

impl ClusterVersion {
    /// The version of the first release.
    pub const FIRST: Self = Self(1);

    /// Adds the founding id, absent disks, unresponsive nodes, deferred writes and the time zone rules of programs. Old rules
    /// and old revoked devices can be dropped.
    pub const SECOND: Self = Self(2);

    /// Adds the default program, counts of denied checks, voids that arrive before their sale, and relative changes of held units.
    pub const THIRD: Self = Self(3);

    /// Adds the erasure of personal data and the repair of shards.
    pub const FOURTH: Self = Self(4);

    /// Adds extended programs: lists of limits, decimals, the register, cards, baskets and settlements.
    pub const FIFTH: Self = Self(5);

    /// Fixes the day of each sale, and counts all sales in one form. Slips are judged by what held when they were sold, sites
    /// recognise sales by their ids, and a record that contradicts itself is set aside.
    pub const SIXTH: Self = Self(6);

    /// Keeps the books of each program, with unsettled sales and corrections. A corrected clock takes no ration away, and operators
    /// can have daily budgets.
    pub const SEVENTH: Self = Self(7);

    /// Keeps a placement goal: three or five replicas, spread over the zones, and the zones that lead.
    pub const EIGHTH: Self = Self(8);

    /// Remembers whether a file has listed a holder, that a ration has ended, and how the last file of a register was read.
    pub const NINTH: Self = Self(9);
}

impl PepperEpoch {
    /// That of a new cluster.
    pub const FIRST: Self = Self(1);
}

impl Default for ClusterVersion {
    fn default() -> Self {
        Self::FIRST
    }
}

impl Epoch {
    /// The epoch of both parts after a split.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// Whether the range is the result of a split, or may be after a repair. The first shards of a cluster start at epoch 1.
    #[must_use]
    pub const fn follows_split(self) -> bool {
        self.0 > 1
    }
}

impl Default for Epoch {
    /// 0: the shard has no range yet.
    fn default() -> Self {
        Self(0)
    }
}

/// A type of site, 1 to 99: 1 pharmacy, 2 post office, 3 mart. Written with two digits, such as "01".
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Display)]
#[cbor(transparent)]
#[display("{_0:02}")]
pub struct SiteType(#[n(0)] u8);

impl SiteType {
    /// Pharmacies.
    pub const PHARMACY: Self = Self(1);
    /// Post offices.
    pub const POST_OFFICE: Self = Self(2);
    /// Marts.
    pub const MART: Self = Self(3);

    /// Parses two digits.
    ///
    /// # Errors
    /// The text is not two ASCII digits, or is "00".
    pub fn parse(text: &str) -> Result<Self, SiteTypeError> {
        match text.as_bytes() {
            [tens @ b'0'..=b'9', ones @ b'0'..=b'9'] => {
                Self::try_from(u32::from((tens - b'0') * 10 + (ones - b'0')))
            }
            _ => Err(SiteTypeError::NotTwoDigits),
        }
    }

    /// The number, 1 to 99.
    #[must_use]
    pub const fn get(self) -> u8 {
        self.0
    }
}

impl TryFrom<u32> for SiteType {
    type Error = SiteTypeError;

    fn try_from(number: u32) -> Result<Self, SiteTypeError> {
        match u8::try_from(number) {
            Ok(number @ 1..=99) => Ok(Self(number)),
            _ => Err(SiteTypeError::OutOfRange),
        }
    }
}

impl<'b, C> Decode<'b, C> for SiteType {
    fn decode(d: &mut minicbor::Decoder<'b>, _: &mut C) -> Result<Self, minicbor::decode::Error> {
        Self::try_from(d.u32()?).map_err(minicbor::decode::Error::message)
    }
}

/// Why a text or number is not a [`SiteType`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum SiteTypeError {
    /// The text is not two ASCII digits.
    #[error(
        "a site type has two digits, such as \"01\" for a pharmacy, \"02\" for a post office or \"03\" for a mart"
    )]
    NotTwoDigits,
    /// The number is not between 1 and 99.
    #[error("a site type is a number from 1 to 99")]
    OutOfRange,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_site_type_has_two_digits() {
        assert_eq!(SiteType::parse("01"), Ok(SiteType::PHARMACY));
        assert_eq!(SiteType::parse("99").unwrap().to_string(), "99");
        assert_eq!(SiteType::MART.to_string(), "03");
        assert_eq!(SiteType::parse("00"), Err(SiteTypeError::OutOfRange));
        for text in ["", "1", "001", "a1", "+1", "１"] {
            assert_eq!(SiteType::parse(text), Err(SiteTypeError::NotTwoDigits));
        }
        assert_eq!(SiteType::try_from(100), Err(SiteTypeError::OutOfRange));
        assert_eq!(SiteType::try_from(257), Err(SiteTypeError::OutOfRange));
    }

    #[test]
    fn identifiers_print_as_their_number() {
        assert_eq!(NodeId(7).to_string(), "7");
        assert!(ShardId(0).is_system() && !ShardId(1).is_system());
    }
}
