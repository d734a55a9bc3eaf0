//! Sites and their stock, for gateways that follow them. Writes nothing.

use quorate_proto::{
    encoding::DecodeError,
    ids::SiteKey,
    ring::RingRange,
    site::{Device, KeyId, SiteRecord, SiteState},
};

use crate::{error::CoreError, keys, ledger::rows, limits, state::StateReader};

/// A site with its stock; `None` if it was never imported, even if it has stock. `now_ms` is the shard's clock: keys
/// that were revoked long before are left out.
///
/// # Errors
/// The state cannot be read, or is damaged.
pub fn site_state(
    state: &dyn StateReader,
    site: &SiteKey,
    now_ms: i64,
) -> Result<Option<SiteState>, CoreError> {
    let Some(record): Option<SiteRecord> = rows::load(state, &keys::site_at(site))? else {
        return Ok(None);
    };
    let since_ms = now_ms.saturating_sub(limits::REVOCATION_PUBLISHED_MS);
    let is_recent = |device: &&Device| {
        let revoked = device.revoked.as_ref();
        revoked.is_some_and(|revocation| revocation.at_ms > since_ms)
    };
    let revoked = record.devices.iter().filter(is_recent);
    Ok(Some(SiteState {
        revoked_keys: revoked.map(|it| KeyId::of(&it.public_key)).collect(),
        profile: record.profile,
        suspended: record.suspended,
        notice: record.notice,
        updated_at_ms: record.updated_at_ms,
        products: rows::load_stocks(state, site)?,
        closed: record.closed,
    }))
}

/// Sites in this part of the ring, in order, after `after`, at most `max`. If there are fewer, these are the last.
///
/// # Errors
/// The state cannot be read, or is damaged.
pub fn site_keys(
    state: &dyn StateReader,
    range: RingRange,
    after: Option<SiteKey>,
    max: usize,
) -> Result<Vec<SiteKey>, CoreError> {
    let (mut first, end) = keys::sites_in(range);
    if let Some(after) = after {
        first = keys::site_at(&after);
        first.push(0);
    }
    rows::read(state, &(first, end), max, |key, _| {
        keys::site_of(key).ok_or_else(|| DecodeError::invalid("key", "does not name a site"))
    })
}
