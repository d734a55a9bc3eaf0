//! Methods that newer ones have superseded. Each names its successor.

use std::time::Duration;

use quorate_client::SaleRequest;
use quorate_proto::ids::RequestId;

use crate::{
    online::Online,
    point_of_sale::{PaperReceipt, PointOfSale, SellError, Sold},
    rules::{self, Review},
    slips::Slips,
};

impl<O: Online> PointOfSale<O> {
    /// The older form of [`PointOfSale::review_order`], for a whole quantity of one product.
    #[must_use]
    pub fn review(&self, sale: &SaleRequest) -> Review {
        self.review_order(&sale.clone().into(), None)
    }

    /// The older form of [`PointOfSale::sell_order`], for a whole quantity of one product.
    ///
    /// # Errors
    /// See [`SellError`]: nothing was sold.
    pub async fn sell(
        &self,
        request_id: RequestId,
        sale: &SaleRequest,
        patience: Duration,
    ) -> Result<Sold, SellError> {
        self.sell_order(request_id, &sale.clone().into(), patience)
            .await
    }

    /// The older form of [`PointOfSale::sell_order_on_paper`], for a whole quantity of one product.
    ///
    /// # Errors
    /// See [`SellError`]: nothing was sold.
    pub fn sell_on_paper(
        &self,
        request_id: RequestId,
        sale: &SaleRequest,
        cause: String,
        maybe_recorded: bool,
    ) -> Result<PaperReceipt, SellError> {
        self.sell_order_on_paper(request_id, &sale.clone().into(), cause, maybe_recorded)
    }
}

impl Slips {
    /// The older form of [`Slips::review_order`]. It applies only the stored rule, and ignores what this terminal remembers of the
    /// customer.
    #[must_use]
    pub fn review(&self, sale: &SaleRequest, now_ms: i64) -> Review {
        let at_ms = self.ledger_time_ms(now_ms);
        rules::review(sale, self.period_at(sale.program, at_ms), at_ms)
    }
}
