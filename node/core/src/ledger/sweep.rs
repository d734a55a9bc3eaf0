//! Erases what is due, whether or not its person or site ever returns: a few rows with each command, all rows once a day.
//!
//! Invariants: a row is erased by the trusted time (see [`super::erasure`]), or because its program was removed; the units of
//! every erased sale are retired in the same batch, so the stock still adds up; a slip that awaits confirmation stays.

use quorate_proto::{
    ids::{PepperEpoch, ProgramId},
    outcome::Outcome,
    query::Page,
    sale::Sale,
    stock::SiteSale,
};

use super::{
    account::Account,
    audit,
    errors::Undecided,
    pepper,
    record::{CitizenRecord, StockJournal, UnconfirmedSlip},
    register,
    rows::{self, KnownProgram},
    settle,
    step::Step,
};
use crate::{
    codec::{self, Stored},
    error::CoreError,
    keys::{self, StateKind},
    limits,
};

/// Advances the trusted time, and takes the next step of the sweep if one is under way.
pub(super) fn sweep(step: &mut Step<'_, '_>, elapsed_ms: i64) -> Result<Outcome, Undecided> {
    let erasure = step.facts.erasure.get_or_insert_default();
    erasure.advance(elapsed_ms, step.proposed_at_ms);
    let Some((after, range)) = erasure.sweeping_after.clone().zip(step.facts.range) else {
        return Ok(Outcome::Done);
    };
    // The audit log comes first, and may take several steps.
    if after.is_empty() && audit::erase_people(step)? {
        return Ok(Outcome::Done);
    }
    let ranges = keys::erased_by_age(range);
    let Page { rows, next } = pepper::page(&*step.overlay, ranges, &after, limits::SWEEP_ROWS_MAX)?;
    for (key, value) in rows {
        match StateKind::of(&key) {
            Some(StateKind::Citizen | StateKind::OlderSale) => sweep_citizen(step, key, value)?,
            Some(StateKind::UnconfirmedSlip) => sweep_slip(step, key, &value)?,
            Some(StateKind::StockJournal) => sweep_journal(step, key, &value)?,
            _ => sweep_listed(step, key, &value)?,
        }
    }
    let erasure = step.facts.erasure.get_or_insert_default();
    erasure.sweeping_after = (!next.is_empty()).then(|| next.into());
    Ok(Outcome::Done)
}

/// Deletes the counts of a program that was removed, and begins the sweep that erases its other rows.
pub(super) fn remove_program(step: &mut Step<'_, '_>, id: &ProgramId) -> Result<(), CoreError> {
    let counts = [
        keys::day_counts_between(step.shard, id, 0, u32::MAX),
        keys::shadow_counts_of(step.shard, id),
    ];
    for range in counts {
        rows::delete(step.overlay, &range, usize::MAX)?;
    }
    let erasure = step.facts.erasure.get_or_insert_default();
    erasure.begin_sweep(step.proposed_at_ms);
    Ok(())
}

/// A citizen record, or one of its older sales.
fn sweep_citizen(step: &mut Step<'_, '_>, key: Vec<u8>, value: Vec<u8>) -> Result<(), CoreError> {
    let Some(program) = keys::program_of_citizen_key(&key) else {
        return Ok(());
    };
    // A restored shard has its rows before its programs.
    let Some(known) = step.program_or_removed(&program)? else {
        return Ok(());
    };
    if known.program.is_removed() {
        return pepper::delete(step, vec![(key, value)]);
    }
    if let Some(record_key) = keys::record_of_older_sale(&key) {
        let sale: Sale = decode(&key, &value)?;
        let empty = step.account_of(CitizenRecord::default(), &known);
        if !empty.is_deletable(&sale) {
            return Ok(());
        }
        let account = step.account(&record_key, &known, &[sale.request_id])?;
        return store(step, record_key, account, &known);
    }
    let mut record = decode(&key, &value)?;
    let has_lost_row = register::erase_lapsed(step, &mut record, &known)?;
    let account = step.account_of(record, &known);
    if has_lost_row || account.has_deletable(&known) || account.record.is_empty() {
        store(step, key, account, &known)?;
    }
    Ok(())
}

