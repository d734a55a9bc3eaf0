//! What the cluster knows about its archive: whether it expects one, and what the archiver has reported.

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    admin::{
        ExpectArchiveRequest, ExpectArchiveResponse, ReportArchiveRequest, ReportArchiveResponse,
    },
    cluster::SettingChange,
};
use tonic::Status;

use super::settings;
use crate::Unrecorded;

/// Passes a report on. After the first one, the cluster misses its archiver.
pub(super) async fn report(
    shared: &Shared,
    request: ReportArchiveRequest,
    call: Unrecorded,
) -> Result<ReportArchiveResponse, Status> {
    let admitted = call.admitted;
    let report = request.report;
    let report = report.ok_or_else(|| errors::invalid("report", "a report is required"))?;
    shared.activity.note_archive(report);
    let map = shared.shards.directory.view();
    if map.is_some_and(|map| !map.view().expects_archive()) {
        let change = SettingChange::ExpectArchive { expected: true };
        settings::propose(shared, &change, "expected", admitted.deadline).await?;
    }
    Ok(ReportArchiveResponse {})
}

pub(super) async fn expect(
    shared: &Shared,
    request: ExpectArchiveRequest,
    call: Unrecorded,
) -> Result<ExpectArchiveResponse, Status> {
    let expected = request.expected;
    let subject = format!("expected: {expected}");
    let admitted = call.record(shared, &subject).await?;
    let change = SettingChange::ExpectArchive { expected };
    settings::propose(shared, &change, "expected", admitted.deadline).await?;
    Ok(ExpectArchiveResponse {})
}
