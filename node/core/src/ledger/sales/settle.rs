//! Settles sales: what was handed over replaces what was granted, once, and in the windows of the sale.
//!
//! A sale that is never settled counts in full. No timer gives anything back, because it would refund fuel that was pumped.

use std::rc::Rc;

use quorate_proto::{
    command::{RecordSlip, SettleSale},
    ids::RequestId,
    outcome::{Outcome, SettleOutcome, SlipOutcome, SlipResult},
    sale::{Claims, LineBalance, Sale, SettleRefusal, Settlement, VoidBy},
};

use super::flags;
use crate::{
    error::CoreError,
    keys,
    ledger::{
        errors::{Undecided, conflict},
        holder::{
            account::{Account, RequestUse},
            earlier::Then,
        },
        legacy,
        rows::KnownProgram,
        step::Step,
    },
    limits,
};

/// Settles a sale, or refuses to, or repeats the answer to the same request. A refusal writes nothing.
pub(crate) fn settle(step: &mut Step<'_, '_>, command: &SettleSale) -> Result<Outcome, Undecided> {
    step.check_person(&command.citizen, &command.program)?;
    let known = step.required_program(&command.program)?;
    let key = keys::citizen(&command.citizen, &command.program);
    let requests = [command.request_id, command.sale_request_id];
    let mut account = step.account(key, &known, &requests)?;
    if let Some(first_use) = account.use_of(command.request_id) {
        return repeat(step, &account, command, &known, first_use);
    }
    let at_ms = account.void_decision_ms();
    let refuse = |refusal, lines| Ok(answer(Some(refusal), lines, at_ms, false));
    let Some(RequestUse::Sale { index }) = account.use_of(command.sale_request_id) else {
        return refuse(SettleRefusal::SaleNotFound, Vec::new());
    };
    let sale = &account.record.sales[index];
    if matches!(command.by, VoidBy::Site(code) if code != sale.site.code) {
        return refuse(SettleRefusal::OtherSite, Vec::new());
    }
    let quantities = match handed_over(sale, command, &known, at_ms) {
        Ok(quantities) => quantities,
        Err(refusal) => {
            let remaining = account.remaining_of_lines(&known, command.claims, sale, at_ms)?;
            return refuse(refusal, lines(sale, &remaining, &known));
        }
    };
    let settlement = settlement(command.request_id, command.by.clone(), quantities, at_ms);
    let remaining = apply(
        step,
        &mut account,
        index,
        settlement,
        (command.claims, None),
        &known,
    )?;
    let lines = lines(&account.record.sales[index], &remaining, &known);
    flags::follow(step, &mut account, &known, command.claims, at_ms)?;
    step.store_account(account, &known)?;
    Ok(answer(None, lines, at_ms, false))
}

/// Whether a slip with the request id of this sale says what was handed over of it: the pump lost its connection after the grant.
pub(crate) fn is_open_for(sale: &Sale, slip: &RecordSlip) -> bool {
    is_about(sale, slip) && sale.is_unsettled()
}

/// Whether this slip has settled the sale, or a request with the same quantity has.
pub(super) fn is_settled_as(sale: &Sale, slip: &RecordSlip) -> bool {
    let quantity = slip.sale.goods.quantity.get();
    is_about(sale, slip)
        && sale
            .settlement()
            .is_some_and(|it| it.quantities == [quantity])
}

/// Settles the sale at this index by a slip that [`is_open_for`] it. The sale has happened, so it may be larger than the grant.
pub(super) fn by_slip(
    step: &mut Step<'_, '_>,
    mut account: Account,
    index: usize,
    (slip, then): (&RecordSlip, &Then),
    known: &Rc<KnownProgram>,
) -> Result<Outcome, CoreError> {
    if !account.measures_raised_sales() {
        return legacy::settlements::by_slip(step, account, index, (slip, then), known);
    }
    let (goods, claims, at_ms) = (
        slip.sale.goods,
        slip.sale.claims,
        account.void_decision_ms(),
    );
    let is_raised = goods.quantity > account.record.sales[index].goods.quantity;
    let remaining = apply(
        step,
        &mut account,
        index,
        settlement_by(slip, at_ms),
        (claims, is_raised.then_some(then)),
        known,
    )?;
    let over_by = if is_raised {
        account.record.sales[index].over_by_as_settled()
    } else {
        // What was not handed over makes room for the holder's flagged sales.
        flags::follow(step, &mut account, known, claims, at_ms)?;
        0
    };
    step.store_account(account, known)?;
    Ok(slip_answer(slip, over_by, remaining[0]))
}

/// The settlement that a slip states.
pub(crate) fn settlement_by(slip: &RecordSlip, at_ms: i64) -> Settlement {
    let by = VoidBy::Site(slip.sale.site.code);
    settlement(
        slip.request_id,
        by,
        vec![slip.sale.goods.quantity.get()],
        at_ms,
    )
}

/// The answer to a slip that has settled its sale.
pub(crate) const fn slip_answer(slip: &RecordSlip, over_by: u32, remaining: u32) -> Outcome {
    Outcome::Slip(SlipOutcome {
        result: if over_by > 0 {
            SlipResult::OverQuotaRecorded
        } else {
            SlipResult::Accepted
        },
        over_by,
        remaining,
        irregularity: None,
        irregularity_detail: None,
        product: slip.sale.goods.product,
        undone_at_ms: None,
    })
}

fn is_about(sale: &Sale, slip: &RecordSlip) -> bool {
    sale.details.as_ref().is_some_and(|it| it.asked.is_some())
        && slip.sale.more().is_empty()
        && (sale.site.code, sale.goods.product) == (slip.sale.site.code, slip.sale.goods.product)
}

