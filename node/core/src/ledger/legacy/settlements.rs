//! How cluster versions 5 and 6 settle sales.

use quorate_proto::{
    command::RecordSlip,
    outcome::Outcome,
    sale::{Claims, Settlement},
};

use super::counting;
use crate::{
    error::CoreError,
    ledger::{
        holder::{account::Account, earlier::Then},
        rows::KnownProgram,
        sales::{flags, settle},
        step::Step,
    },
};

/// [`settle::apply`] before version 7: reports the settlement before it is measured, and then each change of its excess.
pub(crate) fn apply(
    step: &mut Step<'_, '_>,
    account: &mut Account,
    index: usize,
    settlement: Settlement,
    (claims, raised_under): (Claims, Option<&Then>),
    known: &KnownProgram,
) -> Result<Vec<u32>, CoreError> {
    let at_ms = settlement.decided_at_ms;
    let remaining = settle::attach(account, index, settlement, claims, known)?;
    let reference = step.reference(&account.record, &account.record.sales[index], known);
    let sale = &mut account.record.sales[index];
    step.note_settlement(sale, reference, known, at_ms)?;
    if step.facts.deducts_settlements_from_excess()
        && flags::deduct_settlement(step, sale, known, at_ms)?
    {
        step.note_flags(sale, reference, known, at_ms)?;
    }
    if let Some(then) = raised_under
        && flags::raise(step, account, index, (claims, then), known, at_ms)?
    {
        step.note_flags(&account.record.sales[index], reference, known, at_ms)?;
    }
    Ok(remaining)
}

/// [`settle::by_slip`] before version 6: measures a raise beforehand, and stores its excess in the settlement.
pub(crate) fn by_slip(
    step: &mut Step<'_, '_>,
    mut account: Account,
    index: usize,
    (slip, then): (&RecordSlip, &Then),
    known: &KnownProgram,
) -> Result<Outcome, CoreError> {
    let is_raised = slip.sale.goods.quantity > account.record.sales[index].goods.quantity;
    let mut settlement = settle::settlement_by(slip, account.void_decision_ms());
    if is_raised {
        settlement.over_by = counting::over_by_of_raise(&account, index, slip, known)?;
    }
    let over_by = settlement.over_by;
    let remaining = settle::apply(
        step,
        &mut account,
        index,
        settlement,
        (slip.sale.claims, is_raised.then_some(then)),
        known,
    )?;
    step.store_account(account, known)?;
    Ok(settle::slip_answer(slip, over_by, remaining[0]))
}
