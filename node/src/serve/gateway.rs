//! Serves the commands and queries of gateways.
//!
//! A node that has too much to do refuses them before it decodes them. The number of outstanding commands per stream is
//! limited as well. At that limit the stream is not read any further, so there is always room for a reply.
//!
//! Each command says which programs and peppers its gateway knows. A node that lacks them waits for them, or refuses the command.
//! A node whose cluster awaits its migration refuses everything.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::BoxStream;
use futures_util::{FutureExt as _, StreamExt as _};
use prost::Message as _;
use quorate_proto::command::Command;
use quorate_proto::encoding::{self, DecodeError};
use quorate_proto::ids::{Epoch, ShardId};
use quorate_proto::internal::{CommandFrame, ReplyFrame, ShardCommand, refusal, shard_command};
use quorate_proto::internal::{QueryReply, shard_reply};
use quorate_proto::reach::PROBE_SHARD;
use quorate_proto::shard_map::ShardMap;
use tokio::sync::{Semaphore, mpsc};

use crate::limits;
use crate::links::coalesce;
use crate::running::RunningNode;
use crate::shard::{PendingCommand, PendingQuery, ReplicaSet, ReplyTo, answer_unconfirmed};
use crate::system::System;

impl RunningNode {
    /// Serves a gateway's stream of commands and queries. Ends it if the gateway belongs to another cluster.
    pub fn serve_gateway(
        &self,
        mut frames: BoxStream<'static, CommandFrame>,
    ) -> BoxStream<'static, ReplyFrame> {
        let (replies, queue) = mpsc::channel(limits::GATEWAY_REPLIES_QUEUED);
        let outstanding = Arc::new(Semaphore::new(limits::GATEWAY_REPLIES_QUEUED));
        let replicas = Arc::clone(&self.replicas);
        let admission = Arc::clone(&self.admission);
        let system = Arc::clone(&self.system);
        let tracer = self.tracer.clone();
        self.env.spawn("gateway stream", async move {
            let stream = system.health.add_gateway();
            let mut awaited = 0;
            while let Some(frame) = frames.next().await {
                if frame.cluster_id != system.cluster_id {
                    return;
                }
                stream.received_frame(!frame.cannot_sell);
                let received_at = system.env.monotonic();
                let needed = frame.commands.iter().map(|it| it.policy_version).max();
                if let Some(needed) = needed.filter(|needed| *needed > awaited) {
                    // Once for each version: later commands must not queue up behind one that does not arrive.
                    awaited = needed;
                    await_policy(&system, needed).await;
                }
                let policy_version = system.policy_version();
                for command in frame.commands {
                    let span = tracer.follow("decide", &command.trace_context);
                    let Ok(permit) = Arc::clone(&outstanding).acquire_owned().await else {
                        return;
                    };
                    let place = admission.admit();
                    let refused = place.is_none().then_some(refusal::Kind::Busy);
                    let reply = ReplyTo::Gateway {
                        correlation: command.correlation,
                        replies: replies.clone(),
                        span,
                        permit,
                        place,
                    };
                    let is_stale = !system.version.is_served()
                        || command.policy_version > policy_version && !command.any_replica;
                    match refused.or(is_stale.then_some(refusal::Kind::NotLeader)) {
                        None => dispatch(&replicas, command, reply, received_at, frame.is_behind),
                        Some(kind) => reply.refuse(kind, None),
                    }
                }
                if frame.keeps_alive {
                    stream.expect_frame(system.env.monotonic());
                }
            }
        });
        coalesce(
            queue,
            limits::REPLY_FRAME_MAX,
            limits::PEER_FRAME_BYTES,
            |(reply, _)| reply.encoded_len(),
            |queued| ReplyFrame {
                replies: queued.into_iter().map(|(reply, _)| reply).collect(),
            },
        )
        .boxed()
    }
}

/// Waits a moment for a view with this policy version.
async fn await_policy(system: &System, version: u64) {
    let mut views = system.views.subscribe();
    let is_current = |known: &Option<Arc<ShardMap>>| {
        let known = known.as_ref();
        known.is_some_and(|map| map.view().policy_version() >= version)
    };
    let arrived = views.wait_for(is_current).map(drop);
    let waited = system.env.timeout(limits::POLICY_WAIT_MAX, arrived).await;
    if waited.is_err() {
        tracing::warn!(
            "a gateway has newer programs or peppers than this node; its commands are refused until they arrive"
        );
    }
}

