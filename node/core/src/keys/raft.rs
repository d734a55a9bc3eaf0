//! Keys of the log family: `group (4) ‖ kind (1) ‖ index (8)`; the index is 0 where there is none. Rows about the node
//! itself have the group 2³² − 1. Only the keys of kept sales are longer.

use quorate_proto::{
    ids::{NodeId, ShardId},
    mending::KeptSale,
};

const VOTE: u8 = 0x01;
const REPLICA: u8 = 0x02;
const PURGED: u8 = 0x03;
const COMMITTED: u8 = 0x04;
const INSTALLING: u8 = 0x05;
const DISK_COMMITS: u8 = 0x06;
const HEARD_OF_DISK: u8 = 0x07;
const KNOWN_VIEW: u8 = 0x08;
const KEPT_SALE: u8 = 0x09;
const ENTRY: u8 = 0x10;

/// Stands for a group in rows about the node itself. No group has this number.
const NODE: ShardId = ShardId(u32::MAX);

/// The vote of a replica.
#[must_use]
pub fn vote(shard: ShardId) -> Vec<u8> {
    key(shard, VOTE, 0)
}

/// The replica of this group on this node.
#[must_use]
pub fn replica(shard: ShardId) -> Vec<u8> {
    key(shard, REPLICA, 0)
}

/// The last purged log id.
#[must_use]
pub fn purged(shard: ShardId) -> Vec<u8> {
    key(shard, PURGED, 0)
}

/// The last committed log id that was saved.
#[must_use]
pub fn committed(shard: ShardId) -> Vec<u8> {
    key(shard, COMMITTED, 0)
}

/// Present while a snapshot is replacing the state.
#[must_use]
pub fn installing(shard: ShardId) -> Vec<u8> {
    key(shard, INSTALLING, 0)
}

/// Number of synced writes on this disk.
#[must_use]
pub fn disk_commits() -> Vec<u8> {
    key(NODE, DISK_COMMITS, 0)
}

/// Synced writes that another node has reported for its disk.
#[must_use]
pub fn heard_of_disk(node: NodeId) -> Vec<u8> {
    key(NODE, HEARD_OF_DISK, node.get())
}

/// The `[first, end)` range of what all other nodes have reported for their disks.
#[must_use]
pub fn heard_of_disks() -> (Vec<u8>, Vec<u8>) {
    (key(NODE, HEARD_OF_DISK, 0), key(NODE, HEARD_OF_DISK + 1, 0))
}

/// The newest cluster view that this node has seen.
#[must_use]
pub fn known_view() -> Vec<u8> {
    key(NODE, KNOWN_VIEW, 0)
}

/// A sale that this node has kept of a replica which a repair gave up. The index is one of 65,536 parts of the ring, so that the
/// sales of a shard are together. The key does not contain the holder's, because the engine's own files name some keys.
#[must_use]
pub fn kept_sale(kept: &KeptSale) -> Vec<u8> {
    let record = crc32c::crc32c(&super::citizen(&kept.citizen, &kept.program));
    [
        &key(NODE, KEPT_SALE, kept.citizen.position().get() >> 48)[..],
        &kept.sale.recorded_at_ms.to_be_bytes(),
        kept.sale.request_id.as_bytes(),
        &record.to_be_bytes(),
    ]
    .concat()
}

/// The `[first, end)` range of all kept sales.
#[must_use]
pub fn kept_sales() -> (Vec<u8>, Vec<u8>) {
    (key(NODE, KEPT_SALE, 0), key(NODE, KEPT_SALE + 1, 0))
}

/// One log entry.
#[must_use]
pub fn entry(shard: ShardId, index: u64) -> Vec<u8> {
    key(shard, ENTRY, index)
}

/// The `[first, end)` range of all rows of a group in the log family.
#[must_use]
pub fn group(shard: ShardId) -> (Vec<u8>, Vec<u8>) {
    (key(shard, 0, 0), key(shard, u8::MAX, 0))
}

/// The kind of value at a log key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogKind {
    /// [`vote`].
    Vote,
    /// [`replica`].
    Replica,
    /// [`purged`].
    Purged,
    /// [`committed`].
    Committed,
    /// [`installing`].
    Installing,
    /// [`disk_commits`].
    DiskCommits,
    /// [`heard_of_disk`], with the node.
    HeardOfDisk(NodeId),
    /// [`known_view`].
    KnownView,
    /// [`kept_sale`].
    KeptSale,
    /// [`entry`], with its index.
    Entry(u64),
}

/// The group and kind of a key; `None`: it is not a key of this layout.
#[must_use]
pub fn parse(key: &[u8]) -> Option<(ShardId, LogKind)> {
    if let [0xff, 0xff, 0xff, 0xff, KEPT_SALE, ..] = key {
        return Some((NODE, LogKind::KeptSale));
    }
    let key = <[u8; 13]>::try_from(key).ok()?;
    let [a, b, c, d, kind, index @ ..] = key;
    let index = u64::from_be_bytes(index);
    let kind = match (kind, index) {
        (VOTE, 0) => LogKind::Vote,
        (REPLICA, 0) => LogKind::Replica,
        (PURGED, 0) => LogKind::Purged,
        (COMMITTED, 0) => LogKind::Committed,
        (INSTALLING, 0) => LogKind::Installing,
        (DISK_COMMITS, 0) => LogKind::DiskCommits,
        (HEARD_OF_DISK, node) => LogKind::HeardOfDisk(NodeId::new(node)),
        (KNOWN_VIEW, 0) => LogKind::KnownView,
        (ENTRY, index) => LogKind::Entry(index),
        _ => return None,
    };
    Some((ShardId(u32::from_be_bytes([a, b, c, d])), kind))
}

fn key(shard: ShardId, kind: u8, index: u64) -> Vec<u8> {
    let mut key = Vec::with_capacity(13);
    key.extend_from_slice(&shard.get().to_be_bytes());
    key.push(kind);
    key.extend_from_slice(&index.to_be_bytes());
    key
}
