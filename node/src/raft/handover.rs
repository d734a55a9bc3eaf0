//! Leadership of a group: whether this replica may have it, and handing it over.

use std::collections::BTreeSet;

use openraft::raft::{TransferLeaderError, TransferLeaderRequest};
use quorate_proto::ids::NodeId;
use tokio::sync::{mpsc, oneshot};

use super::group::Group;
use super::types::{LogId, Vote};
use crate::limits;

/// A handover, which goes on when this is dropped.
pub(crate) type WaitingHandover = oneshot::Sender<()>;

impl Group {
    /// Whether the group seems to have had no leader for longer than an election takes.
    pub(crate) fn is_leaderless(&self) -> bool {
        let led_at = self.led_at().unwrap_or(self.opened_at);
        let here = self.leadership().borrow().here;
        // On slow disks, a replica that may not lead would otherwise join the first election, and cause a second one by winning.
        let (_, step) = self.delays();
        !here && self.env.monotonic() >= led_at + limits::LEADERLESS_MAX + 4 * step
    }

    /// Sets whether this replica may become the leader. It votes for others in any case.
    pub(crate) fn allow_leading(&self, allowed: bool) {
        self.candidacy.lock().may_lead = allowed;
    }

    /// The handovers that can wait until the receiver has logged what only the leader's memory has. Call it once.
    pub(crate) fn planned_handovers(&self) -> mpsc::Receiver<WaitingHandover> {
        let (sender, receiver) = mpsc::channel(1);
        let _ = self.handovers.set(sender);
        receiver
    }

    /// As [`Self::hand_over_at_once`], after a short wait for the receiver of [`Self::planned_handovers`].
    pub(crate) async fn hand_over(&self, nodes: &BTreeSet<NodeId>) -> bool {
        if self.successors(nodes).is_empty() {
            return false;
        }
        let (waiting, released) = oneshot::channel();
        if let Some(handovers) = self.handovers.get()
            && handovers.try_send(waiting).is_ok()
        {
            let wait_max = limits::CHECK_COUNT_WAIT_MAX;
            let _ = self.env.timeout(wait_max, released).await;
        }
        self.hand_over_at_once(nodes).await
    }

    /// The voters on these nodes that could take over; none if this replica does not lead.
    fn successors(&self, nodes: &BTreeSet<NodeId>) -> BTreeSet<u64> {
        if !self.leadership().borrow().here {
            return BTreeSet::new();
        }
        let members = self.members();
        let voters = members.nodes.iter().filter(|(replica, address)| {
            **replica != self.replica().get()
                && !members.learners.contains(*replica)
                && nodes.contains(&address.node())
                && members.answering.contains(*replica)
                && members.has_caught_up(**replica)
        });
        voters.map(|(replica, _)| *replica).collect()
    }

    /// Asks one of these nodes to take over: the first to answer a heartbeat, of those that have the log. Returns false if this
    /// replica does not lead or none of the nodes can.
    ///
    /// From then on this replica accepts no proposals in this term. If the other node does not take over, the group
    /// holds an election, in which this replica may be elected again.
    pub(crate) async fn hand_over_at_once(&self, nodes: &BTreeSet<NodeId>) -> bool {
        let voters = self.successors(nodes);
        if voters.is_empty() {
            return false;
        }
        // One that answered a second ago may be gone, and the handover cannot be taken back.
        let members = self.roll_call_until(|it| !it.is_disjoint(&voters)).await;
        let present = voters.intersection(&members.answering).copied();
        let successor = present.max_by_key(|replica| members.matched.get(replica).copied());
        let Some(successor) = successor else {
            return false;
        };
        tracing::info!(shard = %self.shard(), successor, "handing over leadership");
        self.note_election();
        let term = self.leadership().borrow().term;
        self.candidacy.lock().handed_over = Some(term);
        self.raft()
            .trigger()
            .transfer_leader(successor)
            .await
            .is_ok()
    }

    /// Handles the leader's message that `to_replica` is to take over. Every voter gets it.
    pub(super) async fn take_leadership(
        &self,
        from_leader: Vote,
        to_replica: u64,
        last_log_id: Option<LogId>,
    ) -> Result<(), String> {
        if self.log.vote() == Some(from_leader) {
            self.note_election();
        }
        if !self.candidacy.lock().may_lead {
            return Err("this node is stopping, or its clock or disk has a fault".to_owned());
        }
        let (_, step) = self.delays();
        let synced_by = self.env.monotonic() + 2 * step;
        loop {
            let request = TransferLeaderRequest::new(from_leader, to_replica, last_log_id);
            let handled = self.raft().handle_transfer_leader(request).await;
            match handled.map_err(|fatal| fatal.to_string())? {
                // openraft waits only a moment for the leader's last entries.
                Err(TransferLeaderError::LogNotFlushed { .. })
                    if self.env.monotonic() < synced_by => {}
                handled => return handled.map_err(|refused| refused.to_string()),
            }
        }
    }
}
