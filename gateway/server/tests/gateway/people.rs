//! Who may be asked about, and how often: vouchers, and the budget of a device for look-ups.

use std::time::Duration;

use quorate_proto::{
    admin::IssueVouchersRequest,
    command::{CommandBody, RecordSale},
    id_scheme::IdScheme,
    status::{ErrorReason, retry_after_of},
    v1::CheckRequest,
};
use tonic::Status;

use crate::{
    http_client::get,
    support::{
        Refused as _, TestCluster, assert_field, check, citizen, list_sales, node::repeat, sale_to,
        void,
    },
};

/// Asserts that the device must wait for its next look-up.
#[track_caller]
fn assert_limited<T: std::fmt::Debug>(answer: Result<T, Status>) {
    let status = answer.refused(ErrorReason::TooManyLookups);
    assert!(retry_after_of(&status) > Some(Duration::ZERO), "{status:?}");
}

#[tokio::test]
async fn only_issued_vouchers_reach_the_ledger() {
    let (cluster, mut operator) = TestCluster::with_operator().await;
    let issue = IssueVouchersRequest { count: 2 };
    let issued = operator.issue_vouchers(issue).await.unwrap().into_inner();
    let [one, other] = &issued.vouchers[..] else {
        panic!("not two vouchers: {issued:?}");
    };
    assert_ne!(one, other);

    let terminal = cluster.ration().await;
    let sell = |number: &str| terminal.record(sale_to("VOUCHER", number));
    let invented = one.number.replace(&one.number[..5], "ABCDE");
    for number in [&*invented, "ABC123", "900101-1234568"] {
        let status = sell(number).await.unwrap_err();
        assert_field(&status, ErrorReason::InvalidCitizenId, "citizen.number");
        assert!(!status.message().contains(number));
    }
    assert!(cluster.node(1).received().is_empty());

    sell(&one.number).await.unwrap();
    let received = cluster.node(1).received().remove(0);
    let Some(CommandBody::RecordSale(RecordSale { sale, .. })) = received.command() else {
        panic!("not a sale: {received:?}");
    };
    assert_eq!(sale.id_scheme, IdScheme::Voucher);

    for count in [0, 10_001] {
        let issue = IssueVouchersRequest { count };
        let answer = operator.issue_vouchers(issue).await;
        answer.refused(ErrorReason::InvalidField);
    }
}

/// One look-up a minute, so that two are allowed and time does not matter.
#[tokio::test]
async fn a_device_that_looks_up_too_many_people_is_refused_until_later() {
    let cluster = TestCluster::start_limited(1).await;
    let terminal = cluster.ration().await;
    terminal.check(check()).await.unwrap();
    // The person is served, so this look-up costs nothing.
    terminal.sell().await.unwrap();

    terminal.check(check()).await.unwrap();
    // Searching for valid numbers costs as much.
    let invalid = CheckRequest {
        citizen: citizen("900230-1234567"),
        ..check()
    };
    let answer = terminal.check(invalid).await;
    answer.refused(ErrorReason::InvalidCitizenId);

    assert_limited(terminal.check(check()).await);
    assert_limited(terminal.list_sales(list_sales(false)).await);
    let metrics = get(cluster.metrics, "/metrics").await;
    let count = "quorate_gateway_lookups_refused_total 2\n";
    assert!(metrics.body.contains(count), "{}", metrics.body);
    assert_eq!(get(cluster.metrics, "/").await.status, 404);

    terminal.sell().await.unwrap();
}

/// More sales are under way than the budget has look-ups.
#[tokio::test]
async fn sales_that_overlap_are_no_look_ups() {
    let cluster = TestCluster::start_limited(1).await;
    let terminal = cluster.ration().await;
    let sale = |number| sale_to("KR-RRN", &format!("9001{number}-1234568"));
    let sales = (10..30).map(|number| terminal.record(sale(number)));
    for sold in futures_util::future::join_all(sales).await {
        sold.unwrap();
    }
}

/// The answer to a void says what the person has left, whether there was such a sale or not.
#[tokio::test]
async fn nobody_is_looked_up_by_undoing_sales() {
    let cluster = TestCluster::start_limited(1).await;
    let terminal = cluster.ration().await;
    // A sale costs nothing, but undoing it does.
    for _ in 0..2 {
        terminal.sell().await.unwrap();
        terminal.void(void()).await.unwrap();
    }
    assert_limited(terminal.void(void()).await);
}

#[tokio::test]
async fn a_sale_that_was_undone_pays_for_no_look_ups() {
    let cluster = TestCluster::start_limited(1).await;
    cluster.script(1, |received| repeat(received, Some(9_000)));
    let terminal = cluster.ration().await;
    for _ in 0..2 {
        terminal.sell().await.unwrap();
    }
    assert_limited(terminal.sell().await);
}

#[tokio::test]
async fn a_repeated_sale_pays_for_no_look_ups() {
    let cluster = TestCluster::start_limited(1).await;
    cluster.script(1, |received| repeat(received, None));
    let terminal = cluster.ration().await;
    for is_allowed in [true, true, false] {
        assert_eq!(terminal.check(check()).await.is_ok(), is_allowed);
        terminal.sell().await.unwrap();
    }
}
