//! A run: rounds of steps on one cluster. A step measures the usual rate, injects faults, holds and heals them, and
//! measures until everything has recovered. After each round, everything that clients saw is checked.

use std::{
    collections::BTreeSet,
    ops::Range,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::{Context as _, ensure};
use futures_util::{
    FutureExt as _,
    future::{LocalBoxFuture, OptionFuture, join},
};
use quorate_client::AdminClient;
use quorate_harness::{
    checker::Report as CheckResult,
    cluster::ClusterOptions,
    history::{History, Totals},
    judge::judge_round,
    scheme::Scheme,
    shelves::Shelves,
    workload::{Workload, WorkloadOptions},
};
use quorate_proto::{admin::SetFeedRequest, program::Program};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use crate::{
    capabilities::Capabilities,
    events::{Event, Events},
    faults::{self, InjectedFault},
    goodput::{self, Goodput},
    kind::{HEALS_LAST, Kind},
    operations::Operations,
    other_shards::{self, LeaderFault},
    progress::Progress,
    report::{ProgressReport, RunReport, StepReport},
    schedule::{Schedule, Step},
    testbed::Testbed,
};

/// Time before each step in which the usual rate is measured.
const CALM: Duration = Duration::from_secs(3);
/// After this many grants a workload counts as started.
const FIRST_GRANTS: u64 = 200;
const FIRST_GRANTS_MAX: Duration = Duration::from_secs(60);
/// For a change of a setting before the first fault.
const SETTING_TIME_MAX: Duration = Duration::from_secs(60);
/// A generous limit for the initial fill.
const FILL_TIME_MAX: Duration = Duration::from_secs(3600);
/// A process that was started with a wrong clock, a slow disk or cut links runs with them for this long.
const WRONG_FROM_THE_START: Duration = Duration::from_secs(2);
/// Goodput that has not recovered after this time counts as recovered then, far beyond the limit.
const RECOVERY_MAX: Duration = Duration::from_secs(60);

/// The options of a run.
#[derive(Clone, Debug)]
pub struct RunOptions {
    /// Options of the cluster.
    pub cluster: ClusterOptions,
    /// The ration program; `None`: the cluster's own.
    pub scheme: Option<Program>,
    /// Directory for its files.
    pub directory: PathBuf,
    /// What this machine permits.
    pub capabilities: Capabilities,
    /// All random choices are derived from it.
    pub seed: u64,
    /// No step begins after this time.
    pub duration: Duration,
    /// The most steps.
    pub steps_max: usize,
    /// Set to end the run after the current step.
    pub stop_requested: Arc<AtomicBool>,
    /// Number of steps in a round.
    pub steps_per_round: usize,
    /// Number of clients of the workload.
    pub clients: u32,
    /// Time between two calls of a client, on average.
    pub interval: Duration,
    /// Goodput is measured for at least this long after each fault, and until the cluster is whole.
    pub watch: Duration,
    /// Sales made at full speed before the first fault, so that nodes have something to lose, to replay and to send.
    pub fill: u64,
    /// Whether shards are split and merged, replicas moved, and the goal changed during the faults. The cluster then has one more node.
    pub operations: bool,
    /// What else happens during the faults.
    pub events: Vec<Event>,
}

impl RunOptions {
    /// Whether no further step begins after so many steps and so much time.
    pub(crate) fn is_over(&self, steps: usize, elapsed: Duration) -> bool {
        steps >= self.steps_max
            || elapsed > self.duration
            || self.stop_requested.load(Ordering::Relaxed)
    }
}

/// Runs the schedule. `log` is called with a line for each step and each round.
///
/// # Errors
/// A guarantee was broken, a fault had no effect, a shard with a majority made no progress, or the cluster did not
/// recover. The cluster's files are kept.
pub fn run<'a>(
    options: &'a RunOptions,
    schedule: &'a mut Schedule,
    report: &'a mut RunReport,
    log: &'a mut dyn FnMut(&str),
) -> LocalBoxFuture<'a, anyhow::Result<()>> {
    // The code of an unboxed future is compiled again wherever it is awaited.
    on_new_testbed(options, schedule, report, log).boxed_local()
}

