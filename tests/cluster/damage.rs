//! One node has damaged files: a record that it does not read at start-up, or its write-ahead log.

use std::{fs, path::PathBuf, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_core::keys;
use quorate_harness::{archive::Archive, cluster::Cluster, with_cluster};
use quorate_node::{
    StorageTuning,
    seams::{Engine as _, Family, RocksEngine},
};
use quorate_proto::{admin::Health, ring::even_split};

use crate::{commands::words, setup::with_shards};

const DAMAGED: u64 = 3;
const STOP_TIME_MAX: Duration = Duration::from_secs(60);

/// Sells once to each of the same citizens.
fn sell(cluster: &Cluster) -> anyhow::Result<()> {
    let load = "load --clients 8 --seed 1 --citizens 100 --count 100";
    cluster.cli().output(&words(load)).map(drop)
}

/// Changes a bit in the record of a citizen. Damage to a table would not do: RocksDB may find it first, when it compacts the table.
async fn damage_a_record(cluster: &Cluster) -> anyhow::Result<()> {
    let data = cluster.path(&format!("node-{DAMAGED}/data"));
    let engine = RocksEngine::open(&data, StorageTuning::default())?;
    let (first, end) = keys::data_range(even_split(1)[0]);
    let key = engine.first_key(Family::State, &first, &end)?;
    let key = key.context("no citizen has a record")?;
    let mut record = engine.get(Family::State, &key)?.context("no record")?;
    record[1] ^= 1;
    engine.write_state([(key, Some(record))].into())?;
    Ok(engine.flush_state().await?)
}

/// A failed digest must reach the node's status, not only the caller of `admin verify`. The cause of the later stop is in
/// openraft's error.
#[test]
fn damage_is_reported_after_a_verification_and_named_when_it_stops_the_node() {
    with_cluster(with_shards(1), async |cluster| {
        let env = cluster.env.clone();
        sell(cluster)?;
        cluster.verify().await?;
        cluster.node(DAMAGED).ask_to_end()?;
        cluster.node(DAMAGED).ended(&env, STOP_TIME_MAX).await?;
        damage_a_record(cluster).await?;
        cluster.node(DAMAGED).start(&[])?;
        cluster.await_whole().await?;

        cluster.cli().run(6, &["admin", "verify"])?;
        let status = cluster.status().await?;
        let healths: Vec<_> = status.nodes.iter().map(|node| node.health()).collect();
        ensure!(
            healths == [Health::Ok, Health::Ok, Health::Bad],
            "{status:?}"
        );
        ensure!(status.nodes[2].detail.contains("checksum"), "{status:?}");

        sell(cluster)?;
        cluster.node(DAMAGED).ended(&env, STOP_TIME_MAX).await?;
        let log = cluster.node(DAMAGED).log();
        let last = log.lines().rfind(|line| line.contains("the node stopped"));
        ensure!(last.is_some_and(|line| line.contains("checksum")), "{log}");
        Ok(())
    });
}

/// Changes the newest file of the write-ahead log.
fn change_log(cluster: &Cluster, change: impl FnOnce(&mut Vec<u8>)) -> anyhow::Result<()> {
    let files = fs::read_dir(cluster.path(&format!("node-{DAMAGED}/data/db/raft")))?;
    let files = files.flatten().map(|file| file.path());
    let logs = files.filter(|path| path.extension().is_some_and(|it| it == "log"));
    let path: PathBuf = logs.max().context("no write-ahead log")?;
    let mut log = fs::read(&path)?;
    change(&mut log);
    Ok(fs::write(path, log)?)
}

/// Appends a record in RocksDB's format, of which only the first half has reached the disk.
fn append_half_a_record(log: &mut Vec<u8>) {
    const BLOCK_BYTES: usize = 32 << 10;
    const HEADER_BYTES: usize = 7;
    if BLOCK_BYTES - log.len() % BLOCK_BYTES < HEADER_BYTES {
        log.resize(log.len().next_multiple_of(BLOCK_BYTES), 0);
    }
    let length = (BLOCK_BYTES - log.len() % BLOCK_BYTES - HEADER_BYTES).min(200);
    // Checksum, length, and the kind of a whole record.
    log.extend([1, 2, 3, 4, length as u8, 0, 1]);
    log.extend((0..length).map(|at| u8::from(at < length / 2)));
}

#[test]
fn a_log_that_ends_in_zeros_opens_and_one_with_damage_before_its_end_does_not() {
    with_cluster(with_shards(1), async |cluster| {
        let env = cluster.env.clone();
        let archive = Archive::new(cluster)?;
        let data = cluster.path(&format!("node-{DAMAGED}/data"));
        let data = format!("--data={}", data.display());
        let extract = archive.arguments(&["admin", "backup", "extract", &data]);
        sell(cluster)?;
        cluster.verify().await?;
        cluster.node(DAMAGED).kill();
        let whole = cluster.cli().run(0, &extract)?;

        change_log(cluster, append_half_a_record)?;
        let extracted = cluster.cli().run(0, &extract)?;
        ensure!(whole["rows"].as_u64() > Some(0), "{whole}");
        ensure!(extracted["rows"] == whole["rows"], "{extracted}");
        // The second start finds what the first one has left.
        for _ in 0..2 {
            cluster.node(DAMAGED).start(&[])?;
            cluster.await_whole().await?;
            sell(cluster)?;
            cluster.verify().await?;
            cluster.node(DAMAGED).kill();
        }
        let log = cluster.node(DAMAGED).log();
        ensure!(log.matches("ends in zeros").count() == 1, "{log}");

        change_log(cluster, |log| {
            // In the data of the first record.
            log[8] ^= 1;
            append_half_a_record(log);
        })?;
        let refused = cluster.cli().error(2, &extract)?;
        ensure!(refused.contains("is damaged at offset 0"), "{refused}");
        cluster.node(DAMAGED).start(&[])?;
        let status = cluster.node(DAMAGED).ended(&env, STOP_TIME_MAX).await?;
        let log = cluster.node(DAMAGED).log();
        ensure!(status.code() == Some(1), "{status}");
        ensure!(log.contains("is damaged at offset 0"), "{log}");
        Ok(())
    });
}
