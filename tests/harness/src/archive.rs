//! The backups of a cluster, and an archiver beside it.

use std::{fs, os::unix::fs::PermissionsExt as _, path::PathBuf, time::Duration};

use anyhow::{Context as _, bail};
use jiff::Timestamp;
use serde_json::Value;

use crate::{
    cli::Cli,
    cluster::{Cluster, Process},
    http::{get, metric},
};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The place of the backups and their key, which outlive the clusters of a test.
pub struct Archive {
    /// A directory, or the URL of a bucket.
    pub place: String,
    /// The file of the key.
    pub key: String,
    /// The environment of commands that use it.
    pub variables: Vec<(String, String)>,
}

impl Archive {
    /// In a directory.
    ///
    /// # Errors
    /// The key cannot be written.
    pub fn new(cluster: &Cluster) -> anyhow::Result<Self> {
        let key = cluster.path("backup-key");
        fs::write(&key, "5a".repeat(32))?;
        fs::set_permissions(&key, fs::Permissions::from_mode(0o600))?;
        let text = |path: PathBuf| path.to_string_lossy().into_owned();
        Ok(Self {
            place: text(cluster.path("backups")),
            key: text(key),
            variables: Vec::new(),
        })
    }

    /// Runs commands that can reach the place.
    #[must_use]
    pub fn cli(&self, cluster: &Cluster) -> Cli {
        cluster.cli().with_variables(self.variables.clone())
    }

    /// A command, followed by the place and the key.
    #[must_use]
    pub fn arguments<'a>(&'a self, command: &[&'a str]) -> Vec<&'a str> {
        [command, &[&self.place, "--key", &self.key]].concat()
    }

    /// Makes a backup of a running cluster, and returns its name.
    ///
    /// # Errors
    /// The command fails.
    pub fn create(&self, cluster: &Cluster) -> anyhow::Result<String> {
        let arguments = self.arguments(&["admin", "backup", "create"]);
        let made = self.cli(cluster).run(0, &arguments)?;
        Ok(made["backup"].as_str().context("no name")?.to_owned())
    }

    /// Restores a backup, or the newest one. Returns the result, or the message of a failure.
    ///
    /// # Errors
    /// The command ends with another code.
    pub fn restore(
        &self,
        into: &Cluster,
        backup: Option<&str>,
        code: i32,
    ) -> anyhow::Result<Value> {
        let context = into.context().to_string_lossy().into_owned();
        let mut arguments = self.arguments(&["restore"]);
        arguments.extend(["--config", &context]);
        arguments.extend(backup.iter().flat_map(|name| ["--backup", name]));
        match code {
            0 => self.cli(into).run(0, &arguments),
            code => self.cli(into).error(code, &arguments).map(Value::String),
        }
    }
}

/// A running archiver.
pub struct Archiver {
    /// Its process.
    pub process: Process,
    /// Where it writes.
    pub archive: Archive,
    metrics: String,
}

impl Archiver {
    /// Returns once the cluster can be restored.
    ///
    /// # Errors
    /// It does not start, or makes no base backup in time.
    pub async fn start(cluster: &Cluster) -> anyhow::Result<Self> {
        let archiver = Self::launch(cluster)?;
        archiver.await_current(cluster).await?;
        Ok(archiver)
    }

    /// Returns at once.
    ///
    /// # Errors
    /// It does not start.
    pub fn launch(cluster: &Cluster) -> anyhow::Result<Self> {
        let archive = Archive::new(cluster)?;
        let (mut process, metrics) = cluster.archiver("backups", "backup-key")?;
        process.start(&[])?;
        Ok(Self {
            process,
            archive,
            metrics,
        })
    }

    /// Whether its probe says that it has a base backup and follows the log.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        get(&self.metrics, "/ready").is_ok_and(|(status, _)| status == 200)
    }

    /// How far the archive is behind, seconds; `None` if that cannot be read.
    #[must_use]
    pub fn lag_seconds(&self) -> Option<f64> {
        metric(&self.metrics, "quorate_archive_lag_seconds").ok()?
    }

    /// Waits until the archive has everything that was acknowledged before this call.
    ///
    /// # Errors
    /// As of [`Archiver::until`].
    pub async fn await_current(&self, cluster: &Cluster) -> anyhow::Result<()> {
        let began_ms = cluster.env.unix_ms();
        let dry_run = self.archive.arguments(&["restore", "--dry-run"]);
        let until_ms = || complete_until_ms(&cluster.cli().run(0, &dry_run)?);
        let is_current = || self.is_ready() && until_ms().is_ok_and(|ms| ms > began_ms);
        self.until(cluster, is_current).await
    }

    /// One of its counters, such as `gaps`; NaN if it cannot be read.
    #[must_use]
    pub fn counter(&self, name: &str) -> f64 {
        let value = metric(&self.metrics, &format!("quorate_archive_{name}_total"));
        value.ok().flatten().unwrap_or(f64::NAN)
    }

    /// Waits for a condition.
    ///
    /// # Errors
    /// It does not hold after [`ClusterOptions::settles_in`](crate::cluster::ClusterOptions); the message has the archiver's log.
    pub async fn until(&self, cluster: &Cluster, holds: impl Fn() -> bool) -> anyhow::Result<()> {
        let deadline = cluster.env.monotonic() + cluster.settles_in();
        while !holds() {
            if cluster.env.monotonic() > deadline {
                bail!("the archiver is late: {}", self.process.log());
            }
            cluster.env.sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Restores the archive into an empty cluster, and returns the result.
    ///
    /// # Errors
    /// The command fails.
    pub fn restore(&self, into: &Cluster, options: &[&str]) -> anyhow::Result<Value> {
        let context = format!("--config={}", into.context().display());
        let restore = [&["restore", &context], options].concat();
        into.cli().run(0, &self.archive.arguments(&restore))
    }
}

/// Up to when the result of `quorate restore` is complete, Unix milliseconds.
///
/// # Errors
/// It does not say so.
pub fn complete_until_ms(restored: &Value) -> anyhow::Result<i64> {
    let until = restored["complete_until"].as_str().context("no time")?;
    Ok(until.parse::<Timestamp>()?.as_millisecond())
}
