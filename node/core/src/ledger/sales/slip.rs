//! Records sales that were made on paper.
//!
//! The sale has happened, so what held at that time only decides what is flagged. Invariants: a slip is
//! recorded once inside the retention time, in whatever order slips arrive; it counts against every later sale of its
//! window. The gateway has checked that the slip is authentic. A slip with more units than one sale may have counts only
//! once it is confirmed (see [`unconfirmed`]).

use quorate_proto::{
    command::RecordSlip,
    encoding,
    ids::PepperEpoch,
    outcome::{CommandErrorKind, Outcome, SlipOutcome, SlipResult},
    sale::{DenialReason, Sale, SaleDetails, SaleKind, SaleRequest, SlipRejection},
};

use super::{
    decide::{self, Content},
    flags::Measure,
    settle, unconfirmed,
};
use crate::{
    error::CoreError,
    keys,
    ledger::{
        errors::Undecided,
        holder::{
            account::{Account, RequestUse},
            earlier::Then,
        },
        rows::KnownProgram,
        rules::{
            judge::{self, Asked},
            ration::Holder,
        },
        step::Step,
    },
    limits,
};

/// What happens to a slip that was sold before the retention time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Late {
    Rejected,
    /// By an operator. It is recorded if it is certainly no duplicate, and awaits confirmation otherwise.
    Accepted,
}

/// Records a slip, or answers that it was recorded before or why it cannot be.
pub(crate) fn record(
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
    let mut account = step.account(key, &known, &[command.request_id])?;
    let mut slip = command.clone();
    slip.sale = match decide::recorded(&known.program, &command.sale) {
        Ok(sale) => sale,
        Err(error) if error.kind == CommandErrorKind::UnknownProgram => {
            return Ok(rejected(SlipRejection::UnknownProgram, 0));
        }
        Err(_) => {
            let remaining = account.remaining(&known, claims, None, step.now_ms)?;
            return Ok(rejected(SlipRejection::UnknownProduct, remaining));
        }
    };
    let remaining = account.remaining(&known, claims, slip.sale.goods.product, step.now_ms)?;
    let is_late = command.sold_at_ms <= step.now_ms.saturating_sub(limits::RETENTION_MS);
    let grant = open_grant(&account, &slip).filter(|_| late == Late::Accepted || !is_late);
    match account.use_of(command.request_id).or(grant) {
        Some(RequestUse::Sale { index })
            if settle::is_open_for(&account.record.sales[index], &slip) =>
        {
            if unconfirmed::needs_review(step, &account, &known, &slip)? {
                return Ok(unconfirmed::keep(step, &account, &known, slip, remaining)?);
            }
            let then = Then::at(
                step,
                &known,
                &account.record,
                account.record.sales[index].sold_at_ms,
            )?;
            return Ok(settle::by_slip(
                step,
                account,
                index,
                (&slip, &then),
                &known,
            )?);
        }
        Some(RequestUse::Sale { index }) => {
            step.remind_site(&account.record.sales[index], &known);
            return Ok(repeat(&account.record.sales[index], &slip, remaining));
        }
        Some(RequestUse::Void { .. }) => {
            return Ok(rejected(SlipRejection::RequestIdConflict, remaining));
        }
        // The slip that has settled a sale is known for longer than the sale.
        Some(RequestUse::Settlement { sale }) => {
            return Ok(repeat(&account.record.sales[sale], &slip, remaining));
        }
        // Denied online and sold all the same: the sale replaces the denial.
        Some(RequestUse::Denial { index }) => drop(account.record.denials.remove(index)),
        None => {}
    }
    if is_late {
        if late == Late::Rejected {
            return Ok(rejected(SlipRejection::TooOld, remaining));
        }
        if let Some(index) = account.stored_sale(command.request_id) {
            return Ok(repeat(&account.record.sales[index], &slip, remaining));
        }
    }
    if command.sold_at_ms > step.now_ms.saturating_add(limits::SLIP_AHEAD_MS_MAX) {
        return Ok(rejected(SlipRejection::InTheFuture, remaining));
    }
    let behind = |answered_at_ms| command.sold_at_ms + limits::SLIP_BEHIND_MS_MAX < answered_at_ms;
    if command.answered_at_ms.is_some_and(behind) {
        return Ok(rejected(SlipRejection::ClockBehind, remaining));
    }
    let may_be_erased = late == Late::Accepted && slip.sold_at_ms <= complete_after_ms(step);
    if may_be_erased || unconfirmed::needs_review(step, &account, &known, &slip)? {
        return Ok(unconfirmed::keep(step, &account, &known, slip, remaining)?);
    }
    let then = Then::at(
        step,
        &known,
        &account.record,
        slip.counts_at_ms(step.now_ms),
    )?;
    let sale = recorded(step, (&slip, &then), step.now_ms, &account, &known)?;
    Ok(add(step, account, &known, &command.sale, sale)?)
}

