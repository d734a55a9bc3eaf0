//! A shard without a majority stops neither the sites nor the operators that depend on its rows.

use std::iter;

use anyhow::{Context as _, ensure};
use quorate_client::{DeviceKey, TerminalIdentity};
use quorate_harness::{
    cluster::{Cluster, SITES},
    probe::citizen_of_each_shard,
    with_cluster,
};
use quorate_proto::{
    admin::{GetStatusResponse, ShardStatus},
    ids::{DeviceId, RingPosition, SiteKey},
    site::KeyId,
    status::{ErrorReason, reason_of},
};
use serde_json::json;

use crate::{
    checks::{Fields as _, Text as _, soon},
    commands::{Commands as _, words},
    setup::{enroll, kill_nodes, other_device, with_nodes},
    wire::{Raw, channel, sale_of},
};

const CHECK: [&str; 3] = ["admin", "status", "--check"];

fn hosts(status: &GetStatusResponse, shard: usize) -> Vec<u64> {
    let replicas = status.shards[shard].replicas.iter();
    replicas.map(|replica| replica.node_id).collect()
}

/// Returns two nodes without which shard 1, that of the audit log, has no majority, but the system shard has.
async fn separate_audit_log(cluster: &Cluster) -> anyhow::Result<[u64; 2]> {
    let status = cluster.await_whole().await?;
    ensure!(hosts(&status, 0) == [1, 2, 3] && hosts(&status, 1) == [1, 2, 3]);
    cluster.ok("admin shard move --shard 1 --from 3 --to 4 --watch")?;
    cluster.await_whole().await?;
    Ok([2, 4])
}

async fn log_in(cluster: &Cluster, device: &TerminalIdentity) -> anyhow::Result<Raw> {
    Raw::log_in_as(device, channel(cluster).await?).await
}

/// Why a sale was refused; `None`: it was decided.
async fn sell(cluster: &Cluster, till: &Raw, buyer: u64) -> Option<ErrorReason> {
    let status = till.record(sale_of(cluster, buyer)).await.err()?;
    Some(reason_of(&status).unwrap_or(ErrorReason::Internal))
}

