//! Paper sales that are too old or await confirmation: what operators can do about them.

use quorate_proto::{
    admin::{RemoveProgramRequest, ReviewLargeSaleRequest},
    command::CommandBody,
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
        node::{Reply, accept_slips, last_page, succeed},
    },
};

#[tokio::test]
async fn a_slip_that_is_too_old_needs_a_recent_acceptance() {
    let cluster = TestCluster::start().await;
    let outcome = async |accepted_until_ms| {
        cluster.script(1, move |received| {
            if let Some(CommandBody::RecordSlip(_)) = received.command() {
                return decided(SlipResult::Rejected(SlipRejection::TooOld));
            }
            accept_slips(received, accepted_until_ms)
        });
        upload(&cluster, vec![slip(&cluster, 1)]).await[&1].outcome()
    };
    let now_ms = cluster.env.unix_ms();
    for stale in [None, Some(now_ms - LATE_SLIPS_ACCEPTED_MS)] {
        assert_eq!(outcome(stale).await, v1::SlipOutcome::Rejected);
    }
    assert_eq!(outcome(Some(now_ms)).await, v1::SlipOutcome::Accepted);
}

#[tokio::test]
async fn an_awaited_slip_holds_up_the_removal_of_its_program_and_is_decided_without_the_id() {
    let cluster = TestCluster::start().await;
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
    let removal = operator.remove_program(RemoveProgramRequest { program });
    let refused = removal.await.unwrap_err();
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
