//! Registers the keys of devices: for an operator, or for a device that has a code.

use std::time::Duration;

use quorate_proto::{
    admin::{IssueEnrollmentCodeRequest, IssueEnrollmentCodeResponse},
    command::{GatewayCommand, PutDevice},
    ids::SiteCode,
    limits::TILL_NUMBER_MAX,
    outcome::PutDeviceOutcome,
    query::{DevicesAnswer, Query},
    site::{Device, KeyId},
    status::ErrorReason,
    time::timestamp,
    v1::{EnrollWithCodeRequest, EnrollWithCodeResponse},
};
use tonic::Status;

use super::Shared;
use crate::{auth, dispatch::Answered, errors, parse};

const KEY_REVOKED: &str =
    "this key was revoked and can never be enrolled again; generate another one";

/// Reads the key of a device.
pub(super) fn public_key(bytes: &[u8]) -> Result<[u8; 32], Status> {
    let key = auth::public_key(bytes).ok_or_else(|| {
        let message = "an Ed25519 public key of 32 bytes that is not weak is required";
        errors::invalid("public_key", message)
    })?;
    Ok(key.to_bytes())
}

impl Shared {
    /// Registers a device. Returns whether it was there already.
    pub(super) async fn enroll(
        &self,
        device: PutDevice,
        deadline: Duration,
    ) -> Result<bool, Status> {
        let (site_code, public_key) = (device.site_code, device.public_key);
        // The revocation names no key, so it would hit the new one.
        if self
            .lockout
            .deferred_revocation(site_code, device.device_id)
            .is_some()
        {
            return Err(errors::unavailable(self.env()));
        }
        let query = Query::KeyBlocked { public_key };
        let target = KeyId::of(&public_key);
        let blocked: Answered<bool> = self.read(target, query, deadline).await?;
        if blocked.answer {
            return Err(key_conflict(KEY_REVOKED));
        }
        let command = GatewayCommand::PutDevice(device);
        match self.write(site_code, command, None, deadline).await?.answer {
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
        let keys = self.auth.keys();
        let read = keys
            .enrollment_codes
            .read(&request.code, self.env().unix_ms());
        let wrong = || errors::invalid("code", "the code is wrong or has expired");
        let (site_code, number) = read.ok_or_else(wrong)?;
        let device_id = auth::device(number).ok_or_else(wrong)?;
        let known = self.devices(site_code, deadline).await?;
        if !is_used(&known, number) && unused_predecessor(&known, number).is_some() {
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

    /// Issues a code for a device that is not in the site's list.
    pub(super) async fn issue_enrollment_code(
        &self,
        request: &IssueEnrollmentCodeRequest,
        deadline: Duration,
    ) -> Result<IssueEnrollmentCodeResponse, Status> {
        let site_code = parse::site_code(&request.site_code)?;
        let known = self.devices(site_code, deadline).await?;
        let number = new_number(&known, request.number)?;
        let keys = self.auth.keys();
        let now_ms = self.env().unix_ms();
        let (code, expires_ms) = keys.enrollment_codes.issue(&site_code, number, now_ms);
        Ok(IssueEnrollmentCodeResponse {
            code,
            device_id: auth::device(number).map_or_else(String::new, |it| it.to_string()),
            expires_at: Some(timestamp(expires_ms)),
        })
    }

    /// The devices of a site, revoked ones included.
    async fn devices(
        &self,
        site_code: SiteCode,
        deadline: Duration,
    ) -> Result<Vec<Device>, Status> {
        let query = Query::Devices { site_code };
        let found: Answered<DevicesAnswer> = self.read(site_code, query, deadline).await?;
        found.answer.devices.ok_or_else(errors::site_unknown)
    }
}

/// The number for a new till; `wanted` is 0 for the lowest that is free. A full site forgets devices that were revoked long ago,
/// which frees their numbers.
fn new_number(known: &[Device], wanted: u32) -> Result<u16, Status> {
    let number = match wanted {
        0 => (1..=TILL_NUMBER_MAX).find(|number| !is_used(known, *number)),
        wanted => u16::try_from(wanted)
            .ok()
            .filter(|it| *it <= TILL_NUMBER_MAX),
    };
    let Some(number) = number else {
        let message = format!("tills are numbered from 1 to {TILL_NUMBER_MAX}");
        return Err(errors::invalid("number", message));
    };
    if is_used(known, number) {
        return Err(key_conflict(
            "the site had this device before; choose another number",
        ));
    }
    if let Some(lower) = unused_predecessor(known, number) {
        let message = format!(
            "till {number} can get a code only after till {lower} has registered; choose a lower number"
        );
        return Err(errors::invalid("number", message));
    }
    Ok(number)
}

fn is_used(known: &[Device], number: u16) -> bool {
    let device_id = auth::device(number);
    known.iter().any(|it| Some(it.device_id) == device_id)
}

fn unused_predecessor(known: &[Device], number: u16) -> Option<u16> {
    auth::predecessor(number).filter(|lower| !is_used(known, *lower))
}

fn key_conflict(message: &'static str) -> Status {
    errors::wrong_field(ErrorReason::DeviceKeyConflict, "public_key", message)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn number_after(used: impl IntoIterator<Item = u16>, wanted: u32) -> Option<u16> {
        let till = |number| Device {
            device_id: auth::device(number).unwrap(),
            public_key: [0; 32],
            enrolled_at_ms: 0,
            revoked: None,
            slips_until_ms: None,
        };
        new_number(&used.into_iter().map(till).collect::<Vec<_>>(), wanted).ok()
    }

    #[test]
    fn a_site_never_runs_out_of_numbers() {
        assert_eq!(number_after([], 0), Some(1));
        assert_eq!(number_after(1..=32, 0), Some(33));
        assert_eq!(number_after(1..=1000, 0), Some(1001));
        assert_eq!(number_after(2..=1001, 0), Some(1), "till 1 was forgotten");
    }

    #[test]
    fn a_chosen_number_must_be_free_and_its_predecessor_used() {
        assert_eq!(number_after([], 32), Some(32));
        assert_eq!(number_after([8], 40), Some(40));
        for refused in [8, 41, 72, 1025, u32::MAX] {
            assert_eq!(number_after([8, 993], refused), None, "{refused}");
        }
    }
}
