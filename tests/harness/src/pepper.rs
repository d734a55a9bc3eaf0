//! A second pepper for a cluster.

use std::{fs, time::Duration};

use anyhow::{Context as _, ensure};

use crate::cluster::Cluster;

const FILE: &str = "secrets/pepper";
/// What a gateway logs when it has read changed keys.
const RELOADED: &str = "keys in use";
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Gives every gateway a second pepper, and returns its name. The cluster does not use it yet.
///
/// # Errors
/// A gateway does not run, or does not read it.
pub async fn add(cluster: &Cluster) -> anyhow::Result<String> {
    let file = cluster.path(FILE);
    fs::write(&file, fs::read_to_string(&file)? + &"c".repeat(64))?;
    let deadline = cluster.env.monotonic() + cluster.settles_in();
    for gateway in &cluster.gateways {
        let logged = gateway.log_length();
        gateway.reload()?;
        while !gateway.log_since(logged).contains(RELOADED) {
            ensure!(
                cluster.env.monotonic() < deadline,
                "{} does not read the new pepper",
                gateway.name
            );
            cluster.env.sleep(POLL_INTERVAL).await;
        }
    }
    let peppers = cluster.cli().run(0, &["admin", "pepper", "status"])?;
    let name = peppers["at_gateway"][1].as_str();
    Ok(name.context("no new pepper")?.to_owned())
}

/// Adds a pepper, and begins its epoch.
///
/// # Errors
/// As of [`add`], or the cluster refuses it.
pub async fn replace(cluster: &Cluster) -> anyhow::Result<()> {
    let name = add(cluster).await?;
    let replace = ["admin", "pepper", "replace", &name];
    cluster.cli().run(0, &replace).map(drop)
}

/// Restarts the gateways of a [successor](Cluster::successor) with the peppers of the cluster before it.
///
/// # Errors
/// The file cannot be copied, or a gateway does not start.
pub async fn pass_on(from: &Cluster, to: &mut Cluster) -> anyhow::Result<()> {
    fs::copy(from.path(FILE), to.path(FILE))?;
    for index in 0..to.gateways.len() {
        to.gateways[index].kill();
        to.gateways[index].start(&[])?;
        to.await_gateway(index).await?;
    }
    Ok(())
}
