//! Converts the answers of the client library to the replies of a history.

use quorate_client::{AdminError, ErrorReason, ReadError, WriteError};
use quorate_proto::{
    admin::{GrantRefusal, GrantResponse},
    ids::ProductId,
    time::unix_ms,
    v1::{self, DenialDetail, DenialReason, SlipOutcome, SlipRejection},
};
use serde::{Deserialize as _, de::value};

use super::{Answer, Decimal, Decision, Listed, Order, Outcome, Purchase, Reply, Window};

/// The cause of a request that is refused for good, because another request has its id.
pub const ID_TAKEN: &str = "rejected: RequestIdConflict";

/// The cause of a request that is refused because of the operator's roles or daily budgets.
pub const ROLE_REQUIRED: &str = "rejected: RoleRequired";

/// Part of the cause of a rejected slip: the contract's name of each rejection begins with it.
pub const SLIP_REJECTION: &str = "SLIP_REJECTION_";

/// An answer that cannot be checked.
const INCOMPLETE: &str = "a field of the answer is missing or unknown";

/// Reads the answers under one program.
#[derive(Clone, Copy, Debug)]
pub struct Answers {
    /// The product of a program with a [single limit](super::program::Program::single_limit), whose answers have no lines.
    pub single_product: Option<ProductId>,
}

impl Answers {
    /// The reply to a check.
    #[must_use]
    pub fn checked(self, order: &Order, answer: &Result<v1::Verdict, ReadError>) -> Reply {
        read(answer, |verdict| self.verdict(order, verdict))
    }

    /// The reply to a sale.
    #[must_use]
    pub fn recorded(self, order: &Order, answer: &Result<v1::RecordResponse, WriteError>) -> Reply {
        written(answer, |response| {
            let mut answer = self.verdict(order, response.verdict.as_ref()?)?;
            // After a settlement, the verdict no longer has what was granted.
            for (line, granted) in answer
                .decision
                .lines
                .iter_mut()
                .zip(&response.granted_lines)
            {
                line.1 = granted.quantity.parse().ok()?;
            }
            answer.repeated = response.repeated_answer;
            Some(answer)
        })
    }

    /// The reply to a void or a correction.
    #[must_use]
    pub fn voided(self, answer: &Result<v1::VoidResponse, WriteError>) -> Reply {
        written(answer, |answer| {
            let refusal = named(answer.refusal().as_str_name());
            let outcome = answer.voided.then_some(Outcome::Voided).or(refusal)?;
            let decision = match self.single_product {
                Some(product) => void_of_units(outcome, product, answer.quantity, answer.remaining),
                None => with_lines(outcome, &answer.lines)?,
            };
            Some(Answer {
                decided_ms: Some(unix_ms(&answer.decided_at?)?),
                repeated: answer.repeated_answer,
                ..untimed(decision, answer.position)
            })
        })
    }

    /// The reply to a slip: its answer, if there was one, and how the stream ended.
    #[must_use]
    pub fn handed_in(
        self,
        answer: Option<v1::UploadSlipsResponse>,
        ended: Result<(), ReadError>,
    ) -> Reply {
        let Some(answer) = answer else {
            return Reply::unknown(
                ended
                    .err()
                    .map(|error| error.to_string())
                    .unwrap_or_default(),
            );
        };
        let outcome = match (answer.outcome(), answer.rejection()) {
            (SlipOutcome::Rejected, SlipRejection::RequestIdConflict) => {
                Some(Outcome::RequestIdConflict)
            }
            (SlipOutcome::Rejected, other) => return Reply::not_done(other.as_str_name()),
            (outcome, _) => named(outcome.as_str_name()),
        };
        let Some(outcome) = outcome else {
            return Reply::unknown(answer.detail);
        };
        let Some(over_by) = self.quantity(answer.over_by, &answer.decimal_over_by) else {
            return Reply::unknown(INCOMPLETE);
        };
        let decision = Decision {
            over_by,
            remaining: self
                .single_product
                .map(|_| Decimal::whole(answer.remaining)),
            irregularity: denial(answer.irregularity(), answer.irregularity_detail()),
            ..outcome.into()
        };
        Reply::Answer(untimed(decision, answer.position))
    }

