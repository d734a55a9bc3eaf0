//! What limits a cluster: fixed shares of processor time ([`cgroups`]), and slow disks.

use std::{fmt, ops::Range, time::Duration};

use clap::{Args, ValueEnum};
use quorate_harness::{cgroups, cluster::Process};
use serde::{Deserialize, Serialize};

use crate::{
    stage::Stage,
    usage::{Cores, Kind},
};
pub(crate) use cgroups::{Cgroups, confined_processor};

/// Shares that fit on one processor, and leave little of it.
const FULL_PROCESSOR: Range<f64> = 0.9..1.0;

/// The resource that runs out first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Limit {
    /// The processors of the nodes
    Nodes,
    /// The disks of the nodes
    Disks,
    /// The processors of the gateways
    Gateways,
    /// One share for all nodes and gateways
    Together,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "Shares")]
pub(crate) struct ShareOptions {
    /// Cores of each node under the limit `nodes`
    #[arg(long, default_value_t = 0.075, value_parser = cores)]
    node_share: f64,

    /// Cores of each gateway under the limit `gateways`
    #[arg(long, default_value_t = 0.1, value_parser = cores)]
    gateway_share: f64,

    /// Cores of all of them under the limit `together`
    #[arg(long, default_value_t = 0.45, value_parser = cores)]
    together_share: f64,

    /// Cores of each node under the limit `disks`. One sync serves a whole batch, so slow syncs alone hardly limit the rate
    #[arg(long, default_value_t = 0.075, value_parser = cores)]
    disk_node_share: f64,

    /// Time that is added to each sync under the limit `disks`
    #[arg(long, default_value_t = 20)]
    sync_ms: u16,
}

/// What the servers get. The others are not confined.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Shares {
    pub(crate) limit: Limit,
    cores: f64,
    sync_delay: Duration,
}

impl ShareOptions {
    pub(crate) fn of(&self, limit: Limit) -> Shares {
        let (cores, sync_ms) = match limit {
            Limit::Nodes => (self.node_share, 0),
            Limit::Disks => (self.disk_node_share, self.sync_ms),
            Limit::Gateways => (self.gateway_share, 0),
            Limit::Together => (self.together_share, 0),
        };
        Shares {
            limit,
            cores,
            sync_delay: Duration::from_millis(sync_ms.into()),
        }
    }
}

impl Shares {
    /// The part of their shares that the confined servers use. There are three nodes, and so many `gateways`.
    pub(crate) fn part_used(&self, used: &Cores, gateways: u16) -> f64 {
        let [of_nodes, of_gateways] = [Kind::Nodes, Kind::Gateways].map(|it| used.of(it));
        let of_one_share = match self.limit {
            Limit::Nodes | Limit::Disks => of_nodes / 3.0,
            Limit::Gateways => of_gateways / f64::from(gateways),
            Limit::Together => of_nodes + of_gateways,
        };
        of_one_share / self.cores
    }
}

/// Applies shares to the servers of a stage.
#[derive(Clone, Copy)]
pub(crate) struct Confinement<'a> {
    pub(crate) shares: Shares,
    pub(crate) cgroups: &'a Cgroups,
}

impl Confinement<'_> {
    /// Confines the servers that run. Call it again after a restart.
    pub(crate) fn impose(self, stage: &Stage) -> anyhow::Result<()> {
        self.set(stage, Some(self.shares.cores), self.shares.sync_delay)
    }

    pub(crate) fn lift(self, stage: &Stage) -> anyhow::Result<()> {
        self.set(stage, None, Duration::ZERO)
    }

    /// Keeps a generator off a processor that the servers fill. They go first there, so it would be late while another one is idle.
    pub(crate) fn place_generator(self, pid: u32) -> anyhow::Result<()> {
        if self.shares.limit == Limit::Together && FULL_PROCESSOR.contains(&self.shares.cores) {
            cgroups::pin_elsewhere(pid)?;
        }
        Ok(())
    }

    /// Kills a server outside its share, in which freeing its memory and sockets would block the caller for seconds.
    pub(crate) fn kill(self, server: &mut Process) -> anyhow::Result<()> {
        if let Some(pid) = server.pid() {
            self.cgroups.confine("killed", pid, None)?;
        }
        server.kill();
        Ok(())
    }

    fn set(self, stage: &Stage, cores: Option<f64>, sync_delay: Duration) -> anyhow::Result<()> {
        let limit = self.shares.limit;
        let nodes = stage
            .cluster
            .nodes
            .iter()
            .map(|it| (it, limit != Limit::Gateways));
        let gateways = stage
            .cluster
            .gateways
            .iter()
            .take(stage.country.size.gateways.into());
        let gateways = gateways.map(|it| (it, matches!(limit, Limit::Gateways | Limit::Together)));
        let groups = match limit {
            Limit::Nodes | Limit::Disks => nodes.len(),
            Limit::Gateways => gateways.len(),
            Limit::Together => 1,
        };
        for (server, is_limited) in nodes.chain(gateways) {
            let group = if limit == Limit::Together {
                "servers"
            } else {
                &server.name
            };
            if let Some(pid) = server.pid() {
                let cores = cores.filter(|_| is_limited);
                self.cgroups.confine(group, pid, cores)?;
                cgroups::pin(pid, cores.map(|it| it * groups as f64))?;
            }
        }
        stage
            .slow_disk
            .iter()
            .try_for_each(|it| it.delay_syncs(sync_delay))
    }
}

fn cores(text: &str) -> Result<f64, &'static str> {
    let cores = text.parse().ok().filter(|it| (0.01..=1024.0).contains(it));
    cores.ok_or("a share is from 0.01 to 1024 cores")
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&crate::name_of(self))
    }
}

impl fmt::Display for Shares {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            limit,
            cores,
            sync_delay,
        } = self;
        match limit {
            Limit::Nodes => write!(f, "each node has {cores} cores"),
            Limit::Disks => write!(
                f,
                "each sync takes {} ms longer, and each node has {cores} cores",
                sync_delay.as_millis()
            ),
            Limit::Gateways => write!(f, "each gateway has {cores} cores"),
            Limit::Together => write!(f, "nodes and gateways share {cores} cores"),
        }
    }
}
