//! Applied state: the applied index never decreases, not even below the durable index in a restart, and replicas have equal
//! states at equal indexes. `committed` checks that applied entries are committed.

use std::collections::BTreeMap;

use quorate_node::seams::ObservedReplica;
use quorate_proto::ids::ShardId;

use super::{NodeRun, Violation};
use crate::net::ProcessId;

const INVARIANT: &str = "applied state";

#[derive(Default)]
pub(super) struct Applied {
    /// The last applied index in this run of the node.
    applied: BTreeMap<(NodeRun, ShardId, u64), u64>,
    /// The highest durable index on this disk.
    durable: BTreeMap<(ProcessId, u64, ShardId, u64), u64>,
    digests: BTreeMap<(ShardId, u64), ([u8; 32], ProcessId)>,
}

impl Applied {
    /// Starts a new history of a shard.
    pub(super) fn forget(&mut self, shard: ShardId) {
        self.digests.retain(|(of, _), _| *of != shard);
    }

    pub(super) fn replica(
        &mut self,
        run: NodeRun,
        seen: &ObservedReplica,
        found: &mut Vec<Violation>,
    ) {
        let (shard, replica) = (seen.shard, seen.replica.get());
        let applied = seen.applied.map_or(0, |at| at.index);
        let mut broken = |what: String| {
            found.push(Violation {
                invariant: INVARIANT,
                detail: format!(
                    "replica {replica} of shard {shard} on node {}: {what}",
                    run.node
                ),
            });
        };
        let disk = (run.node, run.disk, shard, replica);
        let durable = self.durable.entry(disk).or_default();
        let before = self
            .applied
            .entry((run, shard, replica))
            .or_insert(*durable);
        if applied < *before {
            broken(format!("the applied index fell from {before} to {applied}"));
        }
        *before = applied;
        let now_durable = seen.durable.map_or(0, |at| at.index);
        if now_durable > applied {
            broken(format!(
                "durable up to {now_durable}, but applied up to {applied}"
            ));
        }
        *durable = (*durable).max(now_durable);
    }

    pub(super) fn digest(
        &mut self,
        run: NodeRun,
        shard: ShardId,
        index: u64,
        digest: [u8; 32],
        found: &mut Vec<Violation>,
    ) {
        let (known, node) = *self
            .digests
            .entry((shard, index))
            .or_insert((digest, run.node));
        if known != digest {
            found.push(Violation {
                invariant: "equal states at equal indexes",
                detail: format!(
                    "the state of shard {shard} at entry {index} differs between nodes {node} and {}",
                    run.node
                ),
            });
        }
    }
}
