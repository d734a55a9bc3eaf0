//! Answers about a site's stock and sales.

use quorate_gateway_access::errors;
use quorate_gateway_router::dispatch::Answered;
use quorate_proto::{
    ids::{ProductId, RequestId},
    outcome::StockOutcome,
    quantity::Decimals,
    shard_map::ShardMap,
    site::SiteState,
    stock::{ListedSale, StockRecord},
    time::timestamp,
    v1,
};
use tonic::Status;

pub(crate) fn stock_changed(
    answered: Answered<StockOutcome>,
    map: &ShardMap,
    request_id: RequestId,
) -> Result<v1::StockResponse, Status> {
    let StockOutcome::Changed { stock, repeated } = answered.answer else {
        return Err(errors::site_unknown());
    };
    let stock = stock.ok_or_else(|| errors::outcome_unknown(Some(request_id)))?;
    Ok(v1::StockResponse {
        stock: Some(product_stock(&stock, map)),
        request_id: request_id.to_string(),
        repeated_answer: repeated,
        position: Some(answered.position),
    })
}

pub(crate) fn notice_set(
    answered: Answered<StockOutcome>,
    request_id: RequestId,
) -> Result<v1::SetNoticeResponse, Status> {
    let StockOutcome::Changed { repeated, .. } = answered.answer else {
        return Err(errors::site_unknown());
    };
    Ok(v1::SetNoticeResponse {
        request_id: request_id.to_string(),
        repeated_answer: repeated,
        position: Some(answered.position),
    })
}

pub(crate) fn site_stock(
    site: SiteState,
    map: &ShardMap,
    now_ms: i64,
    position: v1::LogPosition,
) -> v1::GetStockResponse {
    v1::GetStockResponse {
        read_at: Some(timestamp(now_ms)),
        site_code: site.profile.code.to_string(),
        site_name: site.profile.name,
        site_type: site.profile.site_type.to_string(),
        suspended: site.suspended,
        notice: site.notice,
        products: site
            .products
            .iter()
            .map(|it| product_stock(it, map))
            .collect(),
        position: Some(position),
    }
}

/// A sale, as shown to terminals of its site. `in_full`: also what the person has bought elsewhere.
pub(crate) fn site_sale(listed: ListedSale, map: &ShardMap, in_full: bool) -> v1::SiteSale {
    let (sale, decimals) = (listed.sale, map.decimals(listed.sale.product));
    v1::SiteSale {
        request_id: listed.request_id.to_string(),
        product: sale.product.to_string(),
        quantity: decimals.whole_up(sale.quantity),
        sold_at: Some(timestamp(listed.sold_at_ms)),
        kind: v1::SaleKind::from(sale.kind).into(),
        voided_at: sale.voided_at_ms.map(timestamp),
        over_by: if in_full {
            decimals.whole_up(sale.over_by)
        } else {
            0
        },
        program: sale.program.to_string(),
        decimal_quantity: decimals.text(sale.quantity),
        granted_quantity: sale.granted.map(|it| decimals.text(it)).unwrap_or_default(),
    }
}

fn product_stock((product, stock): &(ProductId, StockRecord), map: &ShardMap) -> v1::ProductStock {
    let decimals = map.decimals(*product);
    let steps = decimals.steps_per_unit();
    let exactly = || v1::DecimalStock {
        received: decimals.text(stock.received),
        adjusted: decimals.text(stock.adjusted),
        sold: decimals.text(stock.sold),
        voided: decimals.text(stock.voided),
        on_hand: decimals.text(stock.on_hand()),
        held: decimals.text(stock.held),
        available: decimals.text(stock.available()),
    };
    v1::ProductStock {
        product: product.to_string(),
        received: stock.received / u64::from(steps),
        adjusted: stock.adjusted.div_euclid(steps.into()),
        sold: stock.sold.div_ceil(steps.into()),
        voided: stock.voided / u64::from(steps),
        on_hand: stock.on_hand().div_euclid(steps.into()),
        held: decimals.whole_up(stock.held),
        available: stock.available() / u64::from(steps),
        sales_stopped: stock.sales_stopped,
        last_received_at: stock.last_received_ms.map(timestamp),
        updated_at: Some(timestamp(stock.updated_at_ms)),
        decimal: (decimals != Decimals::NONE).then(exactly),
    }
}
