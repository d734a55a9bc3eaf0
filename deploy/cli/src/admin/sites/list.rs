//! `quorate admin sites list`.

use clap::Args;
use jiff::tz::TimeZone;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::admin::{ListSitesRequest, ListedSite};

use crate::rows::{Column, Kind, Row, RowFormat, Rows, text};

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct ListArgs {
    /// How rows are printed; `import` reads the workbook and the CSV [default: as -o says]
    #[arg(long, value_name = "FORMAT", value_enum)]
    format: Option<RowFormat>,
}

pub(super) async fn run(args: ListArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (operator, method) = (context.operator()?, AdminClient::list_sites);
    let mut pages = operator
        .pages(ListSitesRequest::default(), method, context.time_limit)
        .await?;
    let mut rows = Rows::to_stdout(context.output, args.format, &context.time_zone)?;
    while let Some(page) = pages.next().await? {
        for site in &page.sites {
            if !rows.print(site)? {
                return Ok(Exit::Ok);
            }
        }
    }
    rows.end::<ListedSite>("there are no sites: add some with `quorate admin sites import`")?;
    Ok(Exit::Ok)
}

fn status(listed: &ListedSite) -> String {
    super::Status::of(listed).name().to_owned()
}

impl Row for ListedSite {
    const COLUMNS: &'static [Column] = &[
        text("code", 10),
        text("type", 4),
        text("status", 9),
        text("name", 24),
        text("address", 0),
    ];

    fn csv_header() -> String {
        "code,type,status,name,addr,latitude,longitude,region".to_owned()
    }

    fn kind(column: &str) -> Kind {
        match column {
            "latitude" | "longitude" => Kind::Float,
            _ => Kind::Text,
        }
    }

    fn cells(&self, _: &TimeZone) -> Vec<String> {
        let site = self.site.clone().unwrap_or_default();
        vec![
            site.code,
            site.site_type,
            status(self),
            site.name,
            site.address,
        ]
    }

    fn csv(&self, zone: &TimeZone) -> Vec<String> {
        let degrees = self.site.iter().flat_map(|it| [it.latitude, it.longitude]);
        let degrees = degrees.map(|it| it.map(|it| it.to_string()).unwrap_or_default());
        let region = self.site.iter().map(|it| it.region.clone());
        let cells = self.cells(zone).into_iter();
        cells.chain(degrees).chain(region).collect()
    }
}
