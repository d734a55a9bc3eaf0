//! `quorate admin report help-desk`: what each operator has done on each day.

use jiff::tz::TimeZone;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::admin::{HelpDeskDay, ReportHelpDeskRequest};

use super::{ReportArgs, print};
use crate::{
    erased::Source,
    rows::{Column, Kind, Row, number, text},
};

pub(super) async fn run(args: ReportArgs, context: &CliContext) -> Result<Exit, Failure> {
    let operator = context.operator()?;
    let coverage = args.coverage(Source::DeskWork, &operator, context).await?;
    let [first_date, last_date] = args.dates(&coverage);
    let request = ReportHelpDeskRequest {
        first_date,
        last_date,
    };
    let pages = operator.pages(
        request,
        AdminClient::report_help_desk,
        context.full_read_time_limit(),
    );
    let pages = pages.await?;
    let out = args.output(&coverage, context)?;
    let nothing = "no work of the help desk is counted";
    print(pages, |page| page.days, out, nothing).await
}

impl Row for HelpDeskDay {
    const COLUMNS: &'static [Column] = &[
        text("date", 10),
        text("operator", 24),
        number("lookups", 7),
        number("new rows", 8),
        number("changed rows", 12),
        number("cards", 5),
        number("printed", 7),
        number("releases", 8),
        number("corrections", 11),
        number("stopped", 7),
        number("grants", 6),
        text("granted", 0),
    ];

    fn csv_header() -> String {
        "date,operator,lookups,new_rows,changed_rows,cards,printed_cards,releases,corrections,refused,grants,granted".to_owned()
    }

    fn kind(column: &str) -> Kind {
        match column {
            "operator" | "granted" => Kind::Text,
            "date" => Kind::Date,
            _ => Kind::Number,
        }
    }

    fn cells(&self, zone: &TimeZone) -> Vec<String> {
        self.csv(zone)
    }

    fn csv(&self, _: &TimeZone) -> Vec<String> {
        let counts = [
            self.lookups,
            self.new_rows,
            self.changed_rows,
            self.cards,
            self.printed_cards,
            self.releases,
            self.corrections,
            self.refused,
            self.grants,
        ];
        let granted: Vec<_> = self
            .granted
            .iter()
            .map(|it| format!("{}={}", it.product, it.quantity))
            .collect();
        let mut cells = vec![self.date.clone(), self.operator.clone()];
        cells.extend(counts.map(|it| it.to_string()));
        cells.push(granted.join(" "));
        cells
    }
}
