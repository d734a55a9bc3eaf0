//! `quorate stock`: the stock of the context's own site.

mod count;
mod on_paper;
mod show;

use clap::{Args, Subcommand, ValueEnum};
use jiff::civil::Date;
use quorate_client::{StockClient, StockQuantity, Terminal};
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::{json, output::with_unit, time::parse_date},
};
use quorate_proto::{
    ids::{ProductId, ProgramId, RequestId},
    v1::{AdjustmentReason, ListSiteSalesRequest, SiteSale, StatementLine, StockResponse},
};
use serde_json::{Value, json};

use crate::{
    counter::{
        args::NewRequest,
        goods::{self, Programs},
        terminal::peek_at_slips,
    },
    rows::{RowFormat, Rows},
    statement::StatementArgs,
};
use on_paper::OnPaper;

#[derive(Debug, Subcommand)]
pub(crate) enum StockCommand {
    /// Enter received goods
    #[command(after_help = EXIT_CODES_HELP)]
    Receive {
        /// Units, up to 1,000,000, with decimals if the product has any
        #[arg(value_name = "N", allow_negative_numbers = true, value_parser = parse_quantity)]
        units: StockQuantity,

        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Enter how many units are on the shelf; allows for this terminal's waiting slips
    #[command(after_help = EXIT_CODES_HELP)]
    Count(count::CountArgs),
    /// Correct the stock by a number of units, such as `adjust -3 --reason damaged`
    #[command(after_help = EXIT_CODES_HELP)]
    Adjust {
        /// Units more or less, such as +2, -5 or -0.25
        #[arg(value_name = "±N", allow_negative_numbers = true, value_parser = parse_delta)]
        delta: StockQuantity,

        /// Why
        #[arg(long, value_enum)]
        reason: Reason,

        /// An explanation; needed with `--reason other`
        #[arg(
            long,
            value_name = "TEXT",
            default_value = "",
            hide_default_value = true
        )]
        note: String,

        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Reserve units for the number tickets that were given out
    #[command(after_help = EXIT_CODES_HELP)]
    Hold {
        /// Units, 0 to 1,000,000
        #[arg(value_name = "N", allow_negative_numbers = true, value_parser = parse_units)]
        units: StockQuantity,

        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Hold fewer units, because tickets were used or given up; `sell --ticket` does this by itself
    #[command(after_help = EXIT_CODES_HELP)]
    Release {
        /// Units, up to 1,000,000
        #[arg(value_name = "N", allow_negative_numbers = true, value_parser = parse_quantity)]
        units: StockQuantity,

        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Stop the sale; the public sees it at once
    #[command(after_help = EXIT_CODES_HELP)]
    Stop(ChangeArgs),
    /// Resume the sale
    #[command(after_help = EXIT_CODES_HELP)]
    Resume(ChangeArgs),
    /// Publish a notice, such as "tickets from 08:30"; an empty text removes it
    #[command(after_help = EXIT_CODES_HELP)]
    Notice {
        /// At most 200 bytes
        text: String,

        #[command(flatten)]
        request: NewRequest,
    },
    /// Show the stock, and what this terminal's waiting slips will change
    Show {
        /// Only the products of this program [default: those of all]
        #[arg(long, value_name = "ID")]
        program: Option<ProgramId>,
    },
    /// List the site's own sales of a day, oldest first
    Sales {
        /// Today or yesterday, such as 2020-03-11 [default: today]
        #[arg(long, value_name = "DATE", value_parser = parse_date)]
        date: Option<Date>,

        /// Only the sales of this program [default: those of all]
        #[arg(long, value_name = "ID")]
        program: Option<ProgramId>,

        /// How rows are printed [default: as -o says]
        #[arg(long, value_name = "FORMAT", value_enum)]
        format: Option<RowFormat>,
    },
    /// Show what the site had, received, sold and has left, today or in any period of the last 400 days
    Statement(StatementArgs),
}

/// The product, and the id of the request.
#[derive(Args, Debug)]
pub(crate) struct ChangeArgs {
    /// The program [default: the context's, or the cluster's default]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,

    /// The product [default: the program's first]
    #[arg(long, value_name = "ID")]
    product: Option<ProductId>,

    #[command(flatten)]
    request: NewRequest,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Reason {
    /// Counted again
    Counted,
    /// Damaged goods
    Damaged,
    /// Given back to the supplier
    Returned,
    /// Given to, or taken from, another site
    Transferred,
    /// Explained by the note
    Other,
}

/// A change that is about to be made.
struct Change {
    id: RequestId,
    program: Option<ProgramId>,
    product: ProductId,
    programs: Programs,
    terminal: Terminal,
}

impl ChangeArgs {
    async fn read(self, context: &CliContext) -> Result<Change, Failure> {
        let terminal = context.terminal()?;
        let programs = Programs::read(&terminal, context).await?;
        let configured = goods::configured(self.program, context)?;
        let (program, product) = programs.stocked(self.program, self.product, configured)?;
        Ok(Change {
            id: self.request.id(&context.env),
            program,
            product,
            programs,
            terminal,
        })
    }
}

impl Change {
    const fn parts(&self) -> (&Terminal, RequestId, ProductId) {
        (&self.terminal, self.id, self.product)
    }

    /// A quantity with the product's unit.
    fn with_unit(&self, text: &str) -> String {
        with_unit(text, self.programs.unit(self.product.as_str()))
    }

    /// Prints the stock after the change.
    async fn show(
        &self,
        headline: &str,
        answer: &StockResponse,
        context: &CliContext,
    ) -> Result<Exit, Failure> {
        let slips = peek_at_slips(context);
        let on_paper = OnPaper::estimate(&slips, &self.programs, &self.terminal, context).await;
        let value = self.to_json(answer, &on_paper);
        self.print(headline, answer, &value, &on_paper, context)
    }

    fn to_json(&self, answer: &StockResponse, on_paper: &OnPaper) -> Value {
        let mut value = json::value(answer);
        if let Some(stock) = &answer.stock {
            value["stock"] = show::product_to_json(stock, self.program, on_paper);
        }
        value
    }

    fn print(
        &self,
        headline: &str,
        answer: &StockResponse,
        value: &Value,
        on_paper: &OnPaper,
        context: &CliContext,
    ) -> Result<Exit, Failure> {
        context.output.show(value, |painter| {
            show::changed(
                headline,
                answer,
                (self.program, &self.programs),
                on_paper,
                &context.time_zone,
                painter,
            )
        })
    }
}

fn parse_delta(text: &str) -> Result<StockQuantity, &'static str> {
    let delta = StockQuantity::parse(text).filter(|it| it.fits::<i32>());
    delta.ok_or("a change is a whole number with its sign, such as +2 or -5, or has up to 3 decimals after a point")
}

fn parse_quantity(text: &str) -> Result<StockQuantity, &'static str> {
    parse_units(text).map_err(
        |_| "a quantity is a whole number, 1 or more, or has up to 3 decimals after a point",
    )
}

fn parse_units(text: &str) -> Result<StockQuantity, &'static str> {
    let units = StockQuantity::parse(text).filter(|it| it.fits::<u32>());
    units.ok_or("units are a whole number, 0 or more, or have up to 3 decimals after a point")
}

