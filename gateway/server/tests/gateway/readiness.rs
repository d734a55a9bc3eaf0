//! `/ready`, gRPC's health service and the errors of calls agree on whether a gateway can sell.

use std::time::Duration;

use prost::Message as _;
use quorate_gateway::TillsConfig;
use quorate_proto::{
    admin::GetStatusRequest,
    ids::ClusterVersion,
    internal::refusal::Kind,
    reach::{HAS_MAJORITY_HEADER, NEEDS_MAJORITY_HEADER, NODES_REACHED_HEADER},
    status::{ErrorReason, METADATA_GATEWAY_NOT_READY, metadata_of},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional},
    net::{TcpListener, TcpStream},
    sync::mpsc,
};
use tonic_health::pb::{
    HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient,
};

use crate::{
    http_client::{get, request},
    support::{
        REQUEST_ID, Refused as _, TestCluster, keys,
        node::{Reply, in_turn, refuse},
        record, with_header,
    },
};

/// Waits until both probes have this result, and `/ready` says `words`.
async fn await_probes(cluster: &TestCluster, code: u16, status: ServingStatus, words: &str) {
    let mut health = HealthClient::new(cluster.channel().await);
    let agree = async || {
        let ready = get(cluster.metrics, "/ready").await;
        let health = health.check(HealthCheckRequest::default()).await.unwrap();
        ready.status == code && ready.body.contains(words) && health.get_ref().status() == status
    };
    cluster.until(words, agree).await;
}

pub(crate) async fn await_ready(cluster: &TestCluster) {
    await_probes(cluster, 200, ServingStatus::Serving, "ready").await;
}

/// Waits until the probes fail for this reason, and checks that a sale is refused with it.
pub(crate) async fn await_not_ready(cluster: &TestCluster, token: &str, why: &str) {
    await_probes(cluster, 503, ServingStatus::NotServing, why).await;
    let terminal = cluster.resume(token).await;
    let sold = terminal.sell_within(Duration::from_secs(2)).await;
    let refusal = sold.refused(ErrorReason::ShardUnavailable);
    assert!(refusal.message().contains(why), "{refusal}");
    assert!(metadata_of(&refusal, METADATA_GATEWAY_NOT_READY).is_some());
}

#[tokio::test]
async fn a_gateway_is_not_ready_while_it_reaches_no_node() {
    let (cluster, token) = TestCluster::with_token().await;
    await_ready(&cluster).await;
    cluster.nodes.iter().for_each(|node| node.set_down(true));
    await_not_ready(&cluster, &token, "reaches no node").await;
    let mut operator = cluster.operator().await;
    let status = operator.get_status(GetStatusRequest {}).await;
    status.expect("operators can inspect a cluster that is down");
    cluster.nodes.iter().for_each(|node| node.set_down(false));
    await_ready(&cluster).await;
}

#[tokio::test]
async fn a_gateway_whose_large_frames_are_lost_is_not_ready_until_they_pass_again() {
    let cluster = TestCluster::start().await;
    await_ready(&cluster).await;
    let limit = |bytes| (1..=3).for_each(|node| cluster.node(node).limit_commands(bytes));
    limit(1400);
    await_probes(&cluster, 503, ServingStatus::NotServing, "reaches no node").await;
    let stalls = cluster.node(1).stalls();
    let has_reconnected = async || {
        assert_eq!(get(cluster.metrics, "/ready").await.status, 503);
        cluster.node(1).stalls() >= stalls + 2
    };
    cluster.until("new connections", has_reconnected).await;
    limit(usize::MAX);
    await_ready(&cluster).await;
}

#[tokio::test]
async fn a_gateway_stays_ready_while_its_shards_are_slow_or_busy() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    let replies = in_turn([Reply::Silence], |_| refuse(Kind::Busy));
    cluster.script(1, replies);
    await_ready(&cluster).await;
    for _ in 0..2 {
        // Longer than a node may be silent.
        let sold = terminal.sell_within(Duration::from_secs(7)).await;
        sold.unwrap_err();
        assert_eq!(get(cluster.metrics, "/ready").await.status, 200);
    }
}

#[tokio::test]
async fn a_gateway_with_a_minority_is_not_ready_and_rejects_only_operators_who_ask_for_more() {
    let (cluster, token) = TestCluster::with_token().await;
    let mut operator = cluster.operator().await;
    let needing_majority = || with_header(GetStatusRequest {}, NEEDS_MAJORITY_HEADER, "true");
    let await_reach = async |expected: [&str; 2]| {
        let is_reported = async || {
            let mut health = HealthClient::new(cluster.channel().await);
            let probe = with_header(HealthCheckRequest::default(), NEEDS_MAJORITY_HEADER, "true");
            let answer = health.check(probe).await.unwrap();
            let header = |name: &str| answer.metadata().get(name).unwrap().to_str().unwrap();
            [HAS_MAJORITY_HEADER, NODES_REACHED_HEADER].map(header) == expected
        };
        cluster.until(&format!("{expected:?}"), is_reported).await;
    };
    await_reach(["true", "3"]).await;
    operator.get_status(needing_majority()).await.unwrap();

    cluster.nodes[1..].iter().for_each(|it| it.set_down(true));
    await_reach(["false", "1"]).await;
    await_not_ready(&cluster, &token, "too few nodes").await;
    let rejection = operator.get_status(needing_majority()).await.unwrap_err();
    assert_eq!(
        rejection.metadata().get(HAS_MAJORITY_HEADER).unwrap(),
        "false"
    );
    operator.get_status(GetStatusRequest {}).await.unwrap();
}

