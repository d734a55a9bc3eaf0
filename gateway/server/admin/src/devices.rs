//! Devices: the list of a site, revocation, and the slips that a revoked device sold before.

use std::time::Duration;

use bytes::Bytes;
use quorate_gateway_access::errors;
use quorate_gateway_api::{parse, service::Shared};
use quorate_gateway_router::dispatch::Answered;
use quorate_proto::{
    admin::{
        self, AcceptDeviceSlipsRequest, AcceptDeviceSlipsResponse, ListDevicesRequest,
        ListDevicesResponse, OtherSites, RevokeDeviceRequest, RevokeDeviceResponse,
    },
    command::{AcceptDeviceSlips, CommandBody, RevokeDevice},
    deferred::DeferredWrite,
    ids::{DeviceId, SiteCode},
    limits::CORRECTION_TEXT_BYTES_MAX,
    outcome::RevocationOutcome,
    query::{DeviceAnswer, DevicesAnswer, Query},
    site::{Device, KeyId, Revocation, RevocationOrder},
    time::{timestamp, unix_ms},
};
use tonic::Status;

use super::{
    Admitted,
    deferred::{self, Written},
    key_holders,
};
use crate::{Unrecorded, limits};

/// The devices of a site. Without a leader, a replica answers: an operator needs the name of a device to revoke it.
pub(super) async fn list(
    shared: &Shared,
    request: ListDevicesRequest,
    call: Unrecorded,
) -> Result<ListDevicesResponse, Status> {
    let subject = format!("site {}", request.site_code);
    let admitted = call.record(shared, &subject).await?;
    let deadline = admitted.deadline;
    let site_code = parse::site_code(&request.site_code)?;
    let devices = stored(shared, site_code, deadline).await?;
    let mut devices = devices.ok_or_else(errors::site_unknown)?;
    for device in devices.iter_mut().filter(|it| it.revoked.is_none()) {
        device.revoked = shared
            .lockout
            .deferred_revocation(site_code, device.device_id);
        if device.revoked.is_none() {
            device.revoked = revoked_elsewhere(shared, device, deadline).await?;
        }
    }
    Ok(ListDevicesResponse {
        devices: devices.into_iter().map(device).collect(),
    })
}

/// `None`: there is no such site.
async fn stored(
    shared: &Shared,
    site_code: SiteCode,
    deadline: Duration,
) -> Result<Option<Vec<Device>>, Status> {
    let query = Query::Devices { site_code };
    let has_site = |answer: &DevicesAnswer| answer.devices.is_some();
    let reader = &shared.lockout.site_reader;
    let found = reader
        .read(&shared.shards, site_code, &query, has_site, deadline)
        .await;
    Ok(found
        .map_err(|error| errors::call(error, None, shared.env()))?
        .answer
        .devices)
}

/// The revocation of the device's key at another site, if this gateway refuses the key although its own site has not recorded that.
async fn revoked_elsewhere(
    shared: &Shared,
    device: &Device,
    deadline: Duration,
) -> Result<Option<Revocation>, Status> {
    let Some(site_code) = shared.snapshot.revoked_at(KeyId::of(&device.public_key)) else {
        return Ok(None);
    };
    let others = stored(shared, site_code, deadline)
        .await?
        .into_iter()
        .flatten();
    let mut others = others.filter(|it| it.public_key == device.public_key);
    Ok(others
        .find_map(|it| it.revoked)
        .map(|revocation| Revocation {
            // Each site accepts its own slips.
            slips_until_ms: None,
            ..revocation
        }))
}