#[test]
fn a_site_of_a_lost_shard_sells_and_its_devices_can_be_revoked() {
    with_cluster(with_nodes(4, 3), async |cluster| {
        let lost = separate_audit_log(cluster).await?;
        let status = cluster.status().await?;
        let is_lost = |shard: usize| lost.iter().all(|it| hosts(&status, shard).contains(it));
        let healthy = (1..=3)
            .find(|shard| !is_lost(*shard))
            .context("every shard would be lost")?;
        let buyer = citizen_of_each_shard(cluster, 0).await?[&status.shards[healthy].shard];
        let is_in_lost_shard = |identity: &TerminalIdentity| {
            let position = SiteKey::of(&identity.site).position().get();
            let mut ranges = status.shards[1..].iter();
            ranges
                .position(|it| (it.range_first..=it.range_last).contains(&position))
                .is_some_and(|at| is_lost(at + 1))
        };
        let mut identities = (0..SITES.len()).map(|number| cluster.identity(number));
        let honest = identities
            .find(is_in_lost_shard)
            .context("no site would be in a lost shard")?;
        let stolen = other_device(&honest, "stolen")?;
        enroll(cluster, &stolen).await?;
        let cli = cluster.cli();
        // The replica that is left can answer only from what it has applied.
        let have_applied_all = async |status: &GetStatusResponse| {
            let mut replicas = status.shards.iter().flat_map(|shard| &shard.replicas);
            replicas.all(|replica| replica.lag == 0)
        };
        cluster
            .await_status("every replica has the device", have_applied_all)
            .await?;
        cli.run(0, &CHECK)?;

        kill_nodes(cluster, &lost);
        // A new gateway knows nothing about the site.
        cluster.gateways[0].kill();
        cluster.gateways[0].start(&[])?;
        let has_lost_them = async |status: &GetStatusResponse| {
            let expected = (0..=3).filter(|shard| is_lost(*shard));
            expected
                .map(|at| status.shards[at].shard)
                .eq(status.shards_without_leader.iter().copied())
        };
        cluster
            .await_status("only the lost shards have no leader", has_lost_them)
            .await?;
        cli.run(5, &CHECK)?;
        cli.run(0, &CHECK[..2])?;

        let thief = log_in(cluster, &stolen).await?;
        ensure!(sell(cluster, &thief, buyer).await.is_none());
        let site = stolen.site.to_string();
        let revoke = format!("admin device revoke --reason theft --site {site} --device");
        cli.refuses(&format!("{revoke} stolem"), "never had this device")?;
        let revoked = cli.ok(&format!("{revoke} stolen"))?;
        revoked.has(json!({"deferred": true}))?;
        ensure!(sell(cluster, &thief, buyer).await == Some(ErrorReason::DeviceRevoked));
        ensure!(log_in(cluster, &stolen).await.is_err());
        let clerk = log_in(cluster, &honest).await?;
        ensure!(sell(cluster, &clerk, buyer).await.is_none());
        let list = ["admin", "device", "list", "--site", &site];
        let listed = cli.run(0, &list)?;
        ensure!(listed["devices"][1]["revocation"].is_object(), "{listed}");

        cluster.node(lost[0]).start(&[])?;
        let is_recorded = async |status: &GetStatusResponse| {
            status.shards_without_leader.is_empty() && !status.detail.contains("revocation")
        };
        cluster
            .await_status("the shards are back and have the revocation", is_recorded)
            .await?;
        cli.run(6, &CHECK)?;
        let listed = cli.run(0, &list)?;
        listed.has(json!({"devices/1/revocation/reason": "theft"}))?;
        ensure!(log_in(cluster, &stolen).await.is_err());
        let entry = format!("stolen of site {site}: theft (recorded late");
        soon(|| cli.ok("admin audit list")?.says(&entry).map(drop)).await?;
        cli.ok("admin audit verify")?;
        Ok(())
    });
}

/// A new cluster has both on its first three nodes, so nothing can be deferred.
#[test]
fn a_device_is_revoked_while_the_audit_log_and_the_system_shard_are_lost() {
    with_cluster(with_nodes(6, 4), async |cluster| {
        let status = cluster.await_whole().await?;
        let lost = [1, 2];
        let is_lost = |shard: usize| lost.iter().all(|it| hosts(&status, shard).contains(it));
        ensure!(is_lost(0) && is_lost(1));
        let is_healthy = |position: RingPosition| {
            let owns =
                |it: &ShardStatus| (it.range_first..=it.range_last).contains(&position.get());
            !is_lost(1 + status.shards[1..].iter().position(owns).expect("a shard"))
        };
        let mut identities = (0..SITES.len()).map(|number| cluster.identity(number));
        let honest = identities
            .find(|it| is_healthy(SiteKey::of(&it.site).position()))
            .context("every site would be in a lost shard")?;
        let enrol = async |device: &str, can_block_key: bool| {
            let mut keys = iter::repeat_with(|| DeviceKey::generate(&cluster.env));
            let key =
                keys.find(|it| is_healthy(KeyId::of(&it.public()).position()) == can_block_key);
            let identity = TerminalIdentity {
                site: honest.site,
                device: DeviceId::parse(device)?,
                key: key.context("no key")?,
            };
            enroll(cluster, &identity).await?;
            anyhow::Ok(identity)
        };
        let (stolen, sold) = (enrol("stolen", true).await?, enrol("sold", false).await?);

        kill_nodes(cluster, &lost);
        let site = stolen.site.to_string();
        let revoke = format!("admin device revoke --reason theft --site {site} --device");
        cluster.ok(&format!("{revoke} stolen"))?;
        let partly = cluster.cli().error(4, &words(&format!("{revoke} sold")))?;
        partly.says("the device is revoked")?;
        for device in [&stolen, &sold] {
            let is_refused = async |_: &GetStatusResponse| log_in(cluster, device).await.is_err();
            cluster.await_status("it is refused", is_refused).await?;
        }
        Ok(())
    });
}
