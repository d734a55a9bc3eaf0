//! `quorate admin report sites`: the statements of sites.

use clap::Args;
use quorate_client::AdminClient;
use quorate_proto::{admin::ReportSitesRequest, ids::SiteCode};
use quorate_shell::{
    context::CliContext,
    exit::{Exit, Failure},
};

use super::print;
use crate::statement::StatementArgs;

#[derive(Args, Debug)]
pub(crate) struct SitesArgs {
    /// Only this site [default: all]
    #[arg(long, value_name = "CODE")]
    site: Option<SiteCode>,

    #[command(flatten)]
    statement: StatementArgs,
}

pub(super) async fn run(args: SitesArgs, context: &CliContext) -> Result<Exit, Failure> {
    let request = ReportSitesRequest {
        period: Some(args.statement.request()),
        site_code: args.site.map(|it| it.to_string()).unwrap_or_default(),
    };
    let (operator, time_limit) = (context.operator()?, context.full_read_time_limit());
    let pages = operator
        .pages(request, AdminClient::report_sites, time_limit)
        .await?;
    print(
        pages,
        |page| page.lines,
        args.statement.output(context),
        args.statement.nothing(),
    )
    .await
}