    /// The reply to a list.
    #[must_use]
    pub fn listed(self, answer: &Result<v1::ListSalesResponse, ReadError>) -> Reply {
        read(answer, |answer| {
            let counted = answer
                .purchases
                .iter()
                .filter(|sale| !sale.awaits_confirmation);
            let purchases = counted
                .map(|sale| self.purchase(sale))
                .collect::<Option<_>>()?;
            Some(untimed(
                Decision {
                    purchases,
                    ..Outcome::Done.into()
                },
                answer.position,
            ))
        })
    }

    fn verdict(self, order: &Order, verdict: &v1::Verdict) -> Option<Answer> {
        let granted = verdict.is_granted().then_some(Outcome::Granted);
        let outcome = granted.or_else(|| denial(verdict.reason(), verdict.detail()))?;
        let decision = if self.single_product.is_some() {
            let sale = |sale: &v1::Purchase| {
                Some(Listed::whole(
                    sale.request_id.parse().ok()?,
                    sale.quantity,
                    sale.voided_at.is_some(),
                ))
            };
            let [start_ms, end_ms] =
                [verdict.window_start, verdict.window_end].map(|at| unix_ms(&at?));
            let window = Window {
                limit: Decimal::whole(verdict.limit),
                span_ms: start_ms.zip(end_ms),
                sales: verdict.purchases.iter().map(sale).collect::<Option<_>>()?,
            };
            verdict_of_units(outcome, order, verdict.remaining, window)
        } else {
            let standings = verdict
                .standings
                .iter()
                .map(|limit| limit.remaining.parse().ok());
            Decision {
                standings: standings.collect::<Option<_>>()?,
                ..with_lines(outcome, &verdict.lines)?
            }
        };
        Some(Answer {
            decided_ms: Some(unix_ms(&verdict.decided_at?)?),
            ..untimed(decision, verdict.position)
        })
    }

    fn purchase(self, purchase: &v1::Purchase) -> Option<Purchase> {
        let line = |(index, kept): (usize, &v1::Line)| {
            let granted = purchase.granted_lines.get(index).unwrap_or(kept);
            Some((
                kept.product.clone(),
                granted.quantity.parse().ok()?,
                kept.quantity.parse().ok()?,
            ))
        };
        let units = Decimal::whole(purchase.quantity);
        Some(Purchase {
            request: purchase.request_id.parse().ok()?,
            lines: match self.single_product {
                Some(product) => vec![(product.to_string(), units, units)],
                None => purchase
                    .lines
                    .iter()
                    .enumerate()
                    .map(line)
                    .collect::<Option<_>>()?,
            },
            over_by: self.quantity(purchase.over_by, &purchase.decimal_over_by)?,
            paper: purchase.kind() == v1::SaleKind::Paper,
            voided: purchase.voided_at.is_some(),
        })
    }

    /// Of a field that the contract has both in whole units and as text.
    fn quantity(self, units: u32, exact: &str) -> Option<Decimal> {
        self.single_product
            .map_or_else(|| zero_if_empty(exact), |_| Some(Decimal::whole(units)))
    }
}

/// The reply to a settlement.
#[must_use]
pub fn settled(answer: &Result<v1::SettleResponse, WriteError>) -> Reply {
    written(answer, |answer| {
        let refusal = named(answer.refusal().as_str_name());
        let outcome = answer.settled.then_some(Outcome::Settled).or(refusal)?;
        Some(Answer {
            decided_ms: Some(unix_ms(&answer.decided_at?)?),
            repeated: answer.repeated_answer,
            ..untimed(with_lines(outcome, &answer.lines)?, answer.position)
        })
    })
}

/// The reply to a grant.
#[must_use]
pub fn granted(answer: &Result<GrantResponse, WriteError>) -> Reply {
    written(answer, |answer| {
        let outcome = answer
            .granted
            .then_some(Outcome::Granted)
            .or(not_granted(answer.refusal()))?;
        Some(Answer {
            decided_ms: Some(unix_ms(&answer.decided_at?)?),
            repeated: answer.repeated_answer,
            ..untimed(with_lines(outcome, &answer.lines)?, None)
        })
    })
}

