//! Sends the calls of a history to a gateway, as commands and queries.

use std::num::NonZeroU32;
use std::time::Duration;

use quorate_check::extended::history::{Call, Order, Reply, Row};
use quorate_gateway::seams::{Dispatch, DispatchError, RecordKeys};
use quorate_proto::balance::HolderQuery;
use quorate_proto::command::{GatewayCommand, RecordSale, RecordSlip, SettleSale, VoidSale};
use quorate_proto::grant::GiveGrant;
use quorate_proto::id_scheme::IdScheme;
use quorate_proto::ids::CitizenKey;
use quorate_proto::query::Query;
use quorate_proto::register::statement::{CorrectRow, SetHold, Statement};
use quorate_proto::register::{BlockCards, Entitlement, Hold, SetRegisterRow};
use quorate_proto::sale::{Claims, Goods, SaleRequest, Terms, VoidBy};
use quorate_workload::Request;

use super::program::{self, parse};
use super::replies;
use crate::point_of_sale::{self, PointOfSale, cause, correction, device, site_code};

/// Sends a request that is no part of a file. `deadline` is on the gateway's monotonic clock.
pub(super) async fn send(gateway: &Dispatch, request: &Request, deadline: Duration) -> Reply {
    let answered = answer(gateway, request, deadline).await;
    answered.unwrap_or_else(|error| {
        let cause = cause(&error);
        match error {
            DispatchError::OutcomeUnknown => Reply::Unknown { cause },
            _ => Reply::NotDone { cause },
        }
    })
}

async fn answer(
    gateway: &Dispatch,
    request: &Request,
    deadline: Duration,
) -> Result<Reply, DispatchError> {
    let keys = record_keys(request.holder);
    if request.call.request().is_some() {
        let (outcome, at) = gateway
            .write_about(&keys, |key| command(request, key), deadline)
            .await?;
        return Ok(replies::to_command(&request.call, &outcome, at));
    }
    let query = |citizen| match &request.call {
        Call::Check(order) => Query::Check(sale(request, citizen, order)),
        _ => Query::Sales {
            citizen,
            program: program::id(),
            after: Vec::new(),
        },
    };
    let (answer, at) = gateway.read_about(&keys, query, deadline).await?;
    Ok(replies::to_query(&request.call, &answer, at))
}

pub(super) fn command(asked: &Request, citizen: CitizenKey) -> GatewayCommand {
    let (program, claims) = (program::id(), Claims::default());
    let by = asked.site.map_or_else(
        || VoidBy::Administrator(correction()),
        |site| VoidBy::Site(site_code(site)),
    );
    match &asked.call {
        Call::Check(_) | Call::List => unreachable!("a query has no request id"),
        Call::Import { .. } | Call::Undo { .. } => {
            unreachable!("a numbered import takes several commands")
        }
        Call::Sell { request, order } => GatewayCommand::RecordSale(RecordSale {
            request_id: *request,
            sale: sale(asked, citizen, order),
        }),
        Call::Slip {
            request,
            order,
            sold_ms,
        } => GatewayCommand::RecordSlip(RecordSlip {
            request_id: *request,
            sale: sale(asked, citizen, order),
            sold_at_ms: *sold_ms,
            device_id: device(),
            sequence: 1,
            answered_at_ms: None,
        }),
        Call::Settle {
            request,
            sale,
            lines,
        } => GatewayCommand::SettleSale(SettleSale {
            request_id: *request,
            citizen,
            program,
            sale_request_id: *sale,
            by,
            claims,
            lines: lines.iter().map(program::steps).collect(),
        }),
        Call::Void { request, sale } => GatewayCommand::VoidSale(VoidSale {
            request_id: *request,
            citizen,
            program,
            sale_request_id: *sale,
            by,
            claims,
        }),
        Call::Register { row, dated_ms, .. } => GatewayCommand::SetRegisterRow(SetRegisterRow {
            citizen,
            program,
            entitlement: entitlement(row),
            dated_ms: *dated_ms,
        }),
        Call::Correct {
            row, decided_ms, ..
        } => GatewayCommand::CorrectRow(CorrectRow {
            citizen,
            program,
            statement: Statement::of(entitlement(row)),
            decided_ms: *decided_ms,
        }),
        &Call::Hold {
            is_held,
            decided_ms,
            ..
        } => GatewayCommand::SetHold(SetHold {
            citizen,
            program,
            hold: Hold::new(is_held, decided_ms),
        }),
        Call::Grant { request, lines } => GatewayCommand::GiveGrant(GiveGrant::new(
            *request,
            HolderQuery::new(citizen, program, claims, IdScheme::KrRrn, None),
            lines.iter().map(program::steps).collect(),
            correction().case_number,
        )),
        &Call::Block { below_serial, .. } => GatewayCommand::BlockCards(BlockCards {
            citizen,
            program,
            below_serial,
        }),
    }
}

fn sale(request: &Request, citizen: CitizenKey, order: &Order) -> SaleRequest {
    let mut lines = order
        .lines
        .iter()
        .map(program::steps)
        .map(|(product, steps)| Goods {
            quantity: NonZeroU32::new(steps).expect("the load has no empty lines"),
            product: Some(product),
        });
    let site = request.site.expect("only sites sell");
    SaleRequest {
        program: program::id(),
        goods: lines.next().expect("an order has a line"),
        terms: Some(Box::new(Terms {
            more: lines.collect(),
            or_less: order.or_less,
            exception: order.exception.as_deref().map(parse),
            card_serial: order.card,
        })),
        ..PointOfSale { site }.sale(citizen, 1)
    }
}

pub(super) fn entitlement(row: &Row) -> Entitlement {
    Entitlement {
        class: parse(&row.class),
        members: row.members,
        until: row.until,
        then: row.then.as_deref().map(parse),
        from: None,
        reference: None,
        site: None,
        next: None,
    }
}

/// Holders are the citizens of `mask`, so each has records in two programs.
pub(super) fn record_keys(holder: u64) -> RecordKeys {
    RecordKeys {
        program: program::id(),
        ..point_of_sale::record_keys(holder)
    }
}
