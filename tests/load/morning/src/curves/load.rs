//! A steady stream of customers to a confined cluster. It is announced second by second, so its rate can change without a gap.
//!
//! Each stream has a new cluster. One that has sold for longer is slower, so later measurements on it would not compare with earlier ones.

use std::{path::Path, time::Duration};

use anyhow::ensure;
use quorate_harness::cluster::{Cluster, shards_by_leader};

use super::{Options, results::Binary};
use crate::{
    audit::{self, Audit},
    clock::Window,
    crowd::Crowd,
    limit::Confinement,
    messages::{Command, Visit},
    ration::Ration,
    speed::SpeedMeter,
    stage::{Stage, step},
    usage::Meter,
};

const SECOND: Duration = Duration::from_secs(1);
/// Generators learn of each second's customers this long before it begins.
const NOTICE: Duration = Duration::from_millis(500);
/// Pharmacies ask for this part of the capacity.
const PHARMACIES_PERCENT: u32 = 40;
/// The time limits of a visit's calls add up to less than this.
const VISIT_TIME_MAX: Duration = Duration::from_secs(60);
/// A node gets its shards back half a minute after it has lost them.
const BALANCE_SECONDS_MAX: u32 = 45;

/// Customers a second.
#[derive(Clone, Copy)]
pub(super) struct Demand {
    pharmacies: f64,
    post_offices: f64,
}

impl Demand {
    /// So many percent of the capacity in all.
    pub(super) fn of(capacity: u32, percent: u32) -> Self {
        let rate = |percent: u32| f64::from(capacity) * f64::from(percent) / 100.0;
        Self {
            pharmacies: rate(percent.min(PHARMACIES_PERCENT)),
            post_offices: rate(percent.saturating_sub(PHARMACIES_PERCENT)),
        }
    }
}

/// One binary under one limit.
#[derive(Clone, Copy)]
pub(super) struct Subject<'a> {
    pub(super) options: &'a Options,
    pub(super) binary: Binary,
    pub(super) path: &'a Path,
    pub(super) confinement: Confinement<'a>,
    pub(super) speed: &'a SpeedMeter,
}

pub(super) struct Load<'a> {
    pub(super) subject: Subject<'a>,
    pub(super) crowd: Crowd,
    pub(super) stage: Stage,
    pub(super) meter: Meter,
    /// All that have ended.
    pub(super) visits: Vec<Visit>,
    /// When each announced customer is due, in order.
    due: Vec<Duration>,
    /// The start of the first second that is not announced.
    next: Duration,
}

impl<'a> Load<'a> {
    /// Founds a cluster, waits until it has answered every terminal, and confines it.
    pub(super) async fn begin(subject: Subject<'a>) -> anyhow::Result<Self> {
        let Subject {
            options,
            binary,
            path,
            confinement,
            ..
        } = subject;
        let (directory, limits) = (options.data_dir.clone(), [confinement.shares.limit]);
        let mut stage =
            Stage::prepare(path, directory, Ration::Masks, options.size(), &limits).await?;
        if binary == Binary::Control {
            stage.remove_admission(path).await?;
        }
        let mut crowd = Crowd::start(&stage, &options.generator()?).await?;
        stage.await_ready().await?;
        let opened = crowd.complete(Command::Open);
        step(&stage.cluster.env, "a call from each terminal", opened).await?;
        await_even_leaders(&stage.cluster).await?;
        confinement.impose(&stage)?;
        Ok(Self {
            next: crowd.clock.now() + NOTICE,
            subject,
            crowd,
            stage,
            meter: Meter::default(),
            visits: Vec::new(),
            due: Vec::new(),
        })
    }

    /// Returns the window in which these customers come, shortly before it ends.
    pub(super) async fn offer(&mut self, demand: Demand, seconds: u32) -> anyhow::Result<Window> {
        let (from, size) = (self.next, self.stage.country.size);
        let Subject {
            confinement, speed, ..
        } = self.subject;
        for _ in 0..seconds {
            // A virtual processor changes its speed by more than the targets allow sales to fall.
            confinement.cgroups.compensate(speed.current())?;
            let second = Window {
                from: self.next,
                to: self.next + SECOND,
            };
            let rates = [
                (0..size.early_terminals, demand.pharmacies),
                (size.early_terminals..size.terminals(), demand.post_offices),
            ];
            let customers = self.stage.turnout.steady(second, rates);
            self.due.extend(customers.iter().map(|it| it.due));
            self.crowd.serve(&customers).await?;
            self.collect();
            self.next = second.to;
            self.crowd.clock.until(self.next - NOTICE).await;
            self.meter.sample(
                self.crowd.clock.now(),
                &self.stage.processes(self.crowd.pids())?,
            );
        }
        Ok(Window {
            from,
            to: self.next,
        })
    }

    /// Keeps up the demand until the customers of a window have left, and returns their visits. Without it, the last of them would
    /// find an idle cluster.
    pub(super) async fn visits_of(
        &mut self,
        window: Window,
        demand: Demand,
    ) -> anyhow::Result<Vec<Visit>> {
        let came = self.due.iter().filter(|it| window.has(**it)).count();
        loop {
            let visits = self.visits.iter().filter(|it| window.has(it.due));
            if visits.clone().count() == came {
                return Ok(visits.cloned().collect());
            }
            ensure!(
                self.next < window.to + VISIT_TIME_MAX,
                "a visit does not end"
            );
            self.offer(demand, 1).await?;
        }
    }

    /// Lifts the limit, empties the outboxes, and compares the books.
    pub(super) async fn audit(&mut self) -> anyhow::Result<Audit> {
        let env = self.stage.cluster.env.clone();
        self.subject.confinement.lift(&self.stage)?;
        step(
            &env,
            "handing in the remaining slips",
            self.crowd.clear_slips(),
        )
        .await?;
        self.collect();
        step(&env, "the audit", audit::audit(&self.stage)).await
    }

    fn collect(&mut self) {
        let visits = self.crowd.take_visits();
        self.stage.book(&visits);
        self.visits.extend(visits);
    }
}

impl Drop for Load<'_> {
    fn drop(&mut self) {
        // Within their shares, killed servers would need seconds to free their memory and sockets.
        let _only_slower = self.subject.confinement.lift(&self.stage);
    }
}

/// A node that leads several shards would use up its share before the others.
async fn await_even_leaders(cluster: &Cluster) -> anyhow::Result<()> {
    for second in 0..BALANCE_SECONDS_MAX {
        if shards_by_leader(&cluster.leaders().await?).len() == cluster.nodes.len() {
            return Ok(());
        }
        if second == 0 {
            println!("waiting until each node leads a shard");
        }
        cluster.env.sleep(SECOND).await;
    }
    println!("  the leaders are still uneven");
    Ok(())
}
