//! The authorisations at one site's pumps that were neither settled nor undone.

use quorate_client::AdminClient;
use quorate_common::{exit::Failure, ui::json};
use quorate_proto::{admin::ReportUnsettledRequest, status::ErrorReason, time::instant};
use serde_json::{Value, json};

use super::{Desk, limits};
use crate::erased::{self, Source};

impl Desk {
    /// The oldest ones, and how many there are; null before cluster version 7. An empty `program` stands for all.
    pub(super) async fn unsettled(&self, site_code: &str, program: &str) -> Result<Value, Failure> {
        match self.read_unsettled(site_code, program).await {
            Err(failure)
                if failure.is_unknown_call()
                    || failure.reason == Some(ErrorReason::InvalidField) =>
            {
                Ok(Value::Null)
            }
            read => read,
        }
    }

    async fn read_unsettled(&self, site_code: &str, program: &str) -> Result<Value, Failure> {
        let request = ReportUnsettledRequest {
            site_code: site_code.to_owned(),
        };
        let time_limit = self.context.full_read_time_limit();
        let method = AdminClient::report_unsettled;
        let mut pages = self.operator.pages(request, method, time_limit).await?;
        let (mut sales, mut total) = (Vec::new(), 0_usize);
        while let Some(mut page) = pages.next().await? {
            page.sales
                .retain(|sale| program.is_empty() || sale.program == program);
            total += page.sales.len();
            sales.extend(page.sales);
            sales.sort_by_key(|sale| instant(sale.sold_at));
            sales.truncate(limits::UNSETTLED_SHOWN_MAX);
        }
        let source = Source::Sales(program.parse().ok());
        let coverage = erased::coverage(source, [None; 2], &self.operator, &self.context).await?;
        Ok(json!({
            "sales": sales.iter().map(json::value).collect::<Vec<_>>(),
            "total": total,
            "complete_from": coverage.complete_from,
        }))
    }
}
