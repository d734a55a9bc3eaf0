//! `quorate replay FILE`: replays recorded stock levels through a whole cluster, and compares what the public sees.
//!
//! On a fast clock, terminals receive goods, sell to invented buyers and stop the sale at the recorded times. Both public
//! APIs must show the recorded levels in order, each within the freshness limit of real time. Only the public APIs are
//! compared. The cluster is a trial of its own, unless `--running` is given.

mod buyers;
mod clock;
mod compare;
mod plan;
mod play;
mod report;
mod watch;

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    time::Duration,
};

use clap::Args;
use jiff::{Timestamp, tz::TimeZone};
use quorate_client::{
    AdminClient, DeviceKey, NationalId, Operator, SaleRequest, Terminal, TerminalIdentity,
};
use quorate_common::{
    context::{CliContext, CommonOptions},
    exit::{Exit, Failure},
    sheet_args::SheetArgs,
    sites_file,
    table_args::TableArgs,
    ui::{output::Output, progress},
};
use quorate_link::{CLOCK_SPEED_MAX, Env};
use quorate_policy::stored::Stored;
use quorate_proto::{
    admin::Site,
    ids::{DeviceId, ProgramId, SiteCode},
    time::instant,
};
use quorate_tables::{
    record::{self, Only, RecordError, Transition},
    sites::without_zeros,
};

use crate::{local_cluster::trial::with_trial, purpose};
use buyers::Buyers;
use clock::{ClusterClock, Reading};
use compare::{Expected, compare};
use plan::Plan;
use play::Player;
use report::Report;
use watch::Watch;

/// A level must be shown within this real time after its recorded time.
const FRESHNESS_MAX: Duration = Duration::from_secs(2);

/// Real time between the start of the trial's clock and the first level; the cluster starts in less.
const FOUNDING_TIME: Duration = Duration::from_secs(30);

/// Real time between two readings of the cluster's clock.
const CLOCK_INTERVAL: Duration = Duration::from_secs(1);

/// The arguments of `quorate replay`.
#[derive(Args, Debug)]
pub struct ReplayArgs {
    /// CSV: site_code, date, and the local time at which each level was first recorded
    file: PathBuf,

    #[command(flatten)]
    sheets: SheetArgs,

    /// Profiles of the sites; missing ones are invented
    #[arg(long, value_name = "FILE")]
    sites: Option<PathBuf>,

    /// The speed of the cluster's clock, relative to real time
    #[arg(long, value_name = "N", default_value_t = 1800, value_parser = clap::value_parser!(u32).range(1..=i64::from(CLOCK_SPEED_MAX)))]
    speed: u32,

    /// Replay one site, or one site on one day
    #[arg(long, value_name = "CODE[,DATE]", value_parser = Only::parse)]
    only: Option<Only>,

    /// Use the running cluster of the context, which must be a trial with a clock of its own
    #[arg(long, conflicts_with = "speed")]
    running: bool,

    #[command(flatten)]
    table: TableArgs,
}

/// Replays a record, and reports how the published levels differ from it.
pub async fn run(
    args: ReplayArgs,
    options: &CommonOptions,
    output: Output,
    env: Env,
) -> Result<Exit, Failure> {
    let transitions = recorded(&args)?;
    let profiles = profiles(&args, &transitions)?;
    if args.running {
        let context = CliContext::new(options, output, env)?;
        // Only a trial can have a clock of its own, so no option could make a replay work elsewhere.
        if !purpose::is_trial(&context).await? {
            let what = "nothing was changed: the cluster does not report that it is a trial, and a replay invents sites and sales";
            return Err(Failure::usage(what).next("leave --running out"));
        }
        return replay(&transitions, &profiles, &context).await;
    }
    let starts_at = clock_start(&transitions, args.speed)?;
    with_trial(starts_at, args.speed, &env, async |file| {
        let context = CliContext::from_file(file, options.timeout, output, env.clone())?;
        replay(&transitions, &profiles, &context).await
    })
    .await
}

