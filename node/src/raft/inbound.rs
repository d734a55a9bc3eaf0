//! Messages and snapshots from other nodes for the replicas on this node.
//!
//! One [`Inbound`] serves one connection. The appends of a session are processed in order, and so are their replies;
//! votes are handled concurrently. A session that cannot be served is refused, and the sender opens a new one.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::{Stream, StreamExt as _, stream};
use openraft::raft::{AppendEntriesRequest, VoteResponse};
use quorate_link::env::Env;
use quorate_proto::ids::{ReplicaId, ShardId};
use quorate_proto::internal::{
    Envelope, SessionRefused, SnapshotFrame, SnapshotReply, TransferLeaderReply, envelope,
};
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;

use super::codec::{
    append_from_proto, append_result_to_proto, log_id_from_proto, required_vote,
    vote_reply_to_proto, vote_request_from_proto, vote_to_proto,
};
use super::group::Group;
use super::snapshot::{SnapshotHead, SnapshotRefused, SnapshotSpool, undamaged};
use super::types::{TypeConfig, Vote};
use crate::limits;
use crate::storage::{Engine, StorageError};

/// Finds the replica that a message is addressed to.
pub(crate) trait FindGroup: Send + Sync + 'static {
    /// The group, if this node has that replica of it.
    fn find(&self, group: ShardId, replica: ReplicaId) -> Option<Arc<Group>>;

    /// Changes whenever a replica was opened.
    fn openings(&self) -> watch::Receiver<()>;

    /// Whether this node still has a replica of one of these shards, running or not.
    fn has_any(&self, shards: &[ShardId]) -> Result<bool, StorageError>;
}

/// The receiving side of one connection.
pub(crate) struct Inbound {
    groups: Arc<dyn FindGroup>,
    env: Env,
    replies: mpsc::Sender<Envelope>,
    sessions: BTreeMap<u64, mpsc::Sender<AppendEntriesRequest<TypeConfig>>>,
}

impl Inbound {
    pub(crate) fn new(
        groups: Arc<dyn FindGroup>,
        env: Env,
        replies: mpsc::Sender<Envelope>,
    ) -> Self {
        Self {
            groups,
            env,
            replies,
            sessions: BTreeMap::new(),
        }
    }

    /// Handles one message.
    pub(crate) async fn accept(&mut self, mut message: Envelope) {
        let Some(body) = message.body.take() else {
            return;
        };
        if matches!(body, envelope::Body::End(_)) {
            self.sessions.remove(&message.session);
            return;
        }
        let group = ShardId::new(message.group);
        let replica = ReplicaId::new(message.to_replica);
        let from = ReplicaId::new(message.from_replica);
        let Some(group) = self.groups.find(group, replica) else {
            let detail = format!("replica {replica} of shard {group} is not on this node");
            if is_first_election(&body) {
                let opened =
                    once_opened(Arc::clone(&self.groups), group, replica, self.env.clone());
                return self.answer(message, async move {
                    match opened.await {
                        Some(group) => call(&group, from, body).await,
                        None => refused(detail),
                    }
                });
            }
            return self.refuse(&message, detail).await;
        };
        let read = |append: &_| checked(&group, from, append_from_proto(append), |it| &it.vote);
        match body {
            envelope::Body::Append(append) => match read(&append) {
                Ok(request) => self.append(&message, &group, request).await,
                Err(detail) => self.refuse(&message, detail).await,
            },
            envelope::Body::Heartbeat(append) => match read(&append) {
                Ok(request) => self.heartbeat(message, group, request).await,
                Err(detail) => self.refuse(&message, detail).await,
            },
            other => self.answer(message, async move { call(&group, from, other).await }),
        }
    }

    async fn heartbeat(
        &self,
        message: Envelope,
        group: Arc<Group>,
        request: AppendEntriesRequest<TypeConfig>,
    ) {
        group.note_committed(&request);
        group.note_leader(&request.vote);
        match group.answer_asleep(&request) {
            Some(result) => {
                let body = envelope::Body::AppendReply(append_result_to_proto(&result));
                reply(&self.replies, &message, body).await;
            }
            None => self.answer(message, async move { heartbeat(&group, request).await }),
        }
    }

