//! What the suite does not check: a replica that catches up shares its thread.

use std::pin::pin;

use futures_util::{FutureExt as _, stream};
use openraft::storage::RaftStateMachine as _;
use openraft::testing::log::StoreBuilder as _;
use quorate_core::codec;
use quorate_proto::command::{Batch, Command, CommandBody};
use quorate_proto::ids::{ClusterVersion, Epoch};

use super::Builder;
use crate::limits;
use crate::raft::types::{Entry, LeaderId, LogId, Payload, Proposal};

const TURNS: usize = 4;

#[tokio::test]
async fn a_long_backlog_is_applied_in_turns() {
    let (_running, _log, mut machine) = Builder.build().await.expect("it opens");
    let command = Command {
        epoch: Epoch(0),
        body: CommandBody::SetFeed { is_on: false },
    };
    let body = codec::encode(&Batch {
        time_ms: 0,
        commands: vec![command; limits::BATCH_COMMANDS_MAX],
    });
    let per_turn = limits::APPLY_TURN_BYTES.div_ceil(body.len());
    let entries = (0..(TURNS * per_turn) as u64).map(|index| {
        let (term, node_id) = (1, 1);
        let entry = Entry {
            log_id: LogId::new(LeaderId { term, node_id }, index),
            payload: Payload::Normal(Proposal {
                version: ClusterVersion::EIGHTH,
                body: body.clone().into(),
            }),
        };
        Ok((entry, None))
    });

    let state = machine.source.state.clone();
    let mut applying = pin!(machine.apply(stream::iter(entries)));
    for turn in 1..=TURNS {
        let ended = applying.as_mut().now_or_never();
        assert_eq!(ended.map(|it| it.is_ok()), (turn == TURNS).then_some(true));
        let last = state.point().log_id.map(|it| it.index);
        assert_eq!(last, Some((turn * per_turn - 1) as u64));
    }
}
