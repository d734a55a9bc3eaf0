//! One client for each shard that sells to a citizen of that shard, again and again. Unlike the clients of the workload, it
//! never waits for another shard. Its sales are part of the run's history.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter, mem,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::Context as _;
use futures_util::future::try_join_all;
use parking_lot::Mutex;
use quorate_client::{Terminal, new_request_id};
use quorate_harness::{cluster::Cluster, probe::new_holder_of_each_shard, recorder::Recorder};
use quorate_link::{Env, TaskHandle};

/// Pause between two sales, which is also the shortest gap.
const SALE_PAUSE: Duration = Duration::from_millis(500);
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// For a login or a sale in a whole cluster.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(60);

/// The sellers of all data shards. Dropping it ends them.
pub(crate) struct Sellers {
    shared: Arc<Shared>,
    tasks: Vec<TaskHandle>,
}

struct Shared {
    env: Env,
    recorder: Arc<Recorder>,
    stop: AtomicBool,
    shards: Mutex<BTreeMap<u32, Sales>>,
}

/// The answered sales of one shard. Times are monotonic.
#[derive(Debug, Default)]
struct Sales {
    /// When the newest one was first requested.
    requested: Option<Duration>,
    /// When the current gap began.
    idle_since: Option<Duration>,
    /// The longest time without an answer.
    longest_gap: Duration,
}

impl Sellers {
    /// Finds a citizen in each shard, and begins to sell with so many clients for each. The clients have consecutive numbers, from
    /// which `terminal` makes their terminals. A shard sells if any of its clients does.
    pub(crate) async fn start(
        cluster: &Cluster,
        recorder: Arc<Recorder>,
        clients_per_shard: usize,
        terminal: impl Fn(usize) -> anyhow::Result<Terminal>,
    ) -> anyhow::Result<Self> {
        let mut sellers = Self {
            shared: Arc::new(Shared {
                env: cluster.env.clone(),
                recorder,
                stop: AtomicBool::new(false),
                shards: Mutex::default(),
            }),
            tasks: Vec::new(),
        };
        let citizens = new_holder_of_each_shard(cluster, sellers.shared.recorder.scheme()).await?;
        let citizens = citizens
            .into_iter()
            .flat_map(|it| iter::repeat_n(it, clients_per_shard));
        let logins = citizens.enumerate().map(async |(client, citizen)| {
            let terminal = terminal(client)?;
            terminal.log_in(ANSWER_TIME_MAX).await?;
            anyhow::Ok((terminal, citizen))
        });
        for (terminal, (shard, citizen)) in try_join_all(logins).await? {
            let sell = sell(sellers.shared.clone(), shard, terminal, citizen);
            let task = cluster.env.spawn("seller", Box::pin(sell));
            sellers.tasks.push(task);
        }
        Ok(sellers)
    }

    /// Of these shards, those that have answered no sale that was requested since this monotonic time.
    pub(crate) fn idle_since(&self, since: Duration, among: &BTreeSet<u32>) -> Vec<u32> {
        let shards = self.shared.shards.lock();
        let has_sold = |shard: &u32| shards.get(shard).is_some_and(|it| it.has_sold_since(since));
        among.iter().copied().filter(|it| !has_sold(it)).collect()
    }

    /// The longest gap of these shards, and whose it is.
    pub(super) fn longest_gap(&self, among: &BTreeSet<u32>) -> Option<(Duration, u32)> {
        let shards = self.shared.shards.lock();
        let gap = |shard: &u32| Some((shards.get(shard)?.longest_gap, *shard));
        among.iter().filter_map(gap).max()
    }

    /// The longest gap of any shard since the last call, including gaps that still last, and whose it is.
    pub(crate) fn take_longest_gap(&self) -> Option<(Duration, u32)> {
        let mut shards = self.shared.shards.lock();
        let now = self.shared.env.monotonic();
        let gaps = shards
            .iter_mut()
            .map(|(shard, sales)| (sales.take_longest_gap(now), *shard));
        gaps.max()
    }

    /// Waits for the answer to the last sale of each shard.
    pub(crate) async fn stop(&mut self) -> anyhow::Result<()> {
        self.shared.stop.store(true, Ordering::Relaxed);
        while let Some(mut task) = self.tasks.pop() {
            let ended = self.shared.env.timeout(ANSWER_TIME_MAX, task.finished());
            let ended = ended.await;
            ended.with_context(|| format!("a shard granted nothing for {ANSWER_TIME_MAX:?}"))?;
        }
        Ok(())
    }
}

impl Drop for Sellers {
    fn drop(&mut self) {
        self.tasks.iter().for_each(TaskHandle::abort);
    }
}

/// Once the citizen's ration is used up, denials count as well: they take the same path through the log.
async fn sell(shared: Arc<Shared>, shard: u32, terminal: Terminal, citizen: u64) {
    let (env, recorder) = (&shared.env, &shared.recorder);
    while !shared.stop.load(Ordering::Relaxed) {
        let (request, requested) = (new_request_id(env), env.monotonic());
        while !recorder.sell(&terminal, citizen, request).await {
            env.sleep(RETRY_PAUSE).await;
        }
        let answered = env.monotonic();
        (shared.shards.lock().entry(shard).or_default()).note(requested, answered);
        env.sleep(SALE_PAUSE).await;
    }
}

impl Sales {
    fn note(&mut self, requested: Duration, answered: Duration) {
        // Several clients may note their answers out of order.
        let gap = answered.saturating_sub(self.idle_since.unwrap_or(requested));
        self.longest_gap = self.longest_gap.max(gap);
        self.idle_since = self.idle_since.max(Some(answered));
        self.requested = self.requested.max(Some(requested));
    }

    fn take_longest_gap(&mut self, now: Duration) -> Duration {
        let lasting = now.saturating_sub(self.idle_since.replace(now).unwrap_or(now));
        mem::take(&mut self.longest_gap).max(lasting)
    }

    fn has_sold_since(&self, since: Duration) -> bool {
        self.requested.is_some_and(|requested| requested >= since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn a_gap_lasts_from_one_answer_to_the_next() {
        let mut sales = Sales::default();
        sales.note(ms(1_000), ms(1_400));
        assert_eq!(sales.longest_gap, ms(400));
        sales.note(ms(1_650), ms(7_400));
        sales.note(ms(7_650), ms(7_660));
        assert_eq!(sales.longest_gap, ms(6_000));
    }

    #[test]
    fn a_gap_that_still_lasts_counts_up_to_now() {
        let mut sales = Sales::default();
        sales.note(ms(1_000), ms(1_400));
        assert_eq!(sales.take_longest_gap(ms(9_400)), ms(8_000));
        sales.note(ms(1_900), ms(9_700));
        assert_eq!(sales.take_longest_gap(ms(9_800)), ms(300));
    }

    #[test]
    fn a_sale_that_was_requested_before_a_fault_shows_no_progress() {
        let mut sales = Sales::default();
        assert!(!sales.has_sold_since(Duration::ZERO));
        sales.note(ms(990), ms(1_010));
        assert!(!sales.has_sold_since(ms(1_000)));
        sales.note(ms(1_260), ms(1_270));
        assert!(sales.has_sold_since(ms(1_000)));
    }
}
