//! The connections of gateways to nodes.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt as _, StreamExt as _};
use quorate_gateway::seams::{
    Dial, Incoming, LinkError, NodeCallError, NodeConnection, SystemError,
};
use quorate_link::BoxFuture;
use quorate_node::seams::{RunningNode, SystemError as NodeError};
use quorate_proto::encoding;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{
    AuditStockRequest, AuditStockResponse, ClusterEvent, CommandFrame, CopyShardRequest,
    DigestRequest, DigestResponse, InventoryResponse, KeptSalesRequest, KeptSalesResponse,
    ProposeSystemRequest, ProposeSystemResponse, RepairSystemRequest, RepairSystemResponse,
    ReplyFrame, SiteFrame, SnapshotFrame, StatusRequest, StatusResponse, WatchRequest,
    WatchSitesRequest,
};

use super::{Broken, Connection, Network, ProcessId};

/// The seconds of each period in which gateways say that they are behind.
const BEHIND_SECONDS: Range<u64> = 10..13;
const BEHIND_PERIOD_SECONDS: u64 = 13;

/// Connects one gateway to nodes.
pub struct GatewayDial {
    /// The network.
    pub network: Network,
    /// The gateway.
    pub here: ProcessId,
}

impl Dial for GatewayDial {
    fn dial(
        &self,
        node: Option<NodeId>,
        address: &str,
    ) -> BoxFuture<'static, Result<Arc<dyn NodeConnection>, LinkError>> {
        let (network, here, address) = (self.network.clone(), self.here, address.to_owned());
        async move {
            let dialled = network.dial(here, node, &address).await;
            let connection = dialled.map_err(|broken| match broken {
                Broken::REFUSED => LinkError::new(io::Error::from(ErrorKind::ConnectionRefused)),
                _ => LinkError::new(broken),
            })?;
            let link = GatewayLink {
                network,
                connection,
            };
            Ok(Arc::new(link) as Arc<dyn NodeConnection>)
        }
        .boxed()
    }
}

struct GatewayLink {
    network: Network,
    connection: Connection,
}

impl GatewayLink {
    /// Makes a unary call. A broken connection looks like a timeout.
    fn call<T: Send + 'static>(
        &self,
        ask: impl FnOnce(Arc<RunningNode>) -> BoxFuture<'static, Result<T, NodeCallError>>
        + Send
        + 'static,
    ) -> BoxFuture<'static, Result<T, NodeCallError>> {
        let (network, connection) = (self.network.clone(), self.connection);
        let call = async move { network.call(connection, ask).await };
        call.map(|answer| answer.unwrap_or(Err(NodeCallError::TimedOut)))
            .boxed()
    }
}

/// Adds an error at the end of a stream: a node never ends one normally.
fn incoming<M: Send + 'static>(messages: BoxStream<'static, M>) -> Incoming<M> {
    let end = stream::once(async { Err(LinkError::new(Broken("the connection was lost"))) });
    messages.map(Ok).chain(end).boxed()
}

