//! The gRPC server. Implements the services `Peer` and `Shard`; `cluster_service` implements `Cluster`.

use std::future::Future;
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::future::{Either, select};
use futures_util::stream::BoxStream;
use quorate_link::identity::{Role, peer_role};
use quorate_link::rotation::Certificates;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::peer_server::Peer;
use quorate_proto::internal::shard_server::Shard;
use quorate_proto::internal::{
    CallBackRequest, CallBackResponse, CommandFrame, IdentifyRequest, NodeProcess, PeerFrame,
    ReplyFrame, SnapshotFrame, SnapshotReply,
};
use quorate_proto::status::{ErrorReason, to_status};
use tokio::net::TcpListener;
use tonic::transport::Server;
use tonic::{Code, Request, Response, Status, Streaming};

use super::gate::Gate;
use super::streams::until_lost;
use crate::gateways::Gateways;
use crate::limits;
use crate::raft::SnapshotRefused;
use crate::running::RunningNode;

/// Serves until `shutdown` completes, then closes all streams. Their callers use other nodes.
pub(crate) async fn serve(
    listener: TcpListener,
    certificates: Arc<Certificates>,
    node: Arc<RunningNode>,
    shutdown: impl Future<Output = ()>,
) -> Result<(), tonic::transport::Error> {
    let incoming = certificates.server().incoming(listener);
    let gate = Gate::new(Services {
        gateways: Gateways::new(node.env.clone()),
        node,
        certificates,
    });
    let server = Server::builder()
        .initial_stream_window_size(1 << 20)
        .initial_connection_window_size(4 << 20)
        .max_concurrent_streams(limits::STREAMS_PER_CONNECTION_MAX)
        .http2_max_header_list_size(limits::HEADER_BYTES_MAX)
        .http2_keepalive_interval(Some(limits::KEEPALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(limits::KEEPALIVE_TIMEOUT))
        .serve_with_incoming(gate, incoming);
    match select(Box::pin(server), Box::pin(shutdown)).await {
        Either::Left((served, _)) => served,
        Either::Right(((), _)) => Ok(()),
    }
}

/// Implements all gRPC services of a node. [`Gate`] has checked the role of each caller.
pub(super) struct Services {
    pub(super) node: Arc<RunningNode>,
    pub(super) certificates: Arc<Certificates>,
    pub(super) gateways: Arc<Gateways>,
}

impl Services {
    /// The calling node, by its certificate.
    pub(super) fn calling_node<T>(&self, request: &Request<T>) -> Result<NodeId, Status> {
        match peer_role(request, &self.node.system.cluster_id)? {
            Role::Node(node) => Ok(node),
            Role::Gateway(_) | Role::PublicGateway(_) | Role::Operator(_) => {
                let why = "this call needs a certificate with the role node";
                Err(to_status(ErrorReason::RoleRequired, why, &[], None))
            }
        }
    }

    /// The calling node, which must belong to the cluster.
    pub(super) fn member<T>(&self, request: &Request<T>) -> Result<NodeId, Status> {
        let node = self.calling_node(request)?;
        if self.node.system.is_member(node) {
            return Ok(node);
        }
        let why = format!("node {node} is not in the cluster view");
        Err(to_status(ErrorReason::RoleRequired, why, &[], None))
    }
}

#[tonic::async_trait]
impl Peer for Services {
    type ExchangeStream = BoxStream<'static, Result<PeerFrame, Status>>;

    async fn exchange(
        &self,
        request: Request<Streaming<PeerFrame>>,
    ) -> Result<Response<Self::ExchangeStream>, Status> {
        let from = self.member(&request)?;
        let frames = until_lost(request.into_inner());
        let replies = self.node.exchange(from, frames);
        Ok(Response::new(replies.map(Ok).boxed()))
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<SnapshotFrame>>,
    ) -> Result<Response<SnapshotReply>, Status> {
        self.member(&request)?;
        let frames = until_lost(request.into_inner());
        let received = self.node.install_snapshot(frames).await;
        received
            .map(Response::new)
            .map_err(|refused| snapshot_status(&refused))
    }

    async fn identify(&self, _: Request<IdentifyRequest>) -> Result<Response<NodeProcess>, Status> {
        Ok(Response::new(self.node.identify()))
    }

    async fn call_back(
        &self,
        request: Request<CallBackRequest>,
    ) -> Result<Response<CallBackResponse>, Status> {
        // A node that joins is not a member yet.
        let from = self.calling_node(&request)?;
        let address = request.into_inner().address;
        Ok(Response::new(self.node.call_back(from, address).await))
    }
}

fn snapshot_status(refused: &SnapshotRefused) -> Status {
    let code = match refused {
        SnapshotRefused::Incomplete | SnapshotRefused::Damaged(_) => Code::DataLoss,
        SnapshotRefused::ForeignCluster(_)
        | SnapshotRefused::Unreadable(_)
        | SnapshotRefused::Row(_) => Code::InvalidArgument,
        SnapshotRefused::NotHere { .. } => Code::NotFound,
        SnapshotRefused::Busy | SnapshotRefused::NoRoom => Code::ResourceExhausted,
        SnapshotRefused::Storage(_) | SnapshotRefused::Replica(_) => Code::Internal,
    };
    Status::new(code, refused.to_string())
}

#[tonic::async_trait]
impl Shard for Services {
    type ExchangeStream = BoxStream<'static, Result<ReplyFrame, Status>>;

    async fn exchange(
        &self,
        request: Request<Streaming<CommandFrame>>,
    ) -> Result<Response<Self::ExchangeStream>, Status> {
        let replies = self.node.serve_gateway(until_lost(request.into_inner()));
        Ok(Response::new(replies.map(Ok).boxed()))
    }
}
