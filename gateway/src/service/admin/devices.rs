//! Devices: the list of a site, revocation, and the slips that a revoked device sold before.

use std::time::Duration;

use bytes::Bytes;
use prost_types::Timestamp;
use quorate_proto::{
    admin::{
        self, AcceptDeviceSlipsRequest, AcceptDeviceSlipsResponse, ListDevicesRequest,
        ListDevicesResponse, RevokeDeviceRequest, RevokeDeviceResponse,
    },
    command::{AcceptDeviceSlips, GatewayCommand, RevokeDevice},
    ids::{DeviceId, SiteCode},
    limits::CORRECTION_TEXT_BYTES_MAX,
    outcome::RevocationOutcome,
    query::{DeviceAnswer, DevicesAnswer, Query},
    site::{Device, KeyId, Revocation, RevocationOrder},
    time::{timestamp, unix_ms},
};
use tonic::Status;

use super::Admitted;
use crate::{dispatch::Answered, errors, parse, service::Shared};

/// Every device that was ever enrolled at a site.
pub(super) async fn list(
    shared: &Shared,
    request: &ListDevicesRequest,
    deadline: Duration,
) -> Result<ListDevicesResponse, Status> {
    let site_code = parse::site_code(&request.site_code)?;
    let query = Query::Devices { site_code };
    let found: Answered<DevicesAnswer> = shared.read(site_code, query, deadline).await?;
    let devices = found.answer.devices.ok_or_else(errors::site_unknown)?;
    Ok(ListDevicesResponse {
        devices: devices.into_iter().map(device).collect(),
    })
}

/// Revokes a device, or returns its first revocation.
pub(super) async fn revoke(
    shared: &Shared,
    request: RevokeDeviceRequest,
    admitted: &Admitted,
) -> Result<RevokeDeviceResponse, Status> {
    let site_code = parse::site_code(&request.site_code)?;
    let device_id = parse::device_id(&request.device_id)?;
    let command = GatewayCommand::RevokeDevice(RevokeDevice {
        site_code,
        device_id,
        order: order("reason", request.reason, admitted)?,
    });
    let deadline = admitted.deadline;
    let changed = change(shared, site_code, command, deadline).await?;
    block_keys(shared, site_code, device_id, deadline).await?;
    Ok(RevokeDeviceResponse {
        revocation: changed.revocation,
        already_revoked: changed.repeated,
        deferred: false,
    })
}

/// Accepts slips that a device sold before it was revoked, or that are too many for a day.
pub(super) async fn accept_slips(
    shared: &Shared,
    request: &AcceptDeviceSlipsRequest,
    deadline: Duration,
) -> Result<AcceptDeviceSlipsResponse, Status> {
    let site_code = parse::site_code(&request.site_code)?;
    let until_ms = request.sold_until.as_ref().map(|until| {
        let until_ms = unix_ms(until);
        until_ms.ok_or_else(|| errors::invalid("sold_until", "that is not a valid time"))
    });
    let command = GatewayCommand::AcceptDeviceSlips(AcceptDeviceSlips {
        site_code,
        device_id: parse::device_id(&request.device_id)?,
        until_ms: until_ms.transpose()?,
    });
    let changed = change(shared, site_code, command, deadline).await?;
    Ok(AcceptDeviceSlipsResponse {
        revocation: changed.revocation,
        sold_until: changed.slips_until,
    })
}

/// Makes all sites refuse the revoked keys of a device. The device is locked out already: if this fails, the caller
/// repeats the whole call.
pub(super) async fn block_keys(
    shared: &Shared,
    site_code: SiteCode,
    device_id: DeviceId,
    deadline: Duration,
) -> Result<(), Status> {
    let query = Query::Device {
        site_code,
        device_id,
    };
    let found: Answered<DeviceAnswer> = shared.read(site_code, query, deadline).await?;
    for Device { public_key, .. } in found.answer.revoked {
        let command = GatewayCommand::BlockKey { public_key };
        let target = KeyId::of(&public_key);
        let _: Answered<()> = shared.write(target, command, None, deadline).await?;
    }
    Ok(())
}

/// An operator's order to revoke a key. `field` is that of the reason.
pub(super) fn order(
    field: &str,
    reason: String,
    admitted: &Admitted,
) -> Result<RevocationOrder, Status> {
    parse::required_line(field, &reason, CORRECTION_TEXT_BYTES_MAX)?;
    let operator = admitted.operator.clone();
    Ok(RevocationOrder { operator, reason })
}

/// A device after a command.
struct Changed {
    /// `None`: it is not revoked.
    revocation: Option<admin::Revocation>,
    /// Slips that it sold before this time are accepted.
    slips_until: Option<Timestamp>,
    /// The command changed nothing.
    repeated: bool,
}

async fn change(
    shared: &Shared,
    site_code: SiteCode,
    command: GatewayCommand,
    deadline: Duration,
) -> Result<Changed, Status> {
    let changed = shared.write(site_code, command, None, deadline).await?;
    match changed.answer {
        RevocationOutcome::SiteUnknown => Err(errors::site_unknown()),
        RevocationOutcome::DeviceUnknown => Err(errors::invalid(
            "device_id",
            "the site never had this device; `quorate admin device list` shows those it has",
        )),
        RevocationOutcome::Done {
            revocation: done,
            repeated,
        } => Ok(Changed {
            slips_until: done.slips_until_ms.map(timestamp),
            revocation: Some(revocation(done)),
            repeated,
        }),
        RevocationOutcome::SlipsAccepted(until_ms) => Ok(Changed {
            revocation: None,
            slips_until: Some(timestamp(until_ms)),
            repeated: false,
        }),
    }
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
