//! What a person bought, the correction of a sale, and the review of a slip.

use std::{sync::Arc, time::Duration};

use futures_util::{Stream, stream::try_unfold};
use quorate_gateway_access::{auth::Person, errors};
use quorate_gateway_api::{
    answers, parse,
    service::{Shared, settle, slips::record::recorded},
};
use quorate_gateway_router::dispatch::{Answered, CallError};
use quorate_gateway_view::versions::Feature;
use quorate_proto::{
    admin::{
        CorrectSaleRequest, CorrectSaleResponse, ListCitizenSalesResponse, ReviewLargeSaleRequest,
        ReviewLargeSaleResponse, SettleSaleRequest, SettleSaleResponse,
    },
    backup::StoredRow,
    command::{GatewayCommand, RecordSlip, ReviewLargeSale, UnlistSlip, VoidSale},
    ids::RequestId,
    limits,
    outcome::CommandErrorKind,
    query::{Page, Query},
    sale::{Correction, Sale, VoidBy},
    set_aside::RecordName,
    v1::UploadSlipsResponse,
};
use tonic::Status;

use super::{Admitted, awaited};

/// Every sale of the person, page by page.
pub(super) fn list(
    shared: Arc<Shared>,
    person: Person,
    admitted: Admitted,
) -> impl Stream<Item = Result<ListCitizenSalesResponse, Status>> + Send + use<> {
    let program = person.record.program;
    let start = (shared, admitted, person, Some(Vec::new()));
    try_unfold(start, move |(shared, admitted, person, after)| async move {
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
    })
}

/// Undoes a sale of any site. The reason, the case number and the operator's name are stored with the sale.
pub(super) async fn correct(
    shared: &Shared,
    person: &Person,
    request: CorrectSaleRequest,
    admitted: &Admitted,
) -> Result<CorrectSaleResponse, Status> {
    let request_id = parse::request_id("request_id", &request.request_id)?;
    let sale_request_id = parse::request_id("sale_request_id", &request.sale_request_id)?;
    let correction = correction(request.reason, request.case_number, admitted)?;
    let command = |citizen| {
        GatewayCommand::VoidSale(VoidSale {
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
    person: &Person,
    request: SettleSaleRequest,
    admitted: &Admitted,
) -> Result<SettleSaleResponse, Status> {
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
    person: Person,
    request: ReviewLargeSaleRequest,
    admitted: &Admitted,
) -> Result<ReviewLargeSaleResponse, Status> {
    let request_id = parse::request_id("request_id", &request.request_id)?;
    let by = correction(request.reason, request.case_number, admitted)?;
    let original = original_slip(shared, &person, request_id, admitted.deadline).await?;
    let command = |citizen| {
        GatewayCommand::ReviewLargeSale(ReviewLargeSale {
            request_id,
            citizen,
            program: person.record.program,
            confirmed: request.confirmed,
            by: by.clone(),
            claims: person.claims,
            original: original.clone(),
        })
    };
    let reviewed = shared
        .write_about(&person, command, request_id, admitted.deadline)
        .await?;
    // The report lists the original of a slip that was copied.
    let peppers = shared.shards.directory.peppers();
    if let Some(citizen) = peppers.and_then(|peppers| person.record.previous(peppers)) {
        let command = GatewayCommand::UnlistSlip(UnlistSlip {
            citizen,
            program: person.record.program,
            request_id,
        });
        let unlisted = shared
            .shards
            .write::<()>(citizen, &command, admitted.deadline)
            .await;
        unlisted.map_err(|_| errors::outcome_unknown(Some(request_id)))?;
    }
    let response = UploadSlipsResponse {
        request_id: request_id.to_string(),
        ..UploadSlipsResponse::default()
    };
    Ok(ReviewLargeSaleResponse {
        result: Some(recorded(
            response,
            reviewed,
            person.warnings,
            &shared.reader(person.record.program, None),
        )),
    })
}

/// The row of a slip under the previous pepper, if it has one. Its copy under the current pepper expires while the original waits.
async fn original_slip(
    shared: &Shared,
    person: &Person,
    request_id: RequestId,
    deadline: Duration,
) -> Result<Option<StoredRow>, Status> {
    let map = shared.shard_map(deadline).await?;
    let view = map.view();
    let previous = view.peppers.and_then(|it| person.record.previous(it));
    let Some(citizen) = previous.filter(|_| Feature::KeptSlips.is_on(&map)) else {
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

/// As [`review`], for a slip that is named by its site and its request id.
pub(super) async fn review_at_site(
    shared: &Shared,
    request: ReviewLargeSaleRequest,
    admitted: &Admitted,
) -> Result<ReviewLargeSaleResponse, Status> {
    let request_id = parse::request_id("request_id", &request.request_id)?;
    let site = parse::site_code(&request.site_code)?;
    let by = correction(request.reason, request.case_number, admitted)?;
    let map = shared.shard_map(admitted.deadline).await?;
    parse::require_version(&map, Feature::ReviewBySite.since(), "site_code")?;
    let is_it = |slip: &RecordSlip| slip.request_id == request_id && slip.sale.site.code == site;
    let found = awaited::find(shared, &map, is_it, admitted.deadline).await?;
    let sale = match &found[..] {
        [slip] => &slip.sale,
        [] => {
            let why = "no paper sale of this site with this request id awaits confirmation; it may have been decided before";
            return Err(errors::invalid("request_id", why));
        }
        _ => {
            let why = "paper sales to several people have this request id: give the person's ID";
            return Err(errors::invalid("request_id", why));
        }
    };
    let command = GatewayCommand::ReviewListedSlip(ReviewLargeSale {
        request_id,
        citizen: sale.citizen,
        program: sale.program,
        confirmed: request.confirmed,
        by,
        claims: sale.claims,
        original: None,
    });
    let reviewed = shared.write(sale.citizen, command, Some(request_id), admitted.deadline);
    let response = UploadSlipsResponse {
        request_id: request_id.to_string(),
        ..UploadSlipsResponse::default()
    };
    Ok(ReviewLargeSaleResponse {
        result: Some(recorded(
            response,
            reviewed.await?,
            Vec::new(),
            &shared.reader(sale.program, None),
        )),
    })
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
