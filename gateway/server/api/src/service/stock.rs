//! A site's own stock and sales.
//!
//! The site is that of the session, and "today" is its shard's day, not the gateway's.

use std::{sync::Arc, time::Duration};

use futures_util::stream::{BoxStream, try_unfold};
use quorate_gateway_access::{errors, lockout::Purpose};
use quorate_gateway_router::dispatch::Answered;
use quorate_proto::{
    command::CommandBody,
    ids::{RequestId, SiteCode},
    limits::PAGE_ROWS_MAX,
    outcome::StockOutcome,
    query::{Page, PageRequest, Query, StockAnswer},
    shard_map::ShardMap,
    stock::{ListedSale, StockChange, StockChangeKind},
    v1::{
        AdjustStockRequest, ChangeHeldRequest, GetStatementRequest, GetStatementResponse,
        GetStockRequest, GetStockResponse, ListSiteSalesRequest, ListSiteSalesResponse,
        ReceiveStockRequest, ResumeSalesRequest, SetHeldRequest, SetNoticeRequest,
        SetNoticeResponse, StockResponse, StopSalesRequest, stock_server::Stock,
    },
};
use tonic::{Request, Response, Status};

use super::{Services, Shared, TerminalCall, statements};
use crate::{answers, parse};

impl Services {
    /// `read` parses the message.
    async fn change<T: Sync>(
        &self,
        request: Request<T>,
        read: impl FnOnce(T, &ShardMap) -> Result<(RequestId, StockChangeKind), Status>,
    ) -> Result<(Answered<StockOutcome>, Arc<ShardMap>, RequestId), Status> {
        let shared = &*self.shared;
        let call = shared.terminal_call(&request).await?;
        let map = shared.shard_map(call.deadline).await?;
        let (request_id, kind) = read(request.into_inner(), &map)?;
        let site_code = call.session.site.code;
        let command = CommandBody::ChangeStock {
            site_code,
            change: StockChange {
                request_id,
                kind,
                at_ms: 0,
                device_id: Some(call.session.device),
            },
        };
        let changed = shared
            .write(site_code, command, Some(request_id), call.deadline)
            .await?;
        Ok((changed, map, request_id))
    }

    async fn change_product<T: Sync>(
        &self,
        request: Request<T>,
        read: impl FnOnce(T, &ShardMap) -> Result<(RequestId, StockChangeKind), Status>,
    ) -> Result<Response<StockResponse>, Status> {
        let (changed, map, request_id) = self.change(request, read).await?;
        answers::stock_changed(changed, &map, request_id).map(Response::new)
    }
}

/// The site as its shard knows it now.
pub async fn find(
    shared: &Shared,
    site_code: SiteCode,
    deadline: Duration,
) -> Result<Answered<StockAnswer>, Status> {
    let query = Query::Stock { site_code };
    shared.read(site_code, query, deadline).await
}

#[tonic::async_trait]
impl Stock for Services {
    async fn receive_stock(
        &self,
        request: Request<ReceiveStockRequest>,
    ) -> Result<Response<StockResponse>, Status> {
        self.change_product(request, parse::stock::received).await
    }

    async fn adjust_stock(
        &self,
        request: Request<AdjustStockRequest>,
    ) -> Result<Response<StockResponse>, Status> {
        let request = self.shared.screened(request);
        self.change_product(request, parse::stock::adjusted).await
    }

    async fn set_held(
        &self,
        request: Request<SetHeldRequest>,
    ) -> Result<Response<StockResponse>, Status> {
        self.change_product(request, parse::stock::held).await
    }

    async fn change_held(
        &self,
        request: Request<ChangeHeldRequest>,
    ) -> Result<Response<StockResponse>, Status> {
        self.change_product(request, parse::stock::held_changed)
            .await
    }

