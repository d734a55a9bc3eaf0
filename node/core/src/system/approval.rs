//! Changes that need the approval of a second operator, if the cluster requires it.
//!
//! Invariants: nobody approves their own change; as long as approval is required, no program changes without it, and
//! neither does the requirement.

use quorate_proto::{
    actor,
    cluster::{ClusterView, PendingChange, ProtectedChange},
    ids::ProgramId,
};

use super::{Decided, programs};
use crate::limits;

/// Makes a change, or keeps it until it is approved. `at_ms`: when it was proposed, Unix milliseconds.
pub(super) fn propose(
    mut view: ClusterView,
    change: &ProtectedChange,
    operator: &str,
    at_ms: i64,
) -> Decided {
    let Some(changed) = make(view.clone(), change, at_ms)? else {
        return Ok(None);
    };
    if !view.approval_required {
        return Ok(Some(changed));
    }
    if let Some(pending) = view.pending_changes.iter().find(|it| it.change == *change) {
        return match actor::is_same(&pending.operator, operator) {
            true => Ok(None),
            false => Err(format!(
                "{} has proposed the same: approve change {}",
                actor::name(&pending.operator),
                pending.number
            )),
        };
    }
    let same_target = |it: &&PendingChange| target(&it.change) == target(change);
    if let Some(pending) = view.pending_changes.iter().find(same_target) {
        return Err(format!(
            "change {} by {} awaits approval: approve or discard it first",
            pending.number,
            actor::name(&pending.operator)
        ));
    }
    if view.pending_changes.len() >= limits::PENDING_CHANGES_MAX {
        let most = limits::PENDING_CHANGES_MAX;
        return Err(format!(
            "{most} changes await approval already: approve or discard some first"
        ));
    }
    view.pending_changes.push(PendingChange {
        number: view.version + 1,
        operator: operator.to_owned(),
        change: change.clone(),
    });
    Ok(Some(view))
}

/// Makes a change that another operator has proposed. `at_ms`: when it was approved, Unix milliseconds.
pub(super) fn approve(mut view: ClusterView, number: u64, operator: &str, at_ms: i64) -> Decided {
    let pending = take(&mut view, number)?;
    if actor::is_same(&pending.operator, operator) {
        let operator = actor::name(operator);
        return Err(format!(
            "{operator} has proposed change {number}, so another operator must approve it"
        ));
    }
    let approved = make(view.clone(), &pending.change, at_ms)?;
    Ok(Some(approved.unwrap_or(view)))
}

/// Drops a change that was not approved.
pub(super) fn discard(mut view: ClusterView, number: u64) -> Decided {
    take(&mut view, number)?;
    Ok(Some(view))
}

fn take(view: &mut ClusterView, number: u64) -> Result<PendingChange, String> {
    let mut pending = view.pending_changes.iter();
    match pending.position(|it| it.number == number) {
        Some(at) => Ok(view.pending_changes.remove(at)),
        None => Err(format!("no change {number} awaits approval")),
    }
}

fn make(mut view: ClusterView, change: &ProtectedChange, at_ms: i64) -> Decided {
    match change {
        ProtectedChange::Program {
            program,
            expected_version,
            immediate,
        } => {
            let proposed = programs::Proposed {
                at_ms,
                immediate: *immediate,
            };
            programs::put(view, program, *expected_version, Some(proposed))
        }
        ProtectedChange::DefaultProgram { program } => programs::choose_default(view, *program),
        ProtectedChange::RemoveProgram { program } => programs::remove(view, *program, at_ms),
        ProtectedChange::RequireApproval { required } => {
            if view.approval_required == *required {
                return Ok(None);
            }
            view.approval_required = *required;
            Ok(Some(view))
        }
    }
}

/// What a change is about. Each has at most one pending change.
#[derive(PartialEq)]
enum Target {
    Program(ProgramId),
    Approval,
    DefaultProgram,
}

fn target(change: &ProtectedChange) -> Target {
    match change {
        ProtectedChange::Program { program, .. } => Target::Program(program.id()),
        ProtectedChange::RemoveProgram { program } => Target::Program(*program),
        ProtectedChange::RequireApproval { .. } => Target::Approval,
        ProtectedChange::DefaultProgram { .. } => Target::DefaultProgram,
    }
}
