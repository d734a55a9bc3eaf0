//! Runs seeds with deliberate bugs, and shows which invariant finds each.
//!
//! A bug that no seed finds is a failure, and so is a seed that also fails without the bug.

use std::fmt::Write as _;
use std::path::Path;
use std::process::ExitCode;

use parking_lot::Mutex;
use quorate_sim::bug::Bug;
use quorate_sim::{Outcome, run_with_bug};

use crate::seeds::{now, run_until};

/// The result for one bug.
struct Hunt {
    name: &'static str,
    /// Number of seeds up to the first that fails.
    seeds: u64,
    seconds: f64,
    /// The first failure.
    found: Option<Outcome>,
    /// The result of the same seed without the bug, if it failed too.
    without_bug: Option<Outcome>,
}

/// Runs seeds from `first` up to `end`, exclusive, for each bug until one fails. `names`: the bugs, or `all`.
pub(crate) fn all(
    names: &[String],
    (first, end): (u64, u64),
    threads: usize,
    summary: Option<&Path>,
) -> ExitCode {
    let all = names.iter().any(|name| name == "all");
    if let Some(unknown) = names.iter().find(|name| !all && Bug::named(name).is_none()) {
        eprintln!("there is no bug {unknown:?}");
        return ExitCode::FAILURE;
    }
    let wanted = |name: &str| all || names.iter().any(|wanted| wanted == name);
    let bugs = Bug::ALL.iter().filter(|(name, _)| wanted(name));
    let mut table =
        String::from("| bug | seeds | seconds | violation | seed |\n|---|---|---|---|---|\n");
    let mut failed = false;
    for &(name, bug) in bugs {
        let hunt = hunt(name, bug, (first, end), threads);
        let line = hunt.line();
        println!("{line}");
        // Writing to a string does not fail.
        let _ = writeln!(table, "{line}");
        match &hunt.found {
            Some(outcome) => {
                let seed = outcome.seed;
                println!("replay with: make mutants BUG={name} SEED={seed} VERBOSE=1");
            }
            None => {
                eprintln!("no seed has found {name}");
                failed = true;
            }
        }
        if let Some(outcome) = hunt.without_bug {
            eprintln!("without the bug: {outcome}");
            failed = true;
        }
    }
    if let Some(path) = summary
        && let Err(error) = std::fs::write(path, &table)
    {
        eprintln!("cannot write {}: {error}", path.display());
        failed = true;
    }
    match failed {
        true => ExitCode::FAILURE,
        false => ExitCode::SUCCESS,
    }
}

fn hunt(name: &'static str, bug: Bug, (first, end): (u64, u64), threads: usize) -> Hunt {
    let began = now();
    let failures = Mutex::new(Vec::new());
    run_until(first..end, threads, |seed| {
        let outcome = run_with_bug(seed, Some(bug), None);
        let has_failed = !outcome.passed();
        failures.lock().extend(has_failed.then_some(outcome));
        has_failed
    });
    let seconds = began.elapsed().as_secs_f64();
    // Threads can fail together. Every seed below the lowest of them has passed.
    let found = failures
        .into_inner()
        .into_iter()
        .min_by_key(|outcome| outcome.seed);
    let without_bug = found
        .as_ref()
        .map(|outcome| run_with_bug(outcome.seed, None, None));
    Hunt {
        name,
        seeds: found
            .as_ref()
            .map_or(end - first, |outcome| outcome.seed + 1 - first),
        seconds,
        found,
        without_bug: without_bug.filter(|outcome| !outcome.passed()),
    }
}

impl Hunt {
    /// A row of the table.
    fn line(&self) -> String {
        let (name, seeds, seconds) = (self.name, self.seeds, self.seconds);
        let Some(outcome) = &self.found else {
            return format!("| `{name}` | {seeds} | {seconds:.1} | not found | |");
        };
        let violation = outcome
            .violations
            .first()
            .map_or_else(String::new, |first| {
                let detail: String = first.detail.chars().take(110).collect();
                format!("{}: {}", first.invariant, detail.replace('|', "/"))
            });
        let seed = outcome.seed;
        format!("| `{name}` | {seeds} | {seconds:.1} | {violation} | {seed} |")
    }
}
