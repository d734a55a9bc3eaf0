//! `quorate load`: generates load, measures latencies, and counts the answers.
//!
//! The requests are a pure function of the seed ([`plan`], [`morning`]); [`customers`] invents their holders, [`testbed`]
//! prepares the terminals, [`player`] sends the requests, [`restock`] replaces the goods, [`report`] prints the result.
//!
//! Invariant: outside a trial, nothing is written unless the operator accepts that. An invented ID may be that of a real holder.

mod args;
mod audit;
mod buyer;
mod customers;
mod history;
mod morning;
mod nothing_granted;
mod plan;
mod player;
mod report;
mod restock;
mod tally;
mod testbed;
mod totals;

use std::{collections::BTreeSet, num::NonZeroU64};

use futures_util::future::LocalBoxFuture;
use quorate_client::Operator;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard::{self, Hazard},
};
use quorate_proto::admin;
use quorate_workload::people::PERSONS_MAX;

use crate::purpose;
use args::Profile;
use customers::Customers;
use morning::Morning;
use plan::Plan;
use report::Report;
use testbed::Testbed;
use totals::{Comparison, Totals};

pub use args::LoadArgs;

pub(crate) use customers::not_enrolled;

/// The share of a morning's sales that follow a check, without `--checks`.
const MORNING_CHECK_SHARE: f64 = 0.25;

/// Sends the load to the cluster of the context, and prints the report.
///
/// The future is boxed so that it is compiled here. An `async fn` is compiled in the crate that awaits it, and the binary's is not
/// optimised.
pub fn run(args: LoadArgs, context: &CliContext) -> LocalBoxFuture<'_, Result<Exit, Failure>> {
    Box::pin(send_and_report(args, context))
}

async fn send_and_report(args: LoadArgs, context: &CliContext) -> Result<Exit, Failure> {
    ensure_they_exist(args.first_citizen, args.citizens)?;
    hazard::confirm(invented_sales(&args, context).await?)?;
    let seed = args.seed.unwrap_or_else(|| context.env.random_u64());
    let verifies = args.verify || args.profile == Profile::Morning;
    let needs_operator = verifies || args.sites.is_some();
    let operator = needs_operator.then(|| context.operator()).transpose()?;
    let operator = operator.as_ref();
    let sites = testbed::sites(&args, operator, context).await?;
    let site_count = sites.as_ref().map_or(1, Vec::len);
    let mut customers = Customers::invent(&args, seed, context).await?;
    let (plan, used_sites, calls) = plan(&args, seed, &customers, site_count)?;
    customers.enrol(context).await?;
    let testbed = Testbed::new(&args, customers, sites, used_sites, operator, context).await?;
    context
        .output
        .print_progress(&format!("selling program {}", testbed.program));
    let verifier = operator.filter(|_| verifies);
    let before = totals(verifier, "reading the counts before the load", context).await?;
    let played = player::play(&args, plan, calls, testbed, context).await?;
    restock::restock(&played.tally.sold_at, &played.testbed).await;
    if let Some(operator) = operator.filter(|_| args.sites.is_some()) {
        played.testbed.free_places(operator, context).await;
    }
    let after = totals(verifier, "reading the counts after the load", context).await?;
    let counted = before
        .zip(after)
        .map(|(before, after)| Totals::between(&before, &after));
    let comparison =
        counted.map(|counted| Comparison::new(Totals::of_tally(&played.tally), counted));
    let why = nothing_granted::why(&played).await;
    let report = Report::new(&args, seed, &played, comparison, why);
    context
        .output
        .print(&report, |painter| report.render(painter))?;
    Ok(report.exit())
}

/// The hazard of a load outside a trial.
async fn invented_sales(args: &LoadArgs, context: &CliContext) -> Result<Option<Hazard>, Failure> {
    // A test may begin while the cluster has no status to give.
    if args.invent_sales {
        return Ok(None);
    }
    let effect = "the cluster does not report that it is a trial, and a load books invented sales for good: real holders would lose rations, and shops would be paid for them";
    let hazard = Hazard::new(effect, "--invent-sales", false)
        .remedy("use the context of a trial, such as that of `quorate demo`");
    Ok((!purpose::is_trial(context).await?).then_some(hazard))
}

/// Both arguments are at most [`PERSONS_MAX`].
fn ensure_they_exist(first: u64, citizens: u64) -> Result<(), Failure> {
    if first + citizens <= PERSONS_MAX {
        return Ok(());
    }
    let beyond = format!("a seed has {PERSONS_MAX} people, and this range ends after the last one");
    Err(Failure::usage(beyond).next("lower --first-citizen or --citizens"))
}

/// A plan, the sites it uses (`None`: all), and the number of its calls, if it ends by itself.
type PlannedLoad = (Plan, Option<BTreeSet<usize>>, Option<u64>);

fn plan(
    args: &LoadArgs,
    seed: u64,
    customers: &Customers,
    sites: usize,
) -> Result<PlannedLoad, Failure> {
    match args.profile {
        Profile::Steady => {
            let checks = args.checks.unwrap_or(0.0);
            let steady = plan::steady(seed, sites, customers.count, args.qty.amount(), checks);
            Ok((steady, None, args.count.map(NonZeroU64::get)))
        }
        Profile::Morning => {
            if args.sites.is_none() {
                return Err(Failure::usage("a morning needs sites")
                    .next("name a file of them with --sites"));
            }
            let checks = args.checks.unwrap_or(MORNING_CHECK_SHARE);
            let units_max = customers.holders.units_max();
            let morning = || Morning::new(seed, sites, customers.count, checks, units_max);
            let (mut used, mut calls) = (BTreeSet::new(), 0);
            for visit in morning() {
                used.insert(visit.site);
                calls += visit
                    .orders
                    .iter()
                    .map(|order| order.act.calls())
                    .sum::<u64>();
            }
            let is_whole = args.count.is_none() && args.duration.is_none();
            Ok((Box::new(morning()), Some(used), is_whole.then_some(calls)))
        }
    }
}

/// The cluster's counts so far; `None` without an operator.
async fn totals(
    operator: Option<&Operator>,
    what: &'static str,
    context: &CliContext,
) -> Result<Option<admin::Totals>, Failure> {
    let Some(operator) = operator else {
        return Ok(None);
    };
    context.output.print_progress(what);
    let verification = quorate_archive::verification::to_the_end(operator, context, None)
        .await?
        .result;
    let mut data_shards = verification.shards.iter().filter(|it| it.shard != 0);
    if let Some(missing) = data_shards.find(|it| it.totals.is_none()) {
        let why = format!(
            "shard {} cannot be counted: {}",
            missing.shard, missing.detail
        );
        return Err(Failure::new(Exit::Unavailable, why).next("see `quorate admin status`"));
    }
    Ok(verification.totals)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_of_people_has_an_end() {
        assert!(ensure_they_exist(0, PERSONS_MAX).is_ok());
        assert!(ensure_they_exist(1, PERSONS_MAX).is_err());
    }
}
