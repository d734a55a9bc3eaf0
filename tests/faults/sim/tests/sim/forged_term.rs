//! Messages under the key of a node, with a term that no election can have reached.

use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate_proto::cluster::SettingChange;
use quorate_proto::ids::{NodeId, ShardId, SiteType};
use quorate_proto::internal::{
    AppendRequest, Envelope, NodeCondition, PeerFrame, VoteRequest, envelope,
};
use quorate_proto::storage::{LogId, Vote};
use tokio::sync::oneshot;

use crate::cluster::*;
use crate::support::view_of;

/// The node whose key was stolen.
const INTRUDER: u64 = 3;

/// A candidate or a leader with the highest term and the longest log.
fn forged(committed: bool) -> envelope::Body {
    let vote = Some(Vote {
        term: u64::MAX,
        leader_replica: INTRUDER,
        committed,
    });
    match committed {
        true => envelope::Body::Append(AppendRequest {
            vote,
            ..AppendRequest::default()
        }),
        false => envelope::Body::Vote(VoteRequest {
            vote,
            last_log_id: Some(LogId {
                term: u64::MAX,
                leader_replica: INTRUDER,
                index: u64::MAX,
            }),
            leadership_transfer: true,
        }),
    }
}

#[test]
fn a_forged_term_does_not_stop_a_cluster() {
    for committed in [false, true] {
        let (mut cluster, nodes) = Cluster::running(1);

        let env = cluster.env();
        let mut answers = Vec::new();
        for node in &nodes {
            let replica = node.observe(ShardId::SYSTEM).unwrap().replica;
            let frame = PeerFrame {
                cluster_id: "sim".to_owned(),
                from_node: INTRUDER,
                envelopes: vec![Envelope {
                    group: ShardId::SYSTEM.get(),
                    from_replica: INTRUDER,
                    to_replica: replica.get(),
                    session: 1,
                    seq: 0,
                    body: Some(forged(committed)),
                }],
                disk: None,
                sent_at_ms: env.unix_ms(),
                condition: Some(NodeCondition {
                    founding: view_of(node).unwrap().founding.unwrap().get(),
                    ..NodeCondition::default()
                }),
            };
            let frames = stream::once(std::future::ready(frame)).chain(stream::pending());
            let replies = node.exchange(NodeId::new(INTRUDER), frames.boxed());
            let mut replies =
                replies.filter(|frame| std::future::ready(!frame.envelopes.is_empty()));
            let (answer, answered) = oneshot::channel();
            env.spawn("intruder", async move {
                let _ = answer.send(replies.next().await);
            });
            answers.push(answered);
        }
        cluster.run(Duration::from_secs(5));
        for mut answered in answers {
            let frame = answered.try_recv().unwrap().unwrap();
            let body = frame.envelopes[0].body.as_ref();
            let refused = matches!(body, Some(envelope::Body::Refused(_)));
            assert!(refused, "the message was accepted: {body:?}");
        }

        let change = SettingChange::LimitSessions {
            site_type: SiteType::MART,
            terminals_max: None,
        };
        assert_eq!(change_setting(&mut cluster, &nodes, change), None);
    }
}