async fn on_new_testbed(
    options: &RunOptions,
    schedule: &mut Schedule,
    report: &mut RunReport,
    log: &mut dyn FnMut(&str),
) -> anyhow::Result<()> {
    let directory = options.directory.clone();
    let testbed = Testbed::start(
        ClusterOptions {
            nodes: options.cluster.nodes + u16::from(options.operations),
            rehearsed: schedule.has(Kind::ForeignDisk),
            ..options.cluster.clone()
        },
        &options.capabilities,
        directory,
        options.seed,
    );
    let mut testbed = testbed.await?;
    let begun = testbed.env().monotonic();
    let done = rounds(&mut testbed, options, schedule, report, log).await;
    report.seconds = (testbed.env().monotonic() - begun).as_secs();
    report.power_cuts = testbed.power_cuts;
    done.map_err(|error| {
        let kept = testbed.cluster.keep();
        let disks = match testbed.volumes.is_empty() {
            true => "",
            false => ", the nodes' disks as chaos/node-*.img",
        };
        error.context(format!("all files are kept in {}{disks}", kept.display()))
    })
}

async fn rounds(
    testbed: &mut Testbed,
    options: &RunOptions,
    schedule: &mut Schedule,
    report: &mut RunReport,
    log: &mut dyn FnMut(&str),
) -> anyhow::Result<()> {
    let env = testbed.env();
    let begun = env.monotonic();
    let mut verified = Verified::begin(testbed, options).await?;
    let events = Events::start(&testbed.cluster, &verified.scheme, options).await;
    let mut events = events.context("before the first fault")?;
    if options.fill > 0 {
        let history = fill(testbed, &verified, options)
            .await
            .context("before the first fault")?;
        let history = events.describe(history);
        verified.filled = Some(history.clone());
        let checked = verified.check(testbed, history, report).await;
        log(&format!(
            "filled: {}",
            checked.context("before the first fault")?
        ));
    }
    let over = |steps: usize| options.is_over(steps, env.monotonic() - begun);
    for number in 0.. {
        let first = report.steps.len();
        let mut round = Round::begin(testbed, &verified, options, number).await?;
        for _ in 0..options.steps_per_round {
            let Some(step) = schedule.next().filter(|_| !over(report.steps.len())) else {
                break;
            };
            let done = round
                .step(testbed, &mut events, &step, report.steps.len())
                .await;
            let number = report.steps.len() + 1;
            let done = done.with_context(|| format!("step {number}: {:?}", step.kinds))?;
            log(&format!("step {number}: {}", done.line()));
            report.steps.push(done);
        }
        let is_last = over(report.steps.len());
        let checked = async {
            events.end_round(round.begun_ms, is_last, report).await?;
            round.end(testbed, &mut events, &mut verified, report).await
        };
        let checked = checked.await;
        let checked = checked.with_context(|| format!("round {}", number + 1))?;
        let kept = report.steps.iter().skip(first);
        let kept = kept.filter_map(|step| step.others_kept_percent).min();
        let kept = kept.map_or(String::new(), |kept| {
            format!("; other shards kept {kept} % or more")
        });
        log(&format!("round {}: {checked}{kept}", number + 1));
        for line in checked.skipped.lines() {
            log(&format!("  skipped: {line}"));
        }
        if is_last {
            break;
        }
    }
    let restored = events.finish(&mut testbed.cluster, &verified.scheme, report);
    if let Some(line) = restored.await? {
        log(&line);
    }
    // Only now, so that a stalled shard does not cost the checks of the other steps.
    let stalls = report.stalls();
    ensure!(stalls.is_empty(), "{}", stalls.join("; "));
    Ok(())
}

/// Runs the workload at full speed without faults.
async fn fill(
    testbed: &Testbed,
    verified: &Verified,
    options: &RunOptions,
) -> anyhow::Result<History> {
    let at_full_speed = WorkloadOptions {
        interval: Duration::ZERO,
        ..verified.workload(options, options.seed)
    };
    let workload = Workload::under(&verified.scheme, &testbed.cluster, at_full_speed).await?;
    workload.await_grants(options.fill, FILL_TIME_MAX).await?;
    workload.finish().await
}

