//! Carries out this node's part of a merge (`docs/internals/adr/0046`).
//!
//! Invariant: the replicas of the two shards stop only after a majority of their nodes has had the final states of both on its disks. So
//! a minority that fails at any step loses nothing, and leaves either the old shards or the new one with a majority.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all, try_join_all};
use futures_util::{Stream, StreamExt as _, stream};
use quorate_proto::command::{Command, CommandBody};
use quorate_proto::ids::{NodeId, ShardId};
use quorate_proto::internal::{AwaitMergeRequest, AwaitMergeResponse, MergeStage};
use quorate_proto::merge::Merge;
use quorate_proto::ring::RingRange;
use quorate_proto::shard_map::{ShardInfo, ShardMap};

use super::reconciler::proposal;
use crate::limits;
use crate::mending::Keeper;
use crate::raft::{Group, Proposed};
use crate::running::RunningNode;
use crate::shard::ReplicaSet;
use crate::storage::StorageError;

/// Freezes the shards of each merge that has replicas here, and agrees with their other nodes on when the new shard starts. Runs until the
/// node stops.
pub(crate) async fn run_merges(replicas: Arc<ReplicaSet>) {
    let system = &replicas.system;
    let mut views = system.views.subscribe();
    let own_merge = |map: &Option<Arc<ShardMap>>| {
        let merge = map.as_ref()?.view().merging.as_ref()?;
        merge.replica_on(system.this).map(|_| merge.clone())
    };
    loop {
        let map = views.borrow_and_update().clone();
        let merge = own_merge(&map);
        let work = async {
            if let Some((map, merge)) = map.as_ref().zip(merge.as_ref()) {
                take_part(&replicas, map, merge).await;
            }
            std::future::pending::<()>().await;
        };
        tokio::select! {
            biased;
            // The sender lives as long as `system`.
            _ = views.wait_for(|now| own_merge(now) != merge) => {}
            () = work => {}
        }
    }
}

/// The view with the merge that is under way as finished, if this node knows that it is decided. Sales then need not wait for the system shard.
pub(super) fn as_decided(map: Arc<ShardMap>, replicas: &ReplicaSet) -> Arc<ShardMap> {
    let merge = map.view().merging.as_ref();
    let decided = merge.filter(|it| replicas.merge_stage(it.new_shard) == MergeStage::Decided);
    let finished = decided.and_then(|_| map.after_merge());
    finished.map_or(map, Arc::new)
}

/// Deals with the replicas of shards that were merged: starts the new shard from them or, if they are behind, deletes them.
pub(super) async fn follow_merges(
    view: &ShardMap,
    replicas: &Arc<ReplicaSet>,
    keeper: &Arc<Keeper>,
) -> Result<(), StorageError> {
    while let Some(group) = next_to_follow(view, replicas)? {
        let (shard, replica) = (group.shard(), group.replica());
        let frozen = group.frozen().filter(|merge| {
            merge.replica_on(replicas.system.this).is_some()
                && replicas.frozen_parts(merge).is_some()
        });
        let ended = view.view().merged_shard(shard);
        let repairs_before = ended.filter(|it| it.info.node_of(replica).is_some());
        match frozen {
            Some(merge) => replicas.merge(&merge).await?,
            None if repairs_before.map_or(0, |it| it.repairs) == view.view().repairs() => {
                replicas.remove(shard, replica).await?;
            }
            // It may be of an old majority, and have sales that the ledger lacks.
            None => keeper.give_up(shard, replica).await?,
        }
        if replicas.has_stopped() {
            break;
        }
    }
    Ok(())
}

/// The replicas that make up the range of a shard into which they were merged; none unless they do.
pub(super) fn parts_of(
    info: &ShardInfo,
    view: &ShardMap,
    replicas: &ReplicaSet,
) -> Result<Vec<Arc<Group>>, StorageError> {
    let mut parts = merged_replicas(view, replicas)?;
    parts.retain(|(_, claim)| info.range.is_some_and(|range| range.overlaps(*claim)));
    let is_whole = RingRange::joined(parts.iter().map(|(_, claim)| *claim)) == info.range;
    let parts = parts.into_iter().map(|(group, _)| group);
    Ok(parts.filter(|_| is_whole).collect())
}

