//! Runs one seed.
//!
//! Phases: the cluster starts and gets its program and sites; clients make calls while faults are injected; all faults are
//! ended and all nodes started; in some runs, progress is checked during an outage; it is checked on long lines and slow disks; in some
//! runs, lost shards are repaired; every unknown outcome is resolved, the outboxes drain, replicas are compared, and the history is checked.

mod feed;
mod history;
mod lasting;
mod outage;
mod rehearsal;
mod repair;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use quorate_check::history::Call;
use quorate_core::keys;
use quorate_core::ledger::ShardMeta;
use quorate_link::Env;
use quorate_link::env::with_current_env;
use quorate_proto::cluster::SettingChange;
use quorate_proto::command::CommandBody;
use quorate_proto::ids::{ShardId, SiteType};
use quorate_proto::operation::OperationKind;
use quorate_proto::site::{Region, SiteProfile};
use quorate_proto::storage;
use quorate_workload::Request;
use tokio::sync::oneshot;

use crate::bug::Bug;
use crate::cluster::{Cluster, ClusterParts};
use crate::coverage::{Counts, Coverage, Event};
use crate::disk::SimDisk;
use crate::excuses;
use crate::executor::{DRIVER, Executor};
use crate::faults::FaultInjector;
use crate::invariants::{Disks, Invariants, OnDisk, Violation};
use crate::load::Load;
use crate::net::{Network, ProcessId};
use crate::plan::{CITIZENS, Plan, SITES, SMALL_NODES_MAX, START_UNIX_MS};
use crate::point_of_sale::{self, PEPPERS, Scheme, masks, site_code, site_key};
use crate::prng::{Prng, mix};
use crate::trace::{Log, LogSink};

/// Time limit for a new cluster to serve.
const FORM_TIME_MAX: Duration = Duration::from_secs(60);
/// Time limit for a cluster to become healthy without faults, and for its outboxes to drain.
const HEAL_TIME_MAX: Duration = Duration::from_secs(90);
/// A run with more steps is stuck.
const STEPS_MAX: u64 = 60_000_000;
/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(100);

const RECOVERS: &str = "the cluster recovers from all faults";

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The seed.
    pub seed: u64,
    /// A hash of every step, message and written row: the same for every run of the seed.
    pub trace: u64,
    /// Virtual time at the end.
    pub virtual_time: Duration,
    /// Number of steps.
    pub steps: u64,
    /// Calls in the history.
    pub calls: usize,
    /// Counts of events.
    pub counts: Counts,
    /// Violated invariants.
    pub violations: Vec<Violation>,
}

impl Outcome {
    /// Whether no invariant was violated.
    #[must_use]
    pub fn passed(&self) -> bool {
        self.violations.is_empty()
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "seed {}: {} calls, {:.1} s of virtual time, {} steps, trace {:016x}",
            self.seed,
            self.calls,
            self.virtual_time.as_secs_f64(),
            self.steps,
            self.trace
        )?;
        for violation in &self.violations {
            write!(f, "\n  {}: {}", violation.invariant, violation.detail)?;
        }
        Ok(())
    }
}

/// Runs one seed. `sink` receives the log.
#[must_use]
pub fn run(seed: u64, sink: Option<LogSink>) -> Outcome {
    run_with_bug(seed, None, sink)
}

/// Runs one seed with a deliberate bug.
#[must_use]
pub fn run_with_bug(seed: u64, bug: Option<Bug>, sink: Option<LogSink>) -> Outcome {
    let (mut executor, driver) = prepare(Plan::new(seed), bug, sink);
    let (coverage, invariants) = (driver.coverage.clone(), driver.invariants.clone());
    let (cluster, env) = (driver.cluster.clone(), Arc::new(driver.env.clone()));
    let calls = complete(&mut executor, &invariants, driver.drive());
    coverage.event(Event::Election, invariants.elections());
    let outcome = Outcome {
        seed,
        trace: cluster
            .hashes()
            .fold(executor.trace(), |sum, hash| mix(sum ^ hash)),
        virtual_time: executor.now(),
        steps: executor.steps(),
        calls: calls.unwrap_or_default(),
        counts: coverage.counts(),
        violations: invariants.violations(),
    };
    with_current_env(&env, || cluster.end());
    outcome
}

