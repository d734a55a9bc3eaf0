//! Sends the calls of a history to a gateway, as commands and queries, and returns the replies.
//!
//! Sessions and national IDs are not simulated.

pub(crate) mod programs;
pub(crate) mod replies;

use std::num::NonZeroU32;
use std::time::Duration;

use quorate_check::history::{Call, Order, Reply, Row};
use quorate_gateway::seams::{Dispatch, DispatchError, RecordKeys};
use quorate_proto::balance::HolderQuery;
use quorate_proto::command::{CommandBody, RecordSale, RecordSlip, SettleSale, VoidSale};
use quorate_proto::grant::GiveGrant;
use quorate_proto::id_scheme::IdScheme;
use quorate_proto::ids::{CitizenKey, DeviceId, ProgramId, SiteCode, SiteKey, SiteType};
use quorate_proto::pepper::PepperName;
use quorate_proto::query::Query;
use quorate_proto::register::update::{CorrectRow, RowUpdate, SetHold};
use quorate_proto::register::{BlockCards, Entitlement, Hold};
use quorate_proto::sale::{Claims, Correction, Goods, SaleRequest, SaleSite, Terms, VoidBy};
use quorate_proto::site::Region;
use quorate_workload::Request;
pub use quorate_workload::request_id;

pub use programs::{Scheme, masks};
use programs::{parse, steps};
pub use replies::REJECTED;

/// The peppers that every gateway has. A cluster starts with the first.
pub const PEPPERS: [PepperName; 2] = [PepperName(0), PepperName(1 << 32)];

/// The program that every run has.
pub fn program() -> ProgramId {
    Scheme::Mask.id()
}

/// The only device of each site.
pub fn device() -> DeviceId {
    DeviceId::parse("device").expect("a valid id")
}

/// The keys of a citizen under all peppers. Both programs have the same citizens.
pub(crate) fn record_keys(scheme: Scheme, citizen: u64) -> RecordKeys {
    let key = |pepper: PepperName| (pepper, citizen_key(citizen ^ pepper.0));
    RecordKeys {
        program: scheme.id(),
        by_pepper: PEPPERS.map(key).into(),
    }
}

/// The key of a citizen. Neighbours are far apart on the ring.
pub fn citizen_key(citizen: u64) -> CitizenKey {
    // Fibonacci hashing.
    let position = citizen.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let mut key = [0; 16];
    key[..8].copy_from_slice(&position.to_be_bytes());
    key[8..].copy_from_slice(&citizen.to_be_bytes());
    CitizenKey::new(key)
}

/// The code of a site.
pub fn site_code(site: u64) -> SiteCode {
    SiteCode::parse(&format!("S{site:03}")).expect("a valid code")
}

/// The key of a site.
pub fn site_key(site: u64) -> SiteKey {
    SiteKey::of(&site_code(site))
}

/// Sends a request that is no part of a file. `deadline` is on the gateway's monotonic clock.
pub async fn send(
    gateway: &Dispatch,
    scheme: Scheme,
    request: &Request,
    deadline: Duration,
) -> Reply {
    let (keys, call) = (record_keys(scheme, request.holder), &request.call);
    let replied = if call.request().is_some() {
        let written = gateway.write_about(&keys, |key| command(scheme, request, key), deadline);
        written
            .await
            .map(|(outcome, at)| replies::to_command(scheme, call, &outcome, at))
    } else {
        let query = |citizen| match call {
            Call::Check(order) => Query::Check(sale(scheme, request, citizen, order)),
            _ => Query::Sales {
                citizen,
                program: scheme.id(),
                after: Vec::new(),
            },
        };
        let read = gateway.read_about(&keys, query, deadline);
        read.await
            .map(|(answer, at)| replies::to_query(scheme, call, &answer, at))
    };
    replied.unwrap_or_else(|error| match error {
        DispatchError::OutcomeUnknown => Reply::unknown(error),
        _ => Reply::not_done(cause(&error)),
    })
}

