//! `quorate settle`: lowers a sale of this site to what was handed over.

use clap::Args;
use quorate_client::{RecordedSale, SaleLine};
use quorate_proto::{
    ids::{ProductId, ProgramId},
    quantity::Amount,
    v1::{ProgramSummary, SettleResponse},
};
use serde_json::Value;

use crate::{
    commands::{
        args::{NewRequest, RecordedSaleArgs},
        goods::{self, Goods},
        order::parse_line,
        terminal,
    },
    context::CliContext,
    exit::{Exit, Failure},
    ui::counter::Counter,
};

#[derive(Args, Debug)]
pub(crate) struct SettleArgs {
    #[command(flatten)]
    pub(super) sale: RecordedSaleArgs,

    /// What was handed over of a sale with one product, such as 12.5; 0 frees the visit
    #[arg(
        long,
        visible_alias = "quantity",
        value_name = "N",
        required_unless_present = "line",
        allow_negative_numbers = true
    )]
    qty: Option<Amount>,

    /// The product [default: that of the sale if the terminal's journal knows it, or else the program's first]
    #[arg(long, value_name = "ID")]
    product: Option<ProductId>,

    /// What was handed over of a basket, such as `rice=2.5`; repeat it for each product of the sale
    #[arg(long, value_name = "PRODUCT=N", value_parser = parse_line, conflicts_with_all = ["qty", "product"])]
    line: Vec<SaleLine>,

    #[command(flatten)]
    pub(super) request: NewRequest,
}

impl SettleArgs {
    pub(super) fn lines(&self) -> Vec<SaleLine> {
        let only = self
            .qty
            .map(|quantity| SaleLine::new(self.product, quantity));
        only.into_iter().chain(self.line.clone()).collect()
    }
}

/// A sale that the terminal's journal knows is settled through it.
pub(crate) async fn run(args: SettleArgs, context: &CliContext) -> Result<Exit, Failure> {
    if terminal::peek_at_slips(context)
        .program_of(args.sale.sale)
        .is_some()
    {
        return terminal::settle(args, context).await;
    }
    let terminal = context.terminal()?;
    let program = goods::program(args.sale.person.program, &terminal, context).await?;
    let typed = args.sale.person.citizen.typed(context)?;
    let summary = goods::summary(program, &terminal, context).await?;
    let summary = extended(program, summary)?;
    let sale = RecordedSale {
        citizen: typed.under(Some(&summary)),
        program,
        request_id: args.sale.sale,
    };
    let (request_id, lines) = (args.request.id(&context.env), args.lines());
    let answer = terminal.settle(request_id, &sale, &lines, context.time_limit);
    let answer = answer.await?;
    let value = Goods::of_program(program).with(&answer);
    print(&answer, &value, &summary, context)
}

/// `summary` is `None` if there is no such program.
pub(super) fn extended(
    program: ProgramId,
    summary: Option<ProgramSummary>,
) -> Result<ProgramSummary, Failure> {
    summary.filter(|it| it.extended).ok_or_else(|| {
        Failure::usage(format!(
            "no program {program} is known whose sales can be settled"
        ))
        .next("name another with --program, or undo the sale with `quorate void`")
    })
}

pub(super) fn print(
    answer: &SettleResponse,
    value: &Value,
    program: &ProgramSummary,
    context: &CliContext,
) -> Result<Exit, Failure> {
    context.output.print(value, |painter| {
        let (zone, about) = (&context.time_zone, vec![("program", program.id.clone())]);
        Counter {
            program,
            zone,
            painter,
        }
        .settlement(answer, about)
    })?;
    Ok(Exit::granted(answer.settled))
}
