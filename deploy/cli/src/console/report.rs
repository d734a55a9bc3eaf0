//! The daily report, for the page's charts and as a file. The charts and the CSV come from one call, so they agree.

use quorate_client::AdminClient;
use quorate_common::{
    exit::Failure,
    ui::{daily, json},
};
use quorate_proto::admin::ReportDailyRequest;
use serde_json::{Value, json};

use super::{Desk, limits, message, pages, workbook};
use crate::{
    erased::Source,
    rows::{RowFormat, Rows},
};

impl Desk {
    /// For a workbook, the answer has nothing else.
    pub(super) async fn report(&self, request: Value, format: RowFormat) -> Result<Value, Failure> {
        let mut request: ReportDailyRequest = message(request)?;
        let program = self.program(&request.program).await?;
        let source = Source::Counts(program.id());
        self.begin_report(source, &mut request.first_date, &request.last_date)
            .await?;
        let pages = self.pages(request, AdminClient::report_daily).await?;
        let days = pages::all(pages, |page| page.days, limits::REPORT_ROWS_MAX, "daily").await?;
        let out = Rows::to_file(self.context.output, format, program.zone())
            .about("program", program.id().to_string())
            .detailed(daily::details(&program, &days));
        if format == RowFormat::Xlsx {
            return workbook::answer(out, days).await;
        }
        Ok(json!({
            "days": days.iter().map(json::value).collect::<Vec<_>>(),
            "csv": out.text(&days)?,
        }))
    }
}
