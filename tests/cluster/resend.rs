//! Paper sales that were handed in after the last backup come back from their terminal when the cluster is restored.

use std::fs;

use anyhow::ensure;
use quorate_harness::{
    archive::Archive, citizens, cli::Cli, cluster::Cluster, shelves::drained, with_cluster,
};
use serde_json::{Value, json};

use crate::{
    checks::Fields as _,
    commands::{Commands as _, saved},
    setup::{with_shards, yesterday},
    station::{request, rows},
};

/// People, by what happens to their sale of two units.
const BACKED_UP: u64 = 1;
const LOST: u64 = 2;
const UNDONE: u64 = 3;
const LISTED: u64 = 4;
const LISTED_AND_UNDONE: u64 = 5;
const AFTERWARDS: u64 = 6;

const JOURNALS: [&str; 2] = ["secrets/slips.journal", "secrets/slips.journal.lists"];

/// Returns the request id.
fn sell_on_paper(cli: &Cli, person: u64) -> anyhow::Result<String> {
    let id = citizens::number(person);
    let sold = cli.ok(&format!("terminal sell {id} --qty 2 --on-paper"))?;
    cli.ok("terminal hand-in")?;
    Ok(request(&sold)?.to_owned())
}

/// Uploads a list of yesterday, undoes its second line, and returns its path.
fn upload_list(cluster: &Cluster) -> anyhow::Result<String> {
    let day = yesterday(cluster)?;
    let [first, second] = [LISTED, LISTED_AND_UNDONE].map(citizens::number);
    let text = format!("date,time,id,quantity\n{day},09:00,{first},2\n{day},09:05,{second},2\n");
    let path = saved(cluster, "list.csv", &text)?;
    let uploaded = cluster.ok(&format!("terminal upload {path}"))?;
    let sale = request(&uploaded["slips"][1])?;
    cluster.ok(&format!("void {second} --sale {sale}"))?;
    Ok(path)
}

/// Checks that each sale that was not undone is recorded once, and that the stock has just those.
async fn adds_up(cluster: &Cluster) -> anyhow::Result<()> {
    let cli = cluster.cli();
    for person in BACKED_UP..=AFTERWARDS {
        let history = cli.ok(&format!("history {}", citizens::number(person)))?;
        let sales = history["purchases"].as_array().map_or(0, Vec::len);
        let is_sold = ![UNDONE, LISTED_AND_UNDONE].contains(&person);
        ensure!(sales == usize::from(is_sold), "person {person}: {history}");
    }
    drained(cluster).await?;
    cli.ok("stock show")?.has(json!({"products/0/sold": 8}))?;
    cluster.verify().await.map(drop)
}

fn states(slips: &Value) -> Value {
    rows(slips).map(|slip| slip["resend"].clone()).collect()
}

#[test]
fn slips_that_a_restore_has_lost_are_recorded_again_once() {
    with_cluster(with_shards(2), async |cluster| {
        let (cli, archive) = (cluster.cli(), Archive::new(cluster)?);
        cli.ok("terminal hand-in")?;
        sell_on_paper(&cli, BACKED_UP)?;
        archive.create(cluster)?;
        sell_on_paper(&cli, LOST)?;
        cli.run(0, &["void", "--sale", &sell_on_paper(&cli, UNDONE)?])?;
        let list = upload_list(cluster)?;
        let before = cli.ok("terminal slips")?;

        let successor = cluster.successor(3).await?;
        archive.restore(&successor, None, 0)?;
        for journal in JOURNALS {
            fs::copy(cluster.path(journal), successor.path(journal))?;
        }
        let cli = successor.cli();
        let customer = citizens::number(AFTERWARDS);
        let sold = cli.ok(&format!("terminal sell {customer} --qty 2"))?;
        // A slow machine makes it a slip, and then the terminal has not connected yet.
        if sold["paper"] == true {
            cli.ok("terminal hand-in")?;
        }
        let after = cli.ok("terminal slips")?;
        ensure!(after["history_id"] != before["history_id"], "{after}");
        let own = states(&after["slips"]);
        ensure!(
            own[0].is_null() && own[1] == "recovered" && own[2].is_null(),
            "{after}"
        );
        after.has(json!({"slips/2/undo/state": "undone"}))?;
        ensure!(
            states(&after["list_lines"]) == json!(["recovered"]),
            "{after}"
        );
        after.has(json!({"waiting": 0}))?;
        adds_up(&successor).await?;

        let again = cli.ok("terminal hand-in --again")?;
        let slips = after["slips"].as_array().map_or(0, Vec::len) + 2;
        again.has(json!({"resent": { "confirmed": slips, "slips": [] }}))?;
        cli.ok(&format!("terminal upload {list}"))?;
        adds_up(&successor).await
    });
}
