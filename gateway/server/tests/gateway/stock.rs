//! Changes and lists of a site's stock.

use std::time::Duration;

use quorate_proto::{
    command::CommandBody,
    ids::{DeviceId, ProgramId, RequestId, SiteCode},
    internal::refusal::Kind,
    outcome::{CommandErrorKind, Outcome, StockOutcome},
    query::{Answer, Page, Query, StockAnswer, TimeRange},
    sale::SaleKind,
    site::SiteState,
    status::{ErrorReason, METADATA_FIELD, METADATA_REQUEST_ID, metadata_of, reason_of},
    stock::{
        AdjustmentReason, ListedSale, SiteSale, StockAdjustment, StockChange, StockChangeKind,
    },
    v1::{
        self, AdjustStockRequest, GetStockRequest, ListSiteSalesRequest, ReceiveStockRequest,
        ResumeSalesRequest, SetHeldRequest, SetNoticeRequest, StopSalesRequest,
    },
};
use tonic::Status;

use crate::support::{
    DEVICE, REQUEST_ID, SITE, TestCluster,
    node::{
        Received, Reply, command_error, last_page, product, refer_to, refuse, site, stock, succeed,
    },
};

/// 2020-03-11 12:00 in Korea.
const NOON_MS: i64 = 1_583_895_600_000;
/// The first instant of that day.
const MIDNIGHT_MS: i64 = 1_583_852_400_000;
const DAY_MS: i64 = 86_400_000;

fn receive(quantity: u32) -> ReceiveStockRequest {
    ReceiveStockRequest {
        request_id: REQUEST_ID.into(),
        product: String::new(),
        quantity,
        ..Default::default()
    }
}

#[tokio::test]
async fn changes_reach_the_shard_with_site_and_device_of_the_session() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.stock().await;
    let id = REQUEST_ID.to_owned();

    let request = terminal.request(receive(250));
    let response = terminal.client.receive_stock(request).await.unwrap();
    let response = response.into_inner();
    assert_eq!(response.request_id, REQUEST_ID);
    assert_eq!(response.position.unwrap().log_index, 5);
    let kept = response.stock.unwrap();
    assert_eq!(
        (&*kept.product, kept.on_hand, kept.available),
        ("mask", 239, 199)
    );
    assert_eq!(kept.last_received_at.unwrap().seconds, 1_583_883_600);

    let adjust = AdjustStockRequest {
        request_id: id.clone(),
        product: "mask".into(),
        delta: -5,
        reason: v1::AdjustmentReason::Damaged.into(),
        note: "wet".into(),
        ..Default::default()
    };
    let request = terminal.request(adjust);
    terminal.client.adjust_stock(request).await.unwrap();
    let held = SetHeldRequest {
        request_id: id.clone(),
        product: String::new(),
        held: 40,
        ..Default::default()
    };
    let request = terminal.request(held);
    terminal.client.set_held(request).await.unwrap();
    let stop = StopSalesRequest {
        request_id: id.clone(),
        product: String::new(),
    };
    let request = terminal.request(stop);
    terminal.client.stop_sales(request).await.unwrap();
    let resume = ResumeSalesRequest {
        request_id: id.clone(),
        product: String::new(),
    };
    let request = terminal.request(resume);
    terminal.client.resume_sales(request).await.unwrap();
    let notice = SetNoticeRequest {
        request_id: id,
        notice: "번호표 8시 30분부터".into(),
    };
    let request = terminal.request(notice);
    let set = terminal.client.set_notice(request).await.unwrap();
    assert_eq!(set.into_inner().request_id, REQUEST_ID);

    let adjustment = StockAdjustment {
        delta: -5,
        reason: AdjustmentReason::Damaged,
        note: "wet".into(),
    };
    let mask = product();
    let expected = [
        StockChangeKind::Received(mask, 250),
        StockChangeKind::Adjusted(mask, adjustment),
        StockChangeKind::Held(mask, 40),
        StockChangeKind::SalesStopped(mask, true),
        StockChangeKind::SalesStopped(mask, false),
        StockChangeKind::Notice("번호표 8시 30분부터".into()),
    ];
    let expected = expected.map(|kind| CommandBody::ChangeStock {
        site_code: SiteCode::parse(SITE).unwrap(),
        change: StockChange {
            request_id: RequestId::parse(REQUEST_ID).unwrap(),
            kind,
            at_ms: 0,
            device_id: Some(DeviceId::parse(DEVICE).unwrap()),
        },
    });
    assert_eq!(cluster.node(1).commands(), expected);
}

