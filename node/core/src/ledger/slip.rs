//! Records sales that were made on paper.
//!
//! The sale has happened, so the rule in force at that time only decides what is flagged. Invariants: a slip is
//! recorded once inside the retention time, in whatever order slips arrive; it counts against every later sale of its
//! window. The gateway has checked that the slip is authentic. A slip with more units than one sale may have counts only
//! once it is confirmed (see [`unconfirmed`]).

use quorate_proto::{
    command::RecordSlip,
    ids::PepperEpoch,
    outcome::{Outcome, SlipOutcome, SlipResult},
    sale::{DenialReason, Goods, Sale, SaleKind, SaleRequest, SlipRejection},
};

use super::{
    account::{Account, Known},
    decide::recorded_goods,
    errors::Undecided,
    judge::{self, Asked, Bought},
    rows::KnownProgram,
    step::Step,
    unconfirmed,
};
use crate::{error::CoreError, keys, limits};

/// What happens to a slip that was sold before the retention time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Late {
    Rejected,
    /// By an operator. It is recorded if it is certainly no duplicate, and awaits confirmation otherwise.
    Accepted,
}

/// Records a slip, or answers that it was recorded before or why it cannot be.
pub(super) fn record(
    step: &mut Step<'_, '_>,
    command: &RecordSlip,
    late: Late,
) -> Result<Outcome, Undecided> {
    step.check_person(&command.sale.citizen, &command.sale.program)?;
    let Some(known) = step.program(&command.sale.program)? else {
        return Ok(rejected(SlipRejection::UnknownProgram, 0));
    };
    let claims = command.sale.claims;
    let key = keys::citizen(&command.sale.citizen, &command.sale.program);
    let mut account = step.account(&key, &known, &[command.request_id])?;
    let remaining = account.remaining(&known, claims, step.now_ms)?;
    let Ok(goods) = recorded_goods(&known.program, command.sale.goods) else {
        return Ok(rejected(SlipRejection::UnknownProduct, remaining));
    };
    match account.known(command.request_id) {
        Some(Known::Sale { index }) => {
            let sale = &account.record.sales[index];
            return Ok(repeat(sale, command, goods, remaining));
        }
        Some(Known::Void { .. }) => {
            return Ok(rejected(SlipRejection::RequestIdConflict, remaining));
        }
        // Denied online and sold all the same: the sale replaces the denial.
        Some(Known::Denial { index }) => account.remove_denial(index),
        None => {}
    }
    if command.sold_at_ms <= step.now_ms.saturating_sub(limits::RETENTION_MS) {
        if late == Late::Rejected {
            return Ok(rejected(SlipRejection::TooOld, remaining));
        }
        if let Some(sale) = account.stored_sale(command.request_id) {
            return Ok(repeat(sale, command, goods, remaining));
        }
    }
    if command.sold_at_ms > step.now_ms.saturating_add(limits::SLIP_AHEAD_MS_MAX) {
        return Ok(rejected(SlipRejection::InTheFuture, remaining));
    }
    let behind = |answered_at_ms| command.sold_at_ms + limits::SLIP_BEHIND_MS_MAX < answered_at_ms;
    if command.answered_at_ms.is_some_and(behind) {
        return Ok(rejected(SlipRejection::ClockBehind, remaining));
    }
    let mut slip = *command;
    slip.sale.goods = goods;
    let may_be_erased = late == Late::Accepted && slip.sold_at_ms <= complete_after_ms(step);
    if may_be_erased || unconfirmed::needs_review(step, &key, &known, &slip)? {
        return Ok(unconfirmed::keep(step, &key, &known, slip, remaining)?);
    }
    let sale = recorded(&slip, step.now_ms, &account, &known)?;
    Ok(add(step, key, account, &known, &command.sale, sale)?)
}

