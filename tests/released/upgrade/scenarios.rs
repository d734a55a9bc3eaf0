//! What an operator does to a cluster that starts with the old build.

use anyhow::ensure;
use quorate_harness::{
    archive::Archive,
    rolling::{
        Which::{self, Gateway, Node},
        stop,
    },
};
use quorate_proto::admin::GetStatusResponse;

use crate::trial::{
    Build::{self, New, Old},
    JOINING, Trial,
};

const GATEWAYS: [Which; 2] = [Gateway(0), Gateway(1)];

/// What a node logs when it has received a snapshot.
const SNAPSHOT: &str = "installing a snapshot";

/// The steps of the page on upgrading, with a return before the end.
pub(crate) async fn rolling(trial: &mut Trial) -> anyhow::Result<()> {
    let archive = Archive::new(&trial.cluster)?;
    trial.admin(Old, &archive.arguments(&["backup", "create"]))?;
    trial.admin(New, &archive.arguments(&["backup", "verify"]))?;
    trial.admin(Old, &["verify"])?;
    let before = trial.admin(Old, &["upgrade", "status"])?;

    let mut order = upgrade(trial).await?;
    order.reverse();
    for process in order {
        trial.restart(process, Old).await?;
    }
    trial.admin(Old, &["verify"])?;
    upgrade(trial).await?;

    let status = trial.admin(New, &["upgrade", "status"])?;
    let has_stayed = status["cluster_version"] == before["cluster_version"];
    ensure!(has_stayed, "the version rose by itself: {status}");
    finish(trial).await
}

/// Each build is sent snapshots by the other one, and the old build takes over disks that the new one has created.
pub(crate) async fn refills(trial: &mut Trial) -> anyhow::Result<()> {
    // A new replica of a shard that was split always needs a snapshot.
    trial.admin(Old, &["shard", "split", "--until", "4", "--watch"])?;
    trial.restart(Gateway(0), New).await?;

    refill(trial, 3, New).await?;
    trial.restart(Node(3), Old).await?;
    trial.admin(Old, &["verify"])?;

    trial.restart(Node(3), New).await?;
    trial.restart(Node(1), New).await?;
    refill(trial, 2, Old).await?;

    start_empty(trial, JOINING, New).await?;
    trial.restart(Node(JOINING), Old).await?;
    trial.admin(New, &["shard", "split", "--until", "5", "--watch"])?;
    trial.admin(Old, &["verify"])?;

    for process in [Node(2), Node(JOINING), Gateway(1)] {
        trial.restart(process, New).await?;
    }
    finish(trial).await
}

/// Upgrades the nodes that lead least first, then the gateways. Returns that order.
async fn upgrade(trial: &mut Trial) -> anyhow::Result<Vec<Which>> {
    let mut nodes = trial.cluster.status().await?.nodes;
    nodes.sort_by_key(|node| node.leaders);
    let nodes = nodes.iter().map(|node| Node(node.node_id));
    let order: Vec<Which> = nodes.chain(GATEWAYS).collect();
    for &process in &order {
        trial.restart(process, New).await?;
        // Compares the replicas of both builds, also through a gateway of the other one.
        trial.admin(New, &["verify"])?;
    }
    Ok(order)
}

pub(crate) async fn finish(trial: &mut Trial) -> anyhow::Result<()> {
    trial.admin(New, &["verify"])?;
    let finished = trial.admin(New, &["upgrade", "finish"])?;
    let is_latest = finished["cluster_version"] == finished["nodes"][0]["last"];
    ensure!(is_latest, "the upgrade has not finished: {finished}");
    trial.sell().await
}

/// Gives a node an empty disk. The other two run the other build.
async fn refill(trial: &mut Trial, node: u64, build: Build) -> anyhow::Result<()> {
    stop(&mut trial.cluster, Node(node)).await?;
    trial.cluster.wipe(node)?;
    start_empty(trial, node, build).await
}

/// Starts a node on an empty disk, and waits until it has its replicas.
async fn start_empty(trial: &mut Trial, node: u64, build: Build) -> anyhow::Result<()> {
    println!("node {node} starts empty with the {build} build");
    let program = trial.builds.program(build).to_owned();
    let process = trial.cluster.node(node);
    let logged = process.log_length();
    process.install(&program);
    process.start(&[])?;

    let cluster = &trial.cluster;
    let process = &cluster.nodes[usize::try_from(node)? - 1];
    let has_snapshot = async |_: &GetStatusResponse| process.log_since(logged).contains(SNAPSHOT);
    cluster
        .await_status("it has a snapshot", has_snapshot)
        .await?;
    cluster.await_operations().await?;
    cluster.await_whole().await?;
    trial.admin(build, &["verify"])?;
    trial.sell().await
}
