//! Deletes a replica that a repair has given up, after keeping the sales that the repaired shard lacks.
//!
//! The replica's state is read, and not its log: the state has only what was committed, and nothing of it is purged.
//!
//! Invariant: the replica is marked as deleted only after the kept sales are synced. A crash before that leaves the replica as it
//! was, and the next start repeats the work.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use quorate_core::{CoreError, ledger};
use quorate_proto::ids::{ReplicaId, ShardId};
use quorate_proto::mending::{KeptSale, Mending};
use quorate_proto::query::Page;
use quorate_proto::ring::RingRange;
use quorate_proto::shard_map::ShardInfo;

use super::Keeper;
use super::compare::{self, Unanswered};
use crate::limits;
use crate::storage::{StateView, StorageError, on_own_thread};

impl Keeper {
    /// Stops a data shard's replica, and does the rest in a task of its own. Until that ends, the replica's range stays claimed.
    pub(crate) async fn give_up(
        self: &Arc<Self>,
        shard: ShardId,
        replica: ReplicaId,
    ) -> Result<(), StorageError> {
        let Some(owned) = self.replicas.take_out(shard, replica).await? else {
            return Ok(());
        };
        self.rescuing.fetch_add(1, Ordering::Relaxed);
        let keeper = Arc::clone(self);
        self.replicas.system.env.spawn("rescue", async move {
            let replicas = &keeper.replicas;
            let deleted = async {
                keeper.rescue(shard).await?;
                keeper.rescuing.fetch_sub(1, Ordering::Relaxed);
                replicas.delete_taken_out(shard, replica, owned).await
            };
            if let Err(error) = deleted.await {
                replicas.system.failure.raise(error);
            }
        });
        Ok(())
    }

    async fn rescue(&self, shard: ShardId) -> Result<(), StorageError> {
        let facts = ledger::facts(&StateView(&*self.engine), shard).map_err(unreadable)?;
        let Some(range) = facts.range else {
            return Ok(());
        };
        let diverged_ms = self.diverged_ms(shard, range).await?;
        let since_ms = diverged_ms
            .min(facts.clock_ms)
            .saturating_sub(limits::RESCUE_MARGIN_MS);
        let (mut kept, mut after) = (0, Vec::new());
        loop {
            let page = self.scan(shard, since_ms, after).await?;
            for sales in page.rows.chunks(limits::KEPT_SALES_PER_PAGE) {
                let lacking = self.lacking(sales, range).await;
                self.store.add(&lacking).await?;
                kept += lacking.len();
            }
            after = page.next;
            if after.is_empty() {
                break;
            }
        }
        if kept > 0 {
            tracing::info!(
                %shard, sales = kept,
                "a replica that a repair gave up has sales that the ledger lacks; they are kept until a gateway has recorded them"
            );
        }
        Ok(())
    }

    /// Up to which instant the shards of the range have this replica's history, Unix milliseconds; 0 if that is not known.
    async fn diverged_ms(&self, shard: ShardId, range: RingRange) -> Result<i64, StorageError> {
        let own = ledger::book_notes(&StateView(&*self.engine), shard).map_err(unreadable)?;
        let Some(own) = own else {
            return Ok(0);
        };
        'again: loop {
            let mut diverged_ms = i64::MAX;
            for info in self.shards_in(range) {
                let notes = match compare::with_shard(&self.replicas, &info, Vec::new()).await {
                    Ok(compared) => compared.notes,
                    Err(Unanswered) if self.wait(range).await => continue 'again,
                    Err(Unanswered) => None,
                };
                let since_ms = notes.and_then(|it| it.first_difference_ms(&own));
                diverged_ms = diverged_ms.min(since_ms.unwrap_or(0));
            }
            return Ok(diverged_ms);
        }
    }

    /// Those of these sales of which the ledger lacks something, or which cannot be compared.
    async fn lacking(&self, sales: &[KeptSale], range: RingRange) -> Vec<KeptSale> {
        loop {
            let answers = compare::sales(&self.replicas, sales).await;
            if answers.contains(&Err(Unanswered)) && self.wait(range).await {
                continue;
            }
            let each = sales.iter().zip(answers);
            let lacking = each.filter(|(_, answer)| *answer != Ok(Mending::Nothing));
            return lacking.map(|(kept, _)| kept.clone()).collect();
        }
    }

    /// Pauses before the next attempt. That delays nothing else, because a new replica needs the leader too. Returns false at once
    /// if a repair waits for the range on this node, or if the range's leader may need the vote of this node.
    async fn wait(&self, range: RingRange) -> bool {
        let system = &self.replicas.system;
        let starts_here = |it: &ShardInfo| {
            let here = it.replica_on(system.this);
            here.is_some_and(|own| it.pending_repair().is_some() || !it.refilling.contains(&own))
        };
        if self.shards_in(range).iter().any(starts_here) {
            return false;
        }
        system.env.sleep(limits::COMPARISON_RETRY).await;
        true
    }

    fn shards_in(&self, range: RingRange) -> Vec<ShardInfo> {
        let map = self.replicas.system.views.borrow().clone();
        let all = map.iter().flat_map(|it| it.shards());
        let overlapping = all.filter(|info| info.range.is_some_and(|it| it.overlaps(range)));
        overlapping.cloned().collect()
    }

    async fn scan(
        &self,
        shard: ShardId,
        since_ms: i64,
        after: Vec<u8>,
    ) -> Result<Page<KeptSale>, StorageError> {
        let _permit = self.scans.acquire().await;
        let (env, engine) = (&self.replicas.system.env, Arc::clone(&self.engine));
        let reader = env.clone();
        let read = async move {
            reader.lower_priority();
            ledger::changed_sales(&StateView(&*engine), shard, since_ms, &after)
        };
        on_own_thread(env, "rescue", read)
            .await?
            .map_err(unreadable)
    }
}

fn unreadable(error: CoreError) -> StorageError {
    StorageError::new("reading a replica that was given up", error)
}
