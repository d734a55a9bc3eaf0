//! A cluster on one core, and its crowds on the other cores.

use std::{
    io,
    path::Path,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use futures_util::future::join_all;
use quorate_driver::processor_time;
use quorate_harness::{
    cgroups::confined_processor,
    cluster::{Cluster, ClusterOptions},
    crowd::{Crowd, Manner, People, Seen, Tills},
    judge::judge,
    recorder::Recorder,
    scheme::Scheme,
};
use quorate_meter::{machine, report::Report};
use quorate_proto::{ids::SiteType, program::Program};
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
use tokio::runtime::{Builder, Runtime};

use super::phase::{Phase, Row};
use crate::{clock::Window, speed::SpeedMeter, stage::NO_ADMISSION};

/// Connections that the terminals of one crowd share. Handshakes are measured by the morning.
const CONNECTIONS: usize = 64;
/// Customers wait for three seconds at the counter.
pub(super) const PATIENT: Manner = Manner::Waits(Duration::from_secs(3));
/// At the start of a step, the service adapts to the load.
pub(super) const SETTLING: Duration = Duration::from_secs(2);
/// Within that time, the load rises for this long. The generator cannot send many times the capacity, and has to only until the
/// gateway has asked the terminals to wait.
const RISE: Duration = Duration::from_millis(1500);
/// Between two steps.
const PAUSE: Duration = Duration::from_secs(2);

/// The calls about one holder in so many are recorded. Recording all would slow down the generator.
const RECORDED_ONE_IN: u64 = 64;
/// For the last list of such a holder.
const LIST_TIME_MAX: Duration = Duration::from_secs(10);

/// The core of the cluster, and the cores of the generator.
#[derive(Clone, Copy)]
pub(super) struct Cores {
    cluster: usize,
    generator: CpuSet,
}

impl Cores {
    /// Keeps this thread off one core. The threads and processes that it starts inherit that.
    pub(super) fn divide() -> Result<Self> {
        let (cluster, mut generator) = (confined_processor()?, sched_getaffinity(None)?);
        generator.unset(cluster);
        ensure!(
            generator.count() > 0,
            "the generator needs a core of its own"
        );
        sched_setaffinity(None, &generator)?;
        Ok(Self { cluster, generator })
    }

    /// A thread for each core of the generator. More threads would delay each other.
    pub(super) fn runtime(self) -> io::Result<Runtime> {
        match self.generator.count() {
            1 => Builder::new_current_thread().enable_all().build(),
            threads => Builder::new_multi_thread()
                .worker_threads(threads as usize)
                .enable_all()
                .build(),
        }
    }

    /// Does work that starts servers. They inherit the core of this thread, which does not change, because the work is no task.
    pub(super) async fn starting_servers<T>(
        self,
        work: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let mut core = CpuSet::new();
        core.set(self.cluster);
        sched_setaffinity(None, &core)?;
        let done = work.await;
        sched_setaffinity(None, &self.generator)?;
        done
    }
}

/// A cluster and its crowds.
pub(super) struct Stage {
    pub(super) cluster: Cluster,
    pub(super) people: Arc<People>,
    pub(super) cores: Cores,
    /// Sales a second with a p99 of 100 ms.
    pub(super) capacity: f64,
    /// How long one load is measured.
    pub(super) time: Duration,
    speed: SpeedMeter,
    crowds: Vec<Arc<Crowd>>,
}

/// One crowd in a phase, and the customers a second that it sends.
pub(super) type Load<'a> = (&'a Arc<Crowd>, f64);

impl Stage {
    /// Starts a cluster that sells this program, or else its own. `enrolled` is the number of holders if they need a register or cards.
    pub(super) async fn start(
        binary: &Path,
        has_admission: bool,
        program: Option<&Program>,
        enrolled: u64,
        cores: Cores,
    ) -> Result<Self> {
        let options = ClusterOptions {
            // As in `quorate demo`: the gateway shares the core with the nodes.
            nodes_have_low_priority: true,
            variables: Vec::from_iter(
                (!has_admission).then(|| ("QUORATE_BUG".into(), NO_ADMISSION.into())),
            ),
            ..ClusterOptions::new(&binary.to_string_lossy())
        };
        let mut cluster = cores.starting_servers(Cluster::start(options)).await?;
        let scheme = cores
            .starting_servers(Scheme::install(&mut cluster, program))
            .await?;
        let mut holders = scheme.holders.count();
        if scheme.holders.need_enrolment() {
            holders = holders.min(enrolled);
            println!("  enrolling {holders} holders");
            scheme.enrol(0..holders, &cluster.operator()?).await?;
        }
        Ok(Self {
            people: People::new(
                Recorder::under(&scheme, &cluster, LIST_TIME_MAX),
                holders,
                RECORDED_ONE_IN,
            ),
            cluster,
            cores,
            capacity: f64::NAN,
            time: Duration::ZERO,
            speed: SpeedMeter::start(cores.cluster),
            crowds: Vec::new(),
        })
    }

