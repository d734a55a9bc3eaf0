//! `quorate stock count`: enters the number on the shelf, so that it stays right when waiting slips are handed in.

use std::time::Duration;

use clap::Args;
use quorate_client::StockClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::v1::{AdjustStockRequest, AdjustmentReason, ProductStock, StockResponse};
use serde_json::json;

use super::{Change, ChangeArgs, exact::Exact, on_paper::OnPaper, parse_units};
use crate::counter::terminal;

/// A sale is in its site's stock within a second. The count waits for those that were made or handed in just before it.
const SALES_ARRIVE_WITHIN: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
pub(crate) struct CountArgs {
    /// Units on the shelf, those held for tickets included
    #[arg(value_name = "N", allow_negative_numbers = true, value_parser = parse_units)]
    units: Exact,

    /// Units that were sold on a list or on another terminal's slips, and are not uploaded yet
    #[arg(long, value_name = "N", default_value = "0", allow_negative_numbers = true, value_parser = parse_units)]
    not_uploaded: Exact,

    #[command(flatten)]
    change: ChangeArgs,
}

pub(super) async fn run(args: CountArgs, context: &CliContext) -> Result<Exit, Failure> {
    let change = args.change.read(context).await?;
    let Change {
        terminal, programs, ..
    } = &change;
    let product = change.goods.product_text();
    if product.is_empty() {
        return Err(
            Failure::usage("the gateway names no products").next("choose one with --product")
        );
    }
    context.env.sleep(SALES_ARRIVE_WITHIN).await;
    let slips = terminal::read_slips(context)?;
    let on_paper = OnPaper::read(&slips, programs, terminal, context).await?;
    let stocks = terminal.stock(context.time_limit).await?.products;
    let before = stocks.into_iter().find(|it| it.product == product);
    let before = before.unwrap_or_else(|| ProductStock {
        product: product.clone(),
        ..ProductStock::default()
    });
    let unrecorded = on_paper.of_product(&product).units + args.not_uploaded;
    let delta = args.units + unrecorded - Exact::on_hand(&before);
    if !delta.fits::<i32>() {
        return Err(Failure::usage("the count is too far from the stock"));
    }
    let (answer, result) = if delta == Exact::default() {
        let unchanged = StockResponse {
            stock: Some(before),
            request_id: change.id.to_string(),
            ..StockResponse::default()
        };
        (unchanged, "as expected".to_owned())
    } else {
        let (whole, decimal_delta) = delta.fields();
        let message = AdjustStockRequest {
            request_id: change.id.to_string(),
            product,
            delta: whole,
            reason: AdjustmentReason::Counted.into(),
            note: String::new(),
            decimal_delta,
        };
        let answer = change
            .send(message, StockClient::adjust_stock, context)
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