/// What earlier rounds have checked.
pub(crate) struct Verified {
    pub(crate) scheme: Scheme,
    /// Their workloads have used the holders below this index.
    holders_end: u64,
    counted: Totals,
    /// The sites' stock, checked once after the first round with faults: their lists are read completely and grow
    /// with every sale.
    shelves: Option<Shelves>,
    /// The calls before that round.
    filled: Option<History>,
}

impl Verified {
    /// Gives a new cluster the program of the run, its feed and its stock.
    pub(crate) async fn begin(testbed: &mut Testbed, options: &RunOptions) -> anyhow::Result<Self> {
        let scheme = Scheme::install(&mut testbed.cluster, options.scheme.as_ref()).await?;
        let (operator, on) = (testbed.cluster.operator()?, SetFeedRequest { is_on: true });
        let feed = operator.change(on, AdminClient::set_feed, SETTING_TIME_MAX);
        feed.await.context("cannot turn the feed on")?;
        Ok(Self {
            counted: Totals::default(),
            shelves: Some(Shelves::stock_up_under(&scheme, &testbed.cluster).await?),
            filled: None,
            holders_end: 0,
            scheme,
        })
    }

    /// The next workload, whose holders are new.
    pub(crate) const fn workload(&self, options: &RunOptions, seed: u64) -> WorkloadOptions {
        WorkloadOptions {
            clients: options.clients,
            interval: options.interval,
            first_citizen: self.holders_end,
            ..WorkloadOptions::with_slips(seed)
        }
    }

    /// Checks the cluster against everything that clients saw since the last call.
    async fn check(
        &mut self,
        testbed: &Testbed,
        history: History,
        report: &mut RunReport,
    ) -> anyhow::Result<CheckResult> {
        let repeated = history.calls().filter(|call| call.is_repeated).count() as u64;
        let holders = history.calls().map(|call| call.holder);
        let used = holders.filter(|it| self.scheme.of_workloads().contains(it));
        self.holders_end = used.fold(self.holders_end, |end, holder| end.max(holder + 1));
        let (checked, counted) = judge_round(&testbed.cluster, history, self.counted).await?;
        self.counted = counted;
        report.add_checked(&checked, repeated);
        Ok(checked)
    }

    /// The checks after faults. Only the first call compares the stock of every site with all that was sold there.
    pub(crate) async fn check_round(
        &mut self,
        testbed: &mut Testbed,
        history: History,
        report: &mut RunReport,
    ) -> anyhow::Result<CheckResult> {
        if let Some(shelves) = self.shelves.take() {
            let mut everything = history.clone();
            if let Some(filled) = self.filled.take() {
                everything.append(filled);
            }
            testbed.cluster.await_whole().await?;
            shelves.judge(&testbed.cluster, &everything).await?;
        }
        let checked = self.check(testbed, history, report).await?;
        testbed.ensure_no_panics()?;
        Ok(checked)
    }
}

/// Some steps with the same workload.
struct Round<'a> {
    options: &'a RunOptions,
    workload: Workload,
    goodput: Goodput,
    /// The beginning of its history.
    begun: Duration,
    /// When its clients were selling, Unix milliseconds.
    begun_ms: i64,
    /// The rate before each step.
    rates: Vec<f64>,
    /// Steps whose effect on other shards is computed from the history.
    leader_faults: Vec<LeaderFault>,
}

impl<'a> Round<'a> {
    async fn begin(
        testbed: &mut Testbed,
        verified: &Verified,
        options: &'a RunOptions,
        number: u64,
    ) -> anyhow::Result<Self> {
        let (scheme, cluster) = (&verified.scheme, &testbed.cluster);
        scheme.enrol_spares(&cluster.operator()?).await?;
        let workload = verified.workload(options, options.seed.wrapping_add(number));
        let workload = Workload::under(scheme, cluster, workload).await?;
        let recorder = workload.recorder();
        // The history begins after the first holders are enrolled.
        let begun = testbed.env().monotonic() - Duration::from_micros(recorder.now_us());
        testbed.probes.prepare(&testbed.cluster, recorder).await?;
        workload
            .await_grants(FIRST_GRANTS, FIRST_GRANTS_MAX)
            .await?;
        Ok(Self {
            goodput: Goodput::watch(testbed.env(), workload.answers()),
            workload,
            begun,
            begun_ms: testbed.env().unix_ms(),
            options,
            rates: Vec::new(),
            leader_faults: Vec::new(),
        })
    }

