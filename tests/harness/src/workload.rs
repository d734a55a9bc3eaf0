//! Test clients: seeded, many on few citizens, with every call and reply recorded.
//!
//! A workload runs until it is stopped. Then every request with an unknown outcome is repeated until it is answered, and
//! every citizen is listed once more: only then can the history be checked. Each citizen is hot for a while, so that
//! clients meet on it and its record stays small.

mod client;
mod units;

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use anyhow::{bail, ensure};
use futures_util::future::try_join_all;
use quorate_check::history::History;
use quorate_client::{Operator, Terminal};
use quorate_link::{Env, TaskEnd, TaskHandle};
use quorate_workload::prng::Prng;
use tokio::sync::Mutex;

use self::client::Client;
use crate::{cluster::Cluster, recorder::Recorder, scheme::Scheme};

/// Citizens that are hot at the same time: so few that clients meet on each, so many that the checker can still search
/// the possible orders of their calls.
const HOT_CITIZENS_MIN: u64 = 8;
const CLIENTS_PER_HOT_CITIZEN: u64 = 8;
/// Holders that are enrolled in advance, for each hot one. They last through a minute in which a fault prevents enrolments; after
/// that, earlier holders return.
const ENROLLED_PER_HOT_CITIZEN: u64 = 64;
/// An outcome that stays unknown for this long fails the test.
const RESOLVE_TIME_MAX: Duration = Duration::from_secs(60);
const RESOLVE_PAUSE: Duration = Duration::from_millis(100);
/// How often progress is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The options of a workload.
#[derive(Clone, Copy, Debug)]
pub struct WorkloadOptions {
    /// Determines every random choice.
    pub seed: u64,
    /// Clients, each with a connection of its own.
    pub clients: u32,
    /// For one call, retries included.
    pub call_time_limit: Duration,
    /// Average time from the start of a client's call to the start of its next; a call that takes longer delays the next.
    /// So the rate does not depend on the latency.
    pub interval: Duration,
    /// Percentage of calls that upload a slip. The mix of a program that takes lines always has slips.
    pub slips: u32,
    /// Index of the first citizen: workloads on one cluster must not share citizens.
    pub first_citizen: u64,
}

impl WorkloadOptions {
    /// Sixteen clients with some thousand calls a second: enough that every fault hits calls under way, and few enough
    /// for a two-core machine.
    #[must_use]
    pub const fn new(seed: u64) -> Self {
        Self {
            seed,
            clients: 16,
            call_time_limit: Duration::from_secs(5),
            interval: Duration::from_millis(10),
            slips: 0,
            first_citizen: 0,
        }
    }

    fn hot_citizens(&self) -> u64 {
        HOT_CITIZENS_MIN.max(u64::from(self.clients) / CLIENTS_PER_HOT_CITIZEN)
    }

    /// The same with one slip in ten calls.
    #[must_use]
    pub const fn with_slips(seed: u64) -> Self {
        Self {
            slips: 10,
            ..Self::new(seed)
        }
    }
}

/// A running workload.
pub struct Workload {
    shared: Arc<Shared>,
    /// Each is locked by its task until that ends.
    clients: Vec<Arc<Mutex<Client>>>,
    tasks: Vec<TaskHandle>,
    /// Makes the last lists.
    lister: Terminal,
}

struct Shared {
    options: WorkloadOptions,
    recorder: Arc<Recorder>,
    stop: AtomicBool,
    answers: Arc<AtomicU64>,
    grants: AtomicU64,
    /// The holders below this index can buy.
    enrolled: AtomicU64,
    /// The clients have reached this index.
    wanted: AtomicU64,
}

impl Workload {
    /// Starts the clients, under the cluster's own program.
    ///
    /// # Errors
    /// A terminal cannot be set up.
    pub fn start(cluster: &Cluster, options: WorkloadOptions) -> anyhow::Result<Self> {
        let scheme = Scheme::of(cluster);
        Self::spawn(&scheme, cluster, options, scheme.of_workloads().end)
    }

    /// Starts the clients under any program. Their holders are enrolled as they are needed.
    ///
    /// # Errors
    /// A terminal cannot be set up, or the first holders cannot be enrolled.
    pub async fn under(
        scheme: &Scheme,
        cluster: &Cluster,
        options: WorkloadOptions,
    ) -> anyhow::Result<Self> {
        let (first, end) = (options.first_citizen, scheme.of_workloads().end);
        let ahead = ENROLLED_PER_HOT_CITIZEN * options.hot_citizens();
        ensure!(
            first + ahead <= end,
            "the program has too few IDs for this run"
        );
        if !scheme.holders.need_enrolment() {
            return Self::spawn(scheme, cluster, options, end);
        }
        let operator = cluster.operator()?;
        scheme.enrol(first..first + ahead, &operator).await?;
        let mut workload = Self::spawn(scheme, cluster, options, first + ahead)?;
        let enrol = workload.shared.clone().enrol_ahead(ahead, operator);
        workload.tasks.push(cluster.env.spawn("enrol", enrol));
        Ok(workload)
    }

