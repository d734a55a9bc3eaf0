//! Translates the answers of shards into the replies of a history.

use quorate_check::history::{
    Answer as Answered, Call, Decimal, Decision, Listed, Order, Outcome as Decided, Purchase,
    Reply, Window, answers,
};
use quorate_proto::outcome::{Outcome, SlipOutcome, SlipResult};
use quorate_proto::query::Answer;
use quorate_proto::sale::{
    DenialDetail, DenialReason, LineBalance, Sale, SaleKind, SlipRejection, Verdict,
};
use quorate_proto::v1::{self, LogPosition};

use super::programs::{Scheme, step};

/// The cause of [`Reply::NotDone`] starts with this if the shard has rejected the request.
pub const REJECTED: &str = "rejected: ";

pub(super) fn to_command(scheme: Scheme, call: &Call, outcome: &Outcome, at: LogPosition) -> Reply {
    let refusal = |name| answers::named(name).expect("the model knows every refusal");
    let (decision, decided_ms, repeated) = match (outcome, call.order()) {
        (Outcome::Record(sale), Some(order)) => (
            verdict(scheme, &sale.verdict, order),
            sale.verdict.decided_at_ms,
            sale.repeated,
        ),
        (Outcome::Settle(settled), _) => {
            let outcome = settled.refused.map_or(Decided::Settled, |why| {
                refusal(v1::SettleRefusal::from(why).as_str_name())
            });
            (
                with_lines(scheme, outcome, &settled.lines),
                settled.decided_at_ms,
                settled.repeated,
            )
        }
        (Outcome::Void(void), _) => {
            let outcome = void.refused.map_or(Decided::Voided, |why| {
                refusal(v1::VoidRefusal::from(why).as_str_name())
            });
            let decision = match scheme {
                Scheme::Mask => {
                    answers::void_of_units(outcome, scheme.id(), void.quantity, void.remaining)
                }
                Scheme::Grain => with_lines(scheme, outcome, &void.lines),
            };
            (decision, void.decided_at_ms, void.repeated)
        }
        (Outcome::Grant(grant), _) => {
            let refusal = grant
                .refused
                .and_then(|why| answers::not_granted(why.into()));
            (
                with_lines(scheme, refusal.unwrap_or(Decided::Granted), &grant.lines),
                grant.decided_at_ms,
                grant.repeated,
            )
        }
        (Outcome::Slip(slip), _) => return to_slip(scheme, slip, at),
        (Outcome::RegisterRow(_), _) => return untimed(Decided::Done.into(), at),
        _ => panic!("{call:?} is answered with {outcome:?}"),
    };
    timed(decision, decided_ms, repeated, at)
}

pub(super) fn to_query(scheme: Scheme, call: &Call, answer: &Answer, at: LogPosition) -> Reply {
    match (answer, call.order()) {
        (Answer::Check(check), Some(order)) => timed(
            verdict(scheme, check, order),
            check.decided_at_ms,
            false,
            at,
        ),
        (Answer::Sales(page), None) if page.next.is_empty() => {
            let purchases = page
                .rows
                .iter()
                .map(|sale| purchase(scheme, sale))
                .collect();
            untimed(
                Decision {
                    purchases,
                    ..Decided::Done.into()
                },
                at,
            )
        }
        _ => panic!("{call:?} is answered with {answer:?}"),
    }
}

pub(crate) fn untimed(decision: Decision, at: LogPosition) -> Reply {
    Reply::Answer(answers::untimed(decision, Some(at)))
}

fn timed(decision: Decision, decided_ms: i64, repeated: bool, at: LogPosition) -> Reply {
    Reply::Answer(Answered {
        decision,
        decided_ms: Some(decided_ms),
        repeated,
        position: Some(at.into()),
    })
}

