//! A small cluster: [`Gateway`]s in front of a model of the shards, and what each step costs.

use std::{cell::RefCell, ops::Range, time::Duration};

use futures_util::future::{join_all, join4};
use quorate_link::Env;
use tokio::sync::{Notify, oneshot};

use super::{gateway::Gateway, processors::Processors};

/// Customers a second that each [`Limit`] allows if calls may take a second. A customer needs a check and a sale.
pub(super) const CAPACITY: f64 = 400.0;

pub(super) const GATEWAYS: usize = 2;
const SHARDS: usize = 3;

/// As in a node.
const PACED_ENTRY_INTERVAL: Duration = Duration::from_millis(70);

/// What limits a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Limit {
    Nodes,
    Disks,
    Gateways,
    /// Nodes and gateways share one core.
    Together,
    /// The same with costlier calls, as a gateway with many idle connections has. It then needs more than an equal share of the core.
    Crowded,
}

/// What goes wrong for some time.
#[derive(Clone, Debug)]
pub(super) enum Fault {
    /// So many shards answer nothing.
    Shards(usize, Range<Duration>),
    /// The gateways get no processor time.
    Gateways(Range<Duration>),
}

pub(super) struct Cluster {
    pub(super) gateways: [Gateway; GATEWAYS],
    pub(super) costs: Costs,
    /// Those of the gateways, and then those of the shards.
    pub(super) processors: Processors,
    pub(super) env: Env,
    shards: [Shard; SHARDS],
    fault: Option<Fault>,
}

pub(super) struct Costs {
    /// Of a call that a gateway serves.
    pub(super) call: Duration,
    command: Duration,
    entry: Duration,
    /// Takes no processor time.
    sync: Duration,
}

#[derive(Default)]
struct Shard {
    /// Dropping a sender answers its command.
    commands: RefCell<Vec<oneshot::Sender<()>>>,
    has_commands: Notify,
}

impl Limit {
    fn costs(self) -> Costs {
        let micros = match self {
            Self::Nodes => [150, 3500, 10_000, 1000],
            Self::Disks => [150, 3400, 2000, 20_000],
            Self::Gateways => [2500, 100, 1000, 1000],
            Self::Together => [450, 650, 2500, 1000],
            Self::Crowded => [700, 400, 3000, 1000],
        };
        let [call, command, entry, sync] = micros.map(Duration::from_micros);
        Costs {
            call,
            command,
            entry,
            sync,
        }
    }
}

impl Cluster {
    pub(super) fn new(limit: Limit, fault: Option<Fault>, env: Env) -> Self {
        let cores = if matches!(limit, Limit::Together | Limit::Crowded) {
            1
        } else {
            GATEWAYS + SHARDS
        };
        Self {
            gateways: std::array::from_fn(|process| Gateway::new(process, &env)),
            costs: limit.costs(),
            processors: Processors::new(cores, env.clone()),
            shards: Default::default(),
            fault,
            env,
        }
    }

    /// Never returns.
    pub(super) async fn run(&self) {
        let gateways = join_all(self.gateways.iter().map(|it| it.run(self)));
        let shards = join_all((0..SHARDS).map(|it| self.run_shard(it)));
        join4(
            gateways,
            shards,
            self.processors.run(),
            self.stall_gateways(),
        )
        .await;
    }

    /// Returns when the shard of this holder has decided a command.
    pub(super) async fn decide(&self, holder: usize) {
        let (shard, (command, answered)) = (&self.shards[holder % SHARDS], oneshot::channel());
        shard.commands.borrow_mut().push(command);
        shard.has_commands.notify_one();
        let _dropped = answered.await;
    }

    /// Decides all waiting commands in one entry, again and again.
    async fn run_shard(&self, number: usize) {
        let (shard, env) = (&self.shards[number], &self.env);
        loop {
            shard.has_commands.notified().await;
            if let Some(Fault::Shards(shards, during)) = &self.fault
                && number < *shards
                && during.contains(&env.monotonic())
            {
                env.sleep(during.end - env.monotonic()).await;
            }
            let (began_at, mut commands) = (env.monotonic(), shard.commands.take());
            commands.retain(|it| !it.is_closed());
            let time = self.costs.entry + self.costs.command * commands.len() as u32;
            self.processors.work(GATEWAYS + number, time).await;
            env.sleep(self.costs.sync).await;
            drop(commands);
            if self.gateways.iter().any(|it| it.admission.wants_batches()) {
                let next_at = began_at + PACED_ENTRY_INTERVAL;
                env.sleep(next_at.saturating_sub(env.monotonic())).await;
            }
        }
    }

    async fn stall_gateways(&self) {
        if let Some(Fault::Gateways(during)) = &self.fault {
            self.env.sleep(during.start).await;
            let stall = |process| self.processors.work(process, during.end - during.start);
            join_all((0..GATEWAYS).map(stall)).await;
        }
    }
}
