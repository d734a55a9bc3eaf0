//! `quorate admin report over-quota`: lists paper sales over the ration.

use clap::Args;
use jiff::tz::TimeZone;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{json, show, time},
};
use quorate_policy::stored::Stored;
use quorate_proto::{
    admin::{OverQuotaSale, ReportOverQuotaRequest, ReportOverQuotaResponse},
    ids::ProgramId,
    v1::SaleKind,
};

use super::{ReportArgs, flagged, print};
use crate::{
    erased::Source,
    rows::{Column, Kind, Row, number, text},
};

#[derive(Args, Debug)]
pub(crate) struct OverQuotaArgs {
    #[command(flatten)]
    report: ReportArgs,

    /// Only the sales of this program [default: those of all]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,
}

pub(super) async fn run(args: OverQuotaArgs, context: &CliContext) -> Result<Exit, Failure> {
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
    let request = ReportOverQuotaRequest { from, to };
    let method = AdminClient::report_over_quota;
    let pages = operator.pages(request, method, context.full_read_time_limit());
    let nothing = "no paper sale exceeded the ration";
    // A gateway of an earlier release names no program.
    let is_wanted = |sale: &OverQuotaSale| {
        program.is_none_or(|id| sale.program.is_empty() || sale.program == id.as_str())
            // A sale that awaits confirmation needs a decision whatever its age.
            && (sale.awaits_confirmation || coverage.has(&sale.program, sale.sold_at))
    };
    let sales = |page: ReportOverQuotaResponse| page.sales.into_iter().filter(is_wanted).collect();
    let pages = pages.await?;
    print(pages, sales, args.output(&coverage, context)?, nothing).await
}

/// The quantity and the excess. The whole numbers of the API are rounded up, except at a gateway that knows no decimals.
fn exact(sale: &OverQuotaSale) -> [String; 2] {
    [
        (&sale.decimal_quantity, sale.quantity),
        (&sale.decimal_over_by, sale.over_by),
    ]
    .map(|(exact, whole)| {
        if exact.is_empty() {
            whole.to_string()
        } else {
            exact.clone()
        }
    })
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
        "sold_at,site_code,site_name,site_type,region,product,quantity,over_by,voided_at,request_id,awaits_confirmation,program,\
         decimal_quantity,decimal_over_by,kind"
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
        let [quantity, over_by] = exact(self);
        vec![
            time::short(self.sold_at, zone),
            self.site_code.clone(),
            self.site_name.clone(),
            self.region.clone(),
            self.product.clone(),
            quantity,
            over_by,
            match self.awaits_confirmation {
                true => "to be confirmed".to_owned(),
                false => time::short(self.voided_at, zone),
            },
            self.request_id.clone(),
            self.program.clone(),
        ]
    }

    fn json(&self) -> String {
        let mut object = json::value(self);
        for (name, figure) in ["quantity", "over_by"].into_iter().zip(exact(self)) {
            object[name] = serde_json::from_str(&figure).unwrap_or_default();
        }
        object.to_string()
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
        let [quantity, over_by] = exact(self);
        vec![
            time::rfc3339(self.sold_at, zone),
            self.site_code.clone(),
            self.site_name.clone(),
            self.site_type.clone(),
            self.region.clone(),
            self.product.clone(),
            quantity.clone(),
            over_by.clone(),
            time::rfc3339(self.voided_at, zone),
            self.request_id.clone(),
            self.awaits_confirmation.to_string(),
            self.program.clone(),
            quantity,
            over_by,
            show::sale_kind(match self.kind() {
                SaleKind::Online => SaleKind::Online,
                SaleKind::Paper | SaleKind::Unspecified => SaleKind::Paper,
            }),
        ]
    }
}