/// The recorded levels that are replayed.
fn recorded(args: &ReplayArgs) -> Result<Vec<Transition>, Failure> {
    let shown = args.file.display();
    let record = record::read(args.sheets.choose(args.table.open(&args.file)?), args.only);
    let record = record.map_err(|error| match error {
        RecordError::Unreadable(error) => Failure::usage(format!("cannot read {shown}: {error}")),
        RecordError::Faults(faults) => Failure::usage(format!("{shown}: {faults}")),
        RecordError::Nothing => Failure::usage(format!("{shown} holds no such level"))
            .next("name a site, and perhaps a date, of the file with --only CODE[,DATE]"),
    })?;
    args.table.confirm(&record.suspicions, &record.dialect)?;
    sites_file::log_dialect(&args.file, &record.dialect);
    sites_file::log_notes(&args.file, &record.notes);
    Ok(record.transitions)
}

/// Early enough for the cluster to start before the first level is due.
fn clock_start(transitions: &[Transition], speed: u32) -> Result<Timestamp, Failure> {
    let first = transitions.first().expect("a record holds something");
    let first = first
        .at
        .to_zoned_datetime(zone())
        .map_err(|error| Failure::usage(format!("the first level's time: {error}")))?;
    Ok(first.timestamp() - FOUNDING_TIME * speed)
}

/// The time zone of the record.
fn zone() -> TimeZone {
    TimeZone::get("Asia/Seoul").expect("the time zones are built in")
}

/// The profile of every recorded site.
fn profiles(args: &ReplayArgs, transitions: &[Transition]) -> Result<Vec<Site>, Failure> {
    let mut known: BTreeMap<String, Site> = BTreeMap::new();
    if let Some(path) = &args.sites {
        let read = sites_file::read(path)?.sites;
        known.extend(read.into_iter().map(|site| (site.code.clone(), site)));
    }
    let codes: BTreeSet<SiteCode> = transitions
        .iter()
        .map(|transition| transition.site)
        .collect();
    let numbers: BTreeSet<_> = known.keys().filter_map(|it| without_zeros(it)).collect();
    let is_similar = |code: &&SiteCode| {
        let number = without_zeros(code.as_str());
        !known.contains_key(code.as_str()) && number.is_some_and(|it| numbers.contains(it))
    };
    if let Some(code) = codes.iter().find(is_similar) {
        tracing::warn!(
            "site {code} is invented, because --sites has its code with other leading zeros: has a spreadsheet removed them?"
        );
    }
    let profile = |code: SiteCode| {
        known
            .remove(code.as_str())
            .unwrap_or_else(|| invented(code))
    };
    Ok(codes.into_iter().map(profile).collect())
}

fn invented(code: SiteCode) -> Site {
    Site {
        code: code.to_string(),
        name: format!("Recorded site {code}"),
        address: "not recorded".to_owned(),
        site_type: "01".to_owned(),
        ..Site::default()
    }
}

async fn replay(
    transitions: &[Transition],
    profiles: &[Site],
    context: &CliContext,
) -> Result<Exit, Failure> {
    let public = context.public_address()?;
    let program = context.program(None)?;
    ensure_default(program, context).await?;
    context
        .output
        .print_progress(&format!("selling program {program}"));
    let began = context.env.monotonic();
    let plan = plan::plan(transitions);
    let terminals = log_in(profiles, &context.operator()?, context).await?;
    let clock = cluster_clock(&terminals, program, began, context).await?;
    let player = Player {
        terminals,
        clock,
        zone: zone(),
        program,
        buyers: RefCell::new(Buyers::new(context.env.random_u64())),
        began,
        time_limit: context.time_limit,
        env: context.env.clone(),
    };
    let expected = expected(&plan, &player)?;
    let sites = player.terminals.keys().copied().collect();
    let watch = Watch::begin(&public, sites, began, &context.env).await?;

    let bar = progress::counter("levels", expected.len() as u64, context.output);
    let played = player.play(&plan, &bar).await;
    bar.finish_and_clear();
    played?;
    let give_up = context.env.monotonic() + FRESHNESS_MAX;
    while context.env.monotonic() < give_up
        && !compare(&expected, &watch.sightings()).equal(FRESHNESS_MAX)
    {
        context.env.sleep(Duration::from_millis(50)).await;
    }
    let comparison = compare(&expected, &watch.sightings());
    let report = Report::new(comparison, clock.speed, FRESHNESS_MAX);
    context
        .output
        .print(&report, |painter| report.render(painter))?;
    Ok(if report.equal {
        Exit::Ok
    } else {
        Exit::Difference
    })
}

