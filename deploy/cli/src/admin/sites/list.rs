//! `quorate admin sites list`.

use clap::Args;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::admin::{ListSitesRequest, ListedSite, Site};

use crate::{
    admin::report,
    rows::{Column, Kind, Row, RowFormat, Rows, column, text},
};

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct ListArgs {
    /// How rows are printed; `import` reads the workbook and the CSV [default: as -o says]
    #[arg(long, value_name = "FORMAT", value_enum)]
    format: Option<RowFormat>,
}

pub(super) async fn run(args: ListArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (operator, method) = (context.operator()?, AdminClient::list_sites);
    let pages = operator.pages(ListSitesRequest::default(), method, context.time_limit);
    let pages = pages.await?;
    let out = Rows::to_stdout(args.format, context)?;
    let nothing = "there are no sites: add some with `quorate admin sites import`";
    report::print(pages, |page| page.sites, out, nothing).await
}

impl Row for ListedSite {
    #[rustfmt::skip]
    const COLUMNS: &'static [Column<Self>] = &[
        text("code", |listed: &Self| site(listed).code).shown("code", 10),
        text("type", |listed: &Self| site(listed).site_type).shown("type", 4),
        text("status", |listed: &Self| super::Status::of(listed).name().to_owned()).shown("status", 9),
        text("name", |listed: &Self| site(listed).name).shown("name", 24),
        text("addr", |listed: &Self| site(listed).address).shown("address", 0),
        column("latitude", Kind::Float, |listed| degrees(site(listed).latitude)),
        column("longitude", Kind::Float, |listed| degrees(site(listed).longitude)),
        text("region", |listed| site(listed).region),
    ];
}

fn site(listed: &ListedSite) -> Site {
    listed.site.clone().unwrap_or_default()
}

fn degrees(degrees: Option<f64>) -> String {
    degrees.map_or_else(String::new, |degrees| degrees.to_string())
}
