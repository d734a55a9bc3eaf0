//! Election safety: a replica syncs its vote before it sends it, and its vote never decreases, not even in a restart. A
//! leader id (term and replica) is used in one run of one node only.

use std::collections::{BTreeMap, BTreeSet};

use quorate_node::seams::ObservedReplica;
use quorate_proto::ids::ShardId;
use quorate_proto::storage::Vote;

use super::{Disks, NodeRun, Violation};
use crate::net::ProcessId;

const INVARIANT: &str = "election safety";

/// Term and replica voted for. Votes may only increase in this order.
type VoteOrder = (u64, u64);

#[derive(Default)]
pub(super) struct Elections {
    /// The highest vote that each replica has sent.
    sent: BTreeMap<(ShardId, u64), VoteOrder>,
    /// The last observed vote of each replica.
    seen: BTreeMap<(NodeRun, ShardId, u64), VoteOrder>,
    /// The run of each leader's node.
    leaders: BTreeMap<(ShardId, VoteOrder), NodeRun>,
    /// Groups that have had a leader.
    groups: BTreeSet<ShardId>,
}

impl Elections {
    /// Number of leaders, without the first of each group.
    pub(super) fn count(&self) -> u64 {
        (self.leaders.len() - self.groups.len()) as u64
    }

    /// Checks the vote of a replica.
    pub(super) fn replica(
        &mut self,
        run: NodeRun,
        seen: &ObservedReplica,
        found: &mut Vec<Violation>,
    ) {
        let (shard, replica) = (seen.shard, seen.replica.get());
        let now = (seen.term, seen.voted_for);
        let before = self.seen.insert((run, shard, replica), now);
        // In term 0 the replica has not read its disk yet.
        let before = match before {
            Some(before) if before.0 > 0 => Some(before),
            _ if seen.term > 0 => self.sent.get(&(shard, replica)).copied(),
            _ => None,
        };
        if let Some(before) = before
            && now < before
        {
            found.push(Violation {
                invariant: INVARIANT,
                detail: format!(
                    "the vote of replica {replica} of shard {shard} on node {} fell from {before:?} to {now:?}",
                    run.node
                ),
            });
        }
        if !seen.leads {
            return;
        }
        self.groups.insert(shard);
        let known = *self.leaders.entry((shard, now)).or_insert(run);
        if known != run || seen.voted_for != replica {
            found.push(Violation {
                invariant: INVARIANT,
                detail: format!(
                    "replica {replica} of shard {shard} leads as {now:?} in {run:?}, which led in {known:?}"
                ),
            });
        }
    }

    /// A replica sends its vote.
    pub(super) fn sends(
        &mut self,
        disks: &dyn Disks,
        from: ProcessId,
        (shard, replica): (ShardId, u64),
        vote: &Vote,
        found: &mut Vec<Violation>,
    ) {
        let sent = (vote.term, vote.leader_replica);
        let known = self.sent.entry((shard, replica)).or_default();
        // There are no votes in term 0.
        if sent <= *known || vote.term == 0 || !disks.has(from, shard, replica) {
            return;
        }
        *known = sent;
        let synced = disks.vote(from, shard);
        if synced.is_none_or(|synced| synced < sent) {
            found.push(Violation {
                invariant: INVARIANT,
                detail: format!(
                    "replica {replica} of shard {shard} on node {from} sends its vote {sent:?}, but has synced {synced:?}"
                ),
            });
        }
    }

    /// A replica sends entries as a leader.
    pub(super) fn leads(
        &self,
        shard: ShardId,
        replica: u64,
        vote: &Vote,
        found: &mut Vec<Violation>,
    ) {
        if vote.leader_replica != replica || !vote.committed {
            found.push(Violation {
                invariant: INVARIANT,
                detail: format!(
                    "replica {replica} of shard {shard} sends entries with the vote {vote:?}"
                ),
            });
        }
    }
}
