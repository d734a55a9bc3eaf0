//! The statements of all sites or of one, shard by shard.

use std::{future, sync::Arc};

use futures_util::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use quorate_gateway_api::service::statements::{self, Wanted};
use quorate_proto::{admin::ReportSitesResponse, books::StockStatement};
use tonic::Status;

use super::Report;

/// Ends with the last site, or with the first error.
pub(crate) fn sites(
    report: Arc<Report>,
    wanted: Wanted,
) -> BoxStream<'static, Result<ReportSitesResponse, Status>> {
    let scope = wanted.scope;
    let pages = if let Some(site) = scope.site {
        let start = (report, wanted, Some(Vec::new()));
        let pages = stream::try_unfold(start, move |(report, wanted, after)| async move {
            let Some(after) = after else {
                return Ok(None);
            };
            let page = wanted.page_of(&report.shared, site, after, report.deadline());
            let page = page.await?;
            let next = Some(page.next).filter(|next| !next.is_empty());
            Ok(Some((page.rows, (report, wanted, next))))
        });
        pages.boxed()
    } else {
        let query = move |page| statements::query(scope, page);
        let pages = report.clone().rows::<StockStatement>(query);
        pages
            .map_ok(move |(_, rows)| wanted.lines(&rows, &report.map))
            .boxed()
    };
    pages
        .try_filter(|lines| future::ready(!lines.is_empty()))
        .map_ok(|lines| ReportSitesResponse { lines })
        .boxed()
}