/// Writes a record without what is due, or deletes it if nothing is left.
fn store(
    step: &mut Step<'_, '_>,
    key: Vec<u8>,
    account: Account,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    let record = step.trimmed(&key, account, known)?;
    if record.is_empty() && !marks_a_copy(step, keys::epoch_of_citizen_key(&key), known) {
        step.overlay.delete(key);
    } else {
        rows::store(step.overlay, key, &record);
    }
    Ok(())
}

/// Whether an empty record under this pepper still has to show that the one under the previous pepper was copied. With a
/// list of limits, that one may still count a sale that was undone in the copy.
fn marks_a_copy(step: &Step<'_, '_>, epoch: Option<PepperEpoch>, known: &KnownProgram) -> bool {
    let current = step.facts.peppers.filter(|it| Some(it.epoch) == epoch);
    let previous = current.and_then(|peppers| peppers.previous);
    let expired_ms = step.trusted_ms() - limits::PEPPER_KEPT_MS;
    previous.is_some_and(|it| known.program.lists_limits() || it.replaced_at_ms > expired_ms)
}

fn sweep_slip(step: &mut Step<'_, '_>, key: Vec<u8>, value: &[u8]) -> Result<(), CoreError> {
    let stored: UnconfirmedSlip = decode(&key, value)?;
    let sale = &stored.slip.sale;
    let Some(known) = step.program_or_removed(&sale.program)? else {
        return Ok(());
    };
    let is_due = if known.program.is_removed() {
        true
    } else if stored.is_awaited() {
        // It was sold online after all. Once that sale is erased, nothing would keep a confirmation from counting it twice.
        let (record_key, id) = (
            keys::citizen(&sale.citizen, &sale.program),
            stored.slip.request_id,
        );
        let account = step.account(&record_key, &known, &[id])?;
        account
            .stored_sale(id)
            .is_some_and(|sale| !(account.is_live(sale) && settle::is_open_for(sale, &stored.slip)))
    } else {
        stored.last_changed_ms() <= step.erased_through_ms(&known)
    };
    if is_due {
        step.overlay.delete(key);
    }
    Ok(())
}

fn sweep_journal(step: &mut Step<'_, '_>, key: Vec<u8>, value: &[u8]) -> Result<(), CoreError> {
    let mut journal: StockJournal = decode(&key, value)?;
    let erased_ms = step.trusted_ms() - limits::DELETION_MS;
    let due = journal.changes.partition_point(|it| it.at_ms <= erased_ms);
    if due == journal.changes.len() {
        step.overlay.delete(key);
    } else if due > 0 {
        journal.changes.drain(..due);
        rows::store(step.overlay, key, &journal);
    }
    Ok(())
}

/// A sale in one of the lists of its site.
fn sweep_listed(step: &mut Step<'_, '_>, key: Vec<u8>, value: &[u8]) -> Result<(), CoreError> {
    let listed: SiteSale = decode(&key, value)?;
    let Some(known) = step.program_or_removed(&listed.program)? else {
        return Ok(());
    };
    let erased_ms = match StateKind::of(&key) {
        Some(StateKind::SiteSale) => step.trusted_ms() - limits::SITE_SALES_KEPT_MS,
        _ => step.erased_through_ms(&known),
    };
    let is_old = keys::sale_of(&key).is_some_and(|(sold_at_ms, _)| sold_at_ms <= erased_ms);
    if is_old || known.program.is_removed() {
        step.overlay.delete(key);
    }
    Ok(())
}

fn decode<T: Stored>(key: &[u8], value: &[u8]) -> Result<T, CoreError> {
    codec::decode(value).map_err(|fault| rows::damaged(key, fault))
}
