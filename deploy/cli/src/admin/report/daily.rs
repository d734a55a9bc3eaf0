//! `quorate admin report daily`.

use clap::Args;
use jiff::{civil::Date, tz::TimeZone};
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{daily, show},
};
use quorate_policy::stored::Stored;
use quorate_proto::{
    admin::{DailyCounts, ReportDailyRequest},
    ids::ProgramId,
    v1::DenialReason,
};

use super::{DetailedArgs, print};
use crate::{
    erased::Source,
    rows::{Column, Kind, Row, number, text},
};

#[derive(Args, Debug)]
pub(crate) struct DailyArgs {
    #[command(flatten)]
    report: DetailedArgs,

    /// The program, which defines the days [default: the context's]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,
}

pub(super) async fn run(args: DailyArgs, context: &CliContext) -> Result<Exit, Failure> {
    let program = context.program(args.program)?;
    let (has_details, args) = (args.report.details, args.report.report);
    args.check()?;
    let date = |date: Option<Date>| date.map_or_else(String::new, |date| date.to_string());
    let request = ReportDailyRequest {
        program: program.to_string(),
        first_date: date(args.from),
        last_date: date(args.to),
    };
    let (method, time_limit) = (AdminClient::report_daily, context.full_read_time_limit());
    let operator = context.operator()?;
    let stored = Stored::read(context).await?;
    // Programs in the older form keep their released columns.
    let detailed = stored
        .find(program)
        .filter(|it| has_details || it.is_extended());
    let details = detailed.map_or_else(Vec::new, |it| daily::details(it, &[]));
    let pages = operator.pages(request, method, time_limit).await?;
    let nothing = format!("nothing was sold or refused in the program {program}");
    let out = args.output(Source::Counts(program), &operator, context);
    let out = out.await?.about("program", program.to_string());
    print(pages, |page| page.days, out.detailed(details), &nothing).await
}

fn denied(day: &DailyCounts) -> u64 {
    day.denials.iter().map(|denials| denials.count).sum()
}

impl Row for DailyCounts {
    const COLUMNS: &'static [Column] = &[
        text("date", 10),
        text("region", 14),
        text("type", 4),
        number("online", 9),
        number("units", 9),
        number("paper", 7),
        number("units", 7),
        number("paper %", 7),
        number("over", 5),
        number("wrong ID", 8),
        number("undone", 6),
        number("denied", 8),
        text("why", 30),
        number("by check", 8),
        number("irregular", 9),
    ];

    const APPENDED: &'static [&'static str] = &["irregular_sales"];

    /// One column for each reason, so that every day has the same columns.
    fn csv_header() -> String {
        let mut header = "date,region,site_type,online_sales,online_units,paper_sales,paper_units,\
                          over_quota_sales,id_mismatches,voids,voided_units,denied"
            .to_owned();
        for reason in DenialReason::all() {
            header.push_str(&format!(",denied_{}", reason.short_name().to_lowercase()));
        }
        header + ",denied_checks"
    }

    fn kind(column: &str) -> Kind {
        match column {
            "region" | "site_type" | "program" => Kind::Text,
            "date" => Kind::Date,
            _ => Kind::Number,
        }
    }

    fn cells(&self, _: &TimeZone) -> Vec<String> {
        let sales = self.online_sales + self.paper_sales;
        vec![
            self.date.clone(),
            match self.region.is_empty() {
                true => "-".to_owned(),
                false => self.region.clone(),
            },
            self.site_type.clone(),
            self.online_sales.to_string(),
            self.online_units.to_string(),
            self.paper_sales.to_string(),
            self.paper_units.to_string(),
            match sales {
                0 => "-".to_owned(),
                sales => format!("{:.1}", self.paper_sales as f64 * 100.0 / sales as f64),
            },
            self.over_quota_sales.to_string(),
            self.id_mismatches.to_string(),
            self.voids.to_string(),
            denied(self).to_string(),
            show::denials(&self.denials),
            self.denied_checks.to_string(),
            self.irregular_sales.to_string(),
        ]
    }

    fn detail(&self, column: &str) -> String {
        match column {
            "irregular_sales" => self.irregular_sales.to_string(),
            _ => daily::detail(self, column),
        }
    }

    fn note(&self) -> String {
        daily::note(self)
    }

    fn csv(&self, _: &TimeZone) -> Vec<String> {
        let mut cells = vec![
            self.date.clone(),
            self.region.clone(),
            self.site_type.clone(),
        ];
        let counts = [
            self.online_sales,
            self.online_units,
            self.paper_sales,
            self.paper_units,
            self.over_quota_sales,
            self.id_mismatches,
            self.voids,
            self.voided_units,
            denied(self),
        ];
        let by_reason = DenialReason::all().map(|reason| {
            let name = reason.as_str_name();
            let found = self.denials.iter().find(|denials| denials.reason == name);
            found.map_or(0, |denials| denials.count)
        });
        let counts = counts
            .into_iter()
            .chain(by_reason)
            .chain([self.denied_checks]);
        cells.extend(counts.map(|count| count.to_string()));
        cells
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::admin::DenialCount;

    use super::*;

    #[test]
    fn every_reason_has_its_column() {
        let denials = DenialReason::all()
            .zip(1..)
            .map(|(reason, count)| DenialCount {
                reason: reason.as_str_name().to_owned(),
                count,
            });
        let day = DailyCounts {
            date: "2020-03-11".to_owned(),
            online_sales: 3,
            paper_sales: 1,
            paper_units: 2,
            id_mismatches: 7,
            denied_checks: 5,
            denials: denials.collect(),
            ..DailyCounts::default()
        };
        let cells = day.csv(&TimeZone::UTC);
        let header = DailyCounts::csv_header();
        let header: Vec<_> = header.split(',').collect();
        let of = |name: &str| {
            let at = header.iter().position(|column| *column == name);
            &*cells[at.expect("a column")]
        };
        assert_eq!(cells.len(), header.len());
        for (reason, count) in DenialReason::all().zip(1..) {
            let column = format!("denied_{}", reason.short_name().to_lowercase());
            assert_eq!(of(&column), count.to_string(), "{column}");
        }
        let denied: usize = (1..=DenialReason::all().count()).sum();
        assert_eq!(
            (of("denied"), of("paper_units"), of("id_mismatches")),
            (&*denied.to_string(), "2", "7")
        );
        assert_eq!(of("denied_checks"), "5");
        let shown = day.cells(&TimeZone::UTC);
        assert_eq!(
            (shown.len(), &*shown[7]),
            (DailyCounts::COLUMNS.len(), "25.0")
        );
    }
}
