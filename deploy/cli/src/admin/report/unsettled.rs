//! `quorate admin report unsettled`: lists the authorisations at pumps that were neither settled nor undone.

use clap::Args;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::{
    admin::{ReportUnsettledRequest, UnsettledSale},
    ids::SiteCode,
};

use super::{flagged, print};
use crate::{
    erased::{self, Source},
    rows::{Column, Row, RowFormat, Rows, instant, number, text},
};

#[derive(Args, Debug)]
pub(crate) struct UnsettledArgs {
    /// Only this site [default: all]
    #[arg(long, value_name = "CODE")]
    site: Option<SiteCode>,

    /// How rows are printed [default: as -o says]
    #[arg(long, value_name = "FORMAT", value_enum)]
    format: Option<RowFormat>,
}

pub(super) async fn run(args: UnsettledArgs, context: &CliContext) -> Result<Exit, Failure> {
    let site_code = args.site.map(|it| it.to_string()).unwrap_or_default();
    let request = ReportUnsettledRequest { site_code };
    let operator = context.operator()?;
    flagged::catch_up(context).await?;
    let pages = context
        .pages(request, AdminClient::report_unsettled)
        .await?;
    // An open authorisation needs attention whatever its age, so none is left out.
    let coverage = erased::coverage(Source::Sales(None), [None; 2], &operator, context).await?;
    let out = Rows::to_stdout(args.format, context)?;
    let out = out.beginning(coverage.complete_from);
    let nothing = "there is no unsettled authorisation";
    print(pages, |page| page.sales, out, nothing).await
}

impl Row for UnsettledSale {
    #[rustfmt::skip]
    const COLUMNS: &'static [Column<Self>] = &[
        instant("sold_at", |sale: &Self| sale.sold_at).shown("sold", 24),
        text("site_code", |sale: &Self| sale.site_code.clone()).shown("site", 10),
        text("site_name", |sale: &Self| sale.site_name.clone()).shown("name", 24),
        text("program", |sale: &Self| sale.program.clone()).shown("program", 18),
        text("product", |sale: &Self| sale.product.clone()).shown("product", 10),
        number("quantity", |sale: &Self| sale.quantity.clone()).shown("quantity", 8),
        text("request_id", |sale: &Self| sale.request_id.clone()).shown("request", 0),
    ];
}