/// Runs a task of the driver. `None` if an invariant is violated before it ends.
fn complete<T: Send + 'static>(
    executor: &mut Executor,
    invariants: &Invariants,
    task: impl Future<Output = T> + Send + 'static,
) -> Option<T> {
    let (sender, mut done) = oneshot::channel();
    executor.tasks().env(DRIVER).spawn("driver", async move {
        // Fails after a violation.
        let _ = sender.send(task.await);
    });
    while !invariants.has_violations() {
        if let Ok(result) = done.try_recv() {
            return Some(result);
        }
        match executor.step() {
            Ok(true) if executor.steps() < STEPS_MAX => {}
            Ok(_) => {
                let detail = format!("after {} steps", executor.steps());
                invariants.report("the run ends", detail);
            }
            Err(panicked) => invariants.report("no task panics", panicked.to_string()),
        }
    }
    None
}

/// Creates everything that a plan needs, and starts nothing.
fn prepare(plan: Plan, bug: Option<Bug>, sink: Option<LogSink>) -> (Executor, Driver) {
    let (seed, plan) = (plan.seed, Arc::new(plan));
    let executor = Executor::new(seed, START_UNIX_MS);
    for (process, clock) in &plan.clocks {
        executor
            .tasks()
            .set_clock(*process, clock.skew_ms, clock.drift_ppm);
    }
    let env = executor.tasks().env(DRIVER);
    let log = Log::new(env.clone(), sink);
    log.write(format_args!("plan: {plan:?}"));
    let coverage = Coverage::default();
    let disks: BTreeMap<ProcessId, Arc<SimDisk>> = plan
        .node_ids()
        .map(|process| (process, SimDisk::new(seed ^ process.rotate_left(32))))
        .collect();
    let invariants = Invariants::new(Arc::new(DiskViews(disks.clone())));
    let rehearsal = plan
        .needs_rehearsal()
        .then(|| rehearsal::run(&plan, &invariants));
    coverage.event(Event::LargeCluster, u64::from(plan.nodes > SMALL_NODES_MAX));
    let cluster = Cluster::new(ClusterParts {
        plan: plan.clone(),
        bug,
        tasks: executor.tasks(),
        env: env.clone(),
        network: Network::new(
            env.clone(),
            Prng::new(seed).fork("network"),
            plan.conditions,
        ),
        disks,
        rehearsal,
        invariants: invariants.clone(),
        coverage: coverage.clone(),
        log: log.clone(),
    });
    let driver = Driver {
        load: Load::new(cluster.clone(), plan.clone(), env.clone(), coverage.clone()),
        cluster,
        plan,
        env,
        coverage,
        invariants,
        log,
    };
    (executor, driver)
}

/// The durable content of disks, for the invariants.
struct DiskViews(BTreeMap<ProcessId, Arc<SimDisk>>);

/// No run starts more shards.
const LATER_SHARDS_MAX: u32 = 100;

impl Disks for DiskViews {
    fn entry(&self, node: ProcessId, shard: ShardId, index: u64) -> OnDisk {
        let Some(disk) = self.0.get(&node) else {
            return OnDisk::Missing;
        };
        let open = |key: Vec<u8>| disk.synced_log(&key);
        if let Some(row) = open(keys::raft::entry(shard, index)) {
            let entry: Result<storage::LogEntry, _> = quorate_core::codec::open("entry", row);
            let id = entry.ok().and_then(|entry| entry.log_id);
            return id.map_or(OnDisk::Missing, |id| OnDisk::Entry(id.term));
        }
        let purged = open(keys::raft::purged(shard)).and_then(|row| {
            let id: storage::LogId = quorate_core::codec::open("purged", row).ok()?;
            Some(id.index)
        });
        match purged {
            Some(purged) if purged >= index => OnDisk::Purged,
            _ if has_merged(disk, shard) => OnDisk::Purged,
            _ => OnDisk::Missing,
        }
    }

    fn has(&self, node: ProcessId, shard: ShardId, replica: u64) -> bool {
        let disk = self.0.get(&node);
        let row = disk.and_then(|disk| disk.synced_log(&keys::raft::replica(shard)));
        let row = row.and_then(|row| quorate_core::codec::open("replica record", row).ok());
        row.is_none_or(|row: storage::HostedReplica| !row.deleted && row.replica == replica)
    }

    fn vote(&self, node: ProcessId, shard: ShardId) -> Option<(u64, u64)> {
        let row = self.0.get(&node)?.synced_log(&keys::raft::vote(shard))?;
        let vote: storage::Vote = quorate_core::codec::open("vote", row).ok()?;
        Some((vote.term, vote.leader_replica))
    }

