//! The rows of the kept sales. They are in the log family, so they belong to no replica, and are durable once they are written.

use std::sync::Arc;

use prometheus_client::metrics::gauge::Gauge;
use quorate_core::{codec, keys};
use quorate_proto::mending::KeptSale;
use quorate_proto::query::Page;
use tokio::sync::Mutex;

use crate::limits;
use crate::storage::{Engine, Family, LogQueue, RowOp, StorageError};

const ACTION: &str = "keeping the sales of a replica that was given up";

pub(super) struct Store {
    engine: Arc<dyn Engine>,
    queue: LogQueue,
    /// The number of rows.
    count: Gauge,
    /// Held while rows change or are counted.
    writing: Mutex<()>,
}

impl Store {
    /// It counts as empty until [`Store::count`] was called.
    pub(super) fn new(engine: Arc<dyn Engine>, queue: LogQueue, count: Gauge) -> Self {
        Self {
            engine,
            queue,
            count,
            writing: Mutex::default(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.count.get() == 0
    }

    /// Counts the rows of earlier runs.
    pub(super) async fn count(&self) -> Result<(), StorageError> {
        let _writing = self.writing.lock().await;
        let (mut rows, mut after) = (0, Vec::new());
        loop {
            let page = self.page(&after)?;
            rows += page.rows.len() as i64;
            after = page.next;
            if after.is_empty() {
                self.count.set(rows);
                return Ok(());
            }
            tokio::task::yield_now().await;
        }
    }

    /// The sales after a [`Page::next`]; empty: the first ones. Those of one holder are in the order in which they were recorded.
    pub(super) fn page(&self, after: &[u8]) -> Result<Page<KeptSale>, StorageError> {
        let (first, end) = keys::raft::kept_sales();
        let first = first.max([after, &[0]].concat()).min(end.clone());
        let (mut rows, mut is_full) = (Vec::new(), false);
        let scanned = self.engine.scan(Family::Log, &first, &end, &mut |_, row| {
            is_full = rows.len() == limits::KEPT_SALES_PER_PAGE;
            if is_full {
                return Err(StorageError::new(ACTION, "the page is full"));
            }
            rows.push(codec::decode(row).map_err(|error| StorageError::new(ACTION, error))?);
            Ok(())
        });
        if !is_full {
            scanned?;
        }
        let next = rows.last().filter(|_| is_full).map(keys::raft::kept_sale);
        Ok(Page {
            rows,
            next: next.unwrap_or_default(),
        })
    }

    /// Idempotent, and durable on return.
    pub(super) async fn add(&self, sales: &[KeptSale]) -> Result<(), StorageError> {
        self.write(sales, |key, kept| RowOp::Put(key, codec::encode(kept)))
            .await
    }

    /// Idempotent, and durable on return.
    pub(super) async fn delete(&self, sales: &[KeptSale]) -> Result<(), StorageError> {
        self.write(sales, |key, _| RowOp::Delete(key)).await
    }

    async fn write(
        &self,
        sales: &[KeptSale],
        change: fn(Vec<u8>, &KeptSale) -> RowOp,
    ) -> Result<(), StorageError> {
        if sales.is_empty() {
            return Ok(());
        }
        let _writing = self.writing.lock().await;
        let (mut rows, mut growth) = (Vec::new(), 0);
        for kept in sales {
            let key = keys::raft::kept_sale(kept);
            let existed = self.engine.get(Family::Log, &key)?.is_some();
            let row = change(key, kept);
            growth += i64::from(matches!(row, RowOp::Put(..))) - i64::from(existed);
            rows.push(row);
        }
        self.queue.write_rows_synced(ACTION, rows).await?;
        self.count.inc_by(growth);
        Ok(())
    }
}
