//! A node that is not what the cluster knows, because of its disk or its address, costs no ration and no shard.

use std::{collections::BTreeMap, fs, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_client::{SaleRequest, new_request_id};
use quorate_harness::{
    citizens,
    cluster::{
        ADDRESS_COMPLAINT, CLONE_COMPLAINTS, Cluster, ClusterOptions, FOUNDING_COMPLAINT, Mistake,
        Process, program_id,
    },
    probe::citizen_of_each_shard,
    with_cluster,
};
use quorate_proto::admin::{GetStatusResponse, ShardStatus};

use crate::{
    checks::{Text as _, soon},
    setup::{with_nodes, with_shards},
};

const TIME_MAX: Duration = Duration::from_secs(60);

/// One citizen in each data shard.
type People = BTreeMap<u32, u64>;

/// Sells to everybody, and returns how many of these sales were granted.
async fn sell(cluster: &Cluster, people: &People, quantity: u32) -> anyhow::Result<usize> {
    let (terminal, mut granted) = (cluster.terminal(0)?, 0);
    for (shard, &citizen) in people {
        let sale = SaleRequest::new(citizens::national_id(citizen), program_id(), quantity);
        let verdict = terminal.record(new_request_id(&cluster.env), &sale, TIME_MAX);
        let verdict = verdict.await;
        let verdict = verdict.with_context(|| format!("shard {shard} does not sell"))?;
        granted += usize::from(verdict.is_granted());
    }
    Ok(granted)
}

async fn restart(cluster: &mut Cluster, node: u16, mistake: Option<Mistake>) -> anyhow::Result<()> {
    let env = cluster.env.clone();
    cluster.node(node.into()).stop(&env).await?;
    cluster.configure(node, mistake)?;
    cluster.node(node.into()).start(&[])
}

/// Copies the disk while the node is frozen, as a snapshot of its machine would.
async fn clone_of_node_1(cluster: &mut Cluster) -> anyhow::Result<Process> {
    cluster.nodes[0].freeze()?;
    cluster.nodes[0].frozen(&cluster.env, TIME_MAX).await?;
    let clone = cluster.clone_node(1)?;
    cluster.nodes[0].thaw()?;
    Ok(clone)
}

fn replica_on(shard: &ShardStatus, node: u16) -> Option<u64> {
    let mut replicas = shard.replicas.iter();
    let there = replicas.find(|replica| replica.node_id == u64::from(node));
    there.map(|replica| replica.replica_id)
}

#[test]
fn the_disk_of_a_rehearsal_is_refused_and_nobody_gets_a_second_ration() {
    let options = ClusterOptions {
        rehearsed: true,
        ..with_shards(3)
    };
    with_cluster(options, async |cluster| {
        let people = citizen_of_each_shard(cluster, 0).await?;
        assert_eq!(sell(cluster, &people, cluster.limit()).await?, people.len());

        restart(cluster, 3, Some(Mistake::RehearsalDisk)).await?;
        let env = cluster.env.clone();
        let ended = cluster.node(3).ended(&env, TIME_MAX).await?;
        assert!(!ended.success());
        assert!(cluster.node(3).log().contains(FOUNDING_COMPLAINT));
        assert_eq!(sell(cluster, &people, 1).await?, 0);

        cluster.configure(3, None)?;
        cluster.node(3).start(&[])?;
        cluster.await_whole().await?;
        cluster.verify().await.map(drop)
    });
}

#[test]
fn a_wrong_address_is_reported_and_not_taken() {
    with_cluster(with_shards(3), async |cluster| {
        let people = citizen_of_each_shard(cluster, 0).await?;
        restart(cluster, 1, Some(Mistake::WrongAddress)).await?;
        cluster.await_bad_node(1, ADDRESS_COMPLAINT).await?;
        assert!(cluster.node(1).log().contains(ADDRESS_COMPLAINT));
        cluster.await_own_address(1).await?;
        assert_eq!(sell(cluster, &people, 1).await?, people.len());

        restart(cluster, 1, None).await?;
        cluster.await_whole().await.map(drop)
    });
}

#[test]
fn a_clone_stops_and_leaves_the_original_its_address() {
    with_cluster(with_shards(3), async |cluster| {
        let people = citizen_of_each_shard(cluster, 0).await?;
        let (mut clone, env) = (clone_of_node_1(cluster).await?, cluster.env.clone());
        clone.start(&[])?;
        assert!(!clone.ended(&env, TIME_MAX).await?.success());
        let log = clone.log();
        let names_the_cause = CLONE_COMPLAINTS.iter().any(|words| log.contains(words));
        assert!(names_the_cause, "{log}");
        cluster.await_own_address(1).await?;
        cluster.await_whole().await?;
        assert_eq!(sell(cluster, &people, 1).await?, people.len());
        Ok(())
    });
}

#[test]
fn an_empty_machine_waits_while_a_shard_needs_the_node_that_it_would_replace() {
    with_cluster(with_shards(3), async |cluster| {
        let people = citizen_of_each_shard(cluster, 0).await?;
        let mut empty = clone_of_node_1(cluster).await?;
        fs::remove_dir_all(cluster.path("clone/data"))?;

        cluster.node(3).kill();
        let is_reported =
            async |status: &GetStatusResponse| status.nodes[2].detail.contains("unresponsive");
        cluster
            .await_status("node 3 is unresponsive", is_reported)
            .await?;
        empty.start(&[])?;
        soon(|| empty.log().says("which a shard needs").map(drop)).await?;
        cluster.await_own_address(1).await?;
        assert_eq!(sell(cluster, &people, 1).await?, people.len());
        Ok(())
    });
}

/// The system shard is on nodes 1 to 3. Node 5 stays dead, so the shards that it shares with node 4 need the old disk.
#[test]
fn a_start_without_the_volume_costs_no_shard_once_the_old_disk_is_back() {
    with_cluster(with_nodes(5, 5), async |cluster| {
        let people = citizen_of_each_shard(cluster, 0).await?;
        let all_but_one = cluster.limit() - 1;
        assert_eq!(sell(cluster, &people, all_but_one).await?, people.len());
        let before = cluster.await_whole().await?.shards;
        let is_shared = |shard| replica_on(shard, 4).and(replica_on(shard, 5)).is_some();
        ensure!(before.iter().any(is_shared), "{before:?}");

        cluster.node(5).kill();
        restart(cluster, 4, Some(Mistake::MissingVolume)).await?;
        let has_new_replicas = async |status: &GetStatusResponse| {
            let mut shards = before.iter().zip(&status.shards);
            shards
                .all(|(old, new)| replica_on(old, 4).is_none_or(|id| replica_on(new, 4) > Some(id)))
        };
        let what = "the empty directory has new replicas";
        cluster.await_status(what, has_new_replicas).await?;

        restart(cluster, 4, None).await?;
        assert_eq!(sell(cluster, &people, 1).await?, people.len());
        assert_eq!(sell(cluster, &people, 1).await?, 0);
        cluster.node(5).start(&[])?;
        cluster.await_whole().await?;
        cluster.verify().await.map(drop)
    });
}