/// The grant that this slip settles. A grant waits for the slip of its own day also after it has expired.
fn open_grant(account: &Account, slip: &RecordSlip) -> Option<RequestUse> {
    let index = account
        .stored_sale(slip.request_id)
        .filter(|_| account.settles_expired_grants())?;
    let sale = &account.record.sales[index];
    let is_of_its_day = slip.sold_at_ms <= sale.reported_ms() + limits::SETTLE_MS_MAX;
    (is_of_its_day && settle::is_open_for(sale, slip)).then_some(RequestUse::Sale { index })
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
pub(crate) fn add(
    step: &mut Step<'_, '_>,
    mut account: Account,
    known: &KnownProgram,
    request: &SaleRequest,
    sale: Sale,
) -> Result<Outcome, CoreError> {
    let recorded = duplicate(&sale, 0);
    step.note_sale(&sale, step.reference(&account.record, &sale, known), known)?;
    step.note_id(request, known, sale.sold_at_ms)?;
    account.add_sale(sale);
    let remaining = account.remaining(known, request.claims, request.goods.product, step.now_ms)?;
    step.store_account(account, known)?;
    Ok(Outcome::Slip(SlipOutcome {
        result: if recorded.over_by > 0 {
            SlipResult::OverQuotaRecorded
        } else {
            SlipResult::Accepted
        },
        remaining,
        ..recorded
    }))
}

/// The slip as a sale, judged by what held when it was sold.
pub(crate) fn recorded(
    step: &Step<'_, '_>,
    (command, then): (&RecordSlip, &Then),
    uploaded_at_ms: i64,
    account: &Account,
    known: &KnownProgram,
) -> Result<Sale, CoreError> {
    let (goods, sold_at_ms) = (command.sale.goods, command.counts_at_ms(uploaded_at_ms));
    // Whatever the slip says, all of it was sold, and what exceeds the limits is reported.
    let asked = Asked {
        or_less: false,
        ..Asked::new(&known.program, &command.sale)
    };
    let holder = Holder {
        row: then.row,
        ..account.holder(known, command.sale.claims)?
    };
    let judged = judge::judge(&then.known, &asked, &holder, sold_at_ms)?;
    let is_about_quantity = |reason: &DenialReason| {
        judged.detail.is_none()
            && matches!(
                reason,
                DenialReason::OverLimit | DenialReason::AlreadyVisited
            )
    };
    let has_details = command.sale.terms.is_some()
        || (account.details_all_irregularities() && judged.detail.is_some());
    let details = has_details.then(|| SaleDetails {
        more: command.sale.more().to_vec(),
        exception: command.sale.exception(),
        irregularity_detail: judged.detail,
        ..SaleDetails::default()
    });
    let mut sale = Sale {
        request_id: command.request_id,
        goods,
        site: command.sale.site,
        sold_at_ms,
        recorded_at_ms: account.sale_stamp_ms(account.decision_ms()),
        kind: SaleKind::Paper,
        remaining: judged.remaining().saturating_sub(goods.quantity.get()),
        limit: judged.limit(),
        rule: judged.rule.map(|rule| rule.id),
        next_eligible_ms: None,
        proxy_ground: command.sale.proxy.map(|proxy| proxy.ground),
        over_by: 0,
        irregularity: judged.denied.filter(|reason| !is_about_quantity(reason)),
        confirmation: None,
        void_attempts: Vec::new(),
        postdated_ms: (command.sold_at_ms > sold_at_ms).then_some(command.sold_at_ms),
        copied: None,
        details: details.map(Box::new),
        day: account.day_of(sold_at_ms, known)?,
        flags: None,
        misdated: None,
    };
    Measure::new(account, known, command.sale.claims, step.now_ms).mark(&mut sale, then)?;
    if let Some(flags) = sale.flags.as_mut().filter(|_| step.facts.tags_flags()) {
        // Its place in the outbox says nothing about the holder.
        let place = (step.shard, step.facts.outbox_rows);
        flags.tag = Some(crc32c::crc32c(&encoding::encode(&place)));
    }
    Ok(sale)
}

/// A slip whose request id is recorded already, on paper or online: a duplicate, or a conflict if its content differs.
/// The device's clock is part of a slip, but not of a sale that was decided here.
fn repeat(sale: &Sale, slip: &RecordSlip, remaining: u32) -> Outcome {
    let other_time = sale.kind == SaleKind::Paper && sale.dated_ms() != slip.sold_at_ms;
    let is_same = Content::from(sale) == Content::from(&slip.sale) && !other_time;
    if sale.request_id != slip.request_id || !(is_same || settle::is_settled_as(sale, slip)) {
        return rejected(SlipRejection::RequestIdConflict, remaining);
    }
    Outcome::Slip(duplicate(sale, remaining))
}

/// The answer to a slip that was recorded as this sale before.
pub(super) fn duplicate(sale: &Sale, remaining: u32) -> SlipOutcome {
    let details = sale.details.as_ref();
    SlipOutcome {
        result: SlipResult::Duplicate,
        over_by: sale.over_by_as_settled(),
        remaining,
        irregularity: sale.irregularity,
        irregularity_detail: details.and_then(|it| it.irregularity_detail),
        product: sale.goods.product.filter(|_| details.is_some()),
        undone_at_ms: sale.voided_at_ms(),
    }
}

/// An answer without a recorded sale.
pub(super) const fn unrecorded(
    result: SlipResult,
    remaining: u32,
    irregularity: Option<DenialReason>,
) -> Outcome {
    Outcome::Slip(SlipOutcome {
        result,
        over_by: 0,
        remaining,
        irregularity,
        irregularity_detail: None,
        product: None,
        undone_at_ms: None,
    })
}

const fn rejected(rejection: SlipRejection, remaining: u32) -> Outcome {
    unrecorded(SlipResult::Rejected(rejection), remaining, None)
}
