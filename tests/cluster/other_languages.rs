//! A terminal in Python, which has only `proto/` and `docs/terminals/` in common with this project.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use anyhow::{Context as _, ensure};
use quorate_harness::{
    citizens,
    cluster::{Cluster, ClusterOptions},
    with_cluster,
};
use serde_json::Value;

use crate::PROGRAM;

const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/python");
/// Modules that the packages of `requirements.txt` do not contain.
const NEEDED: &str = "import sys, tomllib, venv, ensurepip; sys.exit(sys.version_info < (3, 11))";

fn run(program: &Path, arguments: &[&str]) -> anyhow::Result<Output> {
    let output = Command::new(program).args(arguments).output()?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{}: {error}", program.display());
    Ok(output)
}

/// Python with the packages of `requirements.txt`, which are installed once.
fn python() -> anyhow::Result<PathBuf> {
    run(Path::new("python3"), &["-c", NEEDED]).context("Python 3.11 with `venv` is needed")?;
    let requirements = format!("{DIRECTORY}/requirements.txt");
    let wanted = fs::read_to_string(&requirements)?;
    let environment = Path::new(env!("CARGO_TARGET_TMPDIR")).join("python");
    let (python, installed) = (
        environment.join("bin/python"),
        environment.join("installed.txt"),
    );
    if fs::read_to_string(&installed).is_ok_and(|packages| packages == wanted) {
        return Ok(python);
    }
    let directory = environment.to_string_lossy();
    run(Path::new("python3"), &["-m", "venv", "--clear", &directory])?;
    let install = ["-m", "pip", "install", "--quiet", "-r", &requirements];
    run(&python, &install).context("the packages cannot be installed")?;
    fs::write(&installed, wanted)?;
    Ok(python)
}

fn sells(python: &Path, cluster: &Cluster) -> anyhow::Result<()> {
    let context = cluster.context();
    let citizen = citizens::number(1);
    let script = format!("{DIRECTORY}/terminal.py");
    let output = run(python, &[&script, &context.to_string_lossy(), &citizen])?;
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
fn a_terminal_in_python_sells_online_and_on_paper() {
    let python = match python() {
        Ok(python) => python,
        Err(error) => {
            eprintln!("skipped, because {error:#}");
            return;
        }
    };
    let two_a_week = ClusterOptions {
        limit: 2,
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(two_a_week, async |cluster| {
        sells(&python, cluster)?;
        cluster.verify().await.map(|_| ())
    });
}
