//! The members of a group, and how its leader changes them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::async_runtime::{Instant as _, WatchReceiver as _};
use openraft::raft::Precondition;
use openraft::type_config::TypeConfigExt;
use openraft::{ChangeMembers, RaftMetrics};

use super::group::Group;
use super::observe::{LogPosition, position};
use super::types::{LeaderId, LogId, MemberAddress, TypeConfig};
use crate::limits;

/// The members of a group, as its leader knows them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Members {
    /// The entry that set them; `None` if there is none.
    pub(crate) set_at: Option<LogPosition>,
    /// Whether that entry is committed.
    pub(crate) is_committed: bool,
    /// Every replica and its node.
    pub(crate) nodes: BTreeMap<u64, MemberAddress>,
    /// Replicas without a vote.
    pub(crate) learners: BTreeSet<u64>,
    /// The new voters while a change is in progress. Until it ends, both the old and the new set must agree.
    pub(crate) next_voters: Option<BTreeSet<u64>>,
    /// Index of the last entry in the leader's log.
    pub(crate) last_index: u64,
    /// For each replica, the index up to which it is known to have the leader's log. Replicas that are not known to have
    /// anything are left out.
    pub(crate) matched: BTreeMap<u64, u64>,
    /// The replicas that answered the leader within [`limits::ANSWER_AGE_MAX`].
    pub(crate) answering: BTreeSet<u64>,
}

impl Members {
    /// Whether a change of the voters is in progress.
    pub(crate) fn is_joint(&self) -> bool {
        self.next_voters.is_some()
    }

    /// The replicas with a vote. During a change of the voters, those of both sets.
    pub(crate) fn voters(&self) -> BTreeSet<u64> {
        let ids = self.nodes.keys().copied();
        ids.filter(|id| !self.learners.contains(id)).collect()
    }

    /// Whether a replica has almost the whole log. A short log can belong to a large state, so it must have received
    /// something.
    pub(crate) fn has_caught_up(&self, replica: u64) -> bool {
        let matched = self.matched.get(&replica);
        matched.is_some_and(|matched| matched + limits::PROMOTION_LAG_MAX >= self.last_index)
    }
}

/// One change of a group's members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum MemberChange {
    /// Remove replicas that have no vote.
    Remove(BTreeSet<u64>),
    /// Add a replica without a vote. It receives the log, or a snapshot first.
    Add(u64, MemberAddress),
    /// Make these members the voters, and remove every voter that is not among them.
    SetVoters(BTreeSet<u64>),
}

impl Group {
    /// The current members. `matched` and `answering` are complete only on the leader.
    pub(crate) fn members(&self) -> Members {
        let metrics = self.raft().metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        let last_index = metrics.last_log_index.unwrap_or(0);
        let replication = metrics.replication.iter().flatten();
        let mut matched: BTreeMap<u64, u64> = replication
            .filter_map(|(replica, log_id)| Some((*replica, log_id.as_ref()?.index)))
            .collect();
        matched.insert(self.replica().get(), last_index);
        let answers = metrics.heartbeat.iter().flatten();
        let answering =
            answers.filter(|(_, at)| at.is_some_and(|at| at.elapsed() <= limits::ANSWER_AGE_MAX));
        let set_at = metrics.membership_config.log_id();
        Members {
            set_at: set_at.as_ref().map(position),
            is_committed: metrics.committed_membership_config.log_id() == set_at,
            answering: answering.map(|(replica, _)| *replica).collect(),
            nodes: membership
                .nodes()
                .map(|(replica, address)| (*replica, *address))
                .collect(),
            learners: membership.non_write_voter_ids().collect(),
            next_voters: membership
                .get_joint_config()
                .iter()
                .skip(1)
                .next_back()
                .cloned(),
            last_index,
            matched,
        }
    }

    /// The current members, of which only those count as answering that answer a heartbeat now. Returns early once all have.
    pub(crate) async fn roll_call(&self) -> Members {
        let others = self.members().nodes.into_keys();
        let others: BTreeSet<u64> = others.filter(|id| *id != self.replica().get()).collect();
        self.roll_call_until(|answering| others.is_subset(answering))
            .await
    }

    /// The same, but returns as soon as the replicas that have answered are enough.
    pub(super) async fn roll_call_until(
        &self,
        is_enough: impl Fn(&BTreeSet<u64>) -> bool,
    ) -> Members {
        let called_at = <TypeConfig as TypeConfigExt>::now();
        let answering = |metrics: &RaftMetrics<TypeConfig>| -> BTreeSet<u64> {
            let answers = metrics.heartbeat.iter().flatten();
            let fresh = answers.filter(|(_, at)| at.is_some_and(|at| *at >= called_at));
            fresh.map(|(replica, _)| *replica).collect()
        };
        let mut metrics = self.raft().metrics();
        let enough_answer = async {
            self.send_heartbeats().await;
            while !is_enough(&answering(&metrics.borrow_watched())) {
                metrics.changed().await.ok()?;
            }
            Some(())
        };
        let (round_trip, _) = self.delays();
        let time_limit = limits::ROLL_CALL_TIME_MAX + 2 * round_trip;
        // Those that have answered by then may be enough.
        let _ = self.env.timeout(time_limit, enough_answer).await;
        let answering = answering(&self.raft().metrics().borrow_watched());
        Members {
            answering,
            ..self.members()
        }
    }

    /// Whether this replica leads, and a majority has confirmed it within this time and two round trips. A confirmation counts from
    /// the sending of its heartbeat, and the next one is sent only after the answer.
    pub(crate) fn is_confirmed_within(&self, time: Duration) -> bool {
        let (round_trip, _) = self.delays();
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        // The only voter of a repaired shard gets no answers, and needs none.
        let mut voters = metrics.membership_config.membership().voter_ids();
        let leads_alone = metrics.state.is_leader() && voters.all(|voter| voter == metrics.id);
        leads_alone
            || metrics
                .last_quorum_acked
                .is_some_and(|at| at.elapsed() < time + 2 * round_trip)
    }

    /// Changes the members and waits until the change is committed. `seen`: the members on which the decision is based.
    ///
    /// # Errors
    /// openraft refused the change, for example because this replica does not lead, has not committed an entry of its own term yet,
    /// or the members are others by now.
    pub(crate) async fn change_members(
        &self,
        change: MemberChange,
        seen: &Members,
    ) -> Result<(), String> {
        let change = match change {
            MemberChange::Remove(replicas) => ChangeMembers::RemoveNodes(replicas),
            MemberChange::Add(replica, address) => {
                ChangeMembers::AddNodes([(replica, address)].into())
            }
            MemberChange::SetVoters(replicas) => ChangeMembers::ReplaceAllVoters(replicas),
        };
        let keep_old_voters = false;
        let is_unchanged = Precondition::LastMembershipLogId {
            last_membership_log_id: seen.set_at.map(log_id),
        };
        let raft = self.raft();
        let changed = raft.change_membership_if(change, keep_old_voters, [is_unchanged]);
        changed.await.map(|_| ()).map_err(|error| error.to_string())
    }
}

fn log_id(at: LogPosition) -> LogId {
    LogId {
        leader_id: LeaderId {
            term: at.term,
            node_id: at.leader,
        },
        index: at.index,
    }
}
