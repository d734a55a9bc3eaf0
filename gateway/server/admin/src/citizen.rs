//! What a person bought, the correction of a sale, and the review of a slip.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt as _, stream::try_unfold};
use quorate_gateway_access::{auth::Person, errors};
use quorate_gateway_api::{
    answers, parse,
    service::{Shared, settle, slips::record::recorded},
};
use quorate_gateway_router::dispatch::{Answered, CallError};
use quorate_link::ClearId;
use quorate_proto::{
    admin::{
        CorrectSaleRequest, CorrectSaleResponse, ListCitizenSalesRequest, ListCitizenSalesResponse,
        ReviewLargeSaleRequest, ReviewLargeSaleResponse, SettleSaleRequest, SettleSaleResponse,
    },
    backup::StoredRow,
    command::{CommandBody, RecordSlip, ReviewLargeSale, UnlistSlip, VoidSale},
    desk::DeskAction,
    ids::{RequestId, SiteCode},
    limits,
    outcome::CommandErrorKind,
    query::{Page, Query},
    sale::{Correction, Sale, VoidBy},
    set_aside::RecordName,
    v1::UploadSlipsResponse,
};
use tonic::Status;

use super::{Admitted, awaited};
use crate::{Responses, Unrecorded, audit, desk, subject};

/// Every sale of the person, page by page.
pub(super) async fn list(
    shared: &Arc<Shared>,
    id: Option<ClearId>,
    request: ListCitizenSalesRequest,
    call: Unrecorded,
) -> Result<Responses<ListCitizenSalesResponse>, Status> {
    let person = call.person(shared, id, &request.program).await?;
    let admitted = desk::record(shared, call, DeskAction::Lookup, &subject(&person)).await?;
    let program = person.record.program;
    let start = (shared.clone(), admitted, person, Some(Vec::new()));
    let pages = try_unfold(start, move |(shared, admitted, person, after)| async move {
        let Some(after) = after else {
            return Ok(None);
        };
        let query = |citizen| Query::Sales {
            citizen,
            program,
            after: after.clone(),
        };
        let page: Answered<Page<Sale>> =
            shared.read_about(&person, query, admitted.deadline).await?;
        let Page { rows, next } = page.answer;
        let response = ListCitizenSalesResponse {
            purchases: answers::purchases(&rows, &shared.reader(program, None)),
        };
        let next = Some(next).filter(|next| !next.is_empty());
        Ok(Some((response, (shared, admitted, person, next))))
    });
    Ok(pages.boxed())
}

/// Undoes a sale of any site. The reason, the case number and the operator's name are stored with the sale.
pub(super) async fn correct(
    shared: &Shared,
    id: Option<ClearId>,
    request: CorrectSaleRequest,
    call: Unrecorded,
) -> Result<CorrectSaleResponse, Status> {
    let person = &call.person(shared, id, &request.program).await?;
    let (case, reason) = (&request.case_number, &request.reason);
    let about = about_sale(person, &request.sale_request_id, case, reason);
    let admitted = &desk::record(shared, call, DeskAction::Correction, &about).await?;
    let request_id = parse::request_id("request_id", &request.request_id)?;
    let sale_request_id = parse::request_id("sale_request_id", &request.sale_request_id)?;
    let correction = correction(request.reason, request.case_number, admitted)?;
    let command = |citizen| {
        CommandBody::VoidSale(VoidSale {
            request_id,
            citizen,
            program: person.record.program,
            sale_request_id,
            by: VoidBy::Administrator(correction.clone()),
            claims: person.claims,
        })
    };
    let voided = shared
        .write_about(person, command, request_id, admitted.deadline)
        .await?;
    Ok(CorrectSaleResponse {
        result: Some(answers::voided(
            voided,
            &shared.reader(person.record.program, None),
            request_id,
        )),
    })
}

/// Lowers a sale of any site. The reason, the case number and the operator's name are stored with the sale.
pub(super) async fn settle(
    shared: &Shared,
    id: Option<ClearId>,
    request: SettleSaleRequest,
    call: Unrecorded,
) -> Result<SettleSaleResponse, Status> {
    let person = &call.person(shared, id, &request.program).await?;
    let (case, reason) = (&request.case_number, &request.reason);
    let about = about_sale(person, &request.sale_request_id, case, reason);
    let admitted = &desk::record(shared, call, DeskAction::Correction, &about).await?;
    let ids = settle::Ids::read(&request.request_id, &request.sale_request_id)?;
    let by = VoidBy::Administrator(correction(request.reason, request.case_number, admitted)?);
    let settled = settle::settle(shared, person, ids, &request.lines, by, admitted.deadline);
    Ok(SettleSaleResponse {
        result: Some(settled.await?),
    })
}

