//! Terminals in Python and in JavaScript, which have only `proto/` and `docs/terminals/` in common with this project, and the Python
//! package.

use std::{fs, os::unix::fs::symlink, path::Path, process::Command};

use anyhow::ensure;
use quorate_harness::{
    citizens,
    cluster::{self, Cluster},
    need, with_cluster,
};
use quorate_link::Env;
use serde_json::json;

use crate::{
    PROGRAM,
    checks::Fields as _,
    commands::json_lines,
    demo::{Demo, free_port_base},
    setup::with_limit,
};

const SCRIPT: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/clients/python/terminal.py"
);
const CONNECT_TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/clients/connect");
const PACKAGE_TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/clients/python/package");

fn sells(python: &Path, cluster: &Cluster) -> anyhow::Result<()> {
    let output = Command::new(python)
        .arg(SCRIPT)
        .arg(cluster.context())
        .arg(citizens::number(1))
        .output()?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{SCRIPT}: {error}");
    let lines = String::from_utf8(output.stdout)?;
    let answers = json_lines(&lines)?;
    let [check, sale, repeated, error, slip, again] = &answers[..] else {
        anyhow::bail!("not six answers: {lines}");
    };
    ensure!(check["check"]["verdict"]["decision"] == "DECISION_GRANTED");
    ensure!(sale["sale"]["verdict"]["decision"] == "DECISION_GRANTED");
    ensure!(repeated["repeated"]["repeatedAnswer"] == true);
    ensure!(error["error"] == "UNKNOWN_PROGRAM");
    slip.has(json!({"slip/outcome": "SLIP_OUTCOME_ACCEPTED"}))?;
    ensure!(again["slip again"]["outcome"] == "SLIP_OUTCOME_DUPLICATE");
    Ok(())
}

#[test]
fn a_terminal_in_python_sells_online_and_on_paper() -> anyhow::Result<()> {
    let python = need("python")?;
    with_cluster(with_limit(2), async |cluster| {
        sells(&python, cluster)?;
        cluster.verify().await.map(drop)
    });
    Ok(())
}

#[tokio::test]
async fn an_unmodified_connect_client_sells() -> anyhow::Result<()> {
    let packages = need("connect")?;
    let env = Env::system();
    let _turn = cluster::take_turn(&env).await?;
    let place = tempfile::tempdir()?;
    let (directory, port_base) = (place.path().join("demo"), free_port_base(&env)?);
    let demo = Demo::start(&directory, port_base)?;
    // Node.js looks for packages beside a script.
    symlink(packages, place.path().join("node_modules"))?;
    for file in ["package.json", "buf.gen.yaml", "client.test.mjs"] {
        fs::copy(Path::new(CONNECT_TESTS).join(file), place.path().join(file))?;
    }
    let status = Command::new("node")
        .args(["--test-reporter=spec", "client.test.mjs"])
        .current_dir(place.path())
        .env("QUORATE", PROGRAM)
        .env("QUORATE_REPOSITORY", env!("CARGO_MANIFEST_DIR"))
        .env("QUORATE_CONTEXT", directory.join("context.toml"))
        .env("QUORATE_CA", directory.join("ca/ca.pem"))
        .env("QUORATE_GATEWAY", format!("https://127.0.0.1:{port_base}"))
        .env(
            "QUORATE_TILLS",
            format!("http://localhost:{}", port_base + 151),
        )
        .status()?;
    ensure!(status.success(), "the tests ended with {status}");
    demo.end()
}

/// Installs the wheel into a new environment, and runs pytest there, once with each list of arguments.
fn test_the_wheel(runs: &[&[&str]]) -> anyhow::Result<()> {
    let succeeds = |command: &mut Command| {
        let status = command.current_dir(PACKAGE_TESTS).status()?;
        ensure!(status.success(), "{command:?}: {status}");
        Ok(())
    };
    let directory = tempfile::tempdir()?;
    let environment = directory.path().join("environment");
    let mut install = Command::new(need("python-package")?);
    succeeds(install.arg("install_wheel.py").arg(&environment))?;
    for arguments in runs {
        let mut pytest = Command::new(environment.join("bin/python"));
        pytest
            .args(["-m", "pytest", "-p", "no:cacheprovider"])
            .args(*arguments)
            .env("QUORATE", PROGRAM)
            .env("PORT_BASE", free_port_base(&Env::system())?.to_string());
        succeeds(&mut pytest)?;
    }
    Ok(())
}

#[test]
fn the_python_package_works_from_its_wheel() -> anyhow::Result<()> {
    let without_clusters = [
        "--ignore=test_demo.py",
        "--ignore=test_processes.py",
        "--ignore=test_protobuf.py",
        "--ignore=test_sandbox.py",
    ];
    test_the_wheel(&[&without_clusters, &["test_demo.py"]])
}

#[test]
fn the_python_package_works_in_other_applications() -> anyhow::Result<()> {
    test_the_wheel(&[&["test_processes.py", "test_protobuf.py"]])
}

#[test]
fn the_python_package_passes_the_sandbox() -> anyhow::Result<()> {
    test_the_wheel(&[&["test_sandbox.py"]])
}
