//! The encoded states of the sites that were just sent to a gateway, so that the other gateways need no read.
//!
//! Invariant: it is used and changed only while the replica's rows are locked, so it never has a site that a batch has changed.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_core::{Writes, keys};
use quorate_proto::ids::SiteKey;

use crate::limits;

/// The cache of one replica. Times are monotonic.
#[derive(Default)]
pub(crate) struct SiteCache(Mutex<Cached>);

#[derive(Default)]
struct Cached {
    /// `None`: the site does not exist.
    states: BTreeMap<SiteKey, Option<Bytes>>,
    emptied_at: Duration,
}

impl SiteCache {
    /// Call it inside [`ReplicaState::read`](super::replica_state::ReplicaState::read).
    pub(crate) fn get_or_read<E>(
        &self,
        site: SiteKey,
        read: impl FnOnce() -> Result<Option<Bytes>, E>,
    ) -> Result<Option<Bytes>, E> {
        if let Some(state) = self.0.lock().states.get(&site) {
            return Ok(state.clone());
        }
        let state = read()?;
        self.0.lock().states.insert(site, state.clone());
        Ok(state)
    }

    /// Empties it if it is old or large.
    pub(crate) fn expire(&self, now: Duration) {
        let mut cached = self.0.lock();
        if now >= cached.emptied_at + limits::SITE_CACHE_TIME
            || cached.states.len() >= limits::SITES_CACHED_MAX
        {
            cached.states.clear();
            cached.emptied_at = now;
        }
    }

    pub(super) fn forget_changed(&self, writes: &Writes) {
        let states = &mut self.0.lock().states;
        if !states.is_empty() {
            for site in changed_sites(writes) {
                states.remove(&site);
            }
        }
    }

    pub(super) fn forget_all(&self) {
        self.0.lock().states.clear();
    }
}

/// The sites of which a batch changes what gateways are shown. A site can occur several times.
pub(super) fn changed_sites(writes: &Writes) -> impl Iterator<Item = SiteKey> {
    let (first, end) = keys::shown();
    writes
        .range(first..end)
        .filter_map(|(key, _)| keys::site_of(key))
}

#[cfg(test)]
mod tests {
    use quorate_proto::ids::SiteCode;

    use super::*;

    #[test]
    fn a_site_is_read_once_until_it_changes_or_the_cache_expires() {
        let cache = SiteCache::default();
        let sites = ["a-1", "b-2"].map(|code| SiteKey::of(&SiteCode::parse(code).expect("a code")));
        let get = |stored: &'static str| {
            let read = || Ok::<_, ()>(Some(Bytes::from(stored)));
            sites.map(|site| {
                cache
                    .get_or_read(site, read)
                    .ok()
                    .flatten()
                    .expect("it exists")
            })
        };
        assert_eq!([get("first"), get("second")], [["first"; 2]; 2]);
        cache.forget_changed(&Writes::from_iter([(keys::site_at(&sites[0]), None)]));
        cache.expire(limits::SITE_CACHE_TIME / 2);
        assert_eq!(get("third"), ["third", "first"]);
        cache.expire(limits::SITE_CACHE_TIME);
        assert_eq!(get("fourth"), ["fourth"; 2]);
    }
}
