//! The sale that a caller asks for, and the messages that carry it.
//!
//! [`sale_message`] fills the fields that a check, a record and a slip share. [`SaleRequest`] is the older form of an
//! [`Order`](crate::Order).

use quorate_proto::{
    ids::{GroundId, ProductId, ProgramId, RequestId},
    national_id::IdFault,
    status::ErrorReason,
    v1,
};

use crate::{error::Rejection, national_id::NationalId};

/// A sale to check, to record, or to write on a slip.
#[derive(Clone, Debug)]
pub struct SaleRequest {
    /// The person whose ration is charged.
    pub citizen: NationalId,
    /// The ration program.
    pub program: ProgramId,
    /// `None`: the program's first product.
    pub product: Option<ProductId>,
    /// Whole units.
    pub quantity: u32,
    /// Set if another person buys for the citizen.
    pub proxy: Option<Proxy>,
}

/// A person who buys for the citizen.
#[derive(Clone, Debug)]
pub struct Proxy {
    /// One of the grounds that the rule in force lists; the clerk has seen the papers.
    pub ground: GroundId,
    /// Needed only where the rule accepts the buyer's day as well; never recorded.
    pub buyer: Option<NationalId>,
}

/// A recorded sale, as a request names it that undoes or settles it.
#[derive(Clone, Debug)]
pub struct RecordedSale {
    /// The person whose ration was charged.
    pub citizen: NationalId,
    /// The ration program.
    pub program: ProgramId,
    /// The request that recorded the sale.
    pub request_id: RequestId,
}

/// A message with the fields that all messages of a sale share, and those given.
macro_rules! sale_message {
    ($message:ident, $sale:expr, $($field:ident: $value:expr),* $(,)?) => {{
        let sale: &$crate::sale::SaleRequest = $sale;
        quorate_proto::v1::$message {
            program: sale.program.to_string(),
            product: sale.product.map_or_else(String::new, |id| id.to_string()),
            quantity: sale.quantity,
            $($field: $value,)*
            ..Default::default()
        }
    }};
}
pub(crate) use sale_message;

impl SaleRequest {
    /// A sale of the program's first product to the person at the counter.
    #[must_use]
    pub const fn new(citizen: NationalId, program: ProgramId, quantity: u32) -> Self {
        Self {
            citizen,
            program,
            product: None,
            quantity,
            proxy: None,
        }
    }

    /// Every method that sells calls this first.
    ///
    /// # Errors
    /// The ID of the citizen or the buyer [is mistyped](NationalId::is_mistyped).
    pub fn require_check_digits(&self) -> Result<(), Rejection> {
        let buyer = self.proxy.as_ref().and_then(|it| it.buyer.as_ref());
        let (field, whose) = if self.citizen.is_mistyped() {
            ("citizen.number", "")
        } else if buyer.is_some_and(NationalId::is_mistyped) {
            ("proxy.buyer.number", "the buyer's ID: ")
        } else {
            return Ok(());
        };
        Err(Rejection {
            reason: Some(ErrorReason::InvalidCitizenId),
            message: format!("{whose}{}", IdFault::CheckDigit),
            field: Some(field.to_owned()),
        })
    }

    pub(crate) fn to_check(&self) -> v1::CheckRequest {
        sale_message!(CheckRequest, self, citizen: Some(self.citizen.to_message()), proxy: self.proxy())
    }

    pub(crate) fn to_record(&self, request_id: RequestId) -> v1::RecordRequest {
        sale_message!(
            RecordRequest, self,
            request_id: request_id.to_string(),
            citizen: Some(self.citizen.to_message()),
            proxy: self.proxy(),
        )
    }

    fn proxy(&self) -> Option<v1::Proxy> {
        self.proxy.as_ref().map(|proxy| v1::Proxy {
            ground: proxy.ground.to_string(),
            buyer: proxy.buyer.as_ref().map(NationalId::to_message),
        })
    }
}
