//! Gives one holder more than the ration, once.

use quorate_gateway_api::{answers, parse, service::Shared};
use quorate_link::ClearId;
use quorate_proto::{
    admin::{GrantRefusal, GrantRequest, GrantResponse},
    command::CommandBody,
    desk::DeskAction,
    grant::{GiveGrant, GrantOutcome},
    limits::{CASE_NUMBER_BYTES_MAX, CORRECTION_TEXT_BYTES_MAX},
    sale::contract::granted_lines,
    time::timestamp,
};
use tonic::Status;

use super::{Unrecorded, desk::Work, subject};

/// The holder's record keeps the case number. The reason and the operator's name are only in the audit log.
pub(super) async fn give(
    shared: &Shared,
    id: Option<ClearId>,
    request: GrantRequest,
    call: Unrecorded,
) -> Result<GrantResponse, Status> {
    let deadline = call.admitted.deadline;
    let person = shared.person(id, &request.program, deadline).await?;
    person.refuse_mistyped()?;
    let request_id = parse::request_id("request_id", &request.request_id)?;
    let reason = parse::required_line("reason", &request.reason, CORRECTION_TEXT_BYTES_MAX)?;
    let case = parse::required_line("case_number", &request.case_number, CASE_NUMBER_BYTES_MAX)?;
    let map = shared.shard_map(deadline).await?;
    let program = parse::program(&map, &request.program)?;

    let lines = granted_lines(program, &request.lines).map_err(parse::wrong_lines)?;

    let goods = lines.iter().map(|(product, steps)| {
        let line = program.line(Some(*product), *steps);
        format!("{product}={}", line.quantity)
    });
    let goods = goods.collect::<Vec<_>>().join(", ");
    // The request id shows which entries are attempts at the same grant.
    let who = subject(&person);
    let about = format!("{who}, grant {request_id} of {goods}, case {case}: {reason}");
    let admitted = call.record(shared, &about).await?;
    let grant = format!("{who}, {request_id}, {goods}");
    let work = Work {
        granted: &lines,
        ..Work::new(DeskAction::Grant, &grant)
    };
    work.begin(shared, &admitted).await?;

    let command = |citizen| {
        let (holder, lines) = (person.query(citizen), lines.clone());
        CommandBody::GiveGrant(GiveGrant::new(request_id, holder, lines, case.clone()))
    };
    let given = shared.write_about::<GrantOutcome>(&person, command, request_id, deadline);
    let outcome = given.await?.answer;
    if outcome.refused.is_some() {
        work.withdraw(shared, &map, &admitted).await;
    }
    Ok(GrantResponse {
        granted: outcome.refused.is_none(),
        refusal: outcome
            .refused
            .map_or(0, |it| GrantRefusal::from(it).into()),
        lines: answers::lines(&outcome.lines, program),
        decided_at: Some(timestamp(outcome.decided_at_ms)),
        request_id: request_id.to_string(),
        repeated_answer: outcome.repeated,
    })
}
