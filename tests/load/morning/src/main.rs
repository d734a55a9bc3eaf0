//! `make morning`: plays 11 March 2020, when 48,000 terminals of post offices joined 12,000 of pharmacies.
//!
//! * [`size`], [`country`], [`mix`] and [`ration`]: the sites, terminals and holders, and what is sold.
//! * [`stage`]: founds the cluster. [`past`] gives its holders their history, and a [`limit`] confines its servers.
//! * [`schedule`]: when each customer comes. The [`crowd`] sends them as [`messages`] to [`generator`]s, which run the terminals.
//! * [`morning`]: the command. It [`play`]s with readers of the [`public`] API and a killed node, and puts [`figures`] in a [`report`].
//!   An [`outage`] can follow.
//! * [`curves`]: the command that draws sales against load.
//! * [`service`], [`usage`] and [`network`]: what both measure. [`audit`]: compares the cluster with the terminals' [`books`].

#![forbid(unsafe_code)]

mod audit;
mod books;
mod clock;
mod country;
mod crowd;
mod curves;
mod figures;
mod files;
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
mod stage;
mod usage;

use std::process::ExitCode;

use anyhow::bail;
use clap::{Parser, Subcommand};
use tokio::{
    runtime::Builder,
    signal::unix::{SignalKind, signal},
};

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
        Some(Command::Generate) => runtime.block_on(generator::run()).map(|()| true),
    };
    // A thread may still wait for input.
    runtime.shutdown_background();
    ended
}

/// A signal drops the work, which ends its processes and removes its files and control groups.
async fn until_signal(work: impl Future<Output = anyhow::Result<bool>>) -> anyhow::Result<bool> {
    let (mut interrupt, mut terminate) = (
        signal(SignalKind::interrupt())?,
        signal(SignalKind::terminate())?,
    );
    tokio::select! {
        biased;
        _ = interrupt.recv() => bail!("interrupted"),
        _ = terminate.recv() => bail!("terminated"),
        ended = Box::pin(work) => ended,
    }
}
