//! Calls that a console makes for the people who have signed in to it.

use quorate_link::{IntegrationRole, Role};
use quorate_proto::{
    admin::{
        GetStatusRequest, HoldUpgradeRequest, IssueVouchersRequest, admin_client::AdminClient,
    },
    status::{ErrorReason, reason_of},
};
use tonic::{Request, Status, metadata::MetadataValue};

use crate::support::TestCluster;

/// Writes the header by hand, because the library would not state the role `cluster`.
fn stating<T>(person: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    let value = MetadataValue::from_bytes(person.as_bytes());
    request
        .metadata_mut()
        .insert_bin("quorate-staff-bin", value);
    request
}

fn is_refused<T>(result: Result<T, Status>) -> bool {
    result.err().as_ref().and_then(reason_of) == Some(ErrorReason::RoleRequired)
}

#[tokio::test]
async fn a_console_has_only_the_roles_of_the_person_and_never_that_of_the_cluster() {
    let cluster = TestCluster::start().await;
    let mut console = AdminClient::new(cluster.channel_of(IntegrationRole::Console).await);
    let status = GetStatusRequest::default();
    assert!(is_refused(console.get_status(status).await));
    console
        .get_status(stating("support/first", status))
        .await
        .unwrap();

    let before = cluster.node(1).audited().len();
    for (person, is_permitted) in [("support/first", false), ("auditor+registrar/first", true)] {
        let request = stating(person, IssueVouchersRequest::default());
        assert_eq!(
            is_refused(console.issue_vouchers(request).await),
            !is_permitted,
            "{person}"
        );
    }
    for person in ["cluster/first", "support+cluster/first"] {
        let request = stating(person, HoldUpgradeRequest::default());
        assert!(is_refused(console.hold_upgrade(request).await), "{person}");
    }
    let audited = cluster.node(1).audited();
    let entries = audited[before..]
        .iter()
        .map(|it| (&*it.operator, &*it.action));
    assert_eq!(
        Vec::from_iter(entries),
        [
            ("staff:first", "refused"),
            ("staff:first", "issue-vouchers")
        ]
    );
}

#[tokio::test]
async fn only_a_console_can_name_a_person() {
    let cluster = TestCluster::start().await;
    for channel in [
        cluster.channel().await,
        cluster.channel_of(IntegrationRole::Holders).await,
        cluster.channel_as(Role::Gateway("one".into())).await,
        cluster.channel_as(Role::operator("first")).await,
    ] {
        let request = stating("support/desk", GetStatusRequest::default());
        assert!(is_refused(
            AdminClient::new(channel).get_status(request).await
        ));
    }
}
