//! A settlement as the journal keeps it, and how far it has come. Pure.
//!
//! Invariant: it is sent only after the slip of its sale, if there is one, has had its outcome.

use prost::Message as _;
use quorate_client::{SaleLine, SignedSlip, TerminalIdentity};
use quorate_proto::{
    ids::RequestId,
    quantity::Amount,
    v1::{SettleRefusal, SettleRequest, SettleResponse},
};

use crate::own_sale::OwnSale;

/// What was handed over of a sale.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Settlement {
    /// Names the settlement, however often it is sent.
    pub request_id: RequestId,
    /// Names the sale.
    pub sale: RequestId,
    /// When it was stored, Unix milliseconds by the ledger's clock.
    pub at_ms: i64,
    /// It has the ID in sealed form only.
    pub request: SettleRequest,
    /// `None`: it waits.
    pub answer: Option<SettleResponse>,
}

/// The result of [`PointOfSale::settle`](crate::PointOfSale::settle).
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Settling {
    /// A gateway answered; it may have refused.
    Answered(SettleResponse),
    /// The sale's slip says what was handed over, or is undone if that was nothing. [`hand_in`](crate::hand_in) uploads it.
    OnSlip,
    /// The settlement is in the journal, and [`hand_in`](crate::hand_in) sends it.
    Waiting,
}

impl Settlement {
    /// What was handed over.
    #[must_use]
    pub fn lines(&self) -> Vec<SaleLine> {
        SaleLine::of_messages(&self.request.lines)
    }

    /// Whether the ledger has refused it, and keeps the sale as it was.
    #[must_use]
    pub fn is_refused(&self) -> bool {
        self.answer.as_ref().is_some_and(|answer| !answer.settled)
    }

    /// Whether a slip with the request id of the online sale `own` must take its place. The ledger takes that after 24 hours too, with
    /// more than was granted, and if it has lost the sale. A slip cannot say that nothing was handed over.
    pub(crate) fn needs_slip(&self, own: &OwnSale) -> bool {
        let fits = match self.answer.as_ref().map(SettleResponse::refusal) {
            Some(SettleRefusal::TooLate | SettleRefusal::MoreThanSold) => true,
            // With a mistyped ID, the slip would be a second sale, to somebody else.
            None | Some(SettleRefusal::SaleNotFound) => self.has_id_of(own),
            Some(_) => false,
        };
        fits && !self.is_nothing()
    }

    /// That slip. It has the time of the grant, which is the ledger's own, whatever this machine's clock shows.
    pub(crate) fn slip(
        &self,
        own: &OwnSale,
        sequence: u64,
        by: &TerminalIdentity,
    ) -> Option<SignedSlip> {
        let (program, citizen) = (
            own.program.parse().ok()?,
            self.request.sealed_citizen.clone()?,
        );
        let lines = self.lines();
        Some(SignedSlip::settling(
            self.sale, program, citizen, &lines, sequence, own.at_ms, by,
        ))
    }

    /// Whether its ID is the one that was stored with the sale, and so cannot be mistyped.
    pub(crate) fn has_id_of(&self, own: &OwnSale) -> bool {
        own.sealed.is_some() && own.sealed == self.request.sealed_citizen
    }

    /// Whether it was refused by a ledger that counts what it says all the same.
    pub(crate) fn is_needless(&self, is_own_id: bool) -> bool {
        let Some(answer) = &self.answer else {
            return false;
        };
        match answer.refusal() {
            SettleRefusal::AlreadyVoided => self.is_nothing(),
            SettleRefusal::SaleNotFound => self.is_nothing() && is_own_id,
            SettleRefusal::AlreadySettled | SettleRefusal::TooLate => {
                SaleLine::of_answer(&answer.lines) == self.lines()
            }
            _ => false,
        }
    }

    /// Whether the answer to a settlement that was sent again leaves nothing to do. One that is too late leaves the sale open.
    pub(crate) fn is_confirmed(&self) -> bool {
        self.answer.as_ref().is_some_and(|answer| {
            answer.settled || (answer.refusal() != SettleRefusal::TooLate && self.is_needless(true))
        })
    }

    fn is_nothing(&self) -> bool {
        self.lines().iter().all(|it| it.quantity == Amount::ZERO)
    }

    /// The answer for a sale that the ledger cannot have.
    pub(crate) fn not_found(&self) -> SettleResponse {
        SettleResponse {
            request_id: self.request_id.to_string(),
            refusal: SettleRefusal::SaleNotFound.into(),
            ..SettleResponse::default()
        }
    }

    /// The instant (8 bytes, big-endian), the request after its length (a varint), then the answer, if there is one.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let request = self.request.encode_length_delimited_to_vec();
        let answer = self.answer.as_ref().map(SettleResponse::encode_to_vec);
        [
            &self.at_ms.to_be_bytes()[..],
            &request,
            &answer.unwrap_or_default(),
        ]
        .concat()
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (at_ms, mut rest) = bytes.split_first_chunk()?;
        let request = SettleRequest::decode_length_delimited(&mut rest).ok()?;
        let answer = match rest {
            [] => None,
            bytes => Some(
                SettleResponse::decode(bytes)
                    .ok()
                    .filter(SettleResponse::is_decided)?,
            ),
        };
        Some(Self {
            request_id: RequestId::parse(&request.request_id).ok()?,
            sale: RequestId::parse(&request.sale_request_id).ok()?,
            at_ms: i64::from_be_bytes(*at_ms),
            request,
            answer,
        })
    }
}
