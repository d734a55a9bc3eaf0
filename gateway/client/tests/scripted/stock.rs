//! The scripted gateway's service for stock.

use std::pin::Pin;

use futures_util::Stream;
use quorate_proto::v1::{self, stock_server::Stock};
use tonic::{Request, Response, Status};

use super::gateway::{Gateway, bearer};

fn changed(request_id: String, stock: v1::ProductStock) -> Response<v1::StockResponse> {
    Response::new(v1::StockResponse {
        stock: Some(v1::ProductStock {
            updated_at: Some(prost_types::Timestamp::default()),
            ..stock
        }),
        request_id,
        repeated_answer: false,
        position: Some(v1::LogPosition::default()),
    })
}

/// Changes are recorded by their request ids; the answer repeats the requested values.
#[tonic::async_trait]
impl Stock for Gateway {
    async fn receive_stock(
        &self,
        request: Request<v1::ReceiveStockRequest>,
    ) -> Result<Response<v1::StockResponse>, Status> {
        let sent = request.get_ref().clone();
        self.act(sent.request_id.clone(), bearer(&request)).await?;
        let stock = v1::ProductStock {
            received: sent.quantity.into(),
            decimal: Some(v1::DecimalStock {
                received: sent.decimal_quantity,
                ..Default::default()
            }),
            product: sent.product,
            ..v1::ProductStock::default()
        };
        Ok(changed(sent.request_id, stock))
    }

    async fn adjust_stock(
        &self,
        request: Request<v1::AdjustStockRequest>,
    ) -> Result<Response<v1::StockResponse>, Status> {
        let sent = request.get_ref().clone();
        self.act(sent.request_id.clone(), bearer(&request)).await?;
        let stock = v1::ProductStock {
            adjusted: sent.delta.into(),
            decimal: Some(v1::DecimalStock {
                adjusted: sent.decimal_delta,
                ..Default::default()
            }),
            product: format!("{} {}", sent.reason, sent.note),
            ..v1::ProductStock::default()
        };
        Ok(changed(sent.request_id, stock))
    }

    async fn set_held(
        &self,
        _: Request<v1::SetHeldRequest>,
    ) -> Result<Response<v1::StockResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn change_held(
        &self,
        _: Request<v1::ChangeHeldRequest>,
    ) -> Result<Response<v1::StockResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn stop_sales(
        &self,
        _: Request<v1::StopSalesRequest>,
    ) -> Result<Response<v1::StockResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn resume_sales(
        &self,
        _: Request<v1::ResumeSalesRequest>,
    ) -> Result<Response<v1::StockResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn set_notice(
        &self,
        _: Request<v1::SetNoticeRequest>,
    ) -> Result<Response<v1::SetNoticeResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_statement(
        &self,
        _: Request<v1::GetStatementRequest>,
    ) -> Result<Response<v1::GetStatementResponse>, Status> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_stock(
        &self,
        request: Request<v1::GetStockRequest>,
    ) -> Result<Response<v1::GetStockResponse>, Status> {
        self.act("stock".to_owned(), bearer(&request)).await?;
        Ok(Response::new(v1::GetStockResponse {
            site_code: "11000001".to_owned(),
            site_type: "01".to_owned(),
            position: Some(v1::LogPosition::default()),
            ..v1::GetStockResponse::default()
        }))
    }

    type ListSiteSalesStream =
        Pin<Box<dyn Stream<Item = Result<v1::ListSiteSalesResponse, Status>> + Send>>;

    async fn list_site_sales(
        &self,
        request: Request<v1::ListSiteSalesRequest>,
    ) -> Result<Response<Self::ListSiteSalesStream>, Status> {
        self.authorize(bearer(&request))?;
        let pages = self.pages("sales", |_| {
            let mut sale = v1::SiteSale::default();
            sale.set_kind(v1::SaleKind::Paper);
            v1::ListSiteSalesResponse { sales: vec![sale] }
        });
        Ok(Response::new(Box::pin(pages)))
    }
}
