//! Calls to other nodes, over gRPC and TLS.
//!
//! Deliveries of outbox rows share one connection per node, which is kept open. Each Raft stream and each snapshot has
//! its own connection. Calls about the cluster are rare and open a new one.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::stream::{BoxStream, FuturesUnordered};
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use parking_lot::Mutex;
use quorate_link::certs::node_server_name;
use quorate_link::client::{ChannelOptions, TlsClient, cause_of};
use quorate_link::env::{Elapsed, Env};
use quorate_proto::cluster::{SystemCommand, SystemOutcome};
use quorate_proto::encoding;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::cluster_client::ClusterClient;
use quorate_proto::internal::peer_client::PeerClient;
use quorate_proto::internal::{
    AwaitMergeRequest, AwaitMergeResponse, CallBackRequest, CallBackResponse, ClusterEvent,
    CompareSalesRequest, CompareSalesResponse, DeliverStockRequest, DeliverStockResponse,
    IdentifyRequest, NodeProcess, PeerFrame, ProposeForNodeRequest, SnapshotFrame, SnapshotReply,
    WatchRequest,
};
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::streams::until_lost;
use crate::calls::{Call, Calls, SystemError};
use crate::limits;
use crate::raft::PeerUnreachable;
use crate::system::AddressBook;

/// Implements [`Calls`]. Cheap to clone.
#[derive(Clone)]
pub(crate) struct NodeCalls {
    shared: Arc<Shared>,
}

struct Shared {
    cluster_id: String,
    addresses: Arc<AddressBook>,
    tls: TlsClient,
    env: Env,
    /// By node: its addresses, and a connection that has answered every call so far.
    deliveries: Mutex<BTreeMap<NodeId, (Vec<String>, Channel)>>,
}

impl NodeCalls {
    pub(crate) fn new(
        cluster_id: String,
        addresses: Arc<AddressBook>,
        tls: TlsClient,
        env: Env,
    ) -> Self {
        Self {
            shared: Arc::new(Shared {
                cluster_id,
                addresses,
                tls,
                env,
                deliveries: Mutex::default(),
            }),
        }
    }

    fn call<T, E, F>(&self, call: impl FnOnce(Arc<Shared>) -> F) -> Call<T, E>
    where
        F: Future<Output = Result<T, E>> + Send + 'static,
    {
        call(Arc::clone(&self.shared)).boxed()
    }
}

impl Shared {
    async fn dial(
        &self,
        node: NodeId,
        options: ChannelOptions,
    ) -> Result<Channel, PeerUnreachable> {
        self.dial_first(node, &self.addresses.of(node), options)
            .await
    }

    /// Connects to the first of these addresses that answers. Each is dialled once the one before has failed or is late.
    async fn dial_first(
        &self,
        node: NodeId,
        addresses: &[String],
        options: ChannelOptions,
    ) -> Result<Channel, PeerUnreachable> {
        let name = node_server_name(node);
        let mut failed = PeerUnreachable::new(node, "its address is unknown");
        let (mut addresses, mut attempts) = (addresses.iter(), FuturesUnordered::new());
        loop {
            if let Some(address) = addresses.next() {
                attempts.push(self.tls.connect_persistently(address, &name, options));
            }
            let ended = self.env.timeout(limits::CONNECT_TIMEOUT, attempts.next());
            match ended.await {
                Ok(Some(Ok(channel))) => return Ok(channel),
                Ok(Some(Err(error))) => failed = PeerUnreachable::new(node, cause_of(&error)),
                Ok(None) => return Err(failed),
                Err(Elapsed) => {}
            }
        }
    }

    async fn dial_peer(&self, node: NodeId) -> Result<PeerClient<Channel>, PeerUnreachable> {
        Ok(PeerClient::new(self.dial(node, for_bulk()).await?)
            .max_decoding_message_size(limits::PEER_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(limits::PEER_MESSAGE_BYTES_MAX))
    }

    async fn dial_cluster(&self, node: NodeId) -> Result<ClusterClient<Channel>, SystemError> {
        let channel = self.dial(node, for_calls()).await.map_err(|error| {
            tracing::debug!(%error, "cannot connect to a node");
            SystemError::Unavailable
        })?;
        Ok(ClusterClient::new(channel))
    }

    /// The connection for deliveries. Replaced if the node's addresses change.
    async fn dial_delivery(&self, node: NodeId) -> Result<Channel, PeerUnreachable> {
        let addresses = self.addresses.of(node);
        let connections = || self.deliveries.lock();
        if let Some((to, channel)) = connections().get(&node)
            && *to == addresses
        {
            return Ok(channel.clone());
        }
        let channel = self.dial_first(node, &addresses, for_bulk()).await?;
        connections().insert(node, (addresses, channel.clone()));
        Ok(channel)
    }
}

fn for_calls() -> ChannelOptions {
    ChannelOptions {
        connect_timeout: limits::CONNECT_TIMEOUT,
        ..ChannelOptions::default()
    }
}

/// For connections on which a ping may wait behind much data.
fn for_bulk() -> ChannelOptions {
    ChannelOptions {
        keepalive_interval: Some(limits::KEEPALIVE_INTERVAL),
        keepalive_timeout: limits::BULK_KEEPALIVE_TIMEOUT,
        ..for_calls()
    }
}

/// Forgets the connection for deliveries when it is dropped, because a call has failed or its caller has given up.
struct Unanswered<'s>(&'s Shared, NodeId);

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        self.0.deliveries.lock().remove(&self.1);
    }
}

