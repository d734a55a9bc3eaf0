//! How cluster versions before 6 erase the rows of a register.

use quorate_proto::register::RegisterRow;

use crate::{
    error::CoreError,
    ledger::{
        holder::record::CitizenRecord,
        register::{self, mark},
        rows::KnownProgram,
        step::Step,
    },
};

/// [`register::erase_lapsed`] before version 6. It keeps a row without a date, the row of any household, and every row while there
/// are two peppers. It does not keep the date of a row that was cut short.
pub(crate) fn erase_lapsed(
    step: &Step<'_, '_>,
    record: &mut CitizenRecord,
    known: &KnownProgram,
) -> Result<bool, CoreError> {
    let Some(row) = record.row.as_deref().copied() else {
        return Ok(false);
    };
    let erased_ms = step.erased_through_ms(known);
    let has_two_peppers = step.facts.peppers.is_some_and(|it| it.previous.is_some());
    let is_old = row.dated_ms.is_some_and(|it| it <= erased_ms);
    let can_be_undone = mark::all(record).any(mark::ImportMark::has_replaced);
    if erased_ms < 0 || !is_old || can_be_undone || has_two_peppers {
        return Ok(false);
    }
    if !register::has_ended(&row.entitlement, known, erased_ms)?
        || row.entitlement.members > 1
        || register::has_lasting_reference(&row.entitlement)
    {
        return Ok(false);
    }
    let rest = RegisterRow {
        dated_ms: None,
        card_serial: row.card_serial,
        hold: row.hold,
        ..RegisterRow::default()
    };
    let rest = (rest != RegisterRow::default()).then_some(rest);
    record.row = rest.map(Box::new);
    record.copied_serial = None;
    record.copied_hold = None;
    record.was_cut = None;
    if rest != Some(row) {
        mark::erase(record, i64::MAX);
    }
    Ok(record.scheme.take().is_some() || rest != Some(row))
}
