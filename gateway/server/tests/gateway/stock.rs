//! Changes and lists of a site's stock.

use std::time::Duration;

use quorate_proto::{
    command::CommandBody,
    ids::{DeviceId, RequestId, SiteCode},
    internal::refusal::Kind,
    outcome::{CommandErrorKind, Outcome, StockOutcome},
    query::{Answer, Page, Query, StockAnswer, TimeRange},
    sale::SaleKind,
    site::SiteState,
    status::{ErrorReason, METADATA_REQUEST_ID, metadata_of},
    stock::{AdjustmentReason, ListedSale, StockAdjustment, StockChange, StockChangeKind},
    v1::{
        self, AdjustStockRequest, GetStockRequest, ListSiteSalesRequest, ReceiveStockRequest,
        ResumeSalesRequest, SetHeldRequest, SetNoticeRequest, StopSalesRequest,
    },
};

use crate::support::{
    DEVICE, REQUEST_ID, Refused as _, SITE, TestCluster, assert_field,
    node::{
        Received, Reply, command_error, last_page, product, refer_to, refuse, site_sale,
        site_state, stock, succeed,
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
    let (cluster, terminal) = TestCluster::with_stock().await;
    let id = REQUEST_ID.to_owned();

    let response = terminal.receive_stock(receive(250)).await.unwrap();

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
    terminal.adjust_stock(adjust).await.unwrap();
    let held = SetHeldRequest {
        request_id: id.clone(),
        product: String::new(),
        held: 40,
        ..Default::default()
    };
    terminal.set_held(held).await.unwrap();
    let stop = StopSalesRequest {
        request_id: id.clone(),
        product: String::new(),
    };
    terminal.stop_sales(stop).await.unwrap();
    let resume = ResumeSalesRequest {
        request_id: id.clone(),
        product: String::new(),
    };
    terminal.resume_sales(resume).await.unwrap();
    let notice = SetNoticeRequest {
        request_id: id,
        notice: "번호표 8시 30분부터".into(),
    };
    let set = terminal.set_notice(notice).await.unwrap();
    assert_eq!(set.request_id, REQUEST_ID);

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
    let (cluster, terminal) = TestCluster::with_stock().await;
    let quantity = ErrorReason::InvalidQuantity;
    let (mut soap, mut without_id) = (receive(1), receive(1));
    (soap.product, without_id.request_id) = ("soap".into(), "17".into());
    for (message, reason, field) in [
        (receive(0), quantity, "quantity"),
        (receive(1_000_001), quantity, "quantity"),
        (soap, ErrorReason::InvalidField, "product"),
        (without_id, ErrorReason::InvalidRequestId, "request_id"),
    ] {
        let status = terminal.receive_stock(message).await.unwrap_err();
        assert_field(&status, reason, field);
    }
    let adjust = AdjustStockRequest {
        request_id: REQUEST_ID.into(),
        delta: 1,
        ..AdjustStockRequest::default()
    };
    let status = terminal.adjust_stock(adjust).await.unwrap_err();
    assert_field(&status, ErrorReason::InvalidField, "reason");
    let held = SetHeldRequest {
        request_id: REQUEST_ID.into(),
        held: 1_000_001,
        ..SetHeldRequest::default()
    };
    let status = terminal.set_held(held).await.unwrap_err();
    assert_field(&status, ErrorReason::InvalidField, "held");
    let notice = SetNoticeRequest {
        request_id: REQUEST_ID.into(),
        notice: "x".repeat(201),
    };
    let status = terminal.set_notice(notice).await.unwrap_err();
    assert_field(&status, ErrorReason::InvalidField, "notice");

    assert!(cluster.node(1).received().is_empty());
}

#[tokio::test]
async fn a_change_follows_the_leader_and_may_have_an_unknown_outcome() {
    let (cluster, mut terminal) = TestCluster::with_stock().await;
    cluster.script(1, |_| refer_to(2));
    terminal.receive_stock(receive(1)).await.unwrap();
    assert_eq!(cluster.node(2).received().len(), 1);

    cluster.script(2, |_| refuse(Kind::OutcomeUnknown));
    let request = terminal.request_within(Duration::from_millis(500), receive(1));
    let answer = terminal.client.receive_stock(request).await;
    let status = answer.refused(ErrorReason::OutcomeUnknown);
    let named = metadata_of(&status, METADATA_REQUEST_ID);
    assert_eq!(named.as_deref(), Some(REQUEST_ID));
}

#[tokio::test]
async fn refusals_of_the_shard_are_reported() {
    let (cluster, terminal) = TestCluster::with_stock().await;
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
        terminal.receive_stock(receive(1)).await.refused(reason);
    }

    // The shard does not know the site.
    cluster.script(1, succeed);
    let answer = terminal.get_stock(GetStockRequest {}).await;
    answer.refused(ErrorReason::UnknownSite);
}

fn sale(number: u8, kind: SaleKind) -> ListedSale {
    ListedSale {
        request_id: RequestId::from_bytes([number; 16]).unwrap(),
        sold_at_ms: MIDNIGHT_MS + i64::from(number),
        sale: site_sale(kind, 2, 0),
        awaits_confirmation: false,
    }
}

/// Knows the site at noon of 11 March, and its sales on two pages.
fn open_shop(received: &Received) -> Reply {
    match received.query() {
        Some(Query::Stock { .. }) => Reply::Answer(Answer::Stock(StockAnswer {
            site: Some(SiteState {
                suspended: true,
                notice: "closed at 18:00".into(),
                products: vec![(product(), stock())],
                ..site_state()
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
    let (cluster, terminal) = TestCluster::with_stock().await;
    cluster.script(1, open_shop);
    let stock = terminal.get_stock(GetStockRequest {}).await.unwrap();
    assert_eq!((&*stock.site_code, &*stock.site_type), (SITE, "01"));
    assert!(stock.suspended);
    assert_eq!(stock.notice, "closed at 18:00");
    assert_eq!(stock.products[0].adjusted, -2);
}

#[tokio::test]
async fn sales_of_a_day_are_streamed_page_by_page() {
    let (cluster, terminal) = TestCluster::with_stock().await;
    cluster.script(1, open_shop);
    let sales_of = |date: &str| {
        let (date, program) = (date.into(), String::new());
        terminal.list_site_sales(ListSiteSalesRequest { date, program })
    };
    for (date, from_ms) in [
        ("", MIDNIGHT_MS),
        ("2020-03-11", MIDNIGHT_MS),
        ("2020-03-10", MIDNIGHT_MS - DAY_MS),
    ] {
        let mut answers = sales_of(date).await.unwrap();
        let mut kinds = Vec::new();
        while let Some(page) = answers.message().await.unwrap() {
            kinds.extend(page.sales.iter().map(|sale| sale.kind()));
        }
        use v1::SaleKind::{Online, Paper};
        assert_eq!(kinds, [Paper, Online, Paper]);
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
        let status = sales_of(date).await.unwrap_err();
        assert_field(&status, ErrorReason::InvalidField, "date");
    }
}

#[tokio::test]
async fn a_list_that_cannot_be_completed_ends_with_an_error() {
    let (cluster, mut terminal) = TestCluster::with_stock().await;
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
