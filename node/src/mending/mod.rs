//! Keeps the sales that only the replicas had which a repair gave up, until they are recorded again (`docs/internals/adr/0031`).
//!
//! `rescue` takes them from such a replica before it is deleted, `compare` asks the repaired shard what it lacks, and `store` has
//! the rows.
//!
//! Invariant: a kept sale is deleted only if the ledger has it or would have erased it, or if an operator discards it.

mod compare;
mod rescue;
mod store;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use quorate_proto::encoding;
use quorate_proto::internal::{KeptSalesRequest, KeptSalesResponse};
use quorate_proto::mending::{KeptSale, Mending};
use tokio::sync::Semaphore;

use self::store::Store;
use crate::limits;
use crate::shard::ReplicaSet;
use crate::storage::{Engine, LogQueue, StorageError};

/// The kept sales of this node.
pub(crate) struct Keeper {
    replicas: Arc<ReplicaSet>,
    engine: Arc<dyn Engine>,
    store: Store,
    /// Replicas that are stopped, and whose sales are still being compared.
    rescuing: AtomicU32,
    /// Limits the threads that read those replicas.
    scans: Semaphore,
}

impl Keeper {
    pub(crate) fn new(
        replicas: Arc<ReplicaSet>,
        engine: Arc<dyn Engine>,
        queue: LogQueue,
    ) -> Arc<Self> {
        let count = replicas.system.metrics.kept_sales.clone();
        Arc::new(Self {
            replicas,
            store: Store::new(Arc::clone(&engine), queue, count),
            engine,
            rescuing: AtomicU32::new(0),
            scans: Semaphore::new(limits::RESCUE_SCANS_AT_ONCE),
        })
    }

    /// Deletes the sales that terminals have sent again, that another node also had, or whose time is over. Runs until the node stops.
    pub(crate) async fn run(self: Arc<Self>) {
        if let Err(error) = self.review_regularly().await {
            self.replicas.system.failure.raise(error);
        }
    }

    /// Answers a gateway with one page.
    pub(crate) async fn page(
        &self,
        request: &KeptSalesRequest,
    ) -> Result<KeptSalesResponse, StorageError> {
        // Read first: a rescue that ends meanwhile may have added sales before this page.
        let replicas_unread = self.rescuing.load(Ordering::Relaxed);
        let page = self.store.page(&request.after)?;
        let lacking = if request.discard {
            self.store.delete(&page.rows).await?;
            let discarded = page.rows.into_iter();
            discarded.map(|kept| (kept, Mending::Nothing)).collect()
        } else {
            self.review(page.rows).await?
        };
        Ok(KeptSalesResponse {
            sales: encoding::encode(&lacking).into(),
            next: page.next.into(),
            replicas_unread,
        })
    }

    async fn review_regularly(&self) -> Result<(), StorageError> {
        self.store.count().await?;
        loop {
            let env = &self.replicas.system.env;
            env.sleep(limits::KEPT_SALES_REVIEW_INTERVAL).await;
            let mut after = Vec::new();
            while !self.store.is_empty() {
                let page = self.store.page(&after)?;
                self.review(page.rows).await?;
                after = page.next;
                if after.is_empty() {
                    break;
                }
                env.sleep(limits::KEPT_SALES_REVIEW_PAUSE).await;
            }
        }
    }

    /// Deletes those of these sales of which the ledger lacks nothing, and returns the others.
    async fn review(&self, sales: Vec<KeptSale>) -> Result<Vec<(KeptSale, Mending)>, StorageError> {
        let answers = compare::sales(&self.replicas, &sales).await;
        let (mut done, mut lacking) = (Vec::new(), Vec::new());
        for (kept, answer) in sales.into_iter().zip(answers) {
            match answer {
                Ok(Mending::Nothing) => done.push(kept),
                Ok(mending) => lacking.push((kept, mending)),
                Err(why) => lacking.push((kept, Mending::Blocked(why.to_string()))),
            }
        }
        self.store.delete(&done).await?;
        Ok(lacking)
    }
}
