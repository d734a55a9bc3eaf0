//! Suspensions, corrections and reports of operators.

use std::{num::NonZeroU32, time::Duration};

use quorate_proto::{
    admin::{
        CorrectSaleRequest, ListCitizenSalesRequest, ReportDailyRequest, ReportOverQuotaRequest,
        ReviewLargeSaleRequest, SuspendSiteRequest,
    },
    command::CommandBody,
    counts::{DayCounts, DayKey},
    ids::{RequestId, SiteCode, SiteType},
    outcome::{Outcome, SlipOutcome, SlipResult, StockOutcome},
    query::{Answer, Page, Query},
    sale::{
        Correction, DenialReason, Goods, Sale, SaleKind, SaleSite, SlipRejection, VoidAttempt,
        VoidBy,
    },
    site::{Region, SiteProfile},
    status::{ErrorReason, METADATA_FIELD, metadata_of, reason_of},
    stock::ListedSale,
    v1,
};

use crate::support::{
    CITIZEN, REQUEST_ID, Refused as _, SITE, TestCluster, assert_field, citizen,
    node::{Received, Reply, last_page, site, site_sale, slip_outcome, succeed},
    within,
};

const SALE_REQUEST_ID: &str = "0190f3a2-7c1b-7d4e-8f00-1234567890ac";

/// Longer than a report needs, shorter than a test should take.
const SHORT_TIMEOUT: Duration = Duration::from_secs(1);

#[tokio::test]
async fn a_site_is_suspended_and_resumed() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    let suspend = |suspended| SuspendSiteRequest {
        site_code: SITE.into(),
        suspended,
        closed: false,
    };
    let response = client.suspend_site(suspend(true)).await.unwrap();
    assert!(response.into_inner().changed);
    let expected = CommandBody::SuspendSite {
        site_code: SiteCode::parse(SITE).unwrap(),
        suspended: true,
        closed: false,
    };
    assert_eq!(cluster.node(1).commands(), [expected]);

    let repeated = StockOutcome::Changed {
        stock: None,
        repeated: true,
    };
    cluster.script(1, move |_| Reply::Outcome(Outcome::Stock(repeated)));
    let response = client.suspend_site(suspend(true)).await.unwrap();
    assert!(!response.into_inner().changed);
    cluster.script(1, |_| {
        Reply::Outcome(Outcome::Stock(StockOutcome::SiteUnknown))
    });
    let answer = client.suspend_site(suspend(false)).await;
    answer.refused(ErrorReason::UnknownSite);
    let invalid = SuspendSiteRequest {
        site_code: "a b".into(),
        ..suspend(true)
    };
    let answer = client.suspend_site(invalid).await;
    answer.refused(ErrorReason::InvalidField);
    let contradictory = SuspendSiteRequest {
        closed: true,
        ..suspend(false)
    };
    let status = client.suspend_site(contradictory).await.unwrap_err();
    let field = metadata_of(&status, METADATA_FIELD);
    assert_eq!(field.as_deref(), Some("closed"));
}

fn correction() -> Correction {
    Correction {
        case_number: "C-2020/17".into(),
        reason: "the clerk mistyped the number".into(),
        operator: "kim".into(),
    }
}

/// A paper sale beyond the ration that was corrected.
fn corrected_sale() -> Sale {
    Sale {
        request_id: RequestId::from_bytes([7; 16]).unwrap(),
        goods: Goods::from(NonZeroU32::new(3).unwrap()),
        site: SaleSite {
            code: SiteCode::parse(SITE).unwrap(),
            site_type: SiteType::POST_OFFICE,
            region: Region::new("부산광역시").unwrap(),
        },
        sold_at_ms: 1_000,
        recorded_at_ms: 2_000,
        kind: SaleKind::Paper,
        remaining: 0,
        limit: 2,
        rule: None,
        next_eligible_ms: None,
        proxy_ground: None,
        over_by: 1,
        irregularity: Some(DenialReason::NotYourDay),
        confirmation: None,
        postdated_ms: None,
        copied: None,
        void_attempts: vec![VoidAttempt {
            request_id: RequestId::from_bytes([8; 16]).unwrap(),
            by: VoidBy::Administrator(correction()),
            remaining: 2,
            decided_at_ms: 9_000,
            refused: None,
            more_remaining: Vec::new(),
        }],
        details: None,
        day: None,
        flags: None,
        misdated: None,
    }
}

