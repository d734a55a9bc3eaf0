//! The stock of a terminal's site.
//!
//! Every change names its product, because a gateway would otherwise take one of the default program. The caller keeps the
//! request id of a change until it knows the outcome. A quantity is an integer, an `Amount` or a [`StockQuantity`].

use std::time::Duration;

use quorate_proto::{
    ids::{ProductId, RequestId},
    v1,
};

use crate::{
    error::{ReadError, WriteError},
    order::text_of,
    rpc::StockClient,
    stock_quantity::StockQuantity,
    terminal::Terminal,
};

impl Terminal {
    /// The site, and its stock of every product.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn stock(&self, time_limit: Duration) -> Result<v1::GetStockResponse, ReadError> {
        self.read(v1::GetStockRequest {}, StockClient::get_stock, time_limit)
            .await
    }

    /// The site's sales of all programs on one day, oldest first. `date` is today or yesterday in the time zone of
    /// [its program](Terminal::program); `None`: today.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn site_sales(
        &self,
        date: Option<jiff::civil::Date>,
        time_limit: Duration,
    ) -> Result<Vec<v1::SiteSale>, ReadError> {
        let request = v1::ListSiteSalesRequest {
            date: text_of(date),
            program: text_of(self.defaults().program),
        };
        let pages = self.pages(request, StockClient::list_site_sales, time_limit);
        let (mut pages, mut sales) = (pages.await?, Vec::new());
        while let Some(page) = pages.next().await? {
            sales.extend(page.sales);
        }
        Ok(sales)
    }

    /// Adds received goods.
    ///
    /// ```no_run
    /// # use quorate_client::{TIME_LIMIT, Terminal};
    /// # async fn goods_in(terminal: Terminal) -> Result<(), Box<dyn std::error::Error>> {
    /// let product = terminal.product(TIME_LIMIT).await?;
    /// terminal.receive_stock(terminal.new_request_id(), product, 250, TIME_LIMIT).await?;
    /// // A number ticket for two is handed out.
    /// terminal.change_held(terminal.new_request_id(), product, 2, TIME_LIMIT).await?;
    /// for stock in terminal.stock(TIME_LIMIT).await?.products {
    ///     println!("{}: {} on hand, {} held", stock.product, stock.on_hand, stock.held);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn receive_stock(
        &self,
        request_id: RequestId,
        product: ProductId,
        quantity: impl Into<StockQuantity>,
        time_limit: Duration,
    ) -> Result<v1::StockResponse, WriteError> {
        let (quantity, decimal_quantity) = quantity.into().fields();
        let request = v1::ReceiveStockRequest {
            request_id: request_id.to_string(),
            product: product.to_string(),
            quantity,
            decimal_quantity,
        };
        self.write(request_id, request, StockClient::receive_stock, time_limit)
            .await
    }

    /// Corrects the stock by `delta` units. The reason `Other` needs a `note`.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn adjust_stock(
        &self,
        request_id: RequestId,
        product: ProductId,
        delta: impl Into<StockQuantity>,
        reason: v1::AdjustmentReason,
        note: &str,
        time_limit: Duration,
    ) -> Result<v1::StockResponse, WriteError> {
        let (delta, decimal_delta) = delta.into().fields();
        let request = v1::AdjustStockRequest {
            request_id: request_id.to_string(),
            product: product.to_string(),
            delta,
            reason: reason.into(),
            note: note.to_owned(),
            decimal_delta,
        };
        self.write(request_id, request, StockClient::adjust_stock, time_limit)
            .await
    }

    /// Sets how many units are held back for number tickets.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn set_held(
        &self,
        request_id: RequestId,
        product: ProductId,
        held: impl Into<StockQuantity>,
        time_limit: Duration,
    ) -> Result<v1::StockResponse, WriteError> {
        let (held, decimal_held) = held.into().fields();
        let request = v1::SetHeldRequest {
            request_id: request_id.to_string(),
            product: product.to_string(),
            held,
            decimal_held,
        };
        self.write(request_id, request, StockClient::set_held, time_limit)
            .await
    }

    /// Holds back `delta` more units, or fewer once a ticket is used. It keeps what the site's other terminals have changed.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn change_held(
        &self,
        request_id: RequestId,
        product: ProductId,
        delta: impl Into<StockQuantity>,
        time_limit: Duration,
    ) -> Result<v1::StockResponse, WriteError> {
        let (delta, decimal_delta) = delta.into().fields();
        let request = v1::ChangeHeldRequest {
            request_id: request_id.to_string(),
            product: product.to_string(),
            delta,
            decimal_delta,
        };
        self.write(request_id, request, StockClient::change_held, time_limit)
            .await
    }

    /// Shows the public that sales of a product are paused.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn stop_sales(
        &self,
        request_id: RequestId,
        product: ProductId,
        time_limit: Duration,
    ) -> Result<v1::StockResponse, WriteError> {
        let request = v1::StopSalesRequest {
            request_id: request_id.to_string(),
            product: product.to_string(),
        };
        self.write(request_id, request, StockClient::stop_sales, time_limit)
            .await
    }

    /// Ends the pause.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn resume_sales(
        &self,
        request_id: RequestId,
        product: ProductId,
        time_limit: Duration,
    ) -> Result<v1::StockResponse, WriteError> {
        let request = v1::ResumeSalesRequest {
            request_id: request_id.to_string(),
            product: product.to_string(),
        };
        self.write(request_id, request, StockClient::resume_sales, time_limit)
            .await
    }

    /// Publishes a notice of one line. An empty one removes it.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn set_notice(
        &self,
        request_id: RequestId,
        notice: &str,
        time_limit: Duration,
    ) -> Result<v1::SetNoticeResponse, WriteError> {
        let request = v1::SetNoticeRequest {
            request_id: request_id.to_string(),
            notice: notice.to_owned(),
        };
        self.write(request_id, request, StockClient::set_notice, time_limit)
            .await
    }
}
