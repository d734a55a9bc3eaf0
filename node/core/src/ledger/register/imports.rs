//! The list of imports into registers, and the cluster's guards. They are kept beside the audit log.
//!
//! Invariants: while approval is required, no import begins, none is undone and the requirement is not lifted without two
//! operators; nobody is ended for a file unless all of its rows are in place; an import and its counts enter the audit log with the
//! step that finishes it.

use data_encoding::HEXLOWER;
use quorate_proto::{
    actor,
    audit::{OperatorAction, POSITION},
    ids::ProgramId,
    limits::IMPORT_DIALECTS_LISTED_MAX,
    outcome::{CommandError, CommandErrorKind, Outcome},
    register::import::{
        self, AdvanceImport, Cursor, File, Guards, Import, Imports, ListImports, RowCounts,
        SetGuards, State,
    },
};

use crate::{
    error::CoreError,
    keys,
    ledger::{
        errors::{Undecided, check_owner},
        facts::ShardMeta,
        reports::audit,
        rows,
        step::Step,
    },
    state::StateReader,
};

/// Imports that begin within this time get consecutive milliseconds. A start that is further ahead is that of a wrong clock.
const BURST_MS: i64 = 1000;

/// Takes one step, and answers with the import as it is then.
pub(crate) fn advance(
    step: &mut Step<'_, '_>,
    command: &AdvanceImport,
) -> Result<Outcome, Undecided> {
    check_owner(&step.facts, POSITION)?;
    let (state, now_ms) = (&*step.overlay, step.now_ms);
    let is_approved_alone = !guards(state)?.approval_required;
    let (import, has_finished) = if let import::Step::Begin(file) = &command.step {
        let last = newest(state, &command.program, u32::MAX, 1)?.pop();
        (
            begin(last, command, file, is_approved_alone, now_ms).map_err(refused)?,
            false,
        )
    } else {
        let (program, number) = (&command.program, command.number);
        let stored: Option<Import> = rows::load(state, &keys::import(program, number))?;
        let missing = || refused(format!("program {program} has no import {number}"));
        let mut import = stored.ok_or_else(missing)?;
        let before = import.state;
        if command.step == import::Step::Undo {
            let later = (
                keys::import(program, u32::MAX),
                keys::import(program, number),
            );
            let later = rows::read(state, &later, usize::MAX, rows::value)?;
            import
                .check_undo(&later, step.facts.version, now_ms)
                .map_err(refused)?;
            undo(&mut import, &command.operator, is_approved_alone);
        } else {
            proceed(&mut import, command, now_ms).map_err(refused)?;
        }
        let is_final = matches!(import.state, State::Done | State::Undone);
        let has_finished = is_final && import.state != before;
        (import, has_finished)
    };
    rows::store(
        step.overlay,
        keys::import(&command.program, import.number),
        &import,
    );
    if has_finished {
        audit::append(step, now_ms, summary(command, &import))?;
    }
    Ok(Outcome::Import(Box::new(import)))
}

/// Changes the guards, and answers with them as they are then.
pub(crate) fn set_guards(
    step: &mut Step<'_, '_>,
    command: &SetGuards,
) -> Result<Outcome, Undecided> {
    check_owner(&step.facts, POSITION)?;
    let mut guards = guards(&*step.overlay)?;
    if let Some(is_required) = command.approval_required {
        let first = guards.lifting_proposed_by.take();
        let is_alone = first.is_none_or(|first| actor::is_same(&first, &command.operator));
        if guards.approval_required && !is_required && is_alone {
            guards.lifting_proposed_by = Some(command.operator.clone());
        } else {
            guards.approval_required = is_required;
        }
    }
    let percent = command.mass_change_percent;
    guards.mass_change_percent = percent.unwrap_or(guards.mass_change_percent);
    guards.date_required = command.date_required.unwrap_or(guards.date_required);
    rows::store(step.overlay, keys::import_guards(), &guards);
    Ok(Outcome::ImportGuards(guards))
}

pub(crate) fn list(
    state: &dyn StateReader,
    facts: &ShardMeta,
    query: &ListImports,
    now_ms: i64,
) -> Result<Imports, Undecided> {
    check_owner(facts, POSITION)?;
    let of = |program| newest(state, &program, query.through, query.rows_max as usize);
    let mut imports = query.program.map(of).transpose()?.unwrap_or_default();
    for import in imports.iter_mut().skip(IMPORT_DIALECTS_LISTED_MAX) {
        import.file.dialect = None;
    }
    Ok(Imports {
        guards: guards(state)?,
        imports,
        now_ms,
    })
}

fn begin(
    last: Option<Import>,
    command: &AdvanceImport,
    file: &File,
    is_approved_alone: bool,
    now_ms: i64,
) -> Result<Import, String> {
    let begun_ms = match &last {
        Some(last) if (now_ms..now_ms + BURST_MS).contains(&last.begun_ms) => last.begun_ms + 1,
        _ => now_ms,
    };
    if command.number != 0 {
        return approve(last, command, file, begun_ms);
    }
    let number = last.as_ref().map_or(1, |it| it.number.saturating_add(1));
    let can_continue = |it: &Import| match it.state {
        State::AwaitsApproval => !is_approved_alone,
        _ => it.check_open(command.history, now_ms).is_ok(),
    };
    let same = last.filter(|it| it.file.means_the_same(file) && can_continue(it));
    Ok(same.unwrap_or_else(|| Import {
        number,
        file: file.clone(),
        operator: command.operator.clone(),
        approver: None,
        begun_ms,
        history: command.history,
        state: if is_approved_alone {
            State::Writing
        } else {
            State::AwaitsApproval
        },
        batches_done: 0,
        counts: RowCounts::default(),
        lacking: 0,
        restored: 0,
        superseded: 0,
        undone_by: None,
        scheme: None,
    }))
}