/// The quantities in the order of the sale's lines, if the sale can be settled with them.
fn handed_over(
    sale: &Sale,
    command: &SettleSale,
    known: &KnownProgram,
    at_ms: i64,
) -> Result<Vec<u32>, SettleRefusal> {
    // A slip may be uploaded long after its sale.
    let is_late = at_ms - sale.recorded_at_ms > limits::SETTLE_MS_MAX;
    if sale.void().is_some() {
        return Err(SettleRefusal::AlreadyVoided);
    } else if sale.settlement().is_some() {
        return Err(SettleRefusal::AlreadySettled);
    } else if is_late && matches!(command.by, VoidBy::Site(_)) {
        return Err(SettleRefusal::TooLate);
    }
    let quantities = in_order(sale, command, known).ok_or(SettleRefusal::OtherProducts)?;
    if sale
        .lines()
        .zip(&quantities)
        .any(|(line, kept)| *kept > line.granted)
    {
        return Err(SettleRefusal::MoreThanSold);
    }
    Ok(quantities)
}

/// `None`: the request does not name exactly the products of the sale.
fn in_order(sale: &Sale, command: &SettleSale, known: &KnownProgram) -> Option<Vec<u32>> {
    let quantities = sale.lines().map(|line| {
        let product = line
            .product
            .unwrap_or_else(|| known.program.first_product());
        let named = command.lines.iter().find(|(id, _)| *id == product);
        named.map(|(_, quantity)| *quantity)
    });
    let quantities: Vec<u32> = quantities.collect::<Option<_>>()?;
    (quantities.len() == command.lines.len()).then_some(quantities)
}

pub(crate) const fn settlement(
    request_id: RequestId,
    by: VoidBy,
    quantities: Vec<u32>,
    at_ms: i64,
) -> Settlement {
    Settlement {
        request_id,
        by,
        quantities,
        remaining: Vec::new(),
        decided_at_ms: at_ms,
        over_by: 0,
        copied: false,
    }
}

/// Adds the settlement to its sale and reports it. Returns what remains of each line. `raised_under`: set if a slip raises the sale.
pub(crate) fn apply(
    step: &mut Step<'_, '_>,
    account: &mut Account,
    index: usize,
    settlement: Settlement,
    (claims, raised_under): (Claims, Option<&Then>),
    known: &KnownProgram,
) -> Result<Vec<u32>, CoreError> {
    if !step.facts.reports_settlements_once() {
        return legacy::settlements::apply(
            step,
            account,
            index,
            settlement,
            (claims, raised_under),
            known,
        );
    }
    let at_ms = settlement.decided_at_ms;
    let remaining = attach(account, index, settlement, claims, known)?;
    let reference = step.reference(&account.record, &account.record.sales[index], known);
    flags::deduct_settlement(step, &mut account.record.sales[index], known, at_ms)?;
    if let Some(then) = raised_under {
        flags::raise(step, account, index, (claims, then), known, at_ms)?;
    }
    // Reported last, so that one row carries the settlement together with the excess that it leaves.
    step.note_settlement(&account.record.sales[index], reference, known, at_ms)?;
    Ok(remaining)
}

/// Stores the settlement in the sale at this index, with what remains of each line. Returns what remains.
pub(crate) fn attach(
    account: &mut Account,
    index: usize,
    settlement: Settlement,
    claims: Claims,
    known: &KnownProgram,
) -> Result<Vec<u32>, CoreError> {
    let at_ms = settlement.decided_at_ms;
    account.change_sale(index, |sale| {
        sale.details.get_or_insert_default().settlement = Some(settlement);
    })?;
    // Only now is what the settlement gives back part of what remains.
    let remaining =
        account.remaining_of_lines(known, claims, &account.record.sales[index], at_ms)?;
    let sale = &mut account.record.sales[index];
    if let Some(settlement) = sale.details.as_mut().and_then(|it| it.settlement.as_mut()) {
        settlement.remaining.clone_from(&remaining);
    }
    Ok(remaining)
}

/// The answer given before, if it was given to the same content.
fn repeat(
    step: &mut Step<'_, '_>,
    account: &Account,
    command: &SettleSale,
    known: &KnownProgram,
    first_use: RequestUse,
) -> Result<Outcome, Undecided> {
    let RequestUse::Settlement { sale } = first_use else {
        return Err(conflict("a sale or a void").into());
    };
    let sale = &account.record.sales[sale];
    let first = sale.settlement().filter(|first| {
        (sale.request_id, &first.by) == (command.sale_request_id, &command.by)
            && in_order(sale, command, known).as_ref() == Some(&first.quantities)
    });
    let first = first.ok_or_else(|| conflict("another settlement"))?;
    step.remind_site(sale, known);
    Ok(answer(
        None,
        lines(sale, &first.remaining, known),
        first.decided_at_ms,
        true,
    ))
}

/// What each line of the sale has kept, and what remains of its product.
pub(crate) fn lines(sale: &Sale, remaining: &[u32], known: &KnownProgram) -> Vec<LineBalance> {
    let lines = sale
        .lines()
        .zip(remaining)
        .map(|(line, remaining)| LineBalance {
            product: line
                .product
                .unwrap_or_else(|| known.program.first_product()),
            quantity: line.kept,
            remaining: *remaining,
        });
    lines.collect()
}

const fn answer(
    refused: Option<SettleRefusal>,
    lines: Vec<LineBalance>,
    decided_at_ms: i64,
    repeated: bool,
) -> Outcome {
    Outcome::Settle(SettleOutcome {
        refused,
        lines,
        decided_at_ms,
        repeated,
    })
}
