//! All sites and their stock in memory, as reported by the leaders of their shards.
//!
//! Only the site feeds of the nodes change it; after a restart they fill it again. Data of a shard whose feed is
//! interrupted stays, and its age is reported. Requests hold a lock only while they read one site or one page of sites; for
//! everything else the public uses a [`SiteIndex`], which never changes.
//!
//! The maps are ordered. A hash table would move all sites at once when it grows, and could not be read in pages.

mod address;
mod areas;
mod feed;
mod gazetteer;
mod index;
mod legacy_row;
mod listing;
pub mod plane;
mod scale;
mod signs;
mod site;
mod spatial;
mod stock;
mod towns;

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures_util::{Stream, stream};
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

pub use areas::Area;
pub use gazetteer::Gazetteer;
pub use index::SiteIndex;
pub use legacy_row::StockReport;
pub(crate) use listing::{Changes, Listing};
pub use quorate_places::{region, romanize, spelling};
pub use scale::{Scale, Scales};
pub use site::{Shown, Site};
pub use spatial::Near;
pub use stock::{Level, Stock};
pub use towns::Town;

use crate::limits;
use feed::{Feeds, RangeEnd};
use site::Showing;

/// The state of a shard's site feed.
#[derive(Clone, Copy, Debug)]
pub struct FeedStatus {
    /// Whether all of the shard's sites are known.
    pub is_complete: bool,
    /// How many edits the index needs in order to have them all, once they are known.
    pub edits_needed: u64,
    /// When the last frame arrived, by the monotonic clock.
    pub received_at: Duration,
    /// The same instant in Unix milliseconds.
    pub received_unix_ms: i64,
    /// When all of the shard's sites were last known, by the monotonic clock; `None`: never.
    pub complete_at: Option<Duration>,
    /// Where the shard's range ends.
    pub range_end: RangeEnd,
    /// The time at its sender, Unix milliseconds: real time, or that of a trial's clock.
    pub sent_at_ms: i64,
    /// Age of the oldest sale that the shard had not yet delivered to its site, milliseconds.
    pub outbox_lag_ms: u64,
}

/// An in-memory copy of all sites and their stock.
pub struct Snapshot {
    env: Env,
    /// Whether the public API is served. If not, sites keep no details of their stock, no rows are rendered, and the listing stays empty.
    is_public: bool,
    shows_only_levels: bool,
    /// Locked while a frame is applied, and while a page of rows is rendered.
    applied: Mutex<Feeds>,
    sites: RwLock<BTreeMap<SiteCode, Arc<Site>>>,
    /// Apart from `sites`, because every call of a terminal reads it.
    suspended: RwLock<BTreeSet<SiteCode>>,
    /// Every key that a site was reported to have revoked, with the first such site. A revocation is final, and only operators add one.
    revoked_keys: RwLock<BTreeMap<KeyId, SiteCode>>,
    feeds: RwLock<BTreeMap<ShardId, FeedStatus>>,
    showing: RwLock<Arc<Showing>>,
    /// The sites in the order and with the indexes that the public API needs.
    pub listing: Listing,
}

/// The rows after this site were rendered for other programs. See [`Snapshot::render_more`].
#[derive(Clone, Copy, Debug)]
pub struct Unrendered(SiteCode);

/// Whom a gateway shows its sites.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// It has no public API.
    Terminals,
    /// The public sees the stock of its sites.
    Public,
    /// The same, but no more of it than its level.
    PublicLevels,
}

impl Snapshot {
    /// It has no sites yet.
    pub fn new(env: Env, audience: Audience) -> Snapshot {
        let shown = Shown {
            program: None,
            product: None,
            zone: TimeZone::UTC,
            scale: Scale::default(),
        };
        let showing = Showing {
            shown,
            scales: Scales::default(),
        };
        Snapshot {
            env,
            is_public: audience != Audience::Terminals,
            shows_only_levels: audience == Audience::PublicLevels,
            applied: Mutex::default(),
            sites: RwLock::default(),
            suspended: RwLock::default(),
            revoked_keys: RwLock::default(),
            feeds: RwLock::default(),
            showing: RwLock::new(Arc::new(showing)),
            listing: Listing::default(),
        }
    }

    /// Whether the public reads it.
    pub const fn is_public(&self) -> bool {
        self.is_public
    }

    /// Whether the site is suspended, according to the last report. False if there is none.
    pub fn is_suspended(&self, site: &SiteCode) -> bool {
        self.suspended.read().contains(site)
    }

    /// Whether every known site is suspended.
    pub fn are_all_suspended(&self) -> bool {
        let sites = self.sites.read().len();
        self.suspended.read().len() >= sites
    }

    /// A site that has revoked this key, if one was reported.
    pub fn revoked_at(&self, key: KeyId) -> Option<SiteCode> {
        self.revoked_keys.read().get(&key).copied()
    }

    /// The site with this code, even if it is closed.
    pub fn site(&self, code: &SiteCode) -> Option<Arc<Site>> {
        self.sites.read().get(code).cloned()
    }

