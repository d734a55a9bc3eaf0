//! A terminal at a site: sends the calls of a history to a gateway, and returns the replies.
//!
//! Sessions and national IDs are not simulated.

use std::num::NonZeroU32;
use std::time::Duration;

use quorate_check::history::{
    Call, ListReply, Position, Purchase, Reply, SlipReply, Verdict, VoidReply,
};
use quorate_gateway::seams::{Dispatch, DispatchError, RecordKeys};
use quorate_proto::command::{GatewayCommand, RecordSale, RecordSlip, VoidSale};
use quorate_proto::id_scheme::IdScheme;
use quorate_proto::ids::{CitizenKey, DeviceId, ProgramId, SiteCode, SiteKey, SiteType};
use quorate_proto::outcome::{Outcome, SlipResult};
use quorate_proto::pepper::PepperName;
use quorate_proto::query::{Answer, Query};
use quorate_proto::sale::{self, Claims, Correction, Sale, SaleRequest, SaleSite, VoidBy};
use quorate_proto::site::Region;
use quorate_proto::v1::LogPosition;
pub use quorate_workload::request_id;

/// The cause of [`Reply::NotDone`] starts with this if the shard has rejected the request.
pub const REJECTED: &str = "rejected: ";

/// The peppers that every gateway has. A cluster starts with the first.
pub const PEPPERS: [PepperName; 2] = [PepperName(0), PepperName(1 << 32)];

/// The program that every run has.
pub fn program() -> ProgramId {
    ProgramId::parse("mask").expect("a valid id")
}

/// The only device of each site.
pub fn device() -> DeviceId {
    DeviceId::parse("device").expect("a valid id")
}

