//! Shows the answer to an online sale, for `quorate sell` and `quorate terminal sell`.

use quorate_client::{Order, SaleRequest, Terminal};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::v1::RecordResponse;
use quorate_terminal::{KnownProgram, SharedJournal};
use serde_json::json;

use crate::counter::{goods::Goods, ticket::Ticket};

/// Uses up the ticket of a granted sale, and prints the answer. `journal` is that of `quorate terminal sell`, which may have repeated
/// the answer without a login.
pub(super) async fn print(
    answer: &RecordResponse,
    order: &Order,
    journal: Option<&SharedJournal>,
    ticket: Option<Ticket>,
    terminal: &Terminal,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let (program, goods) = (order.sale.program, goods_of(&order.sale, terminal));
    let stored = || journal?.lock().slips().summary(program).cloned();
    let summary = terminal
        .known_program(program)
        .or_else(stored)
        .unwrap_or_default();
    let (mut value, mut details) = (goods.with(answer), goods.facts());
    if journal.is_some() {
        value["paper"] = json!(false);
    }
    if let Some(ticket) = ticket.filter(|_| answer.is_granted()) {
        let used = ticket.use_up(goods, terminal, context).await;
        value["ticket_used"] = json!(used.is_ok());
        details.push(("ticket", used.unwrap_or_else(|advice| advice)));
    }
    let (counter, asked) = (context.counter(&summary), goods.named(order.all_lines()));
    let text = |_| counter.sale(answer, &asked, order.or_less, details);
    context.output.print(&value, text)?;
    Ok(Exit::granted(answer.is_granted()))
}

/// For a terminal that has logged in.
pub(super) fn goods_of(sale: &SaleRequest, terminal: &Terminal) -> Goods {
    Goods::of_sale(sale, &KnownProgram::all_of(&terminal.programs()))
}
