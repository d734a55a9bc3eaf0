//! The audit log, verified from its first entry. Reading it is an operator's call that leaves an entry itself, so the page asks
//! for it only when the operator does.

use std::collections::VecDeque;

use quorate_client::AdminClient;
use quorate_common::{exit::Failure, ui::json};
use quorate_proto::admin::{AuditEntry, ListAuditRequest};
use serde_json::{Value, json};

use super::Desk;
use crate::audit_chain::Chain;

/// The newest entries, which are shown.
const ENTRIES_SHOWN: usize = 100;

/// What was read so far. The next time, only later entries are read, and must continue it.
pub(super) struct AuditLog {
    chain: Chain,
    newest: VecDeque<AuditEntry>,
}

impl Default for AuditLog {
    fn default() -> Self {
        Self {
            chain: Chain::new(None),
            newest: VecDeque::new(),
        }
    }
}

impl AuditLog {
    fn add(&mut self, entry: AuditEntry) {
        self.chain.add(&entry);
        self.newest.push_front(entry);
        self.newest.truncate(ENTRIES_SHOWN);
    }
}

impl Desk {
    pub(super) async fn audit(&self) -> Result<Value, Failure> {
        let mut log = self.audit.lock().await;
        let request = ListAuditRequest {
            after: log.chain.number(),
            citizen: None,
        };
        let mut pages = self.pages(request, AdminClient::list_audit).await?;
        while let Some(page) = pages.next().await? {
            page.entries.into_iter().for_each(|entry| log.add(entry));
        }
        Ok(json!({
            "entries": log.newest.iter().map(json::value).collect::<Vec<_>>(),
            "total": log.chain.number(),
            "last": log.chain.last(),
            "fault": log.chain.fault(),
        }))
    }
}
