//! Replaces replicas of this node by that of the shard into which they are merged (`docs/internals/adr/0046`).

use std::sync::Arc;

use futures_util::future::join_all;
use quorate_proto::ids::ShardId;
use quorate_proto::internal::MergeStage;
use quorate_proto::merge::Merge;
use quorate_proto::ring::RingRange;
use quorate_proto::shard_map::ShardInfo;

use super::ReplicaSet;
use crate::raft::{Group, merge_frozen, merge_logs};
use crate::shard::hosted;
use crate::storage::StorageError;

impl ReplicaSet {
    /// The replicas of both parts, if they are here and frozen for this merge.
    pub(crate) fn frozen_parts(&self, merge: &Merge) -> Option<[Arc<Group>; 2]> {
        let is_frozen = |group: &Arc<Group>| group.frozen().as_ref() == Some(merge);
        let [lower, upper] = merge.parts.map(|it| self.group(it).filter(is_frozen));
        Some([lower?, upper?])
    }

    /// Starts the new shard from both frozen replicas. Does nothing unless they are here.
    pub(crate) async fn merge(self: &Arc<Self>, merge: &Merge) -> Result<(), StorageError> {
        let Ok(_creating) = self.creation.acquire().await else {
            return Ok(());
        };
        let Some(parts) = self.frozen_parts(merge) else {
            return Ok(());
        };
        let has_led = parts[0].leadership().borrow().here;
        self.stop_all(&parts).await;
        let logs = parts.map(|group| (group.shard(), group));
        self.merged.write().extend(logs);
        merge_frozen(&*self.parts.engine, merge)?;
        self.open_prepared().await?;
        if let Some(group) = self.group(merge.new_shard).filter(|_| has_led) {
            group.campaign().await;
        }
        self.delete_logs_later(merge.parts.to_vec());
        Ok(())
    }

    /// Merges replicas that make up the range of a repaired shard, so that it can start from them.
    pub(crate) async fn merge_for_repair(
        self: &Arc<Self>,
        parts: &[Arc<Group>],
        repaired: &ShardInfo,
    ) -> Result<(), StorageError> {
        let (Ok(_creating), Some(first)) = (self.creation.acquire().await, parts.first()) else {
            return Ok(());
        };
        self.stop_all(parts).await;
        // One of them may have applied a split since it was chosen.
        let is_part = |claim: &RingRange| repaired.range.is_some_and(|it| it.includes(*claim));
        let mut claims = self.claims()?;
        claims.retain(|_, claim| is_part(claim));
        let shards: Vec<ShardId> = claims.into_keys().collect();
        let own = (first.replica(), self.system.this);
        let (engine, supported) = (&*self.parts.engine, self.parts.version.supported);
        merge_logs(engine, &shards, repaired, own, supported)?;
        self.open_prepared().await?;
        self.delete_logs_later(shards);
        Ok(())
    }

    /// The stopped replica of a merged shard, while this node has its log.
    pub(crate) fn merged_group(&self, shard: ShardId) -> Option<Arc<Group>> {
        self.merged.read().get(&shard).cloned()
    }

    /// How far this node is with the merge into this shard.
    pub(crate) fn merge_stage(&self, new_shard: ShardId) -> MergeStage {
        match *self.merge_stage.borrow() {
            (shard, stage) if shard == new_shard => stage,
            _ => MergeStage::Unspecified,
        }
    }

    /// Completes once this node is further with that merge than `known`.
    pub(crate) async fn merge_passes(&self, new_shard: ShardId, known: MergeStage) {
        let mut stages = self.merge_stage.subscribe();
        let has_passed = |now: &(ShardId, MergeStage)| now.0 == new_shard && now.1 > known;
        // The sender lives as long as this set.
        let _ = stages.wait_for(has_passed).await;
    }

    /// Notes that this node has come so far.
    pub(crate) fn reach_merge_stage(&self, new_shard: ShardId, stage: MergeStage) {
        self.merge_stage
            .send_modify(|known| *known = (new_shard, stage).max(*known));
        if stage == MergeStage::Decided {
            self.parts.ranges_changed.notify_one();
        }
    }

    async fn stop_all(&self, groups: &[Arc<Group>]) {
        for group in groups {
            self.replicas.write().remove(&group.shard());
        }
        join_all(groups.iter().map(|group| group.stop())).await;
    }

    fn delete_logs_later(self: &Arc<Self>, shards: Vec<ShardId>) {
        let replicas = Arc::downgrade(self);
        let expired = self.system.env.sleep(self.parts.log_keep_time);
        self.system.env.spawn("logs of merged shards", async move {
            expired.await;
            let Some(replicas) = replicas.upgrade() else {
                return;
            };
            for shard in shards {
                replicas.merged.write().remove(&shard);
                if let Ok(_deleting) = replicas.creation.acquire().await
                    && let Err(error) = hosted::delete_log(&replicas.parts, shard).await
                {
                    return replicas.system.failure.raise(error);
                }
            }
        });
    }
}