#[tokio::test]
async fn an_operator_sees_all_sales_of_a_person() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    cluster.script(1, |received| {
        let page = match received.query() {
            Some(Query::Sales { after, .. }) if after == b"next" => {
                last_page(vec![corrected_sale()])
            }
            _ => Page {
                rows: Vec::new(),
                next: b"next".to_vec(),
            },
        };
        Reply::Answer(Answer::Sales(page))
    });
    let request = ListCitizenSalesRequest {
        citizen: citizen(CITIZEN),
        program: "mask".into(),
    };
    let response = client.list_citizen_sales(request).await.unwrap();
    let mut pages = response.into_inner();
    assert_eq!(pages.message().await.unwrap().unwrap().purchases, []);
    let purchase = pages.message().await.unwrap().unwrap().purchases.remove(0);
    assert_eq!(pages.message().await.unwrap(), None);
    assert_eq!(
        (&*purchase.site_type, &*purchase.region),
        ("02", "부산광역시")
    );
    assert_eq!(
        (purchase.kind(), purchase.over_by),
        (v1::SaleKind::Paper, 1)
    );
    assert_eq!(purchase.void_case_number, "C-2020/17");
    assert!(purchase.voided_at.is_some() && !purchase.own_site);
    assert_eq!(purchase.product, "mask", "the program's first product");

    let without_id = ListCitizenSalesRequest::default();
    let answer = client.list_citizen_sales(without_id).await;
    answer.refused(ErrorReason::InvalidCitizenId);
}

fn correct() -> CorrectSaleRequest {
    CorrectSaleRequest {
        request_id: REQUEST_ID.into(),
        citizen: citizen(CITIZEN),
        program: "mask".into(),
        sale_request_id: SALE_REQUEST_ID.into(),
        reason: correction().reason,
        case_number: correction().case_number,
    }
}

#[tokio::test]
async fn a_correction_contains_reason_case_number_and_operator() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    let response = client.correct_sale(correct()).await.unwrap();
    let result = response.into_inner().result.unwrap();
    assert!(result.voided);
    assert_eq!((&*result.request_id, result.quantity), (REQUEST_ID, 2));
    let commands = cluster.node(1).commands();
    let [CommandBody::VoidSale(void)] = &commands[..] else {
        panic!("not one void: {commands:?}");
    };
    assert_eq!(void.sale_request_id.to_string(), SALE_REQUEST_ID);
    assert_eq!(void.by, VoidBy::Administrator(correction()));
}

#[tokio::test]
async fn an_invalid_correction_is_refused_by_field_and_not_sent() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    type Change = fn(&mut CorrectSaleRequest);
    use ErrorReason as R;
    let cases: [(Change, R, &str); 9] = [
        (|r| r.request_id.clear(), R::InvalidRequestId, "request_id"),
        (
            |r| r.sale_request_id = "17".into(),
            R::InvalidRequestId,
            "sale_request_id",
        ),
        (|r| r.reason.clear(), R::InvalidField, "reason"),
        (|r| r.reason = "x".repeat(201), R::InvalidField, "reason"),
        (
            |r| r.case_number = " ".into(),
            R::InvalidField,
            "case_number",
        ),
        (
            |r| r.case_number = "x".repeat(65),
            R::InvalidField,
            "case_number",
        ),
        (|r| r.citizen = None, R::InvalidCitizenId, "citizen"),
        (
            |r| r.citizen = citizen("123"),
            R::InvalidCitizenId,
            "citizen.number",
        ),
        (|r| r.program = "Mask".into(), R::UnknownProgram, "program"),
    ];
    for (change, reason, field) in cases {
        let mut request = correct();
        change(&mut request);
        let status = client.correct_sale(request).await.unwrap_err();
        assert_field(&status, reason, field);
        assert!(!status.message().contains("123"), "{status:?}");
    }
    assert!(cluster.node(1).received().is_empty());
}

