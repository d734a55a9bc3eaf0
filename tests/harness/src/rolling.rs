//! Restarts the processes of a cluster one after the other, as an operator does in an upgrade.

use std::path::Path;

use anyhow::ensure;
use quorate_proto::admin::{GetStatusResponse, Health};

use crate::{
    cluster::{Cluster, Process},
    history::History,
};

/// The page on upgrading continues with the next node once every replica lags by fewer entries than this.
const LAG_ENTRIES_MAX: u64 = 1000;

/// A process of the cluster.
#[derive(Clone, Copy, Debug)]
pub enum Which {
    /// From 1.
    Node(u64),
    /// From 0.
    Gateway(usize),
}

impl Which {
    /// This process of a cluster.
    pub fn of(self, cluster: &mut Cluster) -> &mut Process {
        match self {
            Self::Node(node) => cluster.node(node),
            Self::Gateway(gateway) => &mut cluster.gateways[gateway],
        }
    }
}

/// Stops a process, starts it with this program, and waits until the next one may be stopped.
///
/// # Errors
/// It does not stop or start, or the cluster does not become healthy.
pub async fn restart(cluster: &mut Cluster, which: Which, program: &Path) -> anyhow::Result<()> {
    stop(cluster, which).await?;
    let process = which.of(cluster);
    process.install(program);
    process.start(&[])?;
    if let Which::Gateway(gateway) = which {
        cluster.await_gateway(gateway).await?;
    }
    cluster.await_whole().await?;
    let has_caught_up = async |status: &GetStatusResponse| {
        let mut replicas = status.shards.iter().flat_map(|shard| &shard.replicas);
        status.health() == Health::Ok && replicas.all(|replica| replica.lag < LAG_ENTRIES_MAX)
    };
    let what = "every replica has caught up";
    cluster.await_status(what, has_caught_up).await.map(|_| ())
}

/// Stops a process, as `systemctl stop` does.
///
/// # Errors
/// As of [`Process::stop`].
pub async fn stop(cluster: &mut Cluster, which: Which) -> anyhow::Result<()> {
    let env = cluster.env.clone();
    which.of(cluster).stop(&env).await
}

/// Checks that every online call was answered. Terminals keep a slip that was not, and upload it again later.
///
/// # Errors
/// A call failed, or its outcome was unknown.
pub fn check_calls(history: &History) -> anyhow::Result<()> {
    let failed = history
        .calls()
        .find(|call| !call.is_slip && call.failure.is_some());
    ensure!(failed.is_none(), "a call failed: {failed:?}");
    Ok(())
}