impl NodeConnection for GatewayLink {
    fn exchange(
        &self,
        commands: BoxStream<'static, CommandFrame>,
    ) -> BoxFuture<'static, Result<Incoming<ReplyFrame>, LinkError>> {
        let (network, connection) = (self.network.clone(), self.connection);
        let clock = network.clone();
        // Admission is not simulated, but the paced shards that an overload causes are.
        let commands = commands
            .map(move |frame| CommandFrame {
                is_behind: BEHIND_SECONDS
                    .contains(&(clock.now().as_secs() % BEHIND_PERIOD_SECONDS)),
                ..frame
            })
            .boxed();
        async move {
            let handler = Box::new(
                |node: &Arc<RunningNode>, frames: BoxStream<'static, CommandFrame>| {
                    node.serve_gateway(frames)
                },
            );
            let opened = network.open(connection, commands, handler).await;
            opened.map(incoming).map_err(LinkError::new)
        }
        .boxed()
    }

    fn watch(
        &self,
        request: WatchRequest,
    ) -> BoxFuture<'static, Result<Incoming<ClusterEvent>, LinkError>> {
        let (network, connection) = (self.network.clone(), self.connection);
        async move {
            let asked = stream::once(async move { request }).boxed();
            let handler = Box::new(
                |node: &Arc<RunningNode>, _: BoxStream<'static, WatchRequest>| {
                    node.watch_for_gateway()
                },
            );
            let opened = network.open(connection, asked, handler).await;
            opened.map(incoming).map_err(LinkError::new)
        }
        .boxed()
    }

    /// The public API is not simulated, so this stream stays empty.
    fn watch_sites(
        &self,
        _request: WatchSitesRequest,
    ) -> BoxFuture<'static, Result<Incoming<SiteFrame>, LinkError>> {
        std::future::ready(Ok(stream::pending().boxed())).boxed()
    }

    fn propose(
        &self,
        request: ProposeSystemRequest,
        _time_limit: Duration,
    ) -> BoxFuture<'static, Result<ProposeSystemResponse, SystemError>> {
        let (network, connection) = (self.network.clone(), self.connection);
        async move {
            let change = encoding::decode("setting change", &request.change);
            let change = change.map_err(|error| SystemError::Refused(error.to_string()))?;
            let ask =
                |node: Arc<RunningNode>| async move { node.change_setting(change).await }.boxed();
            match network.call(connection, ask).await {
                Ok(Ok(outcome)) => Ok(ProposeSystemResponse {
                    outcome: encoding::encode(&outcome).into(),
                }),
                Ok(Err(NodeError::NotLeader | NodeError::Unavailable)) => {
                    Err(SystemError::Unavailable)
                }
                Ok(Err(error @ NodeError::Malformed(_))) => {
                    Err(SystemError::Refused(error.to_string()))
                }
                Ok(Err(NodeError::OutcomeUnknown)) | Err(Broken(_)) => {
                    Err(SystemError::OutcomeUnknown)
                }
            }
        }
        .boxed()
    }

    fn inventory(&self) -> BoxFuture<'static, Result<InventoryResponse, NodeCallError>> {
        self.call(|node| {
            Box::pin(async move {
                let inventory = node.inventory().ok_or(NodeCallError::TimedOut)?;
                let inventory = encoding::encode(&inventory).into();
                Ok(InventoryResponse { inventory })
            })
        })
    }

    fn kept_sales(
        &self,
        request: KeptSalesRequest,
    ) -> BoxFuture<'static, Result<KeptSalesResponse, NodeCallError>> {
        self.call(|node| {
            Box::pin(async move {
                node.kept_sales(request)
                    .await
                    .ok_or(NodeCallError::TimedOut)
            })
        })
    }

    fn repair_system(
        &self,
        request: RepairSystemRequest,
    ) -> BoxFuture<'static, Result<RepairSystemResponse, NodeCallError>> {
        let repair =
            encoding::decode("repair", &request.repair).expect("gateways send valid repairs");
        self.call(|node| {
            Box::pin(async move {
                let number = node
                    .repair_system(&repair)
                    .map_err(NodeCallError::Refused)?;
                Ok(RepairSystemResponse { number })
            })
        })
    }

    fn status(
        &self,
        _request: StatusRequest,
        _time_limit: Duration,
    ) -> BoxFuture<'static, Result<StatusResponse, NodeCallError>> {
        self.call(|node| Box::pin(async move { Ok(node.status().await) }))
    }

    fn digest(
        &self,
        _request: DigestRequest,
        _time_limit: Duration,
    ) -> BoxFuture<'static, Result<DigestResponse, NodeCallError>> {
        std::future::ready(Err(NodeCallError::NotConnected)).boxed()
    }

    fn audit_stock(
        &self,
        _request: AuditStockRequest,
        _time_limit: Duration,
    ) -> BoxFuture<
        'static,
        Result<BoxStream<'static, Result<AuditStockResponse, NodeCallError>>, NodeCallError>,
    > {
        std::future::ready(Err(NodeCallError::NotConnected)).boxed()
    }

    fn copy_shard(
        &self,
        _request: CopyShardRequest,
    ) -> BoxFuture<
        'static,
        Result<BoxStream<'static, Result<SnapshotFrame, NodeCallError>>, NodeCallError>,
    > {
        std::future::ready(Err(NodeCallError::NotConnected)).boxed()
    }
}