#[tokio::test]
async fn invalid_input_is_reported_by_field_and_not_sent() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.stock().await;
    let mut found: Vec<(Status, ErrorReason, &str)> = Vec::new();
    let quantity = ErrorReason::InvalidQuantity;
    for (message, reason, field) in [
        (receive(0), quantity, "quantity"),
        (receive(1_000_001), quantity, "quantity"),
        (
            ReceiveStockRequest {
                product: "soap".into(),
                ..receive(1)
            },
            ErrorReason::InvalidField,
            "product",
        ),
        (
            ReceiveStockRequest {
                request_id: "17".into(),
                ..receive(1)
            },
            ErrorReason::InvalidRequestId,
            "request_id",
        ),
    ] {
        let request = terminal.request(message);
        let status = terminal.client.receive_stock(request).await.unwrap_err();
        found.push((status, reason, field));
    }
    let adjust = AdjustStockRequest {
        request_id: REQUEST_ID.into(),
        delta: 1,
        ..AdjustStockRequest::default()
    };
    let request = terminal.request(adjust);
    let status = terminal.client.adjust_stock(request).await.unwrap_err();
    found.push((status, ErrorReason::InvalidField, "reason"));
    let held = SetHeldRequest {
        request_id: REQUEST_ID.into(),
        held: 1_000_001,
        ..SetHeldRequest::default()
    };
    let request = terminal.request(held);
    let status = terminal.client.set_held(request).await.unwrap_err();
    found.push((status, ErrorReason::InvalidField, "held"));
    let notice = SetNoticeRequest {
        request_id: REQUEST_ID.into(),
        notice: "x".repeat(201),
    };
    let request = terminal.request(notice);
    let status = terminal.client.set_notice(request).await.unwrap_err();
    found.push((status, ErrorReason::InvalidField, "notice"));

    for (status, reason, field) in found {
        assert_eq!(reason_of(&status), Some(reason), "{status:?}");
        let named = metadata_of(&status, METADATA_FIELD);
        assert_eq!(named.as_deref(), Some(field), "{status:?}");
    }
    assert!(cluster.node(1).received().is_empty());
}

#[tokio::test]
async fn a_change_follows_the_leader_and_may_have_an_unknown_outcome() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.stock().await;
    cluster.script(1, |_| refer_to(2));
    let request = terminal.request(receive(1));
    terminal.client.receive_stock(request).await.unwrap();
    assert_eq!(cluster.node(2).received().len(), 1);

    cluster.script(2, |_| refuse(Kind::OutcomeUnknown));
    let request = terminal.request_within(Duration::from_millis(500), receive(1));
    let status = terminal.client.receive_stock(request).await.unwrap_err();
    assert_eq!(reason_of(&status), Some(ErrorReason::OutcomeUnknown));
    let named = metadata_of(&status, METADATA_REQUEST_ID);
    assert_eq!(named.as_deref(), Some(REQUEST_ID));
}

#[tokio::test]
async fn refusals_of_the_shard_are_reported() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.stock().await;
    let cases = [
        (
            Reply::Outcome(Outcome::Stock(StockOutcome::SiteUnknown)),
            ErrorReason::UnknownSite,
        ),
        (
            command_error(CommandErrorKind::RequestIdConflict),
            ErrorReason::RequestIdConflict,
        ),
    ];
    for (reply, reason) in cases {
        cluster.script(1, move |_| reply.clone());
        let request = terminal.request(receive(1));
        let status = terminal.client.receive_stock(request).await.unwrap_err();
        assert_eq!(reason_of(&status), Some(reason));
    }

    // The shard does not know the site.
    cluster.script(1, succeed);
    let request = terminal.request(GetStockRequest {});
    let status = terminal.client.get_stock(request).await.unwrap_err();
    assert_eq!(reason_of(&status), Some(ErrorReason::UnknownSite));
}

