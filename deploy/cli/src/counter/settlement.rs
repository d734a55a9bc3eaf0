//! The arguments and the answer of a settlement, for `quorate settle` and `quorate terminal settle`.

use clap::Args;
use quorate_client::SaleLine;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::{
    ids::{ProductId, ProgramId, RequestId},
    quantity::Amount,
    v1::{ProgramSummary, SettleResponse},
};
use serde_json::Value;

use crate::counter::{
    args::{NewRequest, PersonArgs},
    order::parse_line,
};

#[derive(Args, Debug)]
pub(crate) struct SettleArgs {
    #[command(flatten)]
    pub(super) person: PersonArgs,

    /// The request id of the sale. The ID is not needed if `terminal slips` lists the sale [default: the customer's open sale at this site]
    #[arg(long, value_name = "UUID")]
    pub(super) sale: Option<RequestId>,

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

/// `summary` is `None` if there is no such program.
pub(super) fn require_lines(
    program: ProgramId,
    summary: Option<ProgramSummary>,
) -> Result<ProgramSummary, Failure> {
    summary.filter(|it| it.takes_lines()).ok_or_else(|| {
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
    let about = vec![("program", program.id.clone())];
    let text = |_| context.counter(program).settlement(answer, about);
    context.output.print(value, text)?;
    Ok(Exit::granted(answer.settled))
}
