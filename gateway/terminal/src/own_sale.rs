//! What a terminal keeps of a sale with `or_less`, so that it can be settled. Pure.
//!
//! Invariant: the record is on disk before a gateway is asked, so no power cut leaves a grant in the ledger that the terminal does not
//! list. It has the ID in sealed form only, and only until the ledger or a slip says what was handed over. It gets the ID
//! back while its settlement is sent again.

use quorate_client::SaleLine;
use quorate_proto::{
    ids::{ProgramId, RequestId},
    time::unix_ms,
    v1::{Line, Purchase, SealedCitizen},
};

use crate::limits::PUMPING_MS;

/// A sale with `or_less` that is not settled yet.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OpenSale {
    /// Names the sale.
    pub sale: RequestId,
    /// The program of the sale.
    pub program: ProgramId,
    /// When it was authorised, Unix milliseconds by the ledger's clock.
    pub at_ms: i64,
    /// What was authorised; what was asked for if it is not answered.
    pub lines: Vec<SaleLine>,
    /// It was authorised without a gateway.
    pub is_on_paper: bool,
    /// False if the terminal stopped before the answer arrived. The ledger may have granted it, so settle it with 0.
    pub is_answered: bool,
}

/// One sale. Its encoding is part of the journal's format.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct OwnSale {
    #[prost(string, tag = "1")]
    pub(crate) program: String,
    /// Unix milliseconds, by the ledger's clock.
    #[prost(int64, tag = "2")]
    pub(crate) at_ms: i64,
    /// Only in format 3, which kept every sale to a card here. It moves to a [`Visit`](crate::visit::Visit) when it is read.
    #[prost(bytes = "vec", tag = "3")]
    pub(crate) card_tag: Vec<u8>,
    /// As granted, or as settled. Empty if the sale was undone.
    #[prost(message, repeated, tag = "4")]
    pub(crate) lines: Vec<Line>,
    #[prost(bool, tag = "5")]
    pub(crate) is_on_paper: bool,
    /// It is not settled yet.
    #[prost(bool, tag = "6")]
    pub(crate) is_open: bool,
    /// The ID, sealed for the sale's request id. Format 3 has none.
    #[prost(message, optional, tag = "7")]
    pub(crate) sealed: Option<SealedCitizen>,
    /// A gateway was asked and has not answered. The lines are those of the request.
    #[prost(bool, tag = "8")]
    pub(crate) is_unanswered: bool,
}

impl OpenSale {
    /// `None`: the purchase is not an open sale of this site.
    pub(crate) fn of_purchase(purchase: &Purchase, program: ProgramId) -> Option<Self> {
        let is_closed = purchase.settled_at.is_some() || purchase.voided_at.is_some();
        if !purchase.own_site || !purchase.or_less || is_closed {
            return None;
        }
        Some(Self {
            sale: RequestId::parse(&purchase.request_id).ok()?,
            program,
            at_ms: unix_ms(purchase.sold_at.as_ref()?)?,
            lines: SaleLine::of_messages(&purchase.lines),
            is_on_paper: false,
            is_answered: true,
        })
    }
}

impl OwnSale {
    /// An open sale that a gateway has granted.
    pub(crate) fn open(program: ProgramId, lines: &[SaleLine], at_ms: i64) -> Self {
        Self {
            program: program.to_string(),
            at_ms,
            lines: SaleLine::to_messages(lines),
            is_open: true,
            ..Self::default()
        }
    }

    pub(crate) fn listed(&self, sale: RequestId) -> Option<OpenSale> {
        Some(OpenSale {
            sale,
            program: self.program.parse().ok()?,
            at_ms: self.at_ms,
            lines: SaleLine::of_messages(&self.lines),
            is_on_paper: self.is_on_paper,
            is_answered: !self.is_unanswered,
        })
    }

    /// Whether its slip must not be uploaded yet, because the pump may still be running. If the sale's online attempt was recorded,
    /// the slip would settle it with the quantity that was only authorised.
    pub(crate) fn holds_slip(&self, now_ms: i64) -> bool {
        let age_ms = now_ms.saturating_sub(self.at_ms);
        self.is_on_paper && self.is_open && (0..PUMPING_MS).contains(&age_ms)
    }
}
