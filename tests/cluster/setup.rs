//! What many tests prepare in the same way.

use std::{
    fs::{self, File, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::Path,
    process::Child,
    time::Duration,
};

use anyhow::{Context as _, Result};
use jiff::{Timestamp, civil::Date};
use quorate_client::{AdminClient, DeviceKey, TerminalIdentity};
use quorate_harness::cluster::{self, Cluster, ClusterOptions};
use quorate_link::Env;
use quorate_proto::ids::DeviceId;
use serde_json::Value;
use tokio::runtime::Builder;

use crate::PROGRAM;

/// A cluster of three nodes with so many data shards.
pub(crate) fn with_shards(shards: u32) -> ClusterOptions {
    with_nodes(3, shards)
}

pub(crate) fn with_nodes(nodes: u16, shards: u32) -> ClusterOptions {
    ClusterOptions {
        nodes,
        shards,
        ..ClusterOptions::new(PROGRAM)
    }
}

/// A cluster whose program gives so many units a week.
pub(crate) fn with_limit(limit: u32) -> ClusterOptions {
    ClusterOptions {
        limit,
        ..ClusterOptions::new(PROGRAM)
    }
}

/// In the time zone of the cluster's first program. No time of that day lies in the future.
pub(crate) fn yesterday(cluster: &Cluster) -> Result<Date> {
    let now = Timestamp::from_millisecond(cluster.env.unix_ms())?;
    Ok(now.in_tz("Asia/Seoul")?.date().yesterday()?)
}

/// A time of an answer, in that time zone and in a format of `strftime`.
pub(crate) fn local(time: &Value, format: &str) -> Result<String> {
    let time: Timestamp = time.as_str().context("no time")?.parse()?;
    Ok(time.in_tz("Asia/Seoul")?.strftime(format).to_string())
}

/// Another device of the same site, with a new key.
pub(crate) fn other_device(beside: &TerminalIdentity, name: &str) -> Result<TerminalIdentity> {
    Ok(TerminalIdentity {
        site: beside.site,
        device: DeviceId::parse(name)?,
        key: DeviceKey::generate(&Env::system()),
    })
}

pub(crate) async fn enroll(cluster: &Cluster, device: &TerminalIdentity) -> Result<()> {
    let (operator, time_limit) = (cluster.operator()?, Duration::from_secs(60));
    operator
        .call(device.enrollment(), AdminClient::enroll_device, time_limit)
        .await?;
    Ok(())
}

/// As [`cluster::take_turn`], for a test without a runtime.
pub(crate) fn take_turn() -> Result<File> {
    block_on(cluster::take_turn(&Env::system()))
}

/// Runs a future in a test without a runtime.
pub(crate) fn block_on<T>(future: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(future)
}

/// Writes a file that only its owner may read.
pub(crate) fn write_secret(path: impl AsRef<Path>, content: impl AsRef<[u8]>) -> Result<()> {
    fs::write(&path, content)?;
    Ok(fs::set_permissions(path, Permissions::from_mode(0o600))?)
}

/// Kills these nodes.
pub(crate) fn kill_nodes(cluster: &mut Cluster, nodes: &[u64]) {
    for node in nodes {
        cluster.node(*node).kill();
    }
}

/// Starts these nodes again.
pub(crate) fn start_nodes(cluster: &mut Cluster, nodes: &[u64]) -> Result<()> {
    let mut nodes = nodes.iter();
    nodes.try_for_each(|node| cluster.node(*node).start(&[]))
}

/// A process that is killed when it is dropped.
pub(crate) struct Running(pub(crate) Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ended = self.0.kill().and_then(|()| self.0.wait());
    }
}
