//! openraft's network, on top of sessions between replicas.
//!
//! Appends are pipelined: a session may have several requests in flight, and replies arrive in the order of the
//! requests. openraft waits for every reply as long as it takes, and so do we while the link is up: a late vote or append still
//! counts, and a repeated one would only take as long again.

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::{BoxFuture, Either, select};
use futures_util::stream::BoxStream;
use futures_util::{FutureExt as _, Stream, StreamExt as _, stream};
use openraft::OptionalSend;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{
    Backoff, NetBackoff, NetSnapshot, NetStreamAppend, NetTransferLeader, NetVote, RPCOption,
    RaftNetworkFactory,
};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use quorate_link::env::Env;
use quorate_proto::ids::{NodeId, ReplicaId, ShardId};
use quorate_proto::internal::{AppendReply, Envelope, TransferLeader, envelope};
use tokio::sync::{Semaphore, mpsc, watch};

use super::check_quorum::CheckQuorum;
use super::codec::{
    append_result_from_proto, append_to_proto, log_id_to_proto, required_vote,
    vote_reply_from_proto, vote_request_to_proto, vote_to_proto,
};
use super::log::GroupLog;
use super::peer::{PeerSession, PeerUnreachable, Route, SessionUse, SharedNetwork};
use super::snapshot::{SendPermit, SnapshotData, SnapshotSender};
use super::types::{MemberAddress, Snapshot, TypeConfig, Vote};
use crate::limits;

type RpcError = RPCError<TypeConfig>;

/// Creates clients for the replicas of one group.
pub(crate) struct GroupNetwork {
    pub(crate) group: ShardId,
    pub(crate) replica: ReplicaId,
    pub(crate) peers: SharedNetwork,
    pub(crate) snapshots: Arc<SnapshotSender>,
    pub(crate) log: GroupLog,
    /// Replicas whose append streams end whenever a new value is sent.
    pub(crate) too_far_behind: watch::Sender<BTreeSet<u64>>,
    pub(crate) check_quorum: CheckQuorum,
    pub(crate) env: Env,
}

impl RaftNetworkFactory<TypeConfig> for GroupNetwork {
    type Network = ReplicaClient;

    async fn new_heartbeat_client(&mut self, target: u64, node: &MemberAddress) -> ReplicaClient {
        ReplicaClient {
            is_for_heartbeats: true,
            ..self.new_client(target, node).await
        }
    }

    async fn new_client(&mut self, target: u64, node: &MemberAddress) -> ReplicaClient {
        ReplicaClient {
            is_for_heartbeats: false,
            route: Route {
                group: self.group,
                from: self.replica,
                to: ReplicaId::new(target),
                node: node.node(),
            },
            peers: Arc::clone(&self.peers),
            snapshots: Arc::clone(&self.snapshots),
            permit: None,
            log: self.log.clone(),
            too_far_behind: self.too_far_behind.clone(),
            check_quorum: self.check_quorum.clone(),
            env: self.env.clone(),
        }
    }
}

/// Sends requests to one replica.
pub(crate) struct ReplicaClient {
    /// Whether appends have no entries and are sent as single calls.
    is_for_heartbeats: bool,
    route: Route,
    peers: SharedNetwork,
    snapshots: Arc<SnapshotSender>,
    /// Acquired by an attempt to send a snapshot that had to wait for it; used by the next attempt.
    permit: Option<SendPermit>,
    /// Of this replica. The terms in replies are compared with its vote.
    log: GroupLog,
    too_far_behind: watch::Sender<BTreeSet<u64>>,
    check_quorum: CheckQuorum,
    env: Env,
}

impl ReplicaClient {
    /// Sends one request on a new session and waits for the reply.
    async fn call(&self, body: envelope::Body) -> Result<envelope::Body, RpcError> {
        let exchange = async {
            let session = self.peers.open(self.route, SessionUse::Call);
            let mut session = session.map_err(unreachable)?;
            session.sender.send(body).await.map_err(unreachable)?;
            reply_body(self.route.node, session.replies.recv().await)
        };
        match self
            .env
            .timeout(limits::SESSION_SILENCE_MAX, exchange)
            .await
        {
            Ok(result) => result,
            Err(_) => Err(failed(self.route.node, NO_REPLY)),
        }
    }

