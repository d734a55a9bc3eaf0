//! Connections to nodes over TLS and gRPC.

use std::{
    error::Error as _,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures_util::{FutureExt as _, Stream, StreamExt as _, stream::BoxStream};
use quorate_link::{
    ChannelOptions, TlsClient,
    client::cause_of,
    env::BoxFuture,
    identity::{NODE_SERVER_NAME, node_server_name},
};
use quorate_proto::{
    ids::NodeId,
    internal::{
        ActivityRequest, ActivityResponse, AllowFoundingRequest, AuditStockRequest,
        AuditStockResponse, ClusterEvent, CommandFrame, CopyShardRequest, DigestRequest,
        DigestResponse, GatewayReport, InventoryRequest, InventoryResponse, KeepCheckpointsRequest,
        KeptSalesRequest, KeptSalesResponse, ProposeSystemRequest, ProposeSystemResponse,
        RepairSystemRequest, RepairSystemResponse, ReplyFrame, SiteFrame, SnapshotFrame,
        StatusRequest, StatusResponse, WatchRequest, WatchSitesRequest,
        cluster_client::ClusterClient, shard_client::ShardClient,
    },
    status::{ErrorReason, reason_of},
};
use tonic::{Code, Request, Response, Status, Streaming, transport::Channel};

use super::dial::{
    Call, Dial, Incoming, LinkError, NodeCallError, NodeConnection, Opening, Parts, SystemError,
};
use crate::limits;

/// Dials nodes with the gateway's certificate.
pub struct GrpcDial {
    /// The gateway's certificate and the cluster's authorities.
    pub tls: TlsClient,
}

impl Dial for GrpcDial {
    fn dial(
        &self,
        node: Option<NodeId>,
        address: &str,
    ) -> BoxFuture<'static, Result<Arc<dyn NodeConnection>, LinkError>> {
        let (tls, address) = (self.tls.clone(), address.to_owned());
        let name = node.map_or_else(|| NODE_SERVER_NAME.to_owned(), node_server_name);
        let options = ChannelOptions {
            connect_timeout: limits::NODE_CONNECT_TIMEOUT,
            keepalive_interval: Some(limits::NODE_KEEPALIVE_INTERVAL),
            keepalive_timeout: limits::NODE_KEEPALIVE_TIMEOUT,
            ..ChannelOptions::default()
        };
        async move {
            let connected = tls.connect_persistently(&address, &name, options).await;
            let channel = connected.map_err(LinkError::new)?;
            Ok(Arc::new(GrpcConnection { channel }) as Arc<dyn NodeConnection>)
        }
        .boxed()
    }
}

struct GrpcConnection {
    channel: Channel,
}

impl GrpcConnection {
    fn cluster(&self) -> ClusterClient<Channel> {
        ClusterClient::new(self.channel.clone())
    }
}

/// A named type: for an anonymous one the compiler cannot prove that the future is `Send`.
struct Outgoing<T>(BoxStream<'static, T>);

impl<T> Stream for Outgoing<T> {
    type Item = T;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        self.0.poll_next_unpin(cx)
    }
}

fn opened<T: Send + 'static>(
    answered: Result<Response<Streaming<T>>, Status>,
) -> Result<Incoming<T>, LinkError> {
    let broken = |status: Status| LinkError::new(in_words(&status));
    let messages = answered.map_err(broken)?.into_inner();
    let messages = messages.map(move |message| message.map_err(broken));
    Ok(messages.boxed())
}

/// A request with a deadline.
fn timed<T>(message: T, time_limit: Duration) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(time_limit);
    request
}

impl NodeConnection for GrpcConnection {
    fn exchange(&self, commands: BoxStream<'static, CommandFrame>) -> Opening<ReplyFrame> {
        let mut client = ShardClient::new(self.channel.clone())
            .max_decoding_message_size(limits::REPLY_FRAME_BYTES_MAX);
        async move { opened(client.exchange(Outgoing(commands)).await) }.boxed()
    }

    fn watch(&self, request: WatchRequest) -> Opening<ClusterEvent> {
        let mut client = self
            .cluster()
            .max_decoding_message_size(limits::VIEW_BYTES_MAX);
        async move { opened(client.watch(request).await) }.boxed()
    }

    fn watch_sites(&self, request: WatchSitesRequest) -> Opening<SiteFrame> {
        let mut client = self
            .cluster()
            .max_decoding_message_size(limits::SITE_FRAME_BYTES_MAX);
        async move { opened(client.watch_sites(request).await) }.boxed()
    }

