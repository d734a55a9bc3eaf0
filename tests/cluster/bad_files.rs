//! Invalid and damaged files: the process names the file and the problem, and stops; the cluster runs on.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Output},
    time::Duration,
};

use anyhow::Context as _;
use quorate_client::AdminClient;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    judge::judge,
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use quorate_proto::admin::VerifyRequest;

use crate::PROGRAM;

const SALES: u64 = 300;
const SALES_TIME_MAX: Duration = Duration::from_secs(60);
const END_TIME_MAX: Duration = Duration::from_secs(30);

fn run(arguments: &[&str]) -> anyhow::Result<Output> {
    Ok(Command::new(PROGRAM).args(arguments).output()?)
}

#[test]
fn an_unknown_key_is_named_with_the_nearest_valid_one() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    for (kind, text, key, nearest) in [
        (
            "node",
            "node_id = 1\nlisten_on = \"127.0.0.1:1\"\ndata_dirr = \"d\"\n",
            "data_dirr",
            "data_dir",
        ),
        (
            "gateway",
            "cluster_id = \"x\"\nsedes = []\n",
            "sedes",
            "seeds",
        ),
    ] {
        let path = directory.path().join(format!("{kind}.toml"));
        let text = text.replace("listen_on = \"127.0.0.1:1\"\n", "");
        fs::write(&path, text)?;
        let output = run(&[kind, "--config", &path.to_string_lossy()])?;
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{said}");
        for part in [
            format!("`{key}`"),
            format!("`{nearest}`"),
            path.display().to_string(),
        ] {
            assert!(said.contains(&part), "{said} does not name {part}");
        }
        assert_eq!(said.trim_end().lines().count(), 1, "one sentence: {said}");
    }
    Ok(())
}

#[test]
fn a_node_of_another_configuration_is_refused() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let workload = Workload::start(cluster, WorkloadOptions::new(7))?;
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
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        // With the right file it joins.
        fs::write(&config, right)?;
        if cluster.path("node-3/data").exists() {
            cluster.wipe(3)?;
        }
        cluster.node(3).start(&[])?;
        cluster.await_whole().await?;
        judge(cluster, &workload.finish().await?, true)
            .await
            .map(|_| ())
    });
}

/// The largest file with this extension below a directory.
fn largest(directory: &Path, extension: &str) -> anyhow::Result<PathBuf> {
    let mut pending = vec![directory.to_owned()];
    let mut found: Option<(u64, PathBuf)> = None;
    while let Some(directory) = pending.pop() {
        for entry in fs::read_dir(directory)? {
            let path = entry?.path();
            if path.is_dir() {
                pending.push(path);
            } else if path.extension().is_some_and(|have| have == extension) {
                let size = fs::metadata(&path)?.len();
                if found.as_ref().is_none_or(|(largest, _)| *largest < size) {
                    found = Some((size, path));
                }
            }
        }
    }
    Ok(found.with_context(|| format!("no .{extension} file"))?.1)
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
    let deadline = env.monotonic() + END_TIME_MAX;
    loop {
        if let Ok(status) = cluster.node(2).ended(&env, Duration::ZERO).await {
            return Ok(status);
        }
        anyhow::ensure!(
            env.monotonic() < deadline,
            "node 2 serves in spite of the damage"
        );
        // Fails while the node is down.
        let method = AdminClient::verify;
        let _verification = operator
            .call(VerifyRequest {}, method, Duration::from_secs(5))
            .await;
        env.sleep(Duration::from_millis(100)).await;
    }
}

/// The damaged node logs the file and the offset, stops, and is replaced; the others run on.
async fn damaged_node(cluster: &mut Cluster, extension: &str, seed: u64) -> anyhow::Result<()> {
    let workload = Workload::start(cluster, WorkloadOptions::new(seed))?;
    workload.await_grants(SALES, SALES_TIME_MAX).await?;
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
    workload.await_grants(SALES, SALES_TIME_MAX).await?;
    cluster.wipe(2)?;
    cluster.node(2).start(&[])?;
    cluster.await_whole().await?;
    judge(cluster, &workload.finish().await?, true)
        .await
        .map(|_| ())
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
