//! Measures how the cost of a sale and of a denial depends on the holder's history: `make bench-history`.
//!
//! A year of sales is made by the pure ledger, and written to the disks of the stopped nodes. Then one terminal serves each holder
//! in turn, one call at a time, and the processor time of the nodes is read before and after.

mod output;
#[path = "history/past.rs"]
mod past;

use std::{fmt::Write as _, fs, time::Duration};

use anyhow::{Context as _, ensure};
use clap::Parser;
use quorate_client::{Order, SaleLine, Terminal};
use quorate_core::keys;
use quorate_harness::{
    citizens::national_id,
    cluster::{Cluster, ClusterOptions},
    machine, median,
    targets::Targets,
    with_cluster,
};
use quorate_node::{
    StorageTuning,
    seams::{Engine as _, Family, RocksEngine, Row},
};
use quorate_proto::{ids::ProgramId, quantity::Amount, ring::RingRange};
use serde::Serialize;

use past::{History, Rows};

const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");
const ROUNDS: u64 = 7;
const CALLS: u64 = 300;
const CALL_TIME_MAX: Duration = Duration::from_secs(20);

/// Each with the most that it may cost, as a multiple of the first one.
const HISTORIES: [(&str, History, Option<f64>); 5] = [
    ("a new holder, 3 limits", History::new(0, 0, false), None),
    (
        "one sale a week for a year",
        History::new(7, 1, false),
        None,
    ),
    (
        "a bus: five sales a day for a year",
        History::new(1, 5, false),
        Some(1.5),
    ),
    (
        "a new holder, 32 limits and baskets",
        History::new(0, 0, true),
        None,
    ),
    (
        "a year of daily baskets, of 32 products",
        History::new(1, 6, true),
        Some(5.0),
    ),
];

/// Measure the cost of a decision by the holder's history.
#[derive(Parser, Debug)]
struct Options {
    #[command(flatten)]
    output: output::Output,
}

#[derive(Debug, Serialize)]
struct Report {
    machine: machine::Machine,
    /// For each history, a sale and a denial.
    cases: Vec<Case>,
}

/// One holder, in a program of their own.
#[derive(Debug, Serialize)]
struct Case {
    program: String,
    #[serde(skip)]
    history: History,
    is_denied: bool,
    record_bytes: usize,
    /// Processor time for each call and replica, in each round.
    replica_ms: Vec<f64>,
}

