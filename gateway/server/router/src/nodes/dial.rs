//! How the gateway reaches nodes. Production uses TLS and gRPC (`grpc`); the simulator has its own connections.

use std::{io, sync::Arc, time::Duration};

use futures_util::stream::BoxStream;
use quorate_link::env::BoxFuture;
use quorate_proto::{
    ids::NodeId,
    internal::{
        ActivityRequest, ActivityResponse, AuditStockRequest, AuditStockResponse, ClusterEvent,
        CommandFrame, CopyShardRequest, DigestRequest, DigestResponse, GatewayReport,
        InventoryResponse, KeepCheckpointsRequest, KeptSalesRequest, KeptSalesResponse,
        ProposeSystemRequest, ProposeSystemResponse, RepairSystemRequest, RepairSystemResponse,
        ReplyFrame, SiteFrame, SnapshotFrame, StatusRequest, StatusResponse, WatchRequest,
        WatchSitesRequest,
    },
};

/// A connection could not be made, broke, or was refused. Commands may have been executed.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct LinkError(Box<dyn std::error::Error + Send + Sync>);

impl LinkError {
    /// With its cause.
    pub fn new(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> LinkError {
        LinkError(cause.into())
    }

    /// Whether the machine has answered that nothing listens at the address.
    pub(super) fn is_refusal(&self) -> bool {
        let first: &(dyn std::error::Error + 'static) = &*self.0;
        std::iter::successors(Some(first), |cause| cause.source())
            .filter_map(|cause| cause.downcast_ref::<io::Error>())
            .any(|cause| cause.kind() == io::ErrorKind::ConnectionRefused)
    }
}

/// Why a node did not answer a call.
#[derive(Debug, thiserror::Error)]
pub enum NodeCallError {
    /// There is no connection to it.
    #[error("not connected")]
    NotConnected,
    /// Its machine refuses connections.
    #[error("not connected: the connection is refused")]
    NotListening,
    /// It did not answer in time.
    #[error("no answer in time")]
    TimedOut,
    /// The connection broke, or the node was not able to answer.
    #[error("no answer: {0}")]
    Broken(String),
    /// It answered with an error.
    #[error("{0}")]
    Refused(String),
}

impl NodeCallError {
    /// Whether the node answered. If not, its state is unknown, not bad.
    pub fn was_answered(&self) -> bool {
        match self {
            NodeCallError::NotConnected
            | NodeCallError::NotListening
            | NodeCallError::TimedOut
            | NodeCallError::Broken(_) => false,
            NodeCallError::Refused(_) => true,
        }
    }
}

/// Why a proposal to the system shard failed.
#[derive(Debug, thiserror::Error)]
pub enum SystemError {
    /// The system shard refused it.
    #[error("{0}")]
    Refused(String),
    /// No node could decide it. Nothing was done.
    #[error("the system shard cannot be reached")]
    Unavailable,
    /// It may have been recorded.
    #[error("it is not known whether the system shard has recorded it")]
    OutcomeUnknown,
}

/// Messages from a node, in order. The stream ends with the first error.
pub type Incoming<T> = BoxStream<'static, Result<T, LinkError>>;

/// A stream that is being opened.
pub type Opening<T> = BoxFuture<'static, Result<Incoming<T>, LinkError>>;

/// A single call to a node.
pub type Call<T> = BoxFuture<'static, Result<T, NodeCallError>>;

/// The answer to a single call, in several messages.
pub type Parts<T> = BoxStream<'static, Result<T, NodeCallError>>;

/// Makes connections.
pub trait Dial: Send + Sync + 'static {
    /// Connects to `address` (`host:port`). The certificate must be that of `node`, or of any node if that is `None`.
    ///
    /// # Errors
    /// The address cannot be reached, or the certificate is another one.
    fn dial(
        &self,
        node: Option<NodeId>,
        address: &str,
    ) -> BoxFuture<'static, Result<Arc<dyn NodeConnection>, LinkError>>;
}

/// A connection to a node. It is closed when all handles and streams are dropped.
pub trait NodeConnection: Send + Sync + 'static {
    /// Opens the stream of commands; answered once the node has accepted it. The first frame is a greeting.
    ///
    /// # Errors
    /// The node refuses, or the connection is lost.
    fn exchange(&self, commands: BoxStream<'static, CommandFrame>) -> Opening<ReplyFrame>;

    /// Reports the cluster view and the leaders of shards, now and whenever they change.
    ///
    /// # Errors
    /// As for [`NodeConnection::exchange`].
    fn watch(&self, request: WatchRequest) -> Opening<ClusterEvent>;

    /// Reports the sites of the shards that the node leads, now and whenever they change.
    ///
    /// # Errors
    /// As for [`NodeConnection::exchange`].
    fn watch_sites(&self, request: WatchSitesRequest) -> Opening<SiteFrame>;

    /// Proposes a command to the system shard. The node is given `time_limit` as the deadline.
    ///
    /// # Errors
    /// See [`SystemError`].
    fn propose(
        &self,
        request: ProposeSystemRequest,
        time_limit: Duration,
    ) -> BoxFuture<'static, Result<ProposeSystemResponse, SystemError>>;

    /// Lets the node found the cluster with the other initial nodes, unless it exists.
    ///
    /// # Errors
    /// See [`NodeCallError`]. By default, a connection cannot do this.
    fn allow_founding(&self) -> Call<()> {
        Box::pin(async { Err(NodeCallError::NotConnected) })
    }

    /// What the node has, for the plan of a repair.
    ///
    /// # Errors
    /// See [`NodeCallError`]. By default, a connection cannot do this.
    fn inventory(&self) -> Call<InventoryResponse> {
        Box::pin(async { Err(NodeCallError::NotConnected) })
    }

    /// Has the node publish the view of a repaired system shard.
    ///
    /// # Errors
    /// See [`NodeCallError`]. By default, a connection cannot do this.
    fn repair_system(&self, _request: RepairSystemRequest) -> Call<RepairSystemResponse> {
        Box::pin(async { Err(NodeCallError::NotConnected) })
    }

    /// A page of the sales that the node has kept of replicas which repairs gave up.
    ///
    /// # Errors
    /// See [`NodeCallError`]. By default, a connection cannot do this.
    fn kept_sales(&self, _request: KeptSalesRequest) -> Call<KeptSalesResponse> {
        Box::pin(async { Err(NodeCallError::NotConnected) })
    }

    /// The state of the node.
    ///
    /// # Errors
    /// See [`NodeCallError`].
    fn status(&self, request: StatusRequest, time_limit: Duration) -> Call<StatusResponse>;

    /// Sends reports until they end or the connection is lost. By default there is nowhere to send them.
    ///
    /// # Errors
    /// See [`NodeCallError`].
    fn report_activity(&self, _reports: BoxStream<'static, GatewayReport>) -> Call<()> {
        Box::pin(std::future::pending())
    }

    /// The sum of what all gateways have reported to the node. By default it is not asked.
    ///
    /// # Errors
    /// See [`NodeCallError`].
    fn activity(&self, _request: ActivityRequest, _time_limit: Duration) -> Call<ActivityResponse> {
        Box::pin(std::future::ready(Err(NodeCallError::NotConnected)))
    }

    /// What a replica holds at a log index.
    ///
    /// # Errors
    /// See [`NodeCallError`].
    fn digest(&self, request: DigestRequest, time_limit: Duration) -> Call<DigestResponse>;

    /// A shard's [`StockAudit`](quorate_proto::counts::StockAudit) at a log index, in parts.
    ///
    /// # Errors
    /// See [`NodeCallError`].
    fn audit_stock(
        &self,
        request: AuditStockRequest,
        time_limit: Duration,
    ) -> Call<Parts<AuditStockResponse>>;

    /// Lets the node keep checkpoints for longer, or free them.
    ///
    /// # Errors
    /// See [`NodeCallError`]. By default, a connection cannot do this.
    fn keep_checkpoints(
        &self,
        _request: KeepCheckpointsRequest,
        _time_limit: Duration,
    ) -> Call<()> {
        Box::pin(std::future::ready(Err(NodeCallError::NotConnected)))
    }

    /// The rows of a replica, for a backup.
    ///
    /// # Errors
    /// See [`NodeCallError`].
    fn copy_shard(&self, request: CopyShardRequest) -> Call<Parts<SnapshotFrame>>;
}
