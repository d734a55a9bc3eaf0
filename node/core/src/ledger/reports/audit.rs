//! Adds entries to the audit log, and erases the people that old ones name. An entry is never deleted or otherwise changed.

use quorate_proto::{
    audit::{AuditEntry, OperatorAction, POSITION},
    outcome::{CommandError, CommandErrorKind, Outcome},
};

use crate::{
    error::CoreError,
    keys,
    ledger::{
        errors::{Undecided, check_owner},
        rows,
        step::Step,
    },
    limits,
};

pub(crate) fn record(
    step: &mut Step<'_, '_>,
    action: &OperatorAction,
) -> Result<Outcome, Undecided> {
    check_owner(&step.facts, POSITION)?;
    let restored = step.facts.restored.as_mut();
    match restored.and_then(|restored| restored.actions.as_mut()) {
        // The log of the backup comes first.
        Some(actions) => {
            if actions.len() >= limits::RESTORE_ACTIONS_MAX {
                let why = "operators have done too much while a backup is being restored";
                return Err(CommandError::new(CommandErrorKind::WrongShard, why).into());
            }
            let entry = AuditEntry::after(actions.last(), step.now_ms, action.clone());
            actions.push(entry);
        }
        None => append(step, step.now_ms, action.clone())?,
    }
    Ok(Outcome::Done)
}

/// Adds an entry after the last one.
pub(crate) fn append(
    step: &mut Step<'_, '_>,
    at_ms: i64,
    action: OperatorAction,
) -> Result<(), CoreError> {
    let last: Option<AuditEntry> = rows::load(&*step.overlay, &keys::last_audit_entry())?;
    let entry = AuditEntry::after(last.as_ref(), at_ms, action);
    rows::store(step.overlay, keys::audit_entry(entry.number), &entry);
    rows::store(step.overlay, keys::last_audit_entry(), &entry);
    Ok(())
}

/// Erases the people in the next few entries that are old enough, and seals the result. Returns whether more may be due.
pub(crate) fn erase_people(step: &mut Step<'_, '_>) -> Result<bool, CoreError> {
    if !step.facts.owns(POSITION) {
        return Ok(false);
    }
    let mut seal = step.facts.erasure.get_or_insert_default().audit;
    let next = keys::audit_entries_after(seal.through);
    let entries: Vec<AuditEntry> =
        rows::read(&*step.overlay, &next, limits::SWEEP_ROWS_MAX, rows::value)?;
    // An entry from a clock that was ahead is older than every entry after it.
    let erased_ms = step.trusted_ms() - limits::AUDIT_PEOPLE_KEPT_MS;
    let Some(last_due) = entries.iter().rposition(|entry| entry.at_ms <= erased_ms) else {
        return Ok(false);
    };
    let mut at_last_erased = None;
    for entry in &entries[..=last_due] {
        seal.add(entry);
        if let Some(erased) = entry.without_person() {
            rows::store(step.overlay, keys::audit_entry(entry.number), &erased);
            at_last_erased = Some(seal);
        }
    }
    step.facts.erasure.get_or_insert_default().audit = seal;
    if let Some(seal) = at_last_erased {
        append(step, step.now_ms, seal.action())?;
    }
    Ok(true)
}
