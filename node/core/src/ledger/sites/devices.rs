//! Revokes devices, and accepts the slips that they sold before.
//!
//! Invariants: a revocation is never undone or changed, so it names for good who revoked the device and when; a revoked
//! key is never registered again. It is noted in the shard that owns the position of the key's id, and stays in the site's record
//! until that is full.

use quorate_proto::{
    command::{AcceptDeviceSlips, RevokeDevice},
    ids::{DeviceId, SiteCode},
    outcome::{Outcome, RevocationOutcome},
    site::{KeyId, Revocation, RevocationOrder, SiteRecord},
};

use super::sessions;
use crate::{
    keys,
    ledger::{
        errors::{Undecided, check_owner, check_site},
        holder::record::RevokedKey,
        rows,
        step::Step,
    },
};

/// Revokes the key of a device, or answers who has revoked it before.
pub(crate) fn revoke(
    step: &mut Step<'_, '_>,
    command: &RevokeDevice,
) -> Result<Outcome, Undecided> {
    let Some((key, mut site)) = load(step, &command.site_code)? else {
        return Ok(Outcome::Revocation(RevocationOutcome::SiteUnknown));
    };
    let is_new = revoke_key(step, &mut site, command.device_id, &command.order)?;
    if is_new {
        rows::store(step.overlay, key, &site);
    }
    Ok(latest(&site, command.device_id, !is_new))
}

/// Accepts the slips of a device that it signed with revoked keys, or that are too many for a day. What was accepted stays
/// accepted.
pub(crate) fn accept_slips(
    step: &mut Step<'_, '_>,
    command: &AcceptDeviceSlips,
) -> Result<Outcome, Undecided> {
    let Some((key, mut site)) = load(step, &command.site_code)? else {
        return Ok(Outcome::Revocation(RevocationOutcome::SiteUnknown));
    };
    let mut changed = false;
    let own = site.devices.iter_mut();
    for device in own.filter(|device| device.device_id == command.device_id) {
        let (confirmed_ms, latest_ms) = match &mut device.revoked {
            Some(revocation) => (&mut revocation.slips_until_ms, revocation.at_ms),
            None => (&mut device.slips_until_ms, step.now_ms),
        };
        let until_ms = Some(command.until_ms.unwrap_or(latest_ms));
        if *confirmed_ms < until_ms {
            *confirmed_ms = until_ms;
            changed = true;
        }
    }
    if changed {
        rows::store(step.overlay, key, &site);
    }
    let usable = site.device(command.device_id);
    Ok(match usable.and_then(|device| device.slips_until_ms) {
        Some(until_ms) => Outcome::Revocation(RevocationOutcome::SlipsAccepted(until_ms)),
        None => latest(&site, command.device_id, !changed),
    })
}

/// Notes that a key was revoked, for the sites of all shards.
pub(crate) fn block_key(
    step: &mut Step<'_, '_>,
    public_key: &[u8; 32],
) -> Result<Outcome, Undecided> {
    check_owner(&step.facts, KeyId::of(public_key).position())?;
    let key = keys::revoked_key(public_key);
    if rows::load::<RevokedKey>(&*step.overlay, &key)?.is_none() {
        let at_ms = step.now_ms;
        rows::store(step.overlay, key, &RevokedKey { at_ms });
    }
    Ok(Outcome::Done)
}

/// Revokes the key that the device may use, if there is one, for every device of the site that has the same key. Frees
/// their places among the terminals that are logged in. Returns whether there was one.
pub(super) fn revoke_key(
    step: &mut Step<'_, '_>,
    site: &mut SiteRecord,
    device_id: DeviceId,
    order: &RevocationOrder,
) -> Result<bool, Undecided> {
    let Some(key) = site.device(device_id).map(|device| device.public_key) else {
        return Ok(false);
    };
    let usable = site.devices.iter_mut().filter(|it| it.revoked.is_none());
    for device in usable.filter(|device| device.public_key == key) {
        device.revoked = Some(Revocation {
            at_ms: step.now_ms,
            order: order.clone(),
            slips_until_ms: None,
        });
        sessions::forget_device(step, &site.profile.code, device.device_id)?;
    }
    Ok(true)
}

/// The row of a site and its record; `None`: there is no such site.
pub(crate) fn load(
    step: &Step<'_, '_>,
    site_code: &SiteCode,
) -> Result<Option<(Vec<u8>, SiteRecord)>, Undecided> {
    let key = keys::site_at(&check_site(&step.facts, site_code)?);
    let site = rows::load(&*step.overlay, &key)?;
    Ok(site.map(|site| (key, site)))
}

/// The answer with the latest revocation of a device.
fn latest(site: &SiteRecord, device_id: DeviceId, repeated: bool) -> Outcome {
    let revoked = site.revoked(device_id).last();
    let revocation = revoked.and_then(|device| device.revoked.clone());
    Outcome::Revocation(match revocation {
        Some(revocation) => RevocationOutcome::Done {
            revocation,
            repeated,
        },
        None => RevocationOutcome::DeviceUnknown,
    })
}
