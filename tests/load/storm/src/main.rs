//! `make storm`: replays a national morning that exceeds the capacity of a cluster, and compares what customers meet with
//! fixed targets.

mod plot;
mod report;
mod scenarios;
mod stage;

use std::{
    env,
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use anyhow::{Context as _, ensure};
use clap::Parser;
use futures_util::FutureExt as _;
use jiff::Timestamp;
use quorate_harness::{
    machine::{self, Machine},
    scheme,
};
use quorate_proto::program::Program;

use report::{Outcome, Report};
use scenarios::{Plan, Scenario};
use stage::{Customers, Stage};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The deliberate bug of the control.
const NO_ADMISSION: &str = "no-admission";

/// Send a cluster more customers than it can serve
///
/// The cluster runs on one core, the customers on the others. The results replace those of the same scenarios in the
/// report.
#[derive(Parser, Clone, Debug)]
#[command(version)]
struct Options {
    /// Only these scenarios, such as one-site,recovery [default: all]
    #[arg(long, value_enum, value_delimiter = ',')]
    scenario: Vec<Scenario>,

    /// How long one load is measured; storms last three to six times longer
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(3..=600))]
    seconds: u64,

    /// Sales a second that the cluster can serve with a p99 of 100 ms [default: measured]
    #[arg(long)]
    capacity: Option<f64>,

    /// The ration program: the id of a shipped one, such as lk-fuel-2026, or a file [default: 100 units a week]
    #[arg(long, value_name = "ID|FILE", requires = "report_dir")]
    scheme: Option<String>,

    /// Holders of a program that needs a register or cards. When all have come, they come again
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u64).range(1000..))]
    holders: u64,

    /// Where the report is written
    #[arg(long, default_value = "dist/results")]
    report_dir: PathBuf,

    /// The program under test [default: the one built together with this]
    #[arg(long)]
    program: Option<PathBuf>,

    /// Also run the control with this program, which `tests/faults/mutants/build.sh` has built
    #[arg(long, value_name = "PROGRAM")]
    control: Option<PathBuf>,
}

fn main() -> ExitCode {
    let options = Options::parse();
    let played = stage::runtime()
        .context("cannot start")
        .and_then(|runtime| runtime.block_on(play(&options).boxed_local()));
    match played {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("storm: {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn play(options: &Options) -> anyhow::Result<()> {
    let mut report = Report::load(&options.report_dir)?;
    let program = match &options.program {
        Some(program) => program.clone(),
        None => env::current_exe()?.with_file_name("quorate"),
    };
    ensure!(
        options.control.is_some() || !options.scenario.contains(&Scenario::Control),
        "the control needs a program without admission: use `make storm CONTROL=1`"
    );
    let time = Duration::from_secs(options.seconds);
    let _awake = machine::Awake::start()?;
    let mut run = Run {
        options,
        customers: Customers {
            program: options
                .scheme
                .as_deref()
                .map(without_rotation)
                .transpose()?,
            enrolled: options.holders,
        },
        // Later this process is restricted to some cores.
        machine: machine::describe(),
        plan: options.capacity.map(|capacity| Plan { capacity, time }),
        report: &mut report,
    };
    run.most(&program, time).await?;
    let plan = run
        .plan
        .context("the capacity is not known; name it with --capacity")?;
    if run.plays(Scenario::Pushback) {
        let stage = Stage::start(&program, &run.customers, None).await?;
        run.announce(Scenario::Pushback);
        run.add(Scenario::Pushback, scenarios::pushback(&stage, plan).await?)?;
    }
    if let Some(program) = &options.control {
        run.control(program, plan).await?;
    }
    println!("written to {}", options.report_dir.display());
    Ok(())
}

/// Reads a program, and lets everybody buy on every day: a customer's first sale must be granted.
fn without_rotation(name: &str) -> anyhow::Result<Program> {
    let mut draft = scheme::read(name)?.to_draft();
    for rule in &mut draft.rules {
        (rule.rotation, rule.proxy_either_day) = (None, false);
    }
    Ok(Program::new(draft)?)
}

struct Run<'r> {
    customers: Customers,
    options: &'r Options,
    machine: Machine,
    /// `None` until the capacity is known.
    plan: Option<Plan>,
    report: &'r mut Report,
}

impl Run<'_> {
    fn plays(&self, scenario: Scenario) -> bool {
        let chosen = &self.options.scenario;
        chosen.is_empty() || chosen.contains(&scenario)
    }

    fn announce(&self, scenario: Scenario) {
        println!("{}", scenario.title());
    }

    /// Plays the scenarios that share a cluster.
    async fn most(&mut self, program: &Path, time: Duration) -> anyhow::Result<()> {
        let shared = [
            Scenario::OneSite,
            Scenario::Balances,
            Scenario::Recovery,
            Scenario::Retries,
        ];
        let chosen: Vec<_> = shared.into_iter().filter(|it| self.plays(*it)).collect();
        if chosen.is_empty() && self.plan.is_some() {
            return Ok(());
        }
        let mut stage = Stage::start(program, &self.customers, None).await?;
        let plan = match self.plan {
            Some(plan) => plan,
            None => {
                self.announce(Scenario::Capacity);
                let (plan, outcome) = scenarios::capacity(&mut stage, time).await?;
                self.plan = Some(plan);
                println!("  capacity: {:.0} sales a second", plan.capacity);
                self.add(Scenario::Capacity, outcome)?;
                plan
            }
        };
        for scenario in chosen {
            self.announce(scenario);
            let outcome = match scenario {
                Scenario::OneSite => scenarios::one_site(&mut stage, plan).await,
                Scenario::Balances => scenarios::balances(&mut stage, plan).await,
                Scenario::Recovery => scenarios::recovery(&mut stage, plan).await,
                _ => scenarios::retries(&mut stage, plan).await,
            };
            self.add(scenario, outcome?)?;
        }
        let granted = stage.verify().await?;
        println!(
            "the cluster has recorded the {granted} sales that customers were granted, and no others"
        );
        Ok(())
    }

    /// Without admission, the targets must be missed. Otherwise the scenarios prove nothing.
    async fn control(&mut self, program: &Path, plan: Plan) -> anyhow::Result<()> {
        self.announce(Scenario::Control);
        let mut stage = Stage::start(program, &self.customers, Some(NO_ADMISSION)).await?;
        let retries = scenarios::triggers(&mut stage, plan).await?;
        let outcome = Outcome {
            bars: retries
                .bars
                .iter()
                .map(report::Bar::must_be_missed)
                .collect(),
            ..retries
        };
        self.add(Scenario::Control, outcome)
    }

    fn add(&mut self, scenario: Scenario, outcome: Outcome) -> anyhow::Result<()> {
        let now = Timestamp::now();
        let outcome = Outcome {
            measured_at: now.strftime("%Y-%m-%d %H:%M UTC").to_string(),
            machine: Some(self.machine.clone()),
            capacity: self.plan.context("the capacity comes first")?.capacity,
            ..outcome
        };
        self.report.add(scenario, outcome, &self.options.report_dir)
    }
}
