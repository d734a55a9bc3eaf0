//! A replica that leads before it has applied its log, as after a long absence.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate_core::{codec, keys, limits};
use quorate_node::seams::RowOp;
use quorate_proto::command::{Batch, Command, CommandBody};
use quorate_proto::ids::{Epoch, NodeId};
use quorate_proto::internal::PeerFrame;
use quorate_proto::ring::RingRange;
use quorate_proto::storage::{self, Member, Membership, Vote, VoterSet, log_entry};
use quorate_sim::plan::START_UNIX_MS;
use quorate_sim::point_of_sale::site_code;

use crate::cluster::{sale, two_a_week};
use crate::support::*;

const TERM: u64 = 1;

/// Two sales. The outbox row of the first one is delivered, and deleted a minute later.
fn log() -> Vec<log_entry::Payload> {
    let batch = |after_ms, bodies: Vec<CommandBody>| {
        let commands = bodies.into_iter().map(|body| Command {
            epoch: Epoch::new(0),
            body,
        });
        let batch = Batch {
            time_ms: START_UNIX_MS + after_ms,
            commands: commands.collect(),
        };
        log_entry::Payload::Normal(storage::Command {
            version: 1,
            body: codec::encode(&batch).into(),
        })
    };
    let members = Membership {
        log_id: None,
        configs: vec![VoterSet { replicas: vec![1] }],
        members: vec![Member {
            replica: 1,
            node: NODE,
        }],
    };
    let adopt = CommandBody::AdoptRange {
        range: RingRange::FULL,
        epoch: Epoch::new(1),
    };
    let program = CommandBody::PutProgram(two_a_week());
    let delivered = || CommandBody::AcknowledgeOutbox { seq: 1 };
    let first = sale(1, site_code(1));
    let second = sale(2, site_code(1));
    vec![
        log_entry::Payload::Membership(members),
        batch(0, vec![adopt, program, first, delivered()]),
        batch(limits::OUTBOX_KEPT_MS, vec![delivered(), second]),
    ]
}

/// The rows of a replica with this log and no state.
fn rows() -> Vec<RowOp> {
    let entries = (0..).zip(log());
    let entries = entries.map(|(index, payload)| entry_row(SHARD, (TERM, 1), index, payload));
    let vote = Vote {
        term: TERM,
        leader_replica: 1,
        committed: true,
    };
    let records = [
        replica_row(SHARD, 1),
        RowOp::Put(keys::raft::vote(SHARD), codec::seal(&vote)),
    ];
    records.into_iter().chain(entries).collect()
}

/// The outbox relay must wait until the leader has applied its log, or it stops at rows that are deleted meanwhile.
#[test]
fn a_new_leader_delivers_sales_although_earlier_ones_are_deleted_from_its_outbox() {
    let mut machine = Machine::new(NODE, 1, START_UNIX_MS);
    machine.write_log(rows());

    // It leads for a moment before it can commit anything.
    machine.disk.slow_sync(Duration::from_millis(500));
    let peers = Peers::with_view(1, view(1, 1, &[(1, NODE)]));
    let node = machine.start(&peers);
    // A node leads only after another one has dialled it.
    let greeting = PeerFrame {
        cluster_id: "sim".to_owned(),
        from_node: 1,
        ..PeerFrame::default()
    };
    let _replies = node.exchange(NodeId::new(1), stream::iter([greeting]).boxed());
    let outbox = || node.observe(SHARD).unwrap().outbox;
    machine.until(|| outbox().newest == 2);
    assert_eq!((outbox().acknowledged, outbox().trimmed), (1, 1));
    // Reads the second row. It stays, because this node cannot compare its clock with others.
    machine.run(Duration::from_secs(2));
    assert_eq!(node.failed(), None);
}
