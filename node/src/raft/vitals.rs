//! What a replica knows about its group, from memory alone. [`Group::observe`] may wait for a write of the state; this does not.

use std::sync::atomic::Ordering;

use openraft::raft::AppendEntriesRequest;
use quorate_proto::ids::{NodeId, ReplicaId, ShardId};

use super::group::Group;
use super::types::TypeConfig;
use crate::limits;

/// A replica at one time. "Lately" means within [`limits::ANSWER_AGE_MAX`].
#[derive(Clone, Debug)]
pub(crate) struct Vitals {
    pub(crate) shard: ShardId,
    pub(crate) replica: ReplicaId,
    /// Whether it has stopped at an entry that it cannot apply.
    pub(crate) is_closed: bool,
    pub(crate) votes: bool,
    /// Whether it leads, and a majority has confirmed that lately.
    pub(crate) leads: bool,
    /// Whether it leads, or has had a message from its leader lately.
    pub(crate) is_led: bool,
    /// Entries that a leader has reported as committed, and that it has not applied.
    pub(crate) unapplied_entries: u64,
    /// The nodes of all voters.
    pub(crate) voters: Vec<NodeId>,
    /// If it leads: those that have answered lately, and this node.
    pub(crate) answering: Vec<NodeId>,
    /// If it leads: the entries that the slowest of those lacks.
    pub(crate) follower_lag_entries: u64,
}

impl Group {
    /// The state of this replica now.
    pub(crate) fn vitals(&self) -> Vitals {
        let (members, this) = (self.members(), self.replica().get());
        let voters = members.voters();
        let answering = || {
            let voters = voters.iter();
            voters.filter(|it| **it == this || members.answering.contains(it))
        };
        let node = |replica: &u64| members.nodes[replica].node();
        let lag = |replica: &u64| {
            let matched = members.matched.get(replica).copied();
            members.last_index.saturating_sub(matched.unwrap_or(0))
        };
        let is_closed = self.state().closed().is_some();
        let is_leader = self.leadership().borrow().here;
        let leads = is_leader && self.is_confirmed_within(limits::ANSWER_AGE_MAX);
        let committed = self.leader_committed.load(Ordering::Relaxed);
        Vitals {
            shard: self.shard(),
            replica: self.replica(),
            is_closed,
            votes: voters.contains(&this),
            leads,
            is_led: !is_closed && (leads || self.was_led_within(limits::ANSWER_AGE_MAX)),
            unapplied_entries: committed.saturating_sub(self.state().applied_index()),
            voters: voters.iter().map(node).collect(),
            answering: answering().map(node).collect(),
            follower_lag_entries: answering().map(lag).max().unwrap_or(0),
        }
    }

    /// Notes how far a leader has committed. openraft learns it only from appends that fit this replica's log.
    pub(super) fn note_committed(&self, request: &AppendEntriesRequest<TypeConfig>) {
        let committed = request.leader_commit.map_or(0, |id| id.index);
        self.leader_committed
            .fetch_max(committed, Ordering::Relaxed);
    }
}
