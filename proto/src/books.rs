//! The books of sites: what has moved into and out of a stock, by the local day on which the ledger learnt of it.

use minicbor::{Decode, Encode};

use crate::{
    ids::{ProductId, SiteCode, SiteKey},
    query::PageRequest,
    site::SiteProfile,
    stock::StockRecord,
    time::LocalDay,
};

/// What a [`StockRecord`] counts for statements, beside its totals. Steps, since cluster version 6.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Books {
    /// The day of the last change.
    #[n(0)]
    pub day: LocalDay,
    /// The day of the last change before cluster version 6. Up to this day, no daily totals were kept.
    #[n(1)]
    pub unbooked_day: Option<LocalDay>,
    /// Parts of the totals.
    #[n(2)]
    pub parts: Parts,
}

/// The parts of [`Movements`] that a statement points out, in steps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Parts {
    /// Of `adjusted`: the differences that counts of the shelf have found.
    #[n(0)]
    pub variance: i64,
    /// Of `sold`: without a connection.
    #[n(1)]
    pub sold_on_paper: i64,
    /// Of `sold`: what would have been denied online, as judged when it was recorded.
    #[n(2)]
    pub sold_irregular: i64,
    /// Of `sold`: on an earlier day than it was booked.
    #[n(3)]
    pub sold_late: i64,
    /// Of `returned`: from sales of an earlier day.
    #[n(4)]
    pub returned_late: i64,
}

/// What has moved into and out of one stock, in steps: in a period, or since the site was created.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Movements {
    /// Goods that were delivered to the site.
    #[n(0)]
    pub received: i64,
    /// Corrections of the count.
    #[n(1)]
    pub adjusted: i64,
    /// Undone sales included. In a period it is negative if a restore has taken back more than was sold.
    #[n(2)]
    pub sold: i64,
    /// By voids and settlements.
    #[n(3)]
    pub returned: i64,
    /// Parts of these.
    #[n(4)]
    pub parts: Parts,
}

/// Asks a shard for the statements of its sites.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct StatementQuery {
    /// Which statements.
    #[n(0)]
    pub scope: StatementScope,
    /// Which part. A page ends with a stock, so it can have up to a period's days more than it was asked for.
    #[n(1)]
    pub page: PageRequest,
}

/// The sites and the days of statements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct StatementScope {
    /// `None`: all sites.
    #[n(0)]
    pub site: Option<SiteCode>,
    /// The first day.
    #[n(1)]
    pub first: LocalDay,
    /// The last day, inclusive.
    #[n(2)]
    pub last: LocalDay,
    /// One line for each day on which anything moved, instead of one for the period.
    #[n(3)]
    pub by_day: bool,
}

/// The statement of one product at one site.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct StockStatement {
    /// The site.
    #[n(0)]
    pub site: SiteKey,
    /// `None`: the site was never imported.
    #[n(1)]
    pub profile: Option<SiteProfile>,
    /// The product.
    #[n(2)]
    pub product: ProductId,
    /// In order of time; never empty.
    #[n(3)]
    pub periods: Vec<BookedPeriod>,
}

/// One stock in one period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct BookedPeriod {
    /// The first day.
    #[n(0)]
    pub first: LocalDay,
    /// The last day, inclusive.
    #[n(1)]
    pub last: LocalDay,
    /// Steps on hand at its start.
    #[n(2)]
    pub opening: i64,
    /// What was booked in it.
    #[n(3)]
    pub moved: Movements,
    /// Whether its last day has ended, so that nothing is booked in it any more.
    #[n(4)]
    pub is_closed: bool,
    /// Whether it begins before daily totals were kept. What moved before then is part of `opening`.
    #[n(5)]
    pub is_partial: bool,
}

impl Movements {
    /// The totals of a stock since its site was created.
    #[must_use]
    pub fn of(stock: &StockRecord) -> Self {
        Self {
            received: stock.received.cast_signed(),
            adjusted: stock.adjusted,
            sold: stock.sold.cast_signed(),
            returned: stock.voided.cast_signed(),
            parts: stock.books.map(|books| books.parts).unwrap_or_default(),
        }
    }

    /// What these totals have beyond earlier ones.
    #[must_use]
    pub const fn since(&self, earlier: &Self) -> Self {
        let (parts, before) = (&self.parts, &earlier.parts);
        Self {
            received: self.received.saturating_sub(earlier.received),
            adjusted: self.adjusted.saturating_sub(earlier.adjusted),
            sold: self.sold.saturating_sub(earlier.sold),
            returned: self.returned.saturating_sub(earlier.returned),
            parts: Parts {
                variance: parts.variance.saturating_sub(before.variance),
                sold_on_paper: parts.sold_on_paper.saturating_sub(before.sold_on_paper),
                sold_irregular: parts.sold_irregular.saturating_sub(before.sold_irregular),
                sold_late: parts.sold_late.saturating_sub(before.sold_late),
                returned_late: parts.returned_late.saturating_sub(before.returned_late),
            },
        }
    }

    /// By how much they have raised the stock.
    #[must_use]
    pub const fn balance(&self) -> i64 {
        let into = self.received.saturating_add(self.returned);
        into.saturating_add(self.adjusted).saturating_sub(self.sold)
    }
}

impl BookedPeriod {
    /// Steps on hand at its end, or now if it is not closed.
    #[must_use]
    pub const fn closing(&self) -> i64 {
        self.opening.saturating_add(self.moved.balance())
    }
}
