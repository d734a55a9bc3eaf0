//! `quorate admin report daily`.

use clap::Args;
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
    rows::{Column, Kind, Row, TABLE_ONLY, column, number, text},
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
    let args = args.report;
    let coverage = args.coverage(Source::Counts(program), context).await?;
    let [first_date, last_date] = args.dates(&coverage);
    let request = ReportDailyRequest {
        program: program.to_string(),
        first_date,
        last_date,
    };
    let stored = Stored::read(context).await?;
    let details = stored
        .find(program)
        .map_or_else(Vec::new, |it| daily::details(it, &[]));
    let pages = context.pages(request, AdminClient::report_daily).await?;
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
    #[rustfmt::skip]
    const COLUMNS: &'static [Column<Self>] = &[
        column("date", Kind::Date, |day: &Self| day.date.clone()).shown("date", 10),
        text("region", |day| day.region.clone()),
        text(TABLE_ONLY, |day: &Self| if day.region.is_empty() { "-".to_owned() } else { day.region.clone() }).shown("region", 14),
        text("site_type", |day: &Self| day.site_type.clone()).shown("type", 4),
        number("online_sales", |day: &Self| day.online_sales.to_string()).shown("online", 9),
        number("online_units", |day: &Self| cell(units(day)[0])).shown("units", 9),
        number("paper_sales", |day: &Self| day.paper_sales.to_string()).shown("paper", 7),
        number("paper_units", |day: &Self| cell(units(day)[1])).shown("units", 7),
        number(TABLE_ONLY, paper_percent).shown("paper %", 7),
        number("over_quota_sales", |day: &Self| day.over_quota_sales.to_string()).shown("over", 5),
        number("id_mismatches", |day: &Self| day.id_mismatches.to_string()).shown("wrong ID", 8),
        number("voids", |day: &Self| day.voids.to_string()).shown("undone", 6),
        number("voided_units", |day| cell(units(day)[2])),
        number("denied", |day: &Self| denied(day).to_string()).shown("denied", 8),
        text(TABLE_ONLY, |day: &Self| show::denials(&day.denials)).shown("why", 30),
        number("denied_over_limit", |day| denied_for(day, DenialReason::OverLimit)),
        number("denied_not_your_day", |day| denied_for(day, DenialReason::NotYourDay)),
        number("denied_already_visited", |day| denied_for(day, DenialReason::AlreadyVisited)),
        number("denied_program_closed", |day| denied_for(day, DenialReason::ProgramClosed)),
        number("denied_site_type_not_allowed", |day| denied_for(day, DenialReason::SiteTypeNotAllowed)),
        number("denied_proxy_not_allowed", |day| denied_for(day, DenialReason::ProxyNotAllowed)),
        number("denied_quantity_too_large", |day| denied_for(day, DenialReason::QuantityTooLarge)),
        number("denied_site_suspended", |day| denied_for(day, DenialReason::SiteSuspended)),
        number("denied_id_scheme_not_accepted", |day| denied_for(day, DenialReason::IdSchemeNotAccepted)),
        number("denied_checks", |day: &Self| day.denied_checks.to_string()).shown("by check", 8),
        number(TABLE_ONLY, |day: &Self| day.irregular_sales.to_string()).shown("irregular", 9),
    ];

    const APPENDED: &'static [&'static str] = &["irregular_sales"];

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
}

fn denied_for(day: &DailyCounts, reason: DenialReason) -> String {
    let mut denials = day.denials.iter();
    let found = denials.find(|denials| denials.reason == reason.as_str_name());
    found.map_or(0, |denials| denials.count).to_string()
}

fn paper_percent(day: &DailyCounts) -> String {
    match day.online_sales + day.paper_sales {
        0 => "-".to_owned(),
        sales => format!("{:.1}", day.paper_sales as f64 * 100.0 / sales as f64),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use jiff::tz::TimeZone;
    use quorate_common::ui::output::{Format, Output};
    use quorate_proto::admin::{DenialCount, ProductCount};

    use super::*;
    use crate::rows::{RowFormat, Rows};

    /// The cells of a day's row, by column.
    fn csv(day: &DailyCounts) -> HashMap<String, String> {
        let out = Rows::to_file(
            Output::new(Format::Table, true),
            RowFormat::Csv,
            &TimeZone::UTC,
        );
        let text = out.text(std::slice::from_ref(day)).expect("CSV");
        let mut reader = csv::Reader::from_reader(text.as_bytes());
        reader.deserialize().next().expect("a row").expect("cells")
    }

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
            assert_eq!(csv(&rounded)["online_units"], "");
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
        let cells = csv(&day);
        let of = |name: &str| &*cells[name];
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
        assert_eq!(paper_percent(&day), "25.0");
    }
}
