//! The register. A holder's row is a part of their record, so it is split, backed up, copied and verified with it.
//!
//! Invariants: a row is replaced only by one of the same or a later date, so an import can be repeated and an operator's correction
//! survives it; no import lowers the serial of a card. The gateway has checked the classes.

use quorate_proto::{
    ids::{CitizenKey, ProgramId},
    outcome::Outcome,
    register::{
        BlockCards, DeniedSale, Entitlement, HolderAnswer, ImportOutcome, ImportRegisterRows,
        RegisterRow, RowChange, RowOutcome, SetRegisterRow,
    },
    sale::{Claims, Verdict},
};

use super::{
    account::Account,
    errors::{Undecided, unknown_program},
    history,
    ration::Ration,
    record::CitizenRecord,
    rows::{self, KnownProgram},
    step::Step,
};
use crate::{error::CoreError, keys};

/// Sets one row.
pub(super) fn set(step: &mut Step<'_, '_>, command: &SetRegisterRow) -> Result<Outcome, Undecided> {
    let now_ms = step.now_ms;
    let outcome = change(step, &command.citizen, &command.program, |row| {
        // A correction is later than any file so far, whatever that was dated.
        let corrected_ms = row
            .dated_ms
            .map_or(now_ms, |it| now_ms.max(it.saturating_add(1)));
        replace(
            row,
            command.entitlement,
            command.dated_ms.unwrap_or(corrected_ms),
        )
    })?;
    Ok(Outcome::RegisterRow(outcome))
}

/// Sets the rows of those holders whose records this shard can change now.
pub(super) fn import(
    step: &mut Step<'_, '_>,
    command: &ImportRegisterRows,
) -> Result<Outcome, Undecided> {
    let program = &command.program;
    step.program(program)?
        .ok_or_else(|| unknown_program(program))?;
    let mut changes = Vec::with_capacity(command.rows.len());
    for (citizen, entitlement) in &command.rows {
        let replace = |row: &mut RegisterRow| replace(row, *entitlement, command.dated_ms);
        changes.push(match change(step, citizen, program, replace) {
            Ok(outcome) => Some(outcome.change),
            Err(Undecided::Refused(_)) => None,
            Err(failed) => return Err(failed),
        });
    }
    Ok(Outcome::RegisterImport(ImportOutcome { changes }))
}

/// Raises the lowest serial that is valid.
pub(super) fn block_cards(
    step: &mut Step<'_, '_>,
    command: &BlockCards,
) -> Result<Outcome, Undecided> {
    let outcome = change(step, &command.citizen, &command.program, |row| {
        if command.below_serial <= row.card_serial {
            return RowChange::Unchanged;
        }
        row.card_serial = command.below_serial;
        RowChange::Replaced
    })?;
    Ok(Outcome::RegisterRow(outcome))
}

/// What the help desk sees of a holder.
pub(super) fn holder(
    account: &Account,
    known: &KnownProgram,
    claims: Claims,
) -> Result<HolderAnswer, CoreError> {
    let (record, now_ms) = (&account.record, account.decision_ms());
    let (holder, rule) = (account.holder(known, claims), known.program.rule_at(now_ms));
    let ration = Ration::at(rule, known, &holder, now_ms)?;
    let mut denials = Vec::new();
    for (index, denial) in record.denials.iter().enumerate().rev() {
        if account.is_recent(denial.decided_at_ms) {
            let more = denial.details.iter().flat_map(|it| &it.terms.more);
            denials.push(DeniedSale {
                request_id: denial.request_id,
                site_code: denial.site_code,
                lines: std::iter::once(&denial.goods)
                    .chain(more)
                    .copied()
                    .collect(),
                verdict: Verdict {
                    sales: Vec::new(),
                    ..history::denial_verdict(record, index, known)?
                },
            });
        }
    }
    Ok(HolderAnswer {
        row: record.row.as_deref().copied(),
        class: holder
            .row
            .entitlement
            .class_on(known.calendar.day(now_ms)?.date),
        rule: rule.map(|rule| rule.id),
        standings: ration.as_ref().map(Ration::standings).unwrap_or_default(),
        denials,
        now_ms,
    })
}

/// Erases a row that has meant the same as no row for the program's period. Only a block of cards stays, because the cards would be
/// valid again. Returns whether the record has changed.
pub(super) fn erase_lapsed(
    step: &Step<'_, '_>,
    record: &mut CitizenRecord,
    known: &KnownProgram,
) -> Result<bool, CoreError> {
    let Some(row) = record.row.as_deref().copied() else {
        return Ok(false);
    };
    let erased_ms = step.erased_through_ms(known);
    // The rows under both peppers are counted to show that all were copied.
    let is_counted = step.facts.peppers.is_some_and(|it| it.previous.is_some());
    if is_counted || erased_ms < 0 || row.dated_ms.is_none_or(|it| it > erased_ms) {
        return Ok(false);
    }
    let (entitlement, none) = (row.entitlement, Entitlement::default());
    if entitlement.members != none.members || entitlement.then.is_some_and(|it| it != none.class) {
        return Ok(false);
    }
    if entitlement.class != none.class
        && (entitlement.until.is_none()
            || entitlement.class_on(known.calendar.day(erased_ms)?.date) != none.class)
    {
        return Ok(false);
    }
    let block = RegisterRow {
        card_serial: row.card_serial,
        ..RegisterRow::default()
    };
    record.row = (block.card_serial > 0).then(|| Box::new(block));
    record.copied_serial = None;
    Ok(true)
}

fn change(
    step: &mut Step<'_, '_>,
    citizen: &CitizenKey,
    program: &ProgramId,
    change: impl FnOnce(&mut RegisterRow) -> RowChange,
) -> Result<RowOutcome, Undecided> {
    step.check_person(citizen, program)?;
    step.program(program)?
        .ok_or_else(|| unknown_program(program))?;
    let key = keys::citizen(citizen, program);
    let mut record: CitizenRecord = rows::load(&*step.overlay, &key)?.unwrap_or_default();
    let before = record.row.as_deref().copied().unwrap_or_default();
    let mut row = before;
    let change = change(&mut row);
    if row != before {
        record.row = Some(Box::new(row));
        rows::store(step.overlay, key, &record);
    }
    Ok(RowOutcome { change, row })
}

fn replace(row: &mut RegisterRow, entitlement: Entitlement, dated_ms: i64) -> RowChange {
    let change = match row.dated_ms {
        None => RowChange::Added,
        Some(_) if row.entitlement == entitlement => RowChange::Unchanged,
        Some(stored_ms) if stored_ms > dated_ms => return RowChange::Outdated,
        Some(_) => RowChange::Replaced,
    };
    row.entitlement = entitlement;
    row.dated_ms = row.dated_ms.max(Some(dated_ms));
    change
}