/// A replica of a merged shard that no repair has given up. `repair` deals with the others.
fn next_to_follow(
    view: &ShardMap,
    replicas: &ReplicaSet,
) -> Result<Option<Arc<Group>>, StorageError> {
    let mut merged = merged_replicas(view, replicas)?.into_iter();
    Ok(merged.find_map(|(group, claim)| {
        let owner = view.shard_at(claim.first());
        (!owner?.has_given_up(group.replica())).then_some(group)
    }))
}

/// The running replicas of shards that were merged, each with its claim.
fn merged_replicas(
    view: &ShardMap,
    replicas: &ReplicaSet,
) -> Result<Vec<(Arc<Group>, RingRange)>, StorageError> {
    let mut unknown = replicas.groups();
    unknown.retain(|group| view.shard(group.shard()).is_none());
    // Only these need the claims, which read every replica.
    let claims = (!unknown.is_empty()).then(|| replicas.claims());
    let claims = claims.transpose()?.unwrap_or_default();
    let merged = unknown.into_iter().filter_map(|group| {
        let claim = *claims.get(&group.shard())?;
        view.successor_of(group.shard(), claim.first())?;
        Some((group, claim))
    });
    Ok(merged.collect())
}

/// Returns once the merge is decided.
async fn take_part(replicas: &ReplicaSet, map: &ShardMap, merge: &Merge) {
    let prepared = async {
        if let Err(error) = prepare(replicas, map, merge).await {
            replicas.system.failure.raise(error);
        }
        std::future::pending::<()>().await;
    };
    tokio::select! {
        biased;
        () = await_decision(replicas, merge) => {}
        () = prepared => {}
    }
    replicas.reach_merge_stage(merge.new_shard, MergeStage::Decided);
}

/// Freezes the parts that this node leads, until both are frozen here. Then notes that this node is ready.
async fn prepare(replicas: &ReplicaSet, map: &ShardMap, merge: &Merge) -> Result<(), StorageError> {
    let env = &replicas.system.env;
    let here = || merge.parts.iter().filter_map(|it| replicas.group(*it));
    // Sales wait for the flush after the merge, which then has little left to write.
    let flush = try_join_all(here().take(1).map(async |it| it.state().flush().await));
    let mut due = pin!(join(flush, env.sleep(replicas.system.step_pause)));
    // Once one part is frozen, the other must follow at once.
    while here().all(|it| it.frozen().is_none()) && replicas.group(merge.new_shard).is_none() {
        if let Ok((flushed, ())) = env.timeout(limits::MERGE_POLL_MAX, &mut due).await {
            flushed?;
            break;
        }
    }
    let began_at = env.monotonic();
    while replicas.group(merge.new_shard).is_none() {
        if let Some(parts) = replicas.frozen_parts(merge) {
            // After a power cut, no leader may be left to say that the last entries are committed.
            try_join_all(parts.iter().map(|it| it.save_committed())).await?;
            replicas.reach_merge_stage(merge.new_shard, MergeStage::Ready);
            return Ok(());
        }
        join_all(here().map(|group| freeze(group, map, merge, replicas))).await;
        let pause = (env.monotonic() - began_at) / 8;
        env.sleep(pause.clamp(limits::MERGE_POLL_MIN, limits::MERGE_POLL_MAX))
            .await;
    }
    // The node has restarted since it has created that replica.
    replicas.reach_merge_stage(merge.new_shard, MergeStage::Decided);
    Ok(())
}

