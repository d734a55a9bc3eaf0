//! Registers the keys of devices: for an operator, or for a device that has a code.

use std::time::Duration;

use quorate_gateway_access::{
    auth::{self, TypedCode},
    errors,
};
use quorate_gateway_router::dispatch::Answered;
use quorate_proto::{
    command::{CommandBody, PutDevice, RevokeDevice},
    fleet::{self, SiteCodes},
    ids::SiteCode,
    outcome::{PutDeviceOutcome, RevocationOutcome},
    query::{DevicesAnswer, Query},
    site::{Device, KeyId, RevocationOrder},
    status::ErrorReason,
    v1::{EnrollWithCodeRequest, EnrollWithCodeResponse},
};
use tonic::Status;

use super::Shared;

const KEY_REVOKED: &str =
    "this key was revoked and can never be enrolled again; generate another one";

/// Reads the key of a device.
pub fn public_key(bytes: &[u8]) -> Result<[u8; 32], Status> {
    let key = auth::public_key(bytes).ok_or_else(|| {
        let message = "an Ed25519 public key of 32 bytes that is not weak is required";
        errors::invalid("public_key", message)
    })?;
    Ok(key.to_bytes())
}

impl Shared {
    /// Registers a device. Returns whether it was there already.
    pub async fn enroll(&self, device: PutDevice, deadline: Duration) -> Result<bool, Status> {
        let (site_code, public_key) = (device.site_code, device.public_key);
        // The revocation names no key, so it would hit the new one.
        if self
            .lockout
            .deferred_revocation(site_code, device.device_id)
            .is_some()
        {
            return Err(errors::unavailable(self.env()));
        }
        if self.is_blocked(public_key, deadline).await? {
            return Err(key_conflict(KEY_REVOKED));
        }
        let (device_id, command) = (device.device_id, CommandBody::PutDevice(device));
        match self.write(site_code, command, None, deadline).await?.answer {
            // A revocation blocks the key, and then searches the sites. It may have passed this one a moment ago.
            PutDeviceOutcome::Enrolled
                if matches!(self.is_blocked(public_key, deadline).await, Ok(true)) =>
            {
                let command = CommandBody::RevokeDevice(RevokeDevice {
                    site_code,
                    device_id,
                    order: RevocationOrder {
                        operator: "gateway".to_owned(),
                        reason: "its key was revoked at another site".to_owned(),
                    },
                });
                let revoked = self.write::<RevocationOutcome>(site_code, command, None, deadline);
                revoked.await?;
                Err(key_conflict(KEY_REVOKED))
            }
            PutDeviceOutcome::Enrolled => Ok(false),
            PutDeviceOutcome::AlreadyEnrolled => Ok(true),
            PutDeviceOutcome::SiteUnknown => Err(errors::site_unknown()),
            PutDeviceOutcome::KeyConflict => {
                Err(key_conflict("the device is enrolled with another key"))
            }
            PutDeviceOutcome::KeyRevoked => Err(key_conflict(KEY_REVOKED)),
        }
    }

    /// Registers the key of a device that has a code.
    pub(super) async fn enroll_with_code(
        &self,
        request: &EnrollWithCodeRequest,
        deadline: Duration,
    ) -> Result<EnrollWithCodeResponse, Status> {
        let public_key = public_key(&request.public_key)?;
        let wrong = || errors::invalid("code", "the code is wrong, has expired or was withdrawn");
        let typed = TypedCode::parse(&request.code).ok_or_else(wrong)?;
        let site_code = typed.site;
        let found = self.devices(site_code, deadline).await?;
        let (known, codes) = found.ok_or_else(wrong)?;
        let keys = self.auth.keys();
        let read = keys
            .enrollment_codes
            .read(&typed, &codes, self.env().unix_ms());
        let number = read.ok_or_else(wrong)?;
        let device_id = fleet::till(number).ok_or_else(wrong)?;
        if !fleet::is_used(&known, number) && !fleet::is_free(&known, number) {
            return Err(wrong());
        }
        // A code that was found must not replace a device that was revoked.
        let mut own = known.iter().filter(|device| device.device_id == device_id);
        if own.any(|device| device.public_key != public_key) {
            let message = "the code was used already: ask for another one";
            return Err(errors::invalid("code", message));
        }
        let device = PutDevice {
            site_code,
            device_id,
            public_key,
            replace: None,
        };
        self.enroll(device, deadline).await?;
        Ok(EnrollWithCodeResponse {
            site_code: site_code.to_string(),
            device_id: device_id.to_string(),
        })
    }

    /// The devices of a site, revoked ones included, and its codes; `None`: there is no such site.
    pub async fn devices(
        &self,
        site_code: SiteCode,
        deadline: Duration,
    ) -> Result<Option<(Vec<Device>, SiteCodes)>, Status> {
        let query = Query::Devices { site_code };
        let found: Answered<DevicesAnswer> = self.read(site_code, query, deadline).await?;
        let DevicesAnswer { devices, codes } = found.answer;
        Ok(devices.map(|devices| (devices, codes.unwrap_or_default())))
    }

    /// Whether any site has revoked this key.
    async fn is_blocked(&self, public_key: [u8; 32], deadline: Duration) -> Result<bool, Status> {
        let (target, query) = (KeyId::of(&public_key), Query::KeyBlocked { public_key });
        Ok(self.read(target, query, deadline).await?.answer)
    }
}

/// The error for a device whose key cannot be registered.
pub fn key_conflict(message: &'static str) -> Status {
    errors::wrong_field(ErrorReason::DeviceKeyConflict, "public_key", message)
}
