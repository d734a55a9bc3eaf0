//! A block stops the cards that a cluster has forgotten in a restore or a repair.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use quorate_harness::{
    archive::Archive,
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
    scheme::give_card_keys,
    with_cluster,
};
use serde_json::{Value, json};

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _, soon},
    commands::{Commands as _, saved},
    setup::{kill_nodes, start_nodes, with_shards},
};

const FUEL: &str = "\
id: fuel
time_zone: UTC
id_schemes: [{name: PLATE, shapes: ['A{3}9{4}']}]
cards: required
rules: [{id: a, from: 2020-01-01T00:00, largest_sale: 15, allow: [{amount: 15, per: week}]}]
";

const PLATES: [&str; 2] = ["ZZA0001", "ZZA0002"];

struct Desk(Cli);

impl Desk {
    async fn open(cluster: &mut Cluster) -> Result<Self> {
        give_card_keys(cluster).await?;
        let file = saved(cluster, "fuel.yaml", FUEL)?;
        cluster.ok(&format!("admin program apply {file} --now"))?;
        Ok(Self(cluster.cli()))
    }

    fn run(&self, code: i32, line: &str) -> Result<Value> {
        self.0.exits(code, &format!("{line} --program=fuel"))
    }

    fn issue(&self, holder: &str) -> Result<String> {
        let card = self.run(0, &format!("admin card issue {holder}"))?;
        Ok(card["text"].as_str().context("no card")?.to_owned())
    }

    /// Returns the lowest serial that stays valid.
    fn block(&self, holder: &str) -> Result<u64> {
        let blocked = self.run(0, &format!("admin card block {holder} --reason=stolen"))?;
        blocked["row"]["card_serial"].as_u64().context("no row")
    }

    /// Blocks by the ID or a card, and adds the replacement to all cards that were ever printed. Only that one may be valid.
    fn replace(&self, named_by: &str, plate: &str, printed: &mut Vec<String>) -> Result<u64> {
        let serial = self.block(named_by)?;
        let new = self.issue(plate)?;
        ensure!(!printed.contains(&new), "card {serial} is printed again");
        for old in &*printed {
            let denied = self.run(3, &format!("check {old}"))?;
            denied.has(json!({"detail": "DENIAL_DETAIL_CARD_NOT_VALID"}))?;
            ensure!(self.block(old)? == serial, "an old card blocks the new one");
        }
        self.run(0, &format!("check {new}"))?;
        printed.push(new);
        Ok(serial)
    }
}

#[test]
fn a_block_stops_the_cards_that_each_restore_has_lost() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let desk = Desk::open(cluster).await?;
        // No budget stops a block, although the command cannot look the serial up.
        let guards = |budget| cluster.ok(&format!("admin help-desk guards --lookups {budget}"));
        guards("0")?;
        ensure!(desk.block("ZZA0003")? == 1);
        guards("300")?;

        let archive = Archive::new(cluster)?;
        archive.create(cluster)?;
        let mut printed = [vec![desk.issue(PLATES[0])?], vec![desk.issue(PLATES[1])?]];
        for (plate, printed) in PLATES.iter().zip(&mut printed) {
            ensure!(desk.replace(plate, plate, printed)? == 1);
            ensure!(desk.replace(plate, plate, printed)? == 2);
        }

        for shards in [1, 2] {
            let mut successor = cluster.successor(shards).await?;
            let refused = archive.restore(&successor, None, 2)?.to_string();
            refused.says("add --accept-missing-keys")?;
            give_card_keys(&mut successor).await?;
            archive.restore(&successor, None, 0)?;
            let desk = Desk(successor.cli());
            desk.replace(PLATES[0], PLATES[0], &mut printed[0])?;

            let newest = printed[1].last().context("no card")?.clone();
            ensure!(desk.issue(&newest)? == newest, "an earlier card is printed");
            desk.replace(&newest, PLATES[1], &mut printed[1])?;
            // Serials count seconds.
            cluster.env.sleep(Duration::from_secs(1)).await;
        }
        Ok(())
    });
}

#[test]
fn a_block_stops_the_card_that_a_repair_has_lost() {
    with_cluster(with_shards(1), async |cluster| {
        let (desk, plate) = (Desk::open(cluster).await?, PLATES[0]);
        let mut printed = vec![desk.issue(plate)?];
        cluster.verify().await?;
        cluster.node(3).kill();
        soon(|| desk.issue(plate)).await?;
        ensure!(desk.replace(plate, plate, &mut printed)? == 1);

        // Only the replica that has missed the block is left.
        kill_nodes(cluster, &[1, 2]);
        cluster.wipe(1)?;
        start_nodes(cluster, &[3, 1])?;
        let repair = || desk.0.ok("admin shard repair --yes");
        soon(|| repair().and_then(|_| desk.issue(plate))).await?;
        ensure!(desk.issue(plate)? == printed[0], "the block was not lost");
        desk.replace(plate, plate, &mut printed).map(drop)
    });
}
