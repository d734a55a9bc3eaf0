//! Closed-loop clients on one thread, with the schedule and the percentiles of `quorate load`.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use anyhow::ensure;
use quorate_driver::{Latencies, Schedule};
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
    let (began, mut clients) = (Instant::now(), JoinSet::new());
    let schedule = Schedule {
        end: Some(WARM_UP + duration),
        ..Schedule::default()
    };
    let shared = Arc::new((AtomicU64::new(0), Mutex::new(Latencies::default())));
    for client in 0..load.clients {
        let connection = connections[client % connections.len()].clone();
        let shared = shared.clone();
        clients.spawn(async move {
            let (next_citizen, latencies) = &*shared;
            loop {
                let citizen = next_citizen.fetch_add(1, Relaxed);
                let Some(start) = schedule.due(citizen, began.elapsed()) else {
                    return Ok(());
                };
                let sale = Sale::first(citizen);
                let granted = if load.kind == Kind::Checks {
                    connection.check(sale).await?
                } else {
                    connection.sell(sale).await?
                };
                ensure!(granted, "a first sale was denied");
                if start >= WARM_UP {
                    latencies
                        .lock()
                        .expect("no client panics")
                        .add(began.elapsed() - start);
                }
            }
        });
    }
    let used = Used::during(began + WARM_UP, duration, directory).await;
    while let Some(ended) = clients.join_next().await {
        ended??;
    }
    let latencies = shared.1.lock().expect("no client panics");
    ensure!(latencies.count() > 0, "no call was answered");
    let per_second = latencies.count() as f64 / (began.elapsed() - WARM_UP).as_secs_f64();
    Ok(Round {
        per_second,
        p50_ms: latencies.ms_at(0.5),
        p99_ms: latencies.ms_at(0.99),
        usage: used.per_call(per_second),
    })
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
