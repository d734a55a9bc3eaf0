//! The stock of sites: received goods, sales, and changes made by the site.

use derive_more::Constructor;
use minicbor::{Decode, Encode};

use crate::{
    books::Books,
    closed_enum::closed_enum,
    counts::SoldUnits,
    encoding::{added, field},
    ids::{DeviceId, ProductId, ProgramId, RequestId, SiteCode, SiteKey},
    limits,
    program::Program,
    sale::{DenialDetail, DenialReason, Sale, SaleKind},
};

/// One product at one site, in its [steps](crate::quantity). On hand is a sum and never stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct StockRecord {
    /// Units received since the site was created.
    #[n(0)]
    pub received: u64,
    /// Sum of all adjustments.
    #[n(1)]
    pub adjusted: i64,
    /// Units sold, undone sales included.
    #[n(2)]
    pub sold: u64,
    /// Units of undone sales, and those that settlements gave back.
    #[n(3)]
    pub voided: u64,
    /// Units reserved by number tickets that were handed out.
    #[n(4)]
    pub held: u32,
    /// The site has stopped selling it: the public sees `break`.
    #[n(5)]
    pub sales_stopped: bool,
    /// Last change of any kind, Unix milliseconds.
    #[n(6)]
    pub updated_at_ms: i64,
    /// When goods were last received, Unix milliseconds.
    #[n(7)]
    pub last_received_ms: Option<i64>,
    /// When the latest sale was made, undone ones included, Unix milliseconds.
    #[n(8)]
    pub last_sold_ms: Option<i64>,
    /// The last local day on which a sale left less than the level `few`, as yyyymmdd.
    #[n(9)]
    pub sold_out_date: Option<u32>,
    /// The difference from the holders' records that an operator has accepted.
    #[n(10)]
    pub accepted: Option<StockOffset>,
    /// What statements need. From cluster version 6 on.
    #[n(11)]
    pub books: Option<Books>,
}

/// What a site has counted, less what the holders' records have. A repair that loses sales leaves such a difference.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode, Constructor)]
pub struct StockOffset {
    /// Of [`StockRecord::sold`].
    #[n(0)]
    pub sold: i64,
    /// Of [`StockRecord::voided`].
    #[n(1)]
    pub voided: i64,
}

/// Accepts the difference between a site's stock and the holders' records. The stock stays as it is. Idempotent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Constructor)]
pub struct AcceptStock {
    /// The site.
    #[n(0)]
    pub site: SiteKey,
    /// The product.
    #[n(1)]
    pub product: ProductId,
    /// The whole difference, including any that was accepted before.
    #[n(2)]
    pub offset: StockOffset,
}

impl StockRecord {
    /// Received + adjusted - sold + voided. Below 0 where goods were sold before they were entered.
    #[must_use]
    pub fn on_hand(&self) -> i64 {
        // With 128 bits, so that the counts of a damaged record cannot overflow.
        let into = i128::from(self.received) + i128::from(self.voided);
        let sum = into - i128::from(self.sold) + i128::from(self.adjusted);
        // No site has 2^63 units: each change moves at most a billion.
        sum.clamp(i64::MIN.into(), i64::MAX.into()) as i64
    }

    /// On hand minus held, not less than 0. The public sees it rounded down to batches.
    #[must_use]
    pub fn available(&self) -> u64 {
        let left = self.on_hand().saturating_sub(i64::from(self.held));
        u64::try_from(left).unwrap_or(0)
    }

    /// Whether the site has ever reported anything about this product. Sales alone do not count: they leave a number
    /// below 0 that means nothing to the public.
    #[must_use]
    pub fn is_reported(&self) -> bool {
        self.received != 0
            || self.adjusted != 0
            || self.held != 0
            || self.sales_stopped
            || self.last_received_ms.is_some()
    }
}

/// A change that a site makes to its stock or notice. It is stored, so that repeats are recognised.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct StockChange {
    /// Identifies the change.
    #[n(0)]
    pub request_id: RequestId,
    /// What is changed.
    #[n(1)]
    pub kind: StockChangeKind,
    /// Unix milliseconds; 0 in a command: it is set when the command is applied.
    #[cbor(n(2), decode_with = "field::time_ms")]
    pub at_ms: i64,
    /// The device that asked, if one did.
    #[n(3)]
    pub device_id: Option<DeviceId>,
}

