//! The report of the help desk, for the page's table and as CSV, with the guards in force.

use quorate_client::AdminClient;
use quorate_common::{exit::Failure, ui::json};
use quorate_proto::admin::ReportHelpDeskRequest;
use serde_json::{Value, json};

use super::{Desk, limits, message};
use crate::rows::Rows;

impl Desk {
    pub(super) async fn help_desk_report(&self, request: Value) -> Result<Value, Failure> {
        let request: ReportHelpDeskRequest = message(request)?;
        let time_limit = self.context.full_read_time_limit();
        let method = AdminClient::report_help_desk;
        let mut pages = self.operator.pages(request, method, time_limit).await?;
        let mut days = Vec::new();
        while let Some(page) = pages.next().await? {
            days.extend(page.days);
            if days.len() > limits::HELP_DESK_ROWS_MAX {
                return Err(Failure::usage("this report is too large for a page").next(
                    "choose fewer days, or run `quorate admin report help-desk --format csv`",
                ));
            }
        }
        let in_force = self
            .call(json!({}), AdminClient::get_help_desk_guards)
            .await?;
        let csv = Rows::csv_file(self.context.output, &self.context.time_zone).text(&days)?;
        let days: Vec<_> = days.iter().map(json::value).collect();
        Ok(json!({ "days": days, "csv": csv, "guards": in_force["guards"] }))
    }
}
