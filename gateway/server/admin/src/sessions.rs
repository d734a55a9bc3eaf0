//! How many terminals of a site may be logged in at the same time.

use std::num::NonZeroU32;

use quorate_gateway_access::errors;
use quorate_gateway_api::{parse, service::Shared};
use quorate_proto::{
    admin::{
        ForgetSessionsRequest, ForgetSessionsResponse, LimitSessionsRequest, LimitSessionsResponse,
        ListSessionLimitsResponse, SessionLimit,
    },
    cluster::SettingChange,
    command::CommandBody,
    ids::SiteType,
    outcome::SessionOutcome,
    shard_map::ShardMap,
};
use tonic::Status;

use super::settings;
use crate::Unrecorded;

/// Sets the limit of a site type, or only returns what that would change.
pub(super) async fn limit(
    shared: &Shared,
    request: LimitSessionsRequest,
    call: Unrecorded,
) -> Result<LimitSessionsResponse, Status> {
    let most = request
        .terminals_max
        .map_or_else(|| "any number of".to_owned(), |most| most.to_string());
    let subject = format!("{most} terminals for sites of type {}", request.site_type);
    let subject = crate::operations::marked_if_planned(subject, request.dry_run);
    let admitted = call.record(shared, &subject).await?;
    let map = &*shared.shard_map(admitted.deadline).await?;
    let site_type = SiteType::parse(&request.site_type)
        .map_err(|error| errors::invalid("site_type", error.to_string()))?;
    let terminals_max = match request.terminals_max.map(NonZeroU32::new) {
        Some(None) => {
            return Err(errors::invalid(
                "terminals_max",
                "the number of terminals must be 1 or more",
            ));
        }
        terminals_max => terminals_max.flatten(),
    };
    let previous = map.view().terminals_max(site_type);
    let response = LimitSessionsResponse {
        changed: previous != terminals_max,
        previous_terminals_max: previous.map(NonZeroU32::get),
    };
    // This gateway may not know the newest limit yet, so the command is sent even if nothing seems to change.
    if !request.dry_run {
        let command = SettingChange::LimitSessions {
            site_type,
            terminals_max,
        };
        settings::propose(shared, &command, "terminals_max", admitted.deadline).await?;
    }
    Ok(response)
}

/// The limits, as far as this gateway knows.
pub(super) fn list(map: &ShardMap) -> ListSessionLimitsResponse {
    let limits = map.view().session_limits.iter().flatten();
    let limits = limits.map(|limit| SessionLimit {
        site_type: limit.site_type.to_string(),
        terminals_max: limit.terminals_max.get(),
    });
    ListSessionLimitsResponse {
        limits: limits.collect(),
    }
}

/// Frees the places of a site's terminals.
pub(super) async fn forget(
    shared: &Shared,
    request: ForgetSessionsRequest,
    call: Unrecorded,
) -> Result<ForgetSessionsResponse, Status> {
    let subject = format!("site {}", request.site_code);
    let admitted = call.record(shared, &subject).await?;
    let site_code = parse::site_code(&request.site_code)?;
    let command = CommandBody::ForgetSessions { site_code };
    let answered = shared
        .write(site_code, command, None, admitted.deadline)
        .await?;
    let terminals = match answered.answer {
        SessionOutcome::Forgotten(terminals) => terminals,
        SessionOutcome::Counted | SessionOutcome::Full { .. } => 0,
    };
    Ok(ForgetSessionsResponse { terminals })
}
