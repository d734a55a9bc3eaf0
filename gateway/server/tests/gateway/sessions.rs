//! Where an operator has limited how many terminals of a site may be logged in at the same time.

use std::num::NonZeroU32;

use quorate_proto::{
    admin::{ForgetSessionsRequest, LimitSessionsRequest, ListSessionLimitsRequest, SessionLimit},
    cluster::{self, SettingChange},
    command::{CommandBody, CountSession},
    ids::{DeviceId, SiteCode, SiteType},
    outcome::{Outcome, SessionOutcome},
    status::ErrorReason,
};
use tonic::Code;

use crate::support::{
    DEVICE, Refused as _, SITE, TestCluster, assert_field,
    node::{Reply, succeed},
};

/// Has the nodes report this limit for pharmacies, and waits until the gateway knows it.
async fn limit_pharmacies(cluster: &TestCluster, version: u64, terminals_max: Option<NonZeroU32>) {
    let mut view = cluster.view(version);
    view.session_limits = terminals_max.map(|terminals_max| {
        vec![cluster::SessionLimit {
            site_type: SiteType::PHARMACY,
            terminals_max,
        }]
    });
    cluster.publish(&view).await;
    let expected: Vec<_> = terminals_max
        .map(|terminals_max| SessionLimit {
            site_type: "01".to_owned(),
            terminals_max: terminals_max.get(),
        })
        .into_iter()
        .collect();
    let mut operator = cluster.operator().await;
    let answer = operator.list_session_limits(ListSessionLimitsRequest {});
    assert_eq!(answer.await.unwrap().into_inner().limits, expected);
}

#[tokio::test]
async fn a_limit_applies_to_the_next_login() {
    let cluster = TestCluster::start().await;
    cluster.token().await;
    assert_eq!(cluster.node(1).commands(), []);

    let one = NonZeroU32::MIN;
    limit_pharmacies(&cluster, 2, Some(one)).await;
    let opened = cluster.log_in(false).await.unwrap();
    let count = CommandBody::CountSession(CountSession {
        site_code: SiteCode::parse(SITE).unwrap(),
        device_id: DeviceId::parse(DEVICE).unwrap(),
        terminals_max: one,
        lifetime_ms: 15 * 60 * 1000,
    });
    assert_eq!(cluster.node(1).commands(), [count]);
    // The session does not last for longer than it counts.
    let ends_in_s = opened.expires_at.unwrap().seconds - cluster.env.unix_ms() / 1000;
    assert!(ends_in_s <= 15 * 60, "{ends_in_s}");

    limit_pharmacies(&cluster, 3, None).await;
    cluster.token().await;
    assert_eq!(cluster.node(1).commands().len(), 1);
}

#[tokio::test]
async fn a_login_beyond_the_limit_is_refused_with_advice() {
    let cluster = TestCluster::start().await;
    limit_pharmacies(&cluster, 2, Some(NonZeroU32::MIN)).await;
    cluster.script(1, |received| match received.command() {
        Some(_) => Reply::Outcome(Outcome::Session(SessionOutcome::Full {
            device_id: DeviceId::parse("till-9").unwrap(),
            ends_in_ms: 7 * 60 * 1000 + 1,
        })),
        None => succeed(received),
    });
    let answer = cluster.log_in(false).await;
    let status = answer.refused(ErrorReason::TooManyTerminals);
    assert_eq!(status.code(), Code::FailedPrecondition);
    for advice in ["till-9", "in 8 minutes", "operator"] {
        assert!(status.message().contains(advice), "{status:?}");
    }
}

#[tokio::test]
async fn an_operator_limits_the_terminals_of_a_type_of_site() {
    let (cluster, mut operator) = TestCluster::with_operator().await;
    let request = |site_type: &str, terminals_max, dry_run| LimitSessionsRequest {
        site_type: site_type.to_owned(),
        terminals_max,
        dry_run,
    };
    let dry_run = request("02", Some(1), true);
    let answer = operator.limit_sessions(dry_run).await.unwrap();
    assert!(answer.into_inner().changed);
    assert_eq!(cluster.node(1).proposals(), []);

    let mut expected = Vec::new();
    for terminals_max in [Some(1), None] {
        let request = request("02", terminals_max, false);
        let answer = operator.limit_sessions(request).await.unwrap().into_inner();
        assert_eq!(answer.changed, terminals_max.is_some());
        expected.push(SettingChange::LimitSessions {
            site_type: SiteType::POST_OFFICE,
            terminals_max: terminals_max.and_then(NonZeroU32::new),
        });
    }
    assert_eq!(cluster.node(1).proposals(), expected);

    for (wrong, field) in [
        (request("2", Some(1), false), "site_type"),
        (request("02", Some(0), false), "terminals_max"),
    ] {
        let status = operator.limit_sessions(wrong).await.unwrap_err();
        assert_field(&status, ErrorReason::InvalidField, field);
    }
}

#[tokio::test]
async fn an_operator_frees_the_places_of_a_site() {
    let (cluster, mut operator) = TestCluster::with_operator().await;
    let request = ForgetSessionsRequest {
        site_code: SITE.to_owned(),
    };
    let answer = operator.forget_sessions(request).await.unwrap();
    assert_eq!(answer.into_inner().terminals, 1);
    let site_code = SiteCode::parse(SITE).unwrap();
    let expected = CommandBody::ForgetSessions { site_code };
    assert_eq!(cluster.node(1).commands(), [expected]);
}
