//! The report of the help desk, for the page's table and as a file, with the guards in force.

use quorate_client::AdminClient;
use quorate_common::{exit::Failure, ui::json};
use quorate_proto::admin::ReportHelpDeskRequest;
use serde_json::{Value, json};

use super::{Desk, limits, message, pages, workbook};
use crate::{
    erased::Source,
    rows::{RowFormat, Rows},
};

impl Desk {
    /// For a workbook, the answer has nothing else.
    pub(super) async fn help_desk_report(
        &self,
        request: Value,
        format: RowFormat,
    ) -> Result<Value, Failure> {
        let mut request: ReportHelpDeskRequest = message(request)?;
        self.begin_report(
            Source::DeskWork,
            &mut request.first_date,
            &request.last_date,
        )
        .await?;
        let pages = self.pages(request, AdminClient::report_help_desk).await?;
        let most = limits::HELP_DESK_ROWS_MAX;
        let days = pages::all(pages, |page| page.days, most, "help-desk").await?;
        let out = Rows::to_file(self.context.output, format, &self.context.time_zone);
        if format == RowFormat::Xlsx {
            return workbook::answer(out, days).await;
        }
        let in_force = self
            .call(json!({}), AdminClient::get_help_desk_guards)
            .await?;
        let csv = out.text(&days)?;
        let days: Vec<_> = days.iter().map(json::value).collect();
        Ok(json!({ "days": days, "csv": csv, "guards": in_force["guards"] }))
    }
}
