//! The queues of one shard, and where the replies go.

use std::time::Duration;

use quorate_link::trace::Span;
use quorate_proto::command::Command;
use quorate_proto::ids::{Epoch, NodeId};
use quorate_proto::internal::{Refusal, ShardReply, refusal, shard_reply};
use quorate_proto::query::Query;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};

use super::pace::{EntryNumber, Pace};
use crate::admission::Place;
use crate::limits;

/// A reply, and the permit that counts it among the gateway's outstanding commands.
pub(crate) type QueuedReply = (ShardReply, OwnedSemaphorePermit);

/// Where to send the reply to one command or query. Each gets exactly one reply.
pub(crate) enum ReplyTo {
    /// The stream of a gateway.
    Gateway {
        /// Chosen by the gateway.
        correlation: u64,
        /// Has room for every outstanding command, so sending never waits.
        replies: mpsc::Sender<QueuedReply>,
        /// Ends with the reply.
        span: Span,
        /// From a semaphore with the capacity of `replies`.
        permit: OwnedSemaphorePermit,
        /// Free again once the reply is sent.
        place: Option<Place>,
    },
    /// A task on this node.
    Local(oneshot::Sender<shard_reply::Body>),
}

impl ReplyTo {
    /// The span of a gateway's command or query; `None` for one of this node.
    pub(crate) fn span(&mut self) -> Option<&mut Span> {
        match self {
            Self::Gateway { span, .. } => Some(span),
            Self::Local(_) => None,
        }
    }

    /// Sends the reply.
    pub(crate) fn answer(self, body: shard_reply::Body) {
        match self {
            Self::Gateway {
                correlation,
                replies,
                mut span,
                permit,
                place,
            } => {
                if let shard_reply::Body::Refusal(refusal) = &body {
                    span.fail(refusal.kind().as_str_name());
                }
                drop(span);
                drop(place);
                let reply = ShardReply {
                    correlation,
                    body: Some(body),
                };
                // A closed queue means that the gateway has disconnected. It repeats the request with the same id.
                let _ = replies.try_send((reply, permit));
            }
            Self::Local(waiting) => {
                // The task may have stopped waiting.
                let _ = waiting.send(body);
            }
        }
    }

    /// Replies that there is no outcome or answer, and why.
    pub(crate) fn refuse(self, kind: refusal::Kind, leader: Option<NodeId>) {
        self.answer(shard_reply::Body::Refusal(Refusal {
            kind: kind.into(),
            leader_node: leader.map_or(0, NodeId::get),
            detail: String::new(),
        }));
    }

    /// Replies that the command or query is malformed.
    pub(crate) fn malformed(self, detail: impl ToString) {
        self.answer(shard_reply::Body::Refusal(Refusal {
            kind: refusal::Kind::Malformed.into(),
            leader_node: 0,
            detail: detail.to_string(),
        }));
    }
}

/// A command waiting to be proposed.
pub(crate) struct PendingCommand {
    pub(crate) command: Command,
    /// Encoded size: bounds the log entry.
    pub(crate) bytes: usize,
    /// On the node's monotonic clock.
    pub(crate) deadline: Duration,
    pub(crate) reply: ReplyTo,
}

/// A query waiting for a linearizable read.
pub(crate) struct PendingQuery {
    pub(crate) query: Query,
    /// Of the shard's range, as the sender knew it; 0: any.
    pub(crate) epoch: Epoch,
    /// On the node's monotonic clock.
    pub(crate) deadline: Duration,
    pub(crate) reply: ReplyTo,
}

/// A query, and the first entry that can confirm it.
pub(super) type QueuedQuery = (EntryNumber, PendingQuery);

/// The queues of one shard. Cheap to clone.
#[derive(Clone)]
pub(crate) struct RequestQueue {
    commands: mpsc::Sender<PendingCommand>,
    queries: mpsc::Sender<QueuedQuery>,
    pace: Pace,
}

impl RequestQueue {
    /// The queues, with the receivers for the proposer and the reader.
    pub(super) fn new(
        pace: Pace,
    ) -> (
        Self,
        mpsc::Receiver<PendingCommand>,
        mpsc::Receiver<QueuedQuery>,
    ) {
        let (commands, pending_commands) = mpsc::channel(limits::SHARD_QUEUE_COMMANDS);
        let (queries, pending_queries) = mpsc::channel(limits::SHARD_QUEUE_COMMANDS);
        (
            Self {
                commands,
                queries,
                pace,
            },
            pending_commands,
            pending_queries,
        )
    }

    /// The queue of commands alone. Unlike a clone of both, it does not keep the reader running.
    pub(super) fn commands(&self) -> mpsc::Sender<PendingCommand> {
        self.commands.clone()
    }

    /// See [`Pace::note_backlog`].
    pub(crate) fn note_backlog(&self, now: Duration) {
        self.pace.note_backlog(now);
    }

    /// Queues a command. Refuses it at once if the queue is full.
    pub(crate) fn submit_command(&self, command: PendingCommand) {
        if let Err(error) = self.commands.try_send(command) {
            error.into_inner().reply.refuse(refusal::Kind::Busy, None);
        }
    }

    /// Queues a query. Refuses it at once if the queue is full.
    pub(crate) fn submit_query(&self, query: PendingQuery) {
        if let Err(error) = self.queries.try_send((self.pace.next_entry(), query)) {
            let (_, query) = error.into_inner();
            query.reply.refuse(refusal::Kind::Busy, None);
        }
    }
}
