//! Converts the answers of the client library to the replies of a history.

use quorate_client::{AdminError, ErrorReason, ReadError, WriteError};
use quorate_proto::{
    admin::{GrantRefusal, GrantResponse},
    v1::{self, DenialDetail, DenialReason, SlipOutcome, SlipRejection},
};
use serde::{Deserialize as _, de::value};

use super::{
    Decimal,
    history::{Answer, Decision, Outcome, Purchase, Reply},
};
use crate::history::answers::{INCOMPLETE, position, unix_ms};

/// The cause of a request that is refused for good, because another request has its id.
pub const ID_TAKEN: &str = "rejected: RequestIdConflict";

/// The reply to a check.
#[must_use]
pub fn checked(answer: &Result<v1::Verdict, ReadError>) -> Reply {
    read(answer, |answer| verdict(answer, false))
}

/// The reply to a sale.
#[must_use]
pub fn recorded(answer: &Result<v1::RecordResponse, WriteError>) -> Reply {
    written(answer, |answer| {
        let mut first = answer.verdict.clone()?;
        // After a settlement, the verdict no longer has what was granted.
        for (line, granted) in first.lines.iter_mut().zip(&answer.granted_lines) {
            line.quantity.clone_from(&granted.quantity);
        }
        verdict(&first, answer.repeated_answer)
    })
}

/// The reply to a settlement.
#[must_use]
pub fn settled(answer: &Result<v1::SettleResponse, WriteError>) -> Reply {
    written(answer, |answer| {
        let refusal = named(answer.refusal().as_str_name(), "SETTLE_REFUSAL_");
        let outcome = if answer.settled {
            Outcome::Settled
        } else {
            refusal?
        };
        Some(Reply::Answer(Answer {
            decision: with_lines(outcome, &answer.lines)?,
            decided_ms: unix_ms(answer.decided_at),
            repeated: answer.repeated_answer,
            position: position(answer.position),
        }))
    })
}

/// The reply to a void or a correction.
#[must_use]
pub fn voided(answer: &Result<v1::VoidResponse, WriteError>) -> Reply {
    written(answer, |answer| {
        let refusal = named(answer.refusal().as_str_name(), "VOID_REFUSAL_");
        let outcome = if answer.voided {
            Outcome::Voided
        } else {
            refusal?
        };
        Some(Reply::Answer(Answer {
            decision: with_lines(outcome, &answer.lines)?,
            decided_ms: unix_ms(answer.decided_at),
            repeated: answer.repeated_answer,
            position: position(answer.position),
        }))
    })
}

/// The reply to a grant.
#[must_use]
pub fn granted(answer: &Result<GrantResponse, WriteError>) -> Reply {
    written(answer, |answer| {
        let outcome = if answer.granted {
            Outcome::Granted
        } else {
            not_granted(answer.refusal())?
        };
        Some(Reply::Answer(Answer {
            decision: with_lines(outcome, &answer.lines)?,
            decided_ms: unix_ms(answer.decided_at),
            repeated: answer.repeated_answer,
            position: None,
        }))
    })
}

/// The outcome of a refused grant; `None`: the answer gives no reason.
#[must_use]
pub const fn not_granted(refusal: GrantRefusal) -> Option<Outcome> {
    match refusal {
        GrantRefusal::Unspecified => None,
        GrantRefusal::ProgramClosed => Some(Outcome::ProgramClosed),
        GrantRefusal::NotEntitled => Some(Outcome::NotEntitled),
        GrantRefusal::TooLarge => Some(Outcome::QuantityTooLarge),
        GrantRefusal::TooMany => Some(Outcome::TooManyGrants),
        GrantRefusal::WouldLapse => Some(Outcome::NotYourDay),
    }
}

/// The reply to a slip: its answer, if there was one, and how the stream ended.
#[must_use]
pub fn handed_in(answer: Option<v1::UploadSlipsResponse>, ended: Result<(), ReadError>) -> Reply {
    let Some(answer) = answer else {
        return unknown(
            ended
                .err()
                .map(|error| error.to_string())
                .unwrap_or_default(),
        );
    };
    let outcome = match (answer.outcome(), answer.rejection()) {
        (SlipOutcome::Accepted, _) => Outcome::Accepted,
        (SlipOutcome::Duplicate, _) => Outcome::Duplicate,
        (SlipOutcome::OverQuotaRecorded, _) => Outcome::OverQuotaRecorded,
        (SlipOutcome::AwaitsConfirmation, _) => Outcome::AwaitsConfirmation,
        (SlipOutcome::Rejected, SlipRejection::RequestIdConflict) => Outcome::RequestIdConflict,
        (SlipOutcome::Rejected, other) => return not_done(other.as_str_name()),
        (SlipOutcome::NotDecided | SlipOutcome::Unspecified, _) => return unknown(answer.detail),
    };
    let Some(over_by) = zero_if_empty(&answer.decimal_over_by) else {
        return unknown(INCOMPLETE);
    };
    let irregularity = denial(answer.irregularity(), answer.irregularity_detail());
    untimed(
        Decision {
            over_by,
            irregularity,
            ..outcome.into()
        },
        answer.position,
    )
}

