//! The scripted gateway's service for operators. It has only the methods that tests call, so it routes them itself.

use std::{
    convert::Infallible,
    task::{Context, Poll},
};

use futures_util::{
    FutureExt as _, Stream, StreamExt as _, TryStreamExt as _, future::BoxFuture, stream,
};
use prost::Message;
use quorate_proto::{admin, v1};
use tonic::{
    Request, Response, Status, Streaming,
    body::Body,
    codegen::{BoxStream, Service},
    server::{Grpc, NamedService},
};
use tonic_prost::ProstCodec;

use super::gateway::{Gateway, until_error};

#[derive(Clone)]
pub(crate) struct AdminServer(pub(crate) Gateway);

impl NamedService for AdminServer {
    const NAME: &'static str = admin::admin_server::SERVICE_NAME;
}

impl Service<http::Request<Body>> for AdminServer {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, call: http::Request<Body>) -> Self::Future {
        let gateway = self.0.clone();
        let method = call.uri().path().rsplit('/').next().unwrap().to_owned();
        match &*method {
            "GetStatus" => serve(gateway, call, |_, _: admin::GetStatusRequest| {
                stream::iter([Ok(status())])
            }),
            "SuspendSite" => serve(gateway, call, |gateway, request| {
                stream::once(suspend_site(gateway, request))
            }),
            "CorrectSale" => serve(gateway, call, |gateway, request| {
                stream::once(correct_sale(gateway, request))
            }),
            "ImportSites" => serve(gateway, call, |gateway, request| {
                stream::once(import_sites(gateway, request))
            }),
            "ReportOverQuota" => serve(gateway, call, report_over_quota),
            "ReportDaily" => serve(gateway, call, report_daily),
            "ImportRows" => serve(gateway, call, import_rows),
            "RestoreBackup" => serve(gateway, call, |gateway, request| {
                stream::once(restore_backup(gateway, request))
            }),
            other => panic!("{other} is not scripted"),
        }
    }
}

/// Answers each message of a call, until the first error. On the wire, a unary call is a stream of one message.
fn serve<
    In: Message + Default + 'static,
    Out: Message + 'static,
    Answers: Stream<Item = Result<Out, Status>> + Send + 'static,
>(
    gateway: Gateway,
    call: http::Request<Body>,
    answer: fn(Gateway, In) -> Answers,
) -> BoxFuture<'static, Result<http::Response<Body>, Infallible>> {
    let service = tower::service_fn(move |requests: Request<Streaming<In>>| {
        let gateway = gateway.clone();
        let answers = requests
            .into_inner()
            .map_ok(move |request| answer(gateway.clone(), request));
        let answers: BoxStream<Out> = Box::pin(until_error(answers.try_flatten()));
        std::future::ready(Ok(Response::new(answers)))
    });
    async move {
        Ok(Grpc::new(ProstCodec::default())
            .streaming(service, call)
            .await)
    }
    .boxed()
}

/// Only the third gateway could take an operator's call and drop its fields.
fn status() -> admin::GetStatusResponse {
    use admin::GatewayState::{Gone, Ready};
    let gateway =
        |(name, release, state): (&str, &str, admin::GatewayState)| admin::GatewayStatus {
            name: name.to_owned(),
            release: release.to_owned(),
            state: state.into(),
            ..admin::GatewayStatus::default()
        };
    let gateways = [
        ("new", "2.0.0", Ready),
        ("stopped", "1.2.0", Gone),
        ("old", "1.2.0", Ready),
    ];
    admin::GetStatusResponse {
        gateways: gateways.map(gateway).into(),
        ..admin::GetStatusResponse::default()
    }
}

async fn suspend_site(
    gateway: Gateway,
    request: admin::SuspendSiteRequest,
) -> Result<admin::SuspendSiteResponse, Status> {
    let changed = request.suspended;
    gateway.act(request.site_code, None).await?;
    Ok(admin::SuspendSiteResponse { changed })
}

async fn correct_sale(
    gateway: Gateway,
    request: admin::CorrectSaleRequest,
) -> Result<admin::CorrectSaleResponse, Status> {
    gateway.act(request.request_id.clone(), None).await?;
    let result = Some(v1::VoidResponse {
        voided: true,
        quantity: 2,
        decided_at: Some(prost_types::Timestamp::default()),
        position: Some(v1::LogPosition::default()),
        request_id: request.request_id,
        ..v1::VoidResponse::default()
    });
    Ok(admin::CorrectSaleResponse { result })
}

/// Batches are recorded by the code of their first site.
async fn import_sites(
    gateway: Gateway,
    batch: admin::ImportSitesRequest,
) -> Result<admin::ImportSitesResponse, Status> {
    gateway.act(batch.sites[0].code.clone(), None).await?;
    Ok(admin::ImportSitesResponse {
        added: batch.sites.len() as u32,
        ..admin::ImportSitesResponse::default()
    })
}

/// Batches are recorded by their index and first line. A heartbeat precedes each response, which counts the rows.
fn import_rows(
    gateway: Gateway,
    request: admin::ImportRowsRequest,
) -> impl Stream<Item = Result<admin::ImportRowsResponse, Status>> {
    let heartbeat = admin::ImportRowsResponse {
        is_heartbeat: true,
        ..admin::ImportRowsResponse::default()
    };
    stream::iter([Ok(heartbeat)]).chain(stream::once(async move {
        if let Some(first) = request.rows.first() {
            let batch = format!("{}:{}", request.batch, first.line);
            gateway.act(batch, None).await?;
        }
        Ok(admin::ImportRowsResponse {
            refused: vec![admin::RefusedRow::default(); request.rows.len()],
            ..admin::ImportRowsResponse::default()
        })
    }))
}

async fn restore_backup(
    gateway: Gateway,
    _: admin::RestoreBackupRequest,
) -> Result<admin::RestoreBackupResponse, Status> {
    gateway.act("step".to_owned(), None).await?;
    Ok(admin::RestoreBackupResponse {})
}

fn report_over_quota(
    gateway: Gateway,
    _: admin::ReportOverQuotaRequest,
) -> impl Stream<Item = Result<admin::ReportOverQuotaResponse, Status>> {
    gateway.pages("over quota", |page| {
        let sale = admin::OverQuotaSale {
            over_by: page.into(),
            ..admin::OverQuotaSale::default()
        };
        admin::ReportOverQuotaResponse { sales: vec![sale] }
    })
}

fn report_daily(
    gateway: Gateway,
    _: admin::ReportDailyRequest,
) -> impl Stream<Item = Result<admin::ReportDailyResponse, Status>> {
    gateway.pages("day", |page| {
        let day = admin::DailyCounts {
            date: format!("2020-03-{:02}", 8 + page),
            ..admin::DailyCounts::default()
        };
        admin::ReportDailyResponse { days: vec![day] }
    })
}