    fn applied(&self, node: ProcessId, shard: ShardId) -> Option<u64> {
        let disk = self.0.get(&node)?;
        let point = match disk.synced_log(&keys::raft::installing(shard)) {
            // A snapshot is being installed. A restart completes it, whatever the state is now.
            Some(row) => {
                let pending: storage::PendingInstall =
                    quorate_core::codec::open("snapshot marker", row).ok()?;
                pending.point?
            }
            None => {
                let row = disk.flushed_state(&keys::applied(shard))?;
                quorate_core::codec::open("applied point", row).ok()?
            }
        };
        Some(point.log_id?.index)
    }
}

/// Whether the flushed state has a shard into which this one was merged, and so all that its log has done.
fn has_merged(disk: &SimDisk, shard: ShardId) -> bool {
    let later = (shard.get() + 1..=shard.get() + LATER_SHARDS_MAX).map(ShardId);
    let rows = later.filter_map(|it| disk.flushed_state(&keys::facts(it)));
    let mut facts = rows.filter_map(|row| quorate_core::codec::decode::<ShardMeta>(&row).ok());
    facts.any(|it| it.predecessors().any(|part| part == shard))
}

/// Runs the phases.
struct Driver {
    cluster: Arc<Cluster>,
    load: Arc<Load>,
    plan: Arc<Plan>,
    env: Env,
    coverage: Coverage,
    invariants: Invariants,
    log: Log,
}

impl Driver {
    /// Returns the number of calls in the history.
    async fn drive(self) -> usize {
        if let Err(what) = self.form().await {
            self.invariants.report("a new cluster serves", what);
            return 0;
        }
        self.log.write(format_args!("the cluster serves"));
        if self.plan.lasting.during_faults {
            self.plan.lasting.begin(&self.cluster);
        }
        self.load.start();
        let end = self.env.monotonic() + self.plan.lasts;
        let faults = async {
            self.injector().run(self.plan.faults.clone()).await;
            let left = end.saturating_sub(self.env.monotonic());
            self.env.sleep(left).await;
        };
        futures_util::future::select(Box::pin(faults), Box::pin(self.finish_upgrade())).await;
        self.load.stop().await;
        self.log.write(format_args!("healing"));
        self.cluster.heal().await;
        let checked = async {
            self.check_outage().await?;
            self.check_lasting_conditions().await
        };
        if let Err(violation) = checked.await {
            self.invariants
                .report(violation.invariant, violation.detail);
            return 0;
        }
        if let Err(what) = self.check_repair().await {
            self.invariants.report("lost shards are repaired", what);
            return 0;
        }
        let calls = self.finish().await;
        if self.invariants.violations().is_empty()
            && let Err(what) = self.check_wrong_repair().await
        {
            self.invariants.report("a wrong repair is mended", what);
        }
        calls
    }

    /// Finishes the upgrade as soon as every node has registered with the next build. Never returns.
    async fn finish_upgrade(&self) {
        for attempt in 0..=u64::MAX {
            self.env.sleep(PAUSE).await;
            let is_due = self.cluster.view().is_some_and(|view| {
                let mut nodes = view.nodes.iter();
                nodes.all(|node| node.supported.last > view.cluster_version)
            });
            if is_due {
                let finish = SettingChange::FinishUpgrade;
                self.cluster.change_setting(attempt, &finish).await;
            }
        }
    }

    /// Runs the checks at the end, once all faults have ended. Returns the number of calls in the history.
    async fn finish(&self) -> usize {
        if let Err(what) = self.settle().await {
            self.invariants.report(RECOVERS, what);
            return 0;
        }
        let totals = self.cluster.observe_states();
        if self.has_feed()
            && let Err(what) = self.check_feed(totals).await
        {
            self.invariants.report("the feed has every sale once", what);
        }
        let calls = self.check_histories(totals).await;
        let lost = self
            .coverage
            .counts()
            .events
            .get(&Event::WriteLost)
            .copied();
        self.coverage
            .skipped(excuses::LOST_ANSWER, lost.unwrap_or(0), calls as u64);
        self.coverage.skipped(
            excuses::REPAIRED_STOCK,
            self.plan.repair.is_some().into(),
            1,
        );
        calls
    }

    fn has_replaced_pepper(&self) -> bool {
        let peppers = self.cluster.peppers();
        peppers.is_some_and(|it| it.is_newer_than(None))
    }

    fn injector(&self) -> Arc<FaultInjector> {
        Arc::new(FaultInjector {
            cluster: self.cluster.clone(),
            env: self.env.clone(),
            coverage: self.coverage.clone(),
            log: self.log.clone(),
        })
    }

