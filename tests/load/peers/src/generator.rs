//! Closed-loop clients on one thread, as `quorate load` has them.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use serde::Serialize;
use tokio::task::JoinSet;

use crate::{
    sale::{Calls, Kind, LIMIT, Load, Peer, Sale},
    usage::{Role, Usage, Used},
};

/// At the start, not measured.
pub(crate) const WARM_UP: Duration = Duration::from_secs(2);

/// Simultaneous sales to one citizen before a load.
const RIVALS: u64 = 8;

/// One load on one system.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Round {
    pub(crate) per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    /// For one call.
    pub(crate) usage: BTreeMap<Role, Usage>,
}

impl Round {
    pub(crate) fn usage_of(&self, role: Role) -> Usage {
        self.usage.get(&role).copied().unwrap_or_default()
    }
}

/// Starts a system, runs the load on it, and stops it.
pub(crate) async fn measure<P: Peer>(
    directory: &Path,
    load: Load,
    duration: Duration,
) -> anyhow::Result<Round> {
    let peer = P::start(directory).await?;
    if P::DECIDES {
        verify(&peer).await?;
    }
    let mut connections = Vec::new();
    for _ in 0..P::connections(load) {
        connections.push(Arc::new(peer.connect().await?));
    }
    let next_citizen = Arc::new(AtomicU64::new(0));
    let measured_from = Instant::now() + WARM_UP;
    let mut clients = JoinSet::new();
    for connection in connections.iter().cycle().take(load.clients) {
        clients.spawn(client(
            connection.clone(),
            next_citizen.clone(),
            load.kind == Kind::Checks,
            measured_from,
            measured_from + duration,
        ));
    }
    let used = Used::during(measured_from, duration, directory).await;
    let mut latencies = Vec::new();
    while let Some(ended) = clients.join_next().await {
        latencies.extend(ended??);
    }
    let per_second = latencies.len() as f64 / measured_from.elapsed().as_secs_f64();
    latencies.sort_unstable();
    let percentile = |percent: usize| {
        let latency = latencies.get(latencies.len() * percent / 100);
        latency.map(|latency| latency.as_secs_f64() * 1e3)
    };
    Ok(Round {
        per_second,
        p50_ms: percentile(50).context("no call was answered")?,
        p99_ms: percentile(99).context("no call was answered")?,
        usage: used.per_call(per_second),
    })
}

/// Calls until `end`, each time for another citizen, and returns the latencies.
async fn client(
    connection: Arc<impl Calls>,
    next_citizen: Arc<AtomicU64>,
    checks: bool,
    measured_from: Instant,
    end: Instant,
) -> anyhow::Result<Vec<Duration>> {
    let mut latencies = Vec::new();
    loop {
        let start = Instant::now();
        if start >= end {
            return Ok(latencies);
        }
        let sale = Sale::first(next_citizen.fetch_add(1, Relaxed));
        let granted = if checks {
            connection.check(sale).await?
        } else {
            connection.sell(sale).await?
        };
        ensure!(granted, "a first sale was denied");
        if start >= measured_from {
            latencies.push(start.elapsed());
        }
    }
}

/// Verifies the operation: simultaneous sales to a citizen are granted up to the limit, and repeating them changes neither
/// the answers nor the count.
async fn verify(peer: &impl Peer) -> anyhow::Result<()> {
    let citizen = Sale::first(u64::MAX);
    let connection = peer.connect().await?;
    ensure!(connection.check(citizen).await?, "a first check was denied");
    let mut rivals = JoinSet::new();
    for number in 0..RIVALS {
        let (connection, sale) = (peer.connect().await?, citizen.another(number));
        rivals.spawn(async move { anyhow::Ok((sale, connection.sell(sale).await?)) });
    }
    let mut granted = 0;
    while let Some(answer) = rivals.join_next().await {
        let (sale, was_granted) = answer??;
        granted += i32::from(was_granted);
        let again = connection.sell(sale).await?;
        ensure!(again == was_granted, "a repeated sale has another answer");
    }
    ensure!(granted == LIMIT, "{granted} of {LIMIT} sales were granted");
    ensure!(
        !connection.check(citizen).await?,
        "the limit is not checked"
    );
    Ok(())
}
