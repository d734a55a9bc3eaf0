//! The disks of each fixture reach the latest cluster version, whatever goes wrong on the way, and answer as the release did.

use std::{path::Path, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_core::{codec, keys, version::SUPPORTED};
use quorate_node::{
    StorageTuning,
    seams::{Engine as _, Family, RocksEngine, Row},
};
use quorate_proto::{admin::GetStatusResponse, cluster::ClusterView};
use quorate_released::{
    scene::{MIGRATE, OPERATOR, Scene},
    transcript::Transcript,
};

use super::{ensure_refused, lay_out};

const LATEST: u32 = SUPPORTED.last.get();

/// What the leader logs just before it proposes the new version.
const MIGRATING: &str = "migrating the cluster";
const ELECTION_TIME_MAX: Duration = Duration::from_secs(60);

/// Each row is a test: its name, the fixture, the questions, and what happens.
macro_rules! fixtures {
    ($($name:ident: $release:literal, $file:literal, $play:ident;)*) => {$(
        #[tokio::test]
        async fn $name() -> anyhow::Result<()> {
            let (transcript, mut scene) = lay_out($release, $file).await?;
            let played = $play(&mut scene, transcript).await;
            scene.kept_on_failure(played)
        }
    )*};
}

fixtures! {
    b_after_a_crash_with_a_node_missing: "b", "crashed.jsonl", without_a_node;
    b_with_a_held_version: "b", "stopped.jsonl", with_a_held_version;
    b_killed_during_the_migration: "b", "crashed.jsonl", killed;
    g_after_a_crash_with_a_node_missing: "g", "crashed.jsonl", without_a_node;
    g_with_a_held_version: "g", "stopped.jsonl", with_a_held_version;
    g_killed_during_the_migration: "g", "crashed.jsonl", killed;
    h_after_a_crash_with_a_node_missing: "h", "crashed.jsonl", without_a_node;
    h_with_a_held_version: "h", "stopped.jsonl", with_a_held_version;
    h_killed_during_the_migration: "h", "crashed.jsonl", killed;
    i_after_a_crash_with_a_node_missing: "i", "crashed.jsonl", without_a_node;
    i_with_a_held_version: "i", "stopped.jsonl", with_a_held_version;
    i_killed_during_the_migration: "i", "crashed.jsonl", killed;
    j_after_a_crash_with_a_node_missing: "j", "crashed.jsonl", without_a_node;
    j_before_the_upgrade_is_finished: "j", "stopped.jsonl", not_migrated;
    j_after_the_upgrade_is_finished: "j", "stopped.jsonl", upgraded;
}

/// Two nodes have every acknowledged sale. The third one returns later, with its old disk.
async fn without_a_node(scene: &mut Scene, mut transcript: Transcript) -> anyhow::Result<()> {
    let mut missing = scene.cluster.nodes.pop().context("no node")?;
    scene.spawn()?;
    let sells = async |status: &GetStatusResponse| {
        !status.shards.is_empty() && status.shards.iter().all(|shard| shard.leader().is_some())
    };
    scene.cluster.await_status("all shards lead", sells).await?;
    let mut of_all_replicas = transcript.clone();
    let verifications = transcript
        .exchanges
        .extract_if(.., |exchange| exchange.command == "admin verify");
    of_all_replicas.exchanges = verifications.last().into_iter().collect();
    transcript.check(scene).await?;

    missing.start(&[])?;
    scene.cluster.nodes.push(missing);
    scene.cluster.await_whole().await?;
    of_all_replicas.check(scene).await
}

/// Only a migration opens the disks, and a hold does not stop the migration.
async fn with_a_held_version(scene: &mut Scene, transcript: Transcript) -> anyhow::Result<()> {
    let data = scene.cluster.path("node-1/data");
    let before = rows(&data)?;
    let refused = scene
        .ask(OPERATOR, "node --config $DIR/node-1/node.toml")
        .await?;
    ensure_refused(&refused, "quorate node --migrate")?;
    ensure_refused(&refused, "upgrade to release 1.2.0")?;
    ensure!(rows(&data)? == before, "the disk has changed");

    for node in 1..=3 {
        let data = scene.cluster.path(&format!("node-{node}/data"));
        let engine = RocksEngine::open(&data, StorageTuning::default())?;
        let stored = engine.get(Family::State, &keys::cluster_view())?;
        let view = ClusterView {
            version_held: true,
            ..codec::decode(&stored.context("no view")?)?
        };
        engine.write_state([(keys::cluster_view(), Some(codec::encode(&view)))].into())?;
        engine.flush_state().await?;
    }
    scene.start().await?;
    ensure!(await_latest_version(scene).await?, "it is not held");
    transcript.check(scene).await
}

/// All rows of a disk: its log, and then its state.
fn rows(data: &Path) -> anyhow::Result<Vec<Row>> {
    let engine = RocksEngine::open(data, StorageTuning::default())?;
    let mut rows = Vec::new();
    for family in [Family::Log, Family::State] {
        engine.scan(family, &[], &[u8::MAX; 64], &mut |key, value| {
            rows.push((key.to_vec(), value.to_vec()));
            Ok(())
        })?;
    }
    ensure!(!rows.is_empty(), "the disk is empty");
    Ok(rows)
}

async fn killed(scene: &mut Scene, transcript: Transcript) -> anyhow::Result<()> {
    kill_during_migration(scene).await?;
    scene.start().await?;
    await_latest_version(scene).await?;
    transcript.check(scene).await
}

/// The last release can still take over, even if the nodes were told to migrate.
async fn not_migrated(scene: &mut Scene, transcript: Transcript) -> anyhow::Result<()> {
    scene.start().await?;
    transcript.check(scene).await?;
    finish_upgrade(scene).await?;
    let verified = scene.ask(OPERATOR, "admin verify").await?;
    ensure!(verified["code"] == 0, "{verified}");
    Ok(())
}

async fn upgraded(scene: &mut Scene, mut transcript: Transcript) -> anyhow::Result<()> {
    for node in &mut scene.cluster.nodes {
        node.environment(MIGRATE, "false");
    }
    scene.start().await?;
    finish_upgrade(scene).await?;
    // The upgrade is in the audit log.
    let exchanges = &mut transcript.exchanges;
    exchanges.retain(|exchange| !exchange.command.starts_with("admin audit"));
    transcript.check(scene).await
}

/// Starts every process, and kills them all when the leader proposes the new version.
pub(super) async fn kill_during_migration(scene: &mut Scene) -> anyhow::Result<()> {
    scene.spawn()?;
    let (env, nodes) = (&scene.cluster.env, &scene.cluster.nodes);
    let proposed = async {
        while !nodes.iter().any(|node| node.log().contains(MIGRATING)) {
            env.sleep(Duration::from_millis(1)).await;
        }
    };
    let proposed = env.timeout(ELECTION_TIME_MAX, proposed).await;
    proposed.ok().context("no node has migrated the cluster")?;
    for process in scene.processes() {
        process.kill();
    }
    Ok(())
}

/// Waits for the version, and for the founding id that a cluster of version 1 gets afterwards. Returns whether the version is held.
pub(super) async fn await_latest_version(scene: &Scene) -> anyhow::Result<bool> {
    let is_latest = async |status: &GetStatusResponse| {
        let version = status
            .upgrade
            .as_ref()
            .map(|upgrade| upgrade.cluster_version);
        version == Some(LATEST) && !status.founding.is_empty()
    };
    let status = scene
        .cluster
        .await_status("it is migrated", is_latest)
        .await?;
    Ok(status.upgrade.unwrap_or_default().held)
}

/// Raises the cluster version to the latest one. Opening the disks must not have done that.
async fn finish_upgrade(scene: &Scene) -> anyhow::Result<()> {
    let have_joined = async |status: &GetStatusResponse| {
        let upgrade = status.upgrade.as_ref();
        upgrade.is_some_and(|upgrade| upgrade.nodes.iter().all(|node| node.last == LATEST))
    };
    let status = scene
        .cluster
        .await_status("all have joined", have_joined)
        .await?;
    let opened_at = status.upgrade.unwrap_or_default().cluster_version;
    ensure!(opened_at < LATEST, "the version rose by itself");

    let finished = scene.ask(OPERATOR, "admin upgrade finish").await?;
    ensure!(
        finished["output"]["cluster_version"] == LATEST,
        "{finished}"
    );
    Ok(())
}
