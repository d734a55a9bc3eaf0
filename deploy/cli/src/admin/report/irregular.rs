//! `quorate admin report irregular`: lists every line of a sale that would have been denied online.

use clap::Args;
use jiff::tz::TimeZone;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{show, time},
};
use quorate_policy::stored::Stored;
use quorate_proto::{
    admin::{IrregularSale, ReportIrregularRequest, ReportIrregularResponse},
    ids::ProgramId,
    v1::{DenialDetail, SaleKind},
};

use super::{ReportArgs, flagged, print};
use crate::{
    erased::Source,
    rows::{Column, Kind, Row, number, text},
};

#[derive(Args, Debug)]
pub(crate) struct IrregularArgs {
    #[command(flatten)]
    report: ReportArgs,

    /// Only the sales of this program [default: those of all]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,
}

pub(super) async fn run(args: IrregularArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (program, args) = (args.program, args.report);
    let (from, to) = flagged::bounds(&args, &context.time_zone)?;
    if let Some(program) = program {
        // A mistyped id would give an empty report.
        Stored::read(context).await?.get(program)?;
    }
    let operator = context.operator()?;
    let coverage = args
        .coverage(Source::Sales(program), &operator, context)
        .await?;
    flagged::catch_up(&operator, context).await?;
    let (request, method) = (
        ReportIrregularRequest { from, to },
        AdminClient::report_irregular,
    );
    let pages = operator.pages(request, method, context.full_read_time_limit());
    let is_wanted = |sale: &IrregularSale| {
        program.is_none_or(|id| sale.program == id.as_str())
            && coverage.has(&sale.program, sale.sold_at)
    };
    let sales = |page: ReportIrregularResponse| page.sales.into_iter().filter(is_wanted).collect();
    let nothing = "no paper sale would have been denied online";
    let pages = pages.await?;
    print(pages, sales, args.output(&coverage, context)?, nothing).await
}

impl Row for IrregularSale {
    const COLUMNS: &'static [Column] = &[
        text("sold", 24),
        text("site", 10),
        text("name", 24),
        text("program", 18),
        text("product", 10),
        number("quantity", 8),
        number("over by", 7),
        text("undone", 24),
        text("request", 36),
        text("why", 0),
    ];

    fn csv_header() -> String {
        "sold_at,site_code,site_name,site_type,region,program,product,quantity,over_by,reason,detail,kind,voided_at,request_id"
            .to_owned()
    }

    fn kind(column: &str) -> Kind {
        match column {
            "sold_at" | "voided_at" => Kind::Time,
            "quantity" | "over_by" => Kind::Number,
            _ => Kind::Text,
        }
    }

    fn cells(&self, zone: &TimeZone) -> Vec<String> {
        let why = match self.detail() {
            DenialDetail::Unspecified => self.reason().text(),
            detail => detail.text(),
        };
        let how = match self.kind() {
            SaleKind::Online => " (granted online)",
            SaleKind::Paper | SaleKind::Unspecified => "",
        };
        vec![
            time::short(self.sold_at, zone),
            self.site_code.clone(),
            self.site_name.clone(),
            self.program.clone(),
            self.product.clone(),
            self.quantity.clone(),
            self.over_by.clone(),
            time::short(self.voided_at, zone),
            self.request_id.clone(),
            format!("{why}{how}"),
        ]
    }

    fn csv(&self, zone: &TimeZone) -> Vec<String> {
        let detail = match self.detail() {
            DenialDetail::Unspecified => "",
            detail => detail.as_str_name().trim_start_matches("DENIAL_DETAIL_"),
        };
        vec![
            time::rfc3339(self.sold_at, zone),
            self.site_code.clone(),
            self.site_name.clone(),
            self.site_type.clone(),
            self.region.clone(),
            self.program.clone(),
            self.product.clone(),
            self.quantity.clone(),
            self.over_by.clone(),
            self.reason().short_name().to_owned(),
            detail.to_owned(),
            show::sale_kind(self.kind()),
            time::rfc3339(self.voided_at, zone),
            self.request_id.clone(),
        ]
    }
}
