//! Finds the last completed backup in the audit log, so that every gateway knows it, also after a restart.
//!
//! The log is read only for a scrape or a status, and each entry only once.

use std::{sync::Arc, time::Duration};

use quorate_gateway_router::dispatch::{CallError, Dispatcher};
use quorate_gateway_view::directory::Target;
use quorate_proto::{
    audit::{AuditEntry, POSITION},
    limits::PAGE_ROWS_MAX,
    query::Query,
};
use tokio::sync::{Mutex, Notify, watch};

use crate::limits;

/// When the last backup was completed.
#[derive(Default)]
pub struct LastBackup {
    completed_ms: watch::Sender<Option<i64>>,
    scraped: Notify,
    progress: Mutex<Progress>,
}

/// How far the audit log has been read.
#[derive(Default)]
struct Progress {
    last_number: u64,
    completed_ms: i64,
}

impl LastBackup {
    /// What the audit log calls the completion of a backup.
    pub(crate) const ACTION: &str = "complete-backup";

    /// Unix milliseconds, as of the scrape before; 0 if there is no backup, `None` until the whole log has been read.
    pub(super) fn read(&self) -> Option<i64> {
        self.scraped.notify_one();
        *self.completed_ms.borrow()
    }

    /// Unix milliseconds, as of now if the log can be read in this time; otherwise as of the last complete read.
    pub async fn read_now(&self, shards: &Dispatcher, time_limit: Duration) -> Option<i64> {
        let _too_slow = shards.env.timeout(time_limit, self.update(shards)).await;
        *self.completed_ms.borrow()
    }

    /// Never returns.
    pub async fn follow(self: Arc<Self>, shards: Dispatcher) {
        loop {
            self.scraped.notified().await;
            self.update(&shards).await;
            shards.env.sleep(limits::BACKUP_CHECK_PAUSE).await;
        }
    }

    async fn update(&self, shards: &Dispatcher) {
        let mut progress = self.progress.lock().await;
        match progress.read_to_end(shards).await {
            Ok(()) => drop(self.completed_ms.send_replace(Some(progress.completed_ms))),
            Err(error) => tracing::debug!(?error, "cannot read the audit log for backups"),
        }
    }
}

impl Progress {
    async fn read_to_end(&mut self, shards: &Dispatcher) -> Result<(), CallError> {
        loop {
            let query = Query::Audit {
                after: self.last_number,
                entries_max: PAGE_ROWS_MAX,
            };
            let deadline = shards.env.monotonic() + limits::CALL_TIMEOUT_DEFAULT;
            let page = shards.read(Target::Position(POSITION), &query, deadline);
            let entries: Vec<AuditEntry> = page.await?.answer;
            if entries.is_empty() {
                return Ok(());
            }
            for entry in entries {
                self.last_number = entry.number;
                if entry.action.action == LastBackup::ACTION {
                    self.completed_ms = entry.at_ms;
                }
            }
        }
    }
}
