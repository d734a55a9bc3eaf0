//! The minute before nine: 12,000 terminals are connected and sell, and 48,000 more connect, log in and sell.
//!
//! Each terminal has a connection of its own. If this machine does not permit so many, their number is divided by a
//! factor that the report states.

use std::{
    fs,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::{Context as _, ensure};
use quorate_client::{Connection, ConnectionOptions, TerminalIdentity, public::PublicReader};
use quorate_link::{Env, TlsClient};
use quorate_proto::ids::SiteType;
use quorate_storm::{
    crowd::Manner,
    seen::{Seen, VisitEnd, Window},
    tills::{Till, add_sites},
};
use rustix::process::{Resource, getrlimit};

use super::Plan;
use crate::{
    plot::Chart,
    report::{Bar, Outcome, Row, ms},
    stage::{SETTLING, Stage},
};

/// Enough for the files of one generator process.
pub(crate) const GATEWAYS: u16 = 2;

const PHARMACIES: f64 = 12_000.0;
const POST_OFFICES: f64 = 48_000.0;
/// Seconds in which the post offices arrive.
const MINUTE: f64 = 60.0;
/// Seconds in which the pharmacies arrive before them, at the same rate.
const PHARMACIES_ARRIVE: f64 = MINUTE * PHARMACIES / POST_OFFICES;
const PHARMACIES_IN_WITHIN: f64 = 30.0;
const ALL_IN_WITHIN: f64 = 120.0;

/// Sites of each type; their terminals share one device.
const SITES: usize = 500;
/// What pharmacies sell, of the capacity.
const SALES: f64 = 0.3;
/// Files that this process needs for other things.
const OTHER_FILES: u64 = 1000;
/// Memory of a connection, both sides together.
const CONNECTION_KIB: u64 = 256;
/// Seconds after which a terminal that is not in sells on paper.
const PATIENCE: f64 = ALL_IN_WITHIN;

const PUBLIC_PATH: &str = "/v1/sites?per_page=100";
const PUBLIC_INTERVAL: Duration = Duration::from_millis(100);
const PUBLIC_TIME_MAX: Duration = Duration::from_secs(5);

pub(crate) async fn logins(stage: &mut Stage, plan: Plan) -> anyhow::Result<Outcome> {
    let factor = factor()?;
    let count = |terminals: f64| (terminals / factor) as usize;
    let seconds = Duration::from_secs_f64;
    let early = add_sites(&stage.cluster, SiteType::PHARMACY, "early", SITES).await?;
    let late = add_sites(&stage.cluster, SiteType::POST_OFFICE, "late", SITES).await?;
    let early = terminals(stage, &early, count(PHARMACIES))?;
    let late = terminals(stage, &late, count(POST_OFFICES))?;
    let connections = early.connections;
    let manner = Manner::Waits(seconds(PATIENCE));
    let pharmacies = stage.crowd("pharmacies", early.tills, manner);
    let post_offices = stage.crowd("post offices", late.tills, manner);
    let (early, late) = (connections.len() as f64, late.connections.len() as f64);

    // Meanwhile the generator starts the tasks of all these terminals.
    stage.env.sleep(SETTLING).await;

    // The first customer of each terminal makes it connect and log in.
    let arriving = seconds(PHARMACIES_ARRIVE);
    let first_customers = (&pharmacies, early / arriving.as_secs_f64());
    let opening = stage.phase(&[first_customers], arriving).await?;
    pharmacies.gone().await?;
    let seen = pharmacies.take();
    let mut rows = vec![Row::new("opening", "pharmacies", &seen, opening)];
    let early_in = all_in(&seen, opening.window);

    let gateways: Vec<String> = connections
        .iter()
        .map(|it| it.gateway().to_owned())
        .collect();
    let public = Public::poll(stage.cluster.public(1), stage.env.clone());
    let minute = seconds(MINUTE);
    let normal = (&pharmacies, SALES * plan.capacity);
    let first_customers = (&post_offices, late / minute.as_secs_f64());
    let before = stage.phase(&[normal], plan.time).await?;
    let storm = stage.phase(&[normal, first_customers], minute).await?;
    let after = stage.phase(&[normal], plan.time).await?;
    post_offices.gone().await?;
    pharmacies.gone().await?;
    let asked = public.end();
    let (seen, arrived) = (pharmacies.take(), post_offices.take());
    rows.push(Row::new("before", "pharmacies", &seen, before));
    rows.push(Row::new("storm", "pharmacies", &seen, storm));
    rows.push(Row::new("storm", "post offices", &arrived, storm));
    rows.push(Row::new("after", "pharmacies", &seen, after));
    rows.iter().for_each(|row| println!("  {row}"));

    let [before, storm, after] = [before, storm, after].map(|phase| phase.window);
    let switched = connections.iter().zip(&gateways);
    let cut_off = switched
        .filter(|(now, before)| now.gateway() != **before)
        .count();
    let all_in = all_in(&arrived, storm);
    let (opening_valid, valid) = (rows[0].is_valid_in_seconds(), rows[2].is_valid_in_seconds());
    let at_most = |what: &str, limit: f64, unit: &str, measured: Option<f64>, valid: bool| {
        Bar::at_most(what, limit, unit, measured, valid)
    };
    let bars = vec![
        at_most(
            "login storm: until all pharmacies sell",
            PHARMACIES_IN_WITHIN,
            "s",
            early_in,
            opening_valid,
        ),
        at_most(
            "login storm: until all post offices sell",
            ALL_IN_WITHIN,
            "s",
            all_in,
            valid,
        ),
        at_most(
            "login storm: terminals cut off",
            0.0,
            "",
            Some(cut_off as f64),
            valid,
        ),
        at_most(
            "login storm: public requests without an answer",
            0.0,
            "",
            Some(asked.failed as f64),
            valid,
        ),
    ];
    let mut chart = Chart::default();
    let whole = Window {
        from: before.from,
        to: after.to,
    };
    chart.line("pharmacies", &seen, whole, before.from);
    let until = Window {
        to: after.to,
        ..storm
    };
    chart.line("post offices", &arrived, until, before.from);
    chart.mark(storm.from, before.from, "post offices arrive");
    let notes = vec![
        format!(
            "The numbers of terminals are divided by {factor:.1}: {early} pharmacies, then {late} post offices in {:.0} s.",
            minute.as_secs_f64()
        ),
        format!(
            "The public API answered {} requests, the slowest in {:.0} ms.",
            asked.answered,
            ms(asked.slowest)
        ),
    ];
    Ok(Outcome {
        bars,
        rows,
        notes,
        chart: Some(chart),
        ..Outcome::default()
    })
}

/// Until the last terminal had made its first sale, in seconds; `None`: one has not.
fn all_in(seen: &Seen, window: Window) -> Option<f64> {
    let all = seen.visits.iter().all(|visit| visit.end == VisitEnd::Sold);
    let last = seen.visits.iter().map(|visit| visit.left).max()?;
    all.then(|| (last - window.from).as_secs_f64())
}

struct Terminals {
    tills: Vec<Till>,
    connections: Vec<Connection>,
}

/// Terminals that have not connected yet. Each knows two gateways.
fn terminals(
    stage: &Stage,
    devices: &[TerminalIdentity],
    count: usize,
) -> anyhow::Result<Terminals> {
    let authority = fs::read(stage.cluster.path("ca/ca.pem"))?;
    let tls = TlsClient::anonymous(&authority, &stage.env)?;
    let gateways = stage.cluster.gateway_addresses();
    let connection = |number: usize| {
        let addresses = [number, number + 1].map(|at| gateways[at % gateways.len()].clone());
        let options = ConnectionOptions::default();
        Connection::open(&addresses, &tls, options, stage.env.clone())
    };
    let connections: Vec<_> = (0..count).map(connection).collect::<Result<_, _>>()?;
    let tills = connections.iter().zip(devices.iter().cycle());
    let tills = tills.map(|(connection, device)| Till::new(connection.clone(), device.clone()));
    Ok(Terminals {
        tills: tills.collect(),
        connections,
    })
}

/// By how much the storm must be smaller on this machine.
fn factor() -> anyhow::Result<f64> {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let text = fs::read_to_string("/proc/meminfo")?;
    let available = text
        .lines()
        .find_map(|line| line.strip_prefix("MemAvailable:"));
    let kib = available.and_then(|rest| rest.split_whitespace().next());
    let kib: u64 = kib.context("/proc/meminfo has no MemAvailable")?.parse()?;
    let possible = files
        .saturating_sub(OTHER_FILES)
        .min(kib / 2 / CONNECTION_KIB);
    ensure!(
        possible > 0,
        "{files} files and {kib} KiB permit no connection"
    );
    Ok(((PHARMACIES + POST_OFFICES) / possible as f64).max(1.0))
}

/// Somebody who looks for masks all the time.
struct Public {
    shared: Arc<(AtomicBool, Mutex<Asked>)>,
}

/// What the public API answered.
#[derive(Clone, Copy, Default)]
struct Asked {
    answered: u64,
    failed: u64,
    slowest: Duration,
}

impl Asked {
    fn note(&mut self, answered: bool, took: Duration) {
        match answered {
            true => self.answered += 1,
            false => self.failed += 1,
        }
        self.slowest = self.slowest.max(took);
    }
}

impl Public {
    fn poll(mut reader: PublicReader, env: Env) -> Self {
        let shared: Arc<(AtomicBool, Mutex<Asked>)> = Arc::default();
        let (to, clock) = (shared.clone(), env.clone());
        env.spawn("public", async move {
            while !to.0.load(Relaxed) {
                let start = clock.monotonic();
                let answer = reader.get(PUBLIC_PATH, PUBLIC_TIME_MAX).await;
                let took = clock.monotonic() - start;
                let answered = answer.is_ok_and(|answer| answer.status.is_success());
                to.1.lock()
                    .unwrap_or_else(PoisonError::into_inner)
                    .note(answered, took);
                clock.sleep(PUBLIC_INTERVAL.saturating_sub(took)).await;
            }
        });
        Self { shared }
    }

    fn end(self) -> Asked {
        self.shared.0.store(true, Relaxed);
        *self.shared.1.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
