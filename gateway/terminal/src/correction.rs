//! A settlement or a void of an online sale that the ledger has acknowledged, kept in case the cluster loses it. Pure.
//!
//! When the cluster's history changes, it waits again as a [`Settlement`] or a [`StoredVoid`]. Invariants: it keeps its request id, so a
//! ledger that still has it repeats its answer, however late; the ledger has found the sale under its ID, so that is not mistyped.

use quorate_client::SaleLine;
use quorate_proto::{
    ids::{ProgramId, RequestId},
    v1::{Line, SealedCitizen, SettleRequest, VoidRequest},
};

use crate::{settlement::Settlement, stored_void::StoredVoid};

/// The last correction of a sale. Its encoding is part of the journal's format.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Correction {
    #[prost(string, tag = "1")]
    pub(crate) request_id: String,
    #[prost(string, tag = "2")]
    program: String,
    /// The ID, sealed for the sale's request id.
    #[prost(message, optional, tag = "3")]
    sealed: Option<SealedCitizen>,
    /// What was handed over. Empty for a void.
    #[prost(message, repeated, tag = "4")]
    lines: Vec<Line>,
    /// When it was first acknowledged, Unix milliseconds by the ledger's clock.
    #[prost(int64, tag = "5")]
    pub(crate) at_ms: i64,
}

impl Correction {
    pub(crate) fn new(
        request_id: RequestId,
        program: ProgramId,
        sealed: SealedCitizen,
        lines: &[SaleLine],
    ) -> Self {
        Self {
            request_id: request_id.to_string(),
            program: program.to_string(),
            sealed: Some(sealed),
            lines: SaleLine::to_messages(lines),
            at_ms: 0,
        }
    }

    pub(crate) fn of_void(request: VoidRequest) -> Self {
        Self {
            request_id: request.request_id,
            program: request.program,
            sealed: request.sealed_citizen,
            ..Self::default()
        }
    }

    pub(crate) fn lines(&self) -> Vec<SaleLine> {
        SaleLine::of_messages(&self.lines)
    }

    /// The void that sends it again. `None`: it is a settlement.
    pub(crate) fn as_void(&self, sale: RequestId) -> Option<StoredVoid> {
        self.lines.is_empty().then(|| StoredVoid {
            request: Some(VoidRequest {
                request_id: self.request_id.clone(),
                citizen: None,
                program: self.program.clone(),
                sale_request_id: sale.to_string(),
                sealed_citizen: self.sealed.clone(),
            }),
            at_ms: self.at_ms,
            refusal: None,
            may_lack_sale: true,
        })
    }

    /// The settlement that sends it again. `None`: it is a void.
    pub(crate) fn as_settlement(&self, sale: RequestId) -> Option<Settlement> {
        let request_id = RequestId::parse(&self.request_id).ok()?;
        (!self.lines.is_empty()).then(|| Settlement {
            request_id,
            sale,
            at_ms: self.at_ms,
            request: SettleRequest {
                request_id: self.request_id.clone(),
                program: self.program.clone(),
                sale_request_id: sale.to_string(),
                lines: self.lines.clone(),
                sealed_citizen: self.sealed.clone(),
                ..SettleRequest::default()
            },
            answer: None,
        })
    }
}