    async fn append(
        &mut self,
        message: &Envelope,
        group: &Arc<Group>,
        request: AppendEntriesRequest<TypeConfig>,
    ) {
        group.note_committed(&request);
        group.note_leader(&request.vote);
        if let Err(detail) = group.check_replay(&request) {
            self.sessions.remove(&message.session);
            return self.refuse(message, detail).await;
        }
        if message.seq == 0 {
            self.open(message, group);
        }
        let queued = match self.sessions.get(&message.session) {
            Some(session) => session.try_send(request).is_ok(),
            // The session was refused or has ended. Messages that were still in transit are dropped.
            None => return,
        };
        if !queued {
            self.sessions.remove(&message.session);
            self.refuse(message, "the session's queue is full or closed".to_owned())
                .await;
        }
    }

    fn open(&mut self, message: &Envelope, group: &Arc<Group>) {
        // Drops sessions whose append stream has ended.
        self.sessions.retain(|_, session| !session.is_closed());
        let (queue, requests) = mpsc::channel(limits::APPENDS_IN_FLIGHT_MAX + 1);
        self.sessions.insert(message.session, queue);
        let mut results = Box::pin(group.raft().stream_append(ReceiverStream::new(requests)));
        let replies = self.replies.clone();
        let mut reply = reply_to(message);
        self.env.spawn("append session", async move {
            while let Some(result) = results.next().await {
                let body = match &result {
                    Ok(result) => envelope::Body::AppendReply(append_result_to_proto(result)),
                    Err(fatal) => refused(fatal),
                };
                reply.body = Some(body);
                if replies.send(reply.clone()).await.is_err() {
                    return;
                }
                reply.seq += 1;
            }
        });
    }

    /// Answers a single request in the background.
    fn answer(
        &self,
        message: Envelope,
        answer: impl Future<Output = envelope::Body> + Send + 'static,
    ) {
        let replies = self.replies.clone();
        self.env.spawn("peer call", async move {
            reply(&replies, &message, answer.await).await;
        });
    }

    async fn refuse(&self, message: &Envelope, detail: String) {
        reply(&self.replies, message, refused(detail)).await;
    }
}

fn is_first_election(body: &envelope::Body) -> bool {
    matches!(body, envelope::Body::Vote(request) if request.vote.is_some_and(|vote| vote.term == 1))
}

/// Waits a moment for a replica. All nodes open those of a new group at about the same time, and the candidate is often the first.
async fn once_opened(
    groups: Arc<dyn FindGroup>,
    shard: ShardId,
    replica: ReplicaId,
    env: Env,
) -> Option<Arc<Group>> {
    let mut openings = groups.openings();
    let opened = openings.wait_for(|()| groups.find(shard, replica).is_some());
    drop(env.timeout(limits::ELECTION_MIN, opened).await);
    groups.find(shard, replica)
}

/// Sends the reply to a message. If the connection is lost, the caller repeats the request on the next one.
async fn reply(replies: &mpsc::Sender<Envelope>, message: &Envelope, body: envelope::Body) {
    let mut reply = reply_to(message);
    reply.body = Some(body);
    let _ = replies.send(reply).await;
}

fn reply_to(message: &Envelope) -> Envelope {
    Envelope {
        group: message.group,
        from_replica: message.to_replica,
        to_replica: message.from_replica,
        session: message.session,
        seq: message.seq,
        body: None,
    }
}

fn refused(detail: impl ToString) -> envelope::Body {
    envelope::Body::Refused(SessionRefused {
        detail: detail.to_string(),
    })
}

fn vote_reply(reply: Result<VoteResponse<TypeConfig>, String>) -> envelope::Body {
    match reply {
        Ok(reply) => envelope::Body::VoteReply(vote_reply_to_proto(&reply)),
        Err(error) => refused(error),
    }
}

/// A request that could be decoded, and whose vote has a term that is not forged.
fn checked<Request>(
    group: &Group,
    from: ReplicaId,
    decoded: Result<Request, impl ToString>,
    vote: fn(&Request) -> &Vote,
) -> Result<Request, String> {
    let request = decoded.map_err(|error| error.to_string())?;
    let checked = group.check_term(from, vote(&request));
    checked.map_err(|forged| forged.to_string())?;
    Ok(request)
}

async fn heartbeat(group: &Group, request: AppendEntriesRequest<TypeConfig>) -> envelope::Body {
    let leader = request.vote;
    let request = stream::once(std::future::ready(request));
    let mut results = Box::pin(group.raft().stream_append(request));
    let result = results.next().await;
    // The leader sends no other heartbeat before this answer, so the time until now is not its silence.
    group.note_leader(&leader);
    match result {
        Some(Ok(result)) => envelope::Body::AppendReply(append_result_to_proto(&result)),
        Some(Err(fatal)) => refused(fatal),
        None => refused("the replica has stopped"),
    }
}

