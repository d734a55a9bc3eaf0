//! A steady stream of customers to a confined cluster. It is announced second by second, so its rate can change without a gap.

use std::time::Duration;

use anyhow::ensure;
use quorate_harness::cluster::{Cluster, shards_by_leader};
use quorate_storm::seen::Window;

use crate::{
    crowd::Crowd,
    limit::Confinement,
    messages::{Command, SlipMode, Visit},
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

pub(super) struct Load<'a> {
    pub(super) stage: &'a mut Stage,
    pub(super) crowd: &'a mut Crowd,
    pub(super) confinement: Confinement<'a>,
    pub(super) meter: Meter,
    /// All that have ended.
    pub(super) visits: Vec<Visit>,
    /// When each announced customer is due, in order.
    due: Vec<Duration>,
    /// The start of the first second that is not announced.
    next: Duration,
    /// How the outboxes are emptied at the end.
    slips: SlipMode,
}

impl<'a> Load<'a> {
    /// Waits until the cluster is whole and has answered every terminal, and confines it.
    pub(super) async fn begin(
        stage: &'a mut Stage,
        crowd: &'a mut Crowd,
        confinement: Confinement<'a>,
        slips: SlipMode,
    ) -> anyhow::Result<Self> {
        let mut load = Self {
            stage,
            crowd,
            confinement,
            meter: Meter::default(),
            visits: Vec::new(),
            due: Vec::new(),
            next: Duration::ZERO,
            slips,
        };
        load.open().await?;
        Ok(load)
    }

    /// Ends the load and begins it again, so that an overload does not affect the next measurement.
    pub(super) async fn restart(&mut self) -> anyhow::Result<()> {
        self.end().await?;
        self.meter = Meter::default();
        self.open().await
    }

    /// Returns the window in which these customers come, shortly before it ends.
    pub(super) async fn offer(&mut self, demand: Demand, seconds: u32) -> anyhow::Result<Window> {
        let (from, size) = (self.next, self.stage.country.size);
        for _ in 0..seconds {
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

    /// Lifts the limit, and empties the outboxes. Terminals and gateways start anew, because they remember delays for a minute.
    pub(super) async fn end(&mut self) -> anyhow::Result<()> {
        self.confinement.lift(self.stage)?;
        step(
            &self.stage.cluster.env,
            "clearing the remaining slips",
            self.crowd.clear_slips(self.slips),
        )
        .await?;
        self.collect();
        self.crowd.complete(Command::Close).await?;
        self.stage.restart_gateways().await?;
        self.stage.await_ready().await
    }

    async fn open(&mut self) -> anyhow::Result<()> {
        self.stage.await_ready().await?;
        let opened = self.crowd.complete(Command::Open);
        step(&self.stage.cluster.env, "a call from each terminal", opened).await?;
        await_even_leaders(&self.stage.cluster).await?;
        self.confinement.impose(self.stage)?;
        self.next = self.crowd.clock.now() + NOTICE;
        Ok(())
    }

    fn collect(&mut self) {
        let visits = self.crowd.take_visits();
        self.stage.book(&visits);
        self.visits.extend(visits);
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
