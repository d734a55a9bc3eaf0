//! Outboxes: rows are written, then acknowledged, then deleted, and replicas have equal outboxes at equal indexes. The
//! check of the sites' stock shows that each row is applied once.

use std::collections::BTreeMap;

use quorate_node::seams::{ObservedReplica, OutboxBounds};
use quorate_proto::ids::ShardId;

use super::{NodeRun, Violation};
use crate::net::ProcessId;

#[derive(Default)]
pub(super) struct Outbox {
    last: BTreeMap<(NodeRun, ShardId, u64), OutboxBounds>,
    /// By applied index: the outbox, and the node on which it was observed first.
    at: BTreeMap<(ShardId, u64), (OutboxBounds, ProcessId)>,
    /// Whether acknowledgements may be taken back, because a shard was repaired.
    may_rewind: bool,
}

impl Outbox {
    /// Starts a new history of a shard. From now on, every outbox may be rewound.
    pub(super) fn forget(&mut self, shard: ShardId) {
        self.at.retain(|(of, _), _| *of != shard);
        self.may_rewind = true;
    }

    pub(super) fn replica(
        &mut self,
        run: NodeRun,
        seen: &ObservedReplica,
        found: &mut Vec<Violation>,
    ) {
        let now = seen.outbox;
        let replica = (run, seen.shard, seen.replica.get());
        let before = *self.last.entry(replica).or_insert(now);
        let grew = now.newest >= before.newest
            && (now.acknowledged >= before.acknowledged || self.may_rewind)
            && now.trimmed >= before.trimmed;
        if !grew || now.trimmed > now.acknowledged || now.acknowledged > now.newest {
            found.push(Violation {
                invariant: "outbox order",
                detail: format!(
                    "replica {} of shard {} on node {}: {before:?}, then {now:?}",
                    seen.replica, seen.shard, run.node
                ),
            });
        }
        self.last.insert(replica, now);
        let Some(applied) = seen.applied else {
            return;
        };
        let place = (seen.shard, applied.index);
        let (known, node) = *self.at.entry(place).or_insert((now, run.node));
        if known != now {
            found.push(Violation {
                invariant: "equal outboxes at equal indexes",
                detail: format!(
                    "the outbox of shard {} at entry {} is {known:?} on node {node} and {now:?} on node {}",
                    seen.shard, applied.index, run.node
                ),
            });
        }
    }
}
