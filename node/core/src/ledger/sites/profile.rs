//! Site profiles, devices and suspension.

use quorate_proto::{
    command::PutDevice,
    ids::{SiteCode, SiteKey},
    outcome::{
        CommandError, CommandErrorKind, Outcome, PutDeviceOutcome, PutSitesOutcome, StockOutcome,
    },
    sale::Window,
    site::{Device, SiteProfile, SiteRecord},
};

use super::devices;
use crate::{
    keys,
    ledger::{
        errors::{Undecided, check_site},
        rows,
        step::Step,
    },
    limits,
};

/// Adds sites, or replaces their profiles and nothing else. Writes nothing if one of the sites is not this shard's.
pub(crate) fn put_sites(
    step: &mut Step<'_, '_>,
    profiles: &[SiteProfile],
) -> Result<Outcome, Undecided> {
    let sites = profiles.iter().map(|it| check_site(&step.facts, &it.code));
    let sites: Vec<SiteKey> = sites.collect::<Result<_, _>>()?;
    let mut counted = PutSitesOutcome::default();
    for (profile, site) in profiles.iter().zip(&sites) {
        let key = keys::site_at(site);
        let profile = profile.clone();
        let mut site = match rows::load::<SiteRecord>(&*step.overlay, &key)? {
            Some(site) if site.profile == profile => {
                counted.unchanged += 1;
                continue;
            }
            Some(site) => {
                counted.replaced += 1;
                SiteRecord { profile, ..site }
            }
            None => {
                counted.added += 1;
                SiteRecord::new(profile)
            }
        };
        site.updated_at_ms = step.now_ms;
        rows::store(step.overlay, key, &site);
    }
    Ok(Outcome::PutSites(counted))
}

/// Registers a device's key. A device keeps its key until it is revoked, and a revoked key is never registered again.
pub(crate) fn put_device(
    step: &mut Step<'_, '_>,
    command: &PutDevice,
) -> Result<Outcome, Undecided> {
    let key = keys::site_at(&check_site(&step.facts, &command.site_code)?);
    let Some(mut site) = rows::load::<SiteRecord>(&*step.overlay, &key)? else {
        return Ok(Outcome::PutDevice(PutDeviceOutcome::SiteUnknown));
    };
    let is_revoked =
        |device: &Device| device.revoked.is_some() && device.public_key == command.public_key;
    if site.devices.iter().any(is_revoked) {
        return Ok(Outcome::PutDevice(PutDeviceOutcome::KeyRevoked));
    }
    if step.facts.forgets_revoked_devices() {
        make_room(&mut site, step.now_ms);
    }
    let enrolled = site.device(command.device_id);
    let outcome = match enrolled.map(|device| device.public_key == command.public_key) {
        Some(true) => PutDeviceOutcome::AlreadyEnrolled,
        Some(false) if command.replace.is_none() => PutDeviceOutcome::KeyConflict,
        _ if site.devices.len() >= limits::SITE_DEVICES_MAX => {
            let why = format!(
                "the site already has {} devices, recently revoked ones included, the most it may have",
                limits::SITE_DEVICES_MAX
            );
            return Err(CommandError::new(CommandErrorKind::TooMany, why).into());
        }
        _ => {
            if let Some(order) = &command.replace {
                devices::revoke_key(step, &mut site, command.device_id, order)?;
            }
            site.devices.push(Device {
                device_id: command.device_id,
                public_key: command.public_key,
                enrolled_at_ms: step.now_ms,
                revoked: None,
                slips_until_ms: None,
            });
            rows::store(step.overlay, key, &site);
            PutDeviceOutcome::Enrolled
        }
    };
    Ok(Outcome::PutDevice(outcome))
}

/// If the record is full, drops the first device that was revoked so long ago that its slips are too old. Its key stays blocked
/// in the shard of the key.
fn make_room(site: &mut SiteRecord, now_ms: i64) {
    let is_forgotten = |device: &Device| {
        let revocation = device.revoked.as_ref();
        revocation.is_some_and(|it| it.at_ms <= now_ms.saturating_sub(limits::DELETION_MS))
    };
    if site.devices.len() >= limits::SITE_DEVICES_MAX
        && let Some(at) = site.devices.iter().position(is_forgotten)
    {
        site.devices.remove(at);
    }
}

/// Suspends a site, closes it for good, or lets it sell again.
pub(crate) fn suspend(
    step: &mut Step<'_, '_>,
    site_code: &SiteCode,
    suspended: bool,
    closed: bool,
) -> Result<Outcome, Undecided> {
    let key = keys::site_at(&check_site(&step.facts, site_code)?);
    let Some(mut site) = rows::load::<SiteRecord>(&*step.overlay, &key)? else {
        return Ok(Outcome::Stock(StockOutcome::SiteUnknown));
    };
    let repeated = (site.suspended, site.closed) == (suspended, closed);
    if !repeated {
        if step.facts.keeps_suspensions() && site.suspended != suspended {
            note_suspension(&mut site, step.now_ms);
        }
        site.suspended = suspended;
        site.closed = closed;
        site.updated_at_ms = step.now_ms;
        rows::store(step.overlay, key, &site);
    }
    Ok(Outcome::Stock(StockOutcome::Changed {
        stock: None,
        repeated,
    }))
}

/// Notes that a suspension begins or ends now.
fn note_suspension(site: &mut SiteRecord, now_ms: i64) {
    let suspensions = &mut site.suspensions;
    let (start_ms, end_ms) = if site.suspended {
        // One from before cluster version 6 has lasted at least since the last change of the record.
        (
            suspensions
                .pop()
                .map_or(site.updated_at_ms, |it| it.start_ms),
            now_ms,
        )
    } else {
        (now_ms, i64::MAX)
    };
    suspensions.push(Window { start_ms, end_ms });
    suspensions.drain(
        ..suspensions
            .len()
            .saturating_sub(limits::SUSPENSIONS_KEPT_MAX),
    );
}