    /// Sends one heartbeat. openraft sends the next one to this replica only when this one has ended.
    async fn heartbeat(
        &self,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        let node = self.route.node;
        if self.check_quorum.is_quiet() {
            return Err(failed(
                node,
                "the leader is quiet, because no majority answers it",
            ));
        }
        let body = envelope::Body::Heartbeat(append_to_proto(request));
        match self.call(body).await? {
            envelope::Body::AppendReply(reply) => append_result(&self.log, self.route, &reply),
            _ => Err(failed(node, "unexpected reply to a heartbeat")),
        }
    }
}

const NO_REPLY: &str = "no reply in time";
const TOO_FAR_BEHIND: &str = "the replica is too far behind for the log";

fn unreachable(error: PeerUnreachable) -> RpcError {
    RPCError::Unreachable(Unreachable::new(&error))
}

fn failed(node: NodeId, detail: impl ToString) -> RpcError {
    unreachable(PeerUnreachable::new(node, detail))
}

fn append_result(
    log: &GroupLog,
    route: Route,
    reply: &AppendReply,
) -> Result<AppendResult<TypeConfig>, RpcError> {
    let result = append_result_from_proto(reply).map_err(|e| failed(route.node, e))?;
    if let Err(AppendError::HigherVote(vote)) = &result {
        let checked = log.check_term(route.to, vote);
        checked.map_err(|forged| failed(route.node, forged))?;
    }
    Ok(result)
}

fn reply_body(node: NodeId, reply: Option<Envelope>) -> Result<envelope::Body, RpcError> {
    match reply.and_then(|envelope| envelope.body) {
        Some(envelope::Body::Refused(refused)) => Err(failed(node, refused.detail)),
        Some(body) => Ok(body),
        None => Err(failed(node, "the connection was lost")),
    }
}

/// A pipelined append session.
struct AppendStream {
    route: Route,
    log: GroupLog,
    too_far_behind: watch::Receiver<BTreeSet<u64>>,
    env: Env,
    /// Sends the requests; `None` once all are sent.
    pump: Option<BoxFuture<'static, Result<(), RpcError>>>,
    replies: mpsc::Receiver<Envelope>,
    _guard: Box<dyn Send + Sync>,
    sent: Arc<AtomicU64>,
    received: u64,
    window: Arc<Semaphore>,
}

