//! `quorate admin report daily`.

use clap::Args;
use jiff::tz::TimeZone;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{daily, json, show},
};
use quorate_policy::stored::Stored;
use quorate_proto::{
    admin::{DailyCounts, ReportDailyRequest},
    ids::ProgramId,
    v1::DenialReason,
};

use super::{ReportArgs, print};
use crate::{
    erased::Source,
    rows::{Column, Kind, Row, number, text},
};

#[derive(Args, Debug)]
pub(crate) struct DailyArgs {
    #[command(flatten)]
    report: ReportArgs,

    /// The program, which defines the days [default: the context's]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,
}

pub(super) async fn run(args: DailyArgs, context: &CliContext) -> Result<Exit, Failure> {
    let program = context.program(args.program)?;
    let (args, operator) = (args.report, context.operator()?);
    let coverage = args
        .coverage(Source::Counts(program), &operator, context)
        .await?;
    let [first_date, last_date] = args.dates(&coverage);
    let request = ReportDailyRequest {
        program: program.to_string(),
        first_date,
        last_date,
    };
    let (method, time_limit) = (AdminClient::report_daily, context.full_read_time_limit());
    let stored = Stored::read(context).await?;
    let details = stored
        .find(program)
        .map_or_else(Vec::new, |it| daily::details(it, &[]));
    let pages = operator.pages(request, method, time_limit).await?;
    let nothing = format!("nothing was sold or refused in the program {program}");
    let out = args
        .output(&coverage, context)?
        .about("program", program.to_string());
    print(pages, |page| page.days, out.detailed(details), &nothing).await
}

fn denied(day: &DailyCounts) -> u64 {
    day.denials.iter().map(|denials| denials.count).sum()
}

/// The units that were sold online, sold on paper, and undone; `None` where the figure is not exact.
///
/// The ledger counts only the first product of each sale there, rounded up. That loses nothing if the sales have no lines, or if the
/// day has one product whose exact sum is the same.
fn units(day: &DailyCounts) -> [Option<u64>; 3] {
    let (is_sold_exact, is_undone_exact) = match &day.products[..] {
        [] => (true, true),
        [only] => {
            let is_whole = only.sold == (day.online_units + day.paper_units).to_string();
            (is_whole, only.returned == day.voided_units.to_string())
        }
        _ => (false, false),
    };
    [
        (is_sold_exact || day.online_sales == 0).then_some(day.online_units),
        (is_sold_exact || day.paper_sales == 0).then_some(day.paper_units),
        (is_undone_exact || day.voids == 0).then_some(day.voided_units),
    ]
}

fn cell(figure: Option<u64>) -> String {
    figure.map(|it| it.to_string()).unwrap_or_default()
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
        let [online_units, paper_units, _] = units(self).map(cell);
        vec![
            self.date.clone(),
            match self.region.is_empty() {
                true => "-".to_owned(),
                false => self.region.clone(),
            },
            self.site_type.clone(),
            self.online_sales.to_string(),
            online_units,
            self.paper_sales.to_string(),
            paper_units,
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

    fn json(&self) -> String {
        let mut object = json::value(self);
        let names = ["online_units", "paper_units", "voided_units"];
        for (name, figure) in names.into_iter().zip(units(self)) {
            object[name] = figure.into();
        }
        object.to_string()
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
        let [online_units, paper_units, voided_units] = units(self);
        let counts = [
            Some(self.online_sales),
            online_units,
            Some(self.paper_sales),
            paper_units,
            Some(self.over_quota_sales),
            Some(self.id_mismatches),
            Some(self.voids),
            voided_units,
            Some(denied(self)),
        ];
        let by_reason = DenialReason::all().map(|reason| {
            let name = reason.as_str_name();
            let found = self.denials.iter().find(|denials| denials.reason == name);
            found.map_or(0, |denials| denials.count)
        });
        let denials = by_reason.chain([self.denied_checks]).map(Some);
        cells.extend(counts.into_iter().chain(denials).map(cell));
        cells
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::admin::{DenialCount, ProductCount};

    use super::*;

    #[test]
    fn units_are_exact_or_missing() {
        let day = |sold: &[&str]| DailyCounts {
            online_sales: 2,
            online_units: 7,
            products: Vec::from_iter(sold.iter().map(|sold| ProductCount {
                sold: (*sold).to_owned(),
                returned: "0".to_owned(),
                ..ProductCount::default()
            })),
            ..DailyCounts::default()
        };
        for exact in [day(&[]), day(&["7"])] {
            assert_eq!(units(&exact), [Some(7), Some(0), Some(0)]);
        }
        for rounded in [day(&["6.5"]), day(&["6"]), day(&["7", "3"])] {
            assert_eq!(units(&rounded), [None, Some(0), Some(0)]);
            assert_eq!(rounded.csv(&TimeZone::UTC)[4], "");
            assert_eq!(rounded.cells(&TimeZone::UTC)[4], "");
            assert!(rounded.json().contains("\"online_units\":null"));
        }
    }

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
