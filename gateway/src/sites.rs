//! All sites and their stock in memory, as reported by the leaders of their shards.
//!
//! Only the site feeds of the nodes change it; after a restart they fill it again. Data of a shard whose feed is
//! interrupted stays, and its age is reported. Requests hold a lock only while they read one site; for everything else
//! they use a [`SiteIndex`], which never changes.

mod address;
mod areas;
mod feed;
mod gazetteer;
mod index;
mod legacy_row;
pub(crate) mod plane;
mod scale;
mod signs;
mod site;
mod spatial;
mod stock;
mod towns;

use std::{
    borrow::Cow,
    collections::{BTreeMap, HashMap},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use jiff::tz::TimeZone;
use parking_lot::{Mutex, RwLock};
use quorate_link::Env;
use quorate_proto::{
    encoding,
    ids::{ShardId, SiteCode, SiteKey},
    internal::SiteFrame,
    site::{KeyId, SiteState},
    text,
};
use tokio::sync::Notify;

pub(crate) use areas::Area;
pub(crate) use gazetteer::Gazetteer;
pub(crate) use index::SiteIndex;
pub(crate) use legacy_row::StockReport;
pub(crate) use quorate_places::{region, romanize, spelling};
pub(crate) use scale::{Scale, Scales};
pub(crate) use site::{Shown, Site};
pub(crate) use spatial::Near;
pub(crate) use stock::{Level, Stock};
pub(crate) use towns::Town;

use crate::config::PublicConfig;
use feed::{Feeds, RangeEnd};
use site::Showing;

/// The state of a shard's site feed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FeedStatus {
    /// Whether all of the shard's sites are known.
    pub(crate) is_complete: bool,
    /// When the last frame arrived, by the monotonic clock.
    pub(crate) received_at: Duration,
    /// The same instant in Unix milliseconds.
    pub(crate) received_unix_ms: i64,
    /// When all of the shard's sites were last known, by the monotonic clock; `None`: never.
    pub(crate) complete_at: Option<Duration>,
    /// Where the shard's range ends.
    pub(crate) range_end: RangeEnd,
    /// The time at its sender, Unix milliseconds: real time, or that of a trial's clock.
    pub(crate) sent_at_ms: i64,
    /// Age of the oldest sale that the shard had not yet delivered to its site, milliseconds.
    pub(crate) outbox_lag_ms: u64,
}

/// Each site once; `None`: it was removed or closed.
pub(crate) type Changes = BTreeMap<SiteCode, Option<Arc<Site>>>;

/// An in-memory copy of all sites and their stock.
pub(crate) struct Snapshot {
    env: Env,
    /// Whether the public API is served. If not, no rows are rendered, no index is built and no changes are collected.
    is_public: bool,
    /// Locked while a frame is applied.
    applied: Mutex<Feeds>,
    sites: RwLock<HashMap<SiteCode, Arc<Site>>>,
    /// Every key that a site was reported to have revoked, with the first such site. A revocation is final, and only operators add one.
    revoked_keys: RwLock<HashMap<KeyId, SiteCode>>,
    feeds: RwLock<BTreeMap<ShardId, FeedStatus>>,
    showing: RwLock<Arc<Showing>>,
    index: RwLock<Arc<SiteIndex>>,
    /// Whether a site was added, removed, closed or got another profile since the index was built.
    is_outdated: AtomicBool,
    /// Those that were not published yet.
    changes: Mutex<Changes>,
    has_changed: Notify,
}

impl Snapshot {
    pub(crate) fn new(env: Env, public: Option<&PublicConfig>) -> Snapshot {
        let shown = Shown {
            program: None,
            product: None,
            zone: TimeZone::UTC,
            scale: Scale::default(),
        };
        let showing = Showing {
            shown,
            scales: Scales::default(),
            levels_only: public.is_some_and(|public| public.levels_only),
        };
        Snapshot {
            env,
            is_public: public.is_some(),
            applied: Mutex::default(),
            sites: RwLock::default(),
            revoked_keys: RwLock::default(),
            feeds: RwLock::default(),
            showing: RwLock::new(Arc::new(showing)),
            index: RwLock::new(Arc::new(SiteIndex::empty())),
            is_outdated: AtomicBool::new(false),
            changes: Mutex::default(),
            has_changed: Notify::new(),
        }
    }

    /// Whether the site is suspended, according to the last report. False if there is none.
    pub(crate) fn is_suspended(&self, site: &SiteCode) -> bool {
        let site = self.sites.read().get(site).cloned();
        site.is_some_and(|site| site.state().suspended)
    }

    /// A site that has revoked this key, if one was reported.
    pub(crate) fn revoked_at(&self, key: KeyId) -> Option<SiteCode> {
        self.revoked_keys.read().get(&key).copied()
    }

    /// The site with this code, even if it is closed.
    pub(crate) fn site(&self, code: &SiteCode) -> Option<Arc<Site>> {
        self.sites.read().get(code).cloned()
    }

    /// The time of the ledger, which in a trial is not real time, Unix milliseconds. Real time until a node has sent its own.
    pub(crate) fn now_ms(&self) -> i64 {
        let feeds = self.feeds.read();
        let newest = feeds.values().max_by_key(|feed| feed.received_at);
        newest.map_or_else(
            || self.env.unix_ms(),
            |feed| {
                let since = self.env.monotonic().saturating_sub(feed.received_at);
                let since_ms = i64::try_from(since.as_millis()).unwrap_or(i64::MAX);
                feed.sent_at_ms.saturating_add(since_ms)
            },
        )
    }

