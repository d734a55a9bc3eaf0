//! `SetRegisterRow`, which `CorrectRegisterRow` has superseded.

use std::time::Duration;

use quorate_gateway_access::{auth::Person, errors};
use quorate_gateway_api::{parse, service::Shared};
use quorate_proto::{
    admin::{SetRegisterRowRequest, SetRegisterRowResponse},
    command::GatewayCommand,
    limits::CORRECTION_TEXT_BYTES_MAX,
    register::{Entitlement, SetRegisterRow, statement::Statement},
};
use tonic::Status;

use super::{change, count_row, refuse_useless_row};
use crate::Admitted;

/// The values that a request would set.
pub(crate) async fn entitlement(
    shared: &Shared,
    request: &SetRegisterRowRequest,
    deadline: Duration,
) -> Result<Entitlement, Status> {
    parse::line("reason", &request.reason, CORRECTION_TEXT_BYTES_MAX)?;
    let map = shared.shard_map(deadline).await?;
    let program = crate::register::program(&map, &request.program)?;
    let read = Entitlement::read(&request.entitlement.clone().unwrap_or_default(), program);
    read.map_err(|error| {
        errors::invalid(&format!("entitlement.{}", error.field), error.to_string())
    })
}

pub(crate) async fn set(
    shared: &Shared,
    person: &Person,
    entitlement: Entitlement,
    admitted: &Admitted,
) -> Result<SetRegisterRowResponse, Status> {
    let statement = Statement::of_plain(entitlement);
    refuse_useless_row(shared, person, &statement, admitted.deadline).await?;
    count_row(shared, person, &statement, admitted).await?;
    let command = |citizen| {
        GatewayCommand::SetRegisterRow(SetRegisterRow {
            citizen,
            program: person.record.program,
            entitlement,
            dated_ms: None,
        })
    };
    let row = change(shared, person, command, admitted.deadline)
        .await?
        .row;
    Ok(SetRegisterRowResponse {
        row: Some((&row).into()),
    })
}
