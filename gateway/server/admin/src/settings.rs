//! Changes a setting of the cluster through the system shard.

use std::{sync::Arc, time::Duration};

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_router::nodes::SystemError;
use quorate_proto::{
    cluster::{SettingChange, SystemOutcome},
    shard_map::ShardMap,
};
use tonic::Status;

/// Sends a command to the system shard, and waits for the view that contains its change. If the command is refused, the
/// error names `field`.
pub(super) async fn propose(
    shared: &Shared,
    command: &SettingChange,
    field: &str,
    deadline: Duration,
) -> Result<Arc<ShardMap>, Status> {
    let decided = decide(shared, command, field, deadline).await;
    decided.map(|(_, map)| map)
}

/// As [`propose`]. Also returns the outcome.
pub(super) async fn decide(
    shared: &Shared,
    command: &SettingChange,
    field: &str,
    deadline: Duration,
) -> Result<(SystemOutcome, Arc<ShardMap>), Status> {
    let directory = &shared.shards.directory;
    let time_left = || deadline.saturating_sub(shared.env().monotonic());
    let proposed = shared.shards.nodes.propose(command, time_left()).await;
    let outcome = proposed.map_err(|error| match error {
        SystemError::Refused(why) => errors::invalid(field, why),
        SystemError::Unavailable => errors::unavailable(shared.env()),
        SystemError::OutcomeUnknown => errors::outcome_unknown(None),
    })?;

    // It is recorded. The view with its version will arrive soon.
    loop {
        let seen = directory.revision();
        if let Some(map) = directory.view()
            && map.version() >= outcome.view_version
        {
            return Ok((outcome, map));
        }
        let changed = directory.changed_since(seen);
        if shared.env().timeout(time_left(), changed).await.is_err() {
            return Err(errors::outcome_unknown(None));
        }
    }
}
