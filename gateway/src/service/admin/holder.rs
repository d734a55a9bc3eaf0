//! One holder: their row of the register, their limits and denials, and their cards.

use std::time::Duration;

use quorate_proto::{
    admin::{
        BlockCardsRequest, BlockCardsResponse, DeniedSale, GetHolderResponse,
        SetRegisterRowRequest, SetRegisterRowResponse,
    },
    command::GatewayCommand,
    ids::{CitizenKey, ClusterVersion},
    limits::CORRECTION_TEXT_BYTES_MAX,
    query::Query,
    register::{
        self, BlockCards, Entitlement, HolderAnswer, RegisterRow, RowOutcome, SetRegisterRow,
    },
    time::timestamp,
};
use tonic::Status;

use super::{
    Admitted,
    card_serial::{KnownCards, may_have_lost_blocks},
};
use crate::{answers, auth::Person, dispatch::Answered, errors, parse, service::Shared};

pub(super) async fn get(
    shared: &Shared,
    person: &Person,
    admitted: &Admitted,
) -> Result<GetHolderResponse, Status> {
    let Answered { answer, position } = find(shared, person, admitted.deadline).await?;
    let map = shared.shard_map(admitted.deadline).await?;
    let program = parse::program(&map, person.record.program.as_str())?;
    let reader = shared.reader(program.id(), None);
    let denied = |denial: register::DeniedSale| {
        let lines = denial.lines.iter().copied();
        let verdict = Answered {
            answer: denial.verdict,
            position,
        };
        DeniedSale {
            request_id: denial.request_id.to_string(),
            site_code: denial.site_code.to_string(),
            lines: lines
                .clone()
                .map(|it| program.line(it.product, it.quantity.get()))
                .collect(),
            verdict: Some(answers::verdict(verdict, lines, &reader, &[])),
        }
    };
    Ok(GetHolderResponse {
        row: answer.row.as_ref().map(Into::into),
        holder_class: answer.class.to_string(),
        rule_version: answer.rule.map(|it| it.to_string()).unwrap_or_default(),
        standings: answers::standings(&answer.standings, None, answer.rule, program),
        denials: answer.denials.into_iter().map(denied).collect(),
        read_at: Some(timestamp(answer.now_ms)),
    })
}

/// The values that a request would set.
pub(super) async fn entitlement(
    shared: &Shared,
    request: &SetRegisterRowRequest,
    deadline: Duration,
) -> Result<Entitlement, Status> {
    parse::line("reason", &request.reason, CORRECTION_TEXT_BYTES_MAX)?;
    let map = shared.shard_map(deadline).await?;
    let program = super::register::program(&map, &request.program)?;
    let read = Entitlement::read(&request.entitlement.clone().unwrap_or_default(), program);
    read.map_err(|error| {
        errors::invalid(&format!("entitlement.{}", error.field), error.to_string())
    })
}

/// For the audit log.
pub(super) fn describe(entitlement: &Entitlement) -> String {
    let Entitlement {
        class,
        members,
        until,
        then,
    } = entitlement;
    let until = until
        .map(|date| format!(" until {date}"))
        .unwrap_or_default();
    let then = then
        .map(|class| format!(", then {class}"))
        .unwrap_or_default();
    format!("class {class}{until}{then}, members {members}")
}

pub(super) async fn set(
    shared: &Shared,
    person: &Person,
    entitlement: Entitlement,
    admitted: &Admitted,
) -> Result<SetRegisterRowResponse, Status> {
    let command = |citizen| {
        GatewayCommand::SetRegisterRow(SetRegisterRow {
            citizen,
            program: person.record.program,
            entitlement,
            dated_ms: None,
        })
    };
    let row = change(shared, person, command, admitted.deadline).await?;
    Ok(SetRegisterRowResponse {
        row: Some((&row).into()),
    })
}

pub(super) async fn block_cards(
    shared: &Shared,
    person: &Person,
    request: &BlockCardsRequest,
    admitted: &Admitted,
) -> Result<BlockCardsResponse, Status> {
    parse::line("reason", &request.reason, CORRECTION_TEXT_BYTES_MAX)?;
    let map = shared.shard_map(admitted.deadline).await?;
    if parse::program(&map, &request.program)?.cards().is_none() {
        return Err(errors::invalid("program", "the program has no cards"));
    }
    let found = find(shared, person, admitted.deadline).await?.answer;
    // Read again: a repaired shard answers only once the view has its repair.
    let map = shared.shard_map(admitted.deadline).await?;
    let cards = KnownCards {
        valid_from: found.row.unwrap_or_default().card_serial,
        shown: person.card_serial,
        may_have_lost_blocks: may_have_lost_blocks(map.view()),
        now_ms: found.now_ms,
    };
    let below_serial = cards.block_below(request.below_serial).map_err(|unused| {
        let why = format!("no card has been issued with a serial of {unused} or more");
        errors::invalid("below_serial", why)
    })?;
    let command = |citizen| {
        GatewayCommand::BlockCards(BlockCards {
            citizen,
            program: person.record.program,
            below_serial,
        })
    };
    let row = change(shared, person, command, admitted.deadline).await?;
    Ok(BlockCardsResponse {
        row: Some((&row).into()),
    })
}

pub(super) async fn find(
    shared: &Shared,
    person: &Person,
    deadline: Duration,
) -> Result<Answered<HolderAnswer>, Status> {
    let map = shared.shard_map(deadline).await?;
    parse::require_version(&map, ClusterVersion::FIFTH, "program")?;
    let query = |citizen| Query::Holder {
        citizen,
        program: person.record.program,
        claims: person.claims,
    };
    shared.read_about(person, query, deadline).await
}

async fn change(
    shared: &Shared,
    person: &Person,
    command: impl Fn(CitizenKey) -> GatewayCommand,
    deadline: Duration,
) -> Result<RegisterRow, Status> {
    let changed = shared
        .shards
        .write_about::<RowOutcome>(&person.record, command, deadline)
        .await;
    let changed = changed.map_err(|error| errors::call(error, None, shared.env()))?;
    Ok(changed.answer.row)
}
