//! The feed: sales, settlements and voids in the order in which each shard has recorded them, for other systems.

use std::{collections::BTreeMap, fmt};

use data_encoding::BASE64URL_NOPAD;
use derive_more::Display;
use minicbor::{Decode, Encode};
use sha2::{Digest as _, Sha256};
use uuid::{Builder, Uuid};

use crate::{
    encoding::{self, added},
    ids::{FoundingId, ShardId},
    stock::OutboxRow,
};

/// What the register says about a holder for the feed: a UUID that means something only to its author. No other form is
/// accepted, so that no ID, name or telephone number is stored by mistake.
#[derive(Clone, Copy, PartialEq, Eq, Encode, Decode, Display, derive_more::Debug)]
#[cbor(transparent)]
#[display("{}", Uuid::from_bytes(*_0))]
// Only the first bytes, so that logs do not identify a holder.
#[debug("{:02x}{:02x}…", _0[0], _0[1])]
pub struct FeedReference(#[cbor(n(0), with = "minicbor::bytes")] [u8; 16]);

/// Whether a shard writes its feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FeedSwitch {
    /// False: it was turned off again.
    #[n(0)]
    pub is_on: bool,
    /// Unix milliseconds.
    #[n(1)]
    pub since_ms: i64,
}

/// What a feed reports.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum FeedEntry {
    /// A sale, a settlement, a void or, from cluster version 7 on, a change of a sale's flags.
    #[n(0)]
    Sale {
        /// One for each line of the sale, as its site gets them.
        #[n(0)]
        lines: Vec<OutboxRow>,
        /// What the holder's row said when the sale was made; before cluster version 7, when this was recorded.
        #[n(1)]
        reference: Option<FeedReference>,
    },
    /// The feed was turned on again.
    #[n(1)]
    Resumed {
        /// When it was turned off, Unix milliseconds.
        #[n(0)]
        off_since_ms: i64,
    },
}

/// An entry, and where it was first written. A restore gives it another position, but the same origin.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FeedEvent {
    /// The shard that recorded it.
    #[n(0)]
    pub shard: ShardId,
    /// Its position in the feed of that shard.
    #[n(1)]
    pub number: u64,
    /// Unix milliseconds.
    #[n(2)]
    pub at_ms: i64,
    /// What has happened.
    #[n(3)]
    pub entry: FeedEntry,
}

/// The next events of one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct FeedPage {
    /// In the order in which the shard has recorded them.
    #[n(0)]
    pub events: Vec<FeedEvent>,
    /// The position after which the next page begins.
    #[n(1)]
    pub through: u64,
    /// Whether more events follow.
    #[n(2)]
    pub has_more: bool,
    /// Set if events after the position of the query are erased: the time of the latest one, Unix milliseconds.
    #[n(3)]
    pub erased_through_ms: Option<i64>,
    /// `None`: the feed was never on.
    #[n(4)]
    pub switch: Option<FeedSwitch>,
    /// The time of the shard, Unix milliseconds. From cluster version 7 on.
    #[n(5)]
    pub now_ms: Option<i64>,
    /// Set if the events and positions are those of a shard that was merged into the one that answers.
    #[n(6)]
    pub predecessor: Option<ShardId>,
    /// All merged shards whose feeds it still has.
    #[cbor(n(7), with = "added", has_nil)]
    pub predecessors: Vec<ShardId>,
}

/// How far a reader has come. A shard that it does not name is read from its beginning, and a merged one to its end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct FeedCursor {
    /// Of the cluster whose positions these are.
    #[n(0)]
    pub founding: Option<FoundingId>,
    /// The number of repairs that the reader was told of.
    #[n(1)]
    pub repairs: u64,
    /// The last position that was read of each shard. The system shard has no feed, and its entry is [`Self::complete_ms`]:
    /// gateways of earlier releases pass that on, and would refuse a new field.
    #[n(2)]
    pub positions: BTreeMap<ShardId, u64>,
}