/// Freezes a shard if this replica leads it.
async fn freeze(group: Arc<Group>, map: &ShardMap, merge: &Merge, replicas: &ReplicaSet) {
    let system = &replicas.system;
    let leads = group.leadership().borrow().here;
    let Some(info) = map
        .shard(group.shard())
        .filter(|_| leads && group.frozen().is_none())
    else {
        return;
    };
    let command = Command {
        epoch: info.epoch,
        body: CommandBody::Freeze(merge.clone()),
    };
    let Ok(proposal) = proposal(vec![command], &group, system) else {
        return;
    };
    let proposed = async { group.submit(proposal).await.outcome().await };
    let time_limit = system.delays().for_write(limits::LINEARIZE_TIMEOUT);
    if let Ok(Proposed::Applied { .. }) = system.env.timeout(time_limit, proposed).await {
        // The followers must learn at once that it is committed.
        group.send_heartbeats().await;
    }
}

/// Waits until any node has decided, all are ready, or a majority has been ready for a moment.
async fn await_decision(replicas: &ReplicaSet, merge: &Merge) {
    let system = &replicas.system;
    let nodes = merge.replicas.iter().map(|(_, node)| *node);
    let answers = nodes.map(|node| stages_of(node, merge.new_shard, replicas).boxed());
    let mut answers = stream::select_all(answers);
    let mut stages = BTreeMap::new();
    let mut give_up_at: Option<Duration> = None;
    loop {
        let next = match give_up_at {
            Some(at) => {
                let time_left = at.saturating_sub(system.env.monotonic());
                let next = system.env.timeout(time_left, answers.next()).await;
                next.unwrap_or(None)
            }
            None => answers.next().await,
        };
        stages.extend(next);
        let has_decided = stages.values().any(|it| *it == MergeStage::Decided);
        if next.is_none() || has_decided || stages.len() == merge.replicas.len() {
            return;
        }
        if 2 * stages.len() > merge.replicas.len() {
            let wait = system.delays().for_write(limits::MERGE_STRAGGLER_WAIT);
            give_up_at.get_or_insert(system.env.monotonic() + wait);
        }
    }
}

/// Each stage that a node reaches. It never ends.
fn stages_of(
    node: NodeId,
    new_shard: ShardId,
    replicas: &ReplicaSet,
) -> impl Stream<Item = (NodeId, MergeStage)> + Send {
    stream::unfold(MergeStage::Unspecified, move |known| async move {
        loop {
            match ask(node, new_shard, known, replicas).await {
                Some(stage) if stage > known => return Some(((node, stage), stage)),
                Some(_) => {}
                None => replicas.system.env.sleep(limits::MERGE_POLL_MAX).await,
            }
        }
    })
}

/// `None`: the node does not answer.
async fn ask(
    node: NodeId,
    new_shard: ShardId,
    known: MergeStage,
    replicas: &ReplicaSet,
) -> Option<MergeStage> {
    let system = &replicas.system;
    if node == system.this {
        replicas.merge_passes(new_shard, known).await;
        return Some(replicas.merge_stage(new_shard));
    }
    let request = AwaitMergeRequest {
        founding: system.founding(),
        new_shard: new_shard.get(),
        known: known.into(),
    };
    let time_limit = system.delays().for_call(2 * limits::MERGE_ANSWER_WAIT);
    let call = system.calls.await_merge(node, request);
    let response = system.env.timeout(time_limit, call).await.ok()?.ok()?;
    Some(response.stage())
}

impl RunningNode {
    /// Says how far this node is with a merge. Waits a moment for more than the caller knows.
    pub async fn await_merge(&self, request: AwaitMergeRequest) -> AwaitMergeResponse {
        let new_shard = ShardId::new(request.new_shard);
        let passed = self.replicas.merge_passes(new_shard, request.known());
        let _ = self.env.timeout(limits::MERGE_ANSWER_WAIT, passed).await;
        let is_accepted = self.system.accepts_call(request.founding);
        let stage = is_accepted.then(|| self.replicas.merge_stage(new_shard));
        AwaitMergeResponse {
            stage: stage.unwrap_or_default().into(),
        }
    }
}
