//! The guards of the help desk: counts what an operator is about to do, and stops what they may not.

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_view::directory::Target;
use quorate_proto::{
    actor,
    admin::{
        GetHelpDeskGuardsResponse, HelpDeskGuards, SetHelpDeskGuardsRequest,
        SetHelpDeskGuardsResponse,
    },
    audit::POSITION,
    cluster::SettingChange,
    command::CommandBody,
    desk::{CountDeskWork, DeskAction, DeskGuards, DeskOutcome},
    ids::ProductId,
    shard_map::ShardMap,
    status::{ErrorReason, to_status},
};
use sha2::{Digest as _, Sha256};
use tonic::Status;

use super::{Admitted, Unrecorded, deferred, settings};

/// One piece of work.
pub(super) struct Work<'w> {
    pub(super) action: DeskAction,
    /// The same for each attempt at it, and different for any other work of its kind.
    pub(super) subject: &'w str,
    pub(super) count: u32,
    pub(super) granted: &'w [(ProductId, u32)],
}

impl<'w> Work<'w> {
    pub(super) const fn new(action: DeskAction, subject: &'w str) -> Self {
        Self {
            action,
            subject,
            count: 1,
            granted: &[],
        }
    }

    /// Counts the work. Fails if a guard forbids it, or if a budget applies and the count cannot be made. Only a look-up
    /// passes while the counting shard is lost.
    pub(super) async fn begin(&self, shared: &Shared, admitted: &Admitted) -> Result<(), Status> {
        let map = shared.shard_map(admitted.deadline).await?;
        let Some(command) = self.command(&map, admitted) else {
            return Ok(());
        };
        let is_reserved = self.action.is_reserved() && !admitted.is_registrar;
        let budget = if is_reserved {
            Some(0)
        } else if self.action == DeskAction::Lookup && deferred::is_lost(&map, POSITION) {
            // A look-up makes no ration, and a block or a hold begins with one.
            None
        } else {
            in_force(&map).budget(self.action)
        };
        let Some(most) = budget else {
            send_if_possible(shared, &map, command, admitted).await;
            return Ok(());
        };
        let command = CommandBody::CountDeskWork(CountDeskWork { budget, ..command });
        let counted = shared.write(Target::Position(POSITION), command, None, admitted.deadline);
        let why = match counted.await?.answer {
            DeskOutcome::Allowed => return Ok(()),
            DeskOutcome::OverBudget if is_reserved => "only a registrar may add a holder to the register, bring back one who was ended, or release a hold".to_owned(),
            DeskOutcome::OverBudget => {
                let name = self.action.budget_name();
                let advice = match self.action {
                    DeskAction::Card => " (no card was blocked, which still works without a replacement)",
                    DeskAction::Lookup => " (you can still block cards and place holds)",
                    _ => "",
                };
                format!("your daily budget for {name} is {most}, and it is used up{advice}: ask a colleague, or continue tomorrow")
            }
        };
        Err(to_status(ErrorReason::RoleRequired, why, &[], None))
    }

    /// Takes the count back after the ledger has refused the work.
    pub(super) async fn withdraw(&self, shared: &Shared, map: &ShardMap, admitted: &Admitted) {
        if let Some(mut command) = self.command(map, admitted) {
            command.is_withdrawn = true;
            send_if_possible(shared, map, command, admitted).await;
        }
    }

    /// `None` without a program, whose time zone decides the day.
    fn command(&self, map: &ShardMap, admitted: &Admitted) -> Option<CountDeskWork> {
        let calendar = map.view().default_program()?.id();
        let hash = Sha256::digest(
            [
                actor::identity(&admitted.actor),
                self.action.budget_name(),
                self.subject,
            ]
            .join("\t"),
        );
        Some(CountDeskWork {
            operator: admitted.actor.clone(),
            action: self.action,
            count: self.count,
            granted: self.granted.to_vec(),
            fingerprint: u64::from_be_bytes(*hash.first_chunk()?),
            budget: None,
            calendar,
            is_withdrawn: false,
        })
    }
}

/// Adds a call to the audit log, and counts it as work on the same subject.
pub(super) async fn record(
    shared: &Shared,
    call: Unrecorded,
    action: DeskAction,
    subject: &str,
) -> Result<Admitted, Status> {
    let admitted = call.record(shared, subject).await?;
    Work::new(action, subject).begin(shared, &admitted).await?;
    Ok(admitted)
}

/// The guards in force.
pub(super) fn guards(map: &ShardMap) -> GetHelpDeskGuardsResponse {
    let guards = in_force(map);
    let guards = Some(HelpDeskGuards {
        grants: guards.grants,
        rows: guards.rows,
        cards: guards.cards,
        releases: guards.releases,
        lookups: guards.lookups,
        corrections: guards.corrections,
        registrars_only: true,
    });
    GetHelpDeskGuardsResponse { guards }
}

/// Records new guards in the audit log, and sets them.
pub(super) async fn set_guards(
    shared: &Shared,
    request: SetHelpDeskGuardsRequest,
    call: Unrecorded,
) -> Result<SetHelpDeskGuardsResponse, Status> {
    // A request without the field must not lift the guards.
    let wanted = request
        .guards
        .ok_or_else(|| errors::invalid("guards", "is required"))?;
    let guards = DeskGuards {
        grants: wanted.grants,
        rows: wanted.rows,
        cards: wanted.cards,
        releases: wanted.releases,
        lookups: wanted.lookups,
        corrections: wanted.corrections,
        // Without it, replicas would store unlimited budgets as no guards, and the standard ones would apply.
        registrars_only: true,
    };
    let limited = [
        DeskAction::Grant,
        DeskAction::NewRow,
        DeskAction::Card,
        DeskAction::Release,
        DeskAction::Lookup,
        DeskAction::Correction,
    ];
    let budgets = limited.map(|action| {
        let budget = guards
            .budget(action)
            .map_or_else(|| "unlimited".to_owned(), |it| it.to_string());
        format!("{} {budget}", action.budget_name())
    });
    let admitted = call.record(shared, &budgets.join(", ")).await?;
    let change = SettingChange::GuardDesk(guards);
    settings::propose(shared, &change, "guards", admitted.deadline).await?;
    Ok(SetHelpDeskGuardsResponse {})
}

fn in_force(map: &ShardMap) -> DeskGuards {
    map.view().desk_guards.unwrap_or(DeskGuards::STANDARD)
}

/// The loss of the counting shard must not stop work that has no budget. The audit log has that work in any case.
async fn send_if_possible(
    shared: &Shared,
    map: &ShardMap,
    command: CountDeskWork,
    admitted: &Admitted,
) {
    let deadline = deferred::attempt_deadline(shared, map, POSITION, admitted.deadline);
    let command = CommandBody::CountDeskWork(command);
    if let Err(status) = shared
        .write::<DeskOutcome>(Target::Position(POSITION), command, None, deadline)
        .await
    {
        tracing::warn!(
            operator = admitted.operator,
            why = status.message(),
            "the report of the help desk may lack this call"
        );
    }
}
