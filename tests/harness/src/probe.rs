//! Measures how long a shard grants nothing: one prober per shard repeats one sale until it is granted. The sales are
//! part of the run's history.

use std::{collections::BTreeMap, ops::Range, sync::Arc, time::Duration};

use anyhow::{Context as _, bail};
use quorate_client::new_request_id;
use tokio::sync::mpsc;

use crate::{cluster::Cluster, history::Answer, recorder::Recorder, scheme::Scheme};

/// For one call of a prober: longer than a healthy cluster needs to answer, shorter than the times that are measured.
pub const PROBE_TIME_MAX: Duration = Duration::from_millis(500);
const PROBE_PAUSE: Duration = Duration::from_millis(5);
/// A shard that grants nothing for this long fails the test.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// Citizens that are tried to find one in each shard.
const SEARCH_MAX: u64 = 10_000;

/// Holders that are enrolled at a time for that search.
const SEARCH_BATCH: u64 = 64;

/// One citizen in each data shard, from index `first` on.
///
/// # Errors
/// A check was not answered, or a shard has none of the citizens that were tried.
pub async fn citizen_of_each_shard(
    cluster: &Cluster,
    first: u64,
) -> anyhow::Result<BTreeMap<u32, u64>> {
    let batch = async |tried| Ok(first + tried..first + tried + SEARCH_BATCH);
    search(cluster, &Scheme::of(cluster), batch).await
}

/// One enrolled holder in each data shard, to whom nobody else sells.
///
/// # Errors
/// As of [`citizen_of_each_shard`].
pub async fn new_holder_of_each_shard(
    cluster: &Cluster,
    scheme: &Scheme,
) -> anyhow::Result<BTreeMap<u32, u64>> {
    let operator = cluster.operator()?;
    search(cluster, scheme, async |_| {
        scheme.reserve(SEARCH_BATCH, &operator).await
    })
    .await
}

/// `batch` returns the next holders after so many were tried.
async fn search(
    cluster: &Cluster,
    scheme: &Scheme,
    batch: impl AsyncFn(u64) -> anyhow::Result<Range<u64>>,
) -> anyhow::Result<BTreeMap<u32, u64>> {
    let status = cluster.status().await?;
    let shards = status.shards.iter().filter(|it| it.shard != 0).count();
    let terminal = cluster.terminal(0)?;
    let mut found = BTreeMap::new();
    for tried in (0..SEARCH_MAX).step_by(SEARCH_BATCH as usize) {
        for citizen in batch(tried).await? {
            let order = scheme.holders.sale(citizen, 1).order;
            let verdict = terminal.check_order(&order, SILENCE_MAX).await?;
            let position = verdict.position.context("a verdict without its position")?;
            found.entry(position.shard).or_insert(citizen);
            if found.len() == shards {
                return Ok(found);
            }
        }
    }
    bail!("only {} of {shards} shards have citizens", found.len())
}

/// Injects a fault, and measures for each of these shards the time from the fault until a sale is granted that was
/// requested after it. The recorder's time limit for a call should be
/// [`PROBE_TIME_MAX`].
///
/// # Errors
/// A shard granted nothing for a minute.
pub async fn time_to_first_grant(
    cluster: &mut Cluster,
    recorder: &Arc<Recorder>,
    citizens: &BTreeMap<u32, u64>,
    inject: impl FnOnce(&mut Cluster) -> anyhow::Result<()>,
) -> anyhow::Result<BTreeMap<u32, Duration>> {
    let terminals = (0..citizens.len())
        .map(|number| cluster.terminal(number))
        .collect::<anyhow::Result<Vec<_>>>()?;
    for terminal in &terminals {
        terminal.log_in(SILENCE_MAX).await?;
    }
    inject(cluster)?;
    let injected = cluster.env.monotonic();
    let (sender, mut times) = mpsc::channel(citizens.len());
    for ((&shard, &citizen), terminal) in citizens.iter().zip(terminals) {
        let (env, sender) = (cluster.env.clone(), sender.clone());
        let recorder = recorder.clone();
        // One sale for all attempts: a new one for each would leave many with an unknown outcome.
        let request = new_request_id(&env);
        let probe = async move {
            while !recorder
                .sell_units(&terminal, citizen, request, 1)
                .await
                .answer()
                .is_some_and(Answer::granted)
            {
                env.sleep(PROBE_PAUSE).await;
            }
            // The receiver is gone if another shard timed out.
            let _timed_out = sender.send((shard, env.monotonic() - injected)).await;
        };
        cluster.env.spawn("probe", Box::pin(probe));
    }
    drop(sender);
    let all = async {
        let mut by_shard = BTreeMap::new();
        while let Some((shard, time)) = times.recv().await {
            by_shard.insert(shard, time);
        }
        by_shard
    };
    cluster
        .env
        .timeout(SILENCE_MAX, all)
        .await
        .context("a shard grants nothing")
}
