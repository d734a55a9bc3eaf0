//! The processes of a cluster are replaced in turn under load, by the same build and by the next one. No client sees an
//! error.

use std::{fs, thread, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_core::version::SUPPORTED;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    judge::judge,
    rolling::{Which, check_calls, restart, stop},
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use quorate_link::TlsMaterial;
use quorate_node::{
    ClusterConfig, InitialNode, NodeConfig, NodeError, Purpose, ShardLimits, StorageTuning,
};
use quorate_proto::{
    ids::{ClusterVersion, NodeId},
    version::SupportedVersions,
};
use tokio::{runtime::Runtime, sync::oneshot};
use toml::Table;

use crate::PROGRAM;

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
        judge(cluster, &history, true).await.map(|_| ())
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
    let read = |file: &str| -> anyhow::Result<Table> {
        Ok(fs::read_to_string(cluster.path(file))?.parse()?)
    };
    let text = |table: &Table, key: &str| -> anyhow::Result<String> {
        let value = table.get(key).and_then(|value| value.as_str());
        Ok(value.with_context(|| format!("no {key}"))?.to_owned())
    };
    let number = |table: &Table, key: &str| -> anyhow::Result<u32> {
        let value = table.get(key).and_then(|value| value.as_integer());
        Ok(value.with_context(|| format!("no {key}"))?.try_into()?)
    };
    let shared = read("cluster.toml")?;
    let founders = shared.get("initial_nodes").and_then(|it| it.as_array());
    let founders = founders.context("no initial_nodes")?.iter();
    let initial_nodes = founders.filter_map(|it| it.as_table()).map(|founder| {
        anyhow::Ok(InitialNode {
            node_id: NodeId::new(number(founder, "node_id")?.into()),
            address: text(founder, "address")?,
            zone: text(founder, "zone")?,
        })
    });
    let directory = format!("node-{node}");
    let own = read(&format!("{directory}/node.toml"))?;
    let pem = |name: &str| fs::read(cluster.path(&format!("{directory}/node.{name}")));
    let tls = TlsMaterial {
        ca_pem: fs::read(cluster.path("ca/ca.pem"))?,
        cert_pem: pem("pem")?,
        key_pem: pem("key")?.into(),
    };
    Ok(NodeConfig {
        seeds: Vec::new(),
        cluster: ClusterConfig {
            cluster_id: text(&shared, "cluster_id")?,
            shards: number(&shared, "shards")?,
            initial_nodes: initial_nodes.collect::<anyhow::Result<_>>()?,
            purpose: Purpose::Trial,
            clock: None,
            node_silence_max: None,
            step_pause: Duration::ZERO,
            first_goal: Default::default(),
            shard_limits: ShardLimits::default(),
        },
        node_id: NodeId::new(node),
        listen: text(&own, "listen")?.parse()?,
        advertise: text(&own, "advertise")?,
        metrics_listen: None,
        zone: text(&own, "zone")?,
        data_dir: cluster.path(&format!("{directory}/data")),
        bootstrap: false,
        tls: tls.into(),
        storage: StorageTuning::default(),
        snapshot_bytes_per_second: None,
        log_keep_time: None,
        tracer: Default::default(),
        supported: SupportedVersions {
            last: NEXT_VERSION,
            ..SUPPORTED
        },
    })
}

#[test]
fn the_next_build_takes_over_and_the_old_one_cannot_return() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let cli = cluster.cli();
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
        let status = cli.run(0, &["admin", "status"])?;
        let upgrade = &status["upgrade"];
        ensure!(
            upgrade["held"] == true && upgrade["cluster_version"] == old,
            "no restart raises the version: {upgrade}"
        );
        let finished = cli.run(0, &["admin", "upgrade", "finish"])?;
        ensure!(finished["cluster_version"] == new, "{finished}");
        workload.await_grants(SALES, SALES_TIME_MAX).await?;

        nodes.remove(0).stop().await?;
        let env = cluster.env.clone();
        let returned = cluster.node(1);
        returned.start(&[])?;
        let ended = returned.ended(&env, STOP_TIME_MAX).await?;
        let log = returned.log();
        ensure!(!ended.success(), "the old build ended with {ended}");
        ensure!(
            log.contains(&format!("the cluster is at version {new}")),
            "{log}"
        );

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
