//! Measures how long a shard grants nothing after its leader is killed.

use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use quorate_harness::{
    cluster::Cluster, judge::judge, probe::new_holder_of_each_shard, recorder::Recorder,
    scheme::Scheme,
};
use serde::Serialize;

/// For one call; the terminal's own retries are part of what is measured.
const CALL_TIME_MAX: Duration = Duration::from_secs(15);
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// One failover.
#[derive(Debug, Serialize)]
pub(crate) struct Failover {
    /// Shards that it led.
    pub(crate) shards: usize,
    /// From SIGKILL to the first grant on the first of them, in seconds.
    pub(crate) first_seconds: f64,
    /// To the first grant on the last of them.
    pub(crate) last_seconds: f64,
}

/// Kills the node that leads most shards, several times.
pub(crate) async fn measure(
    cluster: &mut Cluster,
    scheme: &Scheme,
    rounds: usize,
) -> anyhow::Result<Vec<Failover>> {
    let recorder = Recorder::under(scheme, cluster, CALL_TIME_MAX);
    let mut failovers = Vec::new();
    for number in 0..rounds {
        println!("killing a leader, round {} of {rounds}", number + 1);
        failovers.push(kill_one(cluster, &recorder).await?);
    }
    recorder.list_everybody(&cluster.terminal(0)?).await?;
    judge(cluster, &recorder.take(), false).await?;
    Ok(failovers)
}

async fn kill_one(cluster: &mut Cluster, recorder: &Recorder) -> anyhow::Result<Failover> {
    let terminal = cluster.terminal(0)?;
    terminal.log_in(CALL_TIME_MAX).await?;
    let people = new_holder_of_each_shard(cluster, recorder.scheme()).await?;
    let leader = cluster.busiest_leader().await?;
    let led = cluster.led_by(leader).await?;
    let env = cluster.env.clone();
    cluster.node(leader).kill();
    let killed = env.monotonic();
    let mut waits = Vec::new();
    for shard in &led {
        let citizen = *people.get(shard).context("a shard without a person")?;
        let (terminal, env) = (terminal.clone(), env.clone());
        waits.push(async move {
            // Errors are expected until a new leader is elected; the same id makes the retry safe.
            let request = terminal.new_request_id();
            while !recorder.sell(*shard, &terminal, citizen, request).await {
                env.sleep(RETRY_PAUSE).await;
            }
            (env.monotonic() - killed).as_secs_f64()
        });
    }
    let mut seconds = join_all(waits).await;
    cluster.node(leader).start(&[])?;
    cluster.await_whole().await?;
    seconds.sort_by(f64::total_cmp);
    Ok(Failover {
        shards: led.len(),
        first_seconds: *seconds.first().context("the node led nothing")?,
        last_seconds: *seconds.last().context("the node led nothing")?,
    })
}
