//! Paper sales that are too old or await confirmation: what operators can do about them, from cluster version 4 on.

use quorate_proto::{
    admin::{GetUpgradeRequest, RemoveProgramRequest, ReviewLargeSaleRequest},
    cluster::ClusterView,
    command::CommandBody,
    ids::ClusterVersion,
    limits::LATE_SLIPS_ACCEPTED_MS,
    outcome::SlipResult,
    query::{Answer, Query},
    sale::SlipRejection,
    v1,
};

use crate::{
    slips::{decided, recorded, slip, upload},
    support::{
        SITE, TestCluster,
        node::{Reply, last_page, succeed},
        view,
    },
};

async fn finish_upgrade(cluster: &TestCluster) {
    let addresses = [1, 2, 3].map(|node| cluster.node(node).address.clone());
    let upgraded = ClusterView {
        version: 2,
        cluster_version: ClusterVersion::FOURTH,
        ..view(&addresses, 1)
    };
    for node in 1..=3 {
        cluster
            .node(node)
            .publish(Some(upgraded.clone()), Vec::new());
    }
    let mut operator = cluster.operator().await;
    let has_arrived = async || {
        let answer = operator.get_upgrade(GetUpgradeRequest {}).await.unwrap();
        answer.into_inner().upgrade.unwrap().cluster_version == 4
    };
    cluster.until("the new version", has_arrived).await;
}

#[tokio::test]
async fn a_slip_that_is_too_old_needs_a_recent_acceptance() {
    let cluster = TestCluster::start().await;
    let outcome = async |accepted_until_ms| {
        cluster.script(1, move |received| {
            if let Some(CommandBody::RecordSlip(_)) = received.command() {
                return decided(SlipResult::Rejected(SlipRejection::TooOld));
            }
            let mut reply = succeed(received);
            if let Reply::Answer(Answer::Device(device)) = &mut reply {
                device.slips_until_ms = accepted_until_ms;
            }
            reply
        });
        upload(&cluster, vec![slip(&cluster, 1)]).await[&1].outcome()
    };
    let now_ms = cluster.env.unix_ms();
    assert_eq!(outcome(Some(now_ms)).await, v1::SlipOutcome::Rejected);
    finish_upgrade(&cluster).await;
    for stale in [None, Some(now_ms - LATE_SLIPS_ACCEPTED_MS)] {
        assert_eq!(outcome(stale).await, v1::SlipOutcome::Rejected);
    }
    assert_eq!(outcome(Some(now_ms)).await, v1::SlipOutcome::Accepted);
}

#[tokio::test]
async fn an_awaited_slip_holds_up_the_removal_of_its_program_and_is_decided_without_the_id() {
    let cluster = TestCluster::start().await;
    finish_upgrade(&cluster).await;
    upload(&cluster, vec![slip(&cluster, 1)]).await;
    let awaited = recorded(&cluster).remove(0);
    let listed = awaited.clone();
    cluster.script(1, move |received| match received.query() {
        Some(Query::AwaitedSlips(_)) => {
            Reply::Answer(Answer::AwaitedSlips(last_page(vec![listed.clone()])))
        }
        _ => succeed(received),
    });
    let mut operator = cluster.operator().await;
    let program = "mask".to_owned();
    let refused = operator
        .remove_program(RemoveProgramRequest { program })
        .await
        .unwrap_err();
    assert!(
        refused.message().contains("await confirmation"),
        "{refused}"
    );

    let at = |site: &str| ReviewLargeSaleRequest {
        request_id: awaited.request_id.to_string(),
        site_code: site.to_owned(),
        confirmed: true,
        reason: "a care home".to_owned(),
        case_number: "117".to_owned(),
        ..ReviewLargeSaleRequest::default()
    };
    let elsewhere = operator.review_large_sale(at("other")).await.unwrap_err();
    assert!(elsewhere.message().contains("no paper sale"), "{elsewhere}");
    operator.review_large_sale(at(SITE)).await.unwrap();
    let commands = cluster.node(1).commands();
    let Some(CommandBody::ReviewListedSlip(review)) = commands.last() else {
        panic!("not a review: {commands:?}");
    };
    assert_eq!(
        (review.citizen, review.confirmed),
        (awaited.sale.citizen, true)
    );
}