pub(crate) async fn run(command: StockCommand, context: &CliContext) -> Result<Exit, Failure> {
    let limit = context.time_limit;
    match command {
        StockCommand::Receive { units, change } => {
            let change = change.read(context).await?;
            let (terminal, id, product) = change.parts();
            let answer = terminal.receive_stock(id, product, units, limit);
            let headline = change.with_unit(&format!("RECEIVED: {units}"));
            change.show(&headline, &answer.await?, context).await
        }
        StockCommand::Count(args) => count::run(args, context).await,
        StockCommand::Adjust {
            delta,
            reason,
            note,
            change,
        } => {
            let change = change.read(context).await?;
            let (terminal, id, product) = change.parts();
            let answer = terminal.adjust_stock(id, product, delta, reason.into(), &note, limit);
            let headline = change.with_unit(&format!("ADJUSTED: {delta:+}"));
            change.show(&headline, &answer.await?, context).await
        }
        StockCommand::Hold { units, change } => {
            let change = change.read(context).await?;
            let (terminal, id, product) = change.parts();
            let answer = terminal.set_held(id, product, units, limit);
            let headline = change.with_unit(&format!("HELD: {units}"));
            change.show(&headline, &answer.await?, context).await
        }
        StockCommand::Release { units, change } => {
            let change = change.read(context).await?;
            let (terminal, id, product) = change.parts();
            let answer = terminal.change_held(id, product, -units, limit);
            let headline = change.with_unit(&format!("RELEASED: {units}"));
            change.show(&headline, &answer.await?, context).await
        }
        StockCommand::Stop(change) => {
            let change = change.read(context).await?;
            let answer = change.terminal.stop_sales(change.id, change.product, limit);
            let headline = "STOPPED: the public sees that the sale is stopped";
            change.show(headline, &answer.await?, context).await
        }
        StockCommand::Resume(change) => {
            let change = change.read(context).await?;
            let answer = change
                .terminal
                .resume_sales(change.id, change.product, limit);
            let headline = "RESUMED: the public sees the stock again";
            change.show(headline, &answer.await?, context).await
        }
        StockCommand::Notice { text, request } => set_notice(&text, request, context).await,
        StockCommand::Show { program } => show_site(program, context).await,
        StockCommand::Sales {
            date,
            program,
            format,
        } => sales(date, program, format, context).await,
        StockCommand::Statement(args) => show_statement(&args, context).await,
    }
}

