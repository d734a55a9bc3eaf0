//! Which replicas this node has, which part of the ring each one claims, and how one is deleted.
//!
//! Each has a row in the log family. The row of a deleted replica stays, because an old cluster view may still place it
//! here, and its id must never be used again.
//!
//! All replicas share one key space, so their claims must not overlap. A replica claims the range in its state or, while it has no
//! state, the range for which it was created. Ranges only shrink, so it is enough to check claims when a replica is created.
//!
//! A replica is deleted in an order that survives a power cut: its row is marked, its state is deleted, and then its log
//! together with the mark. A node that starts with a marked row finishes the work and does not open the replica.
//!
//! A merge replaces the states of two replicas before their rows are marked. In between, they count as deleted.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_core::ledger::{self, ShardMeta};
use quorate_core::{codec, keys};
use quorate_proto::ids::{Epoch, ReplicaId, RingPosition, ShardId};
use quorate_proto::ring::RingRange;
use quorate_proto::storage as pb;

use crate::raft::GroupParts;
use crate::storage::{Engine, Family, KeyRange, RowOp, StateView, StorageError, on_own_thread};

/// Greater than every key of the log family: no kind of row has the number 255.
const LOG_FAMILY_END: [u8; 5] = [0xff; 5];

/// A replica, and the range of its shard when it was created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Hosted {
    pub(crate) shard: ShardId,
    pub(crate) replica: ReplicaId,
    /// `None` for the system shard.
    pub(crate) range: Option<RingRange>,
    pub(crate) epoch: Epoch,
}

impl Hosted {
    fn from_row(shard: ShardId, row: &pb::HostedReplica) -> Self {
        let range = RingRange::new(RingPosition(row.range_first), RingPosition(row.range_last));
        Self {
            shard,
            replica: ReplicaId::new(row.replica),
            range: range.filter(|_| !shard.is_system()),
            epoch: Epoch(row.epoch),
        }
    }
}

/// The replicas to open. Finishes deletions that were interrupted.
pub(super) async fn recorded(parts: &GroupParts) -> Result<Vec<Hosted>, StorageError> {
    let mut replicas = Vec::new();
    let merged = just_merged(&*parts.engine)?;
    for (shard, row) in rows(&*parts.engine)? {
        match row.deleted {
            false if merged.contains(&shard) => {}
            false => replicas.push(Hosted::from_row(shard, &row)),
            true if row.clears.is_empty() => {}
            true => finish_deletion(parts, shard, row).await?,
        }
    }
    Ok(replicas)
}

/// The shards with data on a disk. Writes nothing.
pub(crate) fn stored_shards(engine: &dyn Engine) -> Result<Vec<ShardId>, StorageError> {
    let merged = just_merged(engine)?;
    let is_kept =
        |(shard, row): &(ShardId, pb::HostedReplica)| !row.deleted && !merged.contains(shard);
    let kept = rows(engine)?.into_iter().filter(is_kept);
    Ok(kept
        .map(|(shard, _)| shard)
        .chain(split_off(engine)?)
        .collect())
}

/// The shards that a split or a merge has given a state on this disk, and that have no replica here yet.
pub(super) fn split_off(engine: &dyn Engine) -> Result<Vec<ShardId>, StorageError> {
    let mut shards = Vec::new();
    let mut last = ShardId::SYSTEM;
    loop {
        let (first, end) = keys::facts_after(last);
        let key = engine.first_key(Family::State, &first, &end)?;
        let Some(shard) = key.and_then(|key| keys::shard_of_fact(&key)) else {
            return Ok(shards);
        };
        // A merged shard leaves rows, but no facts.
        if read(engine, shard)?.is_none_or(|row| row.deleted && row.clears.is_empty())
            && engine.get(Family::State, &keys::facts(shard))?.is_some()
        {
            shards.push(shard);
        }
        last = shard;
    }
}

/// The shards whose states a merge has replaced by one that has no replica yet.
fn just_merged(engine: &dyn Engine) -> Result<Vec<ShardId>, StorageError> {
    let mut merged = Vec::new();
    for shard in split_off(engine)? {
        merged.extend(stored_facts(engine, shard)?.predecessors());
    }
    Ok(merged)
}

/// The facts in the state of a shard.
pub(super) fn stored_facts(engine: &dyn Engine, shard: ShardId) -> Result<ShardMeta, StorageError> {
    ledger::facts(&StateView(engine), shard)
        .map_err(|e| StorageError::new("reading the range of a shard", e))
}

/// The writes that mark the replicas of merged shards as deleted. Their logs stay until [`delete_log`], or the next start.
pub(super) fn mark_merged(
    engine: &dyn Engine,
    shards: impl Iterator<Item = ShardId>,
) -> Result<Vec<RowOp>, StorageError> {
    let mut marks = Vec::new();
    for shard in shards {
        if let Some(row) = read(engine, shard)?.filter(|row| !row.deleted) {
            // No row is left in this range. Without one, the deletion would count as finished.
            let facts = (keys::applied(shard), keys::facts(shard));
            let row = marked(ReplicaId::new(row.replica), vec![facts]);
            marks.push(RowOp::Put(keys::raft::replica(shard), codec::seal(&row)));
        }
    }
    Ok(marks)
}

/// Deletes the log of a replica that was merged.
pub(super) async fn delete_log(parts: &GroupParts, shard: ShardId) -> Result<(), StorageError> {
    match read(&*parts.engine, shard)?.filter(|row| row.deleted) {
        Some(row) => finish_deletion(parts, shard, row).await,
        None => Ok(()),
    }
}