fn approve(
    last: Option<Import>,
    command: &AdvanceImport,
    file: &File,
    begun_ms: i64,
) -> Result<Import, String> {
    let (number, operator) = (command.number, &command.operator);
    let Some(mut import) = last.filter(|it| it.number == number) else {
        return Err(format!(
            "only the last import can be approved, and that is not {number}"
        ));
    };
    if !import.file.means_the_same(file) {
        return Err(format!(
            "import {number} has other rows or another date than this file"
        ));
    }
    if import.state == State::AwaitsApproval {
        if actor::is_same(&import.operator, operator) {
            let operator = actor::name(operator);
            return Err(format!(
                "{operator} has proposed import {number}, so another operator must approve it"
            ));
        }
        import.approver = Some(operator.clone());
        (import.begun_ms, import.history) = (begun_ms, command.history);
        import.state = State::Writing;
    }
    Ok(import)
}

fn proceed(import: &mut Import, command: &AdvanceImport, now_ms: i64) -> Result<(), String> {
    let number = import.number;
    if !matches!(
        command.step,
        import::Step::Scanned {
            from: State::Undoing(_),
            ..
        }
    ) {
        import.check_open(command.history, now_ms)?;
    }
    match (&command.step, import.state) {
        (&import::Step::Wrote { batch, .. }, _) if batch > import.batches_done => {
            return Err(format!(
                "import {number} lacks batch {}",
                import.batches_done
            ));
        }
        (
            import::Step::Wrote {
                batch,
                counts,
                scheme,
            },
            State::Writing,
        ) if *batch == import.batches_done => {
            import.scheme = scheme.filter(|_| *batch == 0 || import.scheme == *scheme);
            import.counts.add(counts);
            import.batches_done += 1;
            if import.batches_done == import.file.batches {
                let is_complete = import.file.is_complete;
                import.state = if is_complete {
                    State::Written
                } else {
                    State::Done
                };
            }
        }
        (import::Step::EndLacking, state) => {
            if !import.file.is_complete {
                return Err(format!("the file of import {number} is not a complete one"));
            }
            if state == State::Writing || import.counts.refused > 0 {
                return Err(format!(
                    "some rows of import {number} are not in place, and their holders would be ended"
                ));
            }
            if !matches!(state, State::Ending(_)) {
                (import.state, import.lacking) = (State::Ending(Cursor::START), 0);
            }
        }
        (
            &import::Step::Scanned {
                from,
                next,
                rows,
                superseded,
            },
            state,
        ) if from == state => {
            scanned(import, next, rows, superseded);
        }
        // An earlier attempt has taken this step.
        _ => {}
    }
    Ok(())
}

fn scanned(import: &mut Import, next: Option<Cursor>, rows: u64, superseded: u64) {
    // A second walk finds the rows of the first one again.
    let begins_anew = |at: Cursor| next.is_some_and(|it| it.is_second_walk != at.is_second_walk);
    let sum = |at, sum: u64, more| {
        if begins_anew(at) {
            0
        } else {
            sum.saturating_add(more)
        }
    };
    match import.state {
        State::Ending(at) => {
            import.lacking = sum(at, import.lacking, rows);
            import.state = next.map_or(State::Done, State::Ending);
        }
        State::Undoing(at) => {
            import.restored = sum(at, import.restored, rows);
            import.superseded = sum(at, import.superseded, superseded);
            import.state = next.map_or(State::Undone, State::Undoing);
        }
        _ => {}
    }
}

/// Undoing it once more walks the register again, for rows that were still on their way.
fn undo(import: &mut Import, operator: &str, is_approved_alone: bool) {
    let first = import.undone_by.get_or_insert_with(|| operator.to_owned());
    let may_begin = match import.state {
        State::Undoing(_) => false,
        State::Undone => true,
        _ => is_approved_alone || !actor::is_same(first, operator),
    };
    if may_begin {
        import.state = State::Undoing(Cursor::START);
        (import.restored, import.superseded) = (0, 0);
    }
}

/// The entry of the audit log for an import that is done, or undone.
fn summary(command: &AdvanceImport, import: &Import) -> OperatorAction {
    let RowCounts {
        added,
        changed,
        ended,
        unchanged,
        outdated,
        refused,
    } = import.counts;
    let Import {
        lacking,
        restored,
        superseded,
        ..
    } = import;
    let (action, counts) = if import.state == State::Undone {
        (
            "import-undone",
            format!("{restored} restored, {superseded} left"),
        )
    } else {
        let counts = format!(
            "{added} added, {changed} changed, {ended} ended, {lacking} lacking, {unchanged} unchanged, {outdated} outdated, {refused} refused"
        );
        ("import-done", counts)
    };
    let subject = format!(
        "program {}, import {}: {counts}; sha256 {}, file {}",
        command.program,
        import.number,
        HEXLOWER.encode(&import.file.sha256),
        import.file.name
    );
    OperatorAction::new(actor::name(&command.operator), action, &subject)
}

fn guards(state: &dyn StateReader) -> Result<Guards, CoreError> {
    Ok(rows::load(state, &keys::import_guards())?.unwrap_or_default())
}

/// The last imports up to a number, newest first.
fn newest(
    state: &dyn StateReader,
    program: &ProgramId,
    through: u32,
    count: usize,
) -> Result<Vec<Import>, CoreError> {
    let range = keys::imports_through(program, through);
    rows::read(state, &range, count, rows::value)
}

fn refused(why: String) -> CommandError {
    CommandError::new(CommandErrorKind::ImportState, why)
}