    /// Pharmacies, whose customers wait. They have many terminals, because a terminal that was given a delay is one caller less.
    pub(super) async fn pharmacies(&mut self) -> Result<Arc<Crowd>> {
        self.crowd("pharmacies", SiteType::PHARMACY, (1000, 5000), PATIENT)
            .await
    }

    /// The crowd with this name. It is opened when it is first needed, and its sales are checked at the end.
    pub(super) async fn crowd(
        &mut self,
        name: &'static str,
        site_type: SiteType,
        (sites, terminals): (usize, usize),
        manner: Manner,
    ) -> Result<Arc<Crowd>> {
        if let Some(known) = self.crowds.iter().find(|crowd| crowd.name == name) {
            return Ok(known.clone());
        }
        println!("  opening {terminals} terminals: {name}");
        let tills = Tills {
            name,
            site_type,
            sites,
            devices: terminals,
            terminals,
            connections: CONNECTIONS,
        };
        let crowd = Crowd::open(&self.cluster, tills, manner, &self.people).await?;
        Ok(self.crowds.push_mut(crowd).clone())
    }

    /// Lets these crowds arrive together. Returns when the last customer has arrived.
    pub(super) async fn phase(
        &self,
        loads: &[Load<'_>],
        rise: Duration,
        time: Duration,
    ) -> Result<Phase> {
        let gateway = self.cluster.gateways[0]
            .pid()
            .context("the gateway has stopped")?;
        let used = || {
            anyhow::Ok([
                machine::cpu_time(gateway)?,
                processor_time(),
                machine::stolen_time(),
            ])
        };
        let (from, before, mark) = (self.cluster.env.monotonic(), used()?, self.speed.mark());
        join_all(
            loads
                .iter()
                .map(|(crowd, per_second)| crowd.arrive(*per_second, rise, time)),
        )
        .await;
        let (passed, after) = (self.cluster.env.monotonic() - from, used()?);
        let cores = |index: usize| {
            after[index]
                .saturating_sub(before[index])
                .div_duration_f64(passed)
        };
        Ok(Phase {
            window: Window {
                from,
                to: from + time,
            },
            gateway_busy: cores(0),
            generator_busy: cores(1) / f64::from(self.cores.generator.count()),
            stolen_cores: cores(2),
            core_speed: self.speed.since(mark),
        })
    }

    /// Lets these crowds arrive together, waits until they have gone, and reports a row for each. The rows leave out the time in which
    /// the service adapts.
    pub(super) async fn step(
        &self,
        name: &str,
        loads: &[Load<'_>],
        time: Duration,
        report: &mut Report,
    ) -> Result<Vec<(Row, Seen)>> {
        let mut phase = self.phase(loads, RISE, SETTLING + time).await?;
        phase.window.from += SETTLING;
        // Computing the figures would delay the customers who are still there.
        let all_seen = join_all(loads.iter().map(|(crowd, _)| crowd.gone())).await;
        let mut results = Vec::new();
        for ((crowd, _), seen) in loads.iter().zip(all_seen) {
            let seen = seen?;
            let row = Row::new(name, crowd.name, &seen, phase);
            report.add_row("phases", &row);
            results.push((row, seen));
        }
        self.cluster.env.sleep(PAUSE).await;
        Ok(results)
    }

    /// Resolves unknown outcomes, checks the history, and compares the grants that customers saw with those of the cluster.
    pub(super) async fn verify(&self) -> Result<()> {
        for crowd in &self.crowds {
            crowd.settle().await?;
        }
        let recorder = &self.people.recorder;
        recorder.list_everybody(&self.cluster.terminal(0)?).await?;
        let report = judge(&self.cluster, &recorder.take(), false).await?;
        println!("the history of one holder in {RECORDED_ONE_IN}: {report}");
        let counted = self
            .cluster
            .verify()
            .await?
            .totals
            .context("no totals")?
            .grants;
        let granted = self.people.granted.load(Relaxed);
        ensure!(
            counted == granted,
            "the cluster counts {counted} sales, and customers were granted {granted}"
        );
        println!(
            "the cluster has recorded the {granted} sales that customers were granted, and no others"
        );
        Ok(())
    }
}
