//! `quorate admin correct`, `settle` and `large-sale`: undoes, lowers and reviews sales of any site.

use clap::{Args, Subcommand};
use quorate_client::{AdminClient, SaleLine};
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::counter::Counter,
};
use quorate_policy::stored::Stored;
use quorate_proto::{
    admin::{CorrectSaleRequest, ReviewLargeSaleRequest, SettleSaleRequest},
    ids::SiteCode,
    program::Program,
    v1::{SlipOutcome, VoidRefusal},
};

use crate::counter::{
    args::{NewRequest, RecordedSaleArgs},
    order::parse_line,
    terminal::{WrittenIn, slip_outcome},
};

#[derive(Args, Debug)]
pub(crate) struct CorrectArgs {
    #[command(flatten)]
    sale: RecordedSaleArgs,

    /// Why; stays on record
    #[arg(long, value_name = "TEXT")]
    reason: String,

    /// The case number; stays on record
    #[arg(long, value_name = "NO")]
    case: String,

    #[command(flatten)]
    request: NewRequest,
}

#[derive(Args, Debug)]
pub(crate) struct SettleArgs {
    #[command(flatten)]
    correction: CorrectArgs,

    /// What was handed over, such as `petrol=12.5`; repeat it for each product of the sale. A quantity may be 0
    #[arg(long, value_name = "PRODUCT=N", value_parser = parse_line, required = true)]
    line: Vec<SaleLine>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum LargeSaleCommand {
    /// Confirm that it was sold as written; from then on it counts
    #[command(after_help = EXIT_CODES_HELP)]
    Confirm(ReviewArgs),
    /// Reject it as a mistake; it never counts
    #[command(after_help = EXIT_CODES_HELP)]
    Reject(ReviewArgs),
}

#[derive(Args, Debug)]
pub(crate) struct ReviewArgs {
    #[command(flatten)]
    sale: RecordedSaleArgs,

    /// The site of the sale, in place of the ID and the program
    #[arg(long, value_name = "CODE", conflicts_with_all = ["id", "program"])]
    site: Option<SiteCode>,

    /// Why; stays on record
    #[arg(long, value_name = "TEXT")]
    reason: String,

    /// The case number; stays on record
    #[arg(long, value_name = "NO")]
    case: String,
}

/// Undoes any sale, and records the reason.
pub(super) async fn correct(args: CorrectArgs, context: &CliContext) -> Result<Exit, Failure> {
    let sale = args.sale.read(context).await?;
    let stored = Stored::read(context).await?;
    // The gateway refuses an unknown program, with a reason that scripts can read.
    let program = stored.find(sale.program);
    let id = args.request.id(&context.env);
    let request = CorrectSaleRequest {
        request_id: id.to_string(),
        citizen: Some(sale.citizen.to_message()),
        program: sale.program.to_string(),
        sale_request_id: sale.request_id.to_string(),
        reason: args.reason,
        case_number: args.case,
    };
    let method = AdminClient::correct_sale;
    let answer = context
        .operator()?
        .write(id, request, method, context.time_limit)
        .await?;
    let answer = answer.result.unwrap_or_default();
    let advice = "a sale that awaits confirmation is undone with `quorate admin large-sale reject`";
    let note = (answer.refusal() == VoidRefusal::SaleNotFound).then(|| ("note", advice.to_owned()));
    let summary = program.map(Into::into).unwrap_or_default();
    let counter = Counter {
        zone: program.map_or(&context.time_zone, Program::zone),
        ..context.counter(&summary)
    };
    let text = |_| counter.void(&answer, Vec::from_iter(note));
    context.output.print_message(&answer, text)?;
    Ok(Exit::granted(answer.voided))
}

/// Lowers any sale that has lines, and records the reason.
pub(super) async fn settle(args: SettleArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (lines, args) = (args.line, args.correction);
    let sale = args.sale.read(context).await?;
    let stored = Stored::read(context).await?;
    let program = stored.get(sale.program)?;
    if !program.takes_lines() {
        let what = format!("sales of program {} cannot be lowered", sale.program);
        return Err(Failure::usage(what).next("undo the sale with `quorate admin correct`"));
    }
    let id = args.request.id(&context.env);
    let request = SettleSaleRequest {
        request_id: id.to_string(),
        citizen: Some(sale.citizen.to_message()),
        program: sale.program.to_string(),
        sale_request_id: sale.request_id.to_string(),
        lines: lines.into_iter().map(SaleLine::to_message).collect(),
        reason: args.reason,
        case_number: args.case,
    };
    let method = AdminClient::settle_sale;
    let answer = context
        .operator()?
        .write(id, request, method, context.time_limit)
        .await?;
    let answer = answer.result.unwrap_or_default();
    let summary = program.into();
    let counter = Counter {
        zone: program.zone(),
        ..context.counter(&summary)
    };
    let text = |_| counter.settlement(&answer, Vec::new());
    context.output.print_message(&answer, text)?;
    Ok(Exit::granted(answer.settled))
}

/// Confirms or rejects a paper sale with more units than one sale may have.
pub(super) async fn large_sale(
    command: LargeSaleCommand,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let (args, confirmed) = match command {
        LargeSaleCommand::Confirm(args) => (args, true),
        LargeSaleCommand::Reject(args) => (args, false),
    };
    let mut request = ReviewLargeSaleRequest {
        request_id: args.sale.sale.to_string(),
        confirmed,
        reason: args.reason,
        case_number: args.case,
        ..ReviewLargeSaleRequest::default()
    };
    if let Some(site) = args.site {
        request.site_code = site.to_string();
    } else {
        let sale = args.sale.read(context).await?;
        request.citizen = Some(sale.citizen.to_message());
        request.program = sale.program.to_string();
    }
    let answer = context
        .change(request, AdminClient::review_large_sale)
        .await?;
    let answer = answer.result.unwrap_or_default();
    context
        .output
        .print_message(&answer, |_| slip_outcome(&answer, WrittenIn::Journal))?;
    let rejected = answer.outcome() == SlipOutcome::Rejected;
    Ok(Exit::granted(rejected != confirmed))
}