fn command(scheme: Scheme, asked: &Request, citizen: CitizenKey) -> CommandBody {
    let (program, claims) = (scheme.id(), Claims::default());
    let by = asked.site.map_or_else(
        || VoidBy::Administrator(correction()),
        |site| VoidBy::Site(site_code(site)),
    );
    match &asked.call {
        Call::Check(_) | Call::List => unreachable!("a query has no request id"),
        Call::Import { .. } | Call::Undo { .. } => {
            unreachable!("a numbered import takes several commands")
        }
        Call::Sell { request, order } => CommandBody::RecordSale(RecordSale {
            request_id: *request,
            sale: sale(scheme, asked, citizen, order),
        }),
        Call::Slip {
            request,
            order,
            sold_ms,
        } => CommandBody::RecordSlip(RecordSlip {
            request_id: *request,
            sale: sale(scheme, asked, citizen, order),
            sold_at_ms: *sold_ms,
            device_id: device(),
            sequence: 1,
            answered_at_ms: None,
        }),
        Call::Settle {
            request,
            sale,
            lines,
        } => CommandBody::SettleSale(SettleSale {
            request_id: *request,
            citizen,
            program,
            sale_request_id: *sale,
            by,
            claims,
            lines: lines.iter().map(steps).collect(),
        }),
        Call::Void { request, sale } => CommandBody::VoidSale(VoidSale {
            request_id: *request,
            citizen,
            program,
            sale_request_id: *sale,
            by,
            claims,
        }),
        Call::Correct {
            row, decided_ms, ..
        } => CommandBody::CorrectRow(CorrectRow {
            citizen,
            program,
            statement: RowUpdate::of(entitlement(row)),
            decided_ms: *decided_ms,
        }),
        &Call::Hold {
            is_held,
            decided_ms,
            ..
        } => CommandBody::SetHold(SetHold {
            citizen,
            program,
            hold: Hold::new(is_held, decided_ms),
        }),
        Call::Grant { request, lines } => CommandBody::GiveGrant(GiveGrant::new(
            *request,
            HolderQuery::new(citizen, program, claims, IdScheme::KrRrn, None),
            lines.iter().map(steps).collect(),
            correction().case_number,
        )),
        &Call::Block { below_serial, .. } => CommandBody::BlockCards(BlockCards {
            citizen,
            program,
            below_serial,
        }),
    }
}

fn sale(scheme: Scheme, request: &Request, citizen: CitizenKey, order: &Order) -> SaleRequest {
    // Terminals that sell masks name no product, and have no terms.
    let takes_lines = scheme == Scheme::Grain;
    let mut lines = order.lines.iter().map(steps).map(|(product, steps)| Goods {
        quantity: NonZeroU32::new(steps).expect("the load has no empty lines"),
        product: takes_lines.then_some(product),
    });
    SaleRequest {
        citizen,
        program: scheme.id(),
        goods: lines.next().expect("an order has a line"),
        site: SaleSite {
            code: site_code(request.site.expect("only sites sell")),
            site_type: SiteType::PHARMACY,
            region: Region::new("Seoul").expect("a short name"),
        },
        claims: Claims::default(),
        proxy: None,
        site_suspended: false,
        id_scheme: IdScheme::KrRrn,
        id_mismatch: false,
        terms: takes_lines.then(|| {
            Box::new(Terms {
                more: lines.collect(),
                or_less: order.or_less,
                exception: order.exception.as_deref().map(parse),
                card_serial: order.card,
            })
        }),
    }
}

pub(crate) fn entitlement(row: &Row) -> Entitlement {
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

/// What an administrator states with a change of a sale.
fn correction() -> Correction {
    Correction {
        case_number: "case".to_owned(),
        reason: "sold in error".to_owned(),
        operator: "operator".to_owned(),
    }
}

/// A rejected command is named by its error, which repeating it cannot change.
pub(crate) fn cause(error: &DispatchError) -> String {
    match error {
        DispatchError::Rejected(error) => format!("{REJECTED}{:?}", error.kind),
        error => error.to_string(),
    }
}