/// The reply to a list.
#[must_use]
pub fn listed(answer: &Result<v1::ListSalesResponse, ReadError>) -> Reply {
    read(answer, |answer| {
        let counted = answer.purchases.iter().filter(|it| !it.awaits_confirmation);
        let purchases = counted.map(purchase).collect::<Option<_>>()?;
        Some(untimed(
            Decision {
                purchases,
                ..Outcome::Done.into()
            },
            answer.position,
        ))
    })
}

/// The reply to a change of the register.
#[must_use]
pub fn changed<T>(answer: &Result<T, AdminError>) -> Reply {
    match answer {
        Ok(_) => only(Outcome::Done),
        Err(error @ AdminError::OutcomeUnknown(_)) => unknown(error),
        Err(error) => not_done(error),
    }
}

/// An answer that has nothing but its outcome.
#[must_use]
pub fn only(outcome: Outcome) -> Reply {
    untimed(outcome.into(), None)
}

fn read<T>(answer: &Result<T, ReadError>, reply: impl FnOnce(&T) -> Option<Reply>) -> Reply {
    match answer {
        Ok(answer) => reply(answer).unwrap_or_else(|| not_done(INCOMPLETE)),
        Err(error) => not_done(error),
    }
}

fn written<T>(answer: &Result<T, WriteError>, reply: impl FnOnce(&T) -> Option<Reply>) -> Reply {
    match answer {
        Ok(answer) => reply(answer).unwrap_or_else(|| unknown(INCOMPLETE)),
        Err(error @ WriteError::OutcomeUnknown { .. }) => unknown(error),
        Err(WriteError::Rejected(it)) if it.reason == Some(ErrorReason::RequestIdConflict) => {
            not_done(ID_TAKEN)
        }
        Err(error) => not_done(error),
    }
}

fn verdict(verdict: &v1::Verdict, repeated: bool) -> Option<Reply> {
    let granted = verdict.is_granted().then_some(Outcome::Granted);
    let Some(outcome) = granted.or_else(|| denial(verdict.reason(), verdict.detail())) else {
        // A denial that the model cannot predict, such as one for the type of the site, has still sold nothing.
        return Some(not_done(verdict.reason().short_name()));
    };
    let standings = verdict.standings.iter().map(|it| it.remaining.parse().ok());
    Some(Reply::Answer(Answer {
        decision: Decision {
            standings: standings.collect::<Option<_>>()?,
            ..with_lines(outcome, &verdict.lines)?
        },
        decided_ms: unix_ms(verdict.decided_at),
        repeated,
        position: position(verdict.position),
    }))
}

fn denial(reason: DenialReason, detail: DenialDetail) -> Option<Outcome> {
    named(detail.as_str_name(), "DENIAL_DETAIL_")
        .or_else(|| named(reason.as_str_name(), "DENIAL_REASON_"))
}

/// The outcome that has the name of a value of the contract.
fn named(name: &str, prefix: &str) -> Option<Outcome> {
    let name = value::StrDeserializer::<value::Error>::new(name.strip_prefix(prefix)?);
    Outcome::deserialize(name).ok()
}

fn with_lines(outcome: Outcome, lines: &[v1::LineBalance]) -> Option<Decision> {
    let line = |it: &v1::LineBalance| {
        Some((
            it.product.clone(),
            it.quantity.parse().ok()?,
            zero_if_empty(&it.remaining)?,
        ))
    };
    Some(Decision {
        lines: lines.iter().map(line).collect::<Option<_>>()?,
        ..outcome.into()
    })
}

fn purchase(purchase: &v1::Purchase) -> Option<Purchase> {
    let line = |(index, kept): (usize, &v1::Line)| {
        let granted = purchase.granted_lines.get(index).unwrap_or(kept);
        Some((
            kept.product.clone(),
            granted.quantity.parse().ok()?,
            kept.quantity.parse().ok()?,
        ))
    };
    Some(Purchase {
        request: purchase.request_id.parse().ok()?,
        lines: purchase
            .lines
            .iter()
            .enumerate()
            .map(line)
            .collect::<Option<_>>()?,
        over_by: zero_if_empty(&purchase.decimal_over_by)?,
        paper: purchase.kind() == v1::SaleKind::Paper,
        voided: purchase.voided_at.is_some(),
    })
}

fn zero_if_empty(text: &str) -> Option<Decimal> {
    if text.is_empty() {
        Some(Decimal::ZERO)
    } else {
        text.parse().ok()
    }
}

fn untimed(decision: Decision, at: Option<v1::LogPosition>) -> Reply {
    Reply::Answer(Answer {
        decision,
        decided_ms: None,
        repeated: false,
        position: position(at),
    })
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
