//! `quorate admin report tills`: how far the sites are equipped.

use clap::Args;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::admin::{ReportTillsRequest, ReportTillsResponse, SiteTills};

use super::print;
use crate::{
    admin::sites::Status,
    rows::{Column, Row, RowFormat, Rows, instant, number, text},
};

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
    let pages = context.pages(ReportTillsRequest {}, AdminClient::report_tills);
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
    let out = Rows::to_stdout(args.format, context)?;
    print(pages.await?, sites, out, nothing).await
}

impl Row for SiteTills {
    /// The CSV has no column `tills`, which would tell `device codes --from` how many a site should have.
    #[rustfmt::skip]
    const COLUMNS: &'static [Column<Self>] = &[
        text("site_code", |site: &Self| site.site_code.clone()).shown("site", 10),
        text("site_name", |site: &Self| site.name.clone()).shown("name", 24),
        text("region", |site: &Self| site.region.clone()).shown("region", 16),
        text("status", |site: &Self| Status::new(site.closed, site.suspended).name().to_owned()).shown("status", 9),
        number("registered", |site: &Self| site.tills.to_string()).shown("tills", 5),
        number("revoked", |site: &Self| site.revoked.to_string()).shown("revoked", 7),
        instant("first_expires_at", first_expiry).shown("first expiry", 24),
        text("open_codes", tills_with_codes).shown("open codes", 0),
    ];
}

fn first_expiry(site: &SiteTills) -> Option<prost_types::Timestamp> {
    let expiries = site.open_codes.iter().filter_map(|code| code.expires_at);
    expiries.min_by_key(|expiry| expiry.seconds)
}

fn tills_with_codes(site: &SiteTills) -> String {
    let tills = site.open_codes.iter().map(|code| &*code.device_id);
    tills.collect::<Vec<_>>().join(" ")
}
