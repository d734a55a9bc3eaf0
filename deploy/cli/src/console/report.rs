//! The daily report, for the page's charts and as CSV. Both come from one call, so they agree.

use quorate_client::AdminClient;
use quorate_common::{
    exit::Failure,
    ui::{daily, json},
};
use quorate_proto::admin::ReportDailyRequest;
use serde_json::{Value, json};

use super::{Desk, limits, message};
use crate::rows::Rows;

impl Desk {
    pub(super) async fn report(&self, request: Value) -> Result<Value, Failure> {
        let request: ReportDailyRequest = message(request)?;
        let program = self.program(&request.program).await?;
        let time_limit = self.context.full_read_time_limit();
        let method = AdminClient::report_daily;
        let mut pages = self.operator.pages(request, method, time_limit).await?;
        let mut days = Vec::new();
        while let Some(page) = pages.next().await? {
            days.extend(page.days);
            if days.len() > limits::REPORT_ROWS_MAX {
                return Err(Failure::usage("this report is too large for a page")
                    .next("choose fewer days, or run `quorate admin report daily --format csv`"));
            }
        }
        let rows = Rows::csv_file(self.context.output, program.zone());
        let rows = rows.about("program", program.id().to_string());
        let csv = rows.detailed(daily::details(&program, &days)).text(&days)?;
        Ok(json!({ "days": days.iter().map(json::value).collect::<Vec<_>>(), "csv": csv }))
    }
}
