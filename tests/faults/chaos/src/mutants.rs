//! `make chaos-mutants`: runs clusters whose processes have a deliberate bug, and shows that chaos runs find it.
//!
//! `tests/faults/mutants` builds the program with the bugs. Each run is a process of its own, whose nodes and gateways inherit the
//! name of the bug in an environment variable. A run with a bug must break a guarantee, and a run without one, with as
//! many steps, must succeed. Nothing is added to `dist/results/chaos.json`. Bugs that a fault does not always
//! reveal are left to the simulation, see `docs/internals/testing.md`.

use std::{
    collections::BTreeMap,
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, ensure};
use quorate_chaos::{
    kind::Kind,
    report::{Report, RunReport},
    volume,
};
use quorate_harness::checker::Check;

use crate::Options;

/// Bugs, and the kind of fault that must reveal each.
const PAIRS: [(&str, Kind); 4] = [
    // Acknowledged sales of some seconds are on no disk.
    ("unsynced-log", Kind::PowerCutAll),
    // Clients repeat some requests anyway, and all whose answer was lost.
    ("double-apply", Kind::KillNode),
    // The next leader delivers again what the last one had not acknowledged yet. That is much if another node
    // failed just before.
    ("outbox-twice", Kind::PowerCut),
    // Deliveries to the dead node fail.
    ("outbox-lost", Kind::KillNode),
];
/// The environment variable with the name of the bug.
const VARIABLE: &str = "QUORATE_BUG";
/// A bug must be found within this many steps, each checked separately.
const STEPS_MAX: usize = 4;
/// The default seed of every schedule.
const SEED: u64 = 1;
/// Parts of failures that name no check, but show that the cluster is broken.
const SIGNS: [&str; 9] = [
    "verify: ",
    "the counts do not add up",
    "panicked",
    "stopped by itself",
    "ended by itself",
    "not so after",
    "calls not answered after",
    "were not granted within",
    "granted nothing for",
];

/// Runs each of the given bugs, or all, and prints a table.
///
/// # Errors
/// A bug was not found, or a run without a bug failed.
pub(crate) fn plant(options: &Options) -> anyhow::Result<()> {
    let is_asked = |bug: &str| {
        let mut names = options.mutants.iter();
        names.any(|name| name == bug || name == "all")
    };
    let mut pairs = PAIRS.to_vec();
    pairs.retain(|(bug, _)| is_asked(bug));
    let known = PAIRS.map(|(bug, _)| bug).join(", ");
    ensure!(!pairs.is_empty(), "bugs that chaos runs can find: {known}");
    let work_dir = env::temp_dir().join(volume::run_directory_prefix() + "mutants");
    fs::create_dir_all(&work_dir)?;
    let done = hunt(&pairs, options, &work_dir);
    fs::remove_dir_all(&work_dir)?;
    done
}

/// A finished run.
struct Ended {
    report: RunReport,
    /// The directory of its files, if it failed.
    kept: PathBuf,
}

