//! The terms of a sale beyond one whole quantity: further lines, exceptions, cards, balances and settlements.

use std::num::NonZeroU32;

use minicbor::{Decode, Encode};

use super::{Copied, Goods, Sale, SaleRequest, VoidBy, Window};
use crate::{
    closed_enum::closed_enum,
    counts::SoldUnits,
    ids::{CitizenKey, ClassId, GroundId, ProductId, RequestId},
    quantity::Amount,
};

/// The rest of a request under a program that takes lines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Terms {
    /// The lines after the first. No product is on two lines.
    #[n(0)]
    pub more: Vec<Goods>,
    /// Grants as much of the only line as fits.
    #[n(1)]
    pub or_less: bool,
    /// The ground that the clerk has stated.
    #[n(2)]
    pub exception: Option<GroundId>,
    /// Of the card that was shown; `None`: the ID was typed.
    #[n(3)]
    pub card_serial: Option<u32>,
}

/// The rest of a verdict under a program that takes lines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct VerdictDetails {
    /// Says more than the reason of a denial.
    #[n(0)]
    pub detail: Option<DenialDetail>,
    /// `None`: the program is closed, or the card is not valid.
    #[n(1)]
    pub balance: Option<Balance>,
    /// What `or_less` has granted.
    #[n(2)]
    pub granted: Option<NonZeroU32>,
}

/// What a holder has left after an answer.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Balance {
    /// For each line, the steps of its product that the tightest limit leaves.
    #[n(0)]
    pub remaining: Vec<u32>,
    /// Every limit that applies to the holder.
    #[n(1)]
    pub standings: Vec<Standing>,
    /// The [`Standing::limit`] that leaves the least of the first line; `None`: no amount covers it.
    #[n(2)]
    pub tightest: Option<u8>,
    /// On the day of the answer.
    #[n(3)]
    pub class: ClassId,
    /// Of the household.
    #[n(4)]
    pub members: u16,
}

/// How much of one limit is left.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Standing {
    /// Its index in [`Rule::limits`](crate::program::Rule::limits).
    #[n(0)]
    pub limit: u8,
    /// The amount for this holder, or the number of visits.
    #[n(1)]
    pub allowed: Amount,
    /// Rounded down.
    #[n(2)]
    pub left: Amount,
    /// Over which its sales add up.
    #[n(3)]
    pub window: Window,
}

/// The rest of a sale under a program that takes lines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct SaleDetails {
    /// The lines after the first, as they were granted.
    #[n(0)]
    pub more: Vec<Goods>,
    /// Online sales only: as answered.
    #[n(1)]
    pub balance: Option<Balance>,
    /// With `or_less` only: the quantity that was asked for.
    #[n(2)]
    pub asked: Option<NonZeroU32>,
    /// Set once it is known what was handed over.
    #[n(3)]
    pub settlement: Option<Settlement>,
    /// The ground that the clerk has stated.
    #[n(4)]
    pub exception: Option<GroundId>,
    /// Says more than [`Sale::irregularity`].
    #[n(5)]
    pub irregularity_detail: Option<DenialDetail>,
}

/// What was handed over of a sale.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Settlement {
    /// Identifies the request. That of a slip is the sale's own.
    #[n(0)]
    pub request_id: RequestId,
    /// Who settled it.
    #[n(1)]
    pub by: VoidBy,
    /// For each line of the sale. Only a slip can raise one.
    #[n(2)]
    pub quantities: Vec<u32>,
    /// For each line, what was left of its product afterwards.
    #[n(3)]
    pub remaining: Vec<u32>,
    /// Unix milliseconds.
    #[n(4)]
    pub decided_at_ms: i64,
    /// Before cluster version 6: units of a slip above what was left.
    #[n(5)]
    pub over_by: u32,
    /// It was made before the sale was copied from an earlier pepper, and is counted with the original.
    #[n(6)]
    pub copied: bool,
}

/// One line of a recorded sale.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SoldLine {
    /// `None`: the program's first product.
    pub product: Option<ProductId>,
    /// Before any settlement.
    pub granted: u32,
    /// After it: what counts, unless the sale was undone.
    pub kept: u32,
}

/// A line in the answer to a void or a settlement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct LineBalance {
    /// The product.
    #[n(0)]
    pub product: ProductId,
    /// Given back by a void, or kept after a settlement.
    #[n(1)]
    pub quantity: u32,
    /// What the tightest limit leaves of the product.
    #[n(2)]
    pub remaining: u32,
}

closed_enum! {
    /// Says more than a [`DenialReason`](super::DenialReason), to which no values can be added.
    DenialDetail {
        /// No amount of the holder's class covers one of the products.
        NotEntitled = "this holder has no ration of this product",
        /// The card was blocked, or the program requires one and none was shown.
        CardNotValid = "a valid card is required",
        /// The rule ties the holder to another site.
        NotOwnSite = "this holder must buy at their own site",
    }
}