async fn show_site(only: Option<ProgramId>, context: &CliContext) -> Result<Exit, Failure> {
    let terminal = context.terminal()?;
    let programs = Programs::read(&terminal, context).await?;
    let only = only.map(|id| programs.find(Some(id))).transpose()?;
    let is_shown = |product: &str| only.is_none_or(|program| goods::has_product(program, product));
    let slips = peek_at_slips(context);
    let mut on_paper = OnPaper::estimate(&slips, &programs, &terminal, context).await;
    on_paper.0.retain(|product, _| is_shown(product));
    let mut site = terminal.stock(context.time_limit).await?;
    site.products.retain(|stock| is_shown(&stock.product));
    let products = site.products.iter();
    let products =
        products.map(|it| show::product_to_json(it, programs.of_product(&it.product), &on_paper));
    let mut value = json::value(&site);
    value["products"] = products.collect();
    value["waiting_slips"] = json!(slips.waiting());
    context.output.show(&value, |painter| {
        show::site(&site, &programs, &on_paper, &context.time_zone, painter)
    })
}

async fn show_statement(args: &StatementArgs, context: &CliContext) -> Result<Exit, Failure> {
    let terminal = context.terminal()?;
    let answer = terminal
        .statement(args.request(), context.time_limit)
        .await?;
    let mut out = args.output(context)?;
    for line in &answer.lines {
        out.print(line)?;
    }
    out.end::<StatementLine>(args.nothing())?;
    Ok(Exit::Ok)
}

async fn set_notice(
    notice: &str,
    request: NewRequest,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let (terminal, id) = (context.terminal()?, request.id(&context.env));
    let answer = terminal.set_notice(id, notice, context.time_limit).await?;
    context.show(&answer, |painter| show::notice(&answer, notice, painter))
}

async fn sales(
    date: Option<Date>,
    only: Option<ProgramId>,
    format: Option<RowFormat>,
    context: &CliContext,
) -> Result<Exit, Failure> {
    // The day is that of this program.
    let program = goods::configured(only, context)?;
    let is_shown = |sale: &&SiteSale| only.is_none_or(|id| sale.program == id.as_str());
    let request = ListSiteSalesRequest {
        date: date.map_or_else(String::new, |date| date.to_string()),
        program: program.map_or_else(String::new, |id| id.to_string()),
    };
    let method = StockClient::list_site_sales;
    let terminal = context.terminal()?;
    let mut pages = terminal.pages(request, method, context.time_limit).await?;
    let mut out = Rows::to_stdout(format, context)?;
    while let Some(page) = pages.next().await? {
        for sale in page.sales.iter().filter(is_shown) {
            if !out.print(sale)? {
                return Ok(Exit::Ok);
            }
        }
    }
    out.end::<SiteSale>("nothing sold on that day")?;
    Ok(Exit::Ok)
}

impl From<Reason> for AdjustmentReason {
    fn from(reason: Reason) -> Self {
        match reason {
            Reason::Counted => Self::Counted,
            Reason::Damaged => Self::Damaged,
            Reason::Returned => Self::Returned,
            Reason::Transferred => Self::Transferred,
            Reason::Other => Self::Other,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use clap::Parser as _;

    use super::*;

    #[derive(Debug, clap::Parser)]
    struct Line {
        #[command(subcommand)]
        command: StockCommand,
    }

    fn parse(line: &str) -> Result<StockCommand, String> {
        let words = ["stock"].into_iter().chain(line.split(' '));
        let line = Line::try_parse_from(words).map_err(|error| error.to_string())?;
        Ok(line.command)
    }

    #[test]
    fn signs_are_numbers_and_not_options() {
        for (line, delta) in [
            ("adjust -5 --reason damaged", -5),
            ("adjust +2 --reason counted", 2),
        ] {
            match parse(line) {
                Ok(StockCommand::Adjust { delta: read, .. }) => {
                    assert_eq!(read, StockQuantity::from(delta))
                }
                other => panic!("{line}: {other:?}"),
            }
        }
    }

    #[test]
    fn errors_name_the_wrong_argument() {
        for (line, word) in [
            ("receive many", "whole number"),
            ("receive -1", "whole number"),
            ("adjust 5", "--reason"),
            ("adjust five --reason counted", "sign"),
            ("adjust 5 --reason stolen", "damaged"),
            ("hold -1", "0 or more"),
            ("receive 5 --product Kf94!", "--product"),
            ("receive 5 --request-id 17", "--request-id"),
            ("sales --date 11.3.", "2020-03-11"),
            ("sell 5", "unrecognized subcommand"),
        ] {
            let error = parse(line).unwrap_err();
            assert!(error.contains(word), "{line}: {error}");
        }
    }
}
