//! `quorate settle`: lowers a sale of this site to what was handed over.

use quorate_client::RecordedSale;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};

use crate::counter::{
    goods::{self, Goods},
    settlement::{self, SettleArgs},
    terminal,
};

/// A sale that the terminal's journal knows, or that must be found first, is settled through the journal.
pub(crate) async fn run(args: SettleArgs, context: &CliContext) -> Result<Exit, Failure> {
    let is_unknown = |sale: &_| terminal::peek_at_slips(context).program_of(*sale).is_none();
    let Some(sale) = args.sale.filter(is_unknown) else {
        return terminal::settle(args, context).await;
    };
    let terminal = context.terminal()?;
    let program = goods::program(args.person.program, &terminal, context).await?;
    let typed = args.person.citizen.typed(context)?;
    let summary = goods::summary(program, &terminal, context).await?;
    let summary = settlement::require_lines(program, summary)?;
    let sale = RecordedSale {
        citizen: typed.under(Some(&summary)),
        program,
        request_id: sale,
    };
    let (request_id, lines) = (args.request.id(&context.env), args.lines());
    let answer = terminal.settle(request_id, &sale, &lines, context.time_limit);
    let answer = answer.await?;
    if answer.settled {
        terminal::note_settlement(&sale, request_id, &lines, &terminal, context);
    }
    let value = Goods::of_program(program).with(&answer);
    settlement::print(&answer, &value, &summary, context)
}