/// `received_at`: by the monotonic clock. `is_behind`: as its frame says.
fn dispatch(
    replicas: &ReplicaSet,
    command: ShardCommand,
    reply: ReplyTo,
    received_at: Duration,
    is_behind: bool,
) {
    let shard = ShardId::new(command.shard);
    let requests = replicas.requests(shard);
    if is_behind && let Some(requests) = &requests {
        requests.note_backlog(received_at);
    }
    let deadline = received_at + Duration::from_millis(command.time_left_ms.into());
    let epoch = Epoch::new(command.epoch);
    let query_with = |reply: ReplyTo, query: &[u8]| match encoding::decode("query", query) {
        Ok(query) => Some(PendingQuery {
            query,
            epoch,
            deadline,
            reply,
        }),
        Err(error) => {
            reply.malformed(error);
            None
        }
    };
    match (command.body, requests) {
        // The echo shows the gateway that large frames also pass in this direction.
        (Some(shard_command::Body::Query(answer)), None) if shard == PROBE_SHARD => {
            reply.answer(shard_reply::Body::Query(QueryReply {
                answer,
                ..QueryReply::default()
            }));
        }
        (Some(shard_command::Body::Query(query)), _)
            if command.any_replica && !shard.is_system() =>
        {
            if let Some(pending) = query_with(reply, &query) {
                answer_unconfirmed(replicas, shard, pending);
            }
        }
        (_, None) => reply.refuse(refusal::Kind::WrongShard, None),
        (Some(shard_command::Body::Query(query)), Some(requests)) => {
            if let Some(pending) = query_with(reply, &query) {
                requests.submit_query(pending);
            }
        }
        (Some(shard_command::Body::Write(write)), Some(requests)) => {
            match decode_command(epoch, &write) {
                Ok(command) => requests.submit_command(PendingCommand {
                    command,
                    bytes: write.len(),
                    deadline,
                    reply,
                }),
                Err(error) => reply.malformed(error),
            }
        }
        (None, Some(_)) => reply.malformed("the command is empty"),
    }
}

fn decode_command(epoch: Epoch, body: &[u8]) -> Result<Command, DecodeError> {
    let body = encoding::decode("command", body)?;
    let command = Command { epoch, body };
    if !command.body.gateways_may_send() {
        return Err(DecodeError::invalid("command", "only a node may send it"));
    }
    command.check()?;
    Ok(command)
}

#[cfg(test)]
mod tests {
    use quorate_proto::command::{CommandBody, DeliverStock};
    use quorate_proto::ring::even_split;

    use super::*;

    fn decode(body: &CommandBody) -> Result<Command, DecodeError> {
        decode_command(Epoch::new(1), &encoding::encode(body))
    }

    #[test]
    fn commands_that_only_nodes_send_are_malformed() {
        let node_commands = [
            CommandBody::AdoptRange {
                range: even_split(1)[0],
                epoch: Epoch::new(1),
            },
            CommandBody::DeliverStock(DeliverStock {
                source: ShardId::new(1),
                through: 0,
                rows: Vec::new(),
                repairs: None,
            }),
            CommandBody::AcknowledgeOutbox { seq: 1 },
        ];
        for body in node_commands {
            assert!(decode(&body).is_err(), "{body:?}");
        }
        let command = decode(&CommandBody::Checkpoint { id: 7 }).expect("gateways may send it");
        assert_eq!(command.epoch, Epoch::new(1));
    }

    /// It would reach the log, and replicas of this build could not apply it.
    #[test]
    fn a_command_with_a_field_of_a_newer_gateway_is_malformed() {
        let mut command = encoding::encode(&CommandBody::Checkpoint { id: 7 });
        assert_eq!(command, [0x82, 6, 0x81, 7]);
        assert!(decode_command(Epoch::new(1), &command).is_ok());
        command[2] += 1;
        command.push(8);
        assert!(decode_command(Epoch::new(1), &command).is_err());
    }
}
