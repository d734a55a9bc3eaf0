//! The guards of the help desk: counts what an operator is about to do, and stops what they may not.

use quorate_gateway_api::service::Shared;
use quorate_gateway_view::directory::Target;
use quorate_gateway_view::versions::Feature;
use quorate_proto::{
    actor,
    admin::HelpDeskGuards,
    audit::POSITION,
    cluster::SettingChange,
    command::GatewayCommand,
    desk::{CountDeskWork, DeskAction, DeskGuards, DeskOutcome},
    ids::ProductId,
    shard_map::ShardMap,
    status::{ErrorReason, to_status},
};
use sha2::{Digest as _, Sha256};
use tonic::Status;

use super::{Admitted, Unrecorded, deferred, program};
use crate::limits;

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
        } else if self.action == DeskAction::Lookup && is_counting_shard_lost(&map) {
            // A look-up makes no ration, and a block or a hold begins with one.
            None
        } else {
            in_force(&map).budget(self.action)
        };
        let Some(most) = budget else {
            send_if_possible(shared, &map, command, admitted).await;
            return Ok(());
        };
        let command = GatewayCommand::CountDeskWork(CountDeskWork { budget, ..command });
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
        if let Some(command) = self.command(map, admitted) {
            send_if_possible(
                shared,
                map,
                CountDeskWork {
                    is_withdrawn: true,
                    ..command
                },
                admitted,
            )
            .await;
        }
    }

    /// `None` before cluster version 7.
    fn command(&self, map: &ShardMap, admitted: &Admitted) -> Option<CountDeskWork> {
        let calendar = map
            .view()
            .default_program()
            .filter(|_| is_counted(map))?
            .id();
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

/// Whether the cluster counts the work of its help desk.
pub(super) fn is_counted(map: &ShardMap) -> bool {
    Feature::DeskBudgets.is_on(map)
}

/// The guards in force, as a message. A cluster that does not count work has none.
pub(super) fn guards(map: &ShardMap) -> HelpDeskGuards {
    if !is_counted(map) {
        return HelpDeskGuards::default();
    }
    let guards = in_force(map);
    HelpDeskGuards {
        grants: guards.grants,
        rows: guards.rows,
        cards: guards.cards,
        releases: guards.releases,
        lookups: guards.lookups,
        corrections: guards.corrections,
        registrars_only: true,
    }
}

/// Records new guards in the audit log, and sets them.
pub(super) async fn set_guards(
    shared: &Shared,
    message: HelpDeskGuards,
    call: Unrecorded,
) -> Result<(), Status> {
    let HelpDeskGuards {
        grants,
        rows,
        cards,
        releases,
        lookups,
        corrections,
        ..
    } = message;
    let guards = DeskGuards {
        grants,
        rows,
        cards,
        releases,
        lookups,
        corrections,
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
    program::propose(
        shared,
        &SettingChange::GuardDesk(guards),
        "guards",
        admitted.deadline,
    )
    .await
    .map(drop)
}

fn in_force(map: &ShardMap) -> DeskGuards {
    map.view().desk_guards.unwrap_or(DeskGuards::STANDARD)
}

fn is_counting_shard_lost(map: &ShardMap) -> bool {
    map.shard_at(POSITION)
        .is_some_and(|shard| map.view().lacks_majority(shard))
}

/// The loss of the counting shard must not stop work that has no budget. The audit log has that work in any case.
async fn send_if_possible(
    shared: &Shared,
    map: &ShardMap,
    command: CountDeskWork,
    admitted: &Admitted,
) {
    let timeout = if is_counting_shard_lost(map) {
        limits::LOST_SHARD_WAIT
    } else {
        limits::DEFER_AFTER
    };
    let deadline = deferred::step_deadline(shared, timeout, admitted.deadline);
    let command = GatewayCommand::CountDeskWork(command);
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
