//! What terminals get when nodes fail: retries with the same request id, and errors that state what is known.

use std::time::Duration;

use quorate_proto::{
    command::CommandBody,
    ids::RequestId,
    internal::refusal::Kind,
    outcome::CommandErrorKind,
    status::{ErrorReason, METADATA_REQUEST_ID, metadata_of, retry_after_of},
};

use crate::{
    http_client::get,
    support::{
        REQUEST_ID, Refused as _, TestCluster, check,
        node::{Reply, command_error, in_turn, refer_to, refuse, succeed},
    },
};

/// Longer than the gateway waits for a leader, shorter than a test should take.
const SHORT_TIMEOUT: Duration = Duration::from_millis(1500);

/// The request ids of the sales that a node received.
fn request_ids(cluster: &TestCluster, node: u64) -> Vec<RequestId> {
    let commands = cluster.node(node).commands().into_iter();
    commands
        .filter_map(|command| match command {
            CommandBody::RecordSale(record) => Some(record.request_id),
            _ => None,
        })
        .collect()
}

#[tokio::test]
async fn a_referral_to_the_leader_is_followed() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    cluster.script(1, |_| refer_to(2));
    let response = terminal.sell().await.unwrap();
    assert_eq!(response.request_id, REQUEST_ID);
    let expected = [RequestId::parse(REQUEST_ID).unwrap()];
    assert_eq!(request_ids(&cluster, 1), expected);
    assert_eq!(request_ids(&cluster, 2), expected);
}

#[tokio::test]
async fn after_a_lost_stream_the_sale_is_sent_again_with_the_same_request_id() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    cluster.script(1, in_turn([Reply::HangUp], succeed));
    terminal.sell().await.unwrap();
    let ids = request_ids(&cluster, 1);
    assert_eq!(ids.len(), 2);
    assert_eq!(ids[0], ids[1]);
}

/// Sells while node 1 gives this reply, and elects another node as soon as node 1 has the sale. The new leader must get it once.
async fn sell_during_an_election(reply: Reply, new_leader: u64) -> TestCluster {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    cluster.script(1, move |_| reply.clone());
    let (response, ()) = tokio::join!(terminal.sell(), async {
        cluster.node(1).await_command().await;
        cluster.elect(new_leader, 2);
    });
    response.unwrap();
    assert_eq!(request_ids(&cluster, new_leader).len(), 1);
    cluster
}

#[tokio::test]
async fn a_new_leader_gets_the_sale_while_the_old_one_is_silent() {
    let cluster = sell_during_an_election(Reply::Silence, 3).await;
    let attempts = request_ids(&cluster, 1).len();
    assert_eq!(attempts, 1, "a silent leader gets it once");
}

#[tokio::test]
async fn without_a_reply_the_outcome_of_a_sale_is_unknown() {
    let (cluster, mut terminal) = TestCluster::with_terminal().await;
    cluster.script(1, |_| Reply::Silence);
    let answer = terminal.sell_within(SHORT_TIMEOUT).await;
    let status = answer.refused(ErrorReason::OutcomeUnknown);
    let named = metadata_of(&status, METADATA_REQUEST_ID);
    assert_eq!(named.as_deref(), Some(REQUEST_ID));

    // A check changes nothing, so its outcome is never unknown.
    let request = terminal.request_within(SHORT_TIMEOUT, check());
    let answer = terminal.client.check(request).await;
    answer.refused(ErrorReason::DeadlinePassed);
}

#[tokio::test]
async fn a_sale_with_an_unknown_outcome_is_repeated_until_it_is_known() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    let unclear = [refuse(Kind::OutcomeUnknown), refuse(Kind::NotLeader)];
    cluster.script(1, in_turn(unclear, succeed));
    terminal.sell().await.unwrap();
    assert_eq!(request_ids(&cluster, 1).len(), 3);

    // A later refusal does not make the first outcome known.
    let unknown = [refuse(Kind::OutcomeUnknown)];
    cluster.script(1, in_turn(unknown, |_| refuse(Kind::NotLeader)));
    let answer = terminal.sell_within(SHORT_TIMEOUT).await;
    answer.refused(ErrorReason::OutcomeUnknown);
}

#[tokio::test]
async fn without_a_leader_the_shard_is_unavailable() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    for node in 1..=3 {
        cluster.script(node, |_| refuse(Kind::NotLeader));
    }
    let answer = terminal.sell_within(SHORT_TIMEOUT).await;
    let status = answer.refused(ErrorReason::ShardUnavailable);
    assert!(retry_after_of(&status).is_some());
    let attempts = request_ids(&cluster, 1).len();
    assert!((2..=30).contains(&attempts), "{attempts} attempts");
}

#[tokio::test]
async fn a_sale_waits_for_an_election() {
    sell_during_an_election(refuse(Kind::NotLeader), 2).await;
}

#[tokio::test]
async fn a_busy_shard_is_tried_three_times_and_then_reported_as_overloaded() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    cluster.script(1, |_| refuse(Kind::Busy));
    let status = terminal.sell().await.refused(ErrorReason::Overloaded);
    assert!(retry_after_of(&status).is_some());
    assert_eq!(request_ids(&cluster, 1).len(), 3);
}

#[tokio::test]
async fn a_command_error_is_final() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    use {CommandErrorKind as Kind, ErrorReason as Reason};
    let cases = [
        (Kind::RequestIdConflict, Reason::RequestIdConflict),
        (Kind::UnknownProgram, Reason::UnknownProgram),
        (Kind::QuantityTooLarge, Reason::InvalidQuantity),
    ];
    for (sent_before, (kind, reason)) in cases.into_iter().enumerate() {
        cluster.script(1, move |_| command_error(kind));
        terminal.sell().await.refused(reason);
        assert_eq!(request_ids(&cluster, 1).len(), sent_before + 1);
    }
}

#[tokio::test]
async fn after_a_wrong_shard_the_sale_is_routed_again() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    let wrong = [
        refuse(Kind::WrongShard),
        command_error(CommandErrorKind::WrongShard),
    ];
    cluster.script(1, in_turn(wrong, succeed));
    terminal.sell().await.unwrap();
    assert_eq!(request_ids(&cluster, 1).len(), 3);
}

#[tokio::test]
async fn a_gateway_is_ready_once_it_has_found_the_cluster() {
    let cluster = TestCluster::start_leaderless().await;
    assert_eq!(get(cluster.metrics, "/ready").await.status, 503);
    cluster.elect(1, 1);
    crate::readiness::await_ready(&cluster).await;
}
