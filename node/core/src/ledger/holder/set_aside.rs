//! Records that contradict themselves (`docs/internals/adr/0034-a-bad-record-is-set-aside.md`).
//!
//! Every replica finds the same contradiction at the same entry. From cluster version 6 on it marks the record, and applies the
//! entry again: commands about that holder are then refused, and sweeps pass over it. A note in a range of its own lists the record
//! for operators.

use quorate_proto::{
    outcome::Outcome,
    query::{Page, PageRequest},
    set_aside::{RecordName, SetAsideRecord},
};

use super::rebuild;
use crate::{
    error::CoreError,
    keys,
    ledger::{
        errors::{Undecided, check_owner},
        facts::ShardMeta,
        reports, rows,
        step::Step,
    },
    limits,
    state::{Overlay, StateReader},
};

/// Sets the record at this key aside.
///
/// # Errors
/// It is set aside already, so applying the entry again would not help.
pub(crate) fn set_aside(
    overlay: &mut Overlay<'_>,
    key: Vec<u8>,
    why: &'static str,
    now_ms: i64,
) -> Result<(), CoreError> {
    let mut record = rows::load_any_record(&*overlay, &key)?.unwrap_or_default();
    let Some(name) = keys::name_of_record(&key).filter(|_| record.set_aside_ms.is_none()) else {
        return Err(CoreError::BadRecord { key, why });
    };
    record.set_aside_ms = Some(now_ms);
    let note = SetAsideRecord::new(name, now_ms, format!("the record {why}"));
    rows::store(overlay, keys::set_aside(&key), &note);
    rows::store(overlay, key, &record);
    Ok(())
}

/// Rebuilds a record that is set aside, under any pepper.
pub(crate) fn rebuild(step: &mut Step<'_, '_>, name: &RecordName) -> Result<Outcome, Undecided> {
    check_owner(&step.facts, name.citizen.position())?;
    let known = step.required_program(&name.program)?;
    let key = keys::citizen(&name.citizen, &name.program);
    let mut record = rows::load_record(&*step.overlay, &key)?;
    if record.set_aside_ms.take().is_some() {
        step.overlay.delete(keys::set_aside(&key));
        let mut account = step.account_of(key, record, &known);
        rebuild::rebuild(&*step.overlay, &step.facts, &mut account, &known)?;
        step.store_account(account, &known)?;
    }
    Ok(Outcome::Done)
}

/// A page of the records of a shard that are set aside.
pub(crate) fn list(
    state: &dyn StateReader,
    facts: &ShardMeta,
    page: &PageRequest,
) -> Result<Page<SetAsideRecord>, CoreError> {
    let range = facts.range.map(keys::set_aside_in).unwrap_or_default();
    reports::read_page(state, range, page, rows::value)
}

/// How many records of a shard are set aside, up to [`limits::PAGE_ROWS_MAX`].
///
/// # Errors
/// The state cannot be read.
pub fn records_set_aside(state: &dyn StateReader, facts: &ShardMeta) -> Result<usize, CoreError> {
    let (first, end) = facts.range.map(keys::set_aside_in).unwrap_or_default();
    let (notes, _) = rows::page(state, &first, &end, limits::PAGE_ROWS_MAX as usize)?;
    Ok(notes.len())
}
