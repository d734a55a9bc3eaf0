//! What a holder can buy now: the question, and a shard's answer.

use derive_more::Constructor;
use minicbor::{Decode, Encode};

use crate::{
    grant::Grant,
    id_scheme::IdScheme,
    ids::{CitizenKey, ProductId, ProgramId, RuleId, SiteCode},
    sale::{Balance, Claims, DenialDetail, DenialReason},
};

/// A holder in a program, as their ID or their card names them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Constructor)]
pub struct HolderQuery {
    /// The holder.
    #[n(0)]
    pub citizen: CitizenKey,
    /// Under which program.
    #[n(1)]
    pub program: ProgramId,
    /// What their ID says.
    #[n(2)]
    pub claims: Claims,
    /// Of their ID.
    #[n(3)]
    pub id_scheme: IdScheme,
    /// Of the card that was shown; `None`: they are taken to have a valid one.
    #[n(4)]
    pub card_serial: Option<u32>,
}

/// What a holder can buy now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct BalanceAnswer {
    /// Every product of the program, in its order.
    #[n(0)]
    pub products: Vec<ProductVerdict>,
    /// The rule in force.
    #[n(1)]
    pub rule: Option<RuleId>,
    /// Its `remaining` is in the order of `products`. `None`: the program is closed, or the card is not valid.
    #[n(2)]
    pub balance: Option<Balance>,
    /// Whether an operator has put the holder on hold.
    #[n(3)]
    pub is_held: bool,
    /// Oldest first.
    #[n(4)]
    pub grants: Vec<Grant>,
    /// The shard's time, Unix milliseconds.
    #[n(5)]
    pub now_ms: i64,
    /// The site at which the rule requires the holder to buy; `None`: any.
    #[n(6)]
    pub own_site: Option<SiteCode>,
}

/// The verdict on the smallest sale of one product.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Constructor)]
pub struct ProductVerdict {
    /// The product.
    #[n(0)]
    pub product: ProductId,
    /// Why it would be denied; `None`: granted.
    #[n(1)]
    pub denied: Option<DenialReason>,
    /// Says more than `denied`.
    #[n(2)]
    pub detail: Option<DenialDetail>,
    /// Denials: when it could be granted, Unix milliseconds.
    #[n(3)]
    pub next_eligible_ms: Option<i64>,
}

impl BalanceAnswer {
    /// The verdict that stands for all: a grant, or else the denial that ends first. A product of which the holder has no ration
    /// comes last.
    #[must_use]
    pub fn best(&self) -> Option<&ProductVerdict> {
        self.products.iter().min_by_key(|it| {
            let next_ms = it.next_eligible_ms.unwrap_or(i64::MAX);
            (it.denied.is_some(), next_ms, it.detail.is_some())
        })
    }

    /// Whether the question has named a card that is blocked. The answer then says nothing about its holder.
    #[must_use]
    pub fn is_card_refused(&self) -> bool {
        let mut details = self.products.iter().map(|it| it.detail);
        details.any(|it| it == Some(DenialDetail::CardNotValid))
    }
}
