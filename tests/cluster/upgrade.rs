//! The processes of a cluster are replaced in turn under load, by the same build and by the next one. No client sees an
//! error.

use std::{thread, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_core::version::SUPPORTED;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    judge::judge,
    rolling::{Which, check_calls, restart, stop},
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use quorate_node::{NodeConfig, NodeError};
use quorate_proto::{ids::ClusterVersion, version::SupportedVersions};
use quorate_setup::config::{self, node::NodeFile};
use serde_json::json;
use tokio::{runtime::Runtime, sync::oneshot};

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _},
    commands::Commands as _,
};

const SALES: u64 = 300;
const SALES_TIME_MAX: Duration = Duration::from_secs(60);
const STOP_TIME_MAX: Duration = Duration::from_secs(30);

const NEXT_VERSION: ClusterVersion = ClusterVersion::new(SUPPORTED.last.get() + 1);

#[test]
fn every_process_is_restarted_in_turn_without_a_failed_call() {
    with_cluster(ClusterOptions::new(PROGRAM).gateways(2), async |cluster| {
        let workload = Workload::start(cluster, WorkloadOptions::with_slips(43))?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        let nodes = (1..=3).map(Which::Node);
        for process in nodes.chain((0..2).map(Which::Gateway)) {
            restart(cluster, process, PROGRAM.as_ref()).await?;
            workload.await_grants(SALES, SALES_TIME_MAX).await?;
        }
        let history = workload.finish().await?;
        check_calls(&history)?;
        judge(cluster, &history, true).await.map(drop)
    });
}

/// A node of the next build, which supports one more cluster version. It runs in the process of the test.
struct NextBuild {
    /// Dropped to stop it.
    running: oneshot::Sender<()>,
    ended: oneshot::Receiver<Result<(), NodeError>>,
}

impl NextBuild {
    /// Starts it with the files of a node that is stopped.
    async fn start(cluster: &Cluster, node: u64) -> anyhow::Result<Self> {
        let config = config_of(cluster, node)?;
        let (running, stopped) = oneshot::channel::<()>();
        let (ready, is_ready) = oneshot::channel();
        let (end, ended) = oneshot::channel();
        let env = cluster.env.clone();
        thread::spawn(move || {
            let shutdown = async {
                // Ends when the sender is dropped.
                let _ = stopped.await;
            };
            let runtime = Runtime::new().expect("a runtime");
            let result =
                runtime.block_on(quorate_node::run(config, env, ready, Box::pin(shutdown)));
            // Ends the tasks that keep the database open.
            drop(runtime);
            // The test may have failed meanwhile.
            let _ = end.send(result);
        });
        is_ready.await.context("the next build did not start")?;
        Ok(Self { running, ended })
    }

    async fn stop(self) -> anyhow::Result<()> {
        drop(self.running);
        Ok(self.ended.await??)
    }
}

/// Reads the files that the harness has written for a node.
fn config_of(cluster: &Cluster, node: u64) -> anyhow::Result<NodeConfig> {
    let file = config::load::<NodeFile>(&cluster.path(&format!("node-{node}/node.toml")))?;
    Ok(NodeConfig {
        metrics_listen: None,
        supported: SupportedVersions {
            last: NEXT_VERSION,
            ..SUPPORTED
        },
        ..file.to_config(false)?
    })
}

#[test]
fn the_next_build_takes_over_and_the_old_one_cannot_return() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let (old, new) = (SUPPORTED.last.get(), NEXT_VERSION.get());
        let workload = Workload::start(cluster, WorkloadOptions::with_slips(44))?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        let mut nodes = Vec::new();
        for node in 1..=3 {
            stop(cluster, Which::Node(node)).await?;
            nodes.push(NextBuild::start(cluster, node).await?);
            cluster.await_whole().await?;
            workload.await_grants(SALES, SALES_TIME_MAX).await?;
        }
        let status = cluster.ok("admin status")?;
        let upgrade = &status["upgrade"];
        ensure!(
            upgrade["held"] == true && upgrade["cluster_version"] == old,
            "no restart raises the version: {upgrade}"
        );
        let finished = cluster.ok("admin upgrade finish")?;
        finished.has(json!({"cluster_version": new}))?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;

        nodes.remove(0).stop().await?;
        let env = cluster.env.clone();
        let returned = cluster.node(1);
        returned.start(&[])?;
        let ended = returned.ended(&env, STOP_TIME_MAX).await?;
        let log = returned.log();
        ensure!(!ended.success(), "the old build ended with {ended}");
        log.says(&format!("the cluster is at version {new}"))?;

        nodes.push(NextBuild::start(cluster, 1).await?);
        cluster.await_whole().await?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        let history = workload.finish().await?;
        check_calls(&history)?;
        judge(cluster, &history, true).await?;
        for node in nodes {
            node.stop().await?;
        }
        Ok(())
    });
}
