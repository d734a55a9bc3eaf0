//! The Raft side of a repair (`docs/internals/adr/0031`).
//!
//! No majority is left to change the members, so entries are added to the log while the replica does not run. They make it the only
//! voter. It then elects itself, and commits them together with all that its log had before.

use std::collections::BTreeMap;
use std::sync::Arc;

use openraft::EntryPayload;
use openraft::storage::RaftLogStorage as _;
use quorate_core::version::{Logged, encode_for_log};
use quorate_core::{codec, keys};
use quorate_proto::ids::{ClusterVersion, NodeId, ReplicaId, ShardId};
use quorate_proto::repair::HeldReplica;

use super::codec::{encode_entry, vote_to_proto};
use super::group::{Group, GroupParts};
use super::log::GroupLog;
use super::replica_state::read_point;
use super::snapshot::finish_interrupted_install;
use super::types::{Entry, LeaderId, LogId, MemberAddress, Payload, Proposal, Vote};
use crate::limits;
use crate::storage::{RowOp, StorageError};

const ACTION: &str = "repairing a shard";

/// The entries with which a shard starts again.
pub(crate) struct FirstEntries {
    term: u64,
    replica: ReplicaId,
    version: ClusterVersion,
    payloads: Vec<Payload>,
}

impl FirstEntries {
    /// No entries yet. `term` must be higher than every earlier one of the shard.
    pub(crate) fn new(term: u64, replica: ReplicaId, version: ClusterVersion) -> Self {
        Self {
            term,
            replica,
            version,
            payloads: Vec::new(),
        }
    }

    /// Adds an entry with a command.
    pub(crate) fn push(&mut self, command: &impl Logged) -> Result<(), StorageError> {
        let version = self.version;
        let body = encode_for_log(version, command).map_err(|e| StorageError::new(ACTION, e))?;
        let body = body.into();
        self.payloads
            .push(EntryPayload::Normal(Proposal { version, body }));
        Ok(())
    }

    /// Adds the entry that makes the replica, on this node, the only member.
    pub(crate) fn push_sole_voter(&mut self, node: NodeId) {
        let members = BTreeMap::from([(self.replica.get(), MemberAddress(node.get()))]);
        self.payloads.push(EntryPayload::Membership(members.into()));
    }

    /// The rows that append the entries to the log of a replica that does not run, and raise its vote to their term.
    pub(crate) async fn into_rows(
        self,
        shard: ShardId,
        parts: &GroupParts,
    ) -> Result<Vec<RowOp>, StorageError> {
        let next_index = end_of_log(shard, parts).await?;
        let (term, node_id) = (self.term, self.replica.get());
        let entries = (next_index..).zip(self.payloads).map(|(index, payload)| {
            let log_id = LogId::new(LeaderId { term, node_id }, index);
            let entry = encode_entry(&Entry { log_id, payload });
            RowOp::Put(keys::raft::entry(shard, index), entry)
        });
        let vote = codec::seal(&vote_to_proto(&Vote::new(term, node_id)));
        Ok(entries
            .chain([RowOp::Put(keys::raft::vote(shard), vote)])
            .collect())
    }
}

/// The index of the next entry. First removes what a snapshot has left of the log, as opening the replica would.
async fn end_of_log(shard: ShardId, parts: &GroupParts) -> Result<u64, StorageError> {
    let failed = |error| StorageError::new(ACTION, error);
    finish_interrupted_install(&*parts.engine, shard).await?;
    let mut log = GroupLog::open(shard, Arc::clone(&parts.engine), parts.queue.clone())?;
    if let Some(applied) = read_point(&*parts.engine, shard)?.log_id {
        log.remove_outdated_end(&applied).await.map_err(failed)?;
        if log.last() < Some(applied) {
            log.purge(applied).await.map_err(failed)?;
        }
    }
    Ok(log.last().map_or(0, |last| last.index + 1))
}

impl Group {
    /// What this replica has; `None` if it does not run, or its state cannot be read now.
    pub(crate) fn inventory(&self) -> Option<HeldReplica> {
        let seen = self.observe();
        let facts = self.facts()?.ok().filter(|_| seen.failure.is_none())?;
        let last = self.log.last().max(self.state().point().log_id);
        let last_index = last.map_or(0, |id| id.index);
        let first = last_index.saturating_sub(limits::INVENTORY_ENTRIES);
        let entries = self.observe_entries(first, last_index + 1).ok()?;
        let times = entries.iter().filter_map(|entry| entry.time_ms);
        let placed = |replica: &u64| Some((ReplicaId(*replica), *seen.members.get(replica)?));
        let voters = seen.voters.iter().filter(|set| !set.is_empty());
        Some(HeldReplica {
            shard: self.shard(),
            replica: self.replica(),
            range: facts.range,
            last_term: last.map_or(0, |id| id.leader_id.term),
            last_index,
            last_time_ms: times.fold(facts.clock_ms, i64::max),
            voters: voters
                .map(|set| set.iter().filter_map(placed).collect())
                .collect(),
            is_refilling: facts.is_refilling(),
        })
    }
}
