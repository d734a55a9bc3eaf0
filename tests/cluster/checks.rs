//! Checks of what a command has printed, and of what a cluster must show soon.

use std::{fmt::Display, time::Duration};

use anyhow::{Context as _, Result, ensure};
use quorate_harness::{archive::Archiver, cluster::Cluster, shelves::drained};
use quorate_link::Env;
use serde_json::Value;

/// Generous, because the machine may be busy.
const WAIT_TIME_MAX: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) trait Fields {
    /// Checks the fields that `expected` names. A name can be a path, such as `slips/0/outcome`. A missing field is null.
    fn has(&self, expected: Value) -> Result<()>;
}

impl Fields for Value {
    fn has(&self, expected: Value) -> Result<()> {
        for (path, value) in expected.as_object().context("no fields")? {
            let found = self.pointer(&format!("/{path}")).unwrap_or(&Value::Null);
            ensure!(found == value, "{path} is not {value}: {self}");
        }
        Ok(())
    }
}

pub(crate) trait Text: Display {
    /// Checks that the text, or the JSON as text, contains these words.
    fn says(&self, words: &str) -> Result<&Self> {
        ensure!(self.to_string().contains(words), "no {words:?} in {self}");
        Ok(self)
    }
}

impl<T: Display + ?Sized> Text for T {}

/// Repeats `attempt` until it succeeds. If it never does, the error is that of the last attempt.
pub(crate) async fn eventually<T>(
    env: &Env,
    mut attempt: impl AsyncFnMut() -> Result<T>,
) -> Result<T> {
    let deadline = env.monotonic() + WAIT_TIME_MAX;
    loop {
        match attempt().await {
            Err(_) if env.monotonic() < deadline => env.sleep(POLL_INTERVAL).await,
            ended => return ended.context("waited in vain"),
        }
    }
}

/// The same for an attempt that blocks, such as a command.
pub(crate) async fn soon<T>(mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    eventually(&Env::system(), async || attempt()).await
}

/// Waits until a condition holds. `what` names the condition in the error.
pub(crate) async fn until(env: &Env, what: &str, mut holds: impl FnMut() -> bool) -> Result<()> {
    eventually(env, async || holds().then_some(()).context(what.to_owned())).await
}

/// Waits until every sale has reached its site, and then compares all replicas and recounts all records.
pub(crate) async fn verify_at_rest(cluster: &Cluster) -> Result<()> {
    drained(cluster).await?;
    cluster.verify().await.map(drop)
}

/// Checks how many gaps the archiver has found since its start.
pub(crate) fn ensure_gaps(archiver: &Archiver, expected: f64) -> Result<()> {
    let gaps = archiver.counter("gaps");
    ensure!(gaps == expected, "{}", archiver.process.log());
    Ok(())
}
