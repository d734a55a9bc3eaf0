//! `quorate check`, `sell`, `void` and `history`: the sales of the context's terminal.

use clap::Args;
use quorate_client::{Order, ReadError, RecordedSale};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    quantity::with_largest_sale,
    ui::show,
};

use crate::counter::{
    args::{ClerkArgs, NewRequest, PersonArgs, RecordedSaleArgs, SaleArgs},
    goods::{self, Goods},
    sold::{self, goods_of},
    terminal::{self, undo},
    ticket::TicketArg,
};

#[derive(Args, Debug)]
pub(crate) struct SellArgs {
    #[command(flatten)]
    sale: SaleArgs,

    #[command(flatten)]
    clerk: ClerkArgs,

    #[command(flatten)]
    ticket: TicketArg,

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
    let terminal = context.terminal()?;
    let program = goods::program(args.program, &terminal, context).await?;
    let typed = args.typed(program, context)?;
    let login = terminal.log_in(context.time_limit).await;
    let stored = || terminal::peek_at_slips(context).summary(program).cloned();
    let summary = if login.is_ok() {
        terminal.known_program(program)
    } else {
        stored()
    };
    let order = typed.under(summary.as_ref())?;
    login.map_err(|error| unanswered(ReadError::Session(error), &order, context))?;
    let verdict = match terminal.check_order(&order, context.time_limit).await {
        Ok(verdict) => verdict,
        Err(error) => {
            let failure = unanswered(error, &order, context);
            return Err(with_largest_sale(failure, program, &terminal, context.time_limit).await);
        }
    };
    terminal::note_verdict(None, &order, &verdict, &terminal, context);
    if terminal::peek_at_slips(context).has_waiting_slip_of(&order.sale, terminal.identity()) {
        tracing::warn!(
            "this answer may not count a slip of this customer that waits here; a sale counts it"
        );
    }
    let (goods, summary) = (
        goods_of(&order.sale, &terminal),
        summary.unwrap_or_default(),
    );
    let asked = goods.named(order.all_lines());
    let text = |_| {
        context
            .counter(&summary)
            .check(&verdict, &asked, goods.facts())
    };
    context.output.print(&goods.with(&verdict), text)?;
    Ok(Exit::granted(verdict.is_granted()))
}

/// A check that no gateway answered, with what the stored rule says.
fn unanswered(error: ReadError, order: &Order, context: &CliContext) -> Failure {
    let is_outage = error.outage().is_some();
    let mut failure = Failure::from(error);
    if is_outage {
        let objections = terminal::review(order, context).objections;
        for objection in objections {
            failure.what += &format!("; known without a gateway: {objection}");
        }
    }
    failure
}

/// Decides and records a sale.
pub(crate) async fn sell(args: SellArgs, context: &CliContext) -> Result<Exit, Failure> {
    let terminal = context.terminal()?;
    let program = goods::program(args.sale.program, &terminal, context).await?;
    let typed = args.sale.typed(program, context)?;
    let summary = goods::summary(program, &terminal, context).await?;
    let order = typed.to_sell(summary.as_ref(), args.clerk)?;
    let request_id = args.request.id(&context.env);
    let limit = context.time_limit;
    terminal::count_waiting_slips(request_id, &order, &terminal, context).await?;
    let answer = match terminal.record_order(request_id, &order, limit).await {
        Ok(answer) => answer,
        Err(error) => return Err(with_largest_sale(error.into(), program, &terminal, limit).await),
    };
    let ticket = args.ticket.of(request_id, &order);
    if let Some(verdict) = answer
        .verdict
        .as_ref()
        .filter(|_| answer.undone_at.or(answer.settled_at).is_none())
    {
        terminal::note_verdict(Some(request_id), &order, verdict, &terminal, context);
    }
    sold::print(&answer, &order, None, ticket, &terminal, context).await
}

/// Undoes a sale of this site, on the day of that sale, or a slip that waits on this terminal.
pub(crate) async fn void(args: VoidArgs, context: &CliContext) -> Result<Exit, Failure> {
    let request_id = args.request.id(&context.env);
    let (named, sale_id) = (args.sale.person.program, args.sale.sale);
    let slips = terminal::peek_at_slips(context);
    if undo::is_in_journal(&slips, sale_id, args.sale.person.citizen.is_given()) {
        args.sale.person.citizen.skip(context)?;
        return undo::run(sale_id, request_id, context).await;
    }
    let terminal = context.terminal()?;
    let named = named.or_else(|| slips.program_of(sale_id));
    let program = goods::program(named, &terminal, context).await?;
    let is_open = slips.open_sales().iter().any(|it| it.sale == sale_id);
    let typed = args.sale.person.citizen.typed(context).map_err(|failure| match is_open {
        true => failure.next(format!(
            "`quorate settle --sale {sale_id} --qty 0` ends an open sale without the ID, also in an outage"
        )),
        false => failure,
    })?;
    let summary = goods::summary(program, &terminal, context).await?;
    let sale = RecordedSale {
        citizen: typed.under(summary.as_ref()),
        program,
        request_id: sale_id,
    };
    let answer = terminal.void(request_id, &sale, context.time_limit);
    let answer = answer.await?;
    if answer.voided {
        terminal::note_void(&sale, request_id, &answer, &slips, &terminal, context);
    }
    let goods = Goods::of_program(program);
    let text = |_| {
        context
            .counter(&summary.unwrap_or_default())
            .void(&answer, goods.facts())
    };
    context.output.print(&goods.with(&answer), text)?;
    Ok(Exit::granted(answer.voided))
}

/// Lists what a person bought inside the retention time.
pub(crate) async fn history(args: PersonArgs, context: &CliContext) -> Result<Exit, Failure> {
    let terminal = context.terminal()?;
    let program = goods::program(args.program, &terminal, context).await?;
    let typed = args.citizen.typed(context)?;
    let summary = goods::summary(program, &terminal, context).await?;
    let citizen = typed.under(summary.as_ref());
    let sales = terminal.list(&citizen, program, context.time_limit).await?;
    if sales.incomplete {
        tracing::warn!("there are too many sales for this list; `quorate admin history` shows all");
    }
    let goods = Goods::of_program(program);
    context.output.show(&goods.with(&sales), |painter| {
        show::history(&sales, goods.facts(), &context.time_zone, painter)
    })
}
