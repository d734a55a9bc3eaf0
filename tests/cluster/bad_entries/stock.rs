//! Invalid changes of a site's stock.

use anyhow::{Context as _, ensure};
use quorate_harness::cluster::Cluster;
use quorate_proto::{
    status::ErrorReason::{
        InvalidField, InvalidQuantity, InvalidRequestId, RequestIdConflict, SessionInvalid,
        SessionMissing,
    },
    v1::{
        AdjustStockRequest, AdjustmentReason, GetStockRequest, ListSiteSalesRequest,
        ReceiveStockRequest, SetHeldRequest, SetNoticeRequest, StopSalesRequest,
        stock_client::StockClient,
    },
};
use tonic::transport::Channel;

use crate::{
    setup::yesterday,
    wire::{Answer as _, Raw, new_id},
};

/// One more than the maximum.
const TOO_MANY: u32 = 1_000_001;
const GOODS: u32 = 40;

fn client(raw: &Raw) -> StockClient<Channel> {
    StockClient::new(raw.channel.clone())
}

async fn found(raw: &Raw) -> anyhow::Result<quorate_proto::v1::GetStockResponse> {
    let request = raw.request(GetStockRequest {});
    Ok(client(raw).get_stock(request).await?.into_inner())
}

fn received(cluster: &Cluster, quantity: u32) -> ReceiveStockRequest {
    ReceiveStockRequest {
        request_id: new_id(cluster),

        quantity,
        ..Default::default()
    }
}

fn adjusted(cluster: &Cluster, delta: i32, reason: i32, note: &str) -> AdjustStockRequest {
    AdjustStockRequest {
        request_id: new_id(cluster),

        delta,
        reason,
        note: note.to_owned(),
        ..Default::default()
    }
}

pub(crate) async fn wrong_changes(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    let mut client = client(raw);
    for quantity in [0, TOO_MANY, u32::MAX] {
        let request = raw.request(received(cluster, quantity));
        let answer = client.receive_stock(request).await;
        answer.refuses(InvalidQuantity, "quantity", "");
    }
    for (request_id, product, reason, field) in [
        ("", "", InvalidRequestId, "request_id"),
        ("17", "", InvalidRequestId, "request_id"),
        (
            "00000000-0000-0000-0000-000000000000",
            "",
            InvalidRequestId,
            "request_id",
        ),
        (&*new_id(cluster), "soap", InvalidField, "product"),
        (&*new_id(cluster), "NO PRODUCT!", InvalidField, "product"),
    ] {
        let message = ReceiveStockRequest {
            request_id: request_id.to_owned(),
            product: product.to_owned(),
            quantity: 1,
            ..Default::default()
        };
        let answer = client.receive_stock(raw.request(message)).await;
        answer.refuses(reason, field, product);
        let message = StopSalesRequest {
            request_id: request_id.to_owned(),
            product: product.to_owned(),
        };
        let answer = client.stop_sales(raw.request(message)).await;
        answer.refuses(reason, field, product);
    }

    let counted = AdjustmentReason::Counted.into();
    let other = AdjustmentReason::Other.into();
    let long = "x".repeat(201);
    for (delta, why, note, field) in [
        (0, counted, "", "delta"),
        (1_000_001, counted, "", "delta"),
        (-1_000_001, counted, "", "delta"),
        (i32::MIN, counted, "", "delta"),
        (1, 0, "", "reason"),
        (1, 99, "", "reason"),
        (1, other, "", "note"),
        (1, other, "   ", "note"),
        (1, other, &*long, "note"),
        (1, counted, "two\nlines", "note"),
    ] {
        let request = raw.request(adjusted(cluster, delta, why, note));
        let answer = client.adjust_stock(request).await;
        answer.refuses(InvalidField, field, note.trim());
    }
    for held in [TOO_MANY, u32::MAX] {
        let message = SetHeldRequest {
            request_id: new_id(cluster),

            held,
            ..Default::default()
        };
        let answer = client.set_held(raw.request(message)).await;
        answer.refuses(InvalidField, "held", "");
    }
    // 67 letters of three bytes each.
    let korean = "번".repeat(67);
    for notice in [&*long, &*korean, "a\u{7}b"] {
        let message = SetNoticeRequest {
            request_id: new_id(cluster),
            notice: notice.to_owned(),
        };
        let answer = client.set_notice(raw.request(message)).await;
        answer.refuses(InvalidField, "notice", notice);
    }

    let stock = found(raw).await?;
    ensure!(stock.notice.is_empty(), "{stock:?}");
    let moved = stock
        .products
        .iter()
        .any(|product| product.received != 0 || product.adjusted != 0 || product.held != 0);
    ensure!(!moved, "an invalid change was recorded: {stock:?}");
    request_ids_used_again(raw, cluster).await?;
    without_a_session(raw, cluster).await;
    Ok(())
}

