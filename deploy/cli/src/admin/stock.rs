//! `quorate admin stock accept`: accepts differences between the stock of sites and the holders' records.
//!
//! Invariant: it accepts only what the operator has seen. The first run shows the differences with a code that is their hash. The
//! second one verifies again, and goes on only if it finds the same.

use clap::{Args, Subcommand};
use data_encoding::HEXLOWER;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use prost::Message as _;
use quorate_archive::verification::to_the_end;
use quorate_client::{AdminClient, Operator};
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
    ui::{
        json,
        output::{Style, counted},
    },
};
use quorate_proto::{
    admin::{AcceptStockRequest, Health, StockDifference},
    ids::SiteCode,
};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::verify;

/// A gateway admits eight calls of one operator at a time, and the operator may have a console open.
const CALLS_AT_ONCE: usize = 4;

#[derive(Debug, Subcommand)]
pub(crate) enum StockCommand {
    /// Verify, and show the differences in stock; with --confirm, accept them, so that later verifications leave them out. No stock
    /// changes
    #[command(after_help = EXIT_CODES_HELP)]
    Accept(AcceptArgs),
}

#[derive(Args, Debug)]
pub(crate) struct AcceptArgs {
    /// The differences of this site; can be repeated
    #[arg(long, value_name = "CODE", required_unless_present = "all")]
    site: Vec<SiteCode>,

    /// Those of all sites
    #[arg(long, conflicts_with = "site")]
    all: bool,

    /// Accept the differences that a run without it has shown, with the code that it has printed
    #[arg(long, value_name = "CODE", requires = "reason")]
    confirm: Option<String>,

    /// Why; stays in the audit log
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

pub(crate) async fn run(command: StockCommand, context: &CliContext) -> Result<Exit, Failure> {
    let (StockCommand::Accept(args), operator) = (command, context.operator()?);
    let mut differences = find(&operator, context).await?;
    let is_named =
        |it: &StockDifference| args.site.iter().any(|code| code.as_str() == it.site_code);
    let found = differences.len();
    differences.retain(|it| args.all || is_named(it));
    if differences.is_empty() && found > 0 && args.confirm.is_some() {
        let what = "these sites have no differences; nothing was changed";
        return Err(Failure::usage(what).next("check the codes, or see all with --all"));
    }
    let code = (!differences.is_empty()).then(|| code_of(&differences));
    let confirmed = args.confirm.zip(args.reason).filter(|_| code.is_some());
    if let Some((confirm, reason)) = &confirmed {
        if Some(confirm) != code.as_ref() {
            let what = "the differences are not those that were shown; nothing was changed";
            return Err(Failure::usage(what).next("run the command again without --confirm"));
        }
        accept(&differences, reason, &operator, context).await?;
    }
    let result = json!({
        "differences": differences.iter().map(json::value).collect::<Vec<_>>(),
        "code": code,
        "accepted": confirmed.is_some(),
    });
    let quantities = verify::Quantities::read(context).await;
    context.output.show(&result, |painter| {
        let Some(code) = &code else {
            return match found {
                0 => "the stock of all sites agrees with the records; there is nothing to accept".to_owned(),
                _ => format!("nothing to accept at these sites, but other sites have {}; check the codes, or see all with --all", counted(found, "difference")),
            };
        };
        let (table, count) = (
            verify::differences(&differences, &quantities),
            counted(differences.len(), "difference"),
        );
        if confirmed.is_some() {
            let headline = painter.paint(Style::Good, &format!("ACCEPTED: {count}"));
            return format!("{headline}\n\n{table}");
        }
        format!(
            "{table}\n\nNothing was changed. Accepting {count} changes no stock and no ration; later verifications no longer \
             report them.\nToday's statements book them as corrected or lost.\n\
             To do so, run the command again with --confirm {code} --reason TEXT"
        )
    })
}

/// Every difference that a new verification finds.
async fn find(operator: &Operator, context: &CliContext) -> Result<Vec<StockDifference>, Failure> {
    let found = to_the_end(operator, context, None).await?;
    let stock = found.result.stock.unwrap_or_default();
    // Such a comparison may take sales on their way for differences.
    if !matches!(stock.health(), Health::Ok | Health::Bad) {
        let what = format!("the stock could not be compared: {}", stock.detail);
        return Err(Failure::new(Exit::Unavailable, what)
            .next("run the command again when `quorate admin status` is healthy"));
    }
    Ok([stock.differences, found.more_differences].concat())
}

/// Depends on the differences, and not on what is on hand, which changes with every sale.
fn code_of(differences: &[StockDifference]) -> String {
    let mut hash = Sha256::new();
    for offset in differences.iter().filter_map(|it| it.offset.as_ref()) {
        hash.update(offset.encode_length_delimited_to_vec());
    }
    HEXLOWER.encode(&hash.finalize()[..4])
}

/// One call for each, so that the audit log has every site with its numbers.
async fn accept(
    differences: &[StockDifference],
    reason: &str,
    operator: &Operator,
    context: &CliContext,
) -> Result<(), Failure> {
    let calls = differences.iter().map(|difference| {
        let request = AcceptStockRequest {
            offset: difference.offset.clone(),
            reason: reason.to_owned(),
        };
        operator.change(request, AdminClient::accept_stock, context.time_limit)
    });
    let answers = stream::iter(calls).buffer_unordered(CALLS_AT_ONCE);
    let answers: Result<Vec<_>, _> = answers.try_collect().await;
    answers.map(drop).map_err(|error| match Failure::from(error) {
        failure if failure.exit == Exit::Usage => failure,
        failure => failure
            .next("some may have been accepted; run the command again without --confirm to see the others"),
    })
}