/// The reply to a change of the register.
#[must_use]
pub fn changed<T>(answer: &Result<T, AdminError>) -> Reply {
    match answer {
        Ok(_) => only(Outcome::Done),
        Err(error @ AdminError::OutcomeUnknown(_)) => Reply::unknown(error),
        Err(error) => Reply::not_done(error),
    }
}

/// An answer that has nothing but its outcome.
#[must_use]
pub fn only(outcome: Outcome) -> Reply {
    Reply::Answer(untimed(outcome.into(), None))
}

/// An answer that has no time, and repeats none.
#[must_use]
pub fn untimed(decision: Decision, at: Option<v1::LogPosition>) -> Answer {
    Answer {
        decision,
        decided_ms: None,
        repeated: false,
        position: at.map(Into::into),
    }
}

/// The decision on a check or a sale under a single limit.
#[must_use]
pub fn verdict_of_units(
    outcome: Outcome,
    order: &Order,
    remaining: u32,
    window: Window,
) -> Decision {
    let (product, quantity) = order.lines[0].clone();
    Decision {
        lines: vec![(product, quantity, Decimal::whole(remaining))],
        window: Some(Box::new(window)),
        ..outcome.into()
    }
}

/// The decision on a void under a single limit.
#[must_use]
pub fn void_of_units(
    outcome: Outcome,
    product: impl ToString,
    given_back: u32,
    remaining: u32,
) -> Decision {
    let (mut decision, remaining) = (Decision::from(outcome), Decimal::whole(remaining));
    // An unknown sale has no line. If the answer gives something back all the same, the line keeps that for the checker.
    if outcome == Outcome::SaleNotFound && given_back == 0 {
        decision.remaining = Some(remaining);
    } else {
        decision.lines = vec![(product.to_string(), Decimal::whole(given_back), remaining)];
    }
    decision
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

/// The outcome of a denial, which is named by its detail if the model knows that.
#[must_use]
pub fn denial(reason: DenialReason, detail: DenialDetail) -> Option<Outcome> {
    named(detail.as_str_name()).or_else(|| named(reason.as_str_name()))
}

/// The outcome with the name of a value of the contract. Each such name begins with the two words of its enum, as `VOID_REFUSAL_`.
#[must_use]
pub fn named(name: &str) -> Option<Outcome> {
    let name = name.splitn(3, '_').last()?;
    Outcome::deserialize(value::StrDeserializer::<value::Error>::new(name)).ok()
}

fn read<T>(answer: &Result<T, ReadError>, convert: impl FnOnce(&T) -> Option<Answer>) -> Reply {
    match answer {
        Ok(answer) => convert(answer).map_or_else(|| Reply::not_done(INCOMPLETE), Reply::Answer),
        Err(error) => Reply::not_done(error),
    }
}

fn written<T>(answer: &Result<T, WriteError>, convert: impl FnOnce(&T) -> Option<Answer>) -> Reply {
    match answer {
        Ok(answer) => convert(answer).map_or_else(|| Reply::unknown(INCOMPLETE), Reply::Answer),
        Err(error @ WriteError::OutcomeUnknown { .. }) => Reply::unknown(error),
        Err(WriteError::Rejected(why)) if why.reason == Some(ErrorReason::RequestIdConflict) => {
            Reply::not_done(ID_TAKEN)
        }
        Err(WriteError::Rejected(why)) if why.reason == Some(ErrorReason::RoleRequired) => {
            Reply::not_done(ROLE_REQUIRED)
        }
        Err(error) => Reply::not_done(error),
    }
}

fn with_lines(outcome: Outcome, lines: &[v1::LineBalance]) -> Option<Decision> {
    let line = |line: &v1::LineBalance| {
        Some((
            line.product.clone(),
            line.quantity.parse().ok()?,
            zero_if_empty(&line.remaining)?,
        ))
    };
    Some(Decision {
        lines: lines.iter().map(line).collect::<Option<_>>()?,
        ..outcome.into()
    })
}

fn zero_if_empty(text: &str) -> Option<Decimal> {
    if text.is_empty() {
        Some(Decimal::ZERO)
    } else {
        text.parse().ok()
    }
}
