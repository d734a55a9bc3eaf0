//! One site as it is shown to the public.
//!
//! A profile never changes in place: a site with another profile is another [`Site`], so that indexes over profiles
//! stay correct. The rest of the state is behind a lock that is held only to read or replace it.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use jiff::tz::TimeZone;
use parking_lot::{RwLock, RwLockReadGuard};
use quorate_proto::{
    ids::{ProductId, ProgramId},
    site::{SiteProfile, SiteState},
    stock::StockRecord,
};

use super::{
    legacy_row,
    scale::{Scale, Scales},
    stock::{Level, Shelf, Stock},
};

/// How stock is shown.
#[derive(Clone, Debug)]
pub struct Shown {
    /// `None`: no program is known yet.
    pub program: Option<ProgramId>,
    /// `None` as for `program`.
    pub product: Option<ProductId>,
    /// The time zone of the product's program.
    pub zone: TimeZone,
    /// That of `product`.
    pub scale: Scale,
}

/// All that decides what the public sees of a site.
#[derive(Debug)]
pub(super) struct Showing {
    /// To a request that names no product.
    pub(super) shown: Shown,
    pub(super) scales: Scales,
}

impl Showing {
    fn stock(&self, records: &[(ProductId, StockRecord)]) -> Vec<(ProductId, Stock)> {
        Stock::of_each(records, &self.scales)
    }
}

/// A site's profile, and its current state.
#[derive(Debug)]
pub struct Site {
    /// Its name, address and type, as they were imported.
    pub profile: SiteProfile,
    state: RwLock<State>,
}

/// What can change without a new profile.
#[derive(Debug, Default)]
pub struct State {
    pub suspended: bool,
    /// Closed for good: it is not shown.
    pub closed: bool,
    /// Of the products that the site has reported.
    shelves: Box<[(ProductId, Shelf)]>,
    // The rest is empty if the public API is not served.
    pub notice: String,
    updated_at_ms: i64,
    /// As reported, in steps. Kept because a program can change after its stock has arrived.
    records: Vec<(ProductId, StockRecord)>,
    products: Vec<(ProductId, Stock)>,
    /// A hash of what the public sees of the site, for entity tags. A counter of changes would tell in which order sites sold.
    pub digest: u64,
    /// The row in the stock API of March 2020.
    pub legacy_row: Box<str>,
}

impl State {
    pub fn stock(&self, product: Option<ProductId>) -> Option<&Stock> {
        let mut products = self.products.iter();
        let found = products.find(|(id, _)| Some(*id) == product);
        found.map(|(_, stock)| stock)
    }

    /// How much of this stock can be bought; `None`: the site has reported nothing.
    pub fn level(&self, stock: Option<&Stock>) -> Option<Level> {
        if self.suspended {
            return Some(Level::Break);
        }
        stock.and_then(|stock| stock.level)
    }

    /// Whether nothing is left of any of the products that have a scale; `None`: the site has reported none of them.
    pub fn is_sold_out(&self, scale: impl Fn(ProductId) -> Option<Scale>) -> Option<bool> {
        let shelves = self.shelves.iter();
        let levels = shelves.filter_map(|(id, shelf)| Some(shelf.level(&scale(*id)?)));
        levels.map(|level| level == Level::Empty).min()
    }

    /// Every product that the site has or had.
    pub fn products(&self) -> &[(ProductId, Stock)] {
        &self.products
    }

    /// Last change of the site or this stock, Unix milliseconds.
    pub fn updated_at_ms(&self, stock: Option<&Stock>) -> i64 {
        stock.map_or(self.updated_at_ms, |stock| {
            stock.updated_at_ms.max(self.updated_at_ms)
        })
    }
}

impl Site {
    /// A site whose state must still be set by [`Site::update`].
    pub(super) fn new(profile: SiteProfile) -> Site {
        Site {
            profile,
            state: RwLock::default(),
        }
    }

    /// Locks its current state for reading.
    pub fn state(&self) -> RwLockReadGuard<'_, State> {
        self.state.read()
    }

    /// Takes all of `new` but its profile. Returns whether the public sees a difference. `showing` is `None` if the public API is not served.
    pub(super) fn update(&self, new: &SiteState, showing: Option<&Showing>) -> bool {
        let reported = new.products.iter().filter(|(_, it)| it.is_reported());
        let shelves = reported.map(|(id, it)| (*id, Shelf::of(it))).collect();
        let products = showing.map_or_else(Vec::new, |it| it.stock(&new.products));
        let mut state = self.state.write();
        // A new site has no row yet.
        let is_same = !state.legacy_row.is_empty()
            && state.suspended == new.suspended
            && state.closed == new.closed
            && state.notice == new.notice
            && state.updated_at_ms == new.updated_at_ms
            && state.products == products;
        state.suspended = new.suspended;
        state.closed = new.closed;
        state.shelves = shelves;
        let Some(showing) = showing else {
            return false;
        };
        // Not `clone_from`, which would reserve room for four.
        state.records = new.products.clone();
        if !is_same {
            state.notice.clone_from(&new.notice);
            state.updated_at_ms = new.updated_at_ms;
            state.products = products;
            self.render(&mut state, &showing.shown);
        }
        !is_same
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
