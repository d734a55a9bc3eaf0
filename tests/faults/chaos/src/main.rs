//! `make chaos`: injects faults into a cluster of real processes for a given time.

mod mutants;

use std::{
    collections::BTreeMap,
    env, fs,
    io::{IsTerminal as _, Write as _},
    path::{Path, PathBuf},
    process::{self, Command, ExitCode},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::{Context as _, ensure};
use clap::{Parser, value_parser};
use quorate_chaos::{
    capabilities::Capabilities,
    events::Event,
    kind::{Kind, Profile},
    report::{Report, RunReport, events_of, zones_table},
    run::{RunOptions, run},
    schedule::Schedule,
    volume,
    zones::{self, Hosts},
};
use quorate_harness::{cluster::ClusterOptions, scheme};
use quorate_link::Env;
use tokio::{
    runtime::Builder,
    signal::unix::{Signal, SignalKind, signal},
};

/// Longer than the limit for goodput to recover, so that a later slump is seen.
const WATCH: Duration = Duration::from_secs(8);
/// After an hour of sales, a node that lost its disk receives gigabytes at a limited rate.
const SETTLES_IN: Duration = Duration::from_secs(300);

/// The smallest cluster, and the zones of any.
const NODES_MIN: u16 = 3;
const ZONES: u16 = 3;
/// Each node takes two ports and 2 GiB of the disk.
const NODES_MAX: u16 = 30;

/// The exit code of a program that SIGINT has ended, as shells report it.
const EXIT_INTERRUPTED: i32 = 130;

/// Inject faults into a cluster of real processes and check everything that its clients saw
///
/// A run fails when a guarantee is broken, a shard with a majority makes no progress, a fault has no effect, a time
/// limit is exceeded, or a requested kind or event does not come up. Every kind comes up once in 40 steps of about 25 seconds; a
/// shorter run needs fewer --kinds, --steps, or --allow-missing. In zones, that takes 11 steps and about 13 minutes.
///
/// Ctrl-C or SIGTERM ends a run after the current step; its results are checked and reported.
#[derive(Parser, Clone, Debug)]
#[command(version)]
struct Options {
    /// Where the cluster runs
    #[arg(long, value_enum, default_value_t)]
    profile: Profile,

    /// How long to inject faults, such as 90s, 20m or 1h; the final checks take extra time
    #[arg(long, default_value = "20m", value_parser = duration)]
    duration: Duration,

    /// The same seed gives the same faults in the same order [default: random]
    #[arg(long)]
    seed: Option<u64>,

    /// Number of nodes, in three zones. With more than three, the cluster replaces a node that is silent for a minute
    #[arg(long, default_value_t = NODES_MIN, value_parser = value_parser!(u16).range(i64::from(NODES_MIN)..=i64::from(NODES_MAX)))]
    nodes: u16,

    /// The ration program: the id of a shipped one, such as lk-fuel-2026, or a file [default: 100 units a week]
    #[arg(long, value_name = "ID|FILE")]
    scheme: Option<String>,

    /// Only these kinds, such as kill-node,power-cut
    #[arg(long, value_delimiter = ',', value_parser = str::parse::<Kind>)]
    kinds: Option<Vec<Kind>>,

    /// What else happens during the faults, such as rules,pepper; without a value, nothing [default: all, unless --kinds is given]
    #[arg(long, value_enum, value_delimiter = ',', num_args = 0..)]
    events: Option<Vec<Event>>,

    /// One kind at a time
    #[arg(long)]
    alone: bool,

    /// Split and merge shards, move replicas and leaderships, and change the placement goal during the faults, in a cluster with one
    /// more node. From five nodes on, the goal alternates between three and five replicas
    #[arg(long)]
    operations: bool,

    /// The most steps; some kinds may then not come up
    #[arg(long)]
    steps: Option<usize>,

    /// Number of steps between two checks of everything; always 1 in zones
    #[arg(long, default_value_t = 8, default_value_if("profile", "zones", "1"))]
    round: usize,

    /// Number of clients, each with its own connection; 8 in zones
    #[arg(long, default_value_t = 400, default_value_if("profile", "zones", "8"))]
    clients: u32,

    /// Milliseconds between two calls of a client, on average: enough that slower answers do not lower the rate, and
    /// that two cores can refill a lost disk meanwhile; 800 in zones
    #[arg(
        long,
        default_value_t = 400,
        default_value_if("profile", "zones", "800")
    )]
    interval: u64,

    /// Sales made at full speed before the first fault, so that nodes have much to lose, to replay and to send
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    fill: u64,

    /// Run even if the machine does not permit every requested kind, and accept that some kinds do not come up
    #[arg(long)]
    allow_missing: bool,

    /// Do not fail when a time limit is exceeded, for machines that are busy with other work
    #[arg(long)]
    allow_slow: bool,

    /// The report to which the run is added; zones.json in zones
    #[arg(
        long,
        default_value = "dist/results/chaos.json",
        default_value_if("profile", "zones", "dist/results/zones.json")
    )]
    report: PathBuf,

    /// The program under test [default: the one built together with this]
    #[arg(long)]
    program: Option<PathBuf>,

    /// Run every process with this deliberate bug (`all`: one run for each), and fail unless a guarantee is broken; the
    /// program under test must be built by `make chaos-mutants`
    #[arg(long, value_delimiter = ',')]
    mutants: Vec<String>,

    /// List the kinds and whether this machine permits them
    #[arg(long)]
    list: bool,

    /// Remove the mounts and files of runs that were killed
    #[arg(long)]
    clean: bool,
}

