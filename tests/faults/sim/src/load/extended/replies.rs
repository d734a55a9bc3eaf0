//! Translates the answers of shards into the replies of a history.

use quorate_check::extended::history::{
    Answer as Answered, Call, Decision, Order, Outcome as Decided, Purchase, Reply,
};
use quorate_check::extended::{Decimal, answers};
use quorate_proto::outcome::{Outcome, SlipOutcome, SlipResult};
use quorate_proto::query::Answer;
use quorate_proto::sale::{
    DenialDetail, DenialReason, LineBalance, Sale, SaleKind, SettleRefusal, SlipRejection, Verdict,
    VoidRefusal,
};
use quorate_proto::v1::LogPosition;

use super::program::{line, step};
use crate::point_of_sale::{REJECTED, place};

pub(super) fn to_command(call: &Call, outcome: &Outcome, at: LogPosition) -> Reply {
    let (decision, decided_ms, repeated) = match (outcome, call.order()) {
        (Outcome::Record(it), Some(order)) => (
            verdict(&it.verdict, order),
            it.verdict.decided_at_ms,
            it.repeated,
        ),
        (Outcome::Settle(it), _) => {
            let outcome = it.refused.map_or(Decided::Settled, not_settled);
            (
                with_lines(outcome, &it.lines),
                it.decided_at_ms,
                it.repeated,
            )
        }
        (Outcome::Void(it), _) => {
            let outcome = it.refused.map_or(Decided::Voided, not_voided);
            (
                with_lines(outcome, &it.lines),
                it.decided_at_ms,
                it.repeated,
            )
        }
        (Outcome::Grant(it), _) => {
            let refusal = it.refused.and_then(|why| answers::not_granted(why.into()));
            (
                with_lines(refusal.unwrap_or(Decided::Granted), &it.lines),
                it.decided_at_ms,
                it.repeated,
            )
        }
        (Outcome::Slip(it), _) => return to_slip(it, at),
        (Outcome::RegisterRow(_), _) => return plain(Decided::Done.into(), at),
        _ => panic!("{call:?} is answered with {outcome:?}"),
    };
    answered(decision, Some(decided_ms), repeated, at)
}

pub(super) fn to_query(call: &Call, answer: &Answer, at: LogPosition) -> Reply {
    match (answer, call.order()) {
        (Answer::Check(it), Some(order)) => {
            answered(verdict(it, order), Some(it.decided_at_ms), false, at)
        }
        (Answer::Sales(page), None) if page.next.is_empty() => {
            let purchases = page.rows.iter().map(purchase).collect();
            plain(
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

/// An answer that has no time.
pub(super) fn plain(decision: Decision, at: LogPosition) -> Reply {
    answered(decision, None, false, at)
}

fn answered(decision: Decision, decided_ms: Option<i64>, repeated: bool, at: LogPosition) -> Reply {
    Reply::Answer(Answered {
        decision,
        decided_ms,
        repeated,
        position: Some(place(at)),
    })
}

fn to_slip(slip: &SlipOutcome, at: LogPosition) -> Reply {
    let outcome = match slip.result {
        SlipResult::Accepted => Decided::Accepted,
        SlipResult::OverQuotaRecorded => Decided::OverQuotaRecorded,
        SlipResult::Duplicate => Decided::Duplicate,
        SlipResult::AwaitsConfirmation => Decided::AwaitsConfirmation,
        SlipResult::Rejected(SlipRejection::RequestIdConflict) => Decided::RequestIdConflict,
        SlipResult::Rejected(reason) => {
            return Reply::NotDone {
                cause: format!("{REJECTED}{reason}"),
            };
        }
    };
    let decision = Decision {
        over_by: line(slip.product, slip.over_by).1,
        irregularity: slip
            .irregularity
            .map(|it| denial(it, slip.irregularity_detail)),
        ..outcome.into()
    };
    plain(decision, at)
}

fn verdict(verdict: &Verdict, order: &Order) -> Decision {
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
                quantity(balance.map_or(0, |it| it.remaining[index])),
            )
        });
    let standings = balance.into_iter().flat_map(|it| &it.standings);
    let outcome = verdict
        .denied
        .map_or(Decided::Granted, |it| denial(it, details.detail));
    Decision {
        lines: lines.collect(),
        standings: standings.map(|it| Decimal(it.left.millionths())).collect(),
        ..outcome.into()
    }
}

fn with_lines(outcome: Decided, lines: &[LineBalance]) -> Decision {
    let lines = lines.iter().map(|it| {
        let (product, quantity) = line(Some(it.product), it.quantity);
        (product, quantity, line(Some(it.product), it.remaining).1)
    });
    Decision {
        lines: lines.collect(),
        ..outcome.into()
    }
}

fn purchase(sale: &Sale) -> Purchase {
    let lines = sale.lines().map(|it| {
        let (product, granted) = line(it.product, it.granted);
        (product, granted, line(it.product, it.kept).1)
    });
    Purchase {
        request: sale.request_id,
        lines: lines.collect(),
        over_by: line(sale.goods.product, sale.over_by_as_settled()).1,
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
        other => panic!("the program cannot deny a sale with {other:?}"),
    }
}

const fn not_settled(refusal: SettleRefusal) -> Decided {
    match refusal {
        SettleRefusal::SaleNotFound => Decided::SaleNotFound,
        SettleRefusal::OtherSite => Decided::OtherSite,
        SettleRefusal::TooLate => Decided::TooLate,
        SettleRefusal::AlreadySettled => Decided::AlreadySettled,
        SettleRefusal::MoreThanSold => Decided::MoreThanSold,
        SettleRefusal::AlreadyVoided => Decided::AlreadyVoided,
        SettleRefusal::OtherProducts => Decided::OtherProducts,
    }
}

const fn not_voided(refusal: VoidRefusal) -> Decided {
    match refusal {
        VoidRefusal::SaleNotFound => Decided::SaleNotFound,
        VoidRefusal::OtherSite => Decided::OtherSite,
        VoidRefusal::TooLate => Decided::TooLate,
        VoidRefusal::AlreadyVoided => Decided::AlreadyVoided,
        VoidRefusal::TooManyToday => Decided::TooManyToday,
    }
}