impl FeedReference {
    /// Reads a UUID with its hyphens. Without them, a long number could pass for one.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let uuid: uuid::fmt::Hyphenated = text.parse().ok()?;
        Some(Self(uuid.into_uuid().into_bytes()))
    }
}

impl FeedEvent {
    /// The same each time that it is read. Its time sets it apart from an event with the same origin in a restored cluster.
    #[must_use]
    pub fn id(&self) -> String {
        event_id(&(self.shard, self.number, self.at_ms))
    }
}

/// A UUID for the event that these values identify.
#[must_use]
pub fn event_id(values: &impl Encode<()>) -> String {
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&Sha256::digest(encoding::encode(values))[..16]);
    Builder::from_custom_bytes(bytes).into_uuid().to_string()
}

impl FeedCursor {
    /// The reader has every event from before this instant, or was told of a gap. Unlike positions, it stays valid after a
    /// restore. Unix milliseconds.
    #[must_use]
    pub fn complete_ms(&self) -> Option<i64> {
        self.positions
            .get(&ShardId::SYSTEM)
            .map(|it| it.cast_signed())
    }

    /// Sets [`Self::complete_ms`]. It is rounded down to a day, so that the cursor of an idle feed rarely changes.
    pub fn set_complete(&mut self, at_ms: i64) {
        let rounded_ms = at_ms - at_ms % crate::limits::DAY_MS;
        self.positions
            .insert(ShardId::SYSTEM, rounded_ms.cast_unsigned());
    }

    /// If events before the next page of a shard were erased unread, the time of the latest one. Unix milliseconds.
    #[must_use]
    pub fn gap_before(&self, shard: ShardId, page: &FeedPage) -> Option<i64> {
        // Without a position, the reader may have read them in the cluster from which this one was restored.
        let has_position = self.positions.contains_key(&shard);
        page.erased_through_ms
            .filter(|erased_ms| has_position || Some(*erased_ms) >= self.complete_ms())
    }

    /// Reads what [`Display`](fmt::Display) has written. `None`: it is damaged, or no cursor.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok()?;
        let (value, checksum) = bytes.split_last_chunk()?;
        let is_whole = *checksum == checksum_of(value);
        is_whole.then(|| encoding::decode("cursor", value).ok())?
    }
}

impl fmt::Display for FeedCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut bytes = encoding::encode(self);
        bytes.extend(checksum_of(&bytes));
        f.write_str(&BASE64URL_NOPAD.encode(&bytes))
    }
}

/// A cursor with one wrong character could skip events unnoticed.
fn checksum_of(bytes: &[u8]) -> [u8; 4] {
    let [a, b, c, d, ..]: [u8; 32] = Sha256::digest(bytes).into();
    [a, b, c, d]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_with_any_wrong_character_is_refused() {
        let cursor = FeedCursor {
            founding: None,
            repairs: 1,
            positions: [(ShardId(1), 70), (ShardId(2), 1_000_000_007)].into(),
        };
        let text = cursor.to_string();
        assert_eq!(FeedCursor::parse(&text), Some(cursor));
        for at in 0..text.len() {
            let other = if &text[at..=at] == "A" { "B" } else { "A" };
            let wrong = [&text[..at], other, &text[at + 1..]].concat();
            assert_eq!(FeedCursor::parse(&wrong), None, "{wrong}");
            assert_eq!(FeedCursor::parse(&text[..at]), None);
        }
    }

    #[test]
    fn a_reference_is_only_a_uuid_with_hyphens() {
        let text = "6f1c2a4e-93d7-4b58-8a10-5e2f7c9d3b61";
        let read = FeedReference::parse(&text.to_uppercase());
        assert_eq!(read.map(|it| it.to_string()).as_deref(), Some(text));
        for wrong in ["", "+94 11 000 0000", &text.replace('-', ""), &text[1..]] {
            assert_eq!(FeedReference::parse(wrong), None, "{wrong}");
        }
    }
}
