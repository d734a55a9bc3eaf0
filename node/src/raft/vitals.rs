//! What a replica knows about its group, from memory alone. [`Group::observe`] may wait for a write of the state; this does not.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::time::Duration;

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
    /// If it leads: the nodes whose voters do not answer, or lack entries that they should have by now.
    pub(crate) behind: Vec<NodeId>,
}

/// How far a replica's log had come at earlier times.
#[derive(Default)]
pub(super) struct EntryAges {
    /// Monotonic times, each with the index of the last entry then. Oldest first.
    recent: VecDeque<(Duration, u64)>,
    /// The last entry that every follower should have by now.
    due_index: u64,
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
        let due_index = self.entry_ages.lock().due_index;
        // A new leader knows nothing about a replica until that has answered.
        let elected_at = self.candidacy.lock().election_at.unwrap_or_default();
        let is_new = self.env.monotonic() < elected_at + limits::ANSWER_AGE_MAX;
        let is_behind = |replica: &&u64| match members.matched.get(*replica) {
            Some(matched) if members.answering.contains(*replica) => *matched < due_index,
            _ => !is_new,
        };
        let followers = voters.iter().filter(|it| is_leader && **it != this);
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
            behind: followers.filter(is_behind).map(node).collect(),
        }
    }

    /// Notes where the log ends now. `delay_max`: how long a follower may lack an entry.
    pub(super) fn note_log_end(&self, delay_max: Duration, now: Duration) {
        let mut ages = self.entry_ages.lock();
        let noted_at = ages.recent.back().map(|(at, _)| *at);
        if noted_at.is_none_or(|at| now >= at + limits::ENTRY_AGE_STEP) {
            let last_index = self.log.last().map_or(0, |id| id.index);
            ages.recent.push_back((now, last_index));
        }
        while let Some((_, index)) = ages.recent.pop_front_if(|(at, _)| *at + delay_max <= now) {
            ages.due_index = index;
        }
    }

    /// Notes how far a leader has committed. openraft learns it only from appends that fit this replica's log.
    pub(super) fn note_committed(&self, request: &AppendEntriesRequest<TypeConfig>) {
        let committed = request.leader_commit.map_or(0, |id| id.index);
        self.leader_committed
            .fetch_max(committed, Ordering::Relaxed);
    }
}
