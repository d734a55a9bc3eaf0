//! `quorate admin report over-quota`: lists paper sales over the ration.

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
    admin::{OverQuotaSale, ReportOverQuotaRequest, ReportOverQuotaResponse},
    ids::ProgramId,
    program::Program,
    v1::SaleKind,
};

use super::{DetailedArgs, flagged, print};
use crate::{
    erased::Source,
    rows::{Column, Kind, Row, number, text},
};

/// The further columns of the CSV.
const DETAILS: [&str; 3] = ["decimal_quantity", "decimal_over_by", "kind"];

#[derive(Args, Debug)]
pub(crate) struct OverQuotaArgs {
    #[command(flatten)]
    report: DetailedArgs,

    /// Only the sales of this program [default: those of all]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,
}

pub(super) async fn run(args: OverQuotaArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (program, has_details, args) = (args.program, args.report.details, args.report.report);
    let (from, to) = flagged::bounds(&args, &context.time_zone)?;
    let stored = Stored::read(context).await?;
    // Programs in the older form keep their released columns.
    let is_extended = match program {
        Some(program) => stored.get(program)?.is_extended(),
        None => stored.programs.iter().any(Program::is_extended),
    };
    let details = DETAILS.into_iter().filter(|_| has_details || is_extended);
    let details = details.map(str::to_owned).collect();
    let operator = context.operator()?;
    flagged::catch_up(&operator, context).await?;
    let request = ReportOverQuotaRequest { from, to };
    let method = AdminClient::report_over_quota;
    let pages = operator.pages(request, method, context.full_read_time_limit());
    let nothing = "no paper sale exceeded the ration";
    // A gateway of an earlier release names no program.
    let is_wanted = |sale: &OverQuotaSale| {
        program.is_none_or(|id| sale.program.is_empty() || sale.program == id.as_str())
    };
    let sales = |page: ReportOverQuotaResponse| page.sales.into_iter().filter(is_wanted).collect();
    let pages = pages.await?;
    let out = args.output(Source::Sales(program), &operator, context);
    print(pages, sales, out.await?.detailed(details), nothing).await
}

impl Row for OverQuotaSale {
    const COLUMNS: &'static [Column] = &[
        text("sold", 24),
        text("site", 10),
        text("name", 24),
        text("region", 14),
        text("product", 10),
        number("units", 5),
        number("over by", 7),
        text("undone", 24),
        text("request", 36),
        text("program", 0),
    ];

    fn csv_header() -> String {
        "sold_at,site_code,site_name,site_type,region,product,quantity,over_by,voided_at,request_id,awaits_confirmation,program"
            .to_owned()
    }

    fn kind(column: &str) -> Kind {
        match column {
            "sold_at" | "voided_at" => Kind::Time,
            "quantity" | "over_by" | "decimal_quantity" | "decimal_over_by" => Kind::Number,
            "awaits_confirmation" => Kind::Flag,
            _ => Kind::Text,
        }
    }

    fn cells(&self, zone: &TimeZone) -> Vec<String> {
        vec![
            time::short(self.sold_at, zone),
            self.site_code.clone(),
            self.site_name.clone(),
            self.region.clone(),
            self.product.clone(),
            self.detail("decimal_quantity"),
            self.detail("decimal_over_by"),
            match self.awaits_confirmation {
                true => "to be confirmed".to_owned(),
                false => time::short(self.voided_at, zone),
            },
            self.request_id.clone(),
            self.program.clone(),
        ]
    }

    fn detail(&self, column: &str) -> String {
        let (exact, whole) = match column {
            "decimal_quantity" => (&self.decimal_quantity, self.quantity),
            "decimal_over_by" => (&self.decimal_over_by, self.over_by),
            _ if self.kind() == SaleKind::Online => return show::sale_kind(SaleKind::Online),
            _ => return show::sale_kind(SaleKind::Paper),
        };
        // A gateway of an earlier release sends whole units only.
        if exact.is_empty() {
            whole.to_string()
        } else {
            exact.clone()
        }
    }

    fn note(&self) -> String {
        let is_online = self.kind() == SaleKind::Online;
        if is_online {
            "granted online: an exception, or more was handed over"
        } else {
            ""
        }
        .to_owned()
    }

    fn csv(&self, zone: &TimeZone) -> Vec<String> {
        vec![
            time::rfc3339(self.sold_at, zone),
            self.site_code.clone(),
            self.site_name.clone(),
            self.site_type.clone(),
            self.region.clone(),
            self.product.clone(),
            self.quantity.to_string(),
            self.over_by.to_string(),
            time::rfc3339(self.voided_at, zone),
            self.request_id.clone(),
            self.awaits_confirmation.to_string(),
            self.program.clone(),
        ]
    }
}