#[tokio::test]
async fn an_operator_confirms_or_rejects_a_paper_sale() {
    let (cluster, mut client) = TestCluster::with_operator().await;
    let results = [
        (true, SlipResult::OverQuotaRecorded),
        (false, SlipResult::Rejected(SlipRejection::NotConfirmed)),
    ];
    for (confirmed, result) in results {
        cluster.script(1, move |_| {
            Reply::Outcome(Outcome::Slip(SlipOutcome {
                over_by: 1,
                irregularity: Some(DenialReason::QuantityTooLarge),
                ..slip_outcome(result)
            }))
        });
        let correct = correct();
        let request = ReviewLargeSaleRequest {
            request_id: correct.sale_request_id,
            citizen: correct.citizen,
            program: correct.program,
            confirmed,
            reason: correct.reason,
            case_number: correct.case_number,
            site_code: String::new(),
        };
        let answer = client.review_large_sale(request.clone()).await.unwrap();
        let answer = answer.into_inner().result.unwrap();
        assert_eq!(answer.request_id, request.request_id);
        let outcome = match confirmed {
            true => v1::SlipOutcome::OverQuotaRecorded,
            false => v1::SlipOutcome::Rejected,
        };
        assert_eq!(answer.outcome(), outcome);
        assert_eq!(answer.over_by, 1, "operators may know it");
        let commands = cluster.node(1).commands();
        let Some(CommandBody::ReviewLargeSale(review)) = commands.last() else {
            panic!("not a review: {commands:?}");
        };
        assert_eq!(review.request_id.to_string(), request.request_id);
        assert_eq!(review.confirmed, confirmed);
        assert_eq!(review.by.case_number, request.case_number);

        let without_reason = ReviewLargeSaleRequest {
            reason: String::new(),
            ..request
        };
        let status = client.review_large_sale(without_reason).await.unwrap_err();
        assert_field(&status, ErrorReason::InvalidField, "reason");
    }
}

fn paper_sale(shard: u32, number: u8) -> (Option<SiteProfile>, ListedSale) {
    let site = SiteProfile {
        code: SiteCode::parse(&format!("{shard}-{number}")).unwrap(),
        ..site()
    };
    let sale = ListedSale {
        request_id: RequestId::from_bytes([number; 16]).unwrap(),
        sold_at_ms: 5_000,
        sale: site_sale(SaleKind::Paper, 4, 2),
        awaits_confirmation: false,
    };
    (Some(site), sale)
}

/// Shard 2 has two pages, shard 3 has no rows, and every other shard has one row.
fn over_quota(received: &Received) -> Reply {
    let Some(Query::OverQuota { page, .. }) = received.query() else {
        return succeed(received);
    };
    let shard = received.shard;
    let (numbers, next): (&[u8], &[u8]) = match (shard, &page.after[..]) {
        (2, b"") => (&[1, 2], b"2"),
        (2, _) => (&[3], b""),
        (3, _) => (&[], b""),
        _ => (&[1], b""),
    };
    let rows = numbers.iter().map(|number| paper_sale(shard, *number));
    Reply::Answer(Answer::OverQuota(Page {
        rows: rows.collect(),
        next: next.to_vec(),
    }))
}

#[tokio::test]
async fn sales_beyond_the_ration_are_listed_by_shard() {
    let cluster = TestCluster::start_sharded(12).await;
    let mut client = cluster.operator().await;
    cluster.script(1, over_quota);
    let request = ReportOverQuotaRequest::default();
    let answers = client.report_over_quota(request).await.unwrap();
    let mut answers = answers.into_inner();
    let mut sites = Vec::new();
    while let Some(page) = answers.message().await.unwrap() {
        assert!(!page.sales.is_empty());
        sites.extend(page.sales.into_iter().map(|sale| {
            assert_eq!((sale.quantity, sale.over_by), (4, 2));
            sale.site_code
        }));
    }
    let expected = [
        "1-1", "2-1", "2-2", "2-3", "4-1", "5-1", "6-1", "7-1", "8-1", "9-1", "10-1", "11-1",
        "12-1",
    ];
    assert_eq!(sites, expected);

    let empty_range = ReportOverQuotaRequest {
        from: Some(prost_types::Timestamp::default()),
        to: Some(prost_types::Timestamp::default()),
    };
    let status = client.report_over_quota(empty_range).await.unwrap_err();
    assert_field(&status, ErrorReason::InvalidField, "to");
}

