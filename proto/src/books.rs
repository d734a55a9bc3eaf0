//! The books of sites: what has moved into and out of a stock, by the local day on which the ledger learnt of it.

use minicbor::{Decode, Encode};

use crate::{
    encoding::added,
    ids::{ProductId, ProgramId, RequestId, SiteCode, SiteKey},
    query::PageRequest,
    site::SiteProfile,
    stock::{StockOffset, StockRecord},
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
    /// The program of the last booking. `None`: it is not known, as before cluster version 7.
    #[n(3)]
    pub program: Option<ProgramId>,
    /// Set once a difference from the holders' records was accepted, from cluster version 7 on.
    #[n(4)]
    pub acceptance: Option<Acceptance>,
}

/// What the books keep of the differences that operators have accepted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Acceptance {
    /// What the holders' records have and the site had missed. Statements add it to the totals of the stock.
    #[n(0)]
    pub missed: StockOffset,
    /// The number of the last repair of the site's shard before the last acceptance; 0: there was none.
    #[n(1)]
    pub repair: u64,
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
    /// Authorised at pumps, less the authorisations that were settled or undone. This and the following begin with cluster version 7.
    #[cbor(n(5), with = "added", has_nil)]
    pub unsettled: i64,
    /// What has ceased to be irregular, through a settlement or a void.
    #[cbor(n(6), with = "added", has_nil)]
    pub irregular_cleared: i64,
    /// Of what was handed over: booked because of a restore or a repair.
    #[cbor(n(7), with = "added", has_nil)]
    pub corrected: i64,
    /// Booked earlier as handed over, and now missing in the holders' records.
    #[cbor(n(8), with = "added", has_nil)]
    pub lost: i64,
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
    /// Leaves out what is known to be sold under other programs. From cluster version 7 on.
    #[n(4)]
    pub program: Option<ProgramId>,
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
    /// To which programs its sales belong.
    #[cbor(n(6), with = "added", has_nil)]
    pub attribution: Attribution,
    /// Steps that are authorised and not settled at its end.
    #[cbor(n(7), with = "added", has_nil)]
    pub unsettled_closing: i64,
    /// Set if it is affected by a restore, a repair or a corrected clock: the first day whose bookings may have changed.
    #[n(8)]
    pub recheck_from: Option<LocalDay>,
}

/// How the steps that were handed over in a period divide among programs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Attribution {
    /// The program of all sales and returns in [`BookedPeriod::moved`]; `None`: there are several or none, or it is not known.
    #[n(0)]
    pub program: Option<ProgramId>,
    /// The part of [`BookedPeriod::moved`] whose program is known.
    #[n(1)]
    pub known: i64,
    /// What was left out of it for [`StatementScope::program`].
    #[n(2)]
    pub others: i64,
}

/// An authorisation at a pump that was neither settled nor undone.
#[derive(Clone, Debug, PartialEq, Encode, Decode)]
pub struct UnsettledSale {
    /// `None`: the site was never imported.
    #[n(0)]
    pub site: Option<SiteProfile>,
    /// Identifies the sale.
    #[n(1)]
    pub request_id: RequestId,
    /// What was authorised.
    #[n(2)]
    pub authorisation: Authorisation,
}

/// What a pump may hand over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Authorisation {
    /// The program of the sale.
    #[n(0)]
    pub program: ProgramId,
    /// Its only product.
    #[n(1)]
    pub product: ProductId,
    /// The steps that were granted.
    #[n(2)]
    pub quantity: u32,
    /// Unix milliseconds.
    #[n(3)]
    pub sold_at_ms: i64,
}

impl Movements {
    /// The totals of a stock since its site was created.
    #[must_use]
    pub fn of(stock: &StockRecord) -> Self {
        let missed = stock
            .books
            .and_then(|it| it.acceptance)
            .unwrap_or_default()
            .missed;
        Self {
            received: stock.received.cast_signed(),
            // Booking what a site has missed leaves its stock as it is, because a count of the shelf may have covered it.
            adjusted: stock
                .adjusted
                .saturating_add(missed.sold.saturating_sub(missed.voided)),
            sold: stock.sold.cast_signed().saturating_add(missed.sold),
            returned: stock.voided.cast_signed().saturating_add(missed.voided),
            parts: stock.books.map(|books| books.parts).unwrap_or_default(),
        }
    }

    /// What these totals have beyond earlier ones.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        self.combined(earlier, i64::saturating_sub)
    }

    /// The sum of both.
    #[must_use]
    pub fn plus(&self, more: &Self) -> Self {
        self.combined(more, i64::saturating_add)
    }

    /// Without what the site has entered itself, which belongs to no program.
    #[must_use]
    pub const fn of_sales(mut self) -> Self {
        (self.received, self.adjusted, self.parts.variance) = (0, 0, 0);
        self
    }

    /// What was sold, less what was returned.
    #[must_use]
    pub const fn handed_over(&self) -> i64 {
        self.sold.saturating_sub(self.returned)
    }

    /// By how much they have raised the stock.
    #[must_use]
    pub const fn balance(&self) -> i64 {
        let into = self.received.saturating_add(self.returned);
        into.saturating_add(self.adjusted).saturating_sub(self.sold)
    }

    fn combined(&self, other: &Self, combine: impl Fn(i64, i64) -> i64) -> Self {
        let (parts, others) = (&self.parts, &other.parts);
        Self {
            received: combine(self.received, other.received),
            adjusted: combine(self.adjusted, other.adjusted),
            sold: combine(self.sold, other.sold),
            returned: combine(self.returned, other.returned),
            parts: Parts {
                variance: combine(parts.variance, others.variance),
                sold_on_paper: combine(parts.sold_on_paper, others.sold_on_paper),
                sold_irregular: combine(parts.sold_irregular, others.sold_irregular),
                sold_late: combine(parts.sold_late, others.sold_late),
                returned_late: combine(parts.returned_late, others.returned_late),
                unsettled: combine(parts.unsettled, others.unsettled),
                irregular_cleared: combine(parts.irregular_cleared, others.irregular_cleared),
                corrected: combine(parts.corrected, others.corrected),
                lost: combine(parts.lost, others.lost),
            },
        }
    }
}

impl BookedPeriod {
    /// Steps on hand at its end, or now if it is not closed.
    #[must_use]
    pub const fn closing(&self) -> i64 {
        self.opening
            .saturating_add(self.moved.balance())
            .saturating_sub(self.attribution.others)
    }
}
