//! Leadership of a group: whether this replica may have it, and handing it over.

use std::collections::BTreeSet;

use quorate_proto::ids::NodeId;

use super::group::Group;
use crate::limits;

impl Group {
    /// Whether the group seems to have had no leader for some time.
    pub(crate) fn is_leaderless(&self) -> bool {
        let led_at = self.led_at().unwrap_or(self.opened_at);
        let here = self.leadership().borrow().here;
        !here && self.env.monotonic() >= led_at + limits::LEADERLESS_MAX
    }

    /// Sets whether this replica may become the leader. It votes for others in any case.
    pub(crate) fn allow_leading(&self, allowed: bool) {
        self.change_candidacy(|it| it.may_lead = allowed);
    }

    /// Asks one of these nodes to take over: the first to answer a heartbeat, of those that have the log. Returns false if this
    /// replica does not lead or none of the nodes can.
    ///
    /// From then on this replica accepts no proposals in this term. If the other node does not take over, the group
    /// holds an election, in which this replica may be elected again.
    pub(crate) async fn hand_over(&self, nodes: &BTreeSet<NodeId>) -> bool {
        if !self.leadership().borrow().here {
            return false;
        }
        let members = self.members();
        let voters = members.nodes.iter().filter(|(replica, address)| {
            **replica != self.replica().get()
                && !members.learners.contains(*replica)
                && nodes.contains(&address.node())
                && members.answering.contains(*replica)
                && members.has_caught_up(**replica)
        });
        let voters: BTreeSet<u64> = voters.map(|(replica, _)| *replica).collect();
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
        self.raft()
            .trigger()
            .transfer_leader(successor)
            .await
            .is_ok()
    }
}
