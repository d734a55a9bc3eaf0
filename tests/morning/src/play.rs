//! One morning: starts the generators, reads the public API, kills a node, and watches the machine.

use std::{
    env, fs,
    io::{BufRead as _, BufReader, Write as _},
    path::PathBuf,
    process::{self, Child, Command, Stdio},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use futures_util::future::try_join;
use quorate_harness::{chart::thousands, cluster::Process};

use crate::{
    audit::Books,
    figures::{Figures, Observed},
    generator::{Notes, OVERTIME_MAX, Part, sleep_until},
    public,
    schedule::{self, Customer},
    stage::Stage,
    usage::{Kind, Meter},
};

/// From when all generators are ready until the morning starts.
const LEAD_TIME: Duration = Duration::from_millis(200);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// A line of progress is printed with one sample in so many.
const SAMPLES_PER_LINE: u32 = 30;

/// A child process, which is killed when this is dropped.
struct Generator {
    child: Child,
    file: PathBuf,
}

/// Serves these customers, and adds their sales to the books.
pub(crate) async fn play(
    stage: &mut Stage,
    customers: &[Customer],
    books: &mut Books,
) -> anyhow::Result<Figures> {
    let (env, country) = (stage.cluster.env.clone(), stage.country);
    let mut generators = Vec::new();
    for (number, customers) in schedule::by_generator(&country.size, customers).enumerate() {
        generators.push(Generator::start(stage, number, customers)?);
    }
    let victim = stage.cluster.busiest_leader().await?;
    println!(
        "playing {} s: {} customers, {} generators",
        country.size.end().as_secs(),
        thousands(customers.len() as u64),
        generators.len()
    );
    let start = env.monotonic() + LEAD_TIME;
    let start_ms = env.unix_ms() + LEAD_TIME.as_millis() as i64;
    for generator in &mut generators {
        let input = generator.child.stdin.as_mut().context("no input")?;
        writeln!(input, "{start_ms}")?;
    }
    let address = stage.cluster.public_address(1);
    let product = stage.holders.program().first_product();
    let read = async { Ok(public::read(&address, &country, product, start, &env).await) };
    let directed = direct(stage, &mut generators, victim, start);
    let ((meter, archive_lag_seconds), public) = try_join(directed, read).await?;
    let mut observed = Observed {
        visits: Vec::new(),
        retries: 0,
        public,
        meter,
        archive_lag_seconds,
    };
    for generator in &generators {
        let notes: Notes = serde_json::from_slice(&fs::read(&generator.file)?)?;
        observed.visits.extend(notes.visits);
        observed.retries += notes.retries;
    }
    for (customer, visit) in customers.iter().zip(&observed.visits) {
        books.add(stage, customer, visit);
    }
    let figures = Figures::of(&country.size, customers, &observed);
    println!("  {figures}");
    Ok(figures)
}

/// Kills and restarts a node, and takes samples until all generators have ended. Also returns the largest lag of the archive.
async fn direct(
    stage: &mut Stage,
    generators: &mut [Generator],
    victim: u64,
    start: Duration,
) -> anyhow::Result<(Meter, f64)> {
    let (env, size) = (stage.cluster.env.clone(), stage.country.size);
    let (mut meter, mut lag_seconds) = (Meter::default(), 0.0_f64);
    let (mut is_killed, mut is_back) = (false, false);
    for sample in 0.. {
        // The schedule and not the clock decides, so that a slow machine omits no step.
        let at = SAMPLE_INTERVAL * sample;
        sleep_until(&env, start + at).await;
        let node = stage.cluster.node(victim);
        if !is_killed && at >= size.kill() {
            println!("  {} s: killing {}", at.as_secs(), node.name);
            is_killed = node.kill().is_some();
        } else if is_killed && !is_back && at >= size.kill() + size.down {
            println!("  {} s: starting {} again", at.as_secs(), node.name);
            node.start(&[])?;
            is_back = true;
        } else if sample.is_multiple_of(SAMPLES_PER_LINE) {
            println!("  {} s", at.as_secs());
        }
        let mut processes = servers(stage)?;
        let mut have_ended = true;
        for generator in generators.iter_mut() {
            match generator.child.try_wait()? {
                Some(status) => ensure!(status.success(), "a generator has ended with {status}"),
                None => {
                    have_ended = false;
                    processes.push((Kind::Generators, generator.child.id()));
                }
            }
        }
        meter.sample(env.monotonic().saturating_sub(start), &processes);
        lag_seconds = lag_seconds.max(stage.archiver.lag_seconds().unwrap_or(0.0));
        if have_ended && is_back {
            break;
        }
        ensure!(
            at < size.end() + size.down + 2 * OVERTIME_MAX,
            "a generator does not end"
        );
    }
    Ok((meter, lag_seconds))
}

/// The processes that run, apart from the generators. None may have ended by itself.
fn servers(stage: &mut Stage) -> anyhow::Result<Vec<(Kind, u32)>> {
    let mut running = vec![(Kind::PublicReaders, process::id())];
    let mut add = |kind: Kind, processes: &mut [Process]| {
        for process in processes {
            let ended = process.try_end()?;
            ensure!(ended.is_none(), "{} has ended: {ended:?}", process.name);
            running.extend(process.pid().map(|pid| (kind, pid)));
        }
        Ok(())
    };
    let for_terminals = stage.country.size.gateways.into();
    let (gateways, public) = stage.cluster.gateways.split_at_mut(for_terminals);
    add(Kind::Nodes, &mut stage.cluster.nodes)?;
    add(Kind::Gateways, gateways)?;
    add(Kind::PublicGateway, public)?;
    add(
        Kind::Archiver,
        std::slice::from_mut(&mut stage.archiver.process),
    )?;
    Ok(running)
}

impl Generator {
    /// Returns when it is ready.
    fn start(stage: &Stage, number: usize, customers: &[Customer]) -> anyhow::Result<Self> {
        let part = Part {
            ration: stage.ration,
            country: stage.country,
            gateways: stage.cluster.gateway_addresses(),
            authority_pem: fs::read_to_string(stage.cluster.path("ca/ca.pem"))?,
            customers: customers.to_vec(),
        };
        let file = stage.cluster.path(&format!("generator-{number}.json"));
        fs::write(&file, serde_json::to_vec(&part)?)?;
        let child = Command::new(env::current_exe()?)
            .arg("--generate")
            .arg(&file)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let mut generator = Self { child, file };
        let output = generator.child.stdout.take().context("no output")?;
        let said = BufReader::new(output).read_line(&mut String::new())?;
        ensure!(said > 0, "a generator has not started");
        Ok(generator)
    }
}

impl Drop for Generator {
    fn drop(&mut self) {
        let _already_ended = self.child.kill().and_then(|()| self.child.wait());
    }
}