/// The keys of a citizen under all peppers.
pub(crate) fn record_keys(citizen: u64) -> RecordKeys {
    let key = |pepper: PepperName| (pepper, citizen_key(citizen ^ pepper.0));
    RecordKeys {
        program: program(),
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

/// A terminal at a site.
#[derive(Clone, Copy, Debug)]
pub struct PointOfSale {
    /// The site.
    pub site: u64,
}

impl PointOfSale {
    /// Makes a call through this gateway. `deadline` is on the gateway's monotonic clock.
    pub async fn call(
        self,
        gateway: &Dispatch,
        citizen: u64,
        call: Call,
        deadline: Duration,
    ) -> Reply {
        let keys = record_keys(citizen);
        if call.request().is_some() {
            let result = gateway.write_about(&keys, |key| self.command(key, call), deadline);
            return written(result.await, |outcome, at| {
                reply_to_command(outcome, place(at))
            });
        }
        let query = |citizen| match call {
            Call::Check { quantity } => Query::Check(self.sale(citizen, quantity)),
            _ => Query::Sales {
                citizen,
                program: program(),
                after: Vec::new(),
            },
        };
        match gateway.read_about(&keys, query, deadline).await {
            Ok((answer, at)) => reply_to_query(answer, place(at)),
            Err(error) => not_done(cause(&error)),
        }
    }

    fn command(self, citizen: CitizenKey, call: Call) -> GatewayCommand {
        let void = |request_id, sale_request_id, by| {
            GatewayCommand::VoidSale(VoidSale {
                request_id,
                citizen,
                program: program(),
                sale_request_id,
                by,
                claims: Claims::default(),
            })
        };
        match call {
            Call::Check { .. } | Call::List => unreachable!("a query has no request id"),
            Call::Sell { request, quantity } => GatewayCommand::RecordSale(RecordSale {
                request_id: request,
                sale: self.sale(citizen, quantity),
            }),
            Call::Void { request, sale } => void(request, sale, VoidBy::Site(site_code(self.site))),
            Call::Correct { request, sale } => {
                void(request, sale, VoidBy::Administrator(correction()))
            }
            Call::Slip {
                request,
                quantity,
                sold_ms,
            } => GatewayCommand::RecordSlip(RecordSlip {
                request_id: request,
                sale: self.sale(citizen, quantity),
                sold_at_ms: sold_ms,
                device_id: device(),
                sequence: 1,
                answered_at_ms: None,
            }),
        }
    }

    pub(crate) fn sale(self, citizen: CitizenKey, quantity: u32) -> SaleRequest {
        let quantity = NonZeroU32::new(quantity).expect("the load has no empty sales");
        SaleRequest {
            citizen,
            program: program(),
            goods: quantity.into(),
            site: SaleSite {
                code: site_code(self.site),
                site_type: SiteType::PHARMACY,
                region: Region::new("Seoul").expect("a short name"),
            },
            claims: Claims::default(),
            proxy: None,
            site_suspended: false,
            id_scheme: IdScheme::KrRrn,
            id_mismatch: false,
            terms: None,
        }
    }
}

/// What an administrator states with a change of a sale.
pub(crate) fn correction() -> Correction {
    Correction {
        case_number: "case".to_owned(),
        reason: "sold in error".to_owned(),
        operator: "operator".to_owned(),
    }
}

/// The reply to a command. An unexpected outcome counts as unknown, because the command was decided.
pub fn written(
    result: Result<(Outcome, LogPosition), DispatchError>,
    reply: impl FnOnce(Outcome, LogPosition) -> Option<Reply>,
) -> Reply {
    let unknown = |cause: String| Reply::Unknown { cause };
    match result {
        Ok((outcome, at)) => {
            reply(outcome, at).unwrap_or_else(|| unknown("an unexpected outcome".to_owned()))
        }
        Err(error @ DispatchError::OutcomeUnknown) => unknown(error.to_string()),
        Err(error) => not_done(cause(&error)),
    }
}

/// A rejected command is named by its error, which repeating it cannot change.
pub(crate) fn cause(error: &DispatchError) -> String {
    match error {
        DispatchError::Rejected(error) => format!("{REJECTED}{:?}", error.kind),
        error => error.to_string(),
    }
}

fn not_done(cause: impl ToString) -> Reply {
    Reply::NotDone {
        cause: cause.to_string(),
    }
}

fn reply_to_query(answer: Answer, position: Position) -> Reply {
    match answer {
        Answer::Check(answer) => Reply::Verdict(verdict(&answer, false, position)),
        Answer::Sales(sales) => Reply::Listed(ListReply {
            purchases: purchases(&sales.rows),
            position,
        }),
        _ => not_done("an unexpected answer"),
    }
}

fn reply_to_command(outcome: Outcome, position: Position) -> Option<Reply> {
    Some(match outcome {
        Outcome::Record(record) => {
            Reply::Verdict(verdict(&record.verdict, record.repeated, position))
        }
        Outcome::Void(void) => Reply::Voided(VoidReply {
            refused: void.refused,
            quantity: void.quantity,
            remaining: void.remaining,
            decided_ms: void.decided_at_ms,
            repeated: void.repeated,
            position,
        }),
        Outcome::Slip(slip) => match slip.result {
            SlipResult::Rejected(reason) => not_done(format!("{REJECTED}{reason}")),
            SlipResult::AwaitsConfirmation => not_done("it has more units than one sale may have"),
            outcome => Reply::HandedIn(SlipReply {
                outcome,
                over_by: slip.over_by,
                remaining: slip.remaining,
                position,
            }),
        },
        _ => return None,
    })
}

fn verdict(verdict: &sale::Verdict, repeated: bool, position: Position) -> Verdict {
    Verdict {
        denied: verdict.denied,
        remaining: verdict.remaining,
        limit: verdict.limit,
        window_ms: verdict.window,
        decided_ms: verdict.decided_at_ms,
        purchases: purchases(&verdict.sales),
        repeated,
        position,
    }
}

fn purchases(sales: &[Sale]) -> Vec<Purchase> {
    let purchase = |sale: &Sale| Purchase {
        request: sale.request_id,
        quantity: sale.quantity(),
        voided: sale.void().is_some(),
    };
    sales.iter().map(purchase).collect()
}

pub(crate) fn place(at: LogPosition) -> Position {
    Position {
        shard: at.shard,
        term: at.term,
        index: at.log_index,
        ordinal: at.ordinal,
    }
}