/// Revokes a device, or returns its first revocation. If the site's shard does not answer, the revocation is deferred.
pub(super) async fn revoke(
    shared: &Shared,
    request: RevokeDeviceRequest,
    call: Unrecorded,
) -> Result<RevokeDeviceResponse, Status> {
    let subject = format!(
        "device {} of site {}: {}",
        request.device_id, request.site_code, request.reason
    );
    let admitted = &call.record_if_possible(shared, &subject).await?;
    let site_code = parse::site_code(&request.site_code)?;
    let device_id = parse::device_id(&request.device_id)?;
    let command = RevokeDevice {
        site_code,
        device_id,
        order: order("reason", request.reason, admitted)?,
    };
    let (write, deadline) = (
        DeferredWrite::Revocation(command.clone()),
        admitted.deadline,
    );
    let Written::InShard(outcome) = deferred::write(shared, write, deadline).await? else {
        return complete_deferred(shared, command, deadline).await;
    };
    let already_revoked = matches!(outcome, RevocationOutcome::Done { repeated: true, .. });
    let revocation = state(outcome)?.revocation;
    let other_sites = block_keys(shared, site_code, device_id, deadline).await?;
    Ok(RevokeDeviceResponse {
        revocation,
        already_revoked,
        deferred: false,
        other_sites,
    })
}

/// Does what the site's shard would have done or answered, as far as a replica of it is left: reports a wrong name, revokes the
/// other devices with the same key, and makes all sites refuse it.
async fn complete_deferred(
    shared: &Shared,
    command: RevokeDevice,
    deadline: Duration,
) -> Result<RevokeDeviceResponse, Status> {
    let site_code = command.site_code;
    let query = Query::Devices { site_code };
    let answer_by = deferred::step_deadline(shared, limits::DEFER_AFTER, deadline);
    let found = shared
        .shards
        .read_any_replica::<DevicesAnswer>(site_code, &query, answer_by);
    let mut earlier = None;
    let other_sites = if let Ok(found) = found.await {
        let devices = found.answer.devices.ok_or_else(errors::site_unknown)?;
        let is_named = |device: &&Device| device.device_id == command.device_id;
        let latest = devices.iter().rfind(is_named).ok_or_else(device_unknown)?;
        earlier.clone_from(&latest.revoked);
        let shares_key =
            |device: &&Device| device.public_key == latest.public_key && device.revoked.is_none();
        let others: Vec<DeviceId> = devices
            .iter()
            .filter(|it| shares_key(it) && !is_named(it))
            .map(|it| it.device_id)
            .collect();
        for device_id in others {
            let write = DeferredWrite::Revocation(RevokeDevice {
                device_id,
                ..command.clone()
            });
            deferred::write::<RevocationOutcome>(shared, write, deadline).await?;
        }
        block_key(
            shared,
            site_code,
            latest.public_key,
            &command.order,
            deadline,
        )
        .await?
    } else {
        // The key is not known, so no shard can look for it.
        let map = shared.shard_map(deadline).await?;
        OtherSites {
            count: 0,
            unsearched_shards: u32::try_from(map.shards().len()).unwrap_or(u32::MAX),
        }
    };
    let already_revoked = earlier.is_some();
    let first = earlier.unwrap_or_else(|| Revocation {
        at_ms: shared.env().unix_ms(),
        order: command.order,
        slips_until_ms: None,
    });
    Ok(RevokeDeviceResponse {
        revocation: Some(revocation(first)),
        already_revoked,
        deferred: !already_revoked,
        other_sites: Some(other_sites),
    })
}

/// Accepts slips that a device sold before it was revoked, or that are too many for a day.
pub(super) async fn accept_slips(
    shared: &Shared,
    request: AcceptDeviceSlipsRequest,
    call: Unrecorded,
) -> Result<AcceptDeviceSlipsResponse, Status> {
    let subject = format!("device {} of site {}", request.device_id, request.site_code);
    let admitted = call.record(shared, &subject).await?;
    let site_code = parse::site_code(&request.site_code)?;
    let until_ms = request.sold_until.as_ref().map(|until| {
        let until_ms = unix_ms(until);
        until_ms.ok_or_else(|| errors::invalid("sold_until", "that is not a valid time"))
    });
    let command = CommandBody::AcceptDeviceSlips(AcceptDeviceSlips {
        site_code,
        device_id: parse::device_id(&request.device_id)?,
        until_ms: until_ms.transpose()?,
    });
    let accepted = shared.write(site_code, command, None, admitted.deadline);
    state(accepted.await?.answer)
}

