//! The authorisations at one site's pumps that were neither settled nor undone.

use quorate_client::AdminClient;
use quorate_common::{exit::Failure, ui::json};
use quorate_proto::admin::{ReportUnsettledRequest, ReportUnsettledResponse, UnsettledSale};
use serde_json::{Value, json};

use super::{Desk, limits, pages};
use crate::erased::{self, Source};

impl Desk {
    /// The oldest ones, and how many there are. An empty `program` stands for all.
    pub(super) async fn unsettled(&self, site_code: &str, program: &str) -> Result<Value, Failure> {
        let request = ReportUnsettledRequest {
            site_code: site_code.to_owned(),
        };
        let pages = self.pages(request, AdminClient::report_unsettled).await?;
        let is_wanted = |sale: &UnsettledSale| program.is_empty() || sale.program == program;
        let sales = |page: ReportUnsettledResponse| page.sales.into_iter().filter(is_wanted);
        let most = limits::UNSETTLED_SHOWN_MAX;
        let (sales, total) = pages::oldest(pages, sales, |sale| sale.sold_at, most).await?;
        let source = Source::Sales(program.parse().ok());
        let coverage = erased::coverage(source, [None; 2], &self.operator, &self.context).await?;
        Ok(json!({
            "sales": sales.iter().map(json::value).collect::<Vec<_>>(),
            "total": total,
            "complete_from": coverage.complete_from,
        }))
    }
}