async fn request_ids_used_again(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    let mut client = client(raw);
    let first = received(cluster, GOODS);
    client.receive_stock(raw.request(first.clone())).await?;
    let again = client.receive_stock(raw.request(first.clone())).await?;
    ensure!(again.into_inner().repeated_answer, "not marked as a repeat");

    let other = ReceiveStockRequest {
        quantity: GOODS + 1,
        ..first.clone()
    };
    let answer = client.receive_stock(raw.request(other)).await;
    answer.refuses(RequestIdConflict, "", "");
    let another_kind = AdjustStockRequest {
        request_id: first.request_id.clone(),
        ..adjusted(cluster, 5, AdjustmentReason::Counted.into(), "")
    };
    let answer = client.adjust_stock(raw.request(another_kind)).await;
    answer.refuses(RequestIdConflict, "", "");
    let notice = SetNoticeRequest {
        request_id: first.request_id,
        notice: "tickets from 08:30".to_owned(),
    };
    let answer = client.set_notice(raw.request(notice)).await;
    answer.refuses(RequestIdConflict, "", "");

    let stock = found(raw).await?;
    let product = stock.products.first().context("a product")?;
    ensure!(
        (product.received, product.adjusted) == (GOODS.into(), 0) && stock.notice.is_empty(),
        "{stock:?}"
    );
    Ok(())
}

async fn without_a_session(raw: &Raw, cluster: &Cluster) {
    let mut client = client(raw);
    let answer = client.receive_stock(received(cluster, 1)).await;
    answer.refuses(SessionMissing, "", "");
    let answer = client.get_stock(GetStockRequest {}).await;
    answer.refuses(SessionMissing, "", "");
    let list = ListSiteSalesRequest::default();
    let answer = client.list_site_sales(list).await;
    answer.refuses(SessionMissing, "", "");
    let foreign = raw.with_token(&String::from_iter(raw.token.chars().rev()));
    let request = foreign.request(received(cluster, 1));
    let answer = client.receive_stock(request).await;
    answer.refuses(SessionInvalid, "", &foreign.token);
}

pub(crate) async fn wrong_dates(raw: &Raw, cluster: &Cluster) -> anyhow::Result<()> {
    let ask = async |date: &str| {
        let list = ListSiteSalesRequest {
            date: date.to_owned(),
            program: String::new(),
        };
        let sales = client(raw).list_site_sales(raw.request(list)).await?;
        sales.into_inner().message().await
    };
    let today = yesterday(cluster)?.tomorrow()?;
    // Two days from the retained ones: the test may run over midnight.
    let gone = today.checked_sub(jiff::Span::new().days(3))?.to_string();
    let to_come = today.checked_add(jiff::Span::new().days(3))?.to_string();
    for date in [
        &*gone,
        &*to_come,
        "2020-03-11",
        "11.3.2020",
        "2020-02-30",
        "today",
        "-9999-01-01",
    ] {
        let answer = ask(date).await;
        answer.refuses(InvalidField, "date", "");
    }
    for date in [String::new(), today.yesterday()?.to_string()] {
        ask(&date).await?;
    }
    Ok(())
}
