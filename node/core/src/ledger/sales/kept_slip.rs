//! The row of a slip that awaits an operator's decision; [`super::unconfirmed`] has the commands.

use minicbor::{Decode, Encode};
use quorate_proto::{
    command::RecordSlip,
    ids::{ClusterVersion, ProductId},
    register::RegisterRow,
    sale::{Confirmation, DenialReason, Sale, SaleDetails, SaleKind, VoidAttempt},
};

use crate::{codec::Stored, ledger::legacy::versions, limits};

/// A slip that no operator has confirmed. It has more units than one sale may have, or is so old that it may be a duplicate.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct UnconfirmedSlip {
    /// As it was uploaded.
    #[n(0)]
    pub slip: RecordSlip,
    /// What was sold, also if the slip does not name it.
    #[n(1)]
    pub product: ProductId,
    /// Unix milliseconds.
    #[n(2)]
    pub uploaded_at_ms: i64,
    /// Set if an operator rejected it.
    #[n(3)]
    pub rejected: Option<VoidAttempt>,
    /// Whether reports leave it out: it is a copy of a slip under the previous pepper, or its copy was reviewed, or it was
    /// booked without a record.
    #[n(4)]
    pub unlisted: bool,
    /// The holder's row when it was sold. The record may have erased that by the time the slip is decided.
    #[n(5)]
    pub row_then: Option<RegisterRow>,
    /// The sale with `or_less` of which the slip says what was handed over. That may be erased too.
    #[n(6)]
    pub grant: Option<Box<Sale>>,
    /// Set if it was confirmed without the holder's record: the sale as its site reports it.
    #[n(7)]
    pub booked: Option<Box<Sale>>,
}

impl UnconfirmedSlip {
    /// Whether reports list it as waiting for an operator's decision.
    #[must_use]
    pub fn is_awaited(&self) -> bool {
        self.rejected.is_none() && !self.unlisted
    }

    /// Whether it can be listed and reviewed: for as long as it is awaited, and otherwise inside the retention time.
    #[must_use]
    pub fn is_live(&self, version: ClusterVersion, now_ms: i64) -> bool {
        if !versions::keeps_awaited_slips(version) {
            return self.is_younger_than(limits::RETENTION_MS, now_ms);
        }
        self.is_awaited() || self.last_changed_ms() > now_ms.saturating_sub(limits::RETENTION_MS)
    }

    /// When it was sold, uploaded, rejected or booked, whichever is latest. Unix milliseconds.
    #[must_use]
    pub fn last_changed_ms(&self) -> i64 {
        let rejected_ms = self.rejected.as_ref().map_or(0, |it| it.decided_at_ms);
        let booked_ms = self.booked.as_ref().map_or(0, |it| it.recorded_at_ms);
        let uploaded_ms = self.uploaded_at_ms.max(self.slip.sold_at_ms);
        uploaded_ms.max(rejected_ms).max(booked_ms)
    }

    /// Whether it expired long ago; see [`limits::DELETION_MS`].
    #[must_use]
    pub fn is_deletable(&self, now_ms: i64) -> bool {
        !self.is_younger_than(limits::DELETION_MS, now_ms)
    }

    fn is_younger_than(&self, age_ms: i64, now_ms: i64) -> bool {
        let kept_from_ms = self.uploaded_at_ms.max(self.slip.sold_at_ms);
        kept_from_ms > now_ms.saturating_sub(age_ms)
    }

    /// When the sale counts as made, Unix milliseconds.
    #[must_use]
    pub fn sold_at_ms(&self) -> i64 {
        self.slip.counts_at_ms(self.uploaded_at_ms)
    }

    /// The sale that it would be.
    #[must_use]
    pub fn into_sale(self) -> Sale {
        let sold_at_ms = self.sold_at_ms();
        let RecordSlip {
            request_id,
            sale,
            sold_at_ms: dated_ms,
            ..
        } = self.slip;
        let details = sale.terms.map(|terms| SaleDetails {
            more: terms.more,
            exception: terms.exception,
            ..SaleDetails::default()
        });
        Sale {
            request_id,
            goods: sale.goods,
            site: sale.site,
            sold_at_ms,
            recorded_at_ms: self.uploaded_at_ms,
            kind: SaleKind::Paper,
            remaining: 0,
            limit: 0,
            rule: None,
            over_by: 0,
            next_eligible_ms: None,
            proxy_ground: sale.proxy.map(|proxy| proxy.ground),
            irregularity: Some(DenialReason::QuantityTooLarge),
            confirmation: Some(Confirmation::Awaited),
            void_attempts: self.rejected.into_iter().collect(),
            postdated_ms: (dated_ms > sold_at_ms).then_some(dated_ms),
            copied: None,
            details: details.map(Box::new),
            day: None,
            flags: None,
            misdated: None,
        }
    }
}

impl Stored for UnconfirmedSlip {
    const NAME: &'static str = "unconfirmed slip";
}
