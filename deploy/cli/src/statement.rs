//! Statements, as `quorate admin report sites` and `quorate stock statement` ask for them and print them.

use clap::Args;
use jiff::{civil::Date, tz::TimeZone};
use quorate_common::{
    context::CliContext,
    exit::Failure,
    ui::{json, time::parse_date},
};
use quorate_proto::{
    ids::ProgramId,
    v1::{GetStatementRequest, StatementLine},
};

use crate::rows::{Column, Kind, Row, RowFormat, Rows, add_field, number, text};

/// A product has at most so many decimals.
const DECIMALS: usize = 3;

/// The days and the products of a statement.
#[derive(Args, Debug)]
pub(crate) struct StatementArgs {
    /// First day, such as 2026-03-01, in the program's time zone; at most 400 days ago [default: the last day]
    #[arg(long, value_name = "DATE", value_parser = parse_date)]
    from: Option<Date>,

    /// Last day, inclusive [default: today]
    #[arg(long, value_name = "DATE", value_parser = parse_date)]
    to: Option<Date>,

    /// A whole month, such as 2026-03
    #[arg(long, value_name = "MONTH", value_parser = parse_month, conflicts_with_all = ["from", "to"])]
    month: Option<Date>,

    /// One row for each day on which a product moved, instead of one for the period
    #[arg(long)]
    by_day: bool,

    /// Only the sales of this program, which may be a removed one [default: those of all together]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,

    /// How rows are printed [default: as -o says]
    #[arg(long, value_name = "FORMAT", value_enum)]
    format: Option<RowFormat>,
}

impl StatementArgs {
    pub(crate) fn request(&self) -> GetStatementRequest {
        let text = |date: Option<Date>| date.map(|it| it.to_string()).unwrap_or_default();
        GetStatementRequest {
            first_date: text(self.month.or(self.from)),
            last_date: text(self.month.map(Date::last_of_month).or(self.to)),
            program: self.program.map(|it| it.to_string()).unwrap_or_default(),
            by_day: self.by_day,
        }
    }

    /// Replaces a table without rows.
    pub(crate) const fn nothing(&self) -> &'static str {
        if self.by_day {
            "nothing moved on these days"
        } else {
            "there was no stock, and nothing moved"
        }
    }

    pub(crate) fn output(&self, context: &CliContext) -> Result<Rows<std::io::Stdout>, Failure> {
        Rows::to_stdout(context.output, self.format, &context.time_zone)
    }
}

/// What was sold, and is neither returned nor an open authorisation, in thousandths.
pub(crate) fn handed_over(line: &StatementLine) -> Result<i128, Failure> {
    Ok(thousandths(&line.sold)? - thousandths(&line.returned)? - thousandths(&line.unsettled)?)
}

/// Reads a quantity of a statement, which unlike an `Amount` may be negative. An empty one is 0.
pub(crate) fn thousandths(text: &str) -> Result<i128, Failure> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = format!("{whole}{fraction:0<DECIMALS$}");
    let value = digits.parse().ok().filter(|_| fraction.len() <= DECIMALS);
    value.ok_or_else(|| {
        Failure::usage("this release cannot read a quantity in the statements")
            .next("use the release of the gateway")
    })
}