    async fn step(
        &mut self,
        testbed: &mut Testbed,
        events: &mut Events,
        step: &Step,
        number: usize,
    ) -> anyhow::Result<StepReport> {
        let env = testbed.env();
        let mut rng = StdRng::seed_from_u64(step.seed);
        let allows_changes = !step.kinds.iter().any(|kind| kind.excludes_changes());
        let has_operations = self.options.operations && allows_changes;
        let moves_holders = allows_changes && events.plan(number);
        if moves_holders {
            testbed.probes.suspend();
        }
        // Unless replicas and holders stay where they are, it is not known whose shard has a majority.
        let progress = (!has_operations && !moves_holders)
            .then(|| Progress::watch(&testbed.cluster, self.workload.recorder()));
        let (progress, ()) = join(OptionFuture::from(progress), env.sleep(CALM)).await;
        let mut progress = progress.transpose()?;
        testbed.note_replicas().await?;
        let before = self.goodput.usual(CALM);
        ensure!(before > 0.0, "no calls are answered before the fault");
        let requested = f64::from(self.options.clients) / self.options.interval.as_secs_f64();
        let usual = goodput::usual_rate(before, &self.rates, requested);
        self.rates.push(before);
        let operations = has_operations.then(|| Operations::new(&testbed.cluster, step.seed));
        let mut operations = operations.transpose()?;
        // Operations change which shards a node leads. With a new pepper, a call may also need a shard that it is not counted for.
        let led = led_alone(testbed, step)
            .await
            .filter(|_| operations.is_none() && !moves_holders && !events.has_new_pepper());
        let begun = env.monotonic();
        let faults = async {
            let mut injected = inject(testbed, step, &mut rng).await?;
            let response = await_response(testbed, &injected, progress.as_mut());
            join(env.sleep(step.hold), response).await;
            self.note_leader_fault(number, led, begun..env.monotonic());
            let healed = heal(testbed, step, &mut injected, &mut rng).await?;
            anyhow::Ok((injected, healed))
        };
        let delay = step.hold.mul_f64(StdRng::seed_from_u64(step.seed).random());
        let faults = events.during(delay, faults);
        let (injected, (mut proof, ended)) = match &mut operations {
            Some(operations) => operations.during(faults).await?,
            None => faults.await?,
        };
        if let Some(operations) = operations {
            proof.push(operations.finish(&testbed.cluster).await?);
        }
        testbed.await_settled().await?;
        let whole = env.monotonic();
        let changes = events.complete().await?;
        let until = whole.max(ended + self.options.watch);
        let recovery = self.goodput.recovery(ended, usual, until, RECOVERY_MAX);
        let recovery = recovery.await;
        let answers_by_second = self.goodput.by_second(begun);
        let silences = testbed.probes.finish().await?;
        if moves_holders {
            let recorder = self.workload.recorder();
            testbed.probes.prepare(&testbed.cluster, recorder).await?;
        }
        let progress = match progress {
            Some(progress) => progress.finish(&impaired(&injected)).await?,
            None => ProgressReport::default(),
        };
        for fault in &injected {
            proof.extend(faults::after_whole(testbed, fault).await?);
        }
        proof.extend(changes);
        testbed.ensure_no_panics()?;
        Ok(StepReport {
            kinds: step.kinds.clone(),
            before_per_second: before.round(),
            usual_per_second: usual.round(),
            struck_ms: millis(ended.saturating_sub(begun)),
            recovery_ms: millis(recovery.after.unwrap_or(RECOVERY_MAX)),
            relapse_ms: millis(recovery.relapse),
            whole_ms: millis(whole.saturating_sub(ended)),
            answers_by_second,
            silences_ms: silences.measured.into_iter().map(millis).collect(),
            cut_short_ms: silences.cut_short.into_iter().map(millis).collect(),
            not_measured: silences.not_measured,
            // Computed from the history at the end of the round.
            others_kept_percent: None,
            progress,
            lasting: None,
            proof,
        })
    }

