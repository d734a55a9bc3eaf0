//! All gateways use the pepper that the cluster view names.

use std::time::Duration;

use quorate_gateway::{RotatingKeys, pepper_name};
use quorate_proto::{
    admin::{GetPeppersRequest, GetStatusRequest, RetirePepperRequest, ReviewLargeSaleRequest},
    backup::StoredRow,
    cluster::{ClusterView, SettingChange, SystemOutcome},
    command::CommandBody,
    ids::PepperEpoch,
    internal::refusal::Kind,
    outcome::{CommandError, CommandErrorKind},
    pepper::{Peppers, PreviousPepper},
    query::{Answer, Query},
    status::{ErrorReason, reason_of},
    v1::{ration_client::RationClient, sessions_client::SessionsClient},
};
use tonic_health::pb::{
    HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient,
};

use crate::{
    rotation::keys_of,
    support::{
        CITIZEN, PEPPER, REQUEST_ID, Refused as _, TestCluster, challenge, citizen, device_key,
        keys,
        node::{Reply, command_error, in_turn, last_page, refuse, succeed},
        open_session, record,
    },
};

const OTHER: [u8; 32] = [9; 32];

/// Publishes the usual view with a change.
fn publish(cluster: &TestCluster, version: u64, change: impl FnOnce(&mut ClusterView)) {
    let mut view = cluster.view(version);
    change(&mut view);
    cluster.node(1).publish(Some(view), vec![]);
}

fn with_peppers(peppers: &[[u8; 32]]) -> RotatingKeys {
    RotatingKeys {
        peppers: peppers.iter().map(|it| (*it).into()).collect(),
        ..keys(&[4])
    }
}

/// Begins the epoch of [`OTHER`], and waits until the gateway knows.
async fn replace(cluster: &TestCluster) {
    let peppers = Peppers {
        epoch: PepperEpoch(2),
        current: pepper_name(&OTHER),
        previous: Some(PreviousPepper {
            name: pepper_name(&PEPPER),
            replaced_at_ms: 1,
        }),
    };
    publish(cluster, 2, |view| view.peppers = Some(peppers));
    let mut operator = cluster.operator().await;
    while let Ok(known) = operator.get_peppers(GetPeppersRequest {}).await
        && known.get_ref().peppers.as_ref().unwrap().epoch == 1
    {}
}

async fn start_with_both() -> TestCluster {
    let keys = with_peppers(&[PEPPER, OTHER]).into();
    TestCluster::start_configured(|it| it.terminals.as_mut().unwrap().keys = keys).await
}

#[tokio::test]
async fn a_gateway_with_another_pepper_serves_nobody() {
    let (mut cluster, terminal) = TestCluster::with_terminal().await;
    cluster
        .change_gateway_with(|config| {
            config.terminals.as_mut().unwrap().keys = with_peppers(&[OTHER]).into()
        })
        .await;
    let mut ration = RationClient::new(cluster.channel().await);
    let sale = ration.record(terminal.request(record(REQUEST_ID))).await;
    let mut operator = cluster.operator().await;
    let status = operator.get_status(GetStatusRequest {}).await;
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
    publish(&cluster, 2, |view| view.peppers = None);
    cluster
        .change_gateway_with(|config| config.seeds.truncate(1))
        .await;
    let name = pepper_name(&PEPPER);
    let proposal = SettingChange::NamePepper { name };
    let is_proposed = async || cluster.node(1).proposals().contains(&proposal);
    cluster.until("the name of the pepper", is_proposed).await;

    let terminal = cluster.ration().await;
    let sold = terminal.sell_within(Duration::from_millis(200)).await;
    sold.unwrap_err();
    assert_eq!(cluster.node(1).commands(), []);
    publish(&cluster, 3, |_| {});
    terminal.sell().await.unwrap();
}

#[tokio::test]
async fn a_gateway_serves_again_when_it_gets_the_new_pepper_and_keeps_the_previous_one() {
    let mut files = None;
    let cluster = TestCluster::start_configured(|config| files = Some(keys_of(config))).await;
    let (files, terminal) = (files.unwrap(), cluster.ration().await);
    replace(&cluster).await;
    for (peppers, serves) in [
        (&[OTHER][..], false),
        (&[PEPPER, OTHER], true),
        (&[OTHER], true),
    ] {
        files.change(Ok(with_peppers(peppers))).await;
        assert_eq!(terminal.sell().await.is_ok(), serves);
    }
}

