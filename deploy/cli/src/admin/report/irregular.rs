//! `quorate admin report irregular`: lists every line of a sale that would have been denied online.

use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::show,
};
use quorate_proto::{
    admin::{IrregularSale, ReportIrregularRequest, ReportIrregularResponse},
    v1::{DenialDetail, SaleKind},
};

use super::{flagged::FlaggedArgs, print};
use crate::rows::{Column, Row, TABLE_ONLY, instant, number, text};

pub(super) async fn run(args: FlaggedArgs, context: &CliContext) -> Result<Exit, Failure> {
    let ([from, to], coverage) = args.prepare(context).await?;
    let request = ReportIrregularRequest { from, to };
    let pages = context
        .pages(request, AdminClient::report_irregular)
        .await?;
    let is_wanted = |sale: &IrregularSale| {
        args.includes(&sale.program) && coverage.has(&sale.program, sale.sold_at)
    };
    let sales = |page: ReportIrregularResponse| page.sales.into_iter().filter(is_wanted).collect();
    let nothing = "no paper sale would have been denied online";
    let out = args.report.output(&coverage, context)?;
    print(pages, sales, out, nothing).await
}

impl Row for IrregularSale {
    #[rustfmt::skip]
    const COLUMNS: &'static [Column<Self>] = &[
        instant("sold_at", |sale: &Self| sale.sold_at).shown("sold", 24),
        text("site_code", |sale: &Self| sale.site_code.clone()).shown("site", 10),
        text("site_name", |sale: &Self| sale.site_name.clone()).shown("name", 24),
        text("site_type", |sale| sale.site_type.clone()),
        text("region", |sale| sale.region.clone()),
        text("program", |sale: &Self| sale.program.clone()).shown("program", 18),
        text("product", |sale: &Self| sale.product.clone()).shown("product", 10),
        number("quantity", |sale: &Self| sale.quantity.clone()).shown("quantity", 8),
        number("over_by", |sale: &Self| sale.over_by.clone()).shown("over by", 7),
        text("reason", |sale| sale.reason().short_name().to_owned()),
        text("detail", detail),
        text("kind", |sale| show::sale_kind(sale.kind())),
        instant("voided_at", |sale: &Self| sale.voided_at).shown("undone", 24),
        text("request_id", |sale: &Self| sale.request_id.clone()).shown("request", 36),
        text(TABLE_ONLY, why).shown("why", 0),
    ];
}

fn detail(sale: &IrregularSale) -> String {
    match sale.detail() {
        DenialDetail::Unspecified => String::new(),
        detail => detail.as_str_name().replace("DENIAL_DETAIL_", ""),
    }
}

fn why(sale: &IrregularSale) -> String {
    let why = match sale.detail() {
        DenialDetail::Unspecified => sale.reason().text(),
        detail => detail.text(),
    };
    match sale.kind() {
        SaleKind::Online => format!("{why} (granted online)"),
        SaleKind::Paper | SaleKind::Unspecified => why.to_owned(),
    }
}
