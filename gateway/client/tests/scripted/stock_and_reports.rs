//! Stock, corrections and reports against scripted gateways.

use quorate_client::{AdminClient, AdminError, ReadError, StockClient, WriteError, new_request_id};
use quorate_proto::{
    admin::ReportOverQuotaRequest,
    admin::{CorrectSaleRequest, ReportDailyRequest, SuspendSiteRequest},
    status::ErrorReason,
    v1::{ListSiteSalesRequest, ReceiveStockRequest, SaleKind},
};

use crate::{
    SHORT, TIME_LIMIT,
    gateway::{Act, Testbed},
};

#[tokio::test]
async fn an_answer_to_another_request_leaves_the_outcome_unknown() {
    let testbed = Testbed::new();
    let (_, terminal) = testbed.counter(vec![], Act::Grant).await;
    let (sent, other) = (new_request_id(&testbed.env), new_request_id(&testbed.env));
    let request = ReceiveStockRequest {
        request_id: other.to_string(),
        ..Default::default()
    };
    let answer = terminal.write(sent, request, StockClient::receive_stock, TIME_LIMIT);
    let answer = answer.await;
    assert!(
        matches!(answer, Err(WriteError::OutcomeUnknown { request_id, .. }) if request_id == sent)
    );
}

#[tokio::test]
async fn a_list_is_retried_until_its_first_page_and_not_afterwards() {
    let testbed = Testbed::new();
    let script = vec![
        Act::Refuse(ErrorReason::ShardUnavailable),
        Act::Grant,
        Act::Refuse(ErrorReason::ShardUnavailable),
    ];
    let (gateway, terminal) = testbed.counter(script, Act::Grant).await;
    let list = async || {
        let request = ListSiteSalesRequest::default();
        let pages = terminal.pages(request, StockClient::list_site_sales, TIME_LIMIT);
        pages.await.unwrap()
    };
    let mut pages = list().await;
    let first = pages.next().await.unwrap().unwrap();
    assert_eq!(first.sales[0].kind(), SaleKind::Paper);
    let second = pages.next().await;
    assert!(
        matches!(second, Err(ReadError::Unavailable(_))),
        "{second:?}"
    );
    assert_eq!(gateway.seen(), ["sales 1", "sales 1", "sales 2"]);

    let mut pages = list().await;
    let mut count = 0;
    while pages.next().await.unwrap().is_some() {
        count += 1;
    }
    assert_eq!(count, 2);
}

#[tokio::test]
async fn a_report_that_breaks_off_ends_with_an_error() {
    let testbed = Testbed::new();
    let script = vec![Act::Grant, Act::Refuse(ErrorReason::ShardUnavailable)];
    let (gateway, address) = testbed.gateway(script, Act::Grant).await;
    let operator = testbed.operator(&[testbed.unused_address().await, address]);
    let request = ReportOverQuotaRequest::default();
    let pages = operator.pages(request, AdminClient::report_over_quota, TIME_LIMIT);
    let mut pages = pages.await.unwrap();
    let first = pages.next().await.unwrap().unwrap();
    assert_eq!(first.sales[0].over_by, 1);
    let second = pages.next().await;
    assert!(
        matches!(second, Err(AdminError::Unavailable(_))),
        "{second:?}"
    );
    assert_eq!(gateway.seen(), ["over quota 1", "over quota 2"]);

    let request = ReportDailyRequest::default();
    let pages = operator.pages(request, AdminClient::report_daily, TIME_LIMIT);
    let mut pages = pages.await.unwrap();
    let mut dates = Vec::new();
    while let Some(page) = pages.next().await.unwrap() {
        dates.extend(page.days.into_iter().map(|day| day.date));
    }
    assert_eq!(dates, ["2020-03-09", "2020-03-10"]);
}

#[tokio::test]
async fn a_correction_is_safe_to_repeat_and_may_end_unknown() {
    let testbed = Testbed::new();
    let script = vec![Act::Refuse(ErrorReason::OutcomeUnknown)];
    let (gateway, address) = testbed.gateway(script, Act::Grant).await;
    let operator = testbed.operator(&[address]);
    let id = new_request_id(&testbed.env);
    let request = CorrectSaleRequest {
        request_id: id.to_string(),
        ..CorrectSaleRequest::default()
    };
    let corrected = operator
        .write(id, request.clone(), AdminClient::correct_sale, TIME_LIMIT)
        .await;
    assert_eq!(corrected.unwrap().result.unwrap().quantity, 2);
    assert_eq!(gateway.seen(), vec![id.to_string(); 2]);

    let (_, address) = testbed.gateway(vec![], Act::Hang).await;
    let operator = testbed.operator(&[address]);
    let answer = operator
        .write(id, request, AdminClient::correct_sale, SHORT)
        .await;
    assert!(
        matches!(answer, Err(WriteError::OutcomeUnknown { request_id, .. }) if request_id == id)
    );
}

#[tokio::test]
async fn an_operator_makes_any_call() {
    let testbed = Testbed::new();
    let (_, address) = testbed.gateway(vec![], Act::Grant).await;
    let operator = testbed.operator(&[address]);
    for suspended in [true, false] {
        let request = SuspendSiteRequest {
            site_code: "11000001".to_owned(),
            suspended,
            closed: false,
        };
        let answer = operator.call(request, AdminClient::suspend_site, TIME_LIMIT);
        assert_eq!(answer.await.unwrap().changed, suspended);
    }
}
