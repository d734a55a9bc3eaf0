//! Runs seeds of the simulation: one, with its log if wanted, or many on several threads.

#![forbid(unsafe_code)]

mod hunt;
mod idle;
mod seeds;

use std::fmt;
use std::process::ExitCode;
use std::sync::Arc;

use clap::Parser;
use quorate_link::env::current_env;
use quorate_sim::bug::Bug;
use quorate_sim::{LogSink, Outcome};
use seeds::Seeds;
use tracing_subscriber::fmt::format::Writer;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Default seeds.
const SEEDS: Seeds = Seeds::Range(0, 200);
/// Default seeds with `--bugs`.
const SEEDS_WITH_BUG: Seeds = Seeds::Range(0, 1_500);

/// Simulates a cluster in one thread on virtual time, determined by a seed.
#[derive(Debug, Parser)]
#[command(name = "quorate-sim")]
struct Cli {
    /// One seed (`7`) or a range of seeds (`0..10000`) [default: 0..200, with --bugs 0..1500].
    #[arg(value_parser = seeds::parse)]
    seeds: Option<Seeds>,
    /// Print the log of the run (one seed only).
    #[arg(short, long)]
    verbose: bool,
    /// Number of threads.
    #[arg(long, default_value_t = 2)]
    threads: usize,
    /// Run the seeds with each of these deliberate bugs (`all`: every one) until one fails; or one seed with one bug.
    #[arg(long, value_delimiter = ',')]
    bugs: Vec<String>,
    /// Simulate idle clusters instead, and print what their nodes send: `3x300,30x300`, nodes and shards.
    #[arg(long, value_delimiter = ',', value_parser = idle::parse, conflicts_with = "seeds")]
    idle: Vec<idle::Shape>,
    /// Write a summary to this file, in Markdown.
    #[arg(long)]
    summary: Option<std::path::PathBuf>,
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    if !cli.idle.is_empty() {
        return idle::all(&cli.idle);
    }
    let summary = cli.summary.as_deref();
    let default = if cli.bugs.is_empty() {
        SEEDS
    } else {
        SEEDS_WITH_BUG
    };
    match cli.seeds.unwrap_or(default) {
        Seeds::One(seed) => {
            let bug = match &cli.bugs[..] {
                [name] => Bug::named(name),
                _ => None,
            };
            if bug.is_none() && !cli.bugs.is_empty() {
                eprintln!("name one bug to run with one seed");
                return ExitCode::FAILURE;
            }
            if one(seed, bug, cli.verbose).passed() {
                return ExitCode::SUCCESS;
            }
            eprintln!("replay with: make sim SEED={seed}");
            ExitCode::FAILURE
        }
        Seeds::Range(first, end) if !cli.bugs.is_empty() => {
            hunt::all(&cli.bugs, (first, end), cli.threads, summary)
        }
        Seeds::Range(first, end) => seeds::many(first, end, cli.threads, summary),
    }
}

/// Writes the virtual time of the process that logs a line.
fn process_time(out: &mut Writer<'_>) -> fmt::Result {
    let at = current_env().map(|env| env.monotonic()).unwrap_or_default();
    write!(out, "{:>9.3} s", at.as_secs_f64())
}

/// Runs a seed and prints the result.
fn one(seed: u64, bug: Option<Bug>, verbose: bool) -> Outcome {
    let sink: Option<LogSink> = verbose.then(|| {
        let print = |line: &str| println!("{line}");
        Arc::new(print) as LogSink
    });
    if verbose {
        #[expect(
            clippy::disallowed_methods,
            reason = "the log level does not influence the run"
        )]
        let level = std::env::var("RUST_LOG");
        let level = level.as_deref().unwrap_or("warn,quorate=info");
        let filter = tracing_subscriber::EnvFilter::new(level);
        tracing_subscriber::fmt()
            .with_env_filter(filter)
            .with_timer(process_time as fn(&mut Writer<'_>) -> fmt::Result)
            .init();
    }
    let outcome = quorate_sim::run_with_bug(seed, bug, sink);
    println!("{outcome}");
    for line in outcome.counts.skipped.lines() {
        println!("  skipped: {line}");
    }
    outcome
}
