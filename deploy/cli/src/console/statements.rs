//! The statements of sites for the page. Those of all sites are summed up as they arrive, because a country has too many for a browser.

use std::collections::BTreeMap;

use quorate_client::AdminClient;
use quorate_common::{exit::Failure, ui::json};
use quorate_proto::{
    admin::ReportSitesRequest,
    v1::{GetStatementRequest, StatementLine},
};
use serde_json::{Map, Value, json};

use super::{Desk, limits, message, pages, workbook};
use crate::{
    rows::{RowFormat, Rows},
    statement::{decimal, handed_over, thousandths},
};

/// A name in the contract, and its value in a line.
type Figure = (&'static str, fn(&StatementLine) -> &str);

/// The quantities that add up over sites.
const FIGURES: [Figure; 18] = [
    ("opening", |line| &line.opening),
    ("received", |line| &line.received),
    ("adjusted", |line| &line.adjusted),
    ("variance", |line| &line.variance),
    ("sold", |line| &line.sold),
    ("sold_on_paper", |line| &line.sold_on_paper),
    ("sold_irregular", |line| &line.sold_irregular),
    ("sold_late", |line| &line.sold_late),
    ("returned", |line| &line.returned),
    ("returned_late", |line| &line.returned_late),
    ("closing", |line| &line.closing),
    ("unsettled", |line| &line.unsettled),
    ("unsettled_closing", |line| &line.unsettled_closing),
    ("irregular_cleared", |line| &line.irregular_cleared),
    ("corrected", |line| &line.corrected),
    ("lost", |line| &line.lost),
    ("other_programs", |line| &line.other_programs),
    ("unattributed", |line| &line.unattributed),
];

impl Desk {
    /// The sums and rankings of each product, and all lines as CSV unless they are too many.
    pub(super) async fn statements(&self, request: Value) -> Result<Value, Failure> {
        // A sum of days would count each stock many times.
        let period = Some(GetStatementRequest {
            by_day: false,
            ..message(request)?
        });
        let request = ReportSitesRequest {
            period,
            ..ReportSitesRequest::default()
        };
        let mut products = BTreeMap::<String, Summary>::new();
        let mut all = Some(Vec::new());
        let mut pages = self.pages(request, AdminClient::report_sites).await?;
        while let Some(page) = pages.next().await? {
            for line in page.lines {
                products
                    .entry(line.product.clone())
                    .or_default()
                    .add(&line)?;
                all.take_if(|all| all.len() == limits::STATEMENT_LINES_MAX);
                if let Some(all) = &mut all {
                    all.push(line);
                }
            }
        }
        let products = products
            .into_iter()
            .map(|(id, summary)| (id, summary.to_json()));
        let csv = all
            .map(|all| self.statements_file(RowFormat::Csv).text(&all))
            .transpose()?;
        Ok(json!({ "products": products.collect::<Map<_, _>>(), "csv": csv }))
    }

    /// The lines of one site, which are bounded by its products and the days that are kept, and its unsettled sales.
    pub(super) async fn site_statement(&self, request: Value) -> Result<Value, Failure> {
        let request: ReportSitesRequest = message(request)?;
        if request.site_code.is_empty() {
            return Err(Failure::usage("the site's code is missing"));
        }
        let pages = self.pages(request.clone(), AdminClient::report_sites);
        let lines = pages::all(pages.await?, |page| page.lines, usize::MAX, "sites").await?;
        let csv = self.statements_file(RowFormat::Csv).text(&lines)?;
        let shown = |line: &StatementLine| {
            let mut shown = json::value(line);
            shown["handed_over"] = decimal(handed_over(line)?).into();
            Ok(shown)
        };
        let lines = lines
            .iter()
            .map(shown)
            .collect::<Result<Value, Failure>>()?;
        let program = request.period.unwrap_or_default().program;
        let unsettled = self.unsettled(&request.site_code, &program).await?;
        Ok(json!({ "lines": lines, "csv": csv, "unsettled": unsettled }))
    }

    /// The lines of all sites, or of one.
    pub(super) async fn statements_workbook(&self, request: Value) -> Result<Value, Failure> {
        let request: ReportSitesRequest = message(request)?;
        let pages = self.pages(request, AdminClient::report_sites).await?;
        let most = limits::STATEMENT_LINES_MAX;
        let lines = pages::all(pages, |page| page.lines, most, "sites").await?;
        workbook::answer(self.statements_file(RowFormat::Xlsx), lines).await
    }

    fn statements_file(&self, format: RowFormat) -> Rows<Vec<u8>> {
        Rows::to_file(self.context.output, format, &self.context.time_zone)
    }
}

/// One product at all sites. Quantities are in thousandths.
#[derive(Default)]
struct Summary {
    sites: u64,
    handed_over: i128,
    /// By [`FIGURES`].
    sums: [i128; FIGURES.len()],
    regions: BTreeMap<String, Supply>,
    irregular: Ranking,
    variance: Ranking,
    is_open: bool,
    is_partial: bool,
    /// The earliest of all lines.
    recheck_from: Option<String>,
}

/// One product in one region.
#[derive(Default)]
struct Supply {
    sites: u64,
    /// Sites with nothing on hand at the end.
    empty_sites: u64,
    /// A site whose books are below zero takes nothing from the shelves of others.
    on_hand: i128,
    /// Under all programs, because they empty the same stock.
    handed_over: i128,
}

/// The sites with the largest values above zero, the largest first; for equal values, by code.
#[derive(Default)]
struct Ranking(Vec<(i128, StatementLine)>);

impl Summary {
    fn add(&mut self, line: &StatementLine) -> Result<(), Failure> {
        self.sites += 1;
        self.handed_over += handed_over(line)?;
        for (sum, (_, figure)) in self.sums.iter_mut().zip(FIGURES) {
            *sum += thousandths(figure(line))?;
        }
        let closing = thousandths(&line.closing)?;
        let supply = self.regions.entry(line.region.clone()).or_default();
        supply.sites += 1;
        supply.empty_sites += u64::from(closing <= 0);
        supply.on_hand += closing.max(0);
        supply.handed_over += handed_over(line)?;
        supply.handed_over += thousandths(&line.other_programs)?;
        self.irregular
            .offer(thousandths(&line.sold_irregular)?, line);
        // A surplus is as suspicious as a loss: sales may have been recorded without goods.
        self.variance
            .offer(thousandths(&line.variance)?.abs(), line);
        self.is_open |= !line.is_closed;
        self.is_partial |= line.is_partial;
        let from = &line.recheck_from;
        if !from.is_empty() && self.recheck_from.as_ref().is_none_or(|it| from < it) {
            self.recheck_from = Some(from.clone());
        }
        Ok(())
    }

    fn to_json(&self) -> Value {
        let sums = FIGURES.iter().map(|(name, _)| *name).zip(self.sums);
        let sums = sums.chain([("handed_over", self.handed_over)]);
        let total = sums.map(|(name, sum)| (name, decimal(sum)));
        let regions = self.regions.iter().map(|(region, supply)| {
            json!({
                "region": region,
                "sites": supply.sites,
                "empty_sites": supply.empty_sites,
                "on_hand": decimal(supply.on_hand),
                "handed_over": decimal(supply.handed_over),
            })
        });
        json!({
            "sites": self.sites,
            "total": total.collect::<Value>(),
            "regions": regions.collect::<Value>(),
            "irregular": self.irregular.to_json(),
            "variance": self.variance.to_json(),
            "is_closed": !self.is_open,
            "is_partial": self.is_partial,
            "recheck_from": self.recheck_from,
        })
    }
}

impl Ranking {
    fn offer(&mut self, value: i128, line: &StatementLine) {
        let place = self.0.partition_point(|(other, ranked)| {
            (-other, &ranked.site_code) < (-value, &line.site_code)
        });
        if value > 0 && place < limits::RANKED_SITES_MAX {
            self.0.insert(place, (value, line.clone()));
            self.0.truncate(limits::RANKED_SITES_MAX);
        }
    }

    fn to_json(&self) -> Value {
        self.0.iter().map(|(_, line)| json::value(line)).collect()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    /// A closed statement. Figures that are not named are 0.
    fn line(site: u32, region: &str, figures: &[(&str, &str)]) -> StatementLine {
        let mut line =
            json!({"site_code": format!("S-{site:03}"), "region": region, "is_closed": true});
        for (name, value) in FIGURES.map(|(name, _)| (name, "0")).iter().chain(figures) {
            line[*name] = json!(value);
        }
        json::message(line).unwrap()
    }

    fn summary(lines: impl IntoIterator<Item = StatementLine>) -> Value {
        let mut summary = Summary::default();
        for line in lines {
            summary.add(&line).unwrap();
        }
        summary.to_json()
    }

    #[test]
    fn sums_are_exact_and_a_stock_below_zero_lowers_no_supply() {
        let summary = summary([
            line(1, "North", &[("sold", "0.1"), ("closing", "100")]),
            line(
                2,
                "North",
                &[
                    ("sold", "10.2"),
                    ("returned", "0.005"),
                    ("closing", "-0.25"),
                ],
            ),
            line(3, "South", &[("adjusted", "-0.5")]),
        ]);
        let total = ["sold", "closing", "adjusted", "opening"].map(|it| &summary["total"][it]);
        assert_eq!(total, ["10.3", "99.75", "-0.5", "0"]);
        let north = json!({"region": "North", "sites": 2, "empty_sites": 1, "on_hand": "100", "handed_over": "10.295"});
        assert_eq!(summary["regions"][0], north);
        assert_eq!(summary["total"]["handed_over"], "10.295");
        assert_eq!(summary["is_closed"], true);
        assert!(summary["recheck_from"].is_null());
        assert!(thousandths("0.0001").is_err());
    }

    #[test]
    fn the_earliest_date_to_recheck_is_reported() {
        let lines = ["2026-03-02", "2026-03-01", "", "2026-03-03"]
            .map(|date| line(1, "", &[("recheck_from", date)]));
        assert_eq!(summary(lines)["recheck_from"], "2026-03-01");
    }

    #[test]
    fn rankings_have_the_largest_values_in_whatever_order_sites_arrive() {
        let lines = (0..100).map(|site| {
            let sign = if site % 2 == 0 { "-" } else { "" };
            let (variance, irregular) = (format!("{sign}{}", site / 2), (site / 98).to_string());
            line(
                site,
                "",
                &[("variance", &variance), ("sold_irregular", &irregular)],
            )
        });
        let ranked = summary(lines.clone());
        assert_eq!(ranked, summary(lines.rev()));
        let codes = |name: &str| -> Vec<_> {
            let lines = ranked[name].as_array().unwrap().iter();
            lines.map(|it| it["site_code"].as_str().unwrap()).collect()
        };
        assert_eq!(codes("irregular"), ["S-098", "S-099"]);
        assert_eq!(codes("variance")[..4], ["S-098", "S-099", "S-096", "S-097"]);
        assert_eq!(codes("variance").len(), limits::RANKED_SITES_MAX);
    }
}
