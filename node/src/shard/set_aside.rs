//! Counts the records that are set aside in the shards that this node leads (`node/core/src/ledger/holder/set_aside.rs`).
//!
//! A task of its own reads the counts, so a sale pays nothing for them, and a scrape of the metrics never waits for the disk.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_core::ledger;
use quorate_proto::ids::ShardId;

use super::replica_set::ReplicaSet;
use crate::limits;
use crate::raft::Group;

/// Runs until the node stops.
pub(crate) async fn run_set_aside_watch(replicas: Arc<ReplicaSet>) {
    let system = &replicas.system;
    let mut counts: BTreeMap<ShardId, u32> = BTreeMap::new();
    loop {
        let earlier = std::mem::take(&mut counts);
        let count = |group: &Group| {
            let Some(records) = records_set_aside(group) else {
                return;
            };
            let shard = group.shard();
            if records > earlier.get(&shard).copied().unwrap_or(0) {
                tracing::error!(
                    %shard, records,
                    "records contradict themselves and are set aside, so their holders cannot buy; see `quorate admin record list`"
                );
            }
            counts.insert(shard, records);
        };
        replicas.visit_in_turns(count).await;
        let total = counts.values().copied().map(i64::from).sum();
        system.metrics.records_set_aside.set(total);
        system.env.sleep(limits::SET_ASIDE_CHECK_INTERVAL).await;
    }
}

/// The count of one shard, up to a page. `None` unless this replica leads a data shard and can read its state; whichever command
/// meets a damaged row reports it.
pub(crate) fn records_set_aside(group: &Group) -> Option<u32> {
    let shard = group.shard();
    if shard.is_system() || !group.leadership().borrow().here {
        return None;
    }
    let count = group
        .state()
        .read(|state, _| ledger::records_set_aside(state, &ledger::facts(state, shard)?))?;
    u32::try_from(count.ok()?).ok()
}