async fn call(group: &Group, from: ReplicaId, body: envelope::Body) -> envelope::Body {
    let read = |request: &_| {
        let request = vote_request_from_proto(request, group.log.vote());
        checked(group, from, request, |it| &it.vote)
    };
    match body {
        envelope::Body::Vote(request) => match read(&request) {
            Ok(request) => vote_reply(group.answer_vote(request).await),
            Err(detail) => refused(detail),
        },
        envelope::Body::PreVote(request) => match read(&request) {
            Ok(request) => vote_reply(Ok(group.answer_pre_vote(&request))),
            Err(detail) => refused(detail),
        },
        envelope::Body::TransferLeader(request) => {
            let Ok(from_leader) = required_vote(request.from_leader.as_ref()) else {
                return refused("the transfer has no vote");
            };
            let last_log_id = request.last_log_id.as_ref().map(log_id_from_proto);
            let accepted = group
                .take_leadership(from_leader, request.to_replica, last_log_id)
                .await;
            envelope::Body::TransferLeaderReply(TransferLeaderReply {
                accepted: accepted.is_ok(),
                detail: accepted.err().unwrap_or_default(),
            })
        }
        _ => refused("unexpected message"),
    }
}

/// Receives a snapshot and installs it once it is complete. Durable on return. `name` must be unique among the
/// snapshots that this node receives.
///
/// # Errors
/// See [`SnapshotRefused`].
pub(crate) async fn receive_snapshot(
    mut frames: impl Stream<Item = SnapshotFrame> + Unpin,
    cluster_id: &str,
    groups: &dyn FindGroup,
    engine: Arc<dyn Engine>,
    name: String,
    env: &Env,
) -> Result<SnapshotReply, SnapshotRefused> {
    let first = next_frame(&mut frames, env).await?;
    let head = SnapshotHead::read(&first, cluster_id)?;
    let (shard, replica) = (head.shard, head.replica);
    let group = groups
        .find(shard, replica)
        .ok_or(SnapshotRefused::NotHere { shard, replica })?;
    if let Some(reason) = group.state().closed() {
        return Err(SnapshotRefused::Replica(reason.to_owned()));
    }
    let checked = group.check_term(head.from, &head.vote);
    checked.map_err(|forged| SnapshotRefused::Replica(forged.to_string()))?;

    let mut spool = SnapshotSpool::new(engine, shard, name, env.clone());
    let mut frame = first;
    let mut number = 0;
    loop {
        let rows_total = frame.rows_total;
        for (key, value) in undamaged(frame, number)? {
            spool.push(key, value).await?;
        }
        if spool.check().is_complete(rows_total)? {
            break;
        }
        frame = next_frame(&mut frames, env).await?;
        number += 1;
    }
    if group.created_at.follows_split() && spool.check().epoch < group.created_at {
        return Err(SnapshotRefused::Replica(
            "it is from before a split".to_owned(),
        ));
    }
    // Deleting that replica would delete rows of this snapshot.
    if groups.has_any(&spool.check().predecessors)? {
        let why = "a shard that was merged into it is still here";
        return Err(SnapshotRefused::Replica(why.to_owned()));
    }
    if let Some(split) = spool.check().last_split {
        let applied = group.apply_logged_split(head.vote, split).await;
        applied.map_err(SnapshotRefused::Replica)?;
    }
    tracing::info!(%shard, %replica, rows = spool.check().rows_total(), "installing a snapshot");
    let vote = group
        .install_snapshot(head.vote, head.point, spool.finish().await?)
        .await
        .map_err(SnapshotRefused::Replica)?;
    Ok(SnapshotReply {
        vote: Some(vote_to_proto(&vote)),
    })
}

async fn next_frame(
    frames: &mut (impl Stream<Item = SnapshotFrame> + Unpin),
    env: &Env,
) -> Result<SnapshotFrame, SnapshotRefused> {
    let frame = env.timeout(limits::SNAPSHOT_SILENCE_MAX, frames.next());
    let frame = frame.await.ok().flatten();
    frame.ok_or(SnapshotRefused::Incomplete)
}
