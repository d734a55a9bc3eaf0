//! Counts the terminals that are logged in, where a site may have only so many at the same time.
//!
//! A terminal counts until its session ends. Terminals that are in use renew their sessions before, so the place of one
//! that was replaced becomes free by itself.

use quorate_proto::{
    command::CountSession,
    ids::{DeviceId, SiteCode},
    outcome::{Outcome, SessionOutcome},
};

use crate::{
    keys,
    ledger::{
        errors::{Undecided, check_site},
        holder::record::{CountedSession, SiteSessions},
        rows,
        step::Step,
    },
};

/// Counts a terminal, or renews its session. Terminals that logged in first keep their places if there are fewer now.
pub(crate) fn count(step: &mut Step<'_, '_>, command: &CountSession) -> Result<Outcome, Undecided> {
    let (key, mut sessions) = counted(step, &command.site_code)?;
    let places = usize::try_from(command.terminals_max.get()).unwrap_or(usize::MAX);
    let own = sessions
        .iter()
        .position(|session| session.device_id == command.device_id);
    if own.unwrap_or(sessions.len()) >= places {
        let in_use = sessions.iter().take(places);
        let first = in_use.min_by_key(|session| session.ends_at_ms);
        let CountedSession {
            device_id,
            ends_at_ms,
        } = *first.expect("there is one place or more, and none is free");
        return Ok(Outcome::Session(SessionOutcome::Full {
            device_id,
            ends_in_ms: u32::try_from(ends_at_ms - step.now_ms).unwrap_or(u32::MAX),
        }));
    }
    let session = CountedSession {
        device_id: command.device_id,
        ends_at_ms: step.now_ms + i64::from(command.lifetime_ms),
    };
    match own {
        Some(at) => sessions[at] = session,
        None => sessions.push(session),
    }
    rows::store(step.overlay, key, &SiteSessions { sessions });
    Ok(Outcome::Session(SessionOutcome::Counted))
}

/// Frees all places of a site.
pub(crate) fn forget(step: &mut Step<'_, '_>, site_code: &SiteCode) -> Result<Outcome, Undecided> {
    let (key, sessions) = counted(step, site_code)?;
    step.overlay.delete(key);
    let forgotten = u32::try_from(sessions.len()).unwrap_or(u32::MAX);
    Ok(Outcome::Session(SessionOutcome::Forgotten(forgotten)))
}

/// Frees the place of one device, if it has one.
pub(super) fn forget_device(
    step: &mut Step<'_, '_>,
    site_code: &SiteCode,
    device_id: DeviceId,
) -> Result<(), Undecided> {
    let (key, mut sessions) = counted(step, site_code)?;
    let before = sessions.len();
    sessions.retain(|session| session.device_id != device_id);
    if sessions.len() < before {
        rows::store(step.overlay, key, &SiteSessions { sessions });
    }
    Ok(())
}

/// The key of a site's sessions, and those that have not ended.
fn counted(
    step: &Step<'_, '_>,
    site_code: &SiteCode,
) -> Result<(Vec<u8>, Vec<CountedSession>), Undecided> {
    let key = keys::sessions(&check_site(&step.facts, site_code)?);
    let stored: Option<SiteSessions> = rows::load(&*step.overlay, &key)?;
    let mut sessions = stored.unwrap_or_default().sessions;
    sessions.retain(|session| session.ends_at_ms > step.now_ms);
    Ok((key, sessions))
}
