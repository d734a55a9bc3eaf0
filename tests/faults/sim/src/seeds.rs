//! Runs many seeds on several threads, and sums up their results.

use std::fmt::Write as _;
use std::ops::Range;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use parking_lot::Mutex;
use quorate_sim::coverage::Counts;
use quorate_sim::{Outcome, excuses, run};

/// With at least this many seeds, every event must have happened. The rarest happen once in several hundred seeds.
const COVERED_SEEDS_MIN: u64 = 2_000;
/// Without a terminal, progress is printed every so many seeds.
const SEEDS_PER_LINE: u64 = 500;
/// Failed seeds after which the others are skipped.
const FAILURES_MAX: usize = 20;

/// The seeds to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seeds {
    One(u64),
    /// The end is exclusive.
    Range(u64, u64),
}

/// Parses `7` or `0..10000`.
pub(crate) fn parse(text: &str) -> Result<Seeds, String> {
    let number = |text: &str| {
        text.parse::<u64>()
            .map_err(|_| format!("{text:?} is not a seed: write 7, or 0..10000"))
    };
    match text.split_once("..") {
        None => number(text).map(Seeds::One),
        Some((first, end)) => {
            let (first, end) = (number(first)?, number(end)?);
            if first < end {
                Ok(Seeds::Range(first, end))
            } else {
                Err(format!("{text:?} is an empty range"))
            }
        }
    }
}

#[derive(Default)]
struct Sum {
    seeds: u64,
    calls: usize,
    steps: u64,
    virtual_time: Duration,
    counts: Counts,
    failures: Vec<Outcome>,
}

/// Runs every seed from `first` up to `end`, exclusive.
pub(crate) fn many(first: u64, end: u64, threads: usize, summary: Option<&Path>) -> ExitCode {
    let bar = ProgressBar::new(end - first);
    let style = ProgressStyle::with_template(
        "{elapsed_precise} [{bar:40}] {pos}/{len} seeds, {eta} left {msg}",
    );
    if let Ok(style) = style {
        bar.set_style(style);
    }
    let sum = Mutex::new(Sum::default());
    let began = now();
    run_until(first..end, threads, |seed| {
        let outcome = run(seed, None);
        bar.inc(1);
        let mut sum = sum.lock();
        if !outcome.passed() {
            bar.suspend(|| eprintln!("{outcome}\n  replay with: make sim SEED={seed}"));
            bar.set_message(format!("({} failed)", sum.failures.len() + 1));
        }
        sum.add(outcome);
        if bar.is_hidden() && sum.seeds % SEEDS_PER_LINE == 0 {
            let (run, failed) = (sum.seeds, sum.failures.len());
            let (all, seconds) = (end - first, began.elapsed().as_secs());
            eprintln!("{run} of {all} seeds in {seconds} s, {failed} failed");
        }
        sum.failures.len() >= FAILURES_MAX
    });
    let wall = began.elapsed();
    bar.finish_and_clear();
    let sum = sum.into_inner();
    let text = sum.summary(first, end, wall);
    println!("{text}");
    if let Some(path) = summary
        && let Err(error) = std::fs::write(path, &text)
    {
        eprintln!("cannot write {}: {error}", path.display());
        return ExitCode::FAILURE;
    }
    let missing = sum.counts.missing();
    let covered = sum.seeds < COVERED_SEEDS_MIN || missing.is_empty();
    if !covered {
        eprintln!("never happened: {}", missing.join(", "));
    }
    let mut excessive = sum.counts.skipped.above(excuses::PERCENTS_MAX);
    excessive.retain(|_| sum.seeds >= excuses::SEEDS_MIN);
    for line in &excessive {
        eprintln!("skipped too often: {line}");
    }
    if sum.failures.is_empty() && covered && excessive.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Passes ascending seeds to `run_seed` on several threads, until it returns true. Runs that have begun by then are finished.
pub(crate) fn run_until(seeds: Range<u64>, threads: usize, run_seed: impl Fn(u64) -> bool + Sync) {
    let seeds = Mutex::new(seeds);
    let next = || seeds.lock().next();
    std::thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            scope.spawn(|| {
                if std::iter::from_fn(next).any(&run_seed) {
                    *seeds.lock() = 0..0;
                }
            });
        }
    });
}

#[expect(
    clippy::disallowed_methods,
    reason = "measures how long the runs take, without influence on them"
)]
pub(crate) fn now() -> Instant {
    Instant::now()
}

impl Sum {
    fn add(&mut self, outcome: Outcome) {
        self.seeds += 1;
        self.calls += outcome.calls;
        self.steps += outcome.steps;
        self.virtual_time += outcome.virtual_time;
        self.counts.add(&outcome.counts);
        if !outcome.passed() {
            self.failures.push(outcome);
        }
    }

    fn summary(&self, first: u64, end: u64, wall: Duration) -> String {
        let mut text = String::new();
        let hours = self.virtual_time.as_secs_f64() / 3600.0;
        let mut line = |what: std::fmt::Arguments<'_>| {
            let _ = writeln!(text, "{what}");
        };
        line(format_args!("# Simulation, seeds {first}..{end}\n"));
        line(format_args!("| | |\n|---|---|"));
        line(format_args!("| seeds | {} |", self.seeds));
        line(format_args!("| failed | {} |", self.failures.len()));
        line(format_args!("| wall time | {:.0} s |", wall.as_secs_f64()));
        line(format_args!("| virtual time | {hours:.1} h |"));
        line(format_args!("| calls | {} |", self.calls));
        line(format_args!("| steps | {} |", self.steps));
        line(format_args!("\n| event | count |\n|---|---|"));
        for (kind, count) in &self.counts.faults {
            line(format_args!("| fault {kind:?} | {count} |"));
        }
        for (kind, count) in &self.counts.loads {
            line(format_args!("| load {kind:?} | {count} |"));
        }
        for (event, count) in &self.counts.events {
            line(format_args!("| event {event:?} | {count} |"));
        }
        line(format_args!("\nSkipped comparisons:\n"));
        for skipped in self.counts.skipped.lines() {
            line(format_args!("- {skipped}"));
        }
        for failure in &self.failures {
            line(format_args!("\n{failure}\nmake sim SEED={}", failure.seed));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_seed_or_a_range_is_parsed() {
        assert_eq!(parse("7"), Ok(Seeds::One(7)));
        assert_eq!(parse("0..50"), Ok(Seeds::Range(0, 50)));
        assert!(parse("5..5").is_err() && parse("x").is_err() && parse("1..y").is_err());
    }
}
