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
use quorate_client::{AdminError, Pages};
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::time::parse_date,
};

use crate::{
    erased::{self, Coverage, Source},
    rows::{Row, RowFormat, Rows},
};

#[derive(Debug, Subcommand)]
pub(crate) enum ReportCommand {
    /// Sales that exceeded the ration, on paper or under an exception: where, when, by how much
    #[command(after_help = EXIT_CODES_HELP)]
    OverQuota(flagged::FlaggedArgs),
    /// Every recorded sale that would have been denied as an ordinary online request: where, what and why
    #[command(after_help = EXIT_CODES_HELP)]
    Irregular(flagged::FlaggedArgs),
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
    /// First day, such as 2020-03-09, in the context's time zone; the report fails if that day is erased [default: the first complete day]
    #[arg(long, value_name = "DATE", value_parser = parse_date)]
    from: Option<Date>,

    /// Last day, inclusive
    #[arg(long, value_name = "DATE", value_parser = parse_date)]
    to: Option<Date>,

    /// How rows are printed [default: as -o says]
    #[arg(long, value_name = "FORMAT", value_enum)]
    format: Option<RowFormat>,
}

impl ReportArgs {
    /// Fails if the named days are in the wrong order, or erased.
    async fn coverage(&self, source: Source, context: &CliContext) -> Result<Coverage, Failure> {
        if let Some((from, to)) = self.from.zip(self.to).filter(|(from, to)| from > to) {
            let what = format!("the first day, {from}, is after the last, {to}");
            return Err(Failure::usage(what).next("exchange --from and --to"));
        }
        let operator = context.operator()?;
        erased::coverage(source, [self.from, self.to], &operator, context).await
    }

    /// The first and the last day, as in a request.
    fn dates(&self, coverage: &Coverage) -> [String; 2] {
        [self.from.or(coverage.complete_from), self.to]
            .map(|date| date.map(|it| it.to_string()).unwrap_or_default())
    }

    fn output(&self, coverage: &Coverage, context: &CliContext) -> Result<Rows<Stdout>, Failure> {
        let out = Rows::to_stdout(self.format, context)?;
        Ok(out.beginning(coverage.complete_from))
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
    Failure::from(error)
        .with_effect("the report is incomplete")
        .next("run it again; if that fails too, see `quorate admin status`")
}
