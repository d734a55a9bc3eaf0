//! Converts the answers of the client library to the replies of a history.

use quorate_client::{ReadError, WriteError};
use quorate_proto::{
    ids::RequestId,
    outcome::SlipResult,
    sale::{DenialReason, VoidRefusal, Window},
    time,
    v1::{self, SlipOutcome},
};

use super::{ListReply, Position, Purchase, Reply, SlipReply, Verdict, VoidReply};

/// An answer without a log position, a time, a reason or a request id cannot be checked.
pub(crate) const INCOMPLETE: &str = "a field of the answer is missing or unknown";

/// The reply to a check.
#[must_use]
pub fn checked(answer: &Result<v1::Verdict, ReadError>) -> Reply {
    match answer {
        Ok(answer) => verdict(answer, false).map_or_else(|| not_done(INCOMPLETE), Reply::Verdict),
        Err(error) => not_done(error),
    }
}

/// The reply to a sale.
#[must_use]
pub fn recorded(answer: &Result<v1::RecordResponse, WriteError>) -> Reply {
    written(answer, |answer| {
        verdict(answer.verdict.as_ref()?, answer.repeated_answer).map(Reply::Verdict)
    })
}

/// The reply to a void or a correction.
#[must_use]
pub fn voided(answer: &Result<v1::VoidResponse, WriteError>) -> Reply {
    written(answer, |answer| {
        let refused = match answer.voided {
            true => None,
            false => Some(VoidRefusal::from_number(answer.refusal() as u32)?),
        };
        Some(Reply::Voided(VoidReply {
            refused,
            quantity: answer.quantity,
            remaining: answer.remaining,
            decided_ms: unix_ms(answer.decided_at)?,
            repeated: answer.repeated_answer,
            position: position(answer.position)?,
        }))
    })
}

/// The reply to a slip: its answer, if there was one, and how the stream ended.
#[must_use]
pub fn handed_in(answer: Option<v1::UploadSlipsResponse>, ended: Result<(), ReadError>) -> Reply {
    let Some(answer) = answer else {
        let why = ended.err().map(|error| error.to_string());
        return unknown(why.unwrap_or_default());
    };
    let outcome = match answer.outcome() {
        SlipOutcome::Accepted => SlipResult::Accepted,
        SlipOutcome::Duplicate => SlipResult::Duplicate,
        SlipOutcome::OverQuotaRecorded => SlipResult::OverQuotaRecorded,
        // It does not count.
        SlipOutcome::AwaitsConfirmation => return not_done(answer.outcome().as_str_name()),
        SlipOutcome::Rejected => return not_done(answer.rejection().as_str_name()),
        SlipOutcome::NotDecided | SlipOutcome::Unspecified => return unknown(answer.detail),
    };
    let Some(position) = position(answer.position) else {
        return unknown(INCOMPLETE);
    };
    Reply::HandedIn(SlipReply {
        outcome,
        over_by: answer.over_by,
        remaining: answer.remaining,
        position,
    })
}

/// The reply to a list.
#[must_use]
pub fn listed(answer: &Result<v1::ListSalesResponse, ReadError>) -> Reply {
    let answer = match answer {
        Ok(answer) => answer,
        Err(error) => return not_done(error),
    };
    let counted = answer.purchases.iter().filter(|it| !it.awaits_confirmation);
    let purchases = counted.map(purchase).collect();
    match (purchases, position(answer.position)) {
        (Some(purchases), Some(position)) => Reply::Listed(ListReply {
            purchases,
            position,
        }),
        _ => not_done(INCOMPLETE),
    }
}

fn written<Answer>(
    answer: &Result<Answer, WriteError>,
    read: impl FnOnce(&Answer) -> Option<Reply>,
) -> Reply {
    match answer {
        Ok(answer) => read(answer).unwrap_or_else(|| unknown(INCOMPLETE)),
        Err(error @ WriteError::OutcomeUnknown { .. }) => unknown(error),
        Err(error) => not_done(error),
    }
}

fn not_done(cause: impl ToString) -> Reply {
    Reply::NotDone {
        cause: cause.to_string(),
    }
}

fn unknown(cause: impl ToString) -> Reply {
    Reply::Unknown {
        cause: cause.to_string(),
    }
}

fn verdict(answer: &v1::Verdict, repeated: bool) -> Option<Verdict> {
    let window = unix_ms(answer.window_start).zip(unix_ms(answer.window_end));
    let denied = match answer.is_granted() {
        true => None,
        false => Some(DenialReason::from_number(answer.reason() as u32)?),
    };
    Some(Verdict {
        denied,
        remaining: answer.remaining,
        limit: answer.limit,
        window_ms: window.map(|(start_ms, end_ms)| Window { start_ms, end_ms }),
        decided_ms: unix_ms(answer.decided_at)?,
        purchases: answer
            .purchases
            .iter()
            .map(purchase)
            .collect::<Option<_>>()?,
        repeated,
        position: position(answer.position)?,
    })
}

fn purchase(purchase: &v1::Purchase) -> Option<Purchase> {
    Some(Purchase {
        request: RequestId::parse(&purchase.request_id).ok()?,
        quantity: purchase.quantity,
        voided: purchase.voided_at.is_some(),
    })
}

pub(crate) fn position(position: Option<v1::LogPosition>) -> Option<Position> {
    position.map(|position| Position {
        shard: position.shard,
        term: position.term,
        index: position.log_index,
        ordinal: position.ordinal,
    })
}

pub(crate) fn unix_ms(at: Option<prost_types::Timestamp>) -> Option<i64> {
    at.as_ref().and_then(time::unix_ms)
}
