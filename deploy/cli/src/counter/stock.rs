//! `quorate stock`: the stock of the context's own site.

mod count;
mod exact;
mod on_paper;
mod show;

use clap::{Args, Subcommand, ValueEnum};
use jiff::civil::Date;
use quorate_client::{Rpc, StockClient, Terminal};
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::{counter::with_unit, json, time::parse_date},
};
use quorate_proto::{
    ids::{ProductId, ProgramId, RequestId},
    v1::{
        AdjustStockRequest, AdjustmentReason, ChangeHeldRequest, ListSiteSalesRequest,
        ReceiveStockRequest, ResumeSalesRequest, SetHeldRequest, SetNoticeRequest, SiteSale,
        StatementLine, StockResponse, StopSalesRequest,
    },
};
use serde_json::{Value, json};

use crate::{
    counter::{
        args::NewRequest,
        goods::{self, Goods, Programs},
        terminal::peek_at_slips,
    },
    rows::{RowFormat, Rows},
    statement::StatementArgs,
};
use exact::Exact;
use on_paper::OnPaper;

#[derive(Debug, Subcommand)]
pub(crate) enum StockCommand {
    /// Enter received goods
    #[command(after_help = EXIT_CODES_HELP)]
    Receive {
        /// Units, up to 1,000,000, with decimals if the product has any
        #[arg(value_name = "N", allow_negative_numbers = true, value_parser = parse_quantity)]
        units: Exact,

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
        delta: Exact,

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
        units: Exact,

        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Hold fewer units, because tickets were used or given up; `sell --ticket` does this by itself
    #[command(after_help = EXIT_CODES_HELP)]
    Release {
        /// Units, up to 1,000,000
        #[arg(value_name = "N", allow_negative_numbers = true, value_parser = parse_quantity)]
        units: Exact,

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
    goods: Goods,
    programs: Programs,
    terminal: Terminal,
}

impl ChangeArgs {
    async fn read(self, context: &CliContext) -> Result<Change, Failure> {
        let terminal = context.terminal()?;
        let programs = Programs::read(&terminal, context).await?;
        let flags = Goods {
            program: self.program,
            product: self.product,
        };
        Ok(Change {
            id: self.request.id(&context.env),
            goods: programs.stocked(flags, goods::configured(self.program, context)?)?,
            programs,
            terminal,
        })
    }
}

impl Change {
    /// The request id and the product, as a message names them.
    fn fields(&self) -> (String, String) {
        (self.id.to_string(), self.goods.product_text())
    }

    /// A text that ends with a quantity, and the product's unit.
    fn with_unit(&self, text: &str) -> String {
        with_unit(text, self.programs.unit(&self.goods.product_text()))
    }

    /// Makes the change and prints the stock after it.
    async fn make<Message: Clone + Send + Sync>(
        &self,
        message: Message,
        method: impl for<'a> Rpc<'a, StockClient, Message, StockResponse>,
        headline: &str,
        context: &CliContext,
    ) -> Result<Exit, Failure> {
        let answer = self.send(message, method, context).await?;
        let slips = peek_at_slips(context);
        let on_paper = OnPaper::estimate(&slips, &self.programs, &self.terminal, context).await;
        self.print(
            headline,
            &answer,
            &self.to_json(&answer, &on_paper),
            &on_paper,
            context,
        )
    }

    async fn send<Message: Clone + Send + Sync>(
        &self,
        message: Message,
        method: impl for<'a> Rpc<'a, StockClient, Message, StockResponse>,
        context: &CliContext,
    ) -> Result<StockResponse, Failure> {
        Ok(self
            .terminal
            .write(self.id, message, method, context.time_limit)
            .await?)
    }

    fn to_json(&self, answer: &StockResponse, on_paper: &OnPaper) -> Value {
        let mut value = json::value(answer);
        if let Some(stock) = &answer.stock {
            value["stock"] = show::product_to_json(stock, self.goods.program, on_paper);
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
        context.output.print(value, |painter| {
            show::changed(
                headline,
                answer,
                (self.goods.program, &self.programs),
                on_paper,
                &context.time_zone,
                painter,
            )
        })?;
        Ok(Exit::Ok)
    }
}

fn parse_delta(text: &str) -> Result<Exact, &'static str> {
    let delta = Exact::parse(text).filter(|it| it.fits::<i32>());
    delta.ok_or("a change is a whole number with its sign, such as +2 or -5, or has up to 3 decimals after a point")
}

fn parse_quantity(text: &str) -> Result<Exact, &'static str> {
    parse_units(text).map_err(
        |_| "a quantity is a whole number, 1 or more, or has up to 3 decimals after a point",
    )
}

fn parse_units(text: &str) -> Result<Exact, &'static str> {
    let units = Exact::parse(text).filter(|it| it.fits::<u32>());
    units.ok_or("units are a whole number, 0 or more, or have up to 3 decimals after a point")
}

