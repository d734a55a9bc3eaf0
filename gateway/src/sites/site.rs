//! One site as it is shown to the public.
//!
//! A profile never changes in place: a site with another profile is another [`Site`], so that indexes over profiles
//! stay correct. The rest of the state is behind a lock that is held only to read or replace it.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use jiff::tz::TimeZone;
use parking_lot::{RwLock, RwLockReadGuard};
use quorate_proto::{
    ids::{ProductId, ProgramId},
    site::{KeyId, SiteProfile, SiteState},
    stock::StockRecord,
};

use super::{
    legacy_row,
    scale::{Scale, Scales},
    stock::{Level, Stock},
};

/// How stock is shown.
#[derive(Clone, Debug)]
pub(crate) struct Shown {
    /// `None`: no program is known yet.
    pub(crate) program: Option<ProgramId>,
    /// `None` as for `program`.
    pub(crate) product: Option<ProductId>,
    /// The time zone of the product's program.
    pub(crate) zone: TimeZone,
    /// That of `product`.
    pub(crate) scale: Scale,
}

/// All that decides what the public sees of a site.
#[derive(Debug)]
pub(super) struct Showing {
    /// To a request that names no product.
    pub(super) shown: Shown,
    pub(super) scales: Scales,
    /// See [`crate::config::PublicConfig::levels_only`].
    pub(super) levels_only: bool,
}

impl Showing {
    fn stock(&self, records: &[(ProductId, StockRecord)]) -> Vec<(ProductId, Stock)> {
        Stock::of_each(records, &self.scales, self.levels_only)
    }
}

/// A site's profile, and its current state.
#[derive(Debug)]
pub(crate) struct Site {
    pub(crate) profile: SiteProfile,
    state: RwLock<State>,
}

/// What can change without a new profile.
#[derive(Debug)]
pub(crate) struct State {
    pub(crate) suspended: bool,
    /// Closed for good: it is not shown.
    pub(crate) closed: bool,
    /// Not shown to the public.
    pub(crate) revoked_keys: Vec<KeyId>,
    pub(crate) notice: String,
    updated_at_ms: i64,
    /// As reported, in steps. Kept because a program can change after its stock has arrived.
    records: Vec<(ProductId, StockRecord)>,
    /// Empty if the public API is not served.
    products: Vec<(ProductId, Stock)>,
    /// A hash of what the public sees of the site, for entity tags. A counter of changes would tell in which order sites sold.
    pub(crate) digest: u64,
    /// The row in the stock API of March 2020; empty if the public API is not served.
    pub(crate) legacy_row: Box<str>,
}

impl State {
    pub(crate) fn stock(&self, product: Option<ProductId>) -> Option<&Stock> {
        let mut products = self.products.iter();
        let found = products.find(|(id, _)| Some(*id) == product);
        found.map(|(_, stock)| stock)
    }

    /// How much of this stock can be bought; `None`: the site has reported nothing.
    pub(crate) fn level(&self, stock: Option<&Stock>) -> Option<Level> {
        if self.suspended {
            return Some(Level::Break);
        }
        stock.and_then(|stock| stock.level)
    }

    /// Whether nothing is left of any of the products that have a scale; `None`: the site has reported none of them.
    pub(crate) fn is_sold_out(&self, scale: impl Fn(ProductId) -> Option<Scale>) -> Option<bool> {
        let reported = self.records.iter().filter(|(_, it)| it.is_reported());
        let levels = reported.filter_map(|(id, record)| Some(Level::of(record, &scale(*id)?)));
        levels.map(|level| level == Level::Empty).min()
    }

    /// Every product that the site has or had.
    pub(crate) fn products(&self) -> &[(ProductId, Stock)] {
        &self.products
    }

    /// Last change of the site or this stock, Unix milliseconds.
    pub(crate) fn updated_at_ms(&self, stock: Option<&Stock>) -> i64 {
        stock.map_or(self.updated_at_ms, |stock| {
            stock.updated_at_ms.max(self.updated_at_ms)
        })
    }
}

impl Site {
    /// `showing` is `None` if the public API is not served.
    pub(super) fn new(state: SiteState, showing: Option<&Showing>) -> Site {
        let site = Site {
            profile: state.profile,
            state: RwLock::new(State {
                suspended: state.suspended,
                closed: state.closed,
                revoked_keys: state.revoked_keys,
                notice: state.notice,
                updated_at_ms: state.updated_at_ms,
                records: state.products,
                products: Vec::new(),
                digest: 0,
                legacy_row: Box::default(),
            }),
        };
        if let Some(showing) = showing {
            site.show(showing);
        }
        site
    }

    pub(crate) fn state(&self) -> RwLockReadGuard<'_, State> {
        self.state.read()
    }

    /// Replaces the state by another with the same profile. Returns whether the public sees a difference.
    pub(super) fn update(&self, new: SiteState, showing: Option<&Showing>) -> bool {
        let products = showing.map_or_else(Vec::new, |it| it.stock(&new.products));
        let mut state = self.state.write();
        state.revoked_keys = new.revoked_keys;
        state.records = new.products;
        let is_same = state.suspended == new.suspended
            && state.closed == new.closed
            && state.notice == new.notice
            && state.updated_at_ms == new.updated_at_ms
            && state.products == products;
        if is_same {
            return false;
        }
        state.suspended = new.suspended;
        state.closed = new.closed;
        state.notice = new.notice;
        state.updated_at_ms = new.updated_at_ms;
        state.products = products;
        if let Some(showing) = showing {
            self.render(&mut state, &showing.shown);
        }
        true
    }

    /// Reads the stock and renders the row again. Returns whether the public sees other stock than before.
    pub(super) fn show(&self, showing: &Showing) -> bool {
        let mut state = self.state.write();
        let products = showing.stock(&state.records);
        let has_changed = products != state.products;
        state.products = products;
        self.render(&mut state, &showing.shown);
        has_changed
    }

    fn render(&self, state: &mut State, shown: &Shown) {
        state.legacy_row = legacy_row::render(&self.profile, state, shown).into();
        let mut hasher = DefaultHasher::new();
        // The row has the rest of the profile.
        (&state.legacy_row, self.profile.region, &state.products).hash(&mut hasher);
        (state.suspended, &state.notice, state.updated_at_ms).hash(&mut hasher);

        state.digest = hasher.finish();
    }
}
