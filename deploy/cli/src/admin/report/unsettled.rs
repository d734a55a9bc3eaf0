//! `quorate admin report unsettled`: lists the authorisations at pumps that were neither settled nor undone.

use clap::Args;
use jiff::tz::TimeZone;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::time,
};
use quorate_proto::{
    admin::{ReportUnsettledRequest, UnsettledSale},
    ids::SiteCode,
};

use super::{flagged, print};
use crate::{
    erased::{self, Source},
    rows::{Column, Kind, Row, RowFormat, Rows, number, text},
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
    flagged::catch_up(&operator, context).await?;
    let pages = operator.pages(
        request,
        AdminClient::report_unsettled,
        context.full_read_time_limit(),
    );
    let pages = pages.await?;
    // An open authorisation needs attention whatever its age, so none is left out.
    let coverage = erased::coverage(Source::Sales(None), [None; 2], &operator, context).await?;
    let out = Rows::to_stdout(context.output, args.format, &context.time_zone)?;
    let out = out.beginning(coverage.complete_from);
    let nothing = "there is no unsettled authorisation";
    print(pages, |page| page.sales, out, nothing).await
}

impl Row for UnsettledSale {
    const COLUMNS: &'static [Column] = &[
        text("sold", 24),
        text("site", 10),
        text("name", 24),
        text("program", 18),
        text("product", 10),
        number("quantity", 8),
        text("request", 0),
    ];

    fn csv_header() -> String {
        "sold_at,site_code,site_name,program,product,quantity,request_id".to_owned()
    }

    fn kind(column: &str) -> Kind {
        match column {
            "sold_at" => Kind::Time,
            "quantity" => Kind::Number,
            _ => Kind::Text,
        }
    }

    fn cells(&self, zone: &TimeZone) -> Vec<String> {
        let mut cells = self.csv(zone);
        cells[0] = time::short(self.sold_at, zone);
        cells
    }

    fn csv(&self, zone: &TimeZone) -> Vec<String> {
        let cells = [
            &time::rfc3339(self.sold_at, zone),
            &self.site_code,
            &self.site_name,
            &self.program,
            &self.product,
            &self.quantity,
            &self.request_id,
        ];
        cells.map(String::clone).into()
    }
}
