//! `quorate check`, `sell`, `void` and `history`: the sales of the context's terminal.

use clap::Args;

use crate::{
    commands::args::{NewRequest, PersonArgs, RecordedSaleArgs, SaleArgs},
    context::CliContext,
    exit::{Exit, Failure},
    ui::show,
};

#[derive(Args, Debug)]
pub(crate) struct SellArgs {
    #[command(flatten)]
    sale: SaleArgs,

    #[command(flatten)]
    request: NewRequest,
}

#[derive(Args, Debug)]
pub(crate) struct VoidArgs {
    #[command(flatten)]
    sale: RecordedSaleArgs,

    #[command(flatten)]
    request: NewRequest,
}

/// Asks whether a sale would be granted.
pub(crate) async fn check(args: SaleArgs, context: &CliContext) -> Result<Exit, Failure> {
    let sale = args.read(context)?;
    let terminal = context.terminal()?;
    let verdict = terminal.check(&sale, context.time_limit).await?;
    context.output.print_message(&verdict, |painter| {
        show::check(&verdict, sale.quantity, &context.time_zone, painter)
    })?;
    Ok(Exit::granted(verdict.is_granted()))
}

/// Decides and records a sale.
pub(crate) async fn sell(args: SellArgs, context: &CliContext) -> Result<Exit, Failure> {
    let sale = args.sale.read(context)?;
    let request_id = args.request.id(&context.env);
    let terminal = context.terminal()?;
    let answer = terminal.record(request_id, &sale, context.time_limit);
    let answer = answer.await?;
    context.output.print_message(&answer, |painter| {
        show::sale(&answer, sale.quantity, &context.time_zone, painter)
    })?;
    Ok(Exit::granted(answer.is_granted()))
}

/// Undoes a sale of this site, on the day of that sale.
pub(crate) async fn void(args: VoidArgs, context: &CliContext) -> Result<Exit, Failure> {
    let sale = args.sale.read(context)?;
    let request_id = args.request.id(&context.env);
    let terminal = context.terminal()?;
    let answer = terminal.void(request_id, &sale, context.time_limit);
    let answer = answer.await?;
    context.output.print_message(&answer, |painter| {
        show::void(&answer, &context.time_zone, painter)
    })?;
    Ok(Exit::granted(answer.voided))
}

/// Lists what a person bought inside the retention time.
pub(crate) async fn history(args: PersonArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (citizen, program) = args.read(context)?;
    let terminal = context.terminal()?;
    let sales = terminal.list(&citizen, program, context.time_limit).await?;
    if sales.incomplete {
        tracing::warn!("there are too many sales for this list; `quorate admin history` shows all");
    }
    context.output.print_message(&sales, |painter| {
        show::history(&sales, &context.time_zone, painter)
    })?;
    Ok(Exit::Ok)
}
