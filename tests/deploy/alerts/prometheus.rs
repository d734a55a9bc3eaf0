//! A Prometheus with the shipped configuration and rules, other targets, and shorter times.

use std::{
    fs::{self, File},
    net::TcpListener,
    process::{Child, Command},
};

use anyhow::{Context as _, ensure};
use quorate_harness::{cluster::Cluster, http};
use serde_json::Value;

use crate::{POLL_INTERVAL, SPEED_UP, WAIT_TIME_MAX, files};

/// What precedes a duration in the shipped files.
const BEFORE_DURATIONS: [&str; 4] = ["for: ", "_interval: ", "_timeout: ", "["];

/// A running Prometheus. Dropping it ends the process.
pub(crate) struct Prometheus {
    process: Child,
    address: String,
}

/// An alert that is pending or firing.
#[derive(Debug)]
pub(crate) struct Alert {
    pub(crate) name: String,
    pub(crate) is_firing: bool,
    pub(crate) summary: String,
}

impl Prometheus {
    /// Returns once it has scraped every process of the cluster.
    pub(crate) async fn start(cluster: &Cluster) -> anyhow::Result<Self> {
        let directory = cluster.path("prometheus");
        fs::create_dir_all(&directory)?;
        let targets = [
            cluster.node_metrics_addresses(),
            cluster.gateway_metrics_addresses(),
        ];
        let shipped = |name| files::read(&format!("deploy/monitoring/{name}")).map(faster);
        let config = with_targets(&shipped("prometheus.yaml")?, targets);
        fs::write(directory.join("prometheus.yaml"), config)?;
        fs::write(directory.join("alerts.yaml"), shipped("alerts.yaml")?)?;
        let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string();
        let process = Command::new("prometheus")
            .args(["--config.file=prometheus.yaml", "--storage.tsdb.path=data"])
            .arg(format!("--web.listen-address={address}"))
            .current_dir(directory)
            .stderr(File::create(cluster.path("logs/prometheus.log"))?)
            .spawn()
            .context("cannot run prometheus (Debian: prometheus)")?;
        let mut prometheus = Self { process, address };
        let give_up = cluster.env.monotonic() + WAIT_TIME_MAX;
        while prometheus.query("up == 1").unwrap_or_default().len() < targets.concat().len() {
            let runs = prometheus.process.try_wait()?.is_none();
            let has_time = cluster.env.monotonic() < give_up;
            ensure!(runs && has_time, "Prometheus does not scrape the cluster");
            cluster.env.sleep(POLL_INTERVAL).await;
        }
        Ok(prometheus)
    }

    /// The values of a query now.
    pub(crate) fn query(&self, query: &str) -> anyhow::Result<Vec<f64>> {
        let encoded: String = query.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let series = self.list(&format!("query?query={encoded}"), "result")?;
        let value = |series: &Value| Ok(text(&series["value"][1]).parse()?);
        series.iter().map(value).collect()
    }

    /// The alerts that are pending or firing. Fails if a rule cannot be evaluated.
    pub(crate) fn alerts(&self) -> anyhow::Result<Vec<Alert>> {
        let groups = self.list("rules", "groups")?;
        let mut alerts = Vec::new();
        for rule in groups.iter().flat_map(|group| items(&group["rules"])) {
            let name = text(&rule["name"]);
            ensure!(rule["health"] != "err", "{name}: {}", rule["lastError"]);
            for alert in items(&rule["alerts"]) {
                let summary = text(&alert["annotations"]["summary"]);
                let is_whole = !summary.contains("<error") && !summary.contains("  ");
                ensure!(is_whole, "{name} has a faulty summary: {summary}");
                alerts.push(Alert {
                    name: name.clone(),
                    is_firing: alert["state"] == "firing",
                    summary,
                });
            }
        }
        Ok(alerts)
    }

    /// A list in the answer of a call of the API.
    fn list(&self, call: &str, field: &str) -> anyhow::Result<Vec<Value>> {
        let (status, body) = http::get(&self.address, &format!("/api/v1/{call}"))?;
        ensure!(status == 200, "Prometheus answers {status}: {body}");
        let answer: Value = serde_json::from_str(&body)?;
        let list = answer["data"][field].as_array();
        list.cloned().with_context(|| format!("no {field}: {body}"))
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        let _ended = self.process.kill().and_then(|()| self.process.wait());
    }
}

/// The items of a list; none if it is missing.
pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Divides every duration, such as `5m`, by [`SPEED_UP`].
fn faster(text: String) -> String {
    BEFORE_DURATIONS.into_iter().fold(text, |text, mark| {
        let parts = text.split(mark);
        let parts = parts.map(|part| shorten_first(part).unwrap_or_else(|| part.to_owned()));
        parts.collect::<Vec<_>>().join(mark)
    })
}

/// `None` if the text does not begin with a duration.
fn shorten_first(text: &str) -> Option<String> {
    let (number, rest) = text.split_at(text.find(|it: char| !it.is_ascii_digit())?);
    let (unit, rest) = rest.split_at_checked(1)?;
    let unit_ms: u32 = match unit {
        "s" => 1000,
        "m" => 60_000,
        "h" => 3_600_000,
        _ => return None,
    };
    let ms = number.parse::<u32>().ok()? * unit_ms / SPEED_UP;
    Some(format!("{ms}ms{rest}"))
}

/// Replaces the targets of the first two jobs. The others get none: these clusters have no archiver.
fn with_targets(config: &str, targets: [&[String]; 2]) -> String {
    const KEY: &str = "- targets: ";
    let mut targets = targets.into_iter();
    let mut text = String::new();
    for line in config.lines() {
        text += &match line.split_once(KEY) {
            Some((indent, _)) => {
                let addresses = targets.next().unwrap_or_default();
                format!("{indent}{KEY}{addresses:?}\n")
            }
            None => format!("{line}\n"),
        };
    }
    text
}
