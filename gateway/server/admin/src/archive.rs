//! What the cluster knows about its archive: whether it expects one, and what the archiver has reported.

use std::time::Duration;

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_view::versions::Feature;
use quorate_proto::{admin::ReportArchiveRequest, cluster::SettingChange};
use tonic::Status;

use super::program;

/// Passes a report on. After the first one, the cluster misses its archiver.
pub(super) async fn report(
    shared: &Shared,
    request: ReportArchiveRequest,
    deadline: Duration,
) -> Result<(), Status> {
    let report = request.report;
    let report = report.ok_or_else(|| errors::invalid("report", "a report is required"))?;
    shared.activity.note_archive(report);
    let is_news =
        shared.shards.directory.view().is_some_and(|map| {
            !map.view().expects_archive() && Feature::ArchiveExpected.is_on(&map)
        });
    if is_news {
        expect(shared, true, deadline).await?;
    }
    Ok(())
}

pub(super) async fn expect(
    shared: &Shared,
    expected: bool,
    deadline: Duration,
) -> Result<(), Status> {
    let change = SettingChange::ExpectArchive { expected };
    program::propose(shared, &change, "expected", deadline).await?;
    Ok(())
}
