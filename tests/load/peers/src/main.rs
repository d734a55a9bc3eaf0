//! Measures Quorate and other systems with the same operation: `make bench-peers`.
//!
//! May this citizen buy one more this week? If so, record it, durable before the answer. `docs/internals/benchmarks.md`
//! describes how each system is set up. Only one system runs at a time. It starts empty for each load, and all systems
//! take turns within a load, so that a slow minute affects all of them.

mod etcd;
mod front;
mod generator;
mod postgres;
mod quorate;
mod redis;
mod report;
mod sale;
mod servers;
mod system;
mod usage;
mod zones;

use std::{
    collections::BTreeSet,
    fs::{self, File, Permissions},
    io::{self, Write as _},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use clap::{Args, Parser, Subcommand};
use quorate_meter::{figure::median, figures, machine, report::Report, until_signal};

use front::{Front, Log, Nothing, Tables, TablesInZones};
use generator::Round;
use quorate::FuelYear;
use report::Row;
use sale::{Kind, Load};
use system::System;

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

impl System {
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
    machine::allow_all_files()?;
    runtime()?.block_on(until_signal(compare(&options)))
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
    let mut versions = BTreeSet::new();
    if systems.contains(&System::Quorate) {
        versions.insert(format!("quorate {}", servers::version(&options.program)?));
    }
    for (name, _) in systems.iter().filter_map(|system| system.package()) {
        let program = servers::find(name).context("a program was removed")?;
        versions.insert(format!("{name} {}", servers::version(&program)?));
    }
    let &Options {
        rounds,
        seconds,
        vehicles,
        ..
    } = options;
    let (mut report, mut rows, mut failures) = (Report::default(), Vec::new(), Vec::new());
    let linux = fs::read_to_string("/proc/sys/kernel/osrelease")?;
    report.add(figures! { versions, linux: linux.trim(), sync_ms: sync_ms(directory.path())?, rounds, seconds, vehicles });
    for load in Load::ALL {
        let measured = systems.iter().filter(|system| system.takes(load, options));
        rows.extend(measured.map(|system| Row {
            system: *system,
            load,
            rounds: Vec::new(),
        }));
    }
    let fuel = FuelYear {
        directory: &directory.path().join("fuel"),
        vehicles,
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
    report.add(figures! { paper_sales_per_second_from_one_terminal: median(slips_per_second) });
    report::summarise(&rows, &mut report);
    report
        .notes
        .extend(failures.iter().map(|failure| format!("Failed: {failure}")));
    report.write(
        &options.report_dir,
        "peers",
        "Comparison with other systems",
    )?;
    ensure!(
        failures.is_empty(),
        "{} measurements failed",
        failures.len()
    );
    Ok(())
}

/// The median time to append 4 KiB to a file and sync it.
fn sync_ms(directory: &Path) -> io::Result<f64> {
    let mut file = File::create(directory.join("sync"))?;
    let times = (0..200).map(|_| {
        let start = Instant::now();
        file.write_all(&[1; 4096])?;
        file.sync_data()
            .map(|()| start.elapsed().as_secs_f64() * 1e3)
    });
    Ok(median(times.collect::<io::Result<Vec<_>>>()?))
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
