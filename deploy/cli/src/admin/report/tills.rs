//! `quorate admin report tills`: how far the sites are equipped.

use clap::Args;
use jiff::tz::TimeZone;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::time,
};
use quorate_proto::admin::{ReportTillsRequest, ReportTillsResponse, SiteTills};

use super::print;
use crate::rows::{Column, Kind, Row, RowFormat, Rows, number, text};

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct TillsArgs {
    /// Only sites that have no usable device and are not closed
    #[arg(long)]
    without_till: bool,

    /// Only sites that have an open code
    #[arg(long)]
    open_codes: bool,

    /// How rows are printed; `device codes --from` reads the workbook and the CSV [default: as -o says]
    #[arg(long, value_name = "FORMAT", value_enum)]
    format: Option<RowFormat>,
}

pub(super) async fn run(args: TillsArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (operator, method) = (context.operator()?, AdminClient::report_tills);
    let pages = operator.pages(
        ReportTillsRequest {},
        method,
        context.full_read_time_limit(),
    );
    let is_wanted = |site: &SiteTills| {
        let lacks_till = site.tills == 0 && !site.closed;
        (lacks_till || !args.without_till) && (!site.open_codes.is_empty() || !args.open_codes)
    };
    let sites = |page: ReportTillsResponse| page.sites.into_iter().filter(is_wanted).collect();
    let nothing = match (args.without_till, args.open_codes) {
        (false, false) => "there are no sites",
        (true, false) => "every site has a till",
        (false, true) => "no code is open",
        (true, true) => "no site without a till has an open code",
    };
    let out = Rows::to_stdout(context.output, args.format, &context.time_zone)?;
    print(pages.await?, sites, out, nothing).await
}

/// `expiry` is the text for when the first open code expires.
fn cells(
    site: &SiteTills,
    expiry: impl Fn(Option<prost_types::Timestamp>) -> String,
) -> Vec<String> {
    let status = match (site.closed, site.suspended) {
        (true, _) => "closed",
        (false, true) => "suspended",
        (false, false) => "open",
    };
    let open: Vec<_> = site.open_codes.iter().map(|it| &*it.device_id).collect();
    let expiries = site.open_codes.iter().filter_map(|it| it.expires_at);
    vec![
        site.site_code.clone(),
        site.name.clone(),
        site.region.clone(),
        status.to_owned(),
        site.tills.to_string(),
        site.revoked.to_string(),
        expiry(expiries.min_by_key(|it| it.seconds)),
        open.join(" "),
    ]
}

impl Row for SiteTills {
    const COLUMNS: &'static [Column] = &[
        text("site", 10),
        text("name", 24),
        text("region", 16),
        text("status", 9),
        number("tills", 5),
        number("revoked", 7),
        text("first expiry", 24),
        text("open codes", 0),
    ];

    /// A column `tills` would tell `device codes --from` how many a site should have.
    fn csv_header() -> String {
        "site_code,site_name,region,status,registered,revoked,first_expires_at,open_codes"
            .to_owned()
    }

    fn kind(column: &str) -> Kind {
        match column {
            "first_expires_at" => Kind::Time,
            "registered" | "revoked" => Kind::Number,
            _ => Kind::Text,
        }
    }

    fn cells(&self, zone: &TimeZone) -> Vec<String> {
        cells(self, |at| time::short(at, zone))
    }

    fn csv(&self, zone: &TimeZone) -> Vec<String> {
        cells(self, |at| time::rfc3339(at, zone))
    }
}