/// Makes all sites refuse the revoked keys of a device, and returns which had the latest. The device is locked out already: if this
/// fails, the caller repeats the whole call.
pub(super) async fn block_keys(
    shared: &Shared,
    site_code: SiteCode,
    device_id: DeviceId,
    deadline: Duration,
) -> Result<Option<OtherSites>, Status> {
    let query = Query::Device {
        site_code,
        device_id,
    };
    let found = shared.read(site_code, query, deadline).await;
    let found: Answered<DeviceAnswer> = found.map_err(|status| not_blocked(shared, status))?;
    let mut latest = None;
    for device in found.answer.revoked {
        if let Some(Revocation { order, .. }) = &device.revoked {
            latest = Some(block_key(shared, site_code, device.public_key, order, deadline).await?);
        }
    }
    Ok(latest)
}

/// Keeps a key that `site` has revoked from being enrolled again, and then revokes it at the other sites, even if the first step fails.
async fn block_key(
    shared: &Shared,
    site: SiteCode,
    key: [u8; 32],
    order: &RevocationOrder,
    deadline: Duration,
) -> Result<OtherSites, Status> {
    // The caller must still be waiting when it is told what was done.
    let deadline = deadline.saturating_sub(limits::LOST_SHARD_WAIT);
    let block_by = deferred::step_deadline(shared, Duration::MAX, deadline);
    let blocked = deferred::write::<()>(shared, DeferredWrite::BlockedKey(key), block_by).await;
    let others = key_holders::revoke_elsewhere(shared, site, key, order, deadline).await;
    blocked
        .and(others)
        .map_err(|status| not_blocked(shared, status))
}

/// An outage says that nothing was done, which is not true of the revocation.
fn not_blocked(shared: &Shared, status: Status) -> Status {
    if deferred::is_outage(&status) {
        errors::key_not_blocked(shared.env())
    } else {
        status
    }
}

/// An operator's order to revoke a key. `field` is that of the reason.
pub(super) fn order(
    field: &str,
    reason: String,
    admitted: &Admitted,
) -> Result<RevocationOrder, Status> {
    let reason = parse::required_line(field, &reason, CORRECTION_TEXT_BYTES_MAX)?;
    let operator = admitted.operator.clone();
    Ok(RevocationOrder { operator, reason })
}

/// A device after a command: whether it is revoked, and until when its slips are accepted.
fn state(outcome: RevocationOutcome) -> Result<AcceptDeviceSlipsResponse, Status> {
    let (until_ms, revoked) = match outcome {
        RevocationOutcome::SiteUnknown => return Err(errors::site_unknown()),
        RevocationOutcome::DeviceUnknown => return Err(device_unknown()),
        RevocationOutcome::Done { revocation, .. } => (revocation.slips_until_ms, Some(revocation)),
        RevocationOutcome::SlipsAccepted(until_ms) => (Some(until_ms), None),
    };
    Ok(AcceptDeviceSlipsResponse {
        revocation: revoked.map(revocation),
        sold_until: until_ms.map(timestamp),
    })
}

fn device_unknown() -> Status {
    let message = "the site never had this device; `quorate admin device list` shows those it has";
    errors::invalid("device_id", message)
}

fn device(device: Device) -> admin::Device {
    admin::Device {
        device_id: device.device_id.to_string(),
        public_key: Bytes::copy_from_slice(&device.public_key),
        enrolled_at: Some(timestamp(device.enrolled_at_ms)),
        revocation: device.revoked.map(revocation),
    }
}

fn revocation(revocation: Revocation) -> admin::Revocation {
    let RevocationOrder { operator, reason } = revocation.order;
    admin::Revocation {
        revoked_at: Some(timestamp(revocation.at_ms)),
        operator,
        reason,
        slips_until: revocation.slips_until_ms.map(timestamp),
    }
}
