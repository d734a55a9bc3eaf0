//! The calls between nodes.

use std::sync::Arc;

use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt as _, StreamExt as _, TryFutureExt as _};
use quorate_link::BoxFuture;
use quorate_node::seams::{
    AddressBook, Calls, PeerUnreachable, RunningNode, SnapshotRefused, SystemError,
};
use quorate_proto::cluster::{SystemCommand, SystemOutcome};
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{
    AwaitMergeRequest, AwaitMergeResponse, CallBackResponse, ClusterEvent, CompareSalesRequest,
    CompareSalesResponse, DeliverStockRequest, DeliverStockResponse, NodeProcess, PeerFrame,
    SnapshotFrame, SnapshotHeader, SnapshotReply, WatchRequest, envelope,
};

use super::address::node_of;
use super::{Broken, Connection, Network, ProcessId, copied};
use crate::bug::Bug;
use crate::coverage::{Coverage, Event};

/// Observes every message between nodes when it is sent.
pub trait MessageObserver: Send + Sync + 'static {
    /// A frame of Raft messages or replies.
    fn frame(&self, from: ProcessId, frame: &PeerFrame);

    /// The header of a snapshot.
    fn snapshot(&self, from: ProcessId, header: &SnapshotHeader);
}

/// The calls of one node to others.
pub struct NodeCalls {
    /// The network.
    pub network: Network,
    /// The calling process.
    pub here: ProcessId,
    /// Where it looks for the other nodes.
    pub addresses: Arc<AddressBook>,
    /// Observes the messages.
    pub observer: Arc<dyn MessageObserver>,
    /// Counts events.
    pub coverage: Coverage,
    /// A deliberate bug.
    pub bug: Option<Bug>,
}

fn unreachable(node: NodeId, broken: Broken) -> PeerUnreachable {
    PeerUnreachable {
        node,
        detail: broken.0.to_owned(),
    }
}

impl NodeCalls {
    /// Connects to the first address of a node that answers.
    fn dial(&self, node: NodeId) -> impl Future<Output = Result<Connection, Broken>> + use<> {
        let (network, here, addresses) = (self.network.clone(), self.here, self.addresses.of(node));
        async move {
            let mut dialled = Err(Broken("its address is unknown"));
            for address in addresses {
                dialled = network.dial(here, Some(node), &address).await;
                if dialled.is_ok() {
                    break;
                }
            }
            dialled
        }
    }

    /// Makes a unary call over a new connection.
    fn call<T: Send + 'static>(
        &self,
        node: NodeId,
        ask: impl FnOnce(Arc<RunningNode>) -> BoxFuture<'static, T> + Send + 'static,
    ) -> BoxFuture<'static, Result<T, PeerUnreachable>> {
        let (network, dial) = (self.network.clone(), self.dial(node));
        let call = async move { network.call(dial.await?, ask).await };
        call.map_err(move |broken| unreachable(node, broken))
            .boxed()
    }
}