#[tokio::test]
async fn a_gateway_that_stays_unready_ends_its_connections_and_still_takes_new_ones() {
    let mut cluster = TestCluster::start().await;
    await_ready(&cluster).await;
    // Like a load balancer, it never closes a connection itself.
    let balancer = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let gateway = std::mem::replace(&mut cluster.gateway, balancer.local_addr().unwrap());
    let (ends, mut ended) = mpsc::channel(1);
    cluster.env.spawn("balancer", async move {
        while let Ok((mut inbound, _)) = balancer.accept().await {
            let mut outbound = TcpStream::connect(gateway).await.unwrap();
            let _ = copy_bidirectional(&mut inbound, &mut outbound).await;
            let _ = ends.try_send(());
        }
    });
    let mut operator = cluster.operator().await;
    operator.get_status(GetStatusRequest {}).await.unwrap();
    cluster.nodes.iter().for_each(|node| node.set_down(true));
    let end = cluster.env.timeout(Duration::from_secs(90), ended.recv());
    assert!(
        matches!(end.await, Ok(Some(()))),
        "the connection has not ended"
    );
    let answers = async || operator.get_status(GetStatusRequest {}).await.is_ok();
    cluster
        .until("an answer on a new connection", answers)
        .await;
}

#[tokio::test]
async fn a_gateway_closes_a_tills_connection_after_a_failed_sale_and_while_it_is_not_ready() {
    let tills = TillsConfig {
        listen: ([127, 0, 0, 1], 0).into(),
    };
    let cluster =
        TestCluster::start_configured(|it| it.terminals.as_mut().unwrap().tills = Some(tills))
            .await;
    await_ready(&cluster).await;
    let closes_after = async |request: &[u8]| {
        let mut socket = TcpStream::connect(cluster.tills.unwrap()).await.unwrap();
        socket.write_all(request).await.unwrap();
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(socket.read_u8().await.unwrap().into());
        }
        head.contains("connection: close")
    };
    let closes = async || closes_after(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n").await;
    assert!(!closes().await);

    let (token, message) = (cluster.token().await, record(REQUEST_ID).encode_to_vec());
    let head = format!(
        "POST /quorate.v1.Ration/Record HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/grpc-web+proto\r\n\
         Authorization: Bearer {token}\r\ngrpc-timeout: 2S\r\nContent-Length: {}\r\n\r\n",
        message.len() + 5
    );
    let length = u32::try_from(message.len()).unwrap().to_be_bytes();
    let sale = [head.as_bytes(), &[0], &length, &message].concat();
    for (refusal, is_closed) in [(Kind::Busy, false), (Kind::OutcomeUnknown, true)] {
        cluster.script(1, in_turn([], move |_| refuse(refusal)));
        assert_eq!(closes_after(&sale).await, is_closed, "{refusal:?}");
    }

    cluster.nodes.iter().for_each(|node| node.set_down(true));
    let dismissal = async {
        while !closes().await {
            cluster.env.sleep(Duration::from_millis(500)).await;
        }
    };
    let dismissed = cluster.env.timeout(Duration::from_secs(90), dismissal);
    dismissed.await.unwrap();
}

#[tokio::test]
async fn a_gateway_without_a_view_is_not_ready() {
    let (mut cluster, token) = TestCluster::with_token().await;
    cluster.nodes.iter().for_each(|node| node.set_down(true));
    cluster.change_gateway().await;
    await_not_ready(&cluster, &token, "has not found the cluster").await;
}

#[tokio::test]
async fn a_gateway_says_that_its_cluster_is_too_old_and_sells_nothing() {
    let (mut cluster, token) = TestCluster::with_token().await;
    let mut view = cluster.view(2);
    view.cluster_version = ClusterVersion::SEVENTH;
    for node in &cluster.nodes {
        node.publish(Some(view.clone()), vec![]);
    }
    cluster.change_gateway().await;

    await_not_ready(&cluster, &token, "the cluster is at version 7").await;
    assert_eq!(cluster.node(1).commands(), []);
}

#[tokio::test]
async fn a_gateway_with_another_pepper_is_not_ready() {
    let (mut cluster, token) = TestCluster::with_token().await;
    let mut keys = keys(&[4]);
    keys.peppers = vec![[9; 32].into()];
    cluster
        .change_gateway_with(|config| config.terminals.as_mut().unwrap().keys = keys.into())
        .await;
    await_not_ready(&cluster, &token, "lacks the cluster's pepper").await;
}

#[tokio::test]
async fn a_gateway_is_ready_without_the_system_shard_and_with_a_lost_shard() {
    let cluster = TestCluster::start_with(2, |_| {}).await;
    cluster.node(1).publish(None, vec![(2, 1, 1)]);
    await_ready(&cluster).await;
}

#[tokio::test]
async fn probes_are_answered_whatever_their_method_and_other_clients() {
    let cluster = TestCluster::start().await;
    await_ready(&cluster).await;
    let mut idle = Vec::new();
    for _ in 0..100 {
        idle.push(TcpStream::connect(cluster.metrics).await.unwrap());
    }
    let probes = async {
        for method in ["GET", "HEAD", "OPTIONS"] {
            let answer = request(cluster.metrics, method, "/ready", "").await;
            assert_eq!(answer.status, 200, "{method}");
        }
        // The answer ends the connection, although the client would keep it.
        let mut socket = TcpStream::connect(cluster.metrics).await.unwrap();
        let probe = b"GET /ready HTTP/1.1\r\nHost: test\r\n\r\n";
        socket.write_all(probe).await.unwrap();
        let mut answer = String::new();
        socket.read_to_string(&mut answer).await.unwrap();
        assert!(answer.ends_with("ready\n"), "{answer}");
    };
    let answered = cluster.env.timeout(Duration::from_secs(30), probes).await;
    answered.unwrap();
}