#[tokio::test]
async fn a_sale_that_may_be_recorded_under_the_previous_pepper_is_reported_as_unknown() {
    let (cluster, terminal) = TestCluster::with_terminal().await;
    let replies = [
        refuse(Kind::OutcomeUnknown),
        command_error(CommandErrorKind::WrongPepper),
    ];
    cluster.script(1, in_turn(replies, |_| refuse(Kind::DeadlinePassed)));
    terminal.sell().await.refused(ErrorReason::OutcomeUnknown);
}

#[tokio::test]
async fn terminals_get_the_previous_key_for_paper_lists_too() {
    let cluster = start_with_both().await;
    let mut sessions = SessionsClient::new(cluster.channel().await);
    let login = open_session(challenge(&mut sessions).await, &device_key());
    let before = sessions.open_session(login.clone()).await;
    let before = before.unwrap().into_inner();
    replace(&cluster).await;
    let after = sessions.open_session(login).await.unwrap().into_inner();
    assert_ne!(after.paper_list_key, before.paper_list_key);
    assert_eq!(
        after.previous_paper_list_key.unwrap().key,
        before.paper_list_key
    );
}

fn review() -> ReviewLargeSaleRequest {
    ReviewLargeSaleRequest {
        citizen: citizen(CITIZEN),
        program: "mask".into(),
        request_id: REQUEST_ID.into(),
        confirmed: true,
        reason: "a care home".into(),
        case_number: "117".into(),
        site_code: String::new(),
    }
}

#[tokio::test]
async fn a_review_brings_the_original_slip_and_takes_it_out_of_the_report() {
    let cluster = start_with_both().await;
    replace(&cluster).await;
    let row = StoredRow {
        key: vec![4],
        value: vec![2],
    };
    let page = last_page(vec![row.clone()]);
    cluster.script(1, move |received| match received.query() {
        Some(Query::KeptSlip { record, .. }) if record.citizen.epoch().get() == 1 => {
            Reply::Answer(Answer::FrozenRecord(page.clone()))
        }
        _ => succeed(received),
    });
    let mut operator = cluster.operator().await;
    operator.review_large_sale(review()).await.unwrap();
    let commands = cluster.node(1).commands();
    let [
        CommandBody::ReviewLargeSale(review),
        CommandBody::UnlistSlip(original),
    ] = &commands[..]
    else {
        panic!("{commands:?}");
    };
    assert_eq!(review.original, Some(row));
    let keys = [original.citizen, review.citizen];
    assert_eq!(keys.map(|key| key.epoch().get()), [1, 2]);
    assert_ne!(keys[0].get(), keys[1].get());
}

#[tokio::test]
async fn a_record_that_is_set_aside_under_the_previous_pepper_is_not_asked_for_again() {
    let cluster = start_with_both().await;
    let terminal = cluster.ration().await;
    replace(&cluster).await;
    let set_aside = Answer::Error(CommandError::new(CommandErrorKind::SetAside, "scripted"));
    let replies = [
        command_error(CommandErrorKind::NotCopied),
        Reply::Answer(set_aside),
    ];
    cluster.script(1, in_turn(replies, succeed));
    let refusal = terminal.sell().await.refused(ErrorReason::RecordSetAside);
    // With another code, a client that does not know the reason would take the outcome for unknown, and sell on paper.
    assert_eq!(refusal.code(), tonic::Code::PermissionDenied);
}

#[tokio::test]
async fn sales_of_plain_programs_can_be_abandoned() {
    let cluster = start_with_both().await;
    replace(&cluster).await;
    let request = RetirePepperRequest {
        abandon_sales: true,
        ..RetirePepperRequest::default()
    };
    let refusal = SystemOutcome {
        refused: Some("scripted".to_owned()),
        ..SystemOutcome::default()
    };
    cluster.node(1).decide(Ok(refusal));
    let mut operator = cluster.operator().await;
    operator.retire_pepper(request).await.unwrap_err();
    let expected = SettingChange::RetireCountedPepper {
        name: pepper_name(&PEPPER),
        abandon_sales: true,
        proposed_at_ms: 0,
    };
    assert_eq!(cluster.node(1).proposals(), [expected]);
}