impl AppendStream {
    /// Starts with a request that was already taken from the input.
    fn start<S>(
        session: PeerSession,
        first: AppendEntriesRequest<TypeConfig>,
        rest: S,
        log: GroupLog,
        too_far_behind: watch::Receiver<BTreeSet<u64>>,
        env: Env,
    ) -> Self
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        let PeerSession {
            mut sender,
            replies,
            guard,
        } = session;
        let route = sender.route;
        let sent = Arc::new(AtomicU64::new(0));
        let window = Arc::new(Semaphore::new(limits::APPENDS_IN_FLIGHT_MAX));
        let pump = {
            let (sent, window) = (Arc::clone(&sent), Arc::clone(&window));
            let pacer = env.clone();
            let mut input = stream::once(std::future::ready(first)).chain(rest).fuse();
            async move {
                let mut notices = CommitNotices::default();
                loop {
                    let Ok(permit) = window.acquire().await else {
                        return Ok(());
                    };
                    let Some(mut request) = input.next().await else {
                        return Ok(());
                    };
                    // The first request finds out what the replica has. Later ones without entries only report that
                    // the replica may apply what it has, and one with entries can report that as well.
                    while request.entries.is_empty() && sent.load(Ordering::Relaxed) > 0 {
                        let next = pacer.timeout(limits::COMMIT_NOTICE_DELAY, input.next());
                        let Ok(Some(next)) = next.await else {
                            break;
                        };
                        request = next;
                    }
                    notices.thin_out(&mut request, pacer.monotonic());
                    permit.forget();
                    sent.fetch_add(1, Ordering::Relaxed);
                    let body = envelope::Body::Append(append_to_proto(&request));
                    sender.send(body).await.map_err(unreachable)?;
                }
            }
        };
        Self {
            route,
            log,
            too_far_behind,
            env,
            pump: Some(pump.boxed()),
            replies,
            _guard: guard,
            sent,
            received: 0,
            window,
        }
    }

    fn outstanding(&self) -> bool {
        self.sent.load(Ordering::Relaxed) > self.received
    }

    /// The next reply; `None` once every request is answered and the input has ended.
    async fn next(&mut self) -> Option<Result<AppendResult<TypeConfig>, RpcError>> {
        while self.pump.is_some() || self.outstanding() {
            let pump = async {
                match &mut self.pump {
                    Some(pump) => pump.await,
                    None => std::future::pending().await,
                }
            };
            let replica = self.route.to.get();
            tokio::select! {
                biased;
                () = is_named(&mut self.too_far_behind, replica) => {
                    return Some(Err(failed(self.route.node, TOO_FAR_BEHIND)));
                }
                reply = self.replies.recv() => return Some(self.accept(reply)),
                ended = pump => match ended {
                    Ok(()) => self.pump = None,
                    Err(error) => return Some(Err(error)),
                },
                () = self.env.sleep(limits::SESSION_SILENCE_MAX) => {
                    if self.outstanding() {
                        return Some(Err(failed(self.route.node, NO_REPLY)));
                    }
                }
            }
        }
        None
    }

    fn accept(&mut self, reply: Option<Envelope>) -> Result<AppendResult<TypeConfig>, RpcError> {
        let node = self.route.node;
        if let Some(envelope) = &reply
            && envelope.seq != self.received
            && !matches!(envelope.body, Some(envelope::Body::Refused(_)))
        {
            return Err(failed(node, "the replies are out of order"));
        }
        match reply_body(node, reply)? {
            envelope::Body::AppendReply(reply) => {
                self.received += 1;
                self.window.add_permits(1);
                append_result(&self.log, self.route, &reply)
            }
            _ => Err(failed(node, "unexpected reply to an append")),
        }
    }
}

/// When a follower is told which entries are committed. It applies many entries together faster than one after the other.
#[derive(Default)]
struct CommitNotices {
    /// Monotonic time.
    next_at: Duration,
}

impl CommitNotices {
    /// Removes the committed position from a request if one was sent a moment ago, and another request will follow: it does when
    /// the last entry of this one is committed.
    fn thin_out(&mut self, request: &mut AppendEntriesRequest<TypeConfig>, now: Duration) {
        let last = request.entries.last().map(|entry| entry.log_id);
        match now < self.next_at && last > request.leader_commit {
            true => request.leader_commit = None,
            false => self.next_at = now + limits::COMMIT_NOTICE_DELAY,
        }
    }
}

/// Waits until a new value contains this replica.
async fn is_named(replicas: &mut watch::Receiver<BTreeSet<u64>>, replica: u64) {
    while replicas.changed().await.is_ok() {
        if replicas.borrow_and_update().contains(&replica) {
            return;
        }
    }
    // The group is closed, and openraft ends the stream.
    std::future::pending().await
}

/// The session of an append stream. It is opened with the first request.
enum Appends<S> {
    Idle(S),
    Open(Box<AppendStream>),
    Closed,
}

impl NetStreamAppend<TypeConfig> for ReplicaClient {
    /// Waits for the first request before it opens a session, so that an idle group does not retry a replica that is down.
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        if self.is_for_heartbeats {
            let client: &'s Self = self;
            let replies =
                input.then(move |request| async move { client.heartbeat(&request).await });
            return std::future::ready(Ok(replies.boxed())).boxed();
        }
        let (peers, route, env) = (Arc::clone(&self.peers), self.route, self.env.clone());
        let (log, too_far_behind) = (self.log.clone(), self.too_far_behind.clone());
        let check_quorum = &self.check_quorum;
        let replies = stream::unfold(Appends::Idle(input), move |state| {
            let (peers, env) = (Arc::clone(&peers), env.clone());
            let (log, too_far_behind) = (log.clone(), too_far_behind.clone());
            async move {
                let mut appends = match state {
                    Appends::Idle(mut input) => {
                        let first = input.next().await?;
                        check_quorum.until_sending(&env).await;
                        match peers.open(route, SessionUse::Appends) {
                            Ok(session) => {
                                // Earlier values were meant for earlier streams.
                                let behind = too_far_behind.subscribe();
                                let started =
                                    AppendStream::start(session, first, input, log, behind, env);
                                Box::new(started)
                            }
                            Err(error) => return Some((Err(unreachable(error)), Appends::Closed)),
                        }
                    }
                    Appends::Open(appends) => appends,
                    Appends::Closed => return None,
                };
                let item = appends.next().await?;
                let next = match item {
                    Ok(Ok(_)) => Appends::Open(appends),
                    _ => Appends::Closed,
                };
                Some((item, next))
            }
        });
        std::future::ready(Ok(replies.boxed())).boxed()
    }
}

