//! Statements, as `quorate admin report sites` and `quorate stock statement` ask for them and print them.

use clap::Args;
use jiff::civil::Date;
use quorate_common::{
    context::CliContext,
    exit::Failure,
    ui::{json, time::parse_date},
};
use quorate_proto::{
    ids::ProgramId,
    v1::{GetStatementRequest, StatementLine},
};

use crate::rows::{
    Column, Kind, Row, RowFormat, Rows, TABLE_ONLY, add_field, column, number, text,
};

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
        Rows::to_stdout(self.format, context)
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
    if is_mixed || is_shared {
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
    #[rustfmt::skip]
    const COLUMNS: &'static [Column<Self>] = &[
        text("site_code", |line: &Self| line.site_code.clone()).shown("site", 10),
        text("site_name", |line| line.site_name.clone()),
        text("site_type", |line| line.site_type.clone()),
        text("region", |line| line.region.clone()),
        text("product", |line: &Self| line.product.clone()).shown("product", 10),
        column("first_date", Kind::Date, |line: &Self| line.first_date.clone()).shown("from", 10),
        column("last_date", Kind::Date, |line: &Self| line.last_date.clone()).shown("to", 10),
        number("opening", |line: &Self| line.opening.clone()).shown("opening", 10),
        number("received", |line: &Self| line.received.clone()).shown("received", 10),
        number("adjusted", |line: &Self| line.adjusted.clone()).shown("adjusted", 8),
        number("variance", |line| line.variance.clone()),
        number("sold", |line: &Self| line.sold.clone()).shown("sold", 10),
        number("sold_on_paper", |line: &Self| line.sold_on_paper.clone()).shown("paper", 8),
        number("sold_irregular", |line: &Self| line.sold_irregular.clone()).shown("irregular", 9),
        number("sold_late", |line: &Self| line.sold_late.clone()).shown("late", 8),
        number("returned", |line: &Self| line.returned.clone()).shown("returned", 8),
        number("returned_late", |line| line.returned_late.clone()),
        number("closing", |line: &Self| line.closing.clone()).shown("closing", 10),
        text(TABLE_ONLY, state).shown("state", 15),
        column("is_closed", Kind::Flag, |line| line.is_closed.to_string()),
        column("is_partial", Kind::Flag, |line| line.is_partial.to_string()),
        text("program", |line| line.program.clone()),
        text("unit", |line| line.unit.clone()),
        number("unsettled", |line: &Self| line.unsettled.clone()).shown("unsettled", 9),
        text(TABLE_ONLY, |line: &Self| line.unit.clone()).shown("unit", 4),
        text(TABLE_ONLY, |line: &Self| line.program.clone()).shown("program", 18),
        number("unsettled_closing", |line| line.unsettled_closing.clone()),
        number("irregular_cleared", |line| line.irregular_cleared.clone()),
        number("corrected", |line| line.corrected.clone()),
        number("lost", |line| line.lost.clone()),
        number("other_programs", |line| line.other_programs.clone()),
        number("unattributed", |line| line.unattributed.clone()),
        column("recheck_from", Kind::Date, |line| line.recheck_from.clone()),
        number("payable", payable).shown("payable", 10),
    ];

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
}

fn state(line: &StatementLine) -> String {
    let state = if line.is_closed { "closed" } else { "open" };
    let partial = if line.is_partial { ", partial" } else { "" };
    format!("{state}{partial}")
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
    }
}