    fn note_leader_fault(
        &mut self,
        step: usize,
        led: Option<BTreeSet<u32>>,
        held: Range<Duration>,
    ) {
        let Some(led) = led else {
            return;
        };
        let (start, end) = (held.start - self.begun, held.end - self.begun);
        self.leader_faults.push(LeaderFault {
            step,
            led,
            calm: start.saturating_sub(CALM)..start,
            held: start..end,
        });
    }

    async fn end(
        self,
        testbed: &mut Testbed,
        events: &mut Events,
        verified: &mut Verified,
        report: &mut RunReport,
    ) -> anyhow::Result<CheckResult> {
        drop(self.goodput);
        let history = events.describe(self.workload.finish().await?);
        let calls: Vec<_> = history.calls().collect();
        for fault in &self.leader_faults {
            let kept = other_shards::kept_percent(&calls, self.options.interval, fault);
            if let Some(step) = report.steps.get_mut(fault.step) {
                step.others_kept_percent = kept;
            }
        }
        verified.check_round(testbed, history, report).await
    }
}

/// The shards of the node that a fault is about to hit, if it hits only this node and all leaders are known.
async fn led_alone(testbed: &Testbed, step: &Step) -> Option<BTreeSet<u32>> {
    if !other_shards::spares_others(&step.kinds) {
        return None;
    }
    // The same choice as that of the fault.
    let (_, led) = testbed
        .busiest(&[], &mut StdRng::seed_from_u64(step.seed))
        .await;
    let is_known = led.unknown == 0 && !led.shards.is_empty();
    is_known.then(|| led.shards.into_iter().collect())
}

async fn inject(
    testbed: &mut Testbed,
    step: &Step,
    rng: &mut StdRng,
) -> anyhow::Result<Vec<InjectedFault>> {
    let mut injected: Vec<InjectedFault> = Vec::new();
    for &kind in &step.kinds {
        if !injected.is_empty() {
            testbed.env().sleep(step.apart).await;
        }
        let affected: Vec<u16> = injected
            .iter()
            .flat_map(|fault| fault.nodes.clone())
            .collect();
        injected.push(faults::inject(testbed, kind, &affected, rng).await?);
    }
    Ok(injected)
}

/// Waits for the progress that the cluster must make while these faults last.
async fn await_response(
    testbed: &Testbed,
    injected: &[InjectedFault],
    progress: Option<&mut Progress>,
) {
    let Some(progress) = progress else {
        return;
    };
    let mut down = impaired(injected);
    down.retain(|node| !injected.iter().any(|fault| fault.recovered.contains(node)));
    progress.await_sales(&testbed.cluster, &down).await;
    if !injected.iter().any(|fault| fault.kind.delays_stock()) {
        progress.await_stock(&testbed.cluster, &down).await;
    }
    if injected.iter().any(|fault| fault.kind.awaits_repair()) {
        progress.await_repair(testbed, &down).await;
    }
}

/// The nodes that may have been missing from a majority at the same time.
fn impaired(injected: &[InjectedFault]) -> BTreeSet<u16> {
    match injected {
        // One at a time, which any majority can spare.
        [fault] if matches!(fault.kind, Kind::RollingRestart) => BTreeSet::new(),
        _ => injected
            .iter()
            .flat_map(|fault| fault.impaired.clone())
            .collect(),
    }
}

/// Heals the faults one after the other. Returns the proof that they had an effect, and the time at which the last
/// one ended, which may be well before now.
async fn heal(
    testbed: &mut Testbed,
    step: &Step,
    injected: &mut [InjectedFault],
    rng: &mut StdRng,
) -> anyhow::Result<(Vec<String>, Duration)> {
    let heals_at = |fault: &InjectedFault| fault.kind.heals_at(&step.kinds);
    injected.sort_by_key(heals_at);
    let (mut proof, mut ended) = (Vec::new(), Duration::ZERO);
    for fault in injected {
        if heals_at(fault) == HEALS_LAST && !proof.is_empty() {
            testbed.env().sleep(WRONG_FROM_THE_START).await;
        }
        let healed = faults::heal(testbed, fault, rng).await?;
        proof.push(healed.proof);
        ended = ended.max(healed.ended);
    }
    Ok((proof, ended))
}

pub(crate) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
