//! A cluster on one core, and generators on the others.

use std::{path::Path, process::Command, sync::Arc, time::Duration};

use anyhow::{Context as _, bail, ensure};
use futures_util::future::join_all;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    judge::judge,
    machine::{cpu_time, stolen_time},
    recorder::Recorder,
    scheme::Scheme,
};
use quorate_link::Env;
use quorate_proto::{ids::SiteType, program::Program};
use quorate_storm::{
    crowd::{Crowd, Manner, People},
    seen::{Seen, Window},
    speed::SpeedMeter,
    tills::{Till, add_sites},
};
use rustix::{
    thread::{CpuSet, sched_getaffinity, sched_setaffinity},
    time::{ClockId, clock_gettime},
};
use tokio::runtime::{Builder, Runtime};

use crate::report::{Row, ms};

/// Connections that the terminals of one crowd share. Handshakes are measured by the morning.
const CONNECTIONS: usize = 64;
/// Customers wait for this long at the counter.
pub(crate) const PATIENCE: Duration = Duration::from_secs(3);
/// Pharmacies.
const SITES: usize = 1000;
/// Their terminals. There are many, because a terminal that was sent back is one caller less.
const TILLS: usize = 5000;
/// The core of the cluster.
const CLUSTER_CORE: usize = 0;
/// At the start of a step, the service adapts to the load.
pub(crate) const SETTLING: Duration = Duration::from_secs(2);
/// Within that time, the load rises for this long. The generator cannot send many times the capacity, and has to only until the
/// gateway has asked the terminals to wait.
const RISE: Duration = Duration::from_millis(1500);
/// Between two steps.
const PAUSE: Duration = Duration::from_secs(2);

/// The calls about one holder in so many are recorded. Recording all would slow down the generator.
const RECORDED_ONE_IN: u64 = 64;
/// For the last list of such a holder.
const LIST_TIME_MAX: Duration = Duration::from_secs(10);

/// Whom the customers stand for.
pub(crate) struct Customers {
    /// `None`: the cluster's own.
    pub(crate) program: Option<Program>,
    /// The number of holders, if they must be enrolled.
    pub(crate) enrolled: u64,
}

/// A cluster and its crowds.
pub(crate) struct Stage {
    pub(crate) cluster: Cluster,
    pub(crate) people: Arc<People>,
    pub(crate) env: Env,
    generator_cores: usize,
    speed: SpeedMeter,
    /// Made when a scenario first needs it.
    pharmacies: Option<Crowd>,
    crowds: Vec<Crowd>,
}

/// One crowd in a step, and the customers a second that it sends.
pub(crate) type Load<'a> = (&'a Crowd, f64);

/// What one crowd saw during a step.
pub(crate) struct Step {
    pub(crate) row: Row,
    pub(crate) seen: Seen,
    /// Without the time in which the service adapts.
    pub(crate) measured: Window,
}

/// A time in which customers arrived.
#[derive(Clone, Copy)]
pub(crate) struct Phase {
    pub(crate) window: Window,
    /// The share of the cluster's core that its gateways used meanwhile, 0 to 1.
    pub(crate) gateways: f64,
    /// The share of the generators' cores that was used meanwhile, 0 to 1.
    pub(crate) busy: f64,
    /// Milliseconds a second; see [`stolen_time`].
    pub(crate) stolen: f64,
    /// Of the cluster's core; see [`SpeedMeter`].
    pub(crate) speed: f64,
}

impl Phase {
    /// Without the time in which the service adapts.
    pub(crate) fn settled(self) -> Self {
        let window = self.window.after(SETTLING);
        Self { window, ..self }
    }
}

/// A thread for each core of the generators. More threads would delay each other.
pub(crate) fn runtime() -> anyhow::Result<Runtime> {
    Ok(match cores()? - 1 {
        0 => bail!("the generators need a core of their own"),
        1 => Builder::new_current_thread().enable_all().build()?,
        threads => Builder::new_multi_thread()
            .worker_threads(threads)
            .enable_all()
            .build()?,
    })
}

