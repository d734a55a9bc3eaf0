//! The statements of all sites or of one, shard by shard.

use std::{future, sync::Arc};

use futures_util::{StreamExt as _, TryStreamExt as _};
use quorate_gateway_api::service::{
    Shared,
    statements::{self, Wanted},
};
use quorate_proto::{
    admin::{ReportSitesRequest, ReportSitesResponse},
    books::StockStatement,
};
use tonic::Status;

use super::Report;
use crate::{Responses, Unrecorded, pages};

/// Ends with the last site, or with the first error.
pub(crate) async fn sites(
    shared: &Arc<Shared>,
    request: ReportSitesRequest,
    call: Unrecorded,
) -> Result<Responses<ReportSitesResponse>, Status> {
    let (site, subject) = super::site_or_all(&request.site_code)?;
    let report = Report::begin(shared, call, &subject).await?;
    let period = request.period.unwrap_or_default();
    let wanted = Wanted::read(shared, &period, site, report.deadline()).await?;
    let scope = wanted.scope;
    let pages = if let Some(site) = scope.site {
        let wanted = Arc::new(wanted);
        let pages = pages::all(move |page| {
            let (report, wanted) = (report.clone(), wanted.clone());
            async move {
                wanted
                    .page_of(&report.shared, site, page.after, report.deadline())
                    .await
            }
        });
        pages.boxed()
    } else {
        let query = move |page| statements::query(scope, page);
        let pages = report.clone().rows::<StockStatement>(query);
        pages
            .map_ok(move |(_, rows)| wanted.lines(&rows, &report.map))
            .boxed()
    };
    let pages = pages
        .try_filter(|lines| future::ready(!lines.is_empty()))
        .map_ok(|lines| ReportSitesResponse { lines });
    Ok(pages.boxed())
}
