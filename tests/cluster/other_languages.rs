//! A terminal in Python, which has only `proto/` and `docs/terminals/` in common with this project.

use std::{path::Path, process::Command};

use anyhow::ensure;
use quorate_harness::{
    citizens,
    cluster::{Cluster, ClusterOptions},
    need, with_cluster,
};
use serde_json::Value;

use crate::PROGRAM;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/python/terminal.py");

fn sells(python: &Path, cluster: &Cluster) -> anyhow::Result<()> {
    let output = Command::new(python)
        .arg(SCRIPT)
        .arg(cluster.context())
        .arg(citizens::number(1))
        .output()?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{SCRIPT}: {error}");
    let lines = String::from_utf8(output.stdout)?;
    let answers: Vec<Value> = lines
        .lines()
        .map(serde_json::from_str)
        .collect::<Result<_, _>>()?;
    let [check, sale, repeated, error, slip, again] = &answers[..] else {
        anyhow::bail!("not six answers: {lines}");
    };
    ensure!(check["check"]["verdict"]["decision"] == "DECISION_GRANTED");
    ensure!(sale["sale"]["verdict"]["decision"] == "DECISION_GRANTED");
    ensure!(repeated["repeated"]["repeatedAnswer"] == true);
    ensure!(error["error"] == "UNKNOWN_PROGRAM");
    ensure!(
        slip["slip"]["outcome"] == "SLIP_OUTCOME_ACCEPTED",
        "{slip:#}"
    );
    ensure!(again["slip again"]["outcome"] == "SLIP_OUTCOME_DUPLICATE");
    Ok(())
}

#[test]
fn a_terminal_in_python_sells_online_and_on_paper() -> anyhow::Result<()> {
    let python = need("python")?;
    let two_a_week = ClusterOptions {
        limit: 2,
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(two_a_week, async |cluster| {
        sells(&python, cluster)?;
        cluster.verify().await.map(|_| ())
    });
    Ok(())
}
