//! Lists the audit log, or searches it for a person and says what could not be searched.

use std::sync::Arc;

use futures_util::{StreamExt as _, stream::try_unfold};
use quorate_gateway_access::methods::actions;
use quorate_gateway_api::service::Shared;
use quorate_gateway_router::dispatch::Answered;
use quorate_gateway_view::directory::Target;
use quorate_link::ClearId;
use quorate_proto::{
    admin::{self, ListAuditRequest, ListAuditResponse},
    audit::{AuditEntry, ERASED, OperatorAction, POSITION},
    ids::PepperEpoch,
    limits::PAGE_ROWS_MAX,
    query::Query,
};
use tonic::Status;

use crate::{Admitted, Responses, Unrecorded};

/// The actions on tables of holders.
const ON_TABLES: [&str; 5] = [
    actions::END_LACKING,
    actions::IMPORT_REGISTER,
    actions::ISSUE_CARDS,
    actions::PLAN_IMPORT,
    actions::UNDO_IMPORT,
];

/// Begins the subject of a call about a sale whose holder the operator has not named.
pub(super) const UNNAMED: &str = "person unnamed";

/// A search for one person.
struct Search {
    pseudonyms: Vec<String>,
    /// Entries with lower numbers name people under peppers that are retired.
    comparable_from: u64,
}

/// The entries after a number, page by page; only those about a person, if the request has an ID.
pub(super) async fn list(
    shared: &Arc<Shared>,
    id: Option<ClearId>,
    request: ListAuditRequest,
    call: Unrecorded,
) -> Result<Responses<ListAuditResponse>, Status> {
    let person = id.map(|id| shared.auth.pseudonyms(id)).transpose()?;
    let about = person.iter().flatten().last();
    let admitted = call
        .record(shared, about.map_or("all entries", String::as_str))
        .await?;
    let search = match person {
        Some(pseudonyms) => Some(Search {
            pseudonyms,
            comparable_from: comparable_from(shared, &admitted).await?,
        }),
        None => None,
    };
    let start = (shared.clone(), admitted, request.after, search);
    let pages = try_unfold(start, |(shared, admitted, after, search)| async move {
        let page = page(&shared, &admitted, after).await?;
        let Some(last) = page.last().map(|entry| entry.number) else {
            return Ok(None);
        };
        let mut response = ListAuditResponse::default();
        for found in page {
            match &search {
                Some(search) => search.sort(found, &mut response),
                None => response.entries.push(entry(found)),
            }
        }
        Ok(Some((response, (shared, admitted, last, search))))
    });
    Ok(pages.boxed())
}

impl Search {
    fn sort(&self, found: AuditEntry, response: &mut ListAuditResponse) {
        let OperatorAction {
            action, subject, ..
        } = &found.action;
        if self.pseudonyms.iter().any(|name| subject.starts_with(name)) {
            response.entries.push(entry(found));
        } else if subject == ERASED {
            response.erased_entries += 1;
        } else if found.without_person().is_some() && !subject.starts_with(UNNAMED) {
            response.entries_under_retired_pepper += u32::from(found.number < self.comparable_from);
        } else if subject.starts_with(UNNAMED) || ON_TABLES.contains(&action.as_str()) {
            response.unnamed_entries.push(entry(found));
        }
    }
}

/// The number of the entry with which the oldest pepper that the cluster still has came into use.
async fn comparable_from(shared: &Shared, admitted: &Admitted) -> Result<u64, Status> {
    let peppers = shared.shards.directory.peppers();
    let peppers = peppers.filter(|it| it.oldest_epoch() > PepperEpoch::FIRST);
    let Some(oldest) = peppers
        .and_then(|it| it.names().last())
        .map(|it| it.to_string())
    else {
        return Ok(0);
    };
    let is_replacement = |it: &&AuditEntry| {
        it.action.action == actions::REPLACE_PEPPER && it.action.subject.contains(&oldest)
    };
    // An earlier attempt may have failed, so the last one counts. Without any, no entry is known to be comparable.
    let (mut after, mut from) = (0, u64::MAX);
    loop {
        let page = page(shared, admitted, after).await?;
        from = page
            .iter()
            .rfind(is_replacement)
            .map_or(from, |it| it.number);
        let Some(last) = page.last() else {
            return Ok(from);
        };
        after = last.number;
    }
}

async fn page(shared: &Shared, admitted: &Admitted, after: u64) -> Result<Vec<AuditEntry>, Status> {
    let query = Query::Audit {
        after,
        entries_max: PAGE_ROWS_MAX,
    };
    let page: Answered<_> = shared
        .read(Target::Position(POSITION), query, admitted.deadline)
        .await?;
    Ok(page.answer)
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
