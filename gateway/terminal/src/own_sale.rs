//! What a terminal remembers of its sales with lines. Pure.
//!
//! Sales to cards are counted against the card's limits during an outage. Sales with `or_less` are remembered for their settlement.
//! Invariant: nothing here is derived from a typed ID.

use quorate_client::{Order, SaleLine, TerminalIdentity};
use quorate_proto::v1::Line;

use crate::limits::PUMPING_MS;

/// One sale. Its encoding is part of the journal's format.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct OwnSale {
    #[prost(string, tag = "1")]
    pub(crate) program: String,
    /// Unix milliseconds, by the ledger's clock.
    #[prost(int64, tag = "2")]
    pub(crate) at_ms: i64,
    /// Empty for a typed ID.
    #[prost(bytes = "vec", tag = "3")]
    pub(crate) card_tag: Vec<u8>,
    /// As granted, or as settled. Empty if the sale was undone.
    #[prost(message, repeated, tag = "4")]
    pub(crate) lines: Vec<Line>,
    /// It counts only if the journal has its slip.
    #[prost(bool, tag = "5")]
    pub(crate) is_on_paper: bool,
    /// It was made with `or_less`, and is not settled yet.
    #[prost(bool, tag = "6")]
    pub(crate) is_open: bool,
}

impl OwnSale {
    /// An online sale. `None`: there is no reason to remember it.
    pub(crate) fn new(
        order: &Order,
        lines: &[SaleLine],
        at_ms: i64,
        by: &TerminalIdentity,
    ) -> Option<Self> {
        let card_tag = by.key.card_tag(&order.sale.citizen);
        (card_tag.is_some() || order.or_less).then(|| Self {
            program: order.sale.program.to_string(),
            at_ms,
            card_tag: card_tag.map(Vec::from).unwrap_or_default(),
            lines: SaleLine::to_messages(lines),
            is_on_paper: false,
            is_open: order.or_less,
        })
    }

    /// Whether its slip must not be uploaded yet, because the pump may still be running. If the sale's online attempt was recorded,
    /// the slip would settle it with the quantity that was only authorised.
    pub(crate) fn holds_slip(&self, now_ms: i64) -> bool {
        let age_ms = now_ms.saturating_sub(self.at_ms);
        self.is_on_paper && self.is_open && (0..PUMPING_MS).contains(&age_ms)
    }
}
