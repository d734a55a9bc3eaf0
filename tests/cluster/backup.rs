//! Backups of clusters of real processes: made under sales, restored into other numbers of shards, and made from the last
//! disk that a lost cluster has left. Compares what every person has bought, and the stock of every site.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::ensure;
use quorate_client::{AdminClient, StockClient};
use quorate_harness::{
    archive::Archive,
    citizens,
    cluster::{Cluster, ClusterOptions, SITES, program_id},
    judge::judge,
    shelves::{Shelves, drained},
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use quorate_proto::{
    admin::{
        GetStatusResponse, Health, ListCitizenSalesRequest, RestoreBackupRequest, RestoreStart,
        restore_backup_request::Step,
    },
    v1::{GetStockRequest, ProductStock, Purchase},
};
use serde_json::json;

use crate::{
    PROGRAM,
    bucket::BucketServer,
    checks::{Fields as _, Text as _},
    commands::{Commands as _, path_in},
    setup::{with_nodes, with_shards},
};

const CALL_TIME_MAX: Duration = Duration::from_secs(20);
const SALES: u64 = 300;
const SALES_TIME_MAX: Duration = Duration::from_secs(60);

/// The first of the people who buy once, at a known moment.
const BUYERS: u64 = 1_000_000;

/// A sale that is repeated after the restore.
const REQUEST: &str = "01a2014c-7c1e-7a5a-8793-ff22a3188b1e";

/// What each person has bought, newest first.
type Purchases = BTreeMap<u64, Vec<Purchase>>;

fn archive_in(bucket: &BucketServer, cluster: &Cluster) -> anyhow::Result<Archive> {
    Ok(Archive {
        place: bucket.url(),
        variables: bucket.variables(),
        ..Archive::new(cluster)?
    })
}

pub(crate) async fn purchases(
    cluster: &Cluster,
    people: impl IntoIterator<Item = u64>,
) -> anyhow::Result<Purchases> {
    cluster.lift_desk_budgets().await?;
    let operator = cluster.operator()?;
    let mut purchases = Purchases::new();
    for person in people {
        let request = ListCitizenSalesRequest {
            citizen: Some(citizens::national_id(person).to_message()),
            program: program_id().to_string(),
        };
        let method = AdminClient::list_citizen_sales;
        let mut pages = operator.pages(request, method, CALL_TIME_MAX).await?;
        while let Some(page) = pages.next().await? {
            purchases.entry(person).or_default().extend(page.purchases);
        }
    }
    Ok(purchases)
}

async fn stock(cluster: &Cluster) -> anyhow::Result<Vec<Vec<ProductStock>>> {
    let mut stock = Vec::new();
    for site in 0..SITES.len() {
        let terminal = cluster.terminal(site * cluster.gateways.len())?;
        let method = StockClient::get_stock;
        let site = terminal.read(GetStockRequest {}, method, CALL_TIME_MAX);
        stock.push(site.await?.products);
    }
    Ok(stock)
}

/// Sells two units to each of these people.
fn sell(cluster: &Cluster, buyers: std::ops::Range<u64>) -> anyhow::Result<()> {
    for buyer in buyers {
        let id = citizens::number(buyer);
        cluster.ok(&format!("sell {id} --qty 2"))?;
    }
    Ok(())
}

/// Backs up under sales and after them, and returns the names of both backups and the people who bought.
async fn back_up(
    cluster: &Cluster,
    archive: &Archive,
) -> anyhow::Result<([String; 2], BTreeSet<u64>)> {
    Shelves::stock_up(cluster).await?;
    let first = citizens::number(BUYERS);
    cluster.ok(&format!("sell {first} --qty 2 --request-id {REQUEST}"))?;
    let workload = Workload::start(cluster, WorkloadOptions::with_slips(31))?;
    workload.await_grants(SALES, SALES_TIME_MAX).await?;
    sell(cluster, BUYERS + 1..BUYERS + 5)?;
    let under_sales = archive.create(cluster)?;
    sell(cluster, BUYERS + 5..BUYERS + 9)?;
    workload.await_grants(SALES, SALES_TIME_MAX).await?;
    let history = workload.finish().await?;
    drained(cluster).await?;
    let at_rest = archive.create(cluster)?;
    let people = history.calls().map(|call| call.holder);
    let people = people.chain(BUYERS..BUYERS + 9).collect();
    Ok(([under_sales, at_rest], people))
}

#[test]
fn a_cluster_is_restored_into_another_number_of_shards() {
    with_cluster(with_shards(4), async |cluster| {
        let archive = Archive::new(cluster)?;
        let ([under_sales, at_rest], people) = back_up(cluster, &archive).await?;
        let verify = archive.arguments(&["admin", "backup", "verify"]);
        let verified = cluster.cli().run(0, &verify)?;
        ensure!(verified["backup"] == at_rest.as_str(), "{verified}");
        let bought = purchases(cluster, people.iter().copied()).await?;
        let in_stock = stock(cluster).await?;
        let refused = archive.restore(cluster, None, 2)?.to_string();
        refused.says("another cluster_id")?;

        let successor = cluster.successor(7).await?;
        archive.restore(&successor, Some(&at_rest), 0)?;
        // It is complete already.
        archive.restore(&successor, Some(&at_rest), 0)?;
        let refused = archive.restore(&successor, Some(&under_sales), 2)?;
        refused.says("never restored over data")?;
        ensure!(purchases(&successor, people.iter().copied()).await? == bought);
        ensure!(stock(&successor).await? == in_stock);
        let first = citizens::number(BUYERS);
        successor.ok(&format!("sell {first} --qty 2 --request-id {REQUEST}"))?;
        let after = purchases(&successor, [BUYERS]).await?;
        ensure!(after[&BUYERS] == bought[&BUYERS], "the sale counts twice");
        let log = successor.ok("admin audit verify")?;
        ensure!(log["fault"].is_null(), "{log}");
        // It sells on, and keeps adding up.
        let options = WorkloadOptions {
            first_citizen: 2 * BUYERS,
            ..WorkloadOptions::with_slips(32)
        };
        let workload = Workload::start(&successor, options)?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        judge(&successor, &workload.finish().await?, false).await?;
        drop(successor);

        let successor = cluster.successor(3).await?;
        archive.restore(&successor, Some(&under_sales), 0)?;
        successor.verify().await?;
        let restored = purchases(&successor, people).await?;
        for (person, purchases) in &restored {
            let ids = |purchases: &[Purchase]| -> BTreeSet<String> {
                purchases.iter().map(|it| it.request_id.clone()).collect()
            };
            let (restored, all) = (ids(purchases), ids(&bought[person]));
            ensure!(restored.is_subset(&all), "person {person} bought more");
            match person.checked_sub(BUYERS) {
                Some(0..5) => ensure!(restored == all, "sold before the backup"),
                Some(5..9) => ensure!(restored.is_empty(), "sold after the backup"),
                _ => {}
            }
        }
        Ok(())
    });
}

/// Kills all nodes but one, and checks that operators are told what is known.
async fn lose_majority(cluster: &mut Cluster, last: u64) -> anyhow::Result<()> {
    let [first, second] = match last {
        1 => [2, 3],
        2 => [1, 3],
        _ => [1, 2],
    };
    cluster.node(first).kill();
    let transfer = format!("admin shard transfer-leader --shard 1 --to {first} --watch");
    let failed = cluster.exits(1, &transfer)?;
    let why = format!("node {first} does not answer");
    failed.has(json!({"detail": why}))?;
    cluster.node(second).kill();
    let is_lost = async |status: &GetStatusResponse| {
        let mut shards = status.shards.iter();
        shards.all(|shard| shard.leader().is_none() && shard.health() == Health::Bad)
    };
    let what = "no shard is said to have a leader";
    cluster.await_status(what, is_lost).await?;
    let operations = cluster.ok("admin operations list")?;
    operations.has(json!({"health": "HEALTH_BAD"}))
}

/// Two of three disks are lost for good. The backups are in an object store.
#[test]
fn a_lost_majority_is_replaced_by_what_the_last_disk_has() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let bucket = BucketServer::start()?;
        let archive = archive_in(&bucket, cluster)?;
        Shelves::stock_up(cluster).await?;
        let workload = Workload::start(cluster, WorkloadOptions::with_slips(33))?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        let history = workload.finish().await?;
        drained(cluster).await?;
        let people = history.calls().map(|call| call.holder);
        let people: BTreeSet<u64> = people.collect();
        let bought = purchases(cluster, people.iter().copied()).await?;
        let in_stock = stock(cluster).await?;
        // Every replica has applied every sale.
        cluster.verify().await?;

        let last = cluster.busiest_leader().await?;
        let data = path_in(cluster, &format!("node-{last}/data"));
        let mut extract = archive.arguments(&["admin", "backup", "extract"]);
        extract.extend(["--data", &data]);
        let refused = archive.cli(cluster).error(2, &extract)?;
        refused.says("already running")?;
        archive.create(cluster)?;
        let before = bucket.names()?;
        lose_majority(cluster, last).await?;
        cluster.node(last).kill();
        for node in (1..=3).filter(|node| *node != last) {
            cluster.wipe(node)?;
        }
        archive.cli(cluster).run(0, &extract)?;
        let after = bucket.names()?;
        ensure!(before.iter().all(|name| after.contains(name)));
        let verify = archive.arguments(&["admin", "backup", "verify"]);
        archive.cli(cluster).run(0, &verify)?;
        let strange = [("AWS_ACCESS_KEY_ID".to_owned(), "stolen".to_owned())];
        let strange = [archive.variables.clone(), strange.into()].concat();
        let refused = cluster.cli().with_variables(strange).error(1, &verify)?;
        refused.says("correct AWS_ACCESS_KEY_ID")?;

        let successor = cluster.successor(5).await?;
        archive.restore(&successor, None, 0)?;
        ensure!(purchases(&successor, people).await? == bought);
        ensure!(stock(&successor).await? == in_stock);
        Ok(())
    });
}