/// What a site changes. Quantities are steps of the product, at most [`limits::STOCK_QUANTITY_MAX`] whole units.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum StockChangeKind {
    /// Goods were received: 1 or more units.
    #[n(0)]
    Received(
        #[n(0)] ProductId,
        #[cbor(n(1), decode_with = "field::stock_units")] u32,
    ),
    /// The count was wrong, or goods left without a sale.
    #[n(1)]
    Adjusted(#[n(0)] ProductId, #[n(1)] StockAdjustment),
    /// Units reserved by number tickets.
    #[n(2)]
    Held(
        #[n(0)] ProductId,
        #[cbor(n(1), decode_with = "field::stock_units")] u32,
    ),
    /// Whether the site has stopped selling.
    #[n(3)]
    SalesStopped(#[n(0)] ProductId, #[n(1)] bool),
    /// A line for the public; empty removes it.
    #[n(4)]
    Notice(#[cbor(n(0), decode_with = "field::text::<_, {limits::STOCK_TEXT_BYTES_MAX}>")] String),
    /// More or fewer units are reserved by number tickets: not 0. The result stays within 0 and the largest quantity.
    #[n(5)]
    HeldChanged(#[n(0)] ProductId, #[n(1)] i32),
}

impl StockChangeKind {
    /// The product it is about.
    #[must_use]
    pub fn product(&self) -> Option<ProductId> {
        match self {
            Self::Received(product, _)
            | Self::Adjusted(product, _)
            | Self::Held(product, _)
            | Self::HeldChanged(product, _)
            | Self::SalesStopped(product, _) => Some(*product),
            Self::Notice(_) => None,
        }
    }
}

/// A correction of the count.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct StockAdjustment {
    /// Units; not 0, at most [`limits::STOCK_QUANTITY_MAX`] either way.
    #[n(0)]
    pub delta: i32,
    /// Why.
    #[n(1)]
    pub reason: AdjustmentReason,
    /// Description.
    #[cbor(n(2), decode_with = "field::text::<_, {limits::STOCK_TEXT_BYTES_MAX}>")]
    pub note: String,
}

/// What happened to a sale, for the shard of its site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum OutboxKind {
    /// Units left the site.
    #[n(0)]
    Sold,
    /// Units came back.
    #[n(1)]
    Voided,
    /// Fewer units have left than were granted, or, by a slip, more.
    #[n(2)]
    Settled,
    /// The excess of the sale over the ration has changed, or its site is told its state again. No units move.
    #[n(3)]
    Flagged,
}

/// What a sale, a settlement or a void reports to the shard of its site, for each line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct OutboxRow {
    /// What happened.
    #[n(0)]
    pub kind: OutboxKind,
    /// When it happened, Unix milliseconds.
    #[cbor(n(1), decode_with = "field::time_ms")]
    pub at_ms: i64,
    /// The site.
    #[n(2)]
    pub site_code: SiteCode,
    /// The sale, also in the row of its void.
    #[n(3)]
    pub request_id: RequestId,
    /// When the sale was made, Unix milliseconds.
    #[cbor(n(4), decode_with = "field::time_ms")]
    pub sold_at_ms: i64,
    /// The sale as its site lists it.
    #[n(5)]
    pub sale: SiteSale,
    /// Whether the sale is an authorisation that awaits its settlement. False before cluster version 7.
    #[cbor(n(6), with = "added", has_nil)]
    pub is_unsettled: bool,
}

impl OutboxRow {
    /// What it takes from the stock, and what it gives back.
    #[must_use]
    pub fn units(&self) -> SoldUnits {
        let SiteSale {
            quantity, granted, ..
        } = self.sale;
        match self.kind {
            OutboxKind::Sold => SoldUnits {
                sold: quantity.into(),
                voided: 0,
            },
            OutboxKind::Voided => SoldUnits {
                sold: 0,
                voided: quantity.into(),
            },
            OutboxKind::Settled => SoldUnits::of_settlement(granted.unwrap_or(quantity), quantity),
            OutboxKind::Flagged => SoldUnits::default(),
        }
    }
}

/// An outbox row and its place in the outbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DeliveredRow {
    /// Sequence number, from 1.
    #[n(0)]
    pub seq: u64,
    /// What happened.
    #[n(1)]
    pub row: OutboxRow,
}

/// A sale, or one of its lines, in the list of its site. It does not identify the buyer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SiteSale {
    /// Under which program.
    #[n(0)]
    pub program: ProgramId,
    /// The product.
    #[n(1)]
    pub product: ProductId,
    /// Units, as settled.
    #[n(2)]
    pub quantity: u32,
    /// How it was made.
    #[n(3)]
    pub kind: SaleKind,
    /// Units of this line beyond the ration. Without `flag`, the first line has the excess of the whole sale.
    #[n(4)]
    pub over_by: u32,
    /// When it was undone, Unix milliseconds.
    #[n(5)]
    pub voided_at_ms: Option<i64>,
    /// Its index in the sale; `None`: it is the first line.
    #[n(6)]
    pub line: Option<u8>,
    /// Set once the sale is settled: the units before.
    #[n(7)]
    pub granted: Option<u32>,
    /// Set if the sale has [flags](crate::sale::Flags).
    #[n(8)]
    pub flag: Option<LineFlag>,
}