fn sale(number: u8, kind: SaleKind) -> ListedSale {
    ListedSale {
        request_id: RequestId::from_bytes([number; 16]).unwrap(),
        sold_at_ms: MIDNIGHT_MS + i64::from(number),
        sale: SiteSale {
            program: ProgramId::parse("mask").unwrap(),
            product: product(),
            quantity: 2,
            kind,
            over_by: 0,
            voided_at_ms: None,
            granted: None,
            line: None,
            flag: None,
        },
        awaits_confirmation: false,
    }
}

/// Knows the site at noon of 11 March, and its sales on two pages.
fn open_shop(received: &Received) -> Reply {
    match received.query() {
        Some(Query::Stock { .. }) => Reply::Answer(Answer::Stock(StockAnswer {
            site: Some(SiteState {
                profile: site(),
                suspended: true,
                revoked_keys: Vec::new(),
                notice: "closed at 18:00".into(),
                updated_at_ms: 0,
                products: vec![(product(), stock())],
                closed: false,
            }),
            now_ms: NOON_MS,
        })),
        Some(Query::SiteSales { page, .. }) => {
            Reply::Answer(Answer::SiteSales(match &page.after[..] {
                b"" => Page {
                    rows: vec![sale(1, SaleKind::Paper), sale(2, SaleKind::Online)],
                    next: b"2".to_vec(),
                },
                _ => last_page(vec![sale(3, SaleKind::Paper)]),
            }))
        }
        _ => succeed(received),
    }
}

#[tokio::test]
async fn a_site_reads_its_stock() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.stock().await;
    cluster.script(1, open_shop);
    let request = terminal.request(GetStockRequest {});
    let stock = terminal
        .client
        .get_stock(request)
        .await
        .unwrap()
        .into_inner();
    assert_eq!((&*stock.site_code, &*stock.site_type), (SITE, "01"));
    assert!(stock.suspended);
    assert_eq!(stock.notice, "closed at 18:00");
    assert_eq!(stock.products[0].adjusted, -2);
}

#[tokio::test]
async fn sales_of_a_day_are_streamed_page_by_page() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.stock().await;
    cluster.script(1, open_shop);
    for (date, from_ms) in [
        ("", MIDNIGHT_MS),
        ("2020-03-11", MIDNIGHT_MS),
        ("2020-03-10", MIDNIGHT_MS - DAY_MS),
    ] {
        let list = ListSiteSalesRequest {
            date: date.into(),
            program: String::new(),
        };
        let request = terminal.request(list);
        let answers = terminal.client.list_site_sales(request).await.unwrap();
        let mut answers = answers.into_inner();
        let mut kinds = Vec::new();
        while let Some(page) = answers.message().await.unwrap() {
            kinds.extend(page.sales.iter().map(|sale| sale.kind()));
        }
        let expected = [
            v1::SaleKind::Paper,
            v1::SaleKind::Online,
            v1::SaleKind::Paper,
        ];
        assert_eq!(kinds, expected);
        let received = cluster.node(1).received();
        let Some(Query::SiteSales { sold, page, .. }) = received.last().unwrap().query() else {
            panic!("not a query for sales: {received:?}");
        };
        let day = TimeRange {
            from_ms,
            to_ms: from_ms + DAY_MS,
        };
        assert_eq!((*sold, page.rows_max), (day, 500), "{date}");
    }
    for date in ["2020-03-09", "2020-03-12", "today"] {
        let list = ListSiteSalesRequest {
            date: date.into(),
            program: String::new(),
        };
        let request = terminal.request(list);
        let status = terminal.client.list_site_sales(request).await.unwrap_err();
        assert_eq!(reason_of(&status), Some(ErrorReason::InvalidField));
        let named = metadata_of(&status, METADATA_FIELD);
        assert_eq!(named.as_deref(), Some("date"));
    }
}

#[tokio::test]
async fn a_list_that_cannot_be_completed_ends_with_an_error() {
    let cluster = TestCluster::start().await;
    let mut terminal = cluster.stock().await;
    cluster.script(1, |received| match received.query() {
        Some(Query::SiteSales { page, .. }) if !page.after.is_empty() => Reply::Silence,
        _ => open_shop(received),
    });
    let list = ListSiteSalesRequest::default();
    let request = terminal.request_within(Duration::from_millis(700), list);
    let answers = terminal.client.list_site_sales(request).await.unwrap();
    let mut answers = answers.into_inner();
    assert_eq!(answers.message().await.unwrap().unwrap().sales.len(), 2);
    answers.message().await.unwrap_err();
}