impl Options {
    fn events(&self) -> Vec<Event> {
        match (&self.events, &self.kinds) {
            (Some(events), _) => events.clone(),
            (None, None) if self.profile == Profile::Loopback => Event::ALL.to_vec(),
            (None, _) => Vec::new(),
        }
    }

    /// Refuses what the profile would ignore.
    fn validate(&self) -> anyhow::Result<()> {
        for kind in self.kinds.iter().flatten() {
            ensure!(
                self.profile.kinds().contains(kind),
                "{kind} is a kind of another --profile; --list names those of this one"
            );
        }
        let only_on_loopback = [
            ("--nodes", self.nodes != NODES_MIN),
            ("--events", !self.events().is_empty()),
            ("--operations", self.operations),
            ("--round", self.round != 1),
            ("--fill", self.fill > 0),
            ("--mutants", !self.mutants.is_empty()),
        ];
        for (flag, is_given) in only_on_loopback {
            ensure!(
                !is_given || self.profile == Profile::Loopback,
                "--profile zones does not take {flag}"
            );
        }
        Ok(())
    }
}

fn duration(text: &str) -> anyhow::Result<Duration> {
    Ok(text.parse::<jiff::SignedDuration>()?.try_into()?)
}

fn main() -> ExitCode {
    let options = Options::parse();
    let done = options.validate().and_then(|()| match &options {
        Options { clean: true, .. } => clean(),
        options if !options.mutants.is_empty() => mutants::plant(options),
        options => chaos(options),
    });
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("chaos: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn clean() -> anyhow::Result<()> {
    for removed in volume::clean_up(&env::temp_dir())? {
        println!("removed {removed}");
    }
    Ok(())
}

/// The directory of a run, removed at its end unless it holds the files of a failure.
struct Directory(PathBuf);

impl Directory {
    fn new() -> anyhow::Result<Self> {
        let path = env::temp_dir().join(volume::run_directory_prefix() + "run");
        fs::create_dir_all(&path)?;
        Ok(Self(path))
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        // Fails if it is not empty: the files of a failed run are kept and their place was printed.
        let _kept = fs::remove_dir(&self.0);
    }
}

fn chaos(options: &Options) -> anyhow::Result<()> {
    let directory = Directory::new()?;
    let hosts = (options.profile == Profile::Zones).then(|| Hosts::create(&directory.0));
    let capabilities = match &hosts {
        Some(hosts) => Capabilities::with_hosts(hosts),
        None => Capabilities::probe(&directory.0),
    };
    if options.list {
        list(options.profile, &capabilities);
        return Ok(());
    }
    let hosts = hosts.transpose()?;
    let (kinds, missing) = possible(options, &capabilities)?;
    // Fail early if the report cannot be read.
    let earlier = Report::load(&options.report)?.profile();
    ensure!(
        earlier.is_none_or(|profile| profile == options.profile),
        "{} has runs of another profile; name another --report",
        options.report.display()
    );
    let env = Env::system();
    let seed = options.seed.unwrap_or_else(|| env.random_u64() % 1_000_000);
    let again = replay_line(options, seed);
    println!("repeat this schedule with: {again}");
    let mut schedule = Schedule::new(seed, &kinds);
    if options.alone {
        schedule = schedule.unmixed();
    }
    let mut report = RunReport {
        profile: options.profile,
        seed,
        started_ms: env.unix_ms(),
        commit: commit(),
        machine: quorate_harness::machine::describe().to_string(),
        nodes: options.nodes,
        scheme: options.scheme.clone(),
        clients: options.clients,
        interval_ms: options.interval,
        fill: options.fill,
        asked: kinds,
        events: options.events().into_iter().map(|it| (it, 0)).collect(),
        missing,
        ..RunReport::default()
    };
    let run_options = run_options(options, seed, capabilities, &directory)?;
    let done = run_until_stopped(
        &env,
        &run_options,
        hosts.as_ref(),
        &mut schedule,
        &mut report,
    );
    finish(options, report, done, &again)
}

/// The requested kinds that are possible on this machine, and why the others are not.
fn possible(
    options: &Options,
    capabilities: &Capabilities,
) -> anyhow::Result<(Vec<Kind>, BTreeMap<Kind, String>)> {
    let asked = options.kinds.clone();
    let asked = asked.unwrap_or_else(|| options.profile.kinds());
    let (mut kinds, mut missing) = (Vec::new(), BTreeMap::new());
    for kind in asked {
        match capabilities.missing(kind) {
            None => kinds.push(kind),
            Some(why) => {
                println!("not possible here: {kind}: {why}");
                missing.insert(kind, why.to_owned());
            }
        }
    }
    ensure!(
        missing.is_empty() || options.allow_missing,
        "{} of {} kinds are not possible here; --allow-missing runs the others",
        missing.len(),
        missing.len() + kinds.len()
    );
    ensure!(!kinds.is_empty(), "none of these kinds is possible here");
    Ok((kinds, missing))
}

fn run_options(
    options: &Options,
    seed: u64,
    capabilities: Capabilities,
    directory: &Directory,
) -> anyhow::Result<RunOptions> {
    let program = match &options.program {
        Some(program) => program.clone(),
        None => env::current_exe()?.with_file_name("quorate"),
    };
    Ok(RunOptions {
        cluster: cluster_options(&program, options.nodes),
        scheme: options.scheme.as_deref().map(scheme::read).transpose()?,
        directory: directory.0.clone(),
        capabilities,
        seed,
        duration: options.duration,
        steps_max: options.steps.unwrap_or(usize::MAX),
        stop_requested: Arc::default(),
        steps_per_round: options.round,
        clients: options.clients,
        interval: Duration::from_millis(options.interval),
        watch: WATCH,
        operations: options.operations,
        events: options.events(),
        fill: options.fill,
    })
}

fn cluster_options(program: &Path, nodes: u16) -> ClusterOptions {
    let smallest = ClusterOptions {
        settles_in: SETTLES_IN,
        ..ClusterOptions::new(&program.to_string_lossy())
    };
    if nodes == NODES_MIN {
        return smallest;
    }
    ClusterOptions {
        nodes,
        zones: Some(ZONES),
        // So that every node leads one.
        shards: smallest.shards.max(nodes.into()),
        replace_silent_nodes_minutes: Some(1),
        ..smallest
    }
}

/// Runs and prints each step, until the time is up or a signal requests the end.
fn run_until_stopped(
    env: &Env,
    options: &RunOptions,
    hosts: Option<&Hosts>,
    schedule: &mut Schedule,
    report: &mut RunReport,
) -> anyhow::Result<()> {
    // Before the runtime starts its threads, which inherit the namespace.
    hosts.map_or(Ok(()), Hosts::enter)?;
    let runtime = Builder::new_multi_thread()
        .worker_threads(4)
        .enable_all()
        .build()?;
    let begun = env.monotonic();
    let mut log = |line: &str| {
        let at = (env.monotonic() - begun).as_secs();
        let mut out = std::io::stdout().lock();
        // The run continues even if its output is no longer read.
        let _reader_gone = writeln!(out, "{:>3}:{:02} {line}", at / 60, at % 60);
    };
    runtime.block_on(async {
        let signals = (
            signal(SignalKind::interrupt())?,
            signal(SignalKind::terminate())?,
        );
        let wait = end_on_signal(signals, options.stop_requested.clone());
        let _until_the_end = env.spawn("signals", Box::pin(wait));
        match hosts {
            Some(hosts) => zones::run(options, hosts, schedule, report, &mut log).await,
            None => run(options, schedule, report, &mut log).await,
        }
    })
}

/// The first signal ends the run after its step, the second at once, leaving its files.
async fn end_on_signal(
    (mut interrupt, mut terminate): (Signal, Signal),
    stop_requested: Arc<AtomicBool>,
) {
    let mut once = async || {
        tokio::select! {
            _ = interrupt.recv() => (),
            _ = terminate.recv() => (),
        }
    };
    once().await;
    stop_requested.store(true, Ordering::Relaxed);
    eprintln!("the run ends after this step and its checks; interrupt again to end it now");
    once().await;
    eprintln!("ended; `make chaos-clean` removes what is left");
    process::exit(EXIT_INTERRUPTED);
}

fn finish(
    options: &Options,
    mut run: RunReport,
    done: anyhow::Result<()>,
    again: &str,
) -> anyhow::Result<()> {
    if let Err(error) = &done {
        run.failure = format!("{error:#}");
    }
    let never = run.never();
    let mut report = Report::load(&options.report)?;
    report.add(run);
    report.save(&options.report)?;
    let totals = report.totals;
    println!(
        "in all runs of {}: {} s, {} faults, {} calls checked, {} power cuts of one node and {} of all, {} attempts with unknown outcome, all resolved; failed runs: {}",
        options.report.display(),
        totals.seconds,
        totals.faults,
        totals.calls,
        totals.power_cuts,
        totals.power_cuts_of_all,
        totals.unknown_attempts,
        totals.failed
    );
    let run = report.runs.last().context("it was added")?;
    let counts = run.counts;
    if options.profile == Profile::Zones {
        print!("{}", zones_table(std::slice::from_ref(run)));
    } else {
        println!(
            "in this run: {} relapses; of shards that lost their leader {} were measured, {} cut short, {} not measured",
            counts.relapses, counts.silences, counts.cut_short, counts.not_measured
        );
        println!("{}", events_of(std::slice::from_ref(run)));
    }
    if !never.is_empty() {
        println!("kinds that did not come up: {}", never.join(", "));
    }
    for bar in &run.missed {
        println!("limit exceeded: {bar}");
    }
    done.with_context(|| format!("repeat this schedule with: {again}"))?;
    verdict(options, run, &never).with_context(|| format!("repeat this schedule with: {again}"))
}

/// Whether a run without a failure has also tried what it should and met the time limits.
fn verdict(options: &Options, run: &RunReport, never: &[String]) -> anyhow::Result<()> {
    ensure!(
        never.is_empty() || options.steps.is_some() || options.allow_missing,
        "{} kinds did not come up; use a longer --duration, or accept it with --steps or --allow-missing",
        never.len()
    );
    ensure!(run.lacked.is_empty(), "{}", run.lacked.join("; "));
    ensure!(
        run.missed.is_empty() || options.allow_slow,
        "{} limits were exceeded",
        run.missed.len()
    );
    Ok(())
}

fn list(profile: Profile, capabilities: &Capabilities) {
    let is_terminal = std::io::stdout().is_terminal();
    for kind in profile.kinds() {
        let possible = match capabilities.missing(kind) {
            None if is_terminal => String::new(),
            None => " (possible)".to_owned(),
            Some(why) => format!(" (not possible here: {why})"),
        };
        let description = kind.value().get_help().cloned().unwrap_or_default();
        println!("{kind:<20} {description}{possible}");
    }
}

/// The command that repeats a run.
fn replay_line(options: &Options, seed: u64) -> String {
    let drawn = options.seed.is_none().then(|| format!("--seed {seed}"));
    let flags = Vec::from_iter(env::args().skip(1).chain(drawn));
    format!("make chaos CHAOS_FLAGS='{}'", flags.join(" "))
}

/// The commit of the work tree; empty outside a checkout.
fn commit() -> String {
    let described = Command::new("git")
        .args(["describe", "--always", "--dirty"])
        .output();
    let printed = described.map(|output| output.stdout).unwrap_or_default();
    String::from_utf8_lossy(&printed).trim().to_owned()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn options(flags: &str) -> Options {
        let flags = flags.split_whitespace();
        Options::try_parse_from(["quorate-chaos"].into_iter().chain(flags)).unwrap()
    }

    #[test]
    fn a_run_of_all_kinds_has_all_events_unless_it_names_them() {
        assert_eq!(options("").events(), Event::ALL);
        assert_eq!(options("--events").events(), []);
        assert_eq!(options("--kinds clone").events(), []);
        assert_eq!(
            options("--kinds clone --events pepper").events(),
            [Event::Pepper]
        );
    }

    #[test]
    fn a_profile_has_its_own_defaults_and_refuses_what_it_would_ignore() {
        let zones = options("--profile zones --kinds kill-node,cut-zone");
        assert!(zones.validate().is_ok());
        assert!(zones.report.ends_with("zones.json") && zones.clients == 8);
        assert_eq!(options("--profile zones").events(), []);
        for flags in [
            "--kinds power-cut",
            "--nodes 9",
            "--events rules",
            "--operations",
            "--round 4",
            "--fill 9",
        ] {
            assert!(options(flags).validate().is_ok(), "{flags}");
            let in_zones = options(&format!("--profile zones {flags}"));
            assert!(in_zones.validate().is_err(), "{flags}");
        }
        assert!(options("--kinds cut-zone").validate().is_err());
    }

    #[test]
    fn a_requested_kind_must_come_up() {
        let run = RunReport::default();
        let never = ["bit-flip".to_owned()];
        assert!(verdict(&options(""), &run, &never).is_err());
        assert!(verdict(&options("--steps 3"), &run, &never).is_ok());
        assert!(verdict(&options("--allow-missing"), &run, &never).is_ok());
        assert!(verdict(&options(""), &run, &[]).is_ok());
    }

    #[test]
    fn a_busy_machine_may_only_exceed_time_limits() {
        let missed = RunReport {
            missed: vec!["slow".to_owned()],
            ..RunReport::default()
        };
        let lacked = RunReport {
            lacked: vec!["no slips".to_owned()],
            ..RunReport::default()
        };
        assert!(verdict(&options(""), &missed, &[]).is_err());
        assert!(verdict(&options("--allow-slow"), &missed, &[]).is_ok());
        assert!(verdict(&options("--allow-slow --allow-missing"), &lacked, &[]).is_err());
    }
}
