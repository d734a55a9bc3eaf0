//! Ranges: in every version of the cluster view the data shards cover the ring without gap or overlap. An epoch of a
//! shard has one range, in the view and on every replica. A version has one view.

use std::collections::BTreeMap;

use quorate_proto::cluster::ClusterView;
use quorate_proto::ids::{Epoch, ShardId};
use quorate_proto::ring::RingRange;

use super::{NodeRun, Violation};
use crate::net::ProcessId;

const INVARIANT: &str = "ranges";

#[derive(Default)]
pub(super) struct Ranges {
    views: BTreeMap<u64, ClusterView>,
    ranges: BTreeMap<(ShardId, Epoch), RingRange>,
    /// The newest view with each shard, and its epoch there. A node may start with an older view than it had before.
    epochs: BTreeMap<ShardId, (u64, Epoch)>,
}

impl Ranges {
    /// A repaired system shard may lack the last splits.
    pub(super) fn forget_epochs(&mut self) {
        self.epochs.clear();
    }

    pub(super) fn view(&mut self, node: ProcessId, view: &ClusterView, found: &mut Vec<Violation>) {
        let mut broken = |detail: String| {
            found.push(Violation {
                invariant: INVARIANT,
                detail,
            });
        };
        let version = view.version;
        let known = self.views.entry(version).or_insert_with(|| view.clone());
        if known != view {
            broken(format!("node {node} has another view {version}"));
        }
        let data = view.shards.iter().filter(|shard| !shard.shard.is_system());
        let mut ranges: Vec<(RingRange, ShardId, Epoch)> = data
            .filter_map(|shard| Some((shard.range?, shard.shard, shard.epoch)))
            .collect();
        ranges.sort_by_key(|(range, ..)| range.first());
        let mut next = Some(0);
        for (range, shard, epoch) in ranges {
            if Some(range.first().get()) != next {
                broken(format!(
                    "view {version}: shard {shard} has {range:?}, expected from {next:?}"
                ));
            }
            next = range.last().get().checked_add(1);
            if let Some(conflict) = self.conflict(shard, epoch, range) {
                broken(conflict);
            }
            let last = self.epochs.entry(shard).or_default();
            if version > last.0 && epoch < last.1 {
                broken(format!("the epoch of shard {shard} decreased"));
            }
            *last = (version, epoch).max(*last);
        }
        if next.is_some() {
            broken(format!("view {version} ends at {next:?}"));
        }
    }

    /// Checks the range in the state of a replica.
    pub(super) fn owns(
        &mut self,
        run: NodeRun,
        shard: ShardId,
        range: RingRange,
        epoch: Epoch,
        found: &mut Vec<Violation>,
    ) {
        if let Some(conflict) = self.conflict(shard, epoch, range) {
            found.push(Violation {
                invariant: INVARIANT,
                detail: format!("{conflict}, on node {}", run.node),
            });
        }
    }

    /// Describes the conflict if this epoch of the shard has another range.
    fn conflict(&mut self, shard: ShardId, epoch: Epoch, range: RingRange) -> Option<String> {
        let known = *self.ranges.entry((shard, epoch)).or_insert(range);
        (known != range).then(|| {
            format!("shard {shard} has two ranges in epoch {epoch}: {known:?} and {range:?}")
        })
    }
}