    fn spawn(
        scheme: &Scheme,
        cluster: &Cluster,
        options: WorkloadOptions,
        enrolled: u64,
    ) -> anyhow::Result<Self> {
        let shared = Arc::new(Shared {
            options,
            recorder: Arc::new(Recorder::under(scheme, cluster, options.call_time_limit)),
            stop: AtomicBool::new(false),
            answers: Arc::default(),
            grants: AtomicU64::new(0),
            enrolled: AtomicU64::new(enrolled),
            wanted: AtomicU64::new(0),
        });
        let clients = client::all(cluster, &shared)?.into_iter();
        let clients: Vec<_> = clients.map(|client| Arc::new(Mutex::new(client))).collect();
        let mut prng = Prng::new(options.seed);
        let tasks = clients.iter().map(|client| {
            let run = shared.clone().run(client.clone(), prng.fork("pace"));
            cluster.env.spawn("client", run)
        });
        Ok(Self {
            tasks: tasks.collect(),
            clients,
            shared,
            lister: cluster.terminal(0)?,
        })
    }

    /// Sales granted so far, repeated answers included.
    #[must_use]
    pub fn grants(&self) -> u64 {
        self.shared.grants.load(Ordering::Relaxed)
    }

    /// The number of answered calls, denials included.
    #[must_use]
    pub fn answers(&self) -> Arc<AtomicU64> {
        self.shared.answers.clone()
    }

    /// For further calls in the same history. Each must be repeated until it is answered.
    #[must_use]
    pub fn recorder(&self) -> Arc<Recorder> {
        self.shared.recorder.clone()
    }

    /// Waits for this many further grants.
    ///
    /// # Errors
    /// They do not happen within `time_limit`.
    pub async fn await_grants(&self, more: u64, time_limit: Duration) -> anyhow::Result<()> {
        let goal = self.grants() + more;
        let deadline = self.shared.env().monotonic() + time_limit;
        while self.grants() < goal {
            if self.shared.env().monotonic() > deadline {
                let missing = goal - self.grants();
                bail!("{missing} of {more} sales were not granted within {time_limit:?}");
            }
            self.shared.env().sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Stops the clients, resolves every unknown outcome, and lists every citizen.
    ///
    /// # Errors
    /// A client has panicked, an outcome stayed unknown, or a citizen could not be listed.
    pub async fn finish(mut self) -> anyhow::Result<History> {
        self.shared.stop.store(true, Ordering::Relaxed);
        for task in &mut self.tasks {
            let end = task.finished().await;
            ensure!(end == TaskEnd::Returned, "a client has panicked");
        }
        let deadline = self.shared.env().monotonic() + RESOLVE_TIME_MAX;
        let clients = self.clients.iter();
        try_join_all(clients.map(async |client| client.lock().await.resolve(deadline).await))
            .await?;
        self.shared.recorder.list_everybody(&self.lister).await?;
        Ok(self.shared.recorder.take())
    }

    /// Stops the clients at once, as when their cluster is gone. The history lacks the calls that were under way.
    #[must_use]
    pub fn abandon(self) -> History {
        self.tasks.iter().for_each(TaskHandle::abort);
        self.shared.recorder.take()
    }
}

impl Shared {
    async fn run(self: Arc<Self>, client: Arc<Mutex<Client>>, mut prng: Prng) {
        let (mut client, env, interval) = (client.lock().await, self.env(), self.options.interval);
        while !self.stop.load(Ordering::Relaxed) {
            // Clients that are answered at the same moment, as after an outage, must not stay in step.
            let next = env.monotonic() + prng.duration(interval / 2, interval * 3 / 2);
            client.call().await;
            env.sleep(next.saturating_sub(env.monotonic())).await;
        }
    }

    /// Keeps so many holders enrolled beyond those that the clients have reached. Faults make enrolments fail, so they are retried.
    async fn enrol_ahead(self: Arc<Self>, ahead: u64, operator: Operator) {
        let scheme = self.recorder.scheme();
        while !self.stop.load(Ordering::Relaxed) {
            let first = self.enrolled.load(Ordering::Relaxed);
            let end = scheme
                .of_workloads()
                .end
                .min(first + 2 * self.options.hot_citizens());
            let is_due = first < end && first < self.wanted.load(Ordering::Relaxed) + ahead;
            if is_due && scheme.enrol(first..end, &operator).await.is_ok() {
                self.enrolled.store(end, Ordering::Relaxed);
            } else {
                self.env().sleep(RESOLVE_PAUSE).await;
            }
        }
    }

    /// The holders who can buy. The caller has reached the index `wanted`.
    fn holders(&self, wanted: u64) -> Range<u64> {
        self.wanted.fetch_max(wanted, Ordering::Relaxed);
        self.options.first_citizen..self.enrolled.load(Ordering::Relaxed)
    }

    fn count(&self, is_answered: bool, is_grant: bool) {
        self.answers
            .fetch_add(is_answered.into(), Ordering::Relaxed);
        self.grants.fetch_add(is_grant.into(), Ordering::Relaxed);
    }

    /// Pauses before another attempt, or fails after the `deadline`.
    async fn before_retry(
        &self,
        deadline: Duration,
        attempt: impl std::fmt::Debug,
    ) -> anyhow::Result<()> {
        ensure!(
            self.env().monotonic() <= deadline,
            "calls not answered after {RESOLVE_TIME_MAX:?}, among them {attempt:?}"
        );
        self.env().sleep(RESOLVE_PAUSE).await;
        Ok(())
    }

    fn env(&self) -> &Env {
        self.recorder.env()
    }
}