/// Confirms or rejects a slip with more units than one sale may have. The reason, the case number and the operator's name
/// are stored with it.
pub(super) async fn review(
    shared: &Shared,
    id: Option<ClearId>,
    request: ReviewLargeSaleRequest,
    call: Unrecorded,
) -> Result<ReviewLargeSaleResponse, Status> {
    let person = match (id, &*request.site_code) {
        (id, "") => Some(call.person(shared, id, &request.program).await?),
        (None, _) => None,
        (Some(_), _) => {
            let why = "give the ID or the site, not both";
            return Err(errors::invalid("site_code", why));
        }
    };
    // The request id and the reason may lead to the person, so this subject is erased like the others.
    let unnamed = || format!("{} at site {}", audit::UNNAMED, request.site_code);
    let about = format!(
        "{}, {} paper sale {}, case {}: {}",
        person.as_ref().map_or_else(unnamed, subject),
        if request.confirmed {
            "confirming"
        } else {
            "rejecting"
        },
        request.request_id,
        request.case_number,
        request.reason
    );
    let admitted = desk::record(shared, call, DeskAction::Correction, &about).await?;
    let request_id = parse::request_id("request_id", &request.request_id)?;
    let by = correction(request.reason, request.case_number, &admitted)?;
    let review = |citizen, program, claims, original| ReviewLargeSale {
        request_id,
        citizen,
        program,
        confirmed: request.confirmed,
        by: by.clone(),
        claims,
        original,
    };
    let deadline = admitted.deadline;
    let (reviewed, program, warnings) = if let Some(person) = person {
        let original = original_slip(shared, &person, request_id, deadline).await?;
        let (program, claims) = (person.record.program, person.claims);
        let command = |citizen| {
            CommandBody::ReviewLargeSale(review(citizen, program, claims, original.clone()))
        };
        let reviewed = shared.write_about(&person, command, request_id, deadline);
        let reviewed = reviewed.await?;
        unlist_original(shared, &person, request_id, deadline).await?;
        (reviewed, program, person.warnings)
    } else {
        let site = parse::site_code(&request.site_code)?;
        let sale = awaited_at(shared, site, request_id, deadline).await?.sale;
        let command =
            CommandBody::ReviewListedSlip(review(sale.citizen, sale.program, sale.claims, None));
        let reviewed = shared.write(sale.citizen, command, Some(request_id), deadline);
        (reviewed.await?, sale.program, Vec::new())
    };
    let response = UploadSlipsResponse {
        request_id: request_id.to_string(),
        ..UploadSlipsResponse::default()
    };
    let reader = shared.reader(program, None);
    let result = Some(recorded(response, reviewed, warnings, &reader));
    Ok(ReviewLargeSaleResponse { result })
}

/// The report lists the original of a slip that was copied to the current pepper.
async fn unlist_original(
    shared: &Shared,
    person: &Person,
    request_id: RequestId,
    deadline: Duration,
) -> Result<(), Status> {
    let peppers = shared.shards.directory.peppers();
    if let Some(citizen) = peppers.and_then(|peppers| person.record.previous(peppers)) {
        let command = CommandBody::UnlistSlip(UnlistSlip {
            citizen,
            program: person.record.program,
            request_id,
        });
        let unlisted = shared.shards.write::<()>(citizen, &command, deadline).await;
        unlisted.map_err(|_| errors::outcome_unknown(Some(request_id)))?;
    }
    Ok(())
}

/// The row of a slip under the previous pepper, if it has one. Its copy under the current pepper expires while the original waits.
async fn original_slip(
    shared: &Shared,
    person: &Person,
    request_id: RequestId,
    deadline: Duration,
) -> Result<Option<StoredRow>, Status> {
    let map = shared.shard_map(deadline).await?;
    let peppers = map.view().peppers;
    let Some(citizen) = peppers.and_then(|peppers| person.record.previous(peppers)) else {
        return Ok(None);
    };
    let record = RecordName::new(citizen, person.record.program);
    let query = Query::KeptSlip { record, request_id };
    let read = shared.shards.read(citizen, &query, deadline).await;
    let kept: Answered<Page<StoredRow>> = read.map_err(|error| match error {
        // The shard does not have the gateway's peppers yet, or has newer ones.
        CallError::Rejected(error) if error.kind == CommandErrorKind::WrongPepper => {
            errors::unavailable(shared.env())
        }
        error => errors::call(error, None, shared.env()),
    })?;
    Ok(kept.answer.rows.into_iter().next())
}

/// The only slip of this site with this request id that awaits confirmation.
async fn awaited_at(
    shared: &Shared,
    site: SiteCode,
    request_id: RequestId,
    deadline: Duration,
) -> Result<RecordSlip, Status> {
    let map = shared.shard_map(deadline).await?;
    let is_it = |slip: &RecordSlip| slip.request_id == request_id && slip.sale.site.code == site;
    let mut found = awaited::find(shared, &map, is_it, deadline).await?;
    let why = match found.len() {
        1 => return Ok(found.remove(0)),
        0 => {
            "no paper sale of this site with this request id awaits confirmation; it may have been decided before"
        }
        _ => "paper sales to several people have this request id: give the person's ID",
    };
    Err(errors::invalid("request_id", why))
}

/// For the audit log.
fn about_sale(person: &Person, sale: &str, case: &str, reason: &str) -> String {
    format!("{}, sale {sale}, case {case}: {reason}", subject(person))
}

fn correction(
    reason: String,
    case_number: String,
    admitted: &Admitted,
) -> Result<Correction, Status> {
    let reason = parse::required_line("reason", &reason, limits::CORRECTION_TEXT_BYTES_MAX)?;
    let case_number =
        parse::required_line("case_number", &case_number, limits::CASE_NUMBER_BYTES_MAX)?;
    Ok(Correction {
        case_number,
        reason,
        operator: admitted.operator.clone(),
    })
}
