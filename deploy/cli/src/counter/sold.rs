//! Shows the answer to an online sale, for `quorate sell` and `quorate terminal sell`.

use quorate_client::{Order, SaleRequest, Terminal};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{counter::Counter, show},
};
use quorate_proto::v1::{ProgramSummary, RecordResponse};
use quorate_terminal::KnownProgram;
use serde_json::{Value, json};

use crate::counter::{goods::Goods, ticket::Ticket};

/// Uses up the ticket of a granted sale, and prints the answer. `more` has further fields for JSON. `known` is the program for an
/// answer that the journal has repeated without a login.
pub(super) async fn sold_online(
    answer: &RecordResponse,
    order: &Order,
    known: Option<ProgramSummary>,
    ticket: Option<Ticket>,
    more: Value,
    terminal: &Terminal,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let (sale, zone) = (&order.sale, &context.time_zone);
    let goods = goods_of(sale, terminal);
    let with_lines = terminal
        .known_program(sale.program)
        .or(known)
        .filter(|it| it.takes_lines());
    let named = if with_lines.is_some() {
        goods.without_product()
    } else {
        goods
    };
    let (mut value, mut details) = (goods.with(answer), named.facts());
    for (name, field) in more.as_object().into_iter().flatten() {
        value[name] = field.clone();
    }
    if let Some(ticket) = ticket.filter(|_| answer.is_granted()) {
        let used = ticket.use_up(goods, terminal, context).await;
        value["ticket_used"] = json!(used.is_ok());
        details.push(("ticket", used.unwrap_or_else(|advice| advice)));
    }
    context.output.print(&value, |painter| match &with_lines {
        Some(program) => Counter {
            program,
            zone,
            painter,
        }
        .sale(answer, order.or_less, details),
        None => show::sale(answer, sale.quantity, details, zone, painter),
    })?;
    Ok(Exit::granted(answer.is_granted()))
}

/// For a terminal that has logged in.
pub(super) fn goods_of(sale: &SaleRequest, terminal: &Terminal) -> Goods {
    Goods::of_sale(sale, &KnownProgram::all_of(&terminal.programs()))
}