impl NetVote<TypeConfig> for ReplicaClient {
    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let body = envelope::Body::Vote(vote_request_to_proto(&rpc));
        self.vote_call(body).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let body = envelope::Body::PreVote(vote_request_to_proto(&rpc));
        self.vote_call(body).await
    }
}

impl ReplicaClient {
    async fn vote_call(&self, body: envelope::Body) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let node = self.route.node;
        match self.call(body).await? {
            envelope::Body::VoteReply(reply) => {
                let reply = vote_reply_from_proto(&reply).map_err(|e| failed(node, e))?;
                let checked = self.log.check_term(self.route.to, &reply.vote);
                checked.map_err(|forged| failed(node, forged))?;
                Ok(reply)
            }
            _ => Err(failed(node, "unexpected reply to a vote request")),
        }
    }
}

impl NetTransferLeader<TypeConfig> for ReplicaClient {
    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        let node = self.route.node;
        let body = envelope::Body::TransferLeader(TransferLeader {
            from_leader: Some(vote_to_proto(request.from_leader())),
            to_replica: *request.to_node_id(),
            last_log_id: request.last_log_id().map(log_id_to_proto),
        });
        match self.call(body).await? {
            envelope::Body::TransferLeaderReply(reply) if reply.accepted => Ok(Ok(())),
            envelope::Body::TransferLeaderReply(reply) => Err(failed(node, reply.detail)),
            _ => Err(failed(node, "unexpected reply to a leadership transfer")),
        }
    }
}

/// openraft reads the position of the snapshot before this call and continues from there after it. While the call is
/// queued, the log may be purged past that position; the receiver would then need another snapshot, and so on.
#[derive(Debug, thiserror::Error)]
#[error("the snapshot went stale while queued; retrying")]
struct SnapshotStale;

/// The reply to a snapshot cannot be used.
fn not_accepted(error: impl std::error::Error + 'static) -> StreamingError<TypeConfig> {
    StreamingError::Unreachable(Unreachable::new(&error))
}

impl NetSnapshot<TypeConfig> for ReplicaClient {
    type SnapshotData = SnapshotData;

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        _snapshot: Snapshot<SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let mut cancel = Box::pin(cancel);
        let permit = match self.permit.take() {
            Some(permit) => permit,
            None => {
                let permit = self.snapshots.throttle.acquire(self.route.node);
                match select(cancel.as_mut(), Box::pin(permit)).await {
                    Either::Left((closed, _)) => return Err(StreamingError::Closed(closed)),
                    Either::Right((permit, _)) if permit.was_queued => {
                        self.permit = Some(permit);
                        return Err(StreamingError::Network(NetworkError::new(&SnapshotStale)));
                    }
                    Either::Right((permit, _)) => permit,
                }
            }
        };
        let send = async {
            self.check_quorum.until_sending(&self.env).await;
            self.snapshots.send(self.route, vote, permit).await
        };
        match select(cancel, Box::pin(send)).await {
            Either::Left((closed, _)) => Err(StreamingError::Closed(closed)),
            Either::Right((Ok(reply), _)) => {
                let vote = required_vote(reply.vote.as_ref()).map_err(not_accepted)?;
                let checked = self.log.check_term(self.route.to, &vote);
                checked.map_err(not_accepted)?;
                Ok(SnapshotResponse::new(vote))
            }
            Either::Right((Err(error), _)) => Err(not_accepted(error)),
        }
    }
}

impl NetBackoff<TypeConfig> for ReplicaClient {
    fn backoff(&self) -> Option<Backoff> {
        None
    }
}

#[cfg(test)]
mod tests;
