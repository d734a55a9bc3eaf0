//! The certificate authority, all certificates, the keys of the gateways and the pepper are replaced under load, without a
//! restart and without a failed call.

use std::{fs, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_harness::{
    cluster::{Cluster, ClusterOptions, Process},
    judge::judge,
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use quorate_link::certs::CertificateAuthority;
use serde_json::json;

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _, soon},
    commands::Commands as _,
};

/// So many that every client has connected, also the operator who corrects a few of them.
const FIRST_SALES: u64 = 1_000;
const SALES: u64 = 300;
const SALES_TIME_MAX: Duration = Duration::from_secs(60);

/// What processes log when they use changed files.
const CERTIFICATES: &str = "new connections use the changed certificate files";
const KEYS: &str = "keys in use";

/// Has a process read its files, and waits until it says that it uses them.
async fn reload(process: &Process, lines: &[&str]) -> anyhow::Result<()> {
    let before = process.log_length();
    process.reload()?;
    for line in lines {
        soon(|| process.log_since(before).says(line).map(drop)).await?;
    }
    Ok(())
}

/// One process after the other, as an operator does it.
async fn reload_all(cluster: &Cluster) -> anyhow::Result<()> {
    for node in &cluster.nodes {
        reload(node, &[CERTIFICATES]).await?;
    }
    for gateway in &cluster.gateways {
        reload(gateway, &[CERTIFICATES, KEYS]).await?;
    }
    Ok(())
}

fn write_keys(cluster: &Cluster, name: &str, keys: [&str; 2]) -> anyhow::Result<()> {
    let file = cluster.path(&format!("secrets/{name}"));
    Ok(fs::write(file, keys.map(str::trim).join("\n"))?)
}

#[test]
fn certificates_keys_and_the_pepper_are_replaced_under_load() {
    with_cluster(ClusterOptions::new(PROGRAM).gateways(2), async |cluster| {
        let new = CertificateAuthority::new("harness")?;
        cluster.change_authorities(|authorities| authorities.push(new))?;
        reload_all(cluster).await?;
        // These terminals trust both authorities.
        let workload = Workload::start(cluster, WorkloadOptions::with_slips(41))?;
        workload.await_grants(FIRST_SALES, SALES_TIME_MAX).await?;

        let old_token = fs::read_to_string(cluster.path("secrets/token-keys"))?;
        let old_sealing = fs::read_to_string(cluster.path("secrets/sealing-keys"))?;
        let (new_token, new_sealing) = ("a".repeat(64), "b".repeat(64));
        let old_pepper = fs::read_to_string(cluster.path("secrets/pepper"))?;

        write_keys(cluster, "pepper", [&old_pepper, &"c".repeat(64)])?;
        write_keys(cluster, "token-keys", [&old_token, &new_token])?;
        write_keys(cluster, "sealing-keys", [&old_sealing, &new_sealing])?;
        cluster.change_authorities(|authorities| authorities.swap(0, 1))?;
        reload_all(cluster).await?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;

        let peppers = cluster.ok("admin pepper status")?;
        let new_pepper = peppers["at_gateway"][1].as_str().context("no new pepper")?;
        let peppers = cluster.ok(&format!("admin pepper replace {new_pepper}"))?;
        peppers.has(json!({"epoch": 2}))?;

        write_keys(cluster, "token-keys", [&new_token, &old_token])?;
        write_keys(cluster, "sealing-keys", [&new_sealing, &old_sealing])?;
        cluster.change_authorities(|authorities| authorities.truncate(1))?;
        reload_all(cluster).await?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;

        // Too early: the terminals have to log in again, and do so by themselves.
        write_keys(cluster, "token-keys", [&new_token, ""])?;
        reload_all(cluster).await?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;

        let mut history = workload.finish().await?;
        history.add_pepper_replaced();
        let failed = history.calls().find(|call| call.failure.is_some());
        ensure!(failed.is_none(), "a call failed: {failed:?}");

        // New connections to and from this node.
        cluster.node(2).kill();
        cluster.node(2).start(&[])?;
        cluster.await_whole().await?;
        judge(cluster, &history, true).await.map(drop)
    });
}