/// The API of 2020, with which the record is compared, shows the stock of the default program.
async fn ensure_default(program: ProgramId, context: &CliContext) -> Result<(), Failure> {
    match Stored::read(context).await?.default {
        Some(default) if default != program => {
            let what = format!(
                "a replay needs the default program, {default}, but the context names {program}"
            );
            Err(Failure::usage(what).next("leave --running out"))
        }
        _ => Ok(()),
    }
}

/// Imports the sites and logs a new device in at each.
async fn log_in(
    profiles: &[Site],
    operator: &Operator,
    context: &CliContext,
) -> Result<BTreeMap<SiteCode, Terminal>, Failure> {
    operator
        .import_sites(profiles, context.time_limit, |_| {})
        .await?;
    let key = DeviceKey::generate(&context.env);
    let device = format!("replay-{:016x}", context.env.random_u64());
    let device = DeviceId::parse(&device).expect("letters, digits and '-'");
    let mut terminals = BTreeMap::new();
    for profile in profiles {
        let site = SiteCode::parse(&profile.code).expect("the profiles have valid codes");
        let identity = TerminalIdentity {
            site,
            device,
            key: key.clone(),
        };
        let method = AdminClient::enroll_device;
        let enrolled = operator.change(identity.enrollment(), method, context.time_limit);
        enrolled.await?;
        let terminal = Terminal::new(context.connection()?, identity);
        let stock = terminal.stock(context.time_limit).await?;
        if stock.products.iter().any(|product| product.received > 0) {
            return Err(Failure::usage(format!(
                "site {site} has received goods on this cluster; a replay starts without stock"
            ))
            .next("leave --running out"));
        }
        terminals.insert(site, terminal);
    }
    Ok(terminals)
}

/// Reads the cluster's clock twice, from the decision time of a check.
async fn cluster_clock(
    terminals: &BTreeMap<SiteCode, Terminal>,
    program: ProgramId,
    began: Duration,
    context: &CliContext,
) -> Result<ClusterClock, Failure> {
    let terminal = terminals.values().next().expect("a record names a site");
    let citizen = NationalId::new(NationalId::KR_RRN, Buyers::non_buyer());
    let sale = SaleRequest::new(citizen, program, 1);
    let read = async || {
        let verdict = terminal.check(&sale, context.time_limit).await?;
        let cluster = instant(verdict.decided_at);
        Ok::<Reading, Failure>(Reading {
            real: context.env.monotonic().saturating_sub(began),
            cluster: cluster.ok_or_else(|| Failure::unexpected("a verdict without its time"))?,
        })
    };
    let first = read().await?;
    context.env.sleep(CLOCK_INTERVAL).await;
    let clock = ClusterClock::between(first, read().await?);
    let now = Timestamp::from_millisecond(context.env.unix_ms()).unwrap_or(Timestamp::UNIX_EPOCH);
    if !clock.is_set(now) {
        return Err(Failure::usage(
            "this cluster runs in real time; a replay needs a cluster with a clock of its own",
        )
        .next("leave --running out, or start `quorate demo --clock TIME --speed N`"));
    }
    Ok(clock)
}

/// The levels that must be shown, with their real times.
fn expected(plan: &Plan, player: &Player) -> Result<Vec<Expected>, Failure> {
    let mut expected = Vec::new();
    for step in plan.values().flatten() {
        let at = step.transition.at;
        let now = player.env.monotonic().saturating_sub(player.began);
        let due = player.due(at).filter(|due| *due > now).ok_or_else(|| {
            Failure::usage(format!("{at} has passed on the cluster's clock"))
                .next("choose a lower --speed, or set the clock to a time before the record")
        })?;
        expected.push(Expected {
            transition: step.transition,
            due,
            unchanged: step.unchanged,
        });
    }
    expected.sort_by_key(|expected| (expected.due, expected.transition.site));
    Ok(expected)
}
