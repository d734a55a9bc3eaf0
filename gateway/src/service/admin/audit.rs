//! Lists the audit log.

use std::sync::Arc;

use futures_util::{Stream, stream::try_unfold};
use quorate_proto::{
    admin::{self, ListAuditResponse},
    audit::{AuditEntry, OperatorAction, POSITION},
    limits::PAGE_ROWS_MAX,
    query::Query,
};
use tonic::Status;

use super::Admitted;
use crate::{directory::Target, dispatch::Answered, service::Shared};

/// Entries after this number, page by page; only those about `person`, if their pseudonyms are given.
pub(super) fn list(
    shared: Arc<Shared>,
    admitted: Admitted,
    after: u64,
    person: Option<Vec<String>>,
) -> impl Stream<Item = Result<ListAuditResponse, Status>> + Send + 'static {
    let start = (shared, admitted, after, person);
    try_unfold(start, |(shared, admitted, after, person)| async move {
        let query = Query::Audit {
            after,
            entries_max: PAGE_ROWS_MAX,
        };
        let position = Target::Position(POSITION);
        let page: Answered<Vec<AuditEntry>> =
            shared.read(position, query, admitted.deadline).await?;
        let Some(last) = page.answer.last().map(|entry| entry.number) else {
            return Ok(None);
        };
        let is_wanted = |entry: &AuditEntry| {
            let about = &entry.action.subject;
            person
                .as_ref()
                .is_none_or(|names| names.iter().any(|name| about.starts_with(name)))
        };
        let entries = page.answer.into_iter().filter(is_wanted).map(entry);
        let response = ListAuditResponse {
            entries: entries.collect(),
        };
        Ok(Some((response, (shared, admitted, last, person))))
    })
}

fn entry(entry: AuditEntry) -> admin::AuditEntry {
    let OperatorAction {
        operator,
        action,
        subject,
    } = entry.action;
    admin::AuditEntry {
        number: entry.number,
        at_ms: entry.at_ms,
        operator,
        action,
        subject,
        hash: entry.hash.to_vec().into(),
    }
}
