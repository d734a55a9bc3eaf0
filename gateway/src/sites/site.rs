//! One site as it is shown to the public.
//!
//! A profile never changes in place: a site with another profile is another [`Site`], so that indexes over profiles
//! stay correct. The rest of the state is behind a lock that is held only to read or replace it.

use std::{
    hash::{DefaultHasher, Hash as _, Hasher as _},
    sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard},
};

use jiff::tz::TimeZone;
use quorate_proto::{
    ids::{ProductId, ProgramId},
    site::{KeyId, SiteProfile, SiteState},
    stock::StockRecord,
};
use serde::Serialize;

use super::{
    legacy_row,
    scale::{Scale, Scales},
};
use crate::limits;

/// How much is left. A product may have other bounds than these, which are those of March 2020; see `/v1/programs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Level {
    /// 100 and more.
    Plenty,
    /// 30 to 99.
    Some,
    /// 2 to 29.
    Few,
    /// 0 or 1.
    Empty,
    /// The site has stopped selling, or is suspended.
    Break,
}

impl Level {
    /// Whether a visitor can buy.
    pub(crate) fn is_in_stock(self) -> bool {
        matches!(self, Level::Plenty | Level::Some | Level::Few)
    }

    fn of(stock: &StockRecord, scale: &Scale) -> Level {
        if stock.sales_stopped {
            return Level::Break;
        }
        let (units, levels) = (scale.whole(stock.available()), scale.levels);
        let bounds = [
            (levels.plenty, Level::Plenty),
            (levels.some, Level::Some),
            (levels.few, Level::Few),
        ];
        let mut reached = bounds
            .into_iter()
            .filter(|(least, _)| units >= u64::from(*least));
        reached.next().map_or(Level::Empty, |(_, level)| level)
    }
}

/// What the public may know of a [`StockRecord`]. The record itself does not leave this module, so no answer can show more than this.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct Stock {
    /// `None`: the site has reported nothing.
    level: Option<Level>,
    /// Whole units on hand that are not held, rounded down; `None`: the site has reported nothing, or only levels are public.
    pub(crate) available: Option<u64>,
    /// Whole units reserved by number tickets, rounded down; `None` as for `available`.
    pub(crate) held: Option<u32>,
    /// `available` exactly; `None` as for that, or if the product's program is not extended.
    pub(crate) decimal_available: Option<String>,
    /// `held` exactly; `None` as for `decimal_available`.
    pub(crate) decimal_held: Option<String>,
    /// `None`: pieces.
    pub(crate) unit: Option<Arc<str>>,
    pub(crate) sales_stopped: bool,
    /// Rounded down, because the change may be a sale; never before `last_received_ms`.
    pub(crate) updated_at_ms: i64,
    pub(crate) last_received_ms: Option<i64>,
    /// Rounded down.
    pub(crate) last_sold_ms: Option<i64>,
}

impl Stock {
    /// See [`StockRecord::is_reported`].
    pub(crate) fn is_reported(&self) -> bool {
        self.level.is_some()
    }

    fn of_each(records: &[(ProductId, StockRecord)], showing: &Showing) -> Vec<(ProductId, Stock)> {
        let stock = |(id, record): &(ProductId, StockRecord)| {
            let scale = showing.scales.get(*id)?;
            Some((*id, Stock::of(record, scale, showing.levels_only)))
        };
        records.iter().filter_map(stock).collect()
    }

    fn of(record: &StockRecord, scale: &Scale, levels_only: bool) -> Stock {
        let reported = record.is_reported().then_some(record);
        let counted = reported.filter(|_| !levels_only);
        let exact = counted.filter(|_| scale.is_extended);
        let step_ms = if levels_only {
            limits::PUBLIC_LEVELS_TIME_STEP_MS
        } else {
            limits::PUBLIC_TIME_STEP_MS
        };
        let rounded = |at_ms: i64| at_ms.saturating_sub(at_ms.rem_euclid(step_ms));
        Stock {
            level: reported.map(|record| Level::of(record, scale)),
            available: counted.map(|record| scale.whole(record.available())),
            held: counted.map(|record| scale.decimals.whole_down(record.held)),
            decimal_available: exact.map(|record| scale.decimals.text(record.available())),
            decimal_held: exact.map(|record| scale.decimals.text(record.held)),
            unit: scale.unit.clone(),
            sales_stopped: record.sales_stopped,
            updated_at_ms: rounded(record.updated_at_ms)
                .max(record.last_received_ms.unwrap_or(i64::MIN)),
            last_received_ms: record.last_received_ms,
            last_sold_ms: record.last_sold_ms.filter(|_| !levels_only).map(rounded),
        }
    }
}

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

/// See the module's documentation.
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
        // No code panics while it holds the lock.
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the state by another with the same profile. Returns whether the public sees a difference.
    pub(super) fn update(&self, new: SiteState, showing: Option<&Showing>) -> bool {
        let products = showing.map_or_else(Vec::new, |it| Stock::of_each(&new.products, it));
        let mut state = self.write();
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
        let mut state = self.write();
        let products = Stock::of_each(&state.records, showing);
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

    fn write(&self) -> RwLockWriteGuard<'_, State> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stock(received: u64, held: u32) -> StockRecord {
        StockRecord {
            received,
            held,
            ..StockRecord::default()
        }
    }

    #[test]
    fn levels_do_not_count_held_units() {
        for (received, held, level) in [
            (0, 0, Level::Empty),
            (1, 0, Level::Empty),
            (2, 0, Level::Few),
            (29, 0, Level::Few),
            (30, 0, Level::Some),
            (99, 0, Level::Some),
            (100, 0, Level::Plenty),
            (129, 30, Level::Some),
            (100, 100, Level::Empty),
            (100, 200, Level::Empty),
        ] {
            assert_eq!(
                Level::of(&stock(received, held), &Scale::default()),
                level,
                "{received} - {held}"
            );
        }
        let stopped = StockRecord {
            sales_stopped: true,
            ..stock(500, 0)
        };
        assert_eq!(Level::of(&stopped, &Scale::default()), Level::Break);
    }
}