closed_enum! {
    /// Why a sale was not settled.
    SettleRefusal {
        /// No such sale inside the retention time.
        SaleNotFound = "there is no such sale",
        /// Another site made the sale.
        OtherSite = "another site made the sale",
        /// More than a day has passed.
        TooLate = "a sale can be settled for 24 hours only: ask an operator to settle it",
        /// The sale was settled before.
        AlreadySettled = "the sale is settled already",
        /// A quantity is larger than the one that was granted.
        MoreThanSold = "a quantity is larger than the one that was granted",
        /// The sale was undone.
        AlreadyVoided = "the sale was undone",
        /// The lines are not those of the sale.
        OtherProducts = "the lines must name exactly the products of the sale",
    }
}

impl SaleRequest {
    /// The same request about the person with this key.
    #[must_use]
    pub fn of(&self, citizen: CitizenKey) -> Self {
        Self {
            citizen,
            ..self.clone()
        }
    }

    /// The lines after the first.
    #[must_use]
    pub fn more(&self) -> &[Goods] {
        self.terms.as_ref().map_or(&[], |terms| &terms.more)
    }

    /// All lines.
    pub fn lines(&self) -> impl Iterator<Item = Goods> + Clone + '_ {
        std::iter::once(self.goods).chain(self.more().iter().copied())
    }

    /// The ground of the exception that the clerk has stated.
    #[must_use]
    pub fn exception(&self) -> Option<GroundId> {
        self.terms.as_ref()?.exception
    }
}

impl Sale {
    /// The lines after the first, as they were granted.
    #[must_use]
    pub fn more(&self) -> &[Goods] {
        self.details.as_ref().map_or(&[], |details| &details.more)
    }

    /// All lines.
    pub fn lines(&self) -> impl Iterator<Item = SoldLine> + Clone + '_ {
        let settled = self.settlement().map_or(&[][..], |it| &it.quantities);
        let granted = std::iter::once(&self.goods).chain(self.more()).enumerate();
        granted.map(move |(index, goods)| SoldLine {
            product: goods.product,
            granted: goods.quantity.get(),
            kept: settled.get(index).copied().unwrap_or(goods.quantity.get()),
        })
    }

    /// The sum of what was granted on all lines, whatever their products. It serves only to compare counts.
    #[must_use]
    pub fn units(&self) -> u64 {
        self.lines().map(|line| u64::from(line.granted)).sum()
    }

    /// What was handed over, once that is known.
    #[must_use]
    pub fn settlement(&self) -> Option<&Settlement> {
        self.details.as_ref()?.settlement.as_ref()
    }

    /// Whether it was settled in the record that holds it.
    #[must_use]
    pub fn was_settled_here(&self) -> bool {
        self.settlement().is_some_and(|it| !it.copied)
    }

    /// The ground of the exception that the clerk has stated.
    #[must_use]
    pub fn exception(&self) -> Option<GroundId> {
        self.details.as_ref()?.exception
    }

    /// Units of the first line beyond the ration, after the settlements and voids so far.
    #[must_use]
    pub fn over_by_as_settled(&self) -> u32 {
        if let Some(flags) = &self.flags {
            return flags.excess.over_by;
        }
        let by_slip = self.settlement().map_or(0, |it| it.over_by);
        self.over_by.max(by_slip)
    }

    /// When it was settled and when anyone tried to undo it, Unix milliseconds.
    pub fn changes_ms(&self) -> impl Iterator<Item = i64> + '_ {
        let attempts = self.void_attempts.iter().map(|it| it.decided_at_ms);
        attempts.chain(self.settlement().map(|it| it.decided_at_ms))
    }

    /// For each line, its product and what the record that holds the sale has taken from the stock and given back.
    pub fn stock_moved_here(&self) -> impl Iterator<Item = (Option<ProductId>, SoldUnits)> + '_ {
        self.lines().map(|line| {
            let mut units = SoldUnits::default();
            if self.was_sold_here() {
                units.sold += u64::from(line.granted);
            }
            if self.was_settled_here() {
                units.add(&SoldUnits::of_settlement(line.granted, line.kept));
            }
            if self.was_voided_here() {
                units.voided += u64::from(line.kept);
            }
            (line.product, units)
        })
    }

    /// The sale as a record under a later pepper holds it.
    #[must_use]
    pub fn into_copy(mut self) -> Self {
        self.copied = Some(match self.void() {
            Some(_) => Copied::Voided,
            None => Copied::Sold,
        });
        if let Some(settlement) = self.details.as_mut().and_then(|it| it.settlement.as_mut()) {
            settlement.copied = true;
        }
        self
    }
}
