//! Invalid and damaged files: the process names the file and the problem, and stops; the cluster runs on.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitStatus},
    time::Duration,
};

use anyhow::Context as _;
use quorate_client::AdminClient;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    with_cluster,
    workload::WorkloadOptions,
};
use quorate_proto::admin::VerifyRequest;

use crate::{
    PROGRAM,
    checks::{Text as _, eventually},
    founding::files_in,
    sales::Sales,
};

const END_TIME_MAX: Duration = Duration::from_secs(30);

#[test]
fn an_unknown_key_is_named_with_the_nearest_valid_one() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    for (kind, text, key, nearest) in [
        (
            "node",
            "node_id = 1\ndata_dirr = 'd'\n",
            "data_dirr",
            "data_dir",
        ),
        (
            "gateway",
            "cluster_id = 'x'\nsedes = []\n",
            "sedes",
            "seeds",
        ),
    ] {
        let path = directory.path().join(format!("{kind}.toml"));

        fs::write(&path, text)?;
        let mut server = Command::new(PROGRAM);
        let output = server.args([kind, "--config"]).arg(&path).output()?;
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{said}");
        said.says(&format!("`{key}`"))?;
        said.says(&format!("`{nearest}`"))?;
        said.says(&path.to_string_lossy())?;
        assert_eq!(said.trim_end().lines().count(), 1, "one sentence: {said}");
    }
    Ok(())
}

#[test]
fn a_node_of_another_configuration_is_refused() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let sales = Sales::start(cluster, WorkloadOptions::new(7)).await?;
        cluster.node(3).kill();
        cluster.wipe(3)?;
        // Its configuration has nine shards; the cluster has eight.
        let config = cluster.path("node-3/node.toml");
        let right = fs::read_to_string(&config)?;
        fs::write(cluster.path("node-3/cluster.toml"), cluster.cluster_toml(9))?;
        fs::write(&config, right.replace("../cluster.toml", "cluster.toml"))?;
        cluster.node(3).clear_log()?;
        cluster.node(3).start(&[])?;
        let env = cluster.env.clone();
        let status = cluster.node(3).ended(&env, END_TIME_MAX).await?;
        let log = cluster.node(3).log();
        anyhow::ensure!(
            !status.success() && log.contains("cluster configuration"),
            "{status}: {log}"
        );
        sales.go_on().await?;
        // With the right file it joins.
        fs::write(&config, right)?;
        if cluster.path("node-3/data").exists() {
            cluster.wipe(3)?;
        }
        cluster.node(3).start(&[])?;
        cluster.await_whole().await?;
        sales.finish(cluster).await
    });
}

/// The largest file with this extension below a directory.
fn largest(directory: &Path, extension: &str) -> anyhow::Result<PathBuf> {
    let mut files = Vec::from_iter(files_in(directory)?);
    files.retain(|path| path.extension().is_some_and(|have| have == extension));
    files.sort_by_key(|path| path.metadata().map_or(0, |file| file.len()));
    files.pop().with_context(|| format!("no .{extension} file"))
}

/// Flips a bit in the middle of a file.
fn damage(path: &Path) -> anyhow::Result<()> {
    let mut bytes = fs::read(path)?;
    let middle = bytes.len() / 2;
    bytes[middle] ^= 0x10;
    Ok(fs::write(path, bytes)?)
}

/// Waits until the node with the damaged file ends. A log is read at the start, state when it is needed, and a
/// verification reads all of it.
async fn ended_by_damage(cluster: &mut Cluster) -> anyhow::Result<ExitStatus> {
    let (env, operator) = (cluster.env.clone(), cluster.operator()?);
    eventually(&env, async || {
        if let Ok(status) = cluster.node(2).ended(&env, Duration::ZERO).await {
            return Ok(status);
        }
        // Fails while the node is down.
        let (method, time_limit) = (AdminClient::verify, Duration::from_secs(5));
        let _verification = operator.call(VerifyRequest {}, method, time_limit).await;
        anyhow::bail!("node 2 serves in spite of the damage")
    })
    .await
}

/// The damaged node logs the file and the offset, stops, and is replaced; the others run on.
async fn damaged_node(cluster: &mut Cluster, extension: &str, seed: u64) -> anyhow::Result<()> {
    let sales = Sales::start(cluster, WorkloadOptions::new(seed)).await?;
    let data = cluster.path("node-2/data");
    if extension == "sst" {
        cluster.await_logged(2, "flushed the state").await?;
    }
    cluster.node(2).kill();
    let file = largest(&data, extension)?;
    damage(&file)?;
    cluster.node(2).clear_log()?;
    cluster.node(2).start(&[])?;
    let status = ended_by_damage(cluster).await?;
    let log = cluster.node(2).log();
    let name = file
        .file_name()
        .context("a file has a name")?
        .to_string_lossy();
    anyhow::ensure!(
        !status.success() && log.contains(&*name) && log.contains("offset"),
        "{name} was damaged; the node ended with {status} and said: {log}"
    );
    sales.go_on().await?;
    cluster.wipe(2)?;
    cluster.node(2).start(&[])?;
    cluster.await_whole().await?;
    sales.finish(cluster).await
}

#[test]
fn a_damaged_log_file_stops_its_node_only() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        damaged_node(cluster, "log", 8).await
    });
}

#[test]
fn a_damaged_state_file_stops_its_node_only() {
    let options = ClusterOptions::new(PROGRAM).logging_flushes();
    with_cluster(options, async |cluster| {
        damaged_node(cluster, "sst", 9).await
    });
}
