//! The Raft side of a split (`docs/internals/adr/0014`).
//!
//! The new group starts as if it had installed a snapshot: at the index of the split, in term 0, with the voters of the old group
//! and an empty log.
//!
//! Invariants: a replica that has a committed split in its log applies it, and does not skip it with a snapshot. A replica never
//! gets rows from before the epoch at which it was created: that range is wider than the one that its node has reserved for it.

use std::collections::{BTreeMap, BTreeSet};

use openraft::raft::AppendEntriesRequest;
use quorate_core::{Overlay, codec, keys};
use quorate_proto::ids::{NodeId, ReplicaId, ShardId};

use super::codec::{AppliedPoint, applied_to_proto, log_id_to_proto};
use super::group::Group;
use super::replica_state::read_point;
use super::types::{
    LeaderId, LogId, MemberAddress, Membership, StoredMembership, TypeConfig, Vote,
};
use crate::limits;
use crate::storage::{Engine, StorageError};

/// In the id at which a new group starts.
pub(super) const NO_LEADER: LeaderId = LeaderId {
    term: 0,
    node_id: 0,
};

/// Writes the first applied point of `new_shard`, which the entry `split` of `shard` has split off.
pub(super) fn write_start(
    overlay: &mut Overlay<'_>,
    shard: ShardId,
    new_shard: ShardId,
    split: LogId,
    members: &Membership,
) {
    let log_id = LogId::new(NO_LEADER, split.index);
    write_first_point(overlay, new_shard, log_id, voters_of(members));
    note_last(overlay, shard, split);
}

/// Notes the entry that has split or frozen a shard.
pub(super) fn note_last(overlay: &mut Overlay<'_>, shard: ShardId, entry: LogId) {
    let entry = codec::seal(&log_id_to_proto(&entry));
    overlay.put(keys::last_split(shard), entry);
}

/// Writes the applied point of a group that has no log yet.
pub(super) fn write_first_point(
    overlay: &mut Overlay<'_>,
    shard: ShardId,
    log_id: LogId,
    voters: BTreeMap<u64, MemberAddress>,
) {
    let start = AppliedPoint {
        log_id: Some(log_id),
        membership: StoredMembership::new(Some(log_id), voters.into()),
    };
    overlay.put(keys::applied(shard), codec::seal(&applied_to_proto(&start)));
}

pub(super) fn voters_of(members: &Membership) -> BTreeMap<u64, MemberAddress> {
    let voters: BTreeSet<u64> = members.voter_ids().collect();
    let nodes = members.nodes().map(|(replica, node)| (*replica, *node));
    nodes.filter(|(it, _)| voters.contains(it)).collect()
}

/// The replica that a split or a merge has prepared on this node; `None` if the node had no vote in the old group.
pub(crate) fn prepared_replica(
    engine: &dyn Engine,
    new_shard: ShardId,
    this: NodeId,
) -> Result<Option<ReplicaId>, StorageError> {
    let start = read_point(engine, new_shard)?;
    let mut members = start.membership.membership().nodes();
    let here = members.find(|(_, address)| address.node() == this);
    Ok(here.map(|(replica, _)| ReplicaId::new(*replica)))
}

impl Group {
    /// Starts an election at once, so that a new group does not wait for a timeout.
    pub(crate) async fn campaign(&self) {
        // Fails if the replica has stopped, which is reported elsewhere.
        let _ = self.raft().trigger().elect(false).await;
    }

    /// Refuses to replay the log from its start if this replica was created after a split.
    pub(super) fn check_replay(
        &self,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Result<(), String> {
        let is_replay = request.prev_log_id.is_none() && !request.entries.is_empty();
        match is_replay && self.created_at.follows_split() {
            true => Err("the shard was split, so a new replica needs a snapshot".to_owned()),
            false => Ok(()),
        }
    }

    /// Asks openraft to purge the first entry, so that it sends new replicas a snapshot. It must first have noted a durable
    /// point, so the call has to be repeated.
    pub(crate) async fn prevent_replay(&self) {
        if self.purged_index().is_none() {
            self.state().release_first_entries();
            // Both fail if the replica has stopped, which is reported elsewhere.
            let _ = self.raft().trigger().snapshot().await;
            let _ = self.raft().trigger().purge_log(0).await;
        }
    }

    /// Applies the log up to a split that the leader with this vote knows to be committed, if that entry is here.
    ///
    /// A later snapshot has none of the new shard's rows, and this replica may be one of only two that have them.
    pub(super) async fn apply_logged_split(&self, vote: Vote, split: LogId) -> Result<(), String> {
        let logged = self.read_log(split.index, split.index.saturating_add(1));
        let is_logged = logged
            .map_err(|error| error.to_string())?
            .iter()
            .any(|entry| entry.log_id == split);
        let mut applied = self.state().watch_applied();
        if !is_logged || *applied.borrow() >= split.index {
            return Ok(());
        }
        let commit = AppendEntriesRequest {
            vote,
            prev_log_id: Some(split),
            entries: Vec::new(),
            leader_commit: Some(split),
        };
        let reached = async {
            self.raft().append_entries(commit).await.is_ok()
                && applied
                    .wait_for(|index| *index >= split.index)
                    .await
                    .is_ok()
        };
        match self
            .env
            .timeout(limits::LOGGED_SPLIT_WAIT_MAX, reached)
            .await
        {
            Ok(true) => Ok(()),
            _ => Err(format!(
                "it has not applied the split in entry {} yet",
                split.index
            )),
        }
    }
}
