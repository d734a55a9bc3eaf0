//! Serves the commands and queries of gateways.
//!
//! A node that has too much to do refuses them before it decodes them. The number of outstanding commands per stream is
//! limited as well. At that limit the stream is not read any further, so there is always room for a reply.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use prost::Message as _;
use quorate_proto::command::{Command, GatewayCommand};
use quorate_proto::encoding::{self, DecodeError};
use quorate_proto::ids::{Epoch, ShardId};
use quorate_proto::internal::{CommandFrame, ReplyFrame, ShardCommand, refusal, shard_command};
use tokio::sync::{Semaphore, mpsc};

use crate::limits;
use crate::links::coalesce;
use crate::running::RunningNode;
use crate::shard::{PendingCommand, PendingQuery, ReplicaSet, ReplyTo};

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
        let env = self.env.clone();
        let cluster_id = self.system.cluster_id.clone();
        self.env.spawn("gateway stream", async move {
            while let Some(frame) = frames.next().await {
                if frame.cluster_id != cluster_id {
                    return;
                }
                let received_at = env.monotonic();
                for command in frame.commands {
                    let Ok(permit) = Arc::clone(&outstanding).acquire_owned().await else {
                        return;
                    };
                    let time_left = Duration::from_millis(u64::from(command.time_left_ms));
                    let (place, refused) = match admission.admit(time_left) {
                        Ok(place) => (Some(place), None),
                        Err(kind) => (None, Some(kind)),
                    };
                    let reply = ReplyTo::Gateway {
                        correlation: command.correlation,
                        replies: replies.clone(),
                        permit,
                        place,
                    };
                    match refused {
                        None => dispatch(&replicas, command, reply, received_at + time_left),
                        Some(kind) => reply.refuse(kind, None),
                    }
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

/// `deadline`: by the monotonic clock.
fn dispatch(replicas: &ReplicaSet, command: ShardCommand, reply: ReplyTo, deadline: Duration) {
    let Some(requests) = replicas.requests(ShardId::new(command.shard)) else {
        reply.refuse(refusal::Kind::WrongShard, None);
        return;
    };
    match command.body {
        Some(shard_command::Body::Write(write)) => {
            match decode_command(Epoch::new(command.epoch), &write) {
                Ok(command) => requests.submit_command(PendingCommand {
                    command,
                    bytes: write.len(),
                    deadline,
                    reply,
                }),
                Err(error) => reply.malformed(error),
            }
        }
        Some(shard_command::Body::Query(query)) => match encoding::decode("query", &query) {
            Ok(query) => requests.submit_query(PendingQuery {
                query,
                epoch: Epoch::new(command.epoch),
                deadline,
                reply,
            }),
            Err(error) => reply.malformed(error),
        },
        None => reply.malformed("the command is empty"),
    }
}

fn decode_command(epoch: Epoch, body: &[u8]) -> Result<Command, DecodeError> {
    let body: GatewayCommand = encoding::decode("command", body)?;
    let command = Command {
        epoch,
        body: body.into(),
    };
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
