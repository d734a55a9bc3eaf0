//! Measures Quorate and other systems with the same operation: `make bench-peers`.
//!
//! May this citizen buy one more this week? If so, record it, durable before the answer. `docs/internals/benchmarks.md`
//! describes how each system is set up. Only one system runs at a time. It starts empty for each load, and all systems
//! take turns within a load, so that a slow minute affects all of them.

#[expect(dead_code, reason = "only storms have linear axes")]
#[path = "../../../harness/src/chart.rs"]
mod chart;
mod etcd;
mod front;
mod generator;
mod machine;
#[path = "../../../harness/src/median.rs"]
mod median;
mod postgres;
mod quorate;
mod redis;
mod report;
#[path = "../../../harness/src/results.rs"]
mod results;
mod sale;
mod servers;
mod targets;
mod usage;
mod zones;

use std::{
    collections::BTreeSet,
    fs::{self, Permissions},
    io,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use clap::{Args, Parser, Subcommand, ValueEnum};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};

use front::{Front, Log, Nothing, Tables, TablesInZones};
use generator::Round;
use machine::Machine;
use quorate::FuelYear;
use report::{Report, Row};
use sale::{Kind, Load};

/// As in `quorate`, so that neither the front nor the generator is at a disadvantage.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Measure Quorate and other systems with the same operation.
#[derive(Parser, Debug)]
struct Options {
    /// Rounds of each measurement; the report has the medians
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: u16,

    /// Seconds of each measurement
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,

    /// The systems
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = System::ALL)]
    peers: Vec<System>,

    /// Where the report is written
    #[arg(long, value_name = "DIR", default_value = "dist/results")]
    report_dir: PathBuf,

    /// The binary `quorate`, such as that of a package
    #[arg(long, value_name = "FILE", default_value = "quorate")]
    program: PathBuf,

    /// The same program with the feature `system-allocator` [default: allocations are not counted]
    #[arg(long, value_name = "FILE")]
    counted_program: Option<PathBuf>,

    /// The kinds of load [default: all]
    #[arg(long, value_enum, value_delimiter = ',')]
    loads: Vec<Kind>,

    /// Vehicles of the load `fuel`
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1_000..))]
    vehicles: u32,

    #[command(subcommand)]
    server: Option<Server>,
}

/// The processes that this program starts of itself.
#[derive(Debug, Subcommand)]
enum Server {
    #[command(hide = true)]
    BareFront(ServerArgs),
    #[command(hide = true)]
    PostgresFront(ServerArgs),
    #[command(hide = true)]
    LogFront(ServerArgs),
    #[command(hide = true)]
    Replica(ServerArgs),
    #[command(hide = true)]
    ZoneProxies(ServerArgs),
}

#[derive(Args, Debug)]
struct ServerArgs {
    directory: PathBuf,
    port: u16,
    /// The ports of the backend, of the followers, or behind the proxies.
    others: Vec<u16>,
}

impl Server {
    fn run(&self) -> anyhow::Result<()> {
        fn serve<B: front::Backend>(args: &ServerArgs) -> anyhow::Result<()> {
            let backend = args.others.first().context("no port of the backend")?;
            runtime()?.block_on(front::serve::<B>(&args.directory, args.port, *backend))
        }
        match self {
            Self::BareFront(args) => serve::<Nothing>(args),
            Self::PostgresFront(args) => serve::<Tables>(args),
            Self::LogFront(args) => serve::<Log>(args),
            Self::Replica(args) => Ok(front::replicate(&args.directory, args.port, &args.others)?),
            Self::ZoneProxies(args) => runtime()?.block_on(zones::serve(args.port, &args.others)),
        }
    }
}

/// A measured system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum System {
    Quorate,
    PostgresFront,
    Limit,
    #[value(alias = "echo")]
    Front,
    Postgres,
    Redis,
    Etcd,
}

impl System {
    const ALL: [Self; 7] = [
        Self::Quorate,
        Self::PostgresFront,
        Self::Limit,
        Self::Front,
        Self::Postgres,
        Self::Redis,
        Self::Etcd,
    ];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Quorate => "Quorate",
            Self::PostgresFront => "front + PostgreSQL",
            Self::Limit => "the limit",
            Self::Front => "bare front",
            Self::Postgres => "bare PostgreSQL",
            Self::Redis => "bare Redis",
            Self::Etcd => "bare etcd",
        }
    }

    /// Its program, and the Debian package that has it.
    const fn package(self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::Quorate | Self::Limit | Self::Front => None,
            Self::Postgres | Self::PostgresFront => Some(("postgres", "postgresql")),
            Self::Redis => Some(("redis-server", "redis-server")),
            Self::Etcd => Some(("etcd", "etcd-server")),
        }
    }

    /// Whether it is measured with this load.
    fn takes(self, load: Load, options: &Options) -> bool {
        let is_chosen = options.loads.is_empty() || options.loads.contains(&load.kind);
        is_chosen
            && match load.kind {
                Kind::Sales => true,
                Kind::Separate | Kind::Checks | Kind::Zones => {
                    matches!(self, Self::Quorate | Self::PostgresFront)
                }
                Kind::OneSite | Kind::Fuel => self == Self::Quorate,
                Kind::Counted => self == Self::Quorate && options.counted_program.is_some(),
            }
    }

    /// Starts it, runs the load, and stops it.
    async fn measure(
        self,
        options: &Options,
        data: &Path,
        load: Load,
        fuel: &FuelYear<'_>,
    ) -> anyhow::Result<Round> {
        use generator::measure;

        let duration = Duration::from_secs(options.seconds);
        let counted = options.counted_program.as_ref();
        let program = counted
            .filter(|_| load.kind == Kind::Counted)
            .unwrap_or(&options.program);
        let round = match self {
            Self::Quorate => quorate::measure(program, data, load, duration, fuel).await,
            Self::PostgresFront if load.kind == Kind::Zones => {
                measure::<Front<TablesInZones>>(data, load, duration).await
            }
            Self::PostgresFront => measure::<Front<Tables>>(data, load, duration).await,
            Self::Limit => measure::<Front<Log>>(data, load, duration).await,
            Self::Front => measure::<Front<Nothing>>(data, load, duration).await,
            Self::Postgres => measure::<postgres::Postgres>(data, load, duration).await,
            Self::Redis => measure::<redis::Redis>(data, load, duration).await,
            Self::Etcd => measure::<etcd::Etcd>(data, load, duration).await,
        }?;
        if load.kind == Kind::Zones {
            zones::verify(&round)?;
        }
        Ok(round)
    }
}

fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    if let Some(server) = &options.server {
        return server.run();
    }
    // Some loads have 2,000 connections. The servers inherit the limit.
    let files = getrlimit(Resource::Nofile);
    let all = Rlimit {
        current: files.maximum,
        ..files
    };
    setrlimit(Resource::Nofile, all)?;
    runtime()?.block_on(async {
        let mut terminated = signal(SignalKind::terminate())?;
        // Dropping the measurement stops the servers.
        tokio::select! {
            biased;
            _ = tokio::signal::ctrl_c() => bail!("interrupted"),
            _ = terminated.recv() => bail!("terminated"),
            ended = compare(&options) => ended,
        }
    })
}

/// One thread: fewer switches between threads, and more calls a second than with several on a machine of two cores.
fn runtime() -> io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
}

async fn compare(options: &Options) -> anyhow::Result<()> {
    let systems = installed(&options.peers);
    let directory = tempfile::Builder::new()
        .prefix("quorate-peers-")
        .tempdir()?;
    // PostgreSQL's servers run as another user.
    fs::set_permissions(directory.path(), Permissions::from_mode(0o755))?;
    let data = directory.path().join("data");
    let machine = Machine::describe(directory.path())?;
    println!("{}", machine.text());
    let mut versions = BTreeSet::new();
    if systems.contains(&System::Quorate) {
        versions.insert(format!("quorate {}", servers::version(&options.program)?));
    }
    for (name, _) in systems.iter().filter_map(|system| system.package()) {
        let program = servers::find(name).context("a program was removed")?;
        versions.insert(format!("{name} {}", servers::version(&program)?));
    }
    let (mut rows, mut failures) = (Vec::new(), Vec::new());
    for load in Load::ALL {
        let measured = systems.iter().filter(|system| system.takes(load, options));
        rows.extend(measured.map(|system| Row::new(*system, load)));
    }
    let fuel = FuelYear {
        directory: &directory.path().join("fuel"),
        vehicles: options.vehicles,
    };
    if rows.iter().any(|row| row.load == Load::FUEL) {
        println!("playing a year of fuel for {} vehicles", fuel.vehicles);
        empty(fuel.directory)?;
        if let Err(error) = fuel.play(&options.program).await {
            eprintln!("the year of fuel: {error:#}");
            failures.push(format!("the year of fuel: {error}"));
            rows.retain(|row| row.load != Load::FUEL);
        }
    }
    let mut slips_per_second = Vec::new();
    for number in 1..=options.rounds {
        let mut fail = |name: &str, error: anyhow::Error| {
            eprintln!("round {number}: {name}: {error:#}");
            failures.push(format!("round {number}, {name}: {error}"));
        };
        for row in &mut rows {
            empty(&data)?;
            let name = format!("{}, {}", row.load.name(), row.system.name());
            match row.system.measure(options, &data, row.load, &fuel).await {
                Ok(round) => {
                    println!("round {number}: {name}: {:.0} a second", round.per_second);
                    row.rounds.push(round);
                }
                Err(error) => fail(&name, error),
            }
        }
        if systems.contains(&System::Quorate) && options.loads.is_empty() {
            empty(&data)?;
            match quorate::upload(&options.program, &data).await {
                Ok(per_second) => {
                    println!("round {number}: paper sales, Quorate: {per_second:.0} a second");
                    slips_per_second.push(per_second);
                }
                Err(error) => fail("paper sales, Quorate", error),
            }
        }
    }
    let report = Report {
        date: jiff::Timestamp::now().strftime("%F").to_string(),
        machine,
        versions: versions.into_iter().collect(),
        seconds: options.seconds,
        rounds: options.rounds,
        vehicles: options.vehicles,
        rows,
        slips_per_second,
        failures,
    };
    println!("\n{}", report.to_markdown());
    report.write(&options.report_dir)?;
    let failed = report.failures.len();
    ensure!(failed == 0, "{failed} measurements failed");
    Ok(())
}

/// Creates the directory, or deletes what is in it.
fn empty(directory: &Path) -> io::Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    fs::create_dir(directory)
}

/// The systems whose programs are installed. Names the others.
fn installed(wanted: &[System]) -> Vec<System> {
    let (mut systems, mut packages) = (wanted.to_vec(), Vec::new());
    systems.retain(|system| match system.package() {
        Some((program, package)) if servers::find(program).is_none() => {
            println!("{} is not installed: skipped", system.name());
            packages.push(package);
            false
        }
        _ => true,
    });
    if !packages.is_empty() {
        println!("to include them: apt-get install {}", packages.join(" "));
    }
    systems
}
