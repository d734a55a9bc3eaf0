//! `quorate admin report`: statements, sales, refusals and tills, printed as the shards answer.

mod daily;
mod flagged;
mod help_desk;
mod irregular;
mod over_quota;
mod sites;
mod tills;
mod unsettled;

use std::io::Stdout;

use clap::{Args, Subcommand};
use jiff::civil::Date;
use quorate_client::{AdminError, Operator, Pages};
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::time::parse_date,
};

use crate::{
    erased::{self, Source},
    rows::{Row, RowFormat, Rows},
};

#[derive(Debug, Subcommand)]
pub(crate) enum ReportCommand {
    /// Sales that exceeded the ration, on paper or under an exception: where, when, by how much
    #[command(after_help = EXIT_CODES_HELP)]
    OverQuota(over_quota::OverQuotaArgs),
    /// Every recorded sale that would have been denied as an ordinary online request: where, what and why
    #[command(after_help = EXIT_CODES_HELP)]
    Irregular(irregular::IrregularArgs),
    /// Sales and refusals by day, region and kind of site
    #[command(after_help = EXIT_CODES_HELP)]
    Daily(daily::DailyArgs),
    /// The statement of each site: what it had, received, sold and has left
    #[command(after_help = EXIT_CODES_HELP, visible_alias = "statements")]
    Sites(sites::SitesArgs),
    /// Authorisations at pumps that were neither settled nor undone, by site
    #[command(after_help = EXIT_CODES_HELP)]
    Unsettled(unsettled::UnsettledArgs),
    /// Grants, corrections, rows, cards, released holds and look-ups, by day and operator; without dates, of the last 400 days
    #[command(after_help = EXIT_CODES_HELP)]
    HelpDesk(ReportArgs),
    /// Every site with the number of its tills and its open enrolment codes
    #[command(after_help = EXIT_CODES_HELP)]
    Tills(tills::TillsArgs),
}

/// The options of all reports.
#[derive(Args, Debug)]
pub(crate) struct ReportArgs {
    /// First day, such as 2020-03-09, in the context's time zone
    #[arg(long, value_name = "DATE", value_parser = parse_date)]
    from: Option<Date>,

    /// Last day, inclusive
    #[arg(long, value_name = "DATE", value_parser = parse_date)]
    to: Option<Date>,

    #[command(flatten)]
    output: OutputArgs,
}

/// The options of reports whose rows are erased in time.
#[derive(Args, Debug)]
pub(crate) struct OutputArgs {
    /// How rows are printed [default: as -o says]
    #[arg(long, value_name = "FORMAT", value_enum)]
    format: Option<RowFormat>,

    /// Fail instead of warning if rows of the report may have been erased
    #[arg(long)]
    strict: bool,
}

/// The options of reports whose columns depend on the program.
#[derive(Args, Debug)]
pub(crate) struct DetailedArgs {
    #[command(flatten)]
    report: ReportArgs,

    /// Add the further columns also for a program in the older form
    #[arg(long)]
    details: bool,
}

impl OutputArgs {
    /// The output of a report that begins on the day `first`, or with the oldest rows.
    async fn open(
        &self,
        source: Source,
        first: Option<Date>,
        operator: &Operator,
        context: &CliContext,
    ) -> Result<Rows<Stdout>, Failure> {
        let erased = erased::find(source, first, operator, context).await?;
        if let Some(erased) = erased.as_ref().filter(|_| self.strict) {
            let advice = "begin the report on that day";
            return Err(Failure::usage(erased.to_string()).next(advice));
        }
        let out = Rows::to_stdout(context.output, self.format, &context.time_zone)?;
        Ok(out.lacking(erased.as_ref()))
    }
}

impl ReportArgs {
    async fn output(
        &self,
        source: Source,
        operator: &Operator,
        context: &CliContext,
    ) -> Result<Rows<Stdout>, Failure> {
        self.output.open(source, self.from, operator, context).await
    }

    fn check(&self) -> Result<(), Failure> {
        match (self.from, self.to) {
            (Some(from), Some(to)) if from > to => Err(Failure::usage(format!(
                "the first day, {from}, is after the last, {to}"
            ))
            .next("exchange --from and --to")),
            _ => Ok(()),
        }
    }
}

pub(crate) async fn run(command: ReportCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        ReportCommand::OverQuota(args) => over_quota::run(args, context).await,
        ReportCommand::Irregular(args) => irregular::run(args, context).await,
        ReportCommand::Daily(args) => daily::run(args, context).await,
        ReportCommand::Sites(args) => sites::run(args, context).await,
        ReportCommand::Unsettled(args) => unsettled::run(args, context).await,
        ReportCommand::HelpDesk(args) => help_desk::run(args, context).await,
        ReportCommand::Tills(args) => tills::run(args, context).await,
    }
}

/// Prints each page as it arrives. `nothing` replaces a table without rows.
pub(super) async fn print<Page, R: Row>(
    mut pages: Pages<Page, AdminError>,
    mut rows: impl FnMut(Page) -> Vec<R>,
    mut out: Rows<Stdout>,
    nothing: &str,
) -> Result<Exit, Failure> {
    while let Some(page) = pages.next().await.map_err(incomplete)? {
        for row in rows(page) {
            if !out.print(&row)? {
                return Ok(Exit::Ok);
            }
        }
        out.flush()?;
    }
    out.end::<R>(nothing)?;
    Ok(Exit::Ok)
}

fn incomplete(error: AdminError) -> Failure {
    let cause = Failure::from(error);
    let what = format!("the report is incomplete: {}", cause.what);
    Failure { what, ..cause }
        .next("run it again once the shard has recovered: `quorate admin status`")
}
