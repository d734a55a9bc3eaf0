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
        errors::{Undecided, conflict, unknown_program},
        holder::{
            account::{Account, Known},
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
    let known = step.program(&command.program)?;
    let known = known.ok_or_else(|| unknown_program(&command.program))?;
    let key = keys::citizen(&command.citizen, &command.program);
    let requests = [command.request_id, command.sale_request_id];
    let mut account = step.account(key, &known, &requests)?;
    if let Some(earlier) = account.known(command.request_id) {
        return repeat(step, &account, command, &known, earlier);
    }
    let at_ms = account.void_decision_ms();
    let refuse = |refusal, lines| Ok(answer(Some(refusal), lines, at_ms, false));
    let Some(Known::Sale { index }) = account.known(command.sale_request_id) else {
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
    let (goods, claims, at_ms) = (
        slip.sale.goods,
        slip.sale.claims,
        account.void_decision_ms(),
    );
    let is_raised = goods.quantity > account.record.sales[index].goods.quantity;
    let by = VoidBy::Site(slip.sale.site.code);
    let mut settlement = settlement(slip.request_id, by, vec![goods.quantity.get()], at_ms);
    if is_raised && !account.is_sixth() {
        settlement.over_by = legacy::counting::over_by_of_raise(&account, index, slip, known)?;
    }
    let mut over_by = settlement.over_by;
    let remaining = apply(
        step,
        &mut account,
        index,
        settlement,
        (claims, is_raised.then_some(then)),
        known,
    )?;
    if is_raised && account.is_sixth() {
        over_by = account.record.sales[index].over_by_as_settled();
    } else {
        flags::follow(step, &mut account, known, claims, at_ms)?;
    }
    step.store_account(account, known)?;
    Ok(Outcome::Slip(SlipOutcome {
        result: if over_by > 0 {
            SlipResult::OverQuotaRecorded
        } else {
            SlipResult::Accepted
        },
        over_by,
        remaining: remaining[0],
        irregularity: None,
        irregularity_detail: None,
        product: goods.product,
        undone_at_ms: None,
    }))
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
fn apply(
    step: &mut Step<'_, '_>,
    account: &mut Account,
    index: usize,
    settlement: Settlement,
    (claims, raised_under): (Claims, Option<&Then>),
    known: &KnownProgram,
) -> Result<Vec<u32>, CoreError> {
    let at_ms = settlement.decided_at_ms;
    account.change_sale(index, |sale| {
        sale.details.get_or_insert_default().settlement = Some(settlement);
    })?;
    // Only now is what the settlement gives back part of what remains.
    let remaining =
        account.remaining_of_lines(known, claims, &account.record.sales[index], at_ms)?;
    let reference = step.reference(&account.record, &account.record.sales[index], known);
    let sale = &mut account.record.sales[index];
    if let Some(settlement) = sale.details.as_mut().and_then(|it| it.settlement.as_mut()) {
        settlement.remaining.clone_from(&remaining);
    }
    // Earlier versions report the settlement before they measure it, and then each change of its flags.
    let is_seventh = step.facts.is_seventh();
    if !is_seventh {
        step.note_settlement(sale, reference, known, at_ms)?;
    }
    if step.facts.is_sixth() && flags::deduct_settlement(step, sale, known, at_ms)? && !is_seventh {
        step.note_flags(sale, reference, known, at_ms)?;
    }
    let raise = |then| flags::raise(step, account, index, (claims, then), known, at_ms);
    let has_changed = raised_under.map_or(Ok(false), raise)?;
    let sale = &account.record.sales[index];
    if is_seventh {
        step.note_settlement(sale, reference, known, at_ms)?;
    } else if has_changed {
        step.note_flags(sale, reference, known, at_ms)?;
    }
    Ok(remaining)
}

/// The answer given before, if it was given to the same content.
fn repeat(
    step: &mut Step<'_, '_>,
    account: &Account,
    command: &SettleSale,
    known: &KnownProgram,
    earlier: Known,
) -> Result<Outcome, Undecided> {
    let Known::Settlement { sale } = earlier else {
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
