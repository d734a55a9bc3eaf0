//! `make storm`: single sites and apps send a cluster more than it can serve, over few connections.
//!
//! * [`stage`]: the cluster on one core, and its crowds on the other cores. [`phase`]: the figures of a time in which customers arrived.
//! * [`capacity`], [`floods`] and [`recovery`]: the scenarios. Each writes a report of its own.

mod capacity;
mod floods;
mod phase;
mod recovery;
mod stage;

use std::{path::PathBuf, time::Duration};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum};
use quorate_harness::scheme;
use quorate_meter::{figures, machine, report::Report, until_signal};
use quorate_proto::program::Program;

use crate::{name_of, stage::binary};
use stage::{Cores, Stage};

#[derive(Args, Debug)]
pub(crate) struct Options {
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
    #[arg(long, value_name = "ID|FILE", requires = "report_dir", value_parser = without_rotation)]
    scheme: Option<Program>,

    /// Holders of a program that needs a register or cards. When all have come, they come again
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u64).range(1000..))]
    holders: u64,

    /// Where the reports are written
    #[arg(long, default_value = "dist/results")]
    report_dir: PathBuf,

    /// The binary under test [default: the one built together with this]
    #[arg(long)]
    program: Option<PathBuf>,

    /// Also run the control with this binary, which `tests/faults/mutants/build.sh` has built
    #[arg(long, value_name = "PROGRAM")]
    control: Option<PathBuf>,
}

/// The scenarios, in the order in which they are played.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Scenario {
    /// Finds the highest rate with a p99 of 100 ms
    Capacity,
    /// One site with 50 terminals beside 50 sites with one
    OneSite,
    /// Holders ask for their balance at 10 times the capacity while pharmacies sell
    Balances,
    /// A minute at 5 times the capacity, and the time until service is normal
    Recovery,
    /// Clients that send rejected requests again at once, after a storm, the pause of a leader, and a cold start
    Retries,
    /// One site offers 1.5 times the peak and ignores delays, while another logs in
    Pushback,
    /// The retries without admission control, which must fail
    Control,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    ensure!(
        options.control.is_some() || !options.scenario.contains(&Scenario::Control),
        "the control needs a binary without admission: use `make storm CONTROL=1`"
    );
    let _awake = machine::keep_awake()?;
    let cores = Cores::divide()?;
    cores
        .runtime()?
        .block_on(until_signal(play_all(options, cores)))
}

async fn play_all(options: &Options, cores: Cores) -> Result<()> {
    use Scenario::{Balances, Capacity, Control, OneSite, Pushback, Recovery, Retries};
    let is_chosen = |scenario: &Scenario| match scenario {
        Capacity => options.capacity.is_none(),
        Control => options.control.is_some(),
        _ => options.scenario.is_empty() || options.scenario.contains(scenario),
    };
    let mut capacity = options.capacity.unwrap_or(f64::NAN);
    // Each group has a cluster of its own. Only the sales of the first are all made by crowds, and can be compared with the cluster's.
    for (group, is_verified) in [
        (&[Capacity, OneSite, Balances, Recovery, Retries][..], true),
        (&[Pushback], false),
        (&[Control], false),
    ] {
        let chosen = Vec::from_iter(group.iter().copied().filter(is_chosen));
        let (program, has_admission) = match chosen[..] {
            [] => continue,
            [Control] => (options.control.clone().context("no control")?, false),
            _ => (binary(options.program.as_deref())?, true),
        };
        let time = Duration::from_secs(options.seconds);
        let mut stage = Stage::start(
            &program,
            has_admission,
            options.scheme.as_ref(),
            options.holders,
            cores,
        )
        .await?;
        (stage.capacity, stage.time) = (capacity, time);
        for scenario in chosen {
            let (name, mut report) = (name_of(&scenario), Report::default());
            println!("== {name}");
            match scenario {
                Capacity => capacity::find(&mut stage, &mut report).await?,
                OneSite => floods::one_site(&mut stage, &mut report).await?,
                Balances => floods::balances(&mut stage, &mut report).await?,
                Recovery => recovery::after_a_storm(&mut stage, &mut report).await?,
                Retries | Control => {
                    recovery::with_retries(&mut stage, has_admission, &mut report).await?
                }
                Pushback => floods::pushback(&stage, &mut report).await?,
            }
            capacity = stage.capacity;
            report.add(figures! { capacity });
            report.write(
                &options.report_dir,
                &format!("storm-{name}"),
                &format!("Storm: {name}"),
            )?;
        }
        if is_verified {
            stage.verify().await?;
        }
    }
    println!("written to {}", options.report_dir.display());
    Ok(())
}

/// Reads a program, and lets everybody buy on every day: a customer's first sale must be granted.
fn without_rotation(name: &str) -> Result<Program> {
    let mut draft = scheme::read(name)?.to_draft();
    for rule in &mut draft.rules {
        (rule.rotation, rule.proxy_either_day) = (None, false);
    }
    Ok(Program::new(draft)?)
}
