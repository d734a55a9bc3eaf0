//! The register. A holder's row is a part of their record, so it is split, backed up, copied and verified with it.
//!
//! Invariants: a row is replaced only by one of the same or a later date, so an import can be repeated and an operator's correction
//! survives it; no import lowers the serial of a card. The gateway has checked the classes.

use jiff::civil::Date;
use quorate_proto::{
    ids::{CitizenKey, ClassId, ProgramId},
    outcome::Outcome,
    program::{Allowance, Program},
    register::{
        BlockCards, DeniedSale, Entitlement, HolderAnswer, ImportOutcome, ImportRegisterRows,
        RegisterRow, RowChange, RowOutcome, SetRegisterRow,
    },
    sale::Claims,
};

use super::{
    account::Account,
    earlier,
    errors::{Undecided, unknown_program},
    history,
    ration::Ration,
    record::CitizenRecord,
    rows::{self, KnownProgram},
    step::Step,
};
use crate::{error::CoreError, keys};

/// What a command does to a row.
#[derive(Clone, Copy)]
enum Edit {
    /// With the date of the file, Unix milliseconds.
    File(Entitlement, i64),
    Correction(Entitlement),
    /// Of the cards below this serial.
    Block(u32),
}

/// Sets one row.
pub(super) fn set(step: &mut Step<'_, '_>, command: &SetRegisterRow) -> Result<Outcome, Undecided> {
    let edit = match command.dated_ms {
        Some(dated_ms) => Edit::File(command.entitlement, dated_ms),
        None => Edit::Correction(command.entitlement),
    };
    let outcome = change(step, &command.citizen, &command.program, edit)?;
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
        let edit = Edit::File(*entitlement, command.dated_ms);
        changes.push(match change(step, citizen, program, edit) {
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
    let edit = Edit::Block(command.below_serial);
    let outcome = change(step, &command.citizen, &command.program, edit)?;
    Ok(Outcome::RegisterRow(outcome))
}

/// What the help desk sees of a holder.
pub(super) fn holder(
    account: &Account,
    known: &KnownProgram,
    claims: Claims,
) -> Result<HolderAnswer, CoreError> {
    let (record, now_ms) = (&account.record, account.judged_ms(known)?);
    let (holder, rule) = (
        account.holder(known, claims)?,
        known.program.rule_at(now_ms),
    );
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
                verdict: history::denial_verdict(None, account, index, known)?,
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

/// Erases a row that has meant the same as no row for the program's period. Returns whether the record has changed.
///
/// Two things stay: a block of cards, because the cards would be valid again, and the date of a row that was cut, because an
/// older file would bring the holder back.
pub(super) fn erase_lapsed(
    step: &Step<'_, '_>,
    record: &mut CitizenRecord,
    known: &KnownProgram,
) -> Result<bool, CoreError> {
    let Some(row) = record.row.as_deref().copied() else {
        return Ok(false);
    };
    let (erased_ms, is_sixth) = (step.erased_through_ms(known), step.facts.is_sixth());
    // The rows under both peppers are counted to show that all were copied, so an empty one must stay meanwhile.
    let is_counted = step.facts.peppers.is_some_and(|it| it.previous.is_some());
    let is_old = row.dated_ms.map_or(is_sixth, |it| it <= erased_ms);
    if erased_ms < 0 || !is_old || (is_counted && !is_sixth) {
        return Ok(false);
    }
    let entitlement = row.entitlement;
    let has_ended = match last_day(&entitlement) {
        Date::MIN => true,
        Date::MAX => false,
        last => last < known.calendar.day(erased_ms)?.date,
    };
    let members_count = !is_sixth || counts_members_of_others(&known.program);
    if !has_ended || (entitlement.members > 1 && members_count) {
        return Ok(false);
    }
    let was_cut = is_sixth && record.was_cut.unwrap_or(entitlement.until.is_none());
    let rest = RegisterRow {
        dated_ms: row.dated_ms.filter(|_| was_cut),
        card_serial: row.card_serial,
        ..RegisterRow::default()
    };
    let rest = (is_counted || rest != RegisterRow::default()).then_some(rest);
    record.row = rest.map(Box::new);
    record.copied_serial.take_if(|_| !is_counted);
    record.was_cut.take_if(|_| !was_cut);
    Ok(rest != Some(row))
}

/// The last day on which a holder has a class other than [`ClassId::other`]; [`Date::MIN`] and [`Date::MAX`] for never and for ever.
fn last_day(entitlement: &Entitlement) -> Date {
    let other = ClassId::other();
    match entitlement.until {
        _ if entitlement.class_on(Date::MAX) != other
            || entitlement.then.is_some_and(|it| it != other) =>
        {
            Date::MAX
        }
        Some(until) if entitlement.class != other => until,
        _ => Date::MIN,
    }
}

/// Whether the size of a household matters also without a class.
fn counts_members_of_others(program: &Program) -> bool {
    let mut limits = program.rules().iter().flat_map(|rule| &rule.allow);
    limits.any(|it| {
        it.is_for(ClassId::other()) && matches!(it.allowance, Allowance::AmountPerMember(_))
    })
}

fn change(
    step: &mut Step<'_, '_>,
    citizen: &CitizenKey,
    program: &ProgramId,
    edit: Edit,
) -> Result<RowOutcome, Undecided> {
    step.check_person(citizen, program)?;
    step.program(program)?
        .ok_or_else(|| unknown_program(program))?;
    let key = keys::citizen(citizen, program);
    let mut record = rows::load_record(&*step.overlay, &key)?;
    let before = record.row.as_deref().copied().unwrap_or_default();
    let mut row = before;
    let (change, is_cut) = match edit {
        Edit::File(entitlement, dated_ms) => {
            // The two files may arrive in either order.
            let longest = last_day(&entitlement).max(last_day(&before.entitlement));
            (
                replace(&mut row, entitlement, dated_ms),
                last_day(&row.entitlement) < longest,
            )
        }
        Edit::Correction(entitlement) => {
            // A correction is later than any file so far, whatever that was dated.
            let after_ms = row.dated_ms.map_or(i64::MIN, |it| it.saturating_add(1));
            (
                replace(&mut row, entitlement, step.now_ms.max(after_ms)),
                true,
            )
        }
        Edit::Block(below_serial) if below_serial <= row.card_serial => {
            (RowChange::Unchanged, false)
        }
        Edit::Block(below_serial) => {
            row.card_serial = below_serial;
            (RowChange::Replaced, false)
        }
    };
    let was_cut = record.was_cut;
    if step.facts.is_sixth() {
        earlier::note_row(&mut record, &before, &row, step.now_ms);
        if is_cut || change == RowChange::Added {
            record.was_cut = Some(is_cut);
        }
    }
    if row != before || record.was_cut != was_cut {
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