/// Every sale that was made after this instant is found by its request id, whatever periods its program has had. Unix milliseconds.
fn complete_after_ms(step: &Step<'_, '_>) -> i64 {
    let peppers = step.facts.peppers;
    let kept_ms = if peppers.is_some_and(|it| it.oldest_epoch() > PepperEpoch::FIRST) {
        // A retired pepper takes its records with it.
        limits::PEPPER_KEPT_MS - limits::PEPPER_CHANGE_MS
    } else {
        i64::from(limits::ERASE_AFTER_DAYS_MIN) * limits::DAY_MS
    };
    // The lines of a paper list get other request ids under another pepper.
    let previous = peppers.and_then(|it| it.previous);
    let replaced_ms = previous.map_or(0, |it| it.replaced_at_ms + limits::PEPPER_CHANGE_MS);
    replaced_ms.max(step.now_ms - kept_ms)
}

/// Adds a slip to the record, and answers.
pub(super) fn add(
    step: &mut Step<'_, '_>,
    key: Vec<u8>,
    mut account: Account,
    known: &KnownProgram,
    request: &SaleRequest,
    sale: Sale,
) -> Result<Outcome, CoreError> {
    let (irregularity, over_by) = (sale.irregularity, sale.over_by);
    step.note_sale(&sale, known)?;
    step.note_id(request, known, sale.sold_at_ms)?;
    account.record.sales.push(sale);
    let remaining = account.remaining(known, request.claims, step.now_ms)?;
    step.store_account(key, account, known)?;
    Ok(Outcome::Slip(SlipOutcome {
        result: if over_by > 0 {
            SlipResult::OverQuotaRecorded
        } else {
            SlipResult::Accepted
        },
        irregularity,
        over_by,
        remaining,
    }))
}

/// The slip as a sale, judged by the rule in force when it was sold.
pub(super) fn recorded(
    command: &RecordSlip,
    uploaded_at_ms: i64,
    account: &Account,
    known: &KnownProgram,
) -> Result<Sale, CoreError> {
    let (goods, sold_at_ms) = (command.sale.goods, command.counts_at_ms(uploaded_at_ms));
    let quantity = goods.quantity.get();
    let asked = Asked::from(&command.sale);
    let bought = account.bought();
    let judged = judge::judge(known, &asked, &bought, sold_at_ms)?;
    let late = Bought {
        sold_at_ms,
        quantity,
    };
    let over_by = judge::over_by(known, asked.claims, &bought, late)?;
    let is_about_quantity = |reason: &DenialReason| {
        matches!(
            reason,
            DenialReason::OverLimit | DenialReason::AlreadyVisited
        )
    };
    Ok(Sale {
        request_id: command.request_id,
        goods,
        site: command.sale.site,
        sold_at_ms,
        recorded_at_ms: account.sale_stamp_ms(account.decision_ms()),
        kind: SaleKind::Paper,
        remaining: judged.remaining.saturating_sub(quantity),
        limit: judged.limit,
        rule: judged.rule.map(|rule| rule.id),
        next_eligible_ms: None,
        proxy_ground: command.sale.proxy.map(|proxy| proxy.ground),
        over_by,
        irregularity: judged.denied.filter(|reason| !is_about_quantity(reason)),
        confirmation: None,
        void_attempts: Vec::new(),
        postdated_ms: (command.sold_at_ms > sold_at_ms).then_some(command.sold_at_ms),
        copied: None,
    })
}

/// A slip whose request id is recorded already, on paper or online: a duplicate, or a conflict if its content differs.
/// The device's clock is part of a slip, but not of a sale that was decided here.
fn repeat(sale: &Sale, command: &RecordSlip, goods: Goods, remaining: u32) -> Outcome {
    let ground = command.sale.proxy.map(|proxy| proxy.ground);
    let content = (goods, command.sale.site.code, ground);
    let other_time = sale.kind == SaleKind::Paper && sale.dated_ms() != command.sold_at_ms;
    if (sale.goods, sale.site.code, sale.proxy_ground) != content || other_time {
        return rejected(SlipRejection::RequestIdConflict, remaining);
    }
    Outcome::Slip(SlipOutcome {
        result: SlipResult::Duplicate,
        over_by: sale.over_by,
        remaining,
        irregularity: sale.irregularity,
    })
}

fn rejected(rejection: SlipRejection, remaining: u32) -> Outcome {
    Outcome::Slip(SlipOutcome {
        result: SlipResult::Rejected(rejection),
        over_by: 0,
        remaining,
        irregularity: None,
    })
}