#[tokio::test]
async fn a_report_ends_with_an_error_that_names_the_missing_shard() {
    let cluster = TestCluster::start_sharded(4).await;
    let mut client = cluster.operator().await;
    cluster.script(1, |received| match received.query() {
        Some(Query::OverQuota { .. } | Query::Daily { .. }) if received.shard == 3 => {
            Reply::Silence
        }
        _ => over_quota(received),
    });
    let request = within(SHORT_TIMEOUT, ReportOverQuotaRequest::default());
    let answers = client.report_over_quota(request).await.unwrap();
    let mut answers = answers.into_inner();
    let mut rows = 0;
    let status = loop {
        match answers.message().await {
            Ok(page) => rows += page.expect("an error before the end").sales.len(),
            Err(status) => break status,
        }
    };
    assert_eq!(rows, 4, "those of shards 1 and 2");
    assert!(status.message().contains("shard 3"), "{status:?}");
    assert!(reason_of(&status).is_some(), "{status:?}");

    let request = ReportDailyRequest {
        program: "mask".into(),
        ..ReportDailyRequest::default()
    };
    let answers = client.report_daily(within(SHORT_TIMEOUT, request)).await;
    let status = answers.unwrap().into_inner().message().await.unwrap_err();
    assert!(status.message().contains("shard 3"), "{status:?}");
}

fn day(date: u32, region: &str) -> (DayKey, DayCounts) {
    let key = DayKey {
        date,
        site_type: SiteType::PHARMACY,
        region: Region::new(region).unwrap(),
    };
    let mut counts = DayCounts {
        online_sales: 3,
        online_units: 5,
        ..DayCounts::default()
    };
    counts.denials.add_one(DenialReason::OverLimit);
    counts.denials.add_one(DenialReason::ProgramClosed);
    counts.denials.add_one(DenialReason::ProgramClosed);
    (key, counts)
}

/// Every shard has the same two days. Shards with an even number have another row, on a second page.
fn daily(received: &Received) -> Reply {
    let Some(Query::Daily {
        first_date,
        last_date,
        page,
        ..
    }) = received.query()
    else {
        return succeed(received);
    };
    assert_eq!((*first_date, *last_date), (20_200_309, 20_200_331));
    let first_page = vec![day(20_200_309, "A"), day(20_200_310, "A")];
    let page = match (received.shard % 2, page.after.is_empty()) {
        (0, true) => Page {
            rows: first_page,
            next: b"2".to_vec(),
        },
        (0, false) => last_page(vec![day(20_200_310, "B")]),
        _ => last_page(first_page),
    };
    Reply::Answer(Answer::Daily(page))
}

#[tokio::test]
async fn days_are_summed_over_all_shards() {
    let cluster = TestCluster::start_sharded(10).await;
    let mut client = cluster.operator().await;
    cluster.script(1, daily);
    let request = ReportDailyRequest {
        program: "mask".into(),
        first_date: "2020-03-09".into(),
        last_date: "2020-03-31".into(),
    };
    let mut answers = client.report_daily(request).await.unwrap().into_inner();
    let mut days = Vec::new();
    while let Some(page) = answers.message().await.unwrap() {
        days.extend(page.days);
    }
    let rows: Vec<_> = days
        .iter()
        .map(|day| (&*day.date, &*day.region, day.online_sales, day.online_units))
        .collect();
    let expected = [
        ("2020-03-09", "A", 30, 50),
        ("2020-03-10", "A", 30, 50),
        ("2020-03-10", "B", 15, 25),
    ];
    assert_eq!(rows, expected);
    let denials: Vec<_> = days[0]
        .denials
        .iter()
        .map(|denial| (&*denial.reason, denial.count))
        .collect();
    let expected = [
        ("DENIAL_REASON_OVER_LIMIT", 10),
        ("DENIAL_REASON_PROGRAM_CLOSED", 20),
    ];
    assert_eq!(denials, expected);

    let unknown = ReportDailyRequest {
        program: "soap".into(),
        ..ReportDailyRequest::default()
    };
    let answer = client.report_daily(unknown).await;
    answer.refused(ErrorReason::UnknownProgram);
}
