//! The register. A holder's row is a part of their record, so it is split, backed up, copied and verified with it.
//!
//! Invariants: a row is replaced only by one of the same or a later date, so an import can be repeated and an operator's correction
//! survives it; no import lowers the serial of a card, or lifts a hold. The gateway has checked the classes.
//!
//! This file has the commands about single rows.
//!
//! | file | job |
//! |---|---|
//! | [`edit`] | what one command does to a row |
//! | [`imports`] | the list of imports, and the cluster's guards |
//! | [`numbered`] | plans and writes the rows of a numbered import |
//! | [`listing`] | whether a file has listed a holder |
//! | [`mark`] | what a row remembers of the imports that wrote it |
//! | [`portal`] | the calls of portals at which people register |
//! | [`scan`] | counts rows, ends those that a file lacks, and undoes an import |

mod edit;
pub(super) mod imports;
mod listing;
pub(super) mod mark;
pub(super) mod numbered;
pub(super) mod portal;
pub(super) mod scan;

use jiff::{civil::Date, tz::TimeZone};
use quorate_proto::{
    ids::{CitizenKey, ClassId, ProgramId},
    outcome::{CommandError, CommandErrorKind, Outcome},
    program::{Allowance, Program},
    register::{
        BlockCards, DeniedSale, Entitlement, HolderAnswer, ImportOutcome, ImportRegisterRows,
        RegisterRow, RowOutcome, SetRegisterRow,
        update::{CorrectRow, RowUpdate, SetHold},
    },
    sale::Claims,
};

use self::edit::Edit;
use super::{
    errors::Undecided,
    facts::ShardMeta,
    holder::{account::Account, earlier::Noted, history, record::CitizenRecord},
    legacy,
    rows::{self, KnownProgram},
    rules::ration::Ration,
    step::Step,
};
use crate::{error::CoreError, keys, limits};

/// One shard's part of a register at an instant.
pub(super) struct Register<'s> {
    facts: &'s ShardMeta,
    now_ms: i64,
    today: Date,
    zone: TimeZone,
    counts_members_of_others: bool,
}

impl<'s> Register<'s> {
    pub(super) fn at(
        facts: &'s ShardMeta,
        known: &KnownProgram,
        now_ms: i64,
    ) -> Result<Self, CoreError> {
        Ok(Self {
            facts,
            now_ms,
            today: known.calendar.day(now_ms)?.date,
            zone: known.program.zone().clone(),
            counts_members_of_others: counts_members_of_others(&known.program),
        })
    }

    /// Whether these values give more than no row would, today or later.
    fn gives_more(&self, row: &Entitlement) -> bool {
        row.last_day() >= self.today
            || matters_without_class(row, self.today, self.counts_members_of_others)
    }
}

/// Sets one row.
pub(super) fn set(step: &mut Step<'_, '_>, command: &SetRegisterRow) -> Result<Outcome, Undecided> {
    let statement = RowUpdate::of_plain(command.entitlement);
    let edit = match command.dated_ms {
        Some(dated_ms) => Edit::File(statement, dated_ms),
        None => Edit::Correction(statement, None),
    };
    change(step, &command.citizen, &command.program, edit).map(Outcome::RegisterRow)
}

/// Sets one row, unless it is newer.
pub(super) fn correct(step: &mut Step<'_, '_>, command: &CorrectRow) -> Result<Outcome, Undecided> {
    let edit = Edit::Correction(command.statement, Some(command.decided_ms));
    change(step, &command.citizen, &command.program, edit).map(Outcome::RegisterRow)
}