/// The part of the ring that each shard may write to on this node.
pub(super) fn claims(engine: &dyn Engine) -> Result<BTreeMap<ShardId, RingRange>, StorageError> {
    let mut claims = BTreeMap::new();
    for (shard, row) in rows(engine)?.iter().filter(|(_, row)| !row.deleted) {
        let stored = stored_facts(engine, *shard)?.range;
        // An unfinished installation may clear the replica's old range again.
        let installs = engine
            .get(Family::Log, &keys::raft::installing(*shard))?
            .is_some();
        let claim = stored
            .filter(|_| !installs)
            .or(Hosted::from_row(*shard, row).range);
        claims.extend(claim.map(|claim| (*shard, claim)));
    }
    // Read last, so that a range that is split off meanwhile is not missed.
    for shard in split_off(engine)? {
        claims.extend(
            stored_facts(engine, shard)?
                .range
                .map(|claim| (shard, claim)),
        );
    }
    Ok(claims)
}

fn rows(engine: &dyn Engine) -> Result<Vec<(ShardId, pb::HostedReplica)>, StorageError> {
    let mut rows = Vec::new();
    let mut next = Vec::new();
    while let Some(shard) = first_group_from(engine, &next)? {
        next = keys::raft::group(shard).1;
        rows.extend(read(engine, shard)?.map(|row| (shard, row)));
    }
    Ok(rows)
}

/// Notes that this node has a replica. Returns false if it, or a later one of the shard, was deleted here.
pub(super) async fn record(parts: &GroupParts, hosted: Hosted) -> Result<bool, StorageError> {
    record_with(parts, hosted, Vec::new()).await
}

/// The same, in one step with these changes of its log.
pub(super) async fn record_with(
    parts: &GroupParts,
    Hosted {
        shard,
        replica,
        range,
        epoch,
    }: Hosted,
    log: Vec<RowOp>,
) -> Result<bool, StorageError> {
    let known = read(&*parts.engine, shard)?;
    if known.is_some_and(|known| known.deleted && replica.get() <= known.replica) {
        return Ok(false);
    }
    let row = pb::HostedReplica {
        replica: replica.get(),
        epoch: epoch.get(),
        range_first: range.map_or(0, |range| range.first().get()),
        range_last: range.map_or(0, |range| range.last().get()),
        ..pb::HostedReplica::default()
    };
    write(parts, shard, &row, log).await?;
    Ok(true)
}

/// Deletes a replica that has stopped. `owned`: the key ranges of its state.
pub(super) async fn delete(
    parts: &GroupParts,
    shard: ShardId,
    replica: ReplicaId,
    owned: Vec<KeyRange>,
) -> Result<(), StorageError> {
    let row = marked(replica, owned);
    write(parts, shard, &row, Vec::new()).await?;
    finish_deletion(parts, shard, row).await
}

/// Deletes the rows that a split has left for a shard in which this node has no part.
pub(super) async fn discard(
    parts: &GroupParts,
    shard: ShardId,
    owned: Vec<KeyRange>,
) -> Result<(), StorageError> {
    let last = read(&*parts.engine, shard)?.map_or(0, |row| row.replica);
    delete(parts, shard, ReplicaId::new(last), owned).await
}

/// The row of a replica whose deletion has begun.
fn marked(replica: ReplicaId, owned: Vec<KeyRange>) -> pb::HostedReplica {
    let clears = owned.into_iter().map(|(first, end)| pb::KeyRange {
        first: first.into(),
        end: end.into(),
    });
    pb::HostedReplica {
        replica: replica.get(),
        deleted: true,
        clears: clears.collect(),
        ..pb::HostedReplica::default()
    }
}

async fn finish_deletion(
    parts: &GroupParts,
    shard: ShardId,
    mut row: pb::HostedReplica,
) -> Result<(), StorageError> {
    let clears = std::mem::take(&mut row.clears).into_iter();
    let clears: Vec<KeyRange> = clears
        .map(|range| (range.first.into(), range.end.into()))
        .collect();
    let engine = Arc::clone(&parts.engine);
    let clear = async move {
        engine.replace_state(&clears, &[]).await?;
        let (first, end) = keys::raft::group(shard);
        let mut log = Vec::new();
        engine.scan(Family::Log, &first, &end, &mut |key, _| {
            log.push(RowOp::Delete(key.to_vec()));
            Ok(())
        })?;
        Ok::<_, StorageError>(log)
    };
    let log = on_own_thread(&parts.env, "deletion of a replica", clear).await??;
    write(parts, shard, &row, log).await
}

/// Writes the row of a replica after other changes, in one synced step.
async fn write(
    parts: &GroupParts,
    shard: ShardId,
    row: &pb::HostedReplica,
    mut rows: Vec<RowOp>,
) -> Result<(), StorageError> {
    rows.push(RowOp::Put(keys::raft::replica(shard), codec::seal(row)));
    let queue = &parts.queue;
    queue.write_rows_synced("recording a replica", rows).await
}

fn read(engine: &dyn Engine, shard: ShardId) -> Result<Option<pb::HostedReplica>, StorageError> {
    let row = engine.get(Family::Log, &keys::raft::replica(shard))?;
    row.map(|row| codec::open("replica record", row))
        .transpose()
        .map_err(|e| StorageError::new("reading the replica records", e))
}

/// The first group that has a key at or after `first` in the log family.
fn first_group_from(engine: &dyn Engine, first: &[u8]) -> Result<Option<ShardId>, StorageError> {
    let key = engine.first_key(Family::Log, first, &LOG_FAMILY_END)?;
    Ok(key.and_then(|key| keys::raft::parse(&key).map(|(shard, _)| shard)))
}
