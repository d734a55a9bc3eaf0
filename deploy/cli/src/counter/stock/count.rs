//! `quorate stock count`: enters the number on the shelf, so that it stays right when waiting slips are handed in.

use std::time::Duration;

use clap::Args;
use quorate_client::StockQuantity;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::v1::{AdjustmentReason, ProductStock, StockResponse};
use serde_json::json;

use super::{ChangeArgs, on_paper::OnPaper, parse_units};
use crate::counter::terminal;

/// A sale is in its site's stock within a second. The count waits for those that were made or handed in just before it.
const SALES_ARRIVE_WITHIN: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
pub(crate) struct CountArgs {
    /// Units on the shelf, those held for tickets included
    #[arg(value_name = "N", allow_negative_numbers = true, value_parser = parse_units)]
    units: StockQuantity,

    /// Units that were sold on a list or on another terminal's slips, and are not uploaded yet
    #[arg(long, value_name = "N", default_value = "0", allow_negative_numbers = true, value_parser = parse_units)]
    not_uploaded: StockQuantity,

    #[command(flatten)]
    change: ChangeArgs,
}

pub(super) async fn run(args: CountArgs, context: &CliContext) -> Result<Exit, Failure> {
    let change = args.change.read(context).await?;
    let (programs, (terminal, id, product)) = (&change.programs, change.parts());
    context.env.sleep(SALES_ARRIVE_WITHIN).await;
    let slips = terminal::read_slips(context)?;
    let on_paper = OnPaper::read(&slips, programs, terminal, context).await?;
    let stocks = terminal.stock(context.time_limit).await?.products;
    let before = stocks.into_iter().find(|it| it.product == product.as_str());
    let before = before.unwrap_or_else(|| ProductStock {
        product: product.to_string(),
        ..ProductStock::default()
    });
    let unrecorded = on_paper.of_product(product.as_str()).units + args.not_uploaded;
    let delta = args.units + unrecorded - StockQuantity::on_hand(&before);
    if !delta.fits::<i32>() {
        return Err(Failure::usage("the count is too far from the stock"));
    }
    let (answer, result) = if delta == StockQuantity::default() {
        let unchanged = StockResponse {
            stock: Some(before),
            request_id: change.id.to_string(),
            ..StockResponse::default()
        };
        (unchanged, "as expected".to_owned())
    } else {
        let (reason, limit) = (AdjustmentReason::Counted, context.time_limit);
        let answer = terminal
            .adjust_stock(id, product, delta, reason, "", limit)
            .await?;
        (answer, format!("adjusted by {delta:+}"))
    };
    let mut value = change.to_json(&answer, &on_paper);
    value["counted"] = json!(args.units.units());
    value["delta"] = json!(delta.units());
    if answer.stock.as_ref().is_some_and(|it| it.decimal.is_some()) {
        value["decimal_counted"] = json!(args.units.to_string());
        value["decimal_delta"] = json!(delta.to_string());
    }
    let counted = change.with_unit(&args.units.to_string());
    let headline = format!("COUNTED: {counted} on the shelf, {result}");
    change.print(&headline, &answer, &value, &on_paper, context)
}
