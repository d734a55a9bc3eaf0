//! Repairs: no client gets an answer from a replica that was given up.
//!
//! A repair starts a new history of its shard, in which entries may differ from those that were committed before. The other
//! invariants therefore forget what they know of that shard, and no longer check the replicas that were given up.

use std::collections::BTreeMap;

use quorate_proto::cluster::ClusterView;
use quorate_proto::ids::ShardId;
use quorate_proto::repair::ShardRepair;

use super::Violation;

#[derive(Default)]
pub(super) struct Repairs {
    /// The last repair of each shard itself.
    last: BTreeMap<ShardId, ShardRepair>,
}

impl Repairs {
    /// Returns the shards whose repairs are new.
    pub(super) fn view(&mut self, view: &ClusterView) -> Vec<ShardId> {
        let mut repaired = Vec::new();
        for info in &view.shards {
            let known = self.last.get(&info.shard).map_or(0, |last| last.number);
            if let Some(repair) = info
                .repair
                .filter(|it| it.pending.is_some() && it.number > known)
            {
                self.last.insert(info.shard, repair);
                repaired.push(info.shard);
            }
        }
        repaired
    }

    pub(super) fn has_given_up(&self, shard: ShardId, replica: u64) -> bool {
        self.last
            .get(&shard)
            .is_some_and(|last| replica < last.replica.get())
    }

    /// A client has received an answer that was decided in this term.
    pub(super) fn answered(&self, shard: ShardId, term: u64, found: &mut Vec<Violation>) {
        if let Some(last) = self.last.get(&shard).filter(|last| term < last.start()) {
            found.push(Violation {
                invariant: "replicas that were given up decide nothing",
                detail: format!("shard {shard} has answered in term {term}, after {last:?}"),
            });
        }
    }
}
