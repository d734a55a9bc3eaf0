//! The shipped files, and what `promtool` says about them and about the metrics.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Command, Output},
};

use anyhow::{Context as _, ensure};
use quorate_harness::{cluster::Cluster, http};

const UNIT_TESTS: &str = "tests/deploy/alerts/rules.yaml";
const RUNBOOKS: &str = "docs/operating/runbooks.md";

/// Released before the conventions were checked. They keep their names, although these have no base unit.
const IN_MILLISECONDS: [&str; 2] = [
    "quorate_node_clock_ahead_milliseconds ",
    "quorate_node_outbox_oldest_milliseconds ",
];

/// A path from the root of the repository.
pub(crate) fn path(below: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    root.join(below)
}

pub(crate) fn read(below: &str) -> anyhow::Result<String> {
    fs::read_to_string(path(below)).with_context(|| below.to_owned())
}

/// The configuration is valid, and every alert has a runbook and a unit test that passes.
pub(crate) fn check() -> anyhow::Result<()> {
    for (command, file) in [
        (["check", "config"], "deploy/monitoring/prometheus.yaml"),
        (["test", "rules"], UNIT_TESTS),
    ] {
        let output = run(Command::new("promtool").args(command).arg(path(file)))?;
        ensure!(output.status.success(), "{}", text(&output));
    }
    let rules = read("deploy/monitoring/alerts.yaml")?;
    let (runbooks, tests) = (read(RUNBOOKS)?, read(UNIT_TESTS)?);
    let alerts: Vec<&str> = rules.split("- alert: ").skip(1).collect();
    for rule in &alerts {
        let name = rule.lines().next().unwrap_or_default();
        let link = format!("runbook: {RUNBOOKS}#{}\n", name.to_lowercase());
        let has_runbook = rule.contains(&link) && runbooks.contains(&format!("\n## {name}\n"));
        ensure!(has_runbook, "{name} has no runbook");
        let is_tested = tests.contains(&format!("alertname=\"{name}\""));
        ensure!(is_tested, "{name} has no unit test");
    }
    println!("rules: {} alerts pass their unit tests", alerts.len());
    Ok(())
}

/// The metrics of every process follow Prometheus's conventions.
pub(crate) fn check_metrics(cluster: &Cluster) -> anyhow::Result<()> {
    let (nodes, page) = (cluster.node_metrics_addresses(), cluster.path("metrics"));
    for address in nodes.iter().chain(cluster.gateway_metrics_addresses()) {
        fs::write(&page, http::get(address, "/metrics")?.1)?;
        let mut check = Command::new("promtool");
        let output = run(check.args(["check", "metrics"]).stdin(File::open(&page)?))?;
        let said = text(&output);
        let is_released = |line: &str| IN_MILLISECONDS.iter().any(|it| line.starts_with(it));
        ensure!(said.lines().all(is_released), "{address}: {said}");
    }
    Ok(())
}

/// The release of Prometheus.
pub(crate) fn prometheus_version() -> anyhow::Result<String> {
    let said = text(&run(Command::new("prometheus").arg("--version"))?);
    let mut words = said.split([' ', '+']).skip_while(|word| *word != "version");
    Ok(words.nth(1).context("no version")?.to_owned())
}

fn run(command: &mut Command) -> anyhow::Result<Output> {
    let output = command.output();
    let program = command.get_program().display();
    output.with_context(|| format!("cannot run {program} (Debian: prometheus)"))
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}