#[test]
fn no_backup_is_extracted_from_a_restore_that_was_interrupted() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let archive = Archive::new(cluster)?;
        let mut successor = cluster.successor(1).await?;
        let start = RestoreStart {
            backup: "interrupted".to_owned(),
            peppers: Vec::new(),
            backup_id: vec![1; 16].into(),
        };
        let step = Some(Step::Start(start));
        let operator = successor.operator()?;
        operator
            .restore(RestoreBackupRequest { step }, CALL_TIME_MAX)
            .await?;

        let data = [1, 2, 3].map(|node| {
            successor.node(node).kill();
            let data = successor.path(&format!("node-{node}/data"));
            format!("--data={}", data.display())
        });
        let mut extract = archive.arguments(&["admin", "backup", "extract"]);
        extract.extend(data.iter().map(String::as_str));
        let refused = archive.cli(&successor).error(2, &extract)?;
        refused.says("only a part of the backup")?;
        Ok(())
    });
}

#[test]
fn a_restore_waits_for_splits_that_are_under_way() {
    let options = ClusterOptions {
        step_pause_ms: Some(300),
        ..with_shards(1)
    };
    with_cluster(options, async |cluster| {
        let archive = Archive::new(cluster)?;
        let buyers = BUYERS..BUYERS + 12;
        sell(cluster, buyers.clone())?;
        let bought = purchases(cluster, buyers.clone()).await?;
        archive.create(cluster)?;
        let successor = cluster.successor(2).await?;
        successor.ok("admin shard split --until 10")?;
        archive.restore(&successor, None, 0)?;
        let shards = successor.status().await?.shards.len() - 1;
        ensure!(shards == 10, "{shards} shards were filled");
        ensure!(purchases(&successor, buyers).await? == bought);
        Ok(())
    });
}

