//! Changes that need the approval of a second operator.

use quorate_gateway_api::service::Shared;
use quorate_proto::{
    actor,
    admin::{
        ApproveChangeRequest, ApproveChangeResponse, DiscardChangeRequest, DiscardChangeResponse,
        ListChangesResponse, PendingChange, Program, RequireApprovalRequest,
        RequireApprovalResponse,
    },
    cluster::{self, ProtectedChange, SettingChange},
    shard_map::ShardMap,
};
use tonic::Status;

use super::{Admitted, settings::propose};
use crate::Unrecorded;

/// Changes that await approval, as far as this gateway knows.
pub(super) fn list(map: &ShardMap) -> ListChangesResponse {
    let view = map.view();
    ListChangesResponse {
        approval_required: view.approval_required,
        changes: view
            .pending_changes
            .iter()
            .map(|it| pending(it, map))
            .collect(),
    }
}

pub(super) async fn approve(
    shared: &Shared,
    request: ApproveChangeRequest,
    call: Unrecorded,
) -> Result<ApproveChangeResponse, Status> {
    let number = request.number;
    let admitted = call.record(shared, &format!("change {number}")).await?;
    let change = SettingChange::Approve {
        number,
        operator: admitted.actor.clone(),
        // Set by the node that proposes it.
        proposed_at_ms: 0,
    };
    propose(shared, &change, "number", admitted.deadline).await?;
    Ok(ApproveChangeResponse {})
}

pub(super) async fn discard(
    shared: &Shared,
    request: DiscardChangeRequest,
    call: Unrecorded,
) -> Result<DiscardChangeResponse, Status> {
    let number = request.number;
    let admitted = call.record(shared, &format!("change {number}")).await?;
    let change = SettingChange::Discard { number };
    propose(shared, &change, "number", admitted.deadline).await?;
    Ok(DiscardChangeResponse {})
}

pub(super) async fn require_approval(
    shared: &Shared,
    request: RequireApprovalRequest,
    call: Unrecorded,
) -> Result<RequireApprovalResponse, Status> {
    let required = request.required;
    let subject = if required {
        "changes of programs need a second operator"
    } else {
        "one operator may change programs"
    };
    let admitted = &call.record(shared, subject).await?;
    let change = ProtectedChange::RequireApproval { required };
    let map = propose_protected(shared, &change, "required", admitted).await?;
    Ok(RequireApprovalResponse {
        awaits_approval: awaited(&map, &change),
    })
}

/// Proposes a change, and waits for the view that contains it, made or not.
pub(super) async fn propose_protected(
    shared: &Shared,
    change: &ProtectedChange,
    field: &str,
    admitted: &Admitted,
) -> Result<std::sync::Arc<ShardMap>, Status> {
    let command = SettingChange::Protected {
        change: change.clone(),
        operator: admitted.actor.clone(),
        // Set by the node that proposes it.
        proposed_at_ms: 0,
    };
    propose(shared, &command, field, admitted.deadline).await
}

/// The number of the change while it awaits approval; 0 if it does not.
pub(super) fn awaited(map: &ShardMap, change: &ProtectedChange) -> u64 {
    let mut pending = map.view().pending_changes.iter();
    let found = pending.find(|pending| as_submitted(&pending.change) == *change);
    found.map_or(0, |pending| pending.number)
}

/// A change without the rules of the time zone, which the proposing node adds to a program.
fn as_submitted(change: &ProtectedChange) -> ProtectedChange {
    let mut change = change.clone();
    if let ProtectedChange::Program { program, .. } = &mut change {
        *program = program.without_zone_rules();
    }
    change
}

fn pending(pending: &cluster::PendingChange, map: &ShardMap) -> PendingChange {
    let (program, immediate) = match &pending.change {
        ProtectedChange::Program {
            program, immediate, ..
        } => (Some(program), *immediate),
        ProtectedChange::DefaultProgram { program }
        | ProtectedChange::RemoveProgram { program } => (map.program(program), false),
        ProtectedChange::RequireApproval { .. } => (None, false),
    };
    PendingChange {
        number: pending.number,
        operator: actor::name(&pending.operator).to_owned(),
        program: program.map(Program::from),
        supplement: program.and_then(quorate_proto::program::Program::supplement),
        immediate,
        is_removed: matches!(pending.change, ProtectedChange::RemoveProgram { .. }),
        becomes_default: matches!(pending.change, ProtectedChange::DefaultProgram { .. }),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_gateway_view::fixtures::{program, view};
    use quorate_proto::program::ZoneRules;

    use super::*;

    #[test]
    fn a_pending_program_is_recognised_with_the_rules_of_its_zone() {
        let change = |program| ProtectedChange::Program {
            program,
            expected_version: 0,
            immediate: false,
        };
        let submitted = program("mask", "Asia/Seoul", &["mask"]);
        let rules = ZoneRules::bundled("Asia/Seoul").unwrap();
        let mut view = view(1, "demo", 1).view().clone();
        view.pending_changes.push(cluster::PendingChange {
            number: 7,
            operator: "kim".to_owned(),
            change: change(submitted.with_zone_rules(&rules).unwrap()),
        });
        let map = ShardMap::new(&view).unwrap();
        assert_eq!(awaited(&map, &change(submitted)), 7);
        let other = program("mask", "Asia/Seoul", &["mask", "small"]);
        assert_eq!(awaited(&map, &change(other)), 0);
    }
}
