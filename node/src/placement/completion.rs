//! Adds to the cluster view what no operator asks for: the id of the founding, the placement goal of the configuration, the date of the
//! last restore or repair, and the rules of each program's time zone.
//!
//! A new cluster, an upgraded one and a migrated one get them in the same way. When a later build knows
//! other rules for a time zone, they reach the replicas through the log, too.

use std::sync::Arc;

use quorate_proto::cluster::{ClusterView, SystemCommand};
use quorate_proto::ids::FoundingId;
use quorate_proto::placement::PlacementGoal;
use quorate_proto::program::ZoneRules;

use crate::limits;
use crate::system::System;
use crate::version::dates_losses;

/// Proposes what is missing whenever this node leads the system shard. `goal`: that of the configuration. Runs until the node stops.
pub(crate) async fn run_view_completion(system: Arc<System>, goal: PlacementGoal) {
    let mut views = system.views.subscribe();
    loop {
        let map = views.borrow_and_update().clone().filter(|_| system.leads());
        if let Some(command) = map.and_then(|map| missing(map.view(), &goal, &system))
            && let Err(error) = system.propose_locally(&command).await
        {
            tracing::debug!(?command, %error, "the cluster view is not complete yet");
        }
        // A node can become the leader without a new view.
        let changed = views.changed();
        let _ = system
            .env
            .timeout(limits::RECONNECT_PAUSE_MAX, changed)
            .await;
    }
}

fn missing(view: &ClusterView, goal: &PlacementGoal, system: &System) -> Option<SystemCommand> {
    if view.founding.is_none() {
        let founding = FoundingId::new(system.env.random_u64().max(1));
        return Some(SystemCommand::NameFounding { founding });
    }
    if view.goal.is_none() && *goal != PlacementGoal::default() {
        return Some(SystemCommand::AdoptGoal(goal.clone()));
    }
    if view.loss_dated_ms.is_none()
        && view.may_have_lost_writes()
        && dates_losses(view.cluster_version)
        && let Ok(at_ms) = system.clock.unix_ms()
    {
        let repairs = view.repairs();
        return Some(SystemCommand::DateLoss { repairs, at_ms });
    }
    view.programs.iter().find_map(|program| {
        let rules = ZoneRules::bundled(program.time_zone())?;
        program.with_zone_rules(&rules)?;
        let time_zone = program.time_zone().to_owned();
        Some(SystemCommand::UpdateZoneRules { time_zone, rules })
    })
}