/// `work_dir` gets the reports of the runs.
fn hunt(pairs: &[(&str, Kind)], options: &Options, work_dir: &Path) -> anyhow::Result<()> {
    let mut table = "| bug | kind | steps | seconds | finding |\n".to_owned();
    table += "|---|---|---|---|---|";
    let mut wrong = Vec::new();
    let mut steps_by_kind: BTreeMap<Kind, usize> = BTreeMap::new();
    for &(bug, kind) in pairs {
        println!("{kind} with {bug}; repeat with: make chaos-mutants BUG={bug}");
        let ended = run(kind, STEPS_MAX, Some(bug), options, work_dir)?;
        let (steps, seconds) = (ended.steps(), ended.report.seconds);
        let broken = broken_guarantee(&ended.report.failure).filter(|_| steps > 0);
        let finding = broken.as_deref().unwrap_or("nothing");
        table += &format!("\n| `{bug}` | `{kind}` | {steps} | {seconds} | {finding} |");
        if broken.is_some() {
            fs::remove_dir_all(&ended.kept)?;
            let most = steps_by_kind.entry(kind).or_default();
            *most = steps.max(*most);
        } else {
            wrong.push(format!("{bug} was not found. {}", ended.report.failure));
        }
    }
    for (kind, steps) in steps_by_kind {
        println!("{kind} without a bug");
        let failure = run(kind, steps, None, options, work_dir)?.report.failure;
        if !failure.is_empty() {
            wrong.push(format!("{kind} fails without a bug: {failure}"));
        }
    }
    println!("{table}");
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

fn run(
    kind: Kind,
    steps: usize,
    bug: Option<&str>,
    options: &Options,
    work_dir: &Path,
) -> anyhow::Result<Ended> {
    let path = work_dir.join(format!("{kind}-{}.json", bug.unwrap_or("sound")));
    let (seed, clients, interval) = (
        options.seed.unwrap_or(SEED),
        options.clients,
        options.interval,
    );
    let flags = format!(
        "--alone --allow-slow --round 1 --kinds {kind} --steps {steps} --seed {seed} --clients {clients} --interval {interval}"
    );
    let mut chaos = Command::new(env::current_exe()?);
    chaos.args(flags.split(' ')).arg("--report").arg(&path);
    if let Some(program) = &options.program {
        chaos.arg("--program").arg(program);
    }
    chaos
        .env_remove(VARIABLE)
        .envs(bug.map(|bug| (VARIABLE, bug)));
    let mut child = chaos.spawn()?;
    // The report has the result.
    child.wait()?;
    let report = Report::load(&path)?.runs.pop();
    Ok(Ended {
        report: report.with_context(|| format!("a run of {kind} did not begin"))?,
        kept: env::temp_dir().join(format!("{}{}-run", volume::PREFIX, child.id())),
    })
}

impl Ended {
    /// The number of steps, including the one in which it failed.
    fn steps(&self) -> usize {
        let over = self.report.steps.len();
        let next = format!("step {}: ", over + 1);
        over + usize::from(self.report.failure.contains(&next))
    }
}

/// The guarantee that a failure names: the first check in it, or how the cluster is broken.
fn broken_guarantee(failure: &str) -> Option<String> {
    let names_a_check = |line: &&str| {
        let name = line.split_once(": ").map(|(name, _)| name);
        Check::ALL.iter().any(|check| name == Some(check.name()))
    };
    let check = failure.lines().map(str::trim_start).find(names_a_check);
    let sign = || {
        let at = SIGNS.iter().find_map(|sign| failure.find(*sign))?;
        Some(&failure[at..])
    };
    let finding = check.or_else(sign)?;
    let line: String = finding.lines().next()?.chars().take(110).collect();
    Some(line.replace('|', "/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_described_by_its_check() {
        let check = "everything is kept in /tmp/x: round 1: history: y: 9 calls, 2 violations\n  \
                   one-answer: citizen 7: granted | twice [line 3, 4]\n  shelf: it lacks 2";
        let finding = "one-answer: citizen 7: granted / twice [line 3, 4]";
        assert_eq!(broken_guarantee(check).as_deref(), Some(finding));
        let gone = "everything is kept in /x: step 2: [KillNode]: node 1 stopped by itself, with 1";
        let finding = "stopped by itself, with 1";
        assert_eq!(broken_guarantee(gone).as_deref(), Some(finding));
        for other in ["", "step 1: kill-node on nodes [1] was not exercised"] {
            assert_eq!(broken_guarantee(other), None, "{other}");
        }
    }

    #[test]
    fn the_step_in_which_a_run_failed_counts() {
        let ended = |failure: &str| Ended {
            report: RunReport {
                failure: failure.to_owned(),
                steps: vec![quorate_chaos::report::StepReport::default()],
                ..RunReport::default()
            },
            kept: PathBuf::new(),
        };
        assert_eq!(ended("round 1: shelf").steps(), 1);
        assert_eq!(ended("step 2: [KillNode]: gone").steps(), 2);
    }
}