impl Stage {
    /// Starts a cluster. `bug`: a deliberate one, which the program must have.
    pub(crate) async fn start(
        program: &Path,
        customers: &Customers,
        bug: Option<&str>,
    ) -> anyhow::Result<Self> {
        let cores = cores()?;
        // Child processes inherit the core.
        pin(std::process::id(), &CLUSTER_CORE.to_string())?;
        let options = ClusterOptions {
            // As in `quorate demo`: the gateways share the core with the nodes.
            nodes_have_low_priority: true,
            ..ClusterOptions::new(&program.to_string_lossy())
        };
        let mut cluster = Cluster::lay_out(options).await?;
        if let Some(bug) = bug {
            for process in cluster.nodes.iter_mut().chain(&mut cluster.gateways) {
                process.environment("QUORATE_BUG", bug);
            }
        }
        let founded = async {
            cluster.found().await?;
            Scheme::install(&mut cluster, customers.program.as_ref()).await
        };
        let founded = founded.await;
        pin(std::process::id(), &format!("1-{}", cores - 1))?;
        let scheme = founded?;
        let mut holders = scheme.holders.count();
        if scheme.holders.need_enrolment() {
            holders = holders.min(customers.enrolled);
            println!("  enrolling {holders} holders");
            scheme.enrol(0..holders, &cluster.operator()?).await?;
        }
        let recorder = Recorder::under(&scheme, &cluster, LIST_TIME_MAX);
        let env = cluster.env.clone();
        Ok(Self {
            cluster,
            people: Arc::new(People::new(recorder, holders, RECORDED_ONE_IN)),
            env,
            generator_cores: cores - 1,
            speed: SpeedMeter::start(CLUSTER_CORE),
            pharmacies: None,
            crowds: Vec::new(),
        })
    }

    /// Pharmacies, whose customers wait.
    pub(crate) async fn pharmacies(&mut self) -> anyhow::Result<Crowd> {
        if let Some(crowd) = &self.pharmacies {
            return Ok(crowd.clone());
        }
        let name = "pharmacies";
        let tills = self.tills(name, SiteType::PHARMACY, SITES, TILLS).await?;
        let crowd = self.crowd(name, tills, Manner::Waits(PATIENCE));
        Ok(self.pharmacies.insert(crowd).clone())
    }

    /// New sites with terminals that are logged in.
    pub(crate) async fn tills(
        &self,
        name: &str,
        site_type: SiteType,
        sites: usize,
        tills: usize,
    ) -> anyhow::Result<Vec<Till>> {
        let started = self.env.monotonic();
        // A gateway remembers a delay for each device. Terminals that shared one would seem to ignore each other's delays.
        let devices = add_sites(&self.cluster, site_type, name, sites, tills).await?;
        let connections = (0..CONNECTIONS).map(|number| self.cluster.connection(number));
        let connections: Vec<_> = connections.collect::<anyhow::Result<_>>()?;
        let tills = Till::open(&devices, &connections, tills, &self.env).await?;
        let took = (self.env.monotonic() - started).as_secs_f64();
        println!(
            "  {} terminals of {name} are ready after {took:.1} s",
            tills.len()
        );
        Ok(tills)
    }

    /// A crowd whose sales are checked at the end.
    pub(crate) fn crowd(&mut self, name: &str, tills: Vec<Till>, manner: Manner) -> Crowd {
        let (people, env) = (self.people.clone(), self.env.clone());
        let crowd = Crowd::new(name, tills, manner, people, env);
        self.crowds.push(crowd.clone());
        crowd
    }