/// The text of a quantity.
pub(crate) fn decimal(thousandths: i128) -> String {
    let sign = if thousandths < 0 { "-" } else { "" };
    let (whole, fraction) = (thousandths.abs() / 1000, thousandths.abs() % 1000);
    let text = format!("{sign}{whole}.{fraction:0DECIMALS$}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// The quantity to pay the site for. Empty if paying by this line could be wrong.
fn payable(line: &StatementLine) -> String {
    let is_mixed = line.program.is_empty() && line.unit.contains(" or ");
    // Every program with this product reports the unattributed sales, so each would pay for them.
    let is_shared = !line.program.is_empty() && !matches!(&*line.unattributed, "" | "0");
    // A gateway of release 1.0.0 does not say what is unsettled.
    if is_mixed || is_shared || line.unsettled.is_empty() {
        return String::new();
    }
    handed_over(line).map(decimal).unwrap_or_default()
}

/// Its first day.
fn parse_month(text: &str) -> Result<Date, &'static str> {
    let first = quorate_proto::time::parse_date(&format!("{text}-01"));
    first.ok_or("a month is written as 2026-03")
}

impl Row for StatementLine {
    const COLUMNS: &'static [Column] = &[
        text("site", 10),
        text("product", 10),
        text("from", 10),
        text("to", 10),
        number("opening", 10),
        number("received", 10),
        number("adjusted", 8),
        number("sold", 10),
        number("paper", 8),
        number("irregular", 9),
        number("late", 8),
        number("returned", 8),
        number("closing", 10),
        text("state", 15),
        number("unsettled", 9),
        text("unit", 4),
        text("program", 18),
        number("payable", 10),
    ];

    fn csv_header() -> String {
        "site_code,site_name,site_type,region,product,first_date,last_date,opening,received,adjusted,variance,\
         sold,sold_on_paper,sold_irregular,sold_late,returned,returned_late,closing,is_closed,is_partial,\
         program,unit,unsettled,unsettled_closing,irregular_cleared,corrected,lost,other_programs,unattributed,recheck_from,payable"
            .to_owned()
    }

    fn kind(column: &str) -> Kind {
        match column {
            "site_code" | "site_name" | "site_type" | "region" | "product" | "program" | "unit" => {
                Kind::Text
            }
            "first_date" | "last_date" | "recheck_from" => Kind::Date,
            "is_closed" | "is_partial" => Kind::Flag,
            _ => Kind::Number,
        }
    }

    fn cells(&self, _: &TimeZone) -> Vec<String> {
        let state = if self.is_closed { "closed" } else { "open" };
        let partial = if self.is_partial { ", partial" } else { "" };
        let cells = [
            &self.site_code,
            &self.product,
            &self.first_date,
            &self.last_date,
            &self.opening,
            &self.received,
            &self.adjusted,
            &self.sold,
            &self.sold_on_paper,
            &self.sold_irregular,
            &self.sold_late,
            &self.returned,
            &self.closing,
            &format!("{state}{partial}"),
            &self.unsettled,
            &self.unit,
            &self.program,
            &payable(self),
        ];
        cells.map(String::clone).into()
    }

    fn json(&self) -> String {
        let mut object = json::text(self);
        add_field(&mut object, "payable", &payable(self));
        object
    }

    /// The table has no columns for these, and a script may ignore them.
    fn warnings(&self) -> Vec<String> {
        let has = |figure: &str| !matches!(figure, "" | "0");
        let Self {
            product,
            unit,
            recheck_from,
            ..
        } = self;
        let warnings = [
            (!recheck_from.is_empty()).then(|| format!("after a restore, a repair or a corrected clock, the statements from {recheck_from} on may have changed or lack sales: read them again, and compare them with what was paid")),
            (has(&self.corrected) || has(&self.lost)).then(|| format!("a restore or a repair has left differences in {product}: see the columns corrected and lost of the workbook or the CSV")),
            has(&self.unattributed).then(|| format!("the books do not know the program of some sales of {product}, so each program with that product reports them: see the column unattributed of the workbook or the CSV")),
            has(&self.other_programs).then(|| format!("other programs sell {product} from the same stock: closing includes their sales, which are in the column other_programs of the workbook or the CSV")),
            (self.program.is_empty() && has(&self.sold) && unit.contains(" or ")).then(|| format!("programs sell {product} in {unit}, and these figures add them up: ask for one program, as with `quorate admin report sites --program ID`")),
        ];
        warnings.into_iter().flatten().collect()
    }

    fn csv(&self, _: &TimeZone) -> Vec<String> {
        let cells = [
            &self.site_code,
            &self.site_name,
            &self.site_type,
            &self.region,
            &self.product,
            &self.first_date,
            &self.last_date,
            &self.opening,
            &self.received,
            &self.adjusted,
            &self.variance,
            &self.sold,
            &self.sold_on_paper,
            &self.sold_irregular,
            &self.sold_late,
            &self.returned,
            &self.returned_late,
            &self.closing,
            &self.is_closed.to_string(),
            &self.is_partial.to_string(),
            &self.program,
            &self.unit,
            &self.unsettled,
            &self.unsettled_closing,
            &self.irregular_cleared,
            &self.corrected,
            &self.lost,
            &self.other_programs,
            &self.unattributed,
            &self.recheck_from,
            &payable(self),
        ];
        cells.map(String::clone).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_settled_and_certain_is_payable() {
        let line = |[sold, returned, unsettled, program, unit, unattributed]: [&str; 6]| {
            payable(&StatementLine {
                sold: sold.into(),
                returned: returned.into(),
                unsettled: unsettled.into(),
                program: program.into(),
                unit: unit.into(),
                unattributed: unattributed.into(),
                ..StatementLine::default()
            })
        };
        assert_eq!(line(["40", "0", "40", "fuel", "L", "0"]), "0");
        assert_eq!(line(["0", "27.5", "-40", "fuel", "L", "0"]), "12.5");
        assert_eq!(line(["10", "0", "0", "", "L", "3"]), "10");
        assert_eq!(line(["10", "0", "0", "fuel", "L", "3"]), "");
        assert_eq!(line(["10", "0", "0", "", "L or gal", "0"]), "");
        assert_eq!(line(["10", "0", "", "", "", ""]), "");
    }
}
