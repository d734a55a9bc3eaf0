//! Checks the frames of a snapshot. Pure.
//!
//! Invariants: rows are accepted only from frames with a matching checksum; keys ascend over the whole snapshot and
//! belong to the group; the last frame contains the number of rows.

use quorate_core::ledger::ShardMeta;
use quorate_core::{codec, keys};
use quorate_proto::encoding::DecodeError;
use quorate_proto::ids::{Epoch, ReplicaId, ShardId};
use quorate_proto::internal::{SnapshotFrame, SnapshotRow};

use crate::raft::codec::{AppliedPoint, log_id_from_proto, membership_from_proto, required_vote};
use crate::raft::types::{LogId, Vote};
use crate::storage::{KeyRange, Row, StorageError};

/// Why a snapshot was not installed. The replica's state is unchanged, unless storage failed.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotRefused {
    /// The connection was lost, or rows are missing.
    #[error("the snapshot ended before its last frame")]
    Incomplete,
    /// A frame does not match its checksum.
    #[error("frame {0} of the snapshot is damaged")]
    Damaged(u64),
    /// It is from another cluster.
    #[error("the snapshot is from cluster {0:?}")]
    ForeignCluster(String),
    /// This node does not have the replica.
    #[error("replica {replica} of shard {shard} is not on this node")]
    NotHere {
        /// The shard.
        shard: ShardId,
        /// The replica.
        replica: ReplicaId,
    },
    /// This node is already receiving as many snapshots as it accepts at a time.
    #[error("too many snapshots are being received; try again later")]
    Busy,
    /// It would use up the reserve of the disk.
    #[error("the snapshot does not fit on the disk")]
    NoRoom,
    /// Its header, or the record of the shard's range, cannot be decoded.
    #[error("the snapshot cannot be decoded: {0}")]
    Unreadable(#[from] DecodeError),
    /// A row is out of order or belongs to another group.
    #[error("the snapshot is invalid: {0}")]
    Row(&'static str),
    /// Storage failed. The node stops.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The replica has stopped, or does not accept the sender as its leader.
    #[error("the replica refused the snapshot: {0}")]
    Replica(String),
}

/// The header of a snapshot, from its first frame.
#[derive(Debug)]
pub(crate) struct SnapshotHead {
    pub(crate) shard: ShardId,
    /// The sending replica.
    pub(crate) from: ReplicaId,
    /// The receiving replica.
    pub(crate) replica: ReplicaId,
    pub(crate) vote: Vote,
    pub(crate) point: AppliedPoint,
}

impl SnapshotHead {
    /// Decodes the header.
    ///
    /// # Errors
    /// The header is missing or incomplete, or names another cluster.
    pub(crate) fn read(first: &SnapshotFrame, cluster_id: &str) -> Result<Self, SnapshotRefused> {
        let header = first
            .header
            .as_ref()
            .ok_or_else(|| DecodeError::invalid("snapshot header", "is missing"))?;
        if header.cluster_id != cluster_id {
            return Err(SnapshotRefused::ForeignCluster(header.cluster_id.clone()));
        }
        let membership = header
            .membership
            .as_ref()
            .ok_or_else(|| DecodeError::invalid("snapshot membership", "is missing"))?;
        Ok(Self {
            shard: ShardId::new(header.group),
            from: ReplicaId::new(header.from_replica),
            replica: ReplicaId::new(header.to_replica),
            vote: required_vote(header.vote.as_ref())?,
            point: AppliedPoint {
                log_id: header.last_log_id.as_ref().map(log_id_from_proto),
                membership: membership_from_proto(membership)?,
            },
        })
    }
}

/// The rows of a frame. Frames are counted from 0.
///
/// # Errors
/// The frame does not match its checksum.
pub(crate) fn undamaged(
    frame: SnapshotFrame,
    number: u64,
) -> Result<impl Iterator<Item = Row>, SnapshotRefused> {
    if checksum(&frame.rows) != frame.checksum {
        return Err(SnapshotRefused::Damaged(number));
    }
    let row = |row: SnapshotRow| (row.key.into(), row.value.into());
    Ok(frame.rows.into_iter().map(row))
}

/// CRC-32C over the rows of a frame, each key and value preceded by its length.
pub(crate) fn checksum(rows: &[SnapshotRow]) -> u32 {
    let mut sum = 0;
    for field in rows.iter().flat_map(|row| [&row.key, &row.value]) {
        sum = crc32c::crc32c_append(sum, &(field.len() as u64).to_be_bytes());
        sum = crc32c::crc32c_append(sum, field);
    }
    sum
}

/// Checks the rows of one snapshot in order.
#[derive(Debug)]
pub(crate) struct RowCheck {
    group: ShardId,
    /// The key ranges of the group. Only those that every group has until the row with the shard's range was read.
    owned: Vec<KeyRange>,
    /// The merged shards whose rows the group owns. Their rows come before its facts, which must then name them.
    pub(crate) predecessors: Vec<ShardId>,
    last_key: Option<Vec<u8>>,
    rows_total: u64,
    /// The epoch of the shard's range; 0 if it has none.
    pub(crate) epoch: Epoch,
    /// The entry that last split the shard.
    pub(crate) last_split: Option<LogId>,
}

/// The position of a row relative to the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Range {
    /// In the same key range, or it is the first row.
    Same,
    /// In a later key range.
    Another,
}