fn main() {
    let options = Options::parse();
    let cluster = ClusterOptions {
        shards: 1,
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(cluster, async |cluster| {
        let kinds = HISTORIES
            .iter()
            .flat_map(|(_, history, _)| [false, true].map(|is_denied| (*history, is_denied)));
        let cases = kinds
            .enumerate()
            .map(|(number, (history, is_denied))| Case {
                program: format!("case-{number}"),
                history,
                is_denied,
                record_bytes: 0,
                replica_ms: Vec::new(),
            });
        let mut cases: Vec<Case> = cases.collect();
        let terminal = cluster.terminal(0)?;
        for case in &cases {
            let file = cluster.path(&format!("{}.yaml", case.program));
            fs::write(
                &file,
                case.history
                    .program(&case.program, case.is_denied, cluster.env.unix_ms())?,
            )?;
            cluster.cli().run(
                0,
                &[
                    "admin",
                    "program",
                    "apply",
                    "--now",
                    &file.to_string_lossy(),
                ],
            )?;
            // It shows the holder's key.
            terminal
                .record_order(terminal.new_request_id(), &case.order(0)?, CALL_TIME_MAX)
                .await?;
        }
        plant(cluster, &mut cases).await?;
        for round in 0..ROUNDS {
            for case in &mut cases {
                let before = cluster.node_cpu_time()?;
                case.serve(&terminal, round).await?;
                let spent = cluster.node_cpu_time()?.saturating_sub(before);
                case.replica_ms
                    .push(spent.as_secs_f64() * 1000.0 / (3 * CALLS) as f64);
            }
        }
        let report = Report {
            machine: machine::describe(),
            cases,
        };
        options
            .output
            .write("history", &report.to_markdown(), &report)
    });
}

/// Gives the only holder of each program their past, on every node.
async fn plant(cluster: &mut Cluster, cases: &mut [Case]) -> anyhow::Result<()> {
    let (range, mut planted) = (keys::data_range(RingRange::FULL), None::<Vec<Row>>);
    for node in 1..=3 {
        // A node that is stopped has flushed its state.
        let env = cluster.env.clone();
        cluster.node(node).stop(&env).await?;
    }
    for node in 1..=3 {
        let engine = RocksEngine::open(
            &cluster.path(&format!("node-{node}/data")),
            StorageTuning::default(),
        )?;
        if planted.is_none() {
            let mut rows = Rows::new();
            engine.scan(Family::State, &[], &[0xff], &mut |key, value| {
                rows.insert(key.to_vec(), value.to_vec());
                Ok(())
            })?;
            for case in cases.iter_mut() {
                case.record_bytes =
                    case.history
                        .plant(&mut rows, case.program.parse()?, cluster.env.unix_ms())?;
            }
            planted = Some(
                rows.into_iter()
                    .filter(|(key, _)| (&range.0..&range.1).contains(&key))
                    .collect(),
            );
        }
        let tables = ["past.sst".to_owned()];
        engine
            .write_table(&tables[0], planted.as_deref().unwrap_or_default())
            .await?;
        engine
            .replace_state(std::slice::from_ref(&range), &tables)
            .await?;
    }
    for node in 1..=3 {
        cluster.node(node).start(&[])?;
    }
    cluster.await_whole().await.map(drop)
}

impl Case {
    async fn serve(&self, terminal: &Terminal, round: u64) -> anyhow::Result<()> {
        for call in round * CALLS..(round + 1) * CALLS {
            let order = self.order(if self.history.is_new() { call + 1 } else { 0 })?;
            let answer = terminal
                .record_order(terminal.new_request_id(), &order, CALL_TIME_MAX)
                .await?;
            let verdict = answer.verdict.context("no verdict")?;
            ensure!(
                verdict.is_granted() != self.is_denied,
                "{}: {verdict:?}",
                self.program
            );
            // The search for the next date is the costly part of a denial.
            ensure!(
                !self.is_denied || self.history.is_new() || verdict.next_eligible_time.is_some()
            );
        }
        Ok(())
    }

    fn order(&self, holder: u64) -> anyhow::Result<Order> {
        let units = if self.is_denied && self.history.is_new() {
            2 * past::CUT_TO
        } else {
            1
        };
        let lines = self
            .history
            .products(0)
            .map(|product| SaleLine::new(Some(product), Amount::whole(units)));
        Ok(Order::new(
            national_id(holder),
            ProgramId::parse(&self.program)?,
            lines.collect(),
        ))
    }

    fn median_ms(&self) -> f64 {
        median(self.replica_ms.clone())
    }
}

impl Report {
    fn to_markdown(&self) -> String {
        let mut text = format!(
            "# Cost by history\n\n{}. Processor time of one replica for one call, with one call at a time; medians of {ROUNDS} rounds \
             of {CALLS} calls. A holder with a past is denied because the yearly amount was cut.\n\n\
             | holder | record, bytes | a sale, ms | of the first row | a denial, ms | of the first row |\n\
             |---|--:|--:|--:|--:|--:|\n",
            self.machine
        );
        let mut targets = Targets::default();
        for ((name, _, most), cases) in HISTORIES.iter().zip(self.cases.chunks(2)) {
            let _ = write!(text, "| {name} | {} |", cases[0].record_bytes);
            for ((case, first), what) in cases.iter().zip(&self.cases).zip(["a sale", "a denial"]) {
                let ratio = case.median_ms() / first.median_ms();
                let _ = write!(text, " {:.2} | {ratio:.2} |", case.median_ms());
                if let Some(most) = most {
                    let target =
                        format!("{name}: {what} costs at most {most} times that of the first row");
                    targets.add(&target, &format!("{ratio:.2}"), ratio <= *most);
                }
            }
            text.push('\n');
        }
        format!("{text}\n{targets}")
    }
}
