//! The oracle: everything that has happened, in lists that only grow.
//!
//! It has no shards, no peppers and no erasure, and uses no code of the ledger. Where the product says that it may have lost
//! something, such as sales that a longer window reaches only after they were erased, the model is in doubt, and accepts the
//! ledger's answer.

mod flags;
mod grant;
mod holder;
mod purchases;
mod row;
mod scheme;
mod verdict;
mod zone;

use std::collections::BTreeMap;

pub(crate) use grant::Grant;
pub(crate) use holder::{Denied, Flag, Holder, Line, Listing, RowChange, Sale, Slip};
pub(crate) use row::{Entitlement, Given, Permit};
pub(crate) use scheme::{Class, Kind, Limit, OTHER, OwnSite, Per, Product, Rule, Scheme};
pub(crate) use verdict::{ANY_SITE, Denial, Request, Verdict};
pub(crate) use zone::{DAY_MS, HOUR_MS, Zone, date_of};

/// For how long a request id is remembered, and a slip is in time.
pub(crate) const RETENTION_MS: i64 = 35 * DAY_MS;

/// A holder's last sales that answers list, and whose flags follow later changes.
pub(crate) const LAST_SALES: usize = 128;

/// Numbers a request. Every request has its own.
pub(crate) type RequestNumber = u64;

/// A site, and thousandths of a unit by product.
type Taken = (usize, Vec<(&'static str, i64)>);

/// The country.
#[derive(Clone, Debug)]
pub(crate) struct Model {
    pub(crate) zone: Zone,
    pub(crate) programs: Vec<Program>,
    /// What each sale has taken from its site, whatever a repair has lost.
    pub(crate) handed_over: BTreeMap<RequestNumber, Taken>,
    /// Thousandths of that, by site and product, which neither the site nor a record has counted.
    pub(crate) uncounted: BTreeMap<(usize, &'static str), i64>,
}

/// One ration program through all its versions.
#[derive(Clone, Debug)]
pub(crate) struct Program {
    /// Each with the instant from which the cluster had it.
    pub(crate) versions: Vec<(i64, Scheme)>,
    pub(crate) is_removed: bool,
    pub(crate) holders: Vec<Holder>,
    /// The program has not promised to keep what was recorded before this instant.
    pub(crate) erasable_before_ms: i64,
    /// Nor to count what was sold before this one.
    pub(crate) uncounted_before_ms: i64,
    /// Times at which the cluster may not know which version held.
    pub(crate) unknown_spans: Vec<std::ops::Range<i64>>,
}

impl Program {
    pub(crate) fn new(scheme: Scheme, holders: usize, now_ms: i64) -> Self {
        Self {
            versions: vec![(now_ms, scheme)],
            is_removed: false,
            holders: vec![Holder::default(); holders],
            erasable_before_ms: 0,
            uncounted_before_ms: 0,
            unknown_spans: Vec::new(),
        }
    }

    /// Today's version.
    pub(crate) fn scheme(&self) -> &Scheme {
        self.scheme_at(i64::MAX)
    }

    /// The version that the cluster had at an instant; the first one before that.
    pub(crate) fn scheme_at(&self, at_ms: i64) -> &Scheme {
        let held = self.versions.iter().rfind(|(from_ms, _)| *from_ms <= at_ms);
        &held.unwrap_or(&self.versions[0]).1
    }

    /// Whether the cluster must still know the version and the register of an instant.
    pub(crate) fn knows(&self, at_ms: i64) -> bool {
        at_ms > self.erasable_before_ms && !self.unknown_spans.iter().any(|it| it.contains(&at_ms))
    }

    /// Notes what has grown too old under today's version. A later version with longer periods does not bring it back.
    pub(crate) fn grow_older(&mut self, now_ms: i64, is_early: bool) {
        let scheme = self.scheme();
        let (kept_ms, window_ms) = (
            scheme.erase_after_ms(),
            scheme.longest_window_ms() + RETENTION_MS,
        );
        self.erasable_before_ms = self.erasable_before_ms.max(now_ms - kept_ms);
        // An earlier cluster version keeps the sums of erased sales only for the windows that the program has.
        let stored_from_ms = if is_early {
            self.erasable_before_ms
        } else {
            now_ms - kept_ms.min(400 * DAY_MS)
        };
        self.uncounted_before_ms = self
            .uncounted_before_ms
            .max(stored_from_ms.min(now_ms - window_ms));
    }
}

impl Model {
    /// The holders of all programs.
    pub(crate) fn holders_mut(&mut self) -> impl Iterator<Item = &mut Holder> {
        let programs = self.programs.iter_mut();
        programs.flat_map(|program| &mut program.holders)
    }

    /// The products of all programs, oldest program first. Programs share products, so a name may occur twice.
    pub(crate) fn products(&self) -> impl Iterator<Item = &Product> {
        let programs = self.programs.iter();
        programs.flat_map(|program| &program.scheme().products)
    }

    /// Notes what a sale has taken from its site, as it is now.
    pub(crate) fn hand_over(&mut self, program: usize, sale: &Sale) {
        let lines = sale.counted_lines().map(|line| {
            let product = &self.programs[program].scheme().products[line.product];
            (product.name, product.thousandths(line.steps))
        });
        self.handed_over
            .insert(sale.number, (sale.request.site, lines.collect()));
    }

    /// What has left each site and can be counted, by product, in thousandths of a unit.
    pub(crate) fn stock_moved(&self) -> BTreeMap<(usize, &'static str), i64> {
        let mut moved: BTreeMap<_, _> = self
            .uncounted
            .iter()
            .map(|(place, it)| (*place, -it))
            .collect();
        for (site, lines) in self.handed_over.values() {
            for (product, thousandths) in lines {
                *moved.entry((*site, *product)).or_default() += thousandths;
            }
        }
        moved
    }
}