impl RowCheck {
    pub(crate) fn new(group: ShardId) -> Self {
        Self {
            group,
            owned: keys::ranges(group, None),
            predecessors: Vec::new(),
            last_key: None,
            rows_total: 0,
            epoch: Epoch(0),
            last_split: None,
        }
    }

    /// Checks the next row.
    ///
    /// # Errors
    /// The key does not follow the previous one or belongs to another group, or the record of the shard's range is
    /// damaged.
    pub(crate) fn accept(&mut self, key: &[u8], value: &[u8]) -> Result<Range, SnapshotRefused> {
        if self.last_key.as_deref().is_some_and(|last| last >= key) {
            return Err(SnapshotRefused::Row("its keys are out of order"));
        }
        let before_facts = key < keys::facts(self.group).as_slice();
        if let Some(shard) = keys::shard_of_inheritable(key).filter(|_| before_facts)
            && !self.predecessors.contains(&shard)
        {
            self.predecessors.push(shard);
            self.owned = keys::ranges_with(self.group, None, self.predecessors.iter().copied());
        }
        let foreign = SnapshotRefused::Row("it contains a row of another group");
        let owns = |(first, end): &&KeyRange| first.as_slice() <= key && key < end.as_slice();
        let Some((range_start, _)) = self.owned.iter().find(owns) else {
            return Err(foreign);
        };
        let position = match &self.last_key {
            Some(last) if last < range_start => Range::Another,
            _ => Range::Same,
        };
        if key == keys::facts(self.group) && self.group != ShardId::SYSTEM {
            let facts: ShardMeta = codec::decode(value)?;
            let named: Vec<ShardId> = facts.predecessors().collect();
            let is_named = |shard| named.contains(shard);
            if !self.predecessors.iter().all(is_named) || named.last() >= Some(&self.group) {
                return Err(foreign);
            }
            self.epoch = facts.epoch;
            self.owned = facts.key_ranges(self.group);
            self.predecessors = named;
        } else if key == keys::last_split(self.group) {
            self.last_split = Some(log_id_from_proto(&codec::open(
                "last split",
                value.to_vec(),
            )?));
        }
        let last_key = self.last_key.get_or_insert_default();
        last_key.clear();
        last_key.extend_from_slice(key);
        self.rows_total += 1;
        Ok(position)
    }

    /// Whether the snapshot is complete, given the `rows_total` of the last frame.
    ///
    /// # Errors
    /// It was the last frame, but rows are missing.
    pub(crate) fn is_complete(&self, rows_total: Option<u64>) -> Result<bool, SnapshotRefused> {
        match rows_total {
            None => Ok(false),
            // No facts have named them.
            Some(_) if self.epoch == Epoch(0) && !self.predecessors.is_empty() => {
                Err(SnapshotRefused::Row("it contains a row of another group"))
            }
            Some(total) if total == self.rows_total => Ok(true),
            Some(_) => Err(SnapshotRefused::Incomplete),
        }
    }

    /// Number of rows so far.
    pub(crate) fn rows_total(&self) -> u64 {
        self.rows_total
    }

    /// The key ranges of the group, as far as they are known from the rows so far.
    pub(crate) fn owned_ranges(&self) -> &[KeyRange] {
        &self.owned
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    const GROUP: ShardId = ShardId::SYSTEM;

    /// A key of the group, by its last byte.
    fn key(last: u8) -> Vec<u8> {
        let (mut key, _) = keys::ranges(GROUP, None).remove(0);
        key.push(last);
        key
    }

    #[test]
    fn a_damaged_frame_is_reported_by_its_number() {
        let row = SnapshotRow {
            key: key(1).into(),
            value: vec![2].into(),
        };
        let mut frame = SnapshotFrame {
            checksum: checksum(std::slice::from_ref(&row)),
            rows: vec![row],
            ..SnapshotFrame::default()
        };
        let rows: Vec<Row> = undamaged(frame.clone(), 0).unwrap().collect();
        assert_eq!(rows, [(key(1), vec![2])]);
        frame.rows[0].value = vec![3].into();
        let refused = undamaged(frame, 7).err().unwrap();
        assert!(matches!(refused, SnapshotRefused::Damaged(7)), "{refused}");
    }

    #[test]
    fn keys_must_ascend_and_belong_to_the_group() {
        let mut check = RowCheck::new(GROUP);
        check.accept(&key(2), b"").unwrap();
        for wrong in [key(1), key(2), keys::facts(ShardId::new(1)), vec![0xff]] {
            assert!(check.accept(&wrong, b"").is_err(), "{wrong:?}");
        }
        assert_eq!(check.accept(&key(3), b"").unwrap(), Range::Same);
        let (outbox, _) = keys::ranges(GROUP, None).remove(1);
        assert_eq!(check.accept(&outbox, b"").unwrap(), Range::Another);
        assert_eq!(check.rows_total(), 3);
    }

    #[test]
    fn a_snapshot_is_complete_once_all_rows_have_arrived() {
        let mut check = RowCheck::new(GROUP);
        check.accept(&key(1), b"").unwrap();
        assert!(!check.is_complete(None).unwrap());
        assert!(check.is_complete(Some(1)).unwrap());
        for wrong in [0, 2] {
            let refused = check.is_complete(Some(wrong)).unwrap_err();
            assert!(matches!(refused, SnapshotRefused::Incomplete), "{refused}");
        }
    }
}
