//! Sends the calls of a history to a gateway, as commands and queries.

use std::num::NonZeroU32;
use std::time::Duration;

use quorate_check::extended::history::{Call, Order, Outcome as Decided, Reply, Row};
use quorate_gateway::seams::{Dispatch, DispatchError, RecordKeys};
use quorate_proto::command::{GatewayCommand, RecordSale, RecordSlip, SettleSale, VoidSale};
use quorate_proto::ids::CitizenKey;
use quorate_proto::outcome::Outcome;
use quorate_proto::query::Query;
use quorate_proto::register::{BlockCards, Entitlement, ImportRegisterRows, SetRegisterRow};
use quorate_proto::sale::{Claims, Goods, SaleRequest, Terms, VoidBy};
use quorate_workload::Request;

use super::program::{self, parse};
use super::replies;
use crate::point_of_sale::{self, PointOfSale, cause, correction, device, site_code};

/// Makes one call: a request, or the rows of an import. Returns a reply for each. `deadline` is on the gateway's monotonic clock.
pub(super) async fn send(
    gateway: &Dispatch,
    requests: &[Request],
    deadline: Duration,
) -> Vec<Reply> {
    let replies = match requests {
        [request] => send_one(gateway, request, deadline)
            .await
            .map(|reply| vec![reply]),
        rows => import(gateway, rows, deadline).await,
    };
    replies.unwrap_or_else(|error| {
        let cause = cause(&error);
        let reply = match error {
            DispatchError::OutcomeUnknown => Reply::Unknown { cause },
            _ => Reply::NotDone { cause },
        };
        vec![reply; requests.len()]
    })
}

async fn send_one(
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

/// Sends all rows to the shard of the first. Those that it skips are repeated one by one, as a gateway does.
async fn import(
    gateway: &Dispatch,
    rows: &[Request],
    deadline: Duration,
) -> Result<Vec<Reply>, DispatchError> {
    let keys = record_keys(rows[0].holder);
    let command = |first: CitizenKey| {
        let mut peppers = keys.by_pepper.iter();
        let pepper = peppers.position(|(_, key)| key.in_epoch(first.epoch()) == first);
        let pepper = pepper.expect("the gateway takes one of the keys");
        let mut import = ImportRegisterRows {
            program: program::id(),
            dated_ms: 0,
            rows: Vec::new(),
        };
        for Request { holder, call, .. } in rows {
            let Call::Register {
                row,
                dated_ms: Some(dated_ms),
                ..
            } = call
            else {
                unreachable!("an import has only dated rows");
            };
            let key = record_keys(*holder).by_pepper[pepper].1;
            import
                .rows
                .push((key.in_epoch(first.epoch()), entitlement(row)));
            import.dated_ms = *dated_ms;
        }
        GatewayCommand::ImportRegisterRows(import)
    };
    let (outcome, at) = gateway.write_about(&keys, command, deadline).await?;
    let reply = |index: usize| match &outcome {
        Outcome::RegisterImport(import) if import.changes[index].is_some() => {
            replies::plain(Decided::Done.into(), at)
        }
        // An earlier attempt of the gateway may have set it.
        _ => Reply::Unknown {
            cause: "the shard has skipped the row".to_owned(),
        },
    };
    Ok((0..rows.len()).map(reply).collect())
}

fn command(asked: &Request, citizen: CitizenKey) -> GatewayCommand {
    let (program, claims) = (program::id(), Claims::default());
    let by = asked.site.map_or_else(
        || VoidBy::Administrator(correction()),
        |site| VoidBy::Site(site_code(site)),
    );
    match &asked.call {
        Call::Check(_) | Call::List => unreachable!("a query has no request id"),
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

fn entitlement(row: &Row) -> Entitlement {
    Entitlement {
        class: parse(&row.class),
        members: row.members,
        until: row.until,
        then: row.then.as_deref().map(parse),
        from: None,
        reference: None,
    }
}

/// Holders are the citizens of `mask`, so each has records in two programs.
fn record_keys(holder: u64) -> RecordKeys {
    RecordKeys {
        program: program::id(),
        ..point_of_sale::record_keys(holder)
    }
}
