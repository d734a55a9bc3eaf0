//! The holder, the program and the proxy of a sale, with a whole quantity of one product.

use quorate_proto::{
    ids::{GroundId, ProductId, ProgramId, RequestId},
    national_id::IdFault,
    status::ErrorReason,
};

use crate::{error::Rejection, national_id::NationalId};

/// A sale to check, to record, or to write on a slip. It converts into a [plain](crate::Order::is_plain) order.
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
        let message = format!("{whose}{}", IdFault::CheckDigit);
        Err(Rejection::new(ErrorReason::InvalidCitizenId, message).of_field(field))
    }
}