    /// When all sites of the shard were last known, by the monotonic clock; `None`: never, or the shard no longer has this site.
    pub(crate) fn complete_at(&self, shard: ShardId, site: SiteKey) -> Option<Duration> {
        let feed = *self.feeds.read().get(&shard)?;
        feed.complete_at.filter(|_| feed.range_end.keeps(site))
    }

    /// Applies a frame of a site feed.
    pub(crate) fn apply(&self, frame: &SiteFrame) {
        let shard = ShardId(frame.shard);
        let sites = read_sites(&frame.sites);
        let mut applied = self.applied.lock();
        if !applied.accept(frame) {
            let (shard, term) = (frame.shard, frame.term);
            tracing::debug!(shard, term, "ignored an outdated frame of the site feed");
            return;
        }
        let showing = self.is_public.then(|| self.showing.read().clone());
        for state in sites {
            if applied.add(shard, state.profile.code) {
                self.put(state, showing.as_deref());
            }
        }
        if frame.snapshot_end {
            for code in applied.finish_snapshot(shard) {
                self.remove(&code);
            }
        }
        let received_at = self.env.monotonic();
        let complete_at = match applied.is_current(shard) {
            true => Some(received_at),
            false => self
                .feeds
                .read()
                .get(&shard)
                .and_then(|feed| feed.complete_at),
        };
        let status = FeedStatus {
            is_complete: applied.is_complete(shard),
            received_at,
            complete_at,
            range_end: RangeEnd(frame.range_end),
            received_unix_ms: self.env.unix_ms(),
            sent_at_ms: frame.sent_at_ms,
            outbox_lag_ms: frame.outbox_lag_ms,
        };
        self.feeds.write().insert(shard, status);
    }

    fn put(&self, mut state: SiteState, showing: Option<&Showing>) {
        // Earlier releases stored texts as they came.
        for text in [&mut state.profile.name, &mut state.profile.address] {
            if let Cow::Owned(composed) = text::composed(text) {
                *text = composed;
            }
        }
        let code = state.profile.code;
        for key in &state.revoked_keys {
            self.revoked_keys.write().entry(*key).or_insert(code);
        }
        let closed = state.closed;
        let known = self.sites.read().get(&code).cloned();
        if let Some(site) = known.filter(|site| site.profile == state.profile) {
            let was_closed = site.state().closed;
            if site.update(state, showing) {
                if closed != was_closed {
                    self.is_outdated.store(true, Ordering::Release);
                }
                self.add_change(code, Some(site).filter(|_| !closed));
            }
            return;
        }
        let site = Arc::new(Site::new(state, showing));
        self.sites.write().insert(code, site.clone());
        self.is_outdated.store(true, Ordering::Release);
        self.add_change(code, Some(site).filter(|_| !closed));
    }

    fn remove(&self, code: &SiteCode) {
        self.sites.write().remove(code);
        self.is_outdated.store(true, Ordering::Release);
        self.add_change(*code, None);
    }

    fn add_change(&self, code: SiteCode, site: Option<Arc<Site>>) {
        if self.is_public {
            self.changes.lock().insert(code, site);
            self.has_changed.notify_one();
        }
    }

    /// Sets how stock is shown. If that differs from before, all rows are rendered again, and those with other stock count as
    /// changed.
    pub(crate) fn show(&self, shown: Shown, scales: Scales) {
        // No frame may be applied in the meantime.
        let _applied = self.applied.lock();
        let known = self.showing.read().clone();
        let has_same_rows = known.shown.product == shown.product
            && known.shown.zone == shown.zone
            && known.scales == scales;
        let showing = Arc::new(Showing {
            shown,
            scales,
            levels_only: known.levels_only,
        });
        *self.showing.write() = showing.clone();
        if has_same_rows {
            return;
        }
        for (code, site) in self.sites.read().iter() {
            if site.show(&showing) && !site.state().closed {
                self.add_change(*code, Some(site.clone()));
            }
        }
    }

    pub(crate) fn shown(&self) -> Shown {
        self.showing.read().shown.clone()
    }

    /// All sites, also the closed ones, in no order.
    pub(crate) fn sites(&self) -> Vec<Arc<Site>> {
        self.sites.read().values().cloned().collect()
    }

    /// The newest index of all sites.
    pub(crate) fn index(&self) -> Arc<SiteIndex> {
        self.index.read().clone()
    }

    /// Waits for a change after the last call.
    pub(crate) async fn changed(&self) {
        self.has_changed.notified().await;
    }

    /// The changes since the last call.
    pub(crate) fn take_changes(&self) -> Changes {
        std::mem::take(&mut *self.changes.lock())
    }

    /// Whether the index lacks a change.
    pub(crate) fn is_outdated(&self) -> bool {
        self.is_outdated.load(Ordering::Acquire)
    }

    pub(crate) fn rebuild_index(&self) {
        self.is_outdated.store(false, Ordering::Release);
        // A closed site stays known, so that its terminals cannot sell, but is not shown.
        let sites = self.sites.read();
        let open = sites.values().filter(|site| !site.state().closed);
        let open = open.cloned().collect();
        drop(sites);
        let next = Arc::new(self.index().next(open));
        *self.index.write() = next;
    }

    /// The state of every feed that has sent a frame.
    pub(crate) fn feeds(&self) -> BTreeMap<ShardId, FeedStatus> {
        self.feeds.read().clone()
    }
}

/// Decodes the sites of a frame. Invalid ones are logged and left out.
pub(crate) fn read_sites(sites: &[Bytes]) -> Vec<SiteState> {
    let site = |bytes: &Bytes| {
        let site = encoding::decode_lenient("site", bytes);
        site.inspect_err(|error| tracing::error!(%error, "a node sent an invalid site"))
            .ok()
    };
    sites.iter().filter_map(site).collect()
}
