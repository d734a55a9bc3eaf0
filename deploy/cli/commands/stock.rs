//! `quorate stock`: the stock of the context's own site.

mod show;

use clap::{Args, Subcommand, ValueEnum};
use jiff::civil::Date;
use quorate_client::{Rpc, StockClient};
use quorate_proto::{
    ids::{ProductId, RequestId},
    v1::{
        AdjustStockRequest, AdjustmentReason, GetStockRequest, ListSiteSalesRequest,
        ReceiveStockRequest, ResumeSalesRequest, SetHeldRequest, SetNoticeRequest, SiteSale,
        StockResponse, StopSalesRequest,
    },
};

use crate::{
    commands::args::{NewRequest, parse_quantity},
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::{
        rows::{RowFormat, Rows},
        time::parse_date,
    },
};

#[derive(Debug, Subcommand)]
pub(crate) enum StockCommand {
    /// Enter received goods
    #[command(after_help = EXIT_CODES_HELP)]
    Receive {
        /// Units, 1 to 1,000,000
        #[arg(value_name = "N", allow_negative_numbers = true, value_parser = parse_quantity)]
        units: u32,

        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Correct the count, such as `adjust -3 --reason damaged`
    #[command(after_help = EXIT_CODES_HELP)]
    Adjust {
        /// Units more or less, such as +2 or -5
        #[arg(value_name = "±N", allow_negative_numbers = true, value_parser = parse_delta)]
        delta: i32,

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
        #[arg(value_name = "N", allow_negative_numbers = true, value_parser = parse_held)]
        units: u32,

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
    /// Show the stock
    Show,
    /// List the site's own sales of a day, oldest first
    Sales {
        /// Today or yesterday, such as 2020-03-11 [default: today]
        #[arg(long, value_name = "DATE", value_parser = parse_date)]
        date: Option<Date>,

        /// How rows are printed [default: as -o says]
        #[arg(long, value_name = "FORMAT", value_enum)]
        format: Option<RowFormat>,
    },
}

/// The product, and the id of the request.
#[derive(Args, Debug)]
pub(crate) struct ChangeArgs {
    /// The product [default: the first of the first program, by id]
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

impl ChangeArgs {
    /// The id of the request, and the product as a message names it.
    fn read(self, context: &CliContext) -> (RequestId, String) {
        let product = self.product.map_or_else(String::new, |id| id.to_string());
        (self.request.id(&context.env), product)
    }
}

fn parse_delta(text: &str) -> Result<i32, &'static str> {
    text.parse()
        .map_err(|_| "a change is a whole number with its sign, such as +2 or -5")
}

fn parse_held(text: &str) -> Result<u32, &'static str> {
    text.parse()
        .map_err(|_| "the units held are a whole number, 0 or more")
}

pub(crate) async fn run(command: StockCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        StockCommand::Receive { units, change } => {
            let (id, product) = change.read(context);
            let message = ReceiveStockRequest {
                request_id: id.to_string(),
                product,
                quantity: units,
            };
            let headline = format!("RECEIVED: {units}");
            change_stock(id, message, StockClient::receive_stock, &headline, context).await
        }
        StockCommand::Adjust {
            delta,
            reason,
            note,
            change,
        } => {
            let (id, product) = change.read(context);
            let message = AdjustStockRequest {
                request_id: id.to_string(),
                product,
                delta,
                reason: AdjustmentReason::from(reason).into(),
                note,
            };
            let headline = format!("ADJUSTED: {delta:+}");
            change_stock(id, message, StockClient::adjust_stock, &headline, context).await
        }
        StockCommand::Hold { units, change } => {
            let (id, product) = change.read(context);
            let message = SetHeldRequest {
                request_id: id.to_string(),
                product,
                held: units,
            };
            let headline = format!("HELD: {units}");
            change_stock(id, message, StockClient::set_held, &headline, context).await
        }
        StockCommand::Stop(change) => {
            let (id, product) = change.read(context);
            let message = StopSalesRequest {
                request_id: id.to_string(),
                product,
            };
            let headline = "STOPPED: the public sees that the sale is stopped";
            change_stock(id, message, StockClient::stop_sales, headline, context).await
        }
        StockCommand::Resume(change) => {
            let (id, product) = change.read(context);
            let message = ResumeSalesRequest {
                request_id: id.to_string(),
                product,
            };
            let headline = "RESUMED: the public sees the stock again";
            change_stock(id, message, StockClient::resume_sales, headline, context).await
        }
        StockCommand::Notice { text, request } => set_notice(&text, request, context).await,
        StockCommand::Show => {
            let method = StockClient::get_stock;
            let stock = context
                .terminal()?
                .read(GetStockRequest {}, method, context.time_limit)
                .await?;
            context.output.print_message(&stock, |painter| {
                show::site(&stock, &context.time_zone, painter)
            })?;
            Ok(Exit::Ok)
        }
        StockCommand::Sales { date, format } => sales(date, format, context).await,
    }
}

/// Makes a change and prints the stock after it.
async fn change_stock<Message: Clone + Send + Sync>(
    request_id: RequestId,
    message: Message,
    method: impl for<'a> Rpc<'a, StockClient, Message, StockResponse>,
    headline: &str,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let terminal = context.terminal()?;
    let answer = terminal.write(request_id, message, method, context.time_limit);
    let answer = answer.await?;
    context.output.print_message(&answer, |painter| {
        show::changed(headline, &answer, &context.time_zone, painter)
    })?;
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
    format: Option<RowFormat>,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let request = ListSiteSalesRequest {
        date: date.map_or_else(String::new, |date| date.to_string()),
        program: String::new(),
    };
    let method = StockClient::list_site_sales;
    let terminal = context.terminal()?;
    let mut pages = terminal.pages(request, method, context.time_limit).await?;
    let mut out = Rows::to_stdout(context.output, format, &context.time_zone);
    while let Some(page) = pages.next().await? {
        for sale in &page.sales {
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
                Ok(StockCommand::Adjust { delta: read, .. }) => assert_eq!(read, delta),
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