fn to_slip(scheme: Scheme, slip: &SlipOutcome, at: LogPosition) -> Reply {
    let outcome = match slip.result {
        SlipResult::Accepted => Decided::Accepted,
        SlipResult::OverQuotaRecorded => Decided::OverQuotaRecorded,
        SlipResult::Duplicate => Decided::Duplicate,
        SlipResult::AwaitsConfirmation => Decided::AwaitsConfirmation,
        SlipResult::Rejected(SlipRejection::RequestIdConflict) => Decided::RequestIdConflict,
        SlipResult::Rejected(reason) => {
            let name = v1::SlipRejection::from(reason).as_str_name();
            return Reply::not_done(format!("{REJECTED}{name}"));
        }
    };
    let decision = Decision {
        over_by: scheme.line(slip.product, slip.over_by).1,
        remaining: (scheme == Scheme::Mask).then(|| Decimal::whole(slip.remaining)),
        irregularity: slip
            .irregularity
            .map(|reason| denial(reason, slip.irregularity_detail)),
        ..outcome.into()
    };
    untimed(decision, at)
}

fn verdict(scheme: Scheme, verdict: &Verdict, order: &Order) -> Decision {
    let detail = verdict.details.as_ref().and_then(|details| details.detail);
    let outcome = verdict
        .denied
        .map_or(Decided::Granted, |reason| denial(reason, detail));
    if scheme == Scheme::Mask {
        let listed =
            |sale: &Sale| Listed::whole(sale.request_id, sale.quantity(), sale.void().is_some());
        let window = Window {
            limit: Decimal::whole(verdict.limit),
            span_ms: verdict
                .window
                .map(|window| (window.start_ms, window.end_ms)),
            sales: verdict.sales.iter().map(listed).collect(),
        };
        return answers::verdict_of_units(outcome, order, verdict.remaining, window);
    }
    let details = verdict.details.as_ref().expect("the program is extended");
    let balance = details.balance.as_ref();
    let lines = order
        .lines
        .iter()
        .enumerate()
        .map(|(index, (product, asked))| {
            let quantity = |steps: u32| Decimal(u64::from(steps) * step(product));
            let granted = details
                .granted
                .map_or(*asked, |steps| quantity(steps.get()));
            (
                product.clone(),
                granted,
                quantity(balance.map_or(0, |balance| balance.remaining[index])),
            )
        });
    let standings = balance.into_iter().flat_map(|balance| &balance.standings);
    Decision {
        lines: lines.collect(),
        standings: standings
            .map(|standing| Decimal(standing.left.millionths()))
            .collect(),
        ..outcome.into()
    }
}

fn with_lines(scheme: Scheme, outcome: Decided, lines: &[LineBalance]) -> Decision {
    let lines = lines.iter().map(|line| {
        let (product, quantity) = scheme.line(Some(line.product), line.quantity);
        (
            product,
            quantity,
            scheme.line(Some(line.product), line.remaining).1,
        )
    });
    Decision {
        lines: lines.collect(),
        ..outcome.into()
    }
}

fn purchase(scheme: Scheme, sale: &Sale) -> Purchase {
    let lines = sale.lines().map(|line| {
        let (product, granted) = scheme.line(line.product, line.granted);
        (product, granted, scheme.line(line.product, line.kept).1)
    });
    Purchase {
        request: sale.request_id,
        lines: lines.collect(),
        over_by: scheme.line(sale.goods.product, sale.over_by_as_settled()).1,
        paper: sale.kind == SaleKind::Paper,
        voided: sale.void().is_some(),
    }
}

fn denial(reason: DenialReason, detail: Option<DenialDetail>) -> Decided {
    match (reason, detail) {
        (DenialReason::OverLimit, Some(DenialDetail::NotEntitled)) => Decided::NotEntitled,
        (DenialReason::IdSchemeNotAccepted, Some(DenialDetail::CardNotValid)) => {
            Decided::CardNotValid
        }
        (DenialReason::OverLimit, None) => Decided::OverLimit,
        (DenialReason::AlreadyVisited, None) => Decided::AlreadyVisited,
        other => panic!("no program can deny a sale with {other:?}"),
    }
}