    async fn stop_sales(
        &self,
        request: Request<StopSalesRequest>,
    ) -> Result<Response<StockResponse>, Status> {
        let read = |stop: StopSalesRequest, map: &ShardMap| {
            parse::stock::stopped(&stop.request_id, &stop.product, true, map)
        };
        self.change_product(request, read).await
    }

    async fn resume_sales(
        &self,
        request: Request<ResumeSalesRequest>,
    ) -> Result<Response<StockResponse>, Status> {
        let read = |resume: ResumeSalesRequest, map: &ShardMap| {
            parse::stock::stopped(&resume.request_id, &resume.product, false, map)
        };
        self.change_product(request, read).await
    }

    async fn set_notice(
        &self,
        request: Request<SetNoticeRequest>,
    ) -> Result<Response<SetNoticeResponse>, Status> {
        let request = self.shared.screened(request);
        let read = |message, _: &ShardMap| parse::stock::notice(message);
        let (changed, _, request_id) = self.change(request, read).await?;
        answers::notice_set(changed, request_id).map(Response::new)
    }

    async fn get_stock(
        &self,
        request: Request<GetStockRequest>,
    ) -> Result<Response<GetStockResponse>, Status> {
        let shared = &*self.shared;
        let call = shared.terminal_call(&request).await?;
        let found = find(shared, call.session.site.code, call.deadline).await?;
        let site = found.answer.site.ok_or_else(errors::site_unknown)?;
        let map = shared.shard_map(call.deadline).await?;
        Ok(Response::new(answers::site_stock(
            site,
            &map,
            found.answer.now_ms,
            found.position,
        )))
    }

    async fn get_statement(
        &self,
        request: Request<GetStatementRequest>,
    ) -> Result<Response<GetStatementResponse>, Status> {
        let shared = &*self.shared;
        let TerminalCall { session, deadline } = shared.terminal_call(&request).await?;
        let lines = statements::of_own_site(shared, request.get_ref(), session.site.code, deadline);
        Ok(Response::new(GetStatementResponse {
            lines: lines.await?,
        }))
    }

    type ListSiteSalesStream = BoxStream<'static, Result<ListSiteSalesResponse, Status>>;

    async fn list_site_sales(
        &self,
        request: Request<ListSiteSalesRequest>,
    ) -> Result<Response<Self::ListSiteSalesStream>, Status> {
        let shared = self.shared.clone();
        let TerminalCall { session, deadline } = shared.terminal_call(&request).await?;
        let place = shared.admission.admit_list(&session)?;
        let site_code = session.site.code;
        let map = shared.shard_map(deadline).await?;
        let zone = match request.get_ref().program.as_str() {
            "" => parse::default_program(&map)?.zone(),
            id => parse::program(&map, id)?.zone(),
        };
        let found = find(&shared, site_code, deadline).await?.answer;
        if found.site.is_none() {
            return Err(errors::site_unknown());
        }
        let sold = parse::stock::day(&request.get_ref().date, zone, found.now_ms)?;

        let first_page = (shared, place, Some(Vec::new()));
        let pages = try_unfold(first_page, move |(shared, place, after)| async move {
            let Some(after) = after else {
                return Ok(None);
            };
            shared
                .check_access(&session, Purpose::Other, deadline)
                .await?;
            let query = Query::SiteSales {
                site_code,
                sold,
                page: PageRequest {
                    after,
                    rows_max: PAGE_ROWS_MAX,
                },
            };
            let page: Answered<Page<ListedSale>> = shared.read(site_code, query, deadline).await?;
            let Page { rows, next } = page.answer;
            let map = shared.shard_map(deadline).await?;
            let in_full = shared.shows_purchases_in_full();
            let shown = |sale| answers::site_sale(sale, &map, in_full);
            let response = ListSiteSalesResponse {
                sales: rows.into_iter().map(shown).collect(),
            };
            let next = (!next.is_empty()).then_some(next);
            Ok(Some((response, (shared, place, next))))
        });
        Ok(Response::new(Box::pin(pages)))
    }
}