    /// Starts nodes and gateways, puts the program and the sites, and waits until every shard answers.
    async fn form(&self) -> Result<(), String> {
        for process in self.plan.node_ids() {
            self.cluster.start(process).await;
        }
        for process in self.plan.gateway_ids() {
            self.cluster.start_gateway(process);
        }
        let deadline = self.env.monotonic() + FORM_TIME_MAX;
        let mut what = "a gateway is not ready".to_owned();
        while !self.cluster.gateways_are_ready() {
            self.wait(deadline, &what).await?;
        }
        while !self.cluster.has_founding_id() {
            self.wait(deadline, "the founding has no id").await?;
        }
        what = "the program is not recorded".to_owned();
        while !self.cluster.change_program(0).await {
            self.wait(deadline, &what).await?;
        }
        while let Some(extended) = self.load.extended()
            && !extended.put_program(0).await
        {
            self.wait(deadline, "the extended program is not recorded")
                .await?;
        }
        let pepper = SettingChange::NamePepper { name: PEPPERS[0] };
        while !self.cluster.change_setting(0, &pepper).await {
            self.wait(deadline, "the pepper is not named").await?;
        }
        for site in 0..SITES {
            what = format!("site {site} is not recorded");
            while !self.put_site(site).await {
                self.wait(deadline, &what).await?;
            }
        }
        if self.has_feed() {
            self.turn_feed_on(deadline).await?;
        }
        for citizen in 0..CITIZENS * 4 {
            what = format!("citizen {citizen} is not served");
            while !self.is_served(citizen).await {
                self.wait(deadline, &what).await?;
            }
        }
        Ok(())
    }

    async fn wait(&self, deadline: Duration, what: &str) -> Result<(), String> {
        if self.env.monotonic() > deadline {
            return Err(what.to_owned());
        }
        self.env.sleep(PAUSE).await;
        Ok(())
    }

    async fn put_site(&self, site: u64) -> bool {
        let Some((gateway, env)) = self.cluster.gateway(site) else {
            return false;
        };
        let command = CommandBody::PutSites(vec![site_profile(site)]);
        let deadline = env.monotonic() + self.plan.load.call_time_max;
        let position = site_key(site).position();
        gateway.write(position, &command, deadline).await.is_ok()
    }

    async fn is_served(&self, citizen: u64) -> bool {
        let Some((gateway, env)) = self.cluster.gateway(citizen) else {
            return false;
        };
        let deadline = env.monotonic() + self.plan.load.call_time_max;
        let check = Request {
            site: Some(0),
            holder: citizen,
            call: Call::Check(masks(1)),
        };
        let reply = point_of_sale::send(&gateway, Scheme::Mask, &check, deadline).await;
        reply.answer().is_some()
    }

    /// After all faults have ended: waits until the cluster is healthy, every call is answered, and the outboxes are empty.
    async fn settle(&self) -> Result<(), String> {
        self.recover().await?;
        self.load.settle().await?;
        let deadline = self.env.monotonic() + HEAL_TIME_MAX;
        let mut attempt = 0;
        while !self.cluster.shelves().settle(&self.cluster, attempt).await {
            attempt += 1;
            self.wait(deadline, "the receipt of goods is not acknowledged")
                .await?;
        }
        self.cluster.drained(HEAL_TIME_MAX).await?;
        self.cluster.healthy(HEAL_TIME_MAX).await
    }

    /// After all faults have ended: waits until the cluster is healthy, and sells in every shard.
    async fn recover(&self) -> Result<(), String> {
        self.cancel_transfers().await?;
        self.cluster.healthy(HEAL_TIME_MAX).await?;
        self.log.write(format_args!("healthy"));
        self.load.sell_everywhere().await
    }

    /// Cancels transfers of leadership: a node with a wrong clock never leads.
    async fn cancel_transfers(&self) -> Result<(), String> {
        let deadline = self.env.monotonic() + HEAL_TIME_MAX;
        loop {
            let operations = self.cluster.operations();
            let mut under_way = operations.iter().filter(|it| it.result.is_none());
            let transfer =
                under_way.find(|it| matches!(it.kind, OperationKind::TransferLeader { .. }));
            let Some(transfer) = transfer else {
                return Ok(());
            };
            let number = transfer.number;
            let cancel = SettingChange::CancelOperation { number };
            self.cluster.change_setting(number, &cancel).await;
            self.wait(deadline, "a transfer of leadership is not cancelled")
                .await?;
        }
    }
}

fn site_profile(site: u64) -> SiteProfile {
    SiteProfile {
        code: site_code(site),
        name: format!("Pharmacy {site}"),
        address: "1 Example-ro".to_owned(),
        site_type: SiteType::PHARMACY,
        region: Region::new("Seoul").expect("a short name"),
        coordinates: None,
    }
}

#[cfg(test)]
mod tests;
