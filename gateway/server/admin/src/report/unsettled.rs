//! The authorisations at pumps that were neither settled nor undone, shard by shard.

use std::sync::Arc;

use futures_util::{StreamExt as _, TryStreamExt as _};
use quorate_gateway_access::errors;
use quorate_gateway_api::service::{Shared, stock};
use quorate_proto::{
    admin::{self, ReportUnsettledRequest, ReportUnsettledResponse},
    books::UnsettledSale,
    query::Query,
    shard_map::ShardMap,
    time::timestamp,
};
use tonic::Status;

use super::Report;
use crate::{Responses, Unrecorded};

/// Those of one site, or of all. Ends with the last shard, or with the first error.
pub(crate) async fn unsettled(
    shared: &Arc<Shared>,
    request: ReportUnsettledRequest,
    call: Unrecorded,
) -> Result<Responses<ReportUnsettledResponse>, Status> {
    let (site, subject) = super::site_or_all(&request.site_code)?;
    let report = Report::begin(shared, call, &subject).await?;
    // A mistyped code would give an empty report.
    if let Some(code) = site {
        let found = stock::find(&report.shared, code, report.deadline()).await?;
        found.answer.site.ok_or_else(errors::site_unknown)?;
    }
    let pages = report
        .clone()
        .rows::<UnsettledSale>(move |page| Query::Unsettled { site, page });
    let pages = pages.map_ok(move |(_, sales)| ReportUnsettledResponse {
        sales: sales
            .into_iter()
            .map(|it| message(it, &report.map))
            .collect(),
    });
    Ok(pages.boxed())
}

fn message(sale: UnsettledSale, map: &ShardMap) -> admin::UnsettledSale {
    let (site_code, site_name) = sale
        .site
        .map(|it| (it.code.to_string(), it.name))
        .unwrap_or_default();
    let open = sale.authorisation;
    admin::UnsettledSale {
        site_code,
        site_name,
        program: open.program.to_string(),
        product: open.product.to_string(),
        quantity: map.decimals(open.product).text(open.quantity),
        sold_at: Some(timestamp(open.sold_at_ms)),
        request_id: sale.request_id.to_string(),
    }
}