#[test]
fn an_extract_without_the_system_shard_stops_at_default_settings() {
    with_cluster(with_nodes(4, 1), async |cluster| {
        let archive = Archive::new(cluster)?;
        // Both shards start on the first three nodes.
        cluster.ok("admin shard move --shard 1 --from 3 --to 4 --watch")?;
        cluster.verify().await?;
        for (node, stops) in [(4, true), (1, false)] {
            cluster.node(node).kill();
            let data = cluster.path(&format!("node-{node}/data"));
            let data = format!("--data={}", data.display());
            let mut extract = archive.arguments(&["admin", "backup", "extract", &data]);
            if stops {
                cluster.cli().error(2, &extract)?.says("default settings")?;
                extract.push("--accept=default-settings");
            }
            cluster.cli().run(0, &extract)?;
        }
        Ok(())
    });
}

#[test]
fn production_without_an_archive_passes_the_check_only_after_a_backup() {
    let options = ClusterOptions {
        is_production: true,
        ..with_shards(1).gateways(2)
    };
    with_cluster(options, async |cluster| {
        cluster
            .exits(6, "admin status --check")?
            .says("NO_ARCHIVE")?;
        Archive::new(cluster)?.create(cluster)?;
        let status = cluster.ok("admin status")?;
        ensure!(!status.to_string().contains("NO_ARCHIVE"), "{status}");
        Ok(())
    });
}
