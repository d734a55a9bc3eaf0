//! Who may be asked about, and how often: vouchers, and the budget of a device for look-ups.

use std::time::Duration;

use quorate_proto::{
    admin::IssueVouchersRequest,
    command::{CommandBody, RecordSale},
    id_scheme::IdScheme,
    outcome::{Outcome, RecordOutcome},
    status::{ErrorReason, METADATA_FIELD, metadata_of, reason_of, retry_after_of},
    v1::{CheckRequest, CitizenId, ListSalesRequest, RecordRequest, VoidRequest},
};
use tonic::Status;

use crate::{
    http_client::get,
    support::{
        REQUEST_ID, TestCluster, check, citizen,
        node::{Reply, succeed},
        record,
    },
};

fn by_voucher(number: &str) -> RecordRequest {
    RecordRequest {
        citizen: Some(CitizenId {
            scheme: "VOUCHER".into(),
            number: number.into(),
        }),
        ..record(REQUEST_ID)
    }
}

fn is_refused(status: &Status) -> bool {
    reason_of(status) == Some(ErrorReason::TooManyLookups)
        && retry_after_of(status).is_some_and(|wait| wait > Duration::ZERO)
}

#[tokio::test]
async fn only_issued_vouchers_reach_the_ledger() {
    let cluster = TestCluster::start().await;
    let mut operator = cluster.operator().await;
    let issue = IssueVouchersRequest { count: 2 };
    let issued = operator.issue_vouchers(issue).await.unwrap().into_inner();
    let [one, other] = &issued.vouchers[..] else {
        panic!("not two vouchers: {issued:?}");
    };
    assert_ne!(one, other);

    let mut terminal = cluster.ration().await;
    let invented = one.number.replace(&one.number[..5], "ABCDE");
    for number in [&*invented, "ABC123", "900101-1234568"] {
        let request = terminal.request(by_voucher(number));
        let status = terminal.client.record(request).await.unwrap_err();
        assert_eq!(reason_of(&status), Some(ErrorReason::InvalidCitizenId));
        let field = metadata_of(&status, METADATA_FIELD);
        assert_eq!(field.as_deref(), Some("citizen.number"));
        assert!(!status.message().contains(number));
    }
    assert!(cluster.node(1).received().is_empty());

    let request = terminal.request(by_voucher(&one.number));
    terminal.client.record(request).await.unwrap();
    let received = cluster.node(1).received().remove(0);
    let Some(CommandBody::RecordSale(RecordSale { sale, .. })) = received.command() else {
        panic!("not a sale: {received:?}");
    };
    assert_eq!(sale.id_scheme, IdScheme::Voucher);

    for count in [0, 10_001] {
        let issue = IssueVouchersRequest { count };
        let status = operator.issue_vouchers(issue).await.unwrap_err();
        assert_eq!(reason_of(&status), Some(ErrorReason::InvalidField));
    }
}

/// One look-up a minute, so that two are allowed and time does not matter.
#[tokio::test]
async fn a_device_that_looks_up_too_many_people_is_refused_until_later() {
    let cluster = TestCluster::start_limited(1).await;
    let mut terminal = cluster.ration().await;
    let request = terminal.request(check());
    terminal.client.check(request).await.unwrap();
    // The person is served, so this look-up costs nothing.
    let request = terminal.request(record(REQUEST_ID));
    terminal.client.record(request).await.unwrap();

    let request = terminal.request(check());
    terminal.client.check(request).await.unwrap();
    // Searching for valid numbers costs as much.
    let request = terminal.request(CheckRequest {
        citizen: citizen("900230-1234567"),
        ..check()
    });
    let status = terminal.client.check(request).await.unwrap_err();
    assert_eq!(reason_of(&status), Some(ErrorReason::InvalidCitizenId));

    let request = terminal.request(check());
    let status = terminal.client.check(request).await.unwrap_err();
    assert!(is_refused(&status), "{status:?}");
    let request = terminal.request(ListSalesRequest {
        citizen: check().citizen,
        program: "mask".into(),
        for_paper_list: false,
    });
    let status = terminal.client.list_sales(request).await.unwrap_err();
    assert!(is_refused(&status), "{status:?}");
    let metrics = get(cluster.metrics, "/metrics").await;
    let count = "quorate_gateway_lookups_refused_total 2\n";
    assert!(metrics.body.contains(count), "{}", metrics.body);
    assert_eq!(get(cluster.metrics, "/").await.status, 404);

    let request = terminal.request(record(REQUEST_ID));
    terminal.client.record(request).await.unwrap();
}

/// More sales are under way than the budget has look-ups.
#[tokio::test]
async fn sales_that_overlap_are_no_look_ups() {
    let cluster = TestCluster::start_limited(1).await;
    let terminal = cluster.ration().await;
    let sales = (10..30).map(|number| {
        let request = terminal.request(RecordRequest {
            citizen: citizen(&format!("9001{number}-1234568")),
            ..record(REQUEST_ID)
        });
        let mut client = terminal.client.clone();
        async move { client.record(request).await }
    });
    for sold in futures_util::future::join_all(sales).await {
        sold.unwrap();
    }
}

/// The answer to a void says what the person has left, whether there was such a sale or not.
#[tokio::test]
async fn nobody_is_looked_up_by_undoing_sales() {
    let cluster = TestCluster::start_limited(1).await;
    let mut terminal = cluster.ration().await;
    let void = || VoidRequest {
        request_id: "0190f3a2-7c1b-7d4e-8f00-1234567890ac".into(),
        citizen: check().citizen,
        program: "mask".into(),
        sale_request_id: REQUEST_ID.into(),
        sealed_citizen: None,
    };
    // A sale costs nothing, but undoing it does.
    for _ in 0..2 {
        let request = terminal.request(record(REQUEST_ID));
        terminal.client.record(request).await.unwrap();
        let request = terminal.request(void());
        terminal.client.void(request).await.unwrap();
    }
    let request = terminal.request(void());
    let status = terminal.client.void(request).await.unwrap_err();
    assert!(is_refused(&status), "{status:?}");
}

#[tokio::test]
async fn a_sale_that_was_undone_pays_for_no_look_ups() {
    let cluster = TestCluster::start_limited(1).await;
    cluster.script(1, |received| match succeed(received) {
        Reply::Outcome(Outcome::Record(record)) => Reply::Outcome(Outcome::Record(RecordOutcome {
            repeated: true,
            undone_at_ms: Some(9_000),
            ..record
        })),
        other => other,
    });
    let mut terminal = cluster.ration().await;
    for _ in 0..2 {
        let request = terminal.request(record(REQUEST_ID));
        terminal.client.record(request).await.unwrap();
    }
    let request = terminal.request(record(REQUEST_ID));
    let status = terminal.client.record(request).await.unwrap_err();
    assert!(is_refused(&status), "{status:?}");
}

#[tokio::test]
async fn a_repeated_sale_pays_for_no_look_ups() {
    let cluster = TestCluster::start_limited(1).await;
    cluster.script(1, |received| {
        let mut reply = succeed(received);
        if let Reply::Outcome(Outcome::Record(record)) = &mut reply {
            record.repeated = true;
        }
        reply
    });
    let mut terminal = cluster.ration().await;
    for is_allowed in [true, true, false] {
        let request = terminal.request(check());
        assert_eq!(terminal.client.check(request).await.is_ok(), is_allowed);
        let request = terminal.request(record(REQUEST_ID));
        terminal.client.record(request).await.unwrap();
    }
}
