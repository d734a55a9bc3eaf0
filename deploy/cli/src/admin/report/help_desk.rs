//! `quorate admin report help-desk`: what each operator has done on each day.

use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::admin::{HelpDeskDay, ReportHelpDeskRequest};

use super::{ReportArgs, print};
use crate::{
    erased::Source,
    rows::{Column, Kind, Row, column, number, text},
};

pub(super) async fn run(args: ReportArgs, context: &CliContext) -> Result<Exit, Failure> {
    let coverage = args.coverage(Source::DeskWork, context).await?;
    let [first_date, last_date] = args.dates(&coverage);
    let request = ReportHelpDeskRequest {
        first_date,
        last_date,
    };
    let pages = context
        .pages(request, AdminClient::report_help_desk)
        .await?;
    let out = args.output(&coverage, context)?;
    let nothing = "no work of the help desk is counted";
    print(pages, |page| page.days, out, nothing).await
}

impl Row for HelpDeskDay {
    #[rustfmt::skip]
    const COLUMNS: &'static [Column<Self>] = &[
        column("date", Kind::Date, |day: &Self| day.date.clone()).shown("date", 10),
        text("operator", |day: &Self| day.operator.clone()).shown("operator", 24),
        number("lookups", |day: &Self| day.lookups.to_string()).shown("lookups", 7),
        number("new_rows", |day: &Self| day.new_rows.to_string()).shown("new rows", 8),
        number("changed_rows", |day: &Self| day.changed_rows.to_string()).shown("changed rows", 12),
        number("cards", |day: &Self| day.cards.to_string()).shown("cards", 5),
        number("printed_cards", |day: &Self| day.printed_cards.to_string()).shown("printed", 7),
        number("releases", |day: &Self| day.releases.to_string()).shown("releases", 8),
        number("corrections", |day: &Self| day.corrections.to_string()).shown("corrections", 11),
        number("refused", |day: &Self| day.refused.to_string()).shown("stopped", 7),
        number("grants", |day: &Self| day.grants.to_string()).shown("grants", 6),
        text("granted", granted).shown("granted", 0),
    ];
}

fn granted(day: &HelpDeskDay) -> String {
    let lines = day.granted.iter();
    let lines = lines.map(|line| format!("{}={}", line.product, line.quantity));
    lines.collect::<Vec<_>>().join(" ")
}
