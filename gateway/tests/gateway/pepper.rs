//! All gateways use the pepper that the cluster view names.

use std::time::Duration;

use quorate_gateway::pepper_name;
use quorate_proto::{
    admin::GetStatusRequest,
    cluster::{ClusterView, SettingChange},
    status::{ErrorReason, reason_of},
    v1::ration_client::RationClient,
};
use tonic_health::pb::{
    HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient,
};

use crate::support::{PEPPER, REQUEST_ID, TestCluster, record, view};

const OTHER: [u8; 32] = [9; 32];

/// Publishes the usual view with a change.
fn publish(cluster: &TestCluster, version: u64, change: impl FnOnce(&mut ClusterView)) {
    let addresses: Vec<_> = cluster.nodes.iter().map(|it| it.address.clone()).collect();
    let mut view = ClusterView {
        version,
        ..view(&addresses, 1)
    };
    change(&mut view);
    cluster.node(1).publish(Some(view), vec![]);
}

async fn until(cluster: &TestCluster, condition: impl Fn() -> bool) {
    while !condition() {
        cluster.env.sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn a_gateway_with_another_pepper_serves_nobody() {
    let mut cluster = TestCluster::start().await;
    let terminal = cluster.ration().await;
    cluster
        .change_gateway_with(|config| config.terminals.as_mut().unwrap().pepper = OTHER.into())
        .await;
    let mut ration = RationClient::new(cluster.channel().await);
    let sale = ration.record(terminal.request(record(REQUEST_ID))).await;
    let status = cluster
        .operator()
        .await
        .get_status(GetStatusRequest {})
        .await;
    for refusal in [sale.unwrap_err(), status.unwrap_err()] {
        assert_eq!(reason_of(&refusal), Some(ErrorReason::ShardUnavailable));
        let why = format!("lacks the cluster's pepper {}", pepper_name(&PEPPER));
        assert!(refusal.message().contains(&why), "{refusal}");
    }
    assert_eq!(cluster.node(1).commands(), []);
    let mut health = HealthClient::new(cluster.channel().await);
    let health = health.check(HealthCheckRequest::default()).await.unwrap();
    assert_eq!(health.get_ref().status(), ServingStatus::NotServing);
}

#[tokio::test]
async fn nothing_is_sold_before_a_new_cluster_has_named_its_pepper() {
    let mut cluster = TestCluster::start().await;
    publish(&cluster, 2, |view| view.pepper = None);
    cluster
        .change_gateway_with(|config| config.seeds.truncate(1))
        .await;
    let name = pepper_name(&PEPPER);
    let proposal = SettingChange::NamePepper { name };
    until(&cluster, || cluster.node(1).proposals().contains(&proposal)).await;

    let mut terminal = cluster.ration().await;
    let sale = terminal.request_within(Duration::from_millis(200), record(REQUEST_ID));
    terminal.client.record(sale).await.unwrap_err();
    assert_eq!(cluster.node(1).commands(), []);
    publish(&cluster, 3, |_| {});
    let sale = terminal.request(record(REQUEST_ID));
    terminal.client.record(sale).await.unwrap();
}
