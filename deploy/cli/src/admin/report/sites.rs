//! `quorate admin report sites`: the statements of sites.

use clap::Args;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::{
    admin::{ReportSitesRequest, ReportSitesResponse},
    ids::SiteCode,
    v1::StatementLine,
};

use super::print;
use crate::statement::StatementArgs;

#[derive(Args, Debug)]
pub(crate) struct SitesArgs {
    /// Only this site [default: all]
    #[arg(long, value_name = "CODE")]
    site: Option<SiteCode>,

    /// Only the rows in which the sales on paper are at least this share of what was sold and not returned
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(1..=100))]
    on_paper: Option<u8>,

    #[command(flatten)]
    statement: StatementArgs,
}

pub(super) async fn run(args: SitesArgs, context: &CliContext) -> Result<Exit, Failure> {
    let request = ReportSitesRequest {
        period: Some(args.statement.request()),
        site_code: args.site.map(|it| it.to_string()).unwrap_or_default(),
    };
    let pages = context.pages(request, AdminClient::report_sites).await?;
    let is_listed = |line: &StatementLine| {
        args.on_paper
            .is_none_or(|least| paper_percent(line) >= Some(least.into()))
    };
    let nothing = args.on_paper.map_or(
        args.statement.nothing(),
        |_| "no site has sold as much on paper",
    );
    let lines = |page: ReportSitesResponse| page.lines.into_iter().filter(is_listed).collect();
    print(pages, lines, args.statement.output(context)?, nothing).await
}

/// Of what was handed over. A pump's authorisation is in `sold` in full, while its slip has only what was pumped.
fn paper_percent(line: &StatementLine) -> Option<f64> {
    let [sold, on_paper, returned] =
        [&line.sold, &line.sold_on_paper, &line.returned].map(|it| it.parse::<f64>().ok());
    let on_paper = on_paper.filter(|it| *it > 0.0)?;
    // What the authorisations of earlier periods have returned was not sold in this one.
    let unsettled = line.unsettled.parse().map_or(0.0, |it: f64| it.min(0.0));
    Some(on_paper / (sold? - returned? - unsettled).max(on_paper) * 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_share_on_paper_is_of_what_was_handed_over() {
        let percent = |[sold, sold_on_paper, returned]: [&str; 3]| {
            paper_percent(&StatementLine {
                sold: sold.into(),
                sold_on_paper: sold_on_paper.into(),
                returned: returned.into(),
                ..StatementLine::default()
            })
        };
        assert_eq!(percent(["52.5", "12.5", "27.5"]), Some(50.0));
        assert_eq!(percent(["3", "3", "1"]), Some(100.0));
        let after_pumps = StatementLine {
            sold: "5".into(),
            sold_on_paper: "5".into(),
            returned: "25".into(),
            unsettled: "-40".into(),
            ..StatementLine::default()
        };
        assert_eq!(paper_percent(&after_pumps), Some(25.0));
        assert_eq!(percent(["0", "0", "0"]), None);
    }
}