impl Calls for NodeCalls {
    fn exchange(
        &self,
        node: NodeId,
        frames: BoxStream<'static, PeerFrame>,
    ) -> BoxFuture<'static, Result<BoxStream<'static, PeerFrame>, PeerUnreachable>> {
        let (network, here, observer) = (self.network.clone(), self.here, self.observer.clone());
        let dial = self.dial(node);
        async move {
            let lost = |broken| unreachable(node, broken);
            let connection = dial.await.map_err(lost)?;
            let there = connection.to;
            let (asking, repeating) = (observer.clone(), network.clone());
            let frames = frames.map(move |mut frame| {
                asking.frame(here, &frame);
                repeat(&repeating, &mut frame);
                frame
            });
            let handler = Box::new(
                move |node: &Arc<RunningNode>, frames: BoxStream<'static, PeerFrame>| {
                    let replies = node.exchange(node_of(here), frames);
                    replies
                        .inspect(move |frame| observer.frame(there, frame))
                        .boxed()
                },
            );
            let replies = network.open(connection, frames.boxed(), handler).await;
            replies.map_err(lost)
        }
        .boxed()
    }

    fn install_snapshot(
        &self,
        node: NodeId,
        frames: BoxStream<'static, SnapshotFrame>,
    ) -> BoxFuture<'static, Result<SnapshotReply, PeerUnreachable>> {
        let (network, here, coverage) = (self.network.clone(), self.here, self.coverage.clone());
        let (observer, dial) = (self.observer.clone(), self.dial(node));
        let frames = frames.inspect(move |frame| {
            if let Some(header) = &frame.header {
                observer.snapshot(here, header);
            }
        });
        async move {
            let lost = |broken| unreachable(node, broken);
            let connection = dial.await.map_err(lost)?;
            let handler = Box::new(
                move |node: &Arc<RunningNode>, frames: BoxStream<'static, SnapshotFrame>| {
                    let node = Arc::clone(node);
                    let install = async move {
                        let installed = node.install_snapshot(frames).await;
                        coverage.event(Event::SnapshotInstalled, u64::from(installed.is_ok()));
                        let has_no_room = matches!(installed, Err(SnapshotRefused::NoRoom));
                        coverage.event(Event::SnapshotDidNotFit, u64::from(has_no_room));
                        installed.ok()
                    };
                    // A refusal ends the stream, and the sender tries again.
                    stream::once(install).filter_map(std::future::ready).boxed()
                },
            );
            let mut replies = network
                .open(connection, frames.boxed(), handler)
                .await
                .map_err(lost)?;
            let reply = replies.next().await;
            reply.ok_or_else(|| unreachable(node, Broken("the snapshot was refused")))
        }
        .boxed()
    }

    fn identify(
        &self,
        node: NodeId,
        address: String,
    ) -> BoxFuture<'static, Result<NodeProcess, PeerUnreachable>> {
        let (network, here) = (self.network.clone(), self.here);
        let call = async move {
            let connection = network.dial(here, Some(node), &address).await?;
            let ask = |node: Arc<RunningNode>| async move { node.identify() }.boxed();
            network.call(connection, ask).await
        };
        call.map_err(move |broken| unreachable(node, broken))
            .boxed()
    }

    fn call_back(
        &self,
        node: NodeId,
        address: String,
    ) -> BoxFuture<'static, Result<CallBackResponse, PeerUnreachable>> {
        let from = node_of(self.here);
        self.call(node, move |node| {
            async move { node.call_back(from, address).await }.boxed()
        })
    }

    fn propose_system(
        &self,
        node: NodeId,
        founding: u64,
        command: SystemCommand,
    ) -> BoxFuture<'static, Result<SystemOutcome, SystemError>> {
        let from = node_of(self.here);
        let call = self.call(node, move |node| {
            async move { node.propose_system(from, founding, command).await }.boxed()
        });
        call.map(|answer| answer.unwrap_or(Err(SystemError::OutcomeUnknown)))
            .boxed()
    }

    fn watch(
        &self,
        node: NodeId,
    ) -> BoxFuture<'static, Result<BoxStream<'static, ClusterEvent>, SystemError>> {
        let (network, dial) = (self.network.clone(), self.dial(node));
        async move {
            let lost = |_: Broken| SystemError::Unavailable;
            let connection = dial.await.map_err(lost)?;
            let asked = stream::once(async { WatchRequest::default() }).boxed();
            let handler = Box::new(
                |node: &Arc<RunningNode>, _: BoxStream<'static, WatchRequest>| {
                    node.watch_for_node()
                },
            );
            network.open(connection, asked, handler).await.map_err(lost)
        }
        .boxed()
    }

    fn await_merge(
        &self,
        node: NodeId,
        request: AwaitMergeRequest,
    ) -> BoxFuture<'static, Result<AwaitMergeResponse, PeerUnreachable>> {
        self.call(node, move |node| {
            async move { node.await_merge(request).await }.boxed()
        })
    }

    fn compare_sales(
        &self,
        node: NodeId,
        request: CompareSalesRequest,
    ) -> BoxFuture<'static, Result<CompareSalesResponse, PeerUnreachable>> {
        let call = self.call(node, |node| {
            async move { node.compare_sales(&request) }.boxed()
        });
        async move { Ok(copied(&call.await?)) }.boxed()
    }

    fn deliver_stock(
        &self,
        node: NodeId,
        request: DeliverStockRequest,
    ) -> BoxFuture<'static, Result<DeliverStockResponse, PeerUnreachable>> {
        let request = copied(&request);
        let pretended = (self.bug == Some(Bug::LostDelivery)).then(|| DeliverStockResponse {
            applied: vec![true; request.deliveries.len()],
        });
        let call = self.call(node, |node| {
            async move { node.deliver_stock(request).await }.boxed()
        });
        async move {
            let answer = call.await;
            if let Some(pretended) = pretended {
                return Ok(pretended);
            }
            match answer? {
                Ok(response) => Ok(copied(&response)),
                Err(error) => Err(PeerUnreachable {
                    node,
                    detail: error.to_string(),
                }),
            }
        }
        .boxed()
    }
}

/// Sometimes duplicates vote requests, which nodes may send again.
fn repeat(network: &Network, frame: &mut PeerFrame) {
    let is_vote = |envelope: &&quorate_proto::internal::Envelope| {
        matches!(
            envelope.body,
            Some(envelope::Body::Vote(_) | envelope::Body::PreVote(_))
        )
    };
    let again: Vec<_> = frame.envelopes.iter().filter(is_vote).cloned().collect();
    if !again.is_empty() && network.repeats() {
        frame.envelopes.extend(again);
    }
}