    /// The time of the ledger, which in a trial is not real time, Unix milliseconds. Real time until a node has sent its own.
    pub fn now_ms(&self) -> i64 {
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
    pub fn complete_at(&self, shard: ShardId, site: SiteKey) -> Option<Duration> {
        let feed = *self.feeds.read().get(&shard)?;
        feed.complete_at.filter(|_| feed.range_end.keeps(site))
    }

    /// Applies a frame of a site feed.
    pub fn apply(&self, frame: &SiteFrame) {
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
        let before = self.feeds.read().get(&shard).copied();
        let complete_at = if applied.is_current(shard) {
            Some(received_at)
        } else {
            before.and_then(|feed| feed.complete_at)
        };
        let completed = before.filter(|feed| feed.is_complete);
        let status = FeedStatus {
            is_complete: applied.is_complete(shard),
            edits_needed: completed.map_or(self.listing.edits_made(), |feed| feed.edits_needed),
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
        self.set_suspended(code, state.suspended);
        let known = self.site(&code);
        let known = known.filter(|site| site.profile == state.profile);
        let was_closed = known.as_ref().map(|site| site.state().closed);
        let site = known.unwrap_or_else(|| Arc::new(Site::new(state.profile.clone())));
        let has_changed = site.update(&state, showing);
        if was_closed.is_none() {
            self.sites.write().insert(code, site.clone());
        }
        if !self.is_public {
            return;
        }
        // Until the next index, the site is listed with its earlier profile. Its stock must not stand still meanwhile.
        let shows_change = self.index().find(&code).is_some_and(|listed| {
            if Arc::ptr_eq(listed, &site) {
                has_changed
            } else {
                listed.update(&state, showing)
            }
        });
        if was_closed != Some(state.closed) {
            // A closed site stays known, so that its terminals cannot sell, but is not listed.
            let open = (!state.closed).then_some(site);
            self.listing.add_edit(code, open);
        } else if shows_change {
            self.listing.add_changes([code]);
        }
    }

    fn remove(&self, code: &SiteCode) {
        self.sites.write().remove(code);
        self.set_suspended(*code, false);
        if self.is_public {
            self.listing.add_edit(*code, None);
        }
    }

    fn set_suspended(&self, code: SiteCode, is_suspended: bool) {
        if is_suspended {
            self.suspended.write().insert(code);
        } else if self.is_suspended(&code) {
            self.suspended.write().remove(&code);
        }
    }

    /// Sets how stock is shown. If that differs from before, all rows must be rendered again, and this renders the first page of them.
    pub fn show(&self, shown: Shown, mut scales: Scales) -> Option<Unrendered> {
        if self.shows_only_levels {
            scales.drop_batches();
        }
        let known = self.showing.read().clone();
        let has_same_rows = known.shown.product == shown.product
            && known.shown.zone == shown.zone
            && known.scales == scales;
        *self.showing.write() = Arc::new(Showing { shown, scales });
        if has_same_rows {
            return None;
        }
        self.render_page(None)
    }

    /// Renders the next page of rows. Sites with other stock than before count as changed.
    pub fn render_more(&self, Unrendered(after): Unrendered) -> Option<Unrendered> {
        self.render_page(Some(after))
    }

    fn render_page(&self, after: Option<SiteCode>) -> Option<Unrendered> {
        // Waits for a frame that is still being applied with the earlier `Showing`.
        let _applied = self.applied.lock();
        let (showing, page) = (self.showing.read().clone(), self.page(after));
        for site in &page {
            if site.show(&showing) && !site.state().closed {
                self.listing.add_changes([site.profile.code]);
            }
        }
        page.last().map(|last| Unrendered(last.profile.code))
    }

    /// The program and the product that the public sees by default.
    pub fn shown(&self) -> Shown {
        self.showing.read().shown.clone()
    }

    /// All sites, also the closed ones, in the order of their codes. Other tasks run between two pages.
    pub fn pages(self: Arc<Self>) -> impl Stream<Item = Vec<Arc<Site>>> + Send {
        stream::unfold((self, None), |(snapshot, after)| async move {
            tokio::task::yield_now().await;
            let page = snapshot.page(after);
            let last = page.last()?.profile.code;
            Some((page, (snapshot, Some(last))))
        })
    }

    fn page(&self, after: Option<SiteCode>) -> Vec<Arc<Site>> {
        let first = after.map_or(Bound::Unbounded, Bound::Excluded);
        let sites = self.sites.read();
        let page = sites.range((first, Bound::Unbounded));
        let page = page.take(limits::SITES_AT_ONCE_MAX);
        page.map(|(_, site)| site.clone()).collect()
    }

    /// The newest index of the open sites.
    pub fn index(&self) -> Arc<SiteIndex> {
        self.listing.index()
    }

    /// The state of every feed that has sent a frame.
    pub fn feeds(&self) -> BTreeMap<ShardId, FeedStatus> {
        self.feeds.read().clone()
    }

    /// Whether all sites of this feed are known, and the public can find them.
    pub fn is_listed(&self, feed: &FeedStatus) -> bool {
        feed.is_complete && self.listing.has_edits(feed.edits_needed)
    }
}

/// Decodes the sites of a frame. Invalid ones are logged and left out.
pub fn read_sites(sites: &[Bytes]) -> Vec<SiteState> {
    let site = |bytes: &Bytes| {
        let site = encoding::decode_lenient("site", bytes);
        site.inspect_err(|error| tracing::error!(%error, "a node sent an invalid site"))
            .ok()
    };
    sites.iter().filter_map(site).collect()
}
