//! Runs seeds of the simulation of years, and shrinks the first failure.

#![forbid(unsafe_code)]

use std::{
    ops::Range,
    process::ExitCode,
    sync::atomic::{AtomicU64, Ordering},
    thread,
    time::Instant,
};

use clap::Parser;
use quorate_years::{Check, Counts, Failure, Options, Script, run, shrink};

/// Runs the ledger for years of virtual time, beside a model that never forgets.
#[derive(Debug, Parser)]
#[command(name = "quorate-years")]
struct Cli {
    /// One seed (`7`) or a range of seeds (`0..1000`).
    #[arg(value_parser = seeds, default_value = "0..100")]
    seeds: Range<u64>,
    /// Years that each seed runs.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=8))]
    years: u32,
    /// Look only for failures of this check.
    #[arg(long)]
    check: Option<Check>,
    /// Stay at cluster version 5, whose faults the checks must find.
    #[arg(long)]
    fifth: bool,
    /// The same with cluster version 6.
    #[arg(long, conflicts_with = "fifth")]
    sixth: bool,
    /// Runs spent on shrinking the first failure. Its shortest script is printed.
    #[arg(long, default_value_t = 500)]
    shrink: usize,
    /// Number of threads.
    #[arg(long, default_value_t = 2)]
    threads: usize,
}

/// A seed, and the index of the step at which it failed.
type Failed = (u64, (usize, Failure));

fn main() -> ExitCode {
    #[expect(clippy::disallowed_methods, reason = "the duration is only printed")]
    let (cli, started) = (Cli::parse(), Instant::now());
    let options = Options {
        fifth: cli.fifth,
        sixth: cli.sixth,
        only: cli.check,
        traced: false,
    };
    let (counts, failures) = run_all(&cli, options);
    print_counts(&counts);
    for (seed, (step, failure)) in &failures {
        println!("seed {seed} fails at step {step}: {failure}");
    }
    let (seeds, years) = (cli.seeds.end - cli.seeds.start, counts.days / 365);
    println!(
        "{} of {seeds} seeds failed; {years} years in {:.1?}",
        failures.len(),
        started.elapsed()
    );
    let Some((seed, failure)) = failures.first() else {
        return judge_skips(&cli, &counts);
    };
    if cli.shrink > 0 {
        let script = shrink(Script::new(*seed, cli.years), failure, options, cli.shrink);
        let only = Some(failure.1.check);
        let shortest = run(
            &script,
            Options {
                only,
                traced: true,
                ..options
            },
        );
        println!(
            "\nseed {seed}, shrunk to {} steps:\n{}",
            script.steps.len(),
            shortest.trace.join("\n")
        );
        shortest
            .failure
            .inspect(|(_, failure)| println!("{failure}"));
    }
    eprintln!("replay with: make years SEED={seed}, and the same YEARS_FLAGS");
    ExitCode::FAILURE
}

/// The limits on skipped comparisons fit only enough seeds of the usual kind.
fn judge_skips(cli: &Cli, counts: &Counts) -> ExitCode {
    if cli.seeds.end - cli.seeds.start < 100 || cli.years > 2 || cli.fifth || cli.sixth {
        println!(
            "the skipped shares are not judged: that takes 100 seeds of one or two years, without --fifth or --sixth"
        );
        return ExitCode::SUCCESS;
    }
    let excessive = counts.comparisons.excessive();
    excessive.iter().for_each(|line| eprintln!("{line}"));
    ExitCode::from(u8::from(!excessive.is_empty()))
}

/// The failures are in the order of their seeds.
fn run_all(cli: &Cli, options: Options) -> (Counts, Vec<Failed>) {
    let next = AtomicU64::new(cli.seeds.start);
    let work = || {
        let seeds = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        let runs = seeds.take_while(|seed| *seed < cli.seeds.end);
        runs.map(|seed| (seed, run(&Script::new(seed, cli.years), options)))
            .collect::<Vec<_>>()
    };
    let (mut counts, mut failures) = (Counts::default(), Vec::new());
    thread::scope(|scope| {
        let workers: Vec<_> = (0..cli.threads.max(1)).map(|_| scope.spawn(work)).collect();
        for (seed, run) in workers
            .into_iter()
            .flat_map(|it| it.join().expect("a run catches its panics"))
        {
            counts.add(&run.counts);
            failures.extend(run.failure.map(|failure| (seed, failure)));
        }
    });
    failures.sort_by_key(|(seed, _)| *seed);
    (counts, failures)
}

fn print_counts(counts: &Counts) {
    print!("{}", counts.comparisons);
    let events = counts
        .events
        .iter()
        .map(|(event, count)| format!("{count} {event}"));
    println!("{}", events.collect::<Vec<_>>().join(", "));
}

/// Parses `7` or `0..1000`.
fn seeds(text: &str) -> Result<Range<u64>, String> {
    let range = match text.split_once("..") {
        Some((first, end)) => first.parse().ok().zip(end.parse().ok()),
        None => text
            .parse()
            .ok()
            .and_then(|seed: u64| Some((seed, seed.checked_add(1)?))),
    };
    let range = range
        .map(|(first, end)| first..end)
        .filter(|it| !it.is_empty());
    range.ok_or_else(|| format!("{text:?} names no seed: write 7, or 0..1000"))
}