/// Hides the boxed stream's type: with it, the compiler cannot prove that the call's future is `Send`.
struct Frames<T>(BoxStream<'static, T>);

impl<T> Stream for Frames<T> {
    type Item = T;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        self.0.as_mut().poll_next(cx)
    }
}

fn refused(node: NodeId) -> impl Fn(Status) -> PeerUnreachable {
    move |status| match status.source() {
        Some(source) => PeerUnreachable::new(node, cause_of(source)),
        None => PeerUnreachable::new(node, status.message()),
    }
}

impl Calls for NodeCalls {
    fn exchange(
        &self,
        node: NodeId,
        frames: BoxStream<'static, PeerFrame>,
    ) -> Call<BoxStream<'static, PeerFrame>> {
        self.call(move |shared| async move {
            let mut client = shared.dial_peer(node).await?;
            let replies = client
                .exchange(Frames(frames))
                .await
                .map_err(refused(node))?;
            Ok(until_lost(replies.into_inner()))
        })
    }

    fn install_snapshot(
        &self,
        node: NodeId,
        frames: BoxStream<'static, SnapshotFrame>,
    ) -> Call<SnapshotReply> {
        self.call(move |shared| async move {
            let mut client = shared.dial_peer(node).await?;
            let sent = client.install_snapshot(Frames(frames)).await;
            sent.map(Response::into_inner).map_err(refused(node))
        })
    }

    fn identify(&self, node: NodeId, address: String) -> Call<NodeProcess> {
        self.call(move |shared| async move {
            let mut client =
                PeerClient::new(shared.dial_first(node, &[address], for_calls()).await?);
            let answer = client.identify(IdentifyRequest {}).await;
            answer.map(Response::into_inner).map_err(refused(node))
        })
    }

    fn call_back(&self, node: NodeId, address: String) -> Call<CallBackResponse> {
        self.call(move |shared| async move {
            let mut client = shared.dial_peer(node).await?;
            let answer = client.call_back(CallBackRequest { address }).await;
            answer.map(Response::into_inner).map_err(refused(node))
        })
    }

    fn propose_system(
        &self,
        node: NodeId,
        founding: u64,
        command: SystemCommand,
    ) -> Call<SystemOutcome, SystemError> {
        self.call(move |shared| async move {
            let mut client = shared.dial_cluster(node).await?;
            let request = ProposeForNodeRequest {
                command: encoding::encode(&command).into(),
                founding,
            };
            match client.propose_for_node(request).await {
                Ok(response) => encoding::decode_lenient("outcome", &response.into_inner().outcome)
                    .map_err(|_| SystemError::OutcomeUnknown),
                Err(status) if status.code() == Code::FailedPrecondition => {
                    Err(SystemError::NotLeader)
                }
                Err(status) if status.code() == Code::InvalidArgument => {
                    Err(SystemError::Malformed(status.message().to_owned()))
                }
                Err(_) => Err(SystemError::OutcomeUnknown),
            }
        })
    }

    fn watch(&self, node: NodeId) -> Call<BoxStream<'static, ClusterEvent>, SystemError> {
        self.call(move |shared| async move {
            let mut client = shared.dial_cluster(node).await?;
            let request = WatchRequest {
                cluster_id: shared.cluster_id.clone(),
                reads_extended_programs: true,
            };
            let events = client
                .watch(request)
                .await
                .map_err(|_| SystemError::Unavailable)?;
            Ok(until_lost(events.into_inner()))
        })
    }

    fn await_merge(&self, node: NodeId, request: AwaitMergeRequest) -> Call<AwaitMergeResponse> {
        self.call(move |shared| async move {
            let mut client = ClusterClient::new(shared.dial_delivery(node).await?);
            let unanswered = Unanswered(&shared, node);
            let answered = client.await_merge(request).await.map_err(refused(node))?;
            std::mem::forget(unanswered);
            Ok(answered.into_inner())
        })
    }

    fn compare_sales(
        &self,
        node: NodeId,
        request: CompareSalesRequest,
    ) -> Call<CompareSalesResponse> {
        self.call(move |shared| async move {
            let mut client = ClusterClient::new(shared.dial_delivery(node).await?);
            let answer = client.compare_sales(request).await;
            answer.map(Response::into_inner).map_err(refused(node))
        })
    }

    fn deliver_stock(
        &self,
        node: NodeId,
        request: DeliverStockRequest,
    ) -> Call<DeliverStockResponse> {
        self.call(move |shared| async move {
            let mut client = ClusterClient::new(shared.dial_delivery(node).await?);
            let unanswered = Unanswered(&shared, node);
            let sent = client.deliver_stock(request).await.map_err(refused(node))?;
            std::mem::forget(unanswered);
            Ok(sent.into_inner())
        })
    }
}
