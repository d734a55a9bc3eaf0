//! The durable content of disks, as the invariants see it.

use quorate_core::{Writes, codec};
use quorate_node::seams::RowOp;

use super::*;

const SHARD: ShardId = ShardId::new(1);
const NODE: ProcessId = 1;

fn point(index: u64) -> storage::AppliedPoint {
    let log_id = Some(storage::LogId {
        term: 1,
        leader_replica: 1,
        index,
    });
    storage::AppliedPoint {
        log_id,
        ..storage::AppliedPoint::default()
    }
}

#[test]
fn the_durable_applied_index_is_that_of_the_flushed_state_or_a_pending_snapshot() {
    let mut executor = Executor::new(1, 0);
    let disk = SimDisk::new(1);
    let engine = disk.open(executor.tasks().env(NODE));
    let views = DiskViews(BTreeMap::from([(NODE, disk)]));
    let applied = || views.applied(NODE, SHARD);
    let apply = |index| {
        let row = (keys::applied(SHARD), Some(codec::seal(&point(index))));
        engine.write_state(Writes::from([row])).unwrap();
    };
    assert_eq!(applied(), None);
    apply(7);
    assert_eq!(applied(), None, "not flushed");
    let flushing = Arc::clone(&engine);
    executor
        .block_on(NODE, async move { flushing.flush_state().await })
        .unwrap();
    apply(8);
    assert_eq!(applied(), Some(7), "not flushed");

    let marker = keys::raft::installing(SHARD);
    let pending = storage::PendingInstall {
        point: Some(point(20)),
        ..storage::PendingInstall::default()
    };
    let mark = |row, sync| {
        let engine = Arc::clone(&engine);
        async move { engine.write_log(vec![row], sync).await }
    };
    let put = RowOp::Put(marker.clone(), codec::seal(&pending));
    executor.block_on(NODE, mark(put.clone(), false)).unwrap();
    assert_eq!(applied(), Some(7), "the marker is not synced");
    executor.block_on(NODE, mark(put, true)).unwrap();
    assert_eq!(applied(), Some(20), "a restart installs the snapshot");
    let clearing = Arc::clone(&engine);
    executor
        .block_on(NODE, async move {
            let (first, end) = (Vec::new(), vec![u8::MAX; 32]);
            clearing.replace_state(&[(first, end)], &[]).await
        })
        .unwrap();
    assert_eq!(applied(), Some(20), "the state is cleared");
    executor
        .block_on(NODE, mark(RowOp::Delete(marker), true))
        .unwrap();
    assert_eq!(applied(), None, "there is no marker and no state");
    assert_eq!(views.applied(NODE + 1, SHARD), None, "no such disk");
}
