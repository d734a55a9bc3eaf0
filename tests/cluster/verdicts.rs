//! Every row of the tables in `verdicts/tables`, through gRPC on one cluster whose clock is set to the time of each row.

pub(crate) mod cluster;
mod counter;

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Context as _, Result, ensure};
use jiff::Timestamp;
use serde::Deserialize;

use cluster::SetCluster;
use counter::{Answer, Counter};

const TABLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/verdicts/tables");
const SHIPPED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/programs");

#[derive(Debug, Deserialize)]
struct Row {
    #[serde(skip)]
    program: String,
    time: Timestamp,
    holder: String,
    attributes: String,
    action: String,
    product: String,
    quantity: String,
    expected_verdict: String,
    expected_remaining: String,
    next_eligible: Option<Timestamp>,
    why: String,
}

impl Row {
    fn attribute(&self, name: &str) -> Option<&str> {
        let mut pairs = self
            .attributes
            .split_whitespace()
            .filter_map(|it| it.split_once('='));
        pairs.find(|(key, _)| *key == name).map(|(_, value)| value)
    }

    fn expected(&self) -> Answer {
        Answer {
            verdict: self.expected_verdict.clone(),
            remaining: self.expected_remaining.clone(),
            next_eligible: self.next_eligible,
        }
    }
}

/// By program.
fn tables() -> Result<BTreeMap<String, Vec<Row>>> {
    let mut tables = BTreeMap::new();
    for entry in fs::read_dir(TABLES)? {
        let path = entry?.path();
        let name = path.file_name().context("no name")?.to_string_lossy();
        if let Some(program) = name.strip_suffix(".csv") {
            let rows = csv::Reader::from_path(&path)?.into_deserialize();
            let rows = rows.map(|row| {
                Ok(Row {
                    program: program.to_owned(),
                    ..row?
                })
            });
            tables.insert(program.to_owned(), rows.collect::<Result<_>>()?);
        }
    }
    Ok(tables)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_verdict_of_the_tables_is_given() -> Result<()> {
    let cluster = SetCluster::start("2020-02-01T00:00:00Z".parse()?).await?;
    let replayed = replay(&cluster).await;
    cluster.stop().await;
    replayed
}

async fn replay(cluster: &SetCluster) -> Result<()> {
    let tables = tables()?;
    for program in tables.keys() {
        let files =
            [TABLES, SHIPPED].map(|folder| Path::new(folder).join(format!("{program}.yaml")));
        let file = files
            .iter()
            .find(|file| file.exists())
            .context("no program")?;
        // Some tables are variants of one program.
        let apply = ["admin", "program", "apply", "--accept=second-ration"];
        cluster.run(&[&apply[..], &[&file.to_string_lossy()]].concat())?;
    }
    let mut rows: Vec<Row> = tables.into_values().flatten().collect();
    rows.sort_by_key(|row| row.time);
    ensure!(rows.len() == 269, "{} rows", rows.len());

    let mut counter = Counter::open(cluster).await?;
    let mut wrong = Vec::new();
    for row in &rows {
        cluster.set_clock(row.time);
        let answer = counter
            .play(row)
            .await
            .with_context(|| format!("{row:?}"))?;
        if answer != row.expected() {
            wrong.push(format!(
                "{} at {} ({}): {answer:?}, not {:?}",
                row.program,
                row.time,
                row.why,
                row.expected()
            ));
        }
    }
    ensure!(
        wrong.is_empty(),
        "{} of {} differ:\n{}",
        wrong.len(),
        rows.len(),
        wrong.join("\n")
    );
    cluster.run(&["admin", "verify"])
}
