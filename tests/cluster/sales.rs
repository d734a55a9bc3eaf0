//! Counters that sell while a test does something to the cluster.

use std::time::Duration;

use anyhow::Result;
use quorate_harness::{
    cluster::Cluster,
    judge::judge,
    shelves::Shelves,
    workload::{Workload, WorkloadOptions},
};

/// Sales that must be granted before and after each fault.
const GRANTS: u64 = 300;
/// For those sales. Generous, because the machine may be busy: an election takes a second or two.
const GRANTS_TIME_MAX: Duration = Duration::from_secs(90);

pub(crate) struct Sales {
    workload: Workload,
    shelves: Option<Shelves>,
}

impl Sales {
    /// Returns after the first sales.
    pub(crate) async fn start(cluster: &Cluster, options: WorkloadOptions) -> Result<Self> {
        let workload = Workload::start(cluster, options)?;
        workload.await_grants(GRANTS, GRANTS_TIME_MAX).await?;
        let shelves = None;
        Ok(Self { workload, shelves })
    }

    /// The same with slips, at sites whose stock is checked too.
    pub(crate) async fn from_stock(cluster: &Cluster, seed: u64) -> Result<Self> {
        let shelves = Some(Shelves::stock_up(cluster).await?);
        let sales = Self::start(cluster, WorkloadOptions::with_slips(seed)).await?;
        Ok(Self { shelves, ..sales })
    }

    /// Waits for further sales.
    pub(crate) async fn go_on(&self) -> Result<()> {
        self.workload.await_grants(GRANTS, GRANTS_TIME_MAX).await
    }

    /// Kills a node, waits for further sales, and starts the node again.
    pub(crate) async fn go_on_without(&self, cluster: &mut Cluster, node: u64) -> Result<()> {
        cluster.node(node).kill();
        self.go_on().await?;
        cluster.node(node).start(&[])
    }

    /// Waits for further sales, and checks the history of all calls against the cluster.
    pub(crate) async fn finish(self, cluster: &Cluster) -> Result<()> {
        self.go_on().await?;
        let history = self.workload.finish().await?;
        if let Some(shelves) = &self.shelves {
            shelves.judge(cluster, &history).await?;
        }
        println!("{}", judge(cluster, &history, true).await?);
        Ok(())
    }
}