/// Sets the rows of those holders whose records this shard can change now.
pub(super) fn import(
    step: &mut Step<'_, '_>,
    command: &ImportRegisterRows,
) -> Result<Outcome, Undecided> {
    let program = &command.program;
    step.required_program(program)?;
    let mut changes = Vec::with_capacity(command.rows.len());
    for (citizen, entitlement) in &command.rows {
        let edit = Edit::File(RowUpdate::of_plain(*entitlement), command.dated_ms);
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
    change(step, &command.citizen, &command.program, edit).map(Outcome::RegisterRow)
}

/// Puts a holder on hold or releases them, unless a later order has arrived.
pub(super) fn set_hold(step: &mut Step<'_, '_>, command: &SetHold) -> Result<Outcome, Undecided> {
    let edit = Edit::Hold(command.hold);
    change(step, &command.citizen, &command.program, edit).map(Outcome::RegisterRow)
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

/// Erases what only undoes or orders a change of this instant or earlier. Returns whether the record has changed.
pub(super) fn erase_orders(record: &mut CitizenRecord, erased_ms: i64) -> bool {
    let has_lost_mark = mark::erase(record, erased_ms);
    let row = record.row.as_deref_mut();
    let release = row.and_then(|row| {
        row.hold
            .take_if(|it| !it.is_held && it.ordered_ms <= erased_ms)
    });
    has_lost_mark || release.is_some()
}

/// Erases a row that has meant the same as no row for the program's period. Returns whether the record has changed.
///
/// Three things stay: a block of cards and a hold, because the holder could buy again, and the row's date, because a portal or an
/// older file would bring the holder back.
pub(super) fn erase_lapsed(
    step: &Step<'_, '_>,
    record: &mut CitizenRecord,
    known: &KnownProgram,
) -> Result<bool, CoreError> {
    if !step.facts.erases_rows_by_history() {
        return legacy::register::erase_lapsed(step, record, known);
    }
    let Some(row) = record.row.as_deref().copied() else {
        return Ok(false);
    };
    let erased_ms = step.erased_through_ms(known);
    // The rows under both peppers are counted to show that all were copied, so an empty one must stay meanwhile.
    let is_counted = step.facts.peppers.is_some_and(|it| it.previous.is_some());
    let is_old = row.dated_ms.is_none_or(|it| it <= erased_ms);
    // A file with an old date may have ended the row only yesterday.
    let can_be_undone = mark::all(record).any(mark::ImportMark::has_replaced);
    if erased_ms < 0 || !is_old || can_be_undone || repels_late_rows(step, record) {
        return Ok(false);
    }
    let entitlement = row.entitlement;
    let (day, counts_members) = (
        known.calendar.day(erased_ms)?.date,
        counts_members_of_others(&known.program),
    );
    if !has_ended(&entitlement, known, erased_ms)?
        || matters_without_class(&entitlement, day, counts_members)
    {
        return Ok(false);
    }
    let was_cut = record.was_cut.unwrap_or(entitlement.until.is_none());
    let keeps_every_date = step.facts.remembers_lapsed_holders();
    let rest = RegisterRow {
        dated_ms: row.dated_ms.filter(|_| was_cut || keeps_every_date),
        card_serial: row.card_serial,
        hold: row.hold,
        ..RegisterRow::default()
    };
    let rest = (is_counted || rest != RegisterRow::default()).then_some(rest);
    record.row = rest.map(Box::new);
    record.copied_serial.take_if(|_| !is_counted);
    record.copied_hold.take_if(|_| !is_counted);
    record.was_cut.take_if(|_| !was_cut || keeps_every_date);
    if rest != Some(row) {
        mark::erase(record, i64::MAX);
    }
    Ok(record.scheme.take().is_some() || rest != Some(row))
}

/// Whether the record has the mark of an undone import whose rows can still arrive. Without it, they would be written again.
pub(super) fn repels_late_rows(step: &Step<'_, '_>, record: &CitizenRecord) -> bool {
    let open_from_ms = step.trusted_ms() - limits::IMPORT_OPEN_DAYS * limits::DAY_MS;
    step.facts.keeps_marks_of_undone_imports()
        && mark::all(record).any(|it| it.is_undone() && it.begun_ms() >= open_from_ms)
}

/// Whether the last day of a row is before the local day of this instant, Unix milliseconds.
pub(super) fn has_ended(
    row: &Entitlement,
    known: &KnownProgram,
    at_ms: i64,
) -> Result<bool, CoreError> {
    Ok(match row.last_day() {
        Date::MIN => true,
        Date::MAX => false,
        last => last < known.calendar.day(at_ms)?.date,
    })
}

/// Whether a row differs from no row on this local day or later, even for a holder of the class `other`.
fn matters_without_class(row: &Entitlement, from: Date, counts_members: bool) -> bool {
    let matters_on = |day| row.site_on(day).is_some() || counts_members && row.members_on(day) > 1;
    row.days_from(from).any(matters_on) || has_lasting_reference(&row.as_of(Date::MAX))
}

/// A row can exist for its reference alone. With a last day, the reference lapses with the row.
pub(super) const fn has_lasting_reference(row: &Entitlement) -> bool {
    row.reference.is_some() && row.until.is_none()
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
    let known = step.required_program(program)?;
    let key = keys::citizen(citizen, program);
    let mut record = rows::load_record(&*step.overlay, &key)?;
    let (before, flags) = (edit::row_of(&record), (record.was_cut, record.is_listed));
    check_time(&edit, &before, step.now_ms)?;
    let (noted, zone) = (Noted::of(&step.facts, None), known.program.zone());
    listing::note(&mut record, &edit, &step.facts, zone);
    let change = edit.apply(&mut record, step.now_ms, zone, noted);
    let row = edit::row_of(&record);
    if (row.entitlement, row.dated_ms) != (before.entitlement, before.dated_ms) {
        mark::all_mut(&mut record).for_each(mark::ImportMark::supersede);
    }
    if row != before || (record.was_cut, record.is_listed) != flags {
        rows::store(step.overlay, key, &record);
    }
    Ok(RowOutcome { change, row })
}

/// Refuses an order from the future, which would outdate all others until then. One that directly follows such a stored time, which
/// a wrong clock has left, is accepted.
fn check_time(edit: &Edit, row: &RegisterRow, now_ms: i64) -> Result<(), CommandError> {
    let (at_ms, stored_ms) = match edit {
        Edit::Correction(_, Some(decided_ms)) => (*decided_ms, row.dated_ms),
        Edit::Hold(hold) => (hold.ordered_ms, row.hold.map(|it| it.ordered_ms)),
        _ => return Ok(()),
    };
    let latest_ms = now_ms.saturating_add(limits::ORDER_AHEAD_MS_MAX);
    if at_ms <= latest_ms.max(stored_ms.map_or(0, |it| it.saturating_add(1))) {
        return Ok(());
    }
    let why = "the time is ahead of the ledger's: check the caller's clock";
    Err(CommandError::new(CommandErrorKind::InTheFuture, why))
}