pub(crate) async fn run(command: StockCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        StockCommand::Receive { units, change } => {
            let change = change.read(context).await?;
            let (request_id, product) = change.fields();
            let (quantity, decimal_quantity) = units.fields();
            let message = ReceiveStockRequest {
                request_id,
                product,
                quantity,
                decimal_quantity,
            };
            let headline = change.with_unit(&format!("RECEIVED: {units}"));
            change
                .make(message, StockClient::receive_stock, &headline, context)
                .await
        }
        StockCommand::Count(args) => count::run(args, context).await,
        StockCommand::Adjust {
            delta,
            reason,
            note,
            change,
        } => {
            let change = change.read(context).await?;
            let (request_id, product) = change.fields();
            let reason = AdjustmentReason::from(reason).into();
            let headline = change.with_unit(&format!("ADJUSTED: {delta:+}"));
            let (delta, decimal_delta) = delta.fields();
            let message = AdjustStockRequest {
                request_id,
                product,
                delta,
                reason,
                note,
                decimal_delta,
            };
            change
                .make(message, StockClient::adjust_stock, &headline, context)
                .await
        }
        StockCommand::Hold { units, change } => {
            let change = change.read(context).await?;
            let (request_id, product) = change.fields();
            let (held, decimal_held) = units.fields();
            let message = SetHeldRequest {
                request_id,
                product,
                held,
                decimal_held,
            };
            let headline = change.with_unit(&format!("HELD: {units}"));
            change
                .make(message, StockClient::set_held, &headline, context)
                .await
        }
        StockCommand::Release { units, change } => {
            let change = change.read(context).await?;
            let (request_id, product) = change.fields();
            let (delta, decimal_delta) = (-units).fields();
            let message = ChangeHeldRequest {
                request_id,
                product,
                delta,
                decimal_delta,
            };
            let headline = change.with_unit(&format!("RELEASED: {units}"));
            change
                .make(message, StockClient::change_held, &headline, context)
                .await
        }
        StockCommand::Stop(change) => {
            let change = change.read(context).await?;
            let (request_id, product) = change.fields();
            let message = StopSalesRequest {
                request_id,
                product,
            };
            let headline = "STOPPED: the public sees that the sale is stopped";
            change
                .make(message, StockClient::stop_sales, headline, context)
                .await
        }
        StockCommand::Resume(change) => {
            let change = change.read(context).await?;
            let (request_id, product) = change.fields();
            let message = ResumeSalesRequest {
                request_id,
                product,
            };
            let headline = "RESUMED: the public sees the stock again";
            change
                .make(message, StockClient::resume_sales, headline, context)
                .await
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
    context.output.print(&value, |painter| {
        show::site(&site, &programs, &on_paper, &context.time_zone, painter)
    })?;
    Ok(Exit::Ok)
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
    let id = request.id(&context.env);
    let message = SetNoticeRequest {
        request_id: id.to_string(),
        notice: notice.to_owned(),
    };
    let method = StockClient::set_notice;
    let answer = context
        .terminal()?
        .write(id, message, method, context.time_limit)
        .await?;
    context
        .output
        .print_message(&answer, |painter| show::notice(&answer, notice, painter))?;
    Ok(Exit::Ok)
}

async fn sales(
    date: Option<Date>,
    only: Option<ProgramId>,
    format: Option<RowFormat>,
    context: &CliContext,
) -> Result<Exit, Failure> {
    // The day is that of this program.
    let program = goods::configured(only, context)?;
    // A gateway of an earlier release does not name the program of a sale.
    let is_shown = |sale: &&SiteSale| {
        only.is_none_or(|id| sale.program.is_empty() || sale.program == id.as_str())
    };
    let request = ListSiteSalesRequest {
        date: date.map_or_else(String::new, |date| date.to_string()),
        program: program.map_or_else(String::new, |id| id.to_string()),
    };
    let method = StockClient::list_site_sales;
    let terminal = context.terminal()?;
    let mut pages = terminal.pages(request, method, context.time_limit).await?;
    let mut out = Rows::to_stdout(context.output, format, &context.time_zone)?;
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
                    assert_eq!(read, Exact::whole(delta))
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
