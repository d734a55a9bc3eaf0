//! Identity: a replica id is used on one disk only. The replicas of a lost disk are gone.

use std::collections::BTreeMap;

use quorate_node::seams::ObservedReplica;
use quorate_proto::ids::ShardId;

use super::{NodeRun, Violation};
use crate::net::ProcessId;

#[derive(Default)]
pub(super) struct Identity {
    disks: BTreeMap<(ShardId, u64), (ProcessId, u64)>,
}

impl Identity {
    /// The replicas on the other disks of a node.
    pub(super) fn lost(&self, node: ProcessId, disk: u64) -> Vec<(ShardId, u64)> {
        let lost = self
            .disks
            .iter()
            .filter(|(_, at)| at.0 == node && at.1 != disk);
        lost.map(|(replica, _)| *replica).collect()
    }

    /// The replicas on this disk of a node.
    pub(super) fn on(&self, node: ProcessId, disk: u64) -> Vec<(ShardId, u64)> {
        let here = self.disks.iter().filter(|(_, at)| **at == (node, disk));
        here.map(|(replica, _)| *replica).collect()
    }

    pub(super) fn replica(
        &mut self,
        run: NodeRun,
        seen: &ObservedReplica,
        found: &mut Vec<Violation>,
    ) {
        let (shard, replica) = (seen.shard, seen.replica.get());
        let here = (run.node, run.disk);
        let known = *self.disks.entry((shard, replica)).or_insert(here);
        if known != here {
            found.push(Violation {
                invariant: "replica ids",
                detail: format!(
                    "replica {replica} of shard {shard} is on disk {} of node {}, and was on disk {} of node {}",
                    here.1, here.0, known.1, known.0
                ),
            });
        }
    }
}
