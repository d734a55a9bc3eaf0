//! Settles a sale, for a terminal or for an operator.

use std::time::Duration;

use quorate_gateway_access::auth::Person;
use quorate_proto::{
    command::{CommandBody, SettleSale},
    ids::RequestId,
    sale::{VoidBy, contract::settled_lines},
    v1,
};
use tonic::Status;

use super::Shared;
use crate::{answers, parse};

/// The request ids of a settlement.
#[derive(Clone, Copy)]
pub struct Ids {
    pub(super) own: RequestId,
    pub(super) sale: RequestId,
}

impl Ids {
    /// Reads the request id of the settlement, and that of its sale.
    pub fn read(own: &str, sale: &str) -> Result<Self, Status> {
        Ok(Self {
            own: parse::request_id("request_id", own)?,
            sale: parse::request_id("sale_request_id", sale)?,
        })
    }
}

/// Settles a sale, for its terminal or for an operator.
pub async fn settle(
    shared: &Shared,
    person: &Person,
    ids: Ids,
    lines: &[v1::Line],
    by: VoidBy,
    deadline: Duration,
) -> Result<v1::SettleResponse, Status> {
    let map = shared.shard_map(deadline).await?;
    let program = parse::program(&map, person.record.program.as_str())?;
    let lines = settled_lines(program, lines).map_err(parse::wrong_lines)?;
    let command = |citizen| {
        CommandBody::SettleSale(SettleSale {
            request_id: ids.own,
            citizen,
            program: program.id(),
            sale_request_id: ids.sale,
            by: by.clone(),
            claims: person.claims,
            lines: lines.clone(),
        })
    };
    let settled = shared
        .write_about(person, command, ids.own, deadline)
        .await?;
    Ok(answers::settled(settled, program, ids.own))
}
