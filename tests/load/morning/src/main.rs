//! `make morning`: plays 11 March 2020, when 48,000 terminals of post offices joined 12,000 of pharmacies.
//!
//! * [`size`], [`country`], [`mix`] and [`ration`]: the sites, terminals and holders, and what is sold.
//! * [`stage`]: founds the cluster. [`past`] gives its holders their history, and a [`limit`] confines its servers.
//! * [`schedule`]: when each customer comes. The [`crowd`] sends them as [`messages`] to [`generator`]s, which run the terminals.
//! * [`morning`]: the command. It [`play`]s with readers of the [`public`] API and a killed node, and puts [`figures`] in a [`report`].
//!   An [`outage`] can follow.
//! * [`curves`]: the command that draws sales against load. [`storm`]: the command for overloads by single sites and apps.
//! * [`service`], [`usage`], [`speed`] and [`network`]: what they measure. [`audit`]: compares the cluster with the terminals' [`books`].

#![forbid(unsafe_code)]

mod audit;
mod books;
mod clock;
mod country;
mod crowd;
mod curves;
mod figures;
mod generator;
mod limit;
mod messages;
mod mix;
mod morning;
mod network;
mod outage;
mod past;
mod play;
mod public;
mod ration;
mod report;
mod schedule;
mod service;
mod size;
mod speed;
mod stage;
mod storm;
mod usage;

use std::process::ExitCode;

use clap::{Parser, Subcommand, ValueEnum};
use quorate_meter::until_signal;
use tokio::runtime::Builder;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Play the morning on which 60,000 terminals came at once
///
/// Ends with 0 if all bars are met, with 1 if one is missed, and with 2 if the morning cannot be played. The results replace those
/// of the same ration and scale in the report.
#[derive(Parser, Debug)]
#[command(version, args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,

    #[command(flatten)]
    morning: morning::Options,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Draw sales against offered load, for servers with fixed shares of the machine. Needs root
    ///
    /// The results merge with those in the report. Other shares, terminals or times, or another capacity, replace all results of a limit.
    Curves(Box<curves::Options>),
    /// Let single sites and apps send more than can be served. The cluster runs on one core, and the customers on the others
    ///
    /// Ends with 0 even if a target is missed.
    Storm(Box<storm::Options>),
    /// Run terminals for the parent process
    #[command(hide = true)]
    Generate,
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("morning: {error:#}");
            ExitCode::from(2)
        }
    }
}

/// Returns whether all bars are met.
fn run(arguments: &Arguments) -> anyhow::Result<bool> {
    // One thread is enough for each process, and more would compete with the cluster.
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let ended = match &arguments.command {
        None => {
            let options = &arguments.morning;
            if options.limit.is_some() && !options.shared_network {
                network::isolate("--shared-network")?;
            }
            runtime.block_on(until_signal(morning::run(options)))
        }
        Some(Command::Curves(options)) => {
            if !options.shared_network {
                network::isolate("--shared-network")?;
            }
            runtime.block_on(until_signal(curves::run(options)))
        }
        Some(Command::Storm(options)) => storm::run(options).map(|()| true),
        Some(Command::Generate) => runtime.block_on(generator::run()).map(|()| true),
    };
    // A thread may still wait for input.
    runtime.shutdown_background();
    ended
}

/// The name that a choice has on the command line.
fn name_of(choice: &impl ValueEnum) -> String {
    choice
        .to_possible_value()
        .map(|value| value.get_name().to_owned())
        .unwrap_or_default()
}
