//! Grants: what an operator gives one holder beyond the ration.
//!
//! A grant is the opposite of a sale. Its lines and one visit are added to every limit whose window contains its day.

use derive_more::Constructor;
use minicbor::{Decode, Encode};

use crate::{
    admin,
    balance::HolderQuery,
    encoding::field,
    ids::{ProductId, RequestId},
    limits,
    sale::LineBalance,
    time::LocalDay,
};

/// The command that gives a grant.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, Constructor)]
pub struct GiveGrant {
    /// Identifies this grant; a repeated request gets the first answer again.
    #[n(0)]
    pub request_id: RequestId,
    /// Who gets it. The card does not matter.
    #[n(1)]
    pub holder: HolderQuery,
    /// 1 to [`limits::LINES_MAX`] products, each with its steps.
    #[n(2)]
    pub lines: Vec<(ProductId, u32)>,
    /// Identifies the case in the operator's records.
    #[cbor(
        n(3),
        decode_with = "field::line::<_, {limits::CASE_NUMBER_BYTES_MAX}>"
    )]
    pub case_number: String,
}

/// A grant, as a holder's record keeps it for as long as the sums of their sales.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Grant {
    /// The local day on which it was given.
    #[n(0)]
    pub day: LocalDay,
    /// Each product with its steps.
    #[n(1)]
    pub lines: Vec<(ProductId, u32)>,
    /// `None` once it is erased, which happens when a sale of that time is.
    #[n(2)]
    pub order: Option<GrantOrder>,
}

/// The request that has given a grant, and its answer.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct GrantOrder {
    /// Identifies the request.
    #[n(0)]
    pub request_id: RequestId,
    /// Identifies the case in the operator's records.
    #[cbor(
        n(1),
        decode_with = "field::line::<_, {limits::CASE_NUMBER_BYTES_MAX}>"
    )]
    pub case_number: String,
    /// Unix milliseconds.
    #[cbor(n(2), decode_with = "field::time_ms")]
    pub decided_at_ms: i64,
    /// For each line, the steps of its product that were left afterwards.
    #[n(3)]
    pub remaining: Vec<u32>,
}

/// The result of a grant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct GrantOutcome {
    /// Why not; `None`: it was given.
    #[n(0)]
    pub refused: Option<GrantRefusal>,
    /// What was given, and what was left afterwards; empty if it was refused.
    #[n(1)]
    pub lines: Vec<LineBalance>,
    /// Unix milliseconds.
    #[n(2)]
    pub decided_at_ms: i64,
    /// Whether it was given earlier, for the same request id.
    #[n(3)]
    pub repeated: bool,
}

/// Why a grant was not given.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
#[non_exhaustive]
pub enum GrantRefusal {
    /// No rule allows sales today.
    #[n(0)]
    ProgramClosed,
    /// The holder has no limit that it could raise.
    #[n(1)]
    NotEntitled,
    /// It is more than one sale may have.
    #[n(2)]
    TooLarge,
    /// The record has [`limits::GRANTS_KEPT_MAX`] grants.
    #[n(3)]
    TooMany,
    /// It would lapse before the rotation next lets the holder buy. From cluster version 7 on.
    #[n(4)]
    WouldLapse,
}

impl GiveGrant {
    /// The order to store, with its time in Unix milliseconds and the steps that are left of each line.
    #[must_use]
    pub fn order(&self, decided_at_ms: i64, remaining: Vec<u32>) -> GrantOrder {
        GrantOrder {
            request_id: self.request_id,
            case_number: self.case_number.clone(),
            decided_at_ms,
            remaining,
        }
    }

    /// Whether it has a number of lines that a sale could have, and none of them is empty.
    pub(crate) fn has_valid_lines(&self) -> bool {
        (1..=limits::LINES_MAX).contains(&self.lines.len())
            && self.lines.iter().all(|(_, steps)| *steps > 0)
    }
}

impl Grant {
    /// A grant without an order.
    #[must_use]
    pub const fn new(day: LocalDay, lines: Vec<(ProductId, u32)>) -> Self {
        Self {
            day,
            lines,
            order: None,
        }
    }
}

impl GrantOutcome {
    /// A refusal at this instant, Unix milliseconds.
    #[must_use]
    pub fn refusal(why: GrantRefusal, decided_at_ms: i64) -> Self {
        Self {
            refused: Some(why),
            decided_at_ms,
            ..Self::default()
        }
    }

    /// The answer to the order that has given these lines.
    #[must_use]
    pub fn given(lines: &[(ProductId, u32)], order: &GrantOrder, repeated: bool) -> Self {
        let line = |(&(product, quantity), &remaining)| LineBalance {
            product,
            quantity,
            remaining,
        };
        Self {
            refused: None,
            lines: lines.iter().zip(&order.remaining).map(line).collect(),
            decided_at_ms: order.decided_at_ms,
            repeated,
        }
    }
}

impl From<GrantRefusal> for admin::GrantRefusal {
    fn from(refusal: GrantRefusal) -> Self {
        match refusal {
            GrantRefusal::ProgramClosed => Self::ProgramClosed,
            GrantRefusal::NotEntitled => Self::NotEntitled,
            GrantRefusal::TooLarge => Self::TooLarge,
            GrantRefusal::TooMany => Self::TooMany,
            GrantRefusal::WouldLapse => Self::WouldLapse,
        }
    }
}
