//! `quorate admin grant`: gives one holder more than the ration, once.

use clap::Args;
use quorate_client::{AdminClient, NationalId, SaleLine};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::counter::Counter,
};
use quorate_policy::stored::Stored;
use quorate_proto::{admin::GrantRequest, ids::ProgramId};

use crate::counter::{
    args::{NewRequest, PersonArgs},
    order::parse_line,
};

#[derive(Args, Debug)]
pub(crate) struct GrantArgs {
    #[command(flatten)]
    holder: PersonArgs,

    /// What the holder gets, such as `rice=30`; repeat it for each product. Together at most what one sale may have
    #[arg(long, value_name = "PRODUCT=N", value_parser = parse_line, required = true)]
    line: Vec<SaleLine>,

    /// Why; stays in the audit log
    #[arg(long, value_name = "TEXT")]
    reason: String,

    /// The case number; stays on record, and the holder's app can show it
    #[arg(long, value_name = "NO")]
    case: String,

    /// Give it although the holder already has a grant with this case number
    #[arg(long)]
    again: bool,

    #[command(flatten)]
    request: NewRequest,
}

pub(super) async fn run(args: GrantArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (citizen, program) = args.holder.read(context).await?;
    // With a request id, the ledger itself recognises a repeat.
    if !args.again && !args.request.is_given() {
        refuse_second(&citizen, program, &args.case, context).await?;
    }
    let stored = Stored::read(context).await?;
    let program = stored.get(program)?;
    let id = args.request.id(&context.env);
    let request = GrantRequest {
        request_id: id.to_string(),
        citizen: Some(citizen.to_message()),
        program: program.id().to_string(),
        lines: args.line.into_iter().map(SaleLine::to_message).collect(),
        reason: args.reason,
        case_number: args.case,
    };
    let answer = context
        .operator()?
        .write(id, request, AdminClient::grant, context.time_limit)
        .await?;
    let summary = program.into();
    let counter = Counter {
        zone: program.zone(),
        ..context.counter(&summary)
    };
    context
        .output
        .print_message(&answer, |_| counter.grant(&answer))?;
    Ok(Exit::granted(answer.granted))
}

/// A grant cannot be taken back, so running the command twice must not give it twice.
async fn refuse_second(
    citizen: &NationalId,
    program: ProgramId,
    case: &str,
    context: &CliContext,
) -> Result<(), Failure> {
    let holder = context.holder(citizen, program).await?;
    let mut grants = holder.balance.into_iter().flat_map(|it| it.grants);
    let Some(earlier) = grants.find(|grant| grant.case_number == case) else {
        return Ok(());
    };
    let what = format!(
        "the holder got a grant with this case number on {}",
        earlier.date
    );
    Err(Failure::usage(what).next("to give a further one, add --again"))
}
