//! `quorate admin report over-quota`: lists paper sales over the ration.

use jiff::tz::TimeZone;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{json, show, time},
};
use quorate_proto::{
    admin::{OverQuotaSale, ReportOverQuotaRequest, ReportOverQuotaResponse},
    v1::SaleKind,
};

use super::{flagged::FlaggedArgs, print};
use crate::rows::{Column, Kind, Row, column, instant, local, number, text};

pub(super) async fn run(args: FlaggedArgs, context: &CliContext) -> Result<Exit, Failure> {
    let ([from, to], coverage) = args.prepare(context).await?;
    let request = ReportOverQuotaRequest { from, to };
    let pages = context
        .pages(request, AdminClient::report_over_quota)
        .await?;
    let is_wanted = |sale: &OverQuotaSale| {
        // A sale that awaits confirmation needs a decision whatever its age.
        args.includes(&sale.program)
            && (sale.awaits_confirmation || coverage.has(&sale.program, sale.sold_at))
    };
    let sales = |page: ReportOverQuotaResponse| page.sales.into_iter().filter(is_wanted).collect();
    let nothing = "no paper sale exceeded the ration";
    let out = args.report.output(&coverage, context)?;
    print(pages, sales, out, nothing).await
}

impl Row for OverQuotaSale {
    #[rustfmt::skip]
    const COLUMNS: &'static [Column<Self>] = &[
        instant("sold_at", |sale: &Self| sale.sold_at).shown("sold", 24),
        text("site_code", |sale: &Self| sale.site_code.clone()).shown("site", 10),
        text("site_name", |sale: &Self| sale.site_name.clone()).shown("name", 24),
        text("site_type", |sale| sale.site_type.clone()),
        text("region", |sale: &Self| sale.region.clone()).shown("region", 14),
        text("product", |sale: &Self| sale.product.clone()).shown("product", 10),
        number("quantity", |sale: &Self| sale.decimal_quantity.clone()).shown("units", 5),
        number("over_by", |sale: &Self| sale.decimal_over_by.clone()).shown("over by", 7),
        instant("voided_at", |sale| sale.voided_at),
        local(undone).shown("undone", 24),
        text("request_id", |sale: &Self| sale.request_id.clone()).shown("request", 36),
        column("awaits_confirmation", Kind::Flag, |sale| sale.awaits_confirmation.to_string()),
        text("program", |sale: &Self| sale.program.clone()).shown("program", 0),
        number("decimal_quantity", |sale| sale.decimal_quantity.clone()),
        number("decimal_over_by", |sale| sale.decimal_over_by.clone()),
        text("kind", |sale| show::sale_kind(sale.kind())),
    ];

    fn json(&self) -> String {
        let mut object = json::value(self);
        // The whole numbers of the API are rounded up.
        object["quantity"] = serde_json::from_str(&self.decimal_quantity).unwrap_or_default();
        object["over_by"] = serde_json::from_str(&self.decimal_over_by).unwrap_or_default();
        object.to_string()
    }

    fn note(&self) -> String {
        let note = match self.kind() {
            SaleKind::Online => "granted online: an exception, or more was handed over",
            SaleKind::Paper | SaleKind::Unspecified => "",
        };
        note.to_owned()
    }
}

fn undone(sale: &OverQuotaSale, zone: &TimeZone) -> String {
    if sale.awaits_confirmation {
        return "to be confirmed".to_owned();
    }
    time::short(sale.voided_at, zone)
}