    fn propose(
        &self,
        request: ProposeSystemRequest,
        time_limit: Duration,
    ) -> BoxFuture<'static, Result<ProposeSystemResponse, SystemError>> {
        let mut client = self.cluster();
        async move {
            let proposed = client.propose_system(timed(request, time_limit)).await;
            proposed
                .map(Response::into_inner)
                .map_err(|status| system_error(&status))
        }
        .boxed()
    }

    fn allow_founding(&self) -> Call<()> {
        let mut client = self.cluster();
        async move { answer(client.allow_founding(AllowFoundingRequest {}).await).map(drop) }
            .boxed()
    }

    fn inventory(&self) -> Call<InventoryResponse> {
        let mut client = self.cluster();
        async move { answer(client.inventory(InventoryRequest {}).await) }.boxed()
    }

    fn kept_sales(&self, request: KeptSalesRequest) -> Call<KeptSalesResponse> {
        let mut client = self.cluster();
        async move { answer(client.kept_sales(request).await) }.boxed()
    }

    fn repair_system(&self, request: RepairSystemRequest) -> Call<RepairSystemResponse> {
        let mut client = self.cluster();
        async move { answer(client.repair_system(request).await) }.boxed()
    }

    fn status(&self, request: StatusRequest, time_limit: Duration) -> Call<StatusResponse> {
        let mut client = self.cluster();
        async move { answer(client.status(timed(request, time_limit)).await) }.boxed()
    }

    fn report_activity(&self, reports: BoxStream<'static, GatewayReport>) -> Call<()> {
        let mut client = self.cluster();
        async move { answer(client.report_activity(Outgoing(reports)).await).map(drop) }.boxed()
    }

    fn activity(&self, request: ActivityRequest, time_limit: Duration) -> Call<ActivityResponse> {
        let mut client = self.cluster();
        async move { answer(client.activity(timed(request, time_limit)).await) }.boxed()
    }

    fn digest(&self, request: DigestRequest, time_limit: Duration) -> Call<DigestResponse> {
        // It holds the shard's programs, as the view does.
        let mut client = self
            .cluster()
            .max_decoding_message_size(limits::VIEW_BYTES_MAX);
        async move { answer(client.digest(timed(request, time_limit)).await) }.boxed()
    }

    fn audit_stock(
        &self,
        request: AuditStockRequest,
        time_limit: Duration,
    ) -> Call<Parts<AuditStockResponse>> {
        let mut client = self.cluster();
        async move { parts(client.audit_stock(timed(request, time_limit)).await) }.boxed()
    }

    fn keep_checkpoints(&self, request: KeepCheckpointsRequest, time_limit: Duration) -> Call<()> {
        let mut client = self.cluster();
        let request = timed(request, time_limit);
        async move { answer(client.keep_checkpoints(request).await).map(drop) }.boxed()
    }

    fn copy_shard(&self, request: CopyShardRequest) -> Call<Parts<SnapshotFrame>> {
        let mut client = self.cluster();
        async move { parts(client.copy_shard(request).await) }.boxed()
    }
}

fn answer<T>(answered: Result<Response<T>, Status>) -> Result<T, NodeCallError> {
    answered
        .map(Response::into_inner)
        .map_err(|status| call_error(&status))
}

/// The message of a status or, if it was made on this side, its cause.
fn in_words(status: &Status) -> String {
    let cause = status.source();
    cause.map_or_else(|| status.message().to_owned(), cause_of)
}

fn call_error(status: &Status) -> NodeCallError {
    let message = in_words(status);
    match status.code() {
        Code::DeadlineExceeded => NodeCallError::TimedOut,
        Code::NotFound | Code::DataLoss | Code::FailedPrecondition => {
            NodeCallError::Refused(message)
        }
        _ => NodeCallError::Broken(message),
    }
}

/// Only certain reasons mean that nothing was done; after a broken connection the outcome is unknown.
fn system_error(status: &Status) -> SystemError {
    match status.code() {
        Code::InvalidArgument => return SystemError::Refused(status.message().to_owned()),
        // It is not the leader of the system shard and does not know the leader.
        Code::FailedPrecondition => return SystemError::Unavailable,
        _ => {}
    }
    match reason_of(status) {
        Some(
            ErrorReason::ShardUnavailable | ErrorReason::Overloaded | ErrorReason::DeadlinePassed,
        ) => SystemError::Unavailable,
        Some(ErrorReason::OutcomeUnknown) | None => SystemError::OutcomeUnknown,
        Some(_) => SystemError::Refused(status.message().to_owned()),
    }
}

fn parts<T: Send + 'static>(
    answered: Result<Response<Streaming<T>>, Status>,
) -> Result<Parts<T>, NodeCallError> {
    let parts = answer(answered)?;
    Ok(parts
        .map(|part| part.map_err(|status| call_error(&status)))
        .boxed())
}
