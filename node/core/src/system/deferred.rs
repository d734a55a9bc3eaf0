//! Writes that wait in the cluster view until their shards take them over.

use quorate_proto::{
    cluster::ClusterView,
    deferred::{Deferred, DeferredWrite},
    ids::ShardId,
};

use super::Decided;
use crate::limits;

/// Keeps a write. `at_ms`: when it was proposed, Unix milliseconds.
pub(super) fn add(mut view: ClusterView, write: &DeferredWrite, at_ms: i64) -> Decided {
    let is_action = matches!(write, DeferredWrite::Action(_));
    // An operator may do the same thing twice, and the log shows both.
    if !is_action && view.deferred.iter().any(|kept| kept.write == *write) {
        return Ok(None);
    }
    let reserved = limits::DEFERRED_FOR_REVOCATIONS * usize::from(is_action);
    if view.deferred.len() + reserved >= limits::DEFERRED_MAX {
        return Err(format!(
            "{} writes wait for shards that do not answer, and no more can: bring those shards back first",
            view.deferred.len()
        ));
    }
    push(&mut view, write.clone(), at_ms);
    Ok(Some(view))
}

/// Adds a write after all others.
pub(super) fn push(view: &mut ClusterView, write: DeferredWrite, at_ms: i64) {
    // The version makes it higher than that of every write that has left the view.
    let first = (view.version + 1) * limits::DEFERRED_MAX as u64;
    let next = view.deferred.last().map_or(0, |last| last.number + 1);
    view.deferred.push(Deferred {
        number: first.max(next),
        at_ms,
        write,
    });
}

/// Drops the writes of a shard up to a number; `None` if there are none.
pub(super) fn written(mut view: ClusterView, shard: ShardId, through: u64) -> Option<ClusterView> {
    let range = view.shards.iter().find(|info| info.shard == shard)?.range?;
    let before = view.deferred.len();
    view.deferred
        .retain(|kept| kept.number > through || !range.contains(kept.write.position()));
    (view.deferred.len() < before).then_some(view)
}
