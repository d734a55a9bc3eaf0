//! `quorate admin history`, `correct` and `large-sale`: lists, undoes and reviews sales of any site.

use std::{cmp::Reverse, collections::BTreeSet};

use clap::{Args, Subcommand};
use quorate_client::AdminClient;
use quorate_proto::{
    admin::{
        CorrectSaleRequest, ListCitizenSalesRequest, ListCitizenSalesResponse,
        ReviewLargeSaleRequest,
    },
    ids::SiteCode,
    time::instant,
    v1::SlipOutcome,
};

use crate::{
    commands::{
        args::{NewRequest, PersonArgs, RecordedSaleArgs},
        terminal::{WrittenIn, slip_outcome},
    },
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::show,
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

/// Lists what a person bought at any site.
pub(super) async fn history(args: PersonArgs, context: &CliContext) -> Result<Exit, Failure> {
    let (citizen, program) = args.read(context).await?;
    let request = ListCitizenSalesRequest {
        citizen: Some(citizen.to_message()),
        program: program.to_string(),
    };
    let method = AdminClient::list_citizen_sales;
    let operator = context.operator()?;
    let mut pages = operator.pages(request, method, context.time_limit).await?;
    let (mut purchases, mut listed) = (Vec::new(), BTreeSet::new());
    while let Some(page) = pages.next().await? {
        purchases.extend(page.purchases);
    }
    purchases.retain(|sale| listed.insert((sale.request_id.clone(), instant(sale.sold_at))));
    purchases.sort_by_key(|sale| Reverse(instant(sale.sold_at)));
    let sales = ListCitizenSalesResponse { purchases };
    context.output.print_message(&sales, |painter| {
        let purchases = show::purchases_or_none(&sales.purchases, &context.time_zone, painter);
        format!("program {program}\n{purchases}")
    })?;
    Ok(Exit::Ok)
}

/// Undoes any sale, and records the reason.
pub(super) async fn correct(args: CorrectArgs, context: &CliContext) -> Result<Exit, Failure> {
    let sale = args.sale.read(context).await?;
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
    context.output.print_message(&answer, |painter| {
        show::void(&answer, Vec::new(), &context.time_zone, painter)
    })?;
    Ok(Exit::granted(answer.voided))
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