/// What reports say of a line of a sale with flags, beside its excess.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct LineFlag {
    /// See [`Flags::changes`](crate::sale::Flags::changes).
    #[n(0)]
    pub changes: u32,
    /// When the sale was recorded, Unix milliseconds. It is reported for the program's period from then on.
    #[n(1)]
    pub recorded_at_ms: i64,
    /// See [`Sale::irregularity`].
    #[n(2)]
    pub irregularity: Option<DenialReason>,
    /// Says more than `irregularity`.
    #[n(3)]
    pub detail: Option<DenialDetail>,
    /// See [`Flags::tag`](crate::sale::Flags::tag).
    #[n(4)]
    pub tag: Option<u32>,
}

impl SiteSale {
    /// Each line of a sale as its site lists it, before any void is noted.
    pub fn lines_of<'s>(sale: &'s Sale, program: &'s Program) -> impl Iterator<Item = Self> + 's {
        let flag = sale.flags.as_ref().map(|flags| LineFlag {
            changes: flags.changes,
            recorded_at_ms: sale.recorded_at_ms,
            irregularity: sale.irregularity,
            detail: sale.details.as_ref().and_then(|it| it.irregularity_detail),
            tag: flags.tag,
        });
        let over_by = |index: u8| match &sale.flags {
            Some(flags) => flags.excess.lines.get(usize::from(index)).copied(),
            None => (index == 0).then(|| sale.over_by_as_settled()),
        };
        sale.lines().zip(0..).map(move |(line, index)| Self {
            program: program.id(),
            product: line.product.unwrap_or_else(|| program.first_product()),
            quantity: line.kept,
            kind: sale.kind,
            over_by: over_by(index).unwrap_or(0),
            voided_at_ms: None,
            line: (index > 0).then_some(index),
            granted: sale.settlement().map(|_| line.granted),
            flag,
        })
    }

    /// The steps that would have been denied online, whether or not the sale was undone.
    #[must_use]
    pub fn irregular(&self) -> u32 {
        match self.fault() {
            None => 0,
            Some((DenialReason::OverLimit, None)) => self.over_by.min(self.quantity),
            Some(_) => self.quantity,
        }
    }

    /// Why this line would have been denied online; `None`: nothing is wrong with it.
    #[must_use]
    pub fn fault(&self) -> Option<(DenialReason, Option<DenialDetail>)> {
        let over = (self.over_by > 0).then_some((DenialReason::OverLimit, None));
        match self.flag.and_then(|it| Some((it.irregularity?, it.detail))) {
            // Only the lines without a ration are at fault, and each of them is wholly beyond it.
            Some((_, Some(DenialDetail::NotEntitled))) if self.over_by < self.quantity.max(1) => {
                over
            }
            irregular => irregular.or(over),
        }
    }
}

/// A sale of a site's list with its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ListedSale {
    /// Identifies the sale.
    #[n(0)]
    pub request_id: RequestId,
    /// When it was made, Unix milliseconds.
    #[n(1)]
    pub sold_at_ms: i64,
    /// The sale.
    #[n(2)]
    pub sale: SiteSale,
    /// Whether it has more units than one sale may have, and counts only once an operator has confirmed it.
    #[n(3)]
    pub awaits_confirmation: bool,
}

closed_enum! {
    /// Why a count was corrected.
    AdjustmentReason {
        /// Counted again.
        Counted = "counted again",
        /// Goods were damaged.
        Damaged = "damaged",
        /// Goods were given back to the supplier.
        Returned = "returned to the supplier",
        /// Goods were given to, or taken from, another site.
        Transferred = "moved to or from another site",
        /// The note says what.
        Other = "another reason, see the note",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_public_never_sees_less_than_nothing() {
        for (received, sold, held, available) in [(10, 0, 3, 7), (3, 0, 10, 0), (0, 4, 0, 0)] {
            let stock = StockRecord {
                received,
                sold,
                held,
                ..StockRecord::default()
            };
            assert_eq!(stock.available(), available, "{received} - {sold} - {held}");
            assert_eq!(stock.on_hand(), received as i64 - sold as i64);
        }
    }

    #[test]
    fn sales_alone_are_not_a_report() {
        let sold = StockRecord {
            sold: 3,
            ..StockRecord::default()
        };
        assert!(!sold.is_reported());
        let received = StockRecord {
            received: 100,
            ..sold
        };
        assert!(received.is_reported());
    }
}
