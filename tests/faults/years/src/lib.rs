//! Runs the ledger for years of virtual time, beside a model that never forgets (`docs/internals/testing.md`).
//!
//! | module | job |
//! |---|---|
//! | `script` | turns a seed into steps, and shrinks them |
//! | `world` | runs a step on both sides, and compares |
//! | `cluster` | the ledger's shards, with the work of nodes and gateways |
//! | `model` | the oracle |
//! | `excuse` | counts and bounds the comparisons that the model skips |
//! | `translate` | the model's things in the ledger's vocabulary |

#![forbid(unsafe_code)]

mod cluster;
mod excuse;
mod failure;
mod model;
mod script;
mod translate;
mod world;

use std::{
    collections::BTreeMap,
    panic::{AssertUnwindSafe, catch_unwind},
};

pub use excuse::Comparisons;
pub use failure::{Check, Failure};
pub use script::{ACCIDENTS, EIGHTH_VERSION, Intent, Script, Step};
use world::World;

/// How a script is run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// Stay at cluster version 5, and expect of it what is expected of the latest. Its faults then show that the checks work.
    pub fifth: bool,
    /// The same with cluster version 6.
    pub sixth: bool,
    /// Look only for failures of this check.
    pub only: Option<Check>,
    /// Keep a line for everything that happens.
    pub traced: bool,
}

/// What a run has done.
#[derive(Clone, Debug, Default)]
pub struct Run {
    /// The first one, with the index of its step.
    pub failure: Option<(usize, Failure)>,
    /// What was compared, and what has happened.
    pub counts: Counts,
    /// Empty unless the run was traced.
    pub trace: Vec<String>,
}

/// Sums over any number of runs.
#[derive(Clone, Debug, Default)]
pub struct Counts {
    /// Of virtual time.
    pub days: u64,
    /// Those that were made, and those that were skipped.
    pub comparisons: Comparisons,
    /// How often each rare thing has happened.
    pub events: BTreeMap<&'static str, u64>,
}

impl Counts {
    /// Adds those of another run.
    pub fn add(&mut self, more: &Self) {
        self.days += more.days;
        self.comparisons.add(&more.comparisons);
        for (event, count) in &more.events {
            *self.events.entry(event).or_default() += count;
        }
    }
}

/// Runs a script until it ends or a check fails.
#[must_use]
pub fn run(script: &Script, options: Options) -> Run {
    let mut world = match World::new(script.seed, options) {
        Ok(world) => world,
        Err(failure) => {
            return Run {
                failure: Some((0, failure)),
                ..Run::default()
            };
        }
    };
    let last = Step {
        intent: Intent::Audit,
        seed: script.seed,
    };
    let failure = script
        .steps
        .iter()
        .chain([&last])
        .enumerate()
        .find_map(|(index, step)| {
            let taken = catch_unwind(AssertUnwindSafe(|| world.take(*step)));
            let panicked = |_| Err(Failure::new(Check::Apply, "an assertion failed"));
            Some((index, taken.unwrap_or_else(panicked).err()?))
        });
    let (counts, trace) = world.finish();
    Run {
        failure: failure.filter(|(_, it)| options.only.is_none_or(|only| only == it.check)),
        counts,
        trace,
    }
}

/// The shortest script that is found to fail the same check, in at most so many runs.
#[must_use]
pub fn shrink(
    mut script: Script,
    (step, failure): &(usize, Failure),
    options: Options,
    runs_max: usize,
) -> Script {
    script.steps.truncate(step + 1);
    let options = Options {
        only: Some(failure.check),
        traced: false,
        ..options
    };
    script.shrunk(runs_max, |shorter| run(shorter, options).failure.is_some())
}