    /// Lets these crowds arrive together. Returns when the last customer has arrived.
    pub(crate) async fn phase(&self, loads: &[Load<'_>], time: Duration) -> anyhow::Result<Phase> {
        self.rising_phase(loads, Duration::ZERO, time).await
    }

    async fn rising_phase(
        &self,
        loads: &[Load<'_>],
        rise: Duration,
        time: Duration,
    ) -> anyhow::Result<Phase> {
        let (from, used_before) = (self.env.monotonic(), processor_time()?);
        let (stolen_before, mark) = (stolen_time(), self.speed.mark());
        let gateways_before = self.gateway_time()?;
        let arrivals = loads
            .iter()
            .map(|(crowd, per_second)| crowd.arrive(*per_second, rise, time));
        join_all(arrivals).await;
        let (used, passed) = (processor_time()? - used_before, self.env.monotonic() - from);
        Ok(Phase {
            window: Window {
                from,
                to: from + time,
            },
            gateways: (self.gateway_time()? - gateways_before).div_duration_f64(passed),
            busy: used.div_duration_f64(passed) / self.generator_cores as f64,
            stolen: ms(stolen_time() - stolen_before) / passed.as_secs_f64(),
            speed: self.speed.since(mark),
        })
    }

    /// The processor time that the gateways have used.
    fn gateway_time(&self) -> anyhow::Result<Duration> {
        let gateways = self.cluster.gateways.iter();
        let pids = gateways.map(|gateway| gateway.pid().context("a gateway has stopped"));
        pids.map(|pid| cpu_time(pid?)).sum()
    }

    /// Kills all processes of the cluster, and starts them again on its core.
    pub(crate) fn restart(&mut self) -> anyhow::Result<()> {
        let Cluster {
            nodes, gateways, ..
        } = &mut self.cluster;
        let mut processes: Vec<_> = nodes.iter_mut().chain(gateways).collect();
        for process in &mut processes {
            process.kill();
        }
        let (own_cores, mut core) = (sched_getaffinity(None)?, CpuSet::new());
        core.set(CLUSTER_CORE);
        // A process inherits the cores of the thread that starts it.
        sched_setaffinity(None, &core)?;
        let started = processes.iter_mut().try_for_each(|it| it.start(&[]));
        sched_setaffinity(None, &own_cores)?;
        started
    }

    /// Lets these crowds arrive together, and waits until they have gone. One result for each.
    pub(crate) async fn step(
        &self,
        name: &str,
        loads: &[Load<'_>],
        time: Duration,
    ) -> anyhow::Result<Vec<Step>> {
        let phase = self
            .rising_phase(loads, RISE, SETTLING + time)
            .await?
            .settled();
        for (crowd, _) in loads {
            crowd.gone().await?;
        }
        let mut steps = Vec::new();
        for (crowd, _) in loads {
            let (seen, measured) = (crowd.take(), phase.window);
            let row = Row::new(name, crowd.name(), &seen, phase);
            println!("  {row}");
            steps.push(Step {
                row,
                seen,
                measured,
            });
        }
        self.env.sleep(PAUSE).await;
        Ok(steps)
    }

    /// Resolves unknown outcomes, checks the history, and compares the grants that customers saw with those of the cluster.
    pub(crate) async fn verify(&self) -> anyhow::Result<u64> {
        for crowd in &self.crowds {
            crowd.settle().await?;
        }
        let recorder = self.people.recorder();
        recorder.list_everybody(&self.cluster.terminal(0)?).await?;
        let report = judge(&self.cluster, &recorder.take(), false).await?;
        println!("the history of one holder in {RECORDED_ONE_IN}: {report}");
        let verification = self.cluster.verify().await?;
        let counted = verification.totals.context("no totals")?.grants;
        let granted = self.people.granted();
        ensure!(
            counted == granted,
            "the cluster counts {counted} sales, and customers were granted {granted}"
        );
        Ok(granted)
    }
}

/// The processor time that this process has used.
fn processor_time() -> anyhow::Result<Duration> {
    Ok(Duration::try_from(clock_gettime(ClockId::ProcessCPUTime))?)
}

/// The cores of this machine, before this process is restricted to some of them.
fn cores() -> anyhow::Result<usize> {
    let output = Command::new("nproc").arg("--all").output()?;
    let text = String::from_utf8(output.stdout)?;
    text.trim().parse().context("nproc printed no number")
}

/// Restricts all threads of a process to these cores.
fn pin(pid: u32, cores: &str) -> anyhow::Result<()> {
    let output = Command::new("taskset")
        .args([
            "--all-tasks",
            "--cpu-list",
            "--pid",
            cores,
            &pid.to_string(),
        ])
        .output()
        .context("cannot start taskset")?;
    if !output.status.success() {
        let error = String::from_utf8_lossy(&output.stderr);
        bail!("cannot restrict process {pid} to core {cores}: {error}");
    }
    Ok(())
}
