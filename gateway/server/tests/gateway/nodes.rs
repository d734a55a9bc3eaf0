//! Which nodes a gateway trusts and waits for: other foundings, silent nodes, and too few of them.

use std::time::Duration;

use quorate_proto::{
    admin::{FinishUpgradeRequest, GetStatusRequest, PutProgramRequest},
    cluster::ClusterView,
    ids::FoundingId,
    status::ErrorReason,
};
use tonic::Status;

use crate::{
    floods::TestClock,
    readiness::{await_not_ready, await_ready},
    support::{Refused as _, TestCluster, node::ScriptedNode, program, within},
};

/// The view of these nodes in a founding. Nodes 1 to 3 have all replicas.
fn view_of(cluster: &TestCluster, founding: u64, version: u64) -> ClusterView {
    ClusterView {
        founding: Some(FoundingId::new(founding)),
        ..cluster.view(version)
    }
}

/// Starts nodes 4 to 6, which have no replicas.
async fn add_nodes(cluster: &mut TestCluster) {
    for id in 4..=6 {
        let node = ScriptedNode::start(id, &cluster.authority, &cluster.env).await;
        cluster.nodes.push(node);
    }
    cluster.publish(&view_of(cluster, 7, 2)).await;
    for node in &cluster.nodes {
        node.connected().await;
    }
}

#[tokio::test]
async fn commands_carry_the_policy_version_and_idle_streams_are_kept_alive() {
    let cluster = TestCluster::start().await;
    let mut view = view_of(&cluster, 7, 2);
    view.programs[0] = view.programs[0].clone().with_version(5);
    cluster.publish(&view).await;
    cluster.ration().await.sell().await.unwrap();
    let sale = cluster.node(1).received().pop().unwrap();
    assert_eq!(sale.policy_version, view.policy_version());
    let kept_alive = async || cluster.node(2).keepalives() >= 3;
    cluster.until("keepalives", kept_alive).await;
}

#[tokio::test]
async fn a_node_of_another_founding_is_ignored_also_as_a_seed() {
    let mut cluster = TestCluster::start().await;
    cluster.publish(&view_of(&cluster, 7, 2)).await;
    cluster.elect(2, 2);
    let rehearsal = view_of(&cluster, 8, 99);
    let stray = cluster.node(1);
    stray.publish(Some(rehearsal), vec![(0, 9, 1), (1, 9, 1)]);
    for _ in ["the running gateway", "one that starts now"] {
        let mut operator = cluster.operator().await;
        let is_shown = async || {
            let status = operator.get_status(GetStatusRequest {}).await.unwrap();
            assert_eq!(status.get_ref().view_version, 2);
            let detail = &status.get_ref().nodes[0].detail;
            detail.contains("another founding")
        };
        cluster.until("the stray node's status", is_shown).await;
        cluster.ration().await.sell().await.unwrap();
        assert_eq!(cluster.node(1).commands(), []);
        cluster.change_gateway().await;
    }
}

#[tokio::test]
async fn a_gateway_does_not_follow_a_cluster_that_is_founded_anew() {
    let cluster = TestCluster::start().await;
    cluster.publish(&view_of(&cluster, 7, 2)).await;
    let token = cluster.token().await;
    for node in &cluster.nodes {
        node.publish(Some(view_of(&cluster, 8, 3)), vec![]);
    }
    await_not_ready(&cluster, &token, "another founding").await;
    assert_eq!(cluster.node(1).commands(), []);
}

#[tokio::test]
async fn a_gateway_that_finds_only_a_stray_node_sells_nothing_until_the_others_answer() {
    let mut cluster = TestCluster::start().await;
    cluster.publish(&view_of(&cluster, 7, 2)).await;
    let token = cluster.token().await;
    cluster.elect(2, 2);
    let rehearsal = view_of(&cluster, 8, 99);
    cluster.node(1).publish(Some(rehearsal), vec![(1, 9, 1)]);
    cluster.nodes[1..].iter().for_each(|it| it.set_down(true));
    cluster.change_gateway().await;
    await_not_ready(&cluster, &token, "too few nodes").await;

    cluster.nodes[1..].iter().for_each(|it| it.set_down(false));
    await_ready(&cluster).await;
    cluster.ration().await.sell().await.unwrap();
    assert_eq!(cluster.node(1).commands(), []);
}

#[tokio::test]
async fn a_gateway_that_reaches_only_a_leader_stops_selling_before_it_can_miss_a_rule() {
    let mut cluster = TestCluster::start().await;
    let clock = TestClock::install(&mut cluster);
    cluster.change_gateway().await;
    let token = cluster.token().await;
    await_ready(&cluster).await;
    cluster.nodes[1..].iter().for_each(|it| it.set_down(true));
    cluster.ration().await.sell().await.unwrap();
    // The connections of a gateway that has stalled do not count either.
    *clock.skipped.lock().unwrap() = Duration::from_secs(25);
    await_not_ready(&cluster, &token, "too few nodes").await;
    assert_eq!(cluster.node(1).commands().len(), 1);
}

#[tokio::test]
async fn a_silent_replica_of_the_system_shard_gets_one_proposal_and_other_nodes_none() {
    let mut cluster = TestCluster::start().await;
    add_nodes(&mut cluster).await;
    let not_leader = Status::failed_precondition("not the leader");
    cluster.node(1).decide(Err(not_leader.clone()));
    cluster.node(2).hang();
    cluster.node(3).decide(Err(not_leader));
    let mut operator = cluster.operator().await;
    let request = within(Duration::from_secs(30), FinishUpgradeRequest {});
    let elect = async {
        let is_repeated = async || cluster.node(3).proposals().len() >= 3;
        cluster.until("three rounds", is_repeated).await;
        cluster.node(3).decide(Ok(Default::default()));
    };
    let (finished, ()) = tokio::join!(operator.finish_upgrade(request), elect);
    finished.unwrap();
    let proposals = [2, 4, 5, 6].map(|id| cluster.node(id).proposals().len());
    assert_eq!(proposals, [1, 0, 0, 0]);
}

#[tokio::test]
async fn no_rule_is_scheduled_while_half_of_the_nodes_would_miss_it() {
    let mut cluster = TestCluster::start().await;
    add_nodes(&mut cluster).await;
    // Two that this gateway does not reach, and one that the system shard does not.
    cluster.nodes[4..].iter().for_each(|it| it.set_down(true));
    let mut view = view_of(&cluster, 7, 3);
    view.unresponsive = vec![view.nodes[3].id];
    cluster.publish(&view).await;
    let operator = cluster.operator().await;
    let put = async |immediate| {
        let request = PutProgramRequest {
            program: Some(program()),
            immediate,
            ..PutProgramRequest::default()
        };
        operator.clone().put_program(request).await
    };
    let refusal = put(false).await.refused(ErrorReason::InvalidField);
    assert!(refusal.message().contains("nodes 4, 5, 6"), "{refusal}");
    assert_eq!(cluster.node(1).proposals(), []);
    put(true).await.unwrap();
    cluster.node(6).set_down(false);
    put(false).await.unwrap();
}
