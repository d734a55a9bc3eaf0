//! Fills an empty shard from a backup.
//!
//! [`crate::restore`] has decided which rows belong here. Invariants: a shard that has any data of its own is never
//! changed; a shard takes rows of one backup only, and decides nothing else until it has all of them; repeating a step
//! changes nothing.

use quorate_proto::{
    audit::POSITION,
    backup::{BackupId, Restore, RestoreStep, StoredRow},
    command::CommandBody,
    counts::ShardTotals,
    outcome::{CommandError, CommandErrorKind, Outcome},
};

use crate::{
    checkpoint,
    error::CoreError,
    keys::{self, StateKind},
    ledger::{
        errors::Undecided,
        facts::{RestoredBackup, ShardMeta},
        legacy::versions,
        reports::audit,
        rows,
        sites::books,
        step::Step,
    },
    limits,
};

/// Refuses what a shard cannot do while it is being filled. The sender tries again, as for a shard without a range.
pub(crate) fn check_meanwhile(command: &CommandBody) -> Result<(), CommandError> {
    match command {
        CommandBody::Restore(_)
        | CommandBody::RecordAction(_)
        | CommandBody::PutProgram(_)
        | CommandBody::AdoptRange { .. }
        | CommandBody::AcknowledgeOutbox { .. }
        | CommandBody::Checkpoint { .. } => Ok(()),
        _ => {
            let why = "a backup is being restored into this shard";
            Err(CommandError::new(CommandErrorKind::WrongShard, why))
        }
    }
}

/// Takes one step.
pub(crate) fn restore(step: &mut Step<'_, '_>, command: &Restore) -> Result<Outcome, Undecided> {
    if let RestoreStep::Rows(rows) = &command.step {
        rows.iter().try_for_each(|row| check_row(step, row))?;
    }
    match step.facts.restored.as_ref().map(|known| known.backup) {
        None => begin(step, command.backup)?,
        Some(known) if known != command.backup => return Err(not_empty(step).into()),
        Some(_) => {}
    }
    if step.facts.is_being_restored() {
        match &command.step {
            RestoreStep::Rows(rows) => put(step, rows),
            RestoreStep::End(totals) => end(step, totals)?,
        }
    }
    Ok(Outcome::Done)
}

/// Closes the shard for everything else if it is empty. Entries of the audit log are no data: the call that restores the
/// backup is in the log before it does anything.
fn begin(step: &mut Step<'_, '_>, backup: BackupId) -> Result<(), Undecided> {
    if step.facts.range.is_none() {
        let why = "this shard has not adopted a range yet";
        return Err(CommandError::new(CommandErrorKind::WrongShard, why).into());
    }
    let mut log = Vec::new();
    // The last entry of the log is stored twice.
    let rows_max = limits::RESTORE_ACTIONS_MAX + 1;
    for (first, end) in step.facts.key_ranges(step.shard) {
        let (rows, more) = rows::page(&*step.overlay, &first, &end, rows_max)?;
        if more {
            return Err(not_empty(step).into());
        }
        for row in rows {
            match StateKind::of(&row.0) {
                Some(StateKind::Applied | StateKind::LastSplit | StateKind::Facts) => {}
                Some(StateKind::AuditEntry) => log.push(row),
                Some(StateKind::ImportGuards | StateKind::FeedSwitch | StateKind::BookNotes) => {}
                _ => return Err(not_empty(step).into()),
            }
        }
    }
    let last = keys::last_audit_entry();
    let entries = log.iter().filter(|(key, _)| *key != last).cloned();
    let actions = rows::decoded(entries.collect(), rows::value)?;
    for (key, _) in log {
        step.overlay.delete(key);
    }
    if step.facts.restores_import_guards() && step.facts.owns(POSITION) {
        // The cluster continues the backup's, with its guards or without any.
        step.overlay.delete(keys::import_guards());
    }
    step.facts.restored = Some(RestoredBackup {
        backup,
        outbox_rows: 0,
        actions: Some(actions),
    });
    Ok(())
}

fn put(step: &mut Step<'_, '_>, rows: &[StoredRow]) {
    for StoredRow { key, value } in rows {
        step.overlay.put(key.clone(), value.clone());
    }
}

/// Refuses a row that the shard could not have written itself.
fn check_row(step: &Step<'_, '_>, row: &StoredRow) -> Result<(), CommandError> {
    let kind = StateKind::of(&row.key);
    let is_owned = keys::position_of(&row.key).is_some_and(|position| step.facts.owns(position));
    let belongs_here = match kind {
        Some(
            StateKind::DayCounts
            | StateKind::ShadowCounts
            | StateKind::Retired
            | StateKind::FeedSwitch
            | StateKind::FeedBounds
            | StateKind::FeedRow
            | StateKind::EarlierProgram,
        ) => keys::shard_of_fact(&row.key) == Some(step.shard),
        Some(
            StateKind::Citizen
            | StateKind::OlderSale
            | StateKind::UnsoldRequest
            | StateKind::SetAside
            | StateKind::ImportGuards
            | StateKind::Import
            | StateKind::Site
            | StateKind::Stock
            | StateKind::DayTotals
            | StateKind::StockJournal
            | StateKind::SiteSale
            | StateKind::OverQuotaSale
            | StateKind::RevokedKey
            | StateKind::UnconfirmedSlip
            | StateKind::AuditEntry,
        ) => is_owned,
        Some(StateKind::BookNotes) => {
            versions::keeps_book_notes(step.facts.version)
                && keys::shard_of_fact(&row.key) == Some(step.shard)
        }
        Some(
            StateKind::Shares | StateKind::CountedLine | StateKind::DeskDay | StateKind::DeskWork,
        ) => step.facts.restores_shares_and_desk_work() && is_owned,
        _ => false,
    };
    let refused = |why: String| {
        let what = keys::describe(&row.key);
        let why = format!("the backup cannot be used: {what}: {why}");
        CommandError::new(CommandErrorKind::NotRestored, why)
    };
    if !belongs_here {
        return Err(refused("does not belong in this shard".to_owned()));
    }
    checkpoint::check(kind, &row.value).map_err(|fault| refused(fault.to_string()))
}

/// Opens the shard.
fn end(step: &mut Step<'_, '_>, totals: &ShardTotals) -> Result<(), CoreError> {
    let ShardMeta {
        totals: own_totals,
        restored,
        ..
    } = &mut step.facts;
    own_totals.clone_from(totals);
    let mut actions = None;
    if let Some(restored) = restored {
        restored.outbox_rows = totals.outbox_rows();
        actions = restored.actions.take();
    }
    for entry in actions.into_iter().flatten() {
        audit::append(step, entry.at_ms, entry.action)?;
    }
    books::notes::restored(step)
}

fn not_empty(step: &Step<'_, '_>) -> CommandError {
    let why = format!(
        "shard {} has data, and a backup is never restored over data: found a new cluster, with another cluster_id and new \
         data directories, and restore the backup into that one",
        step.shard
    );
    CommandError::new(CommandErrorKind::NotRestored, why)
}
