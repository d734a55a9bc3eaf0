//! What an operator does during a fault, with the commands of the binary under test.

use std::{fmt, fs, io::Write as _, process::Command, time::Duration};

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use quorate_harness::{
    cluster::Cluster,
    scheme::{self, Scheme},
};

use super::condition::ZONES;

/// Rows that a follower misses: more than the largest append for each shard.
const IMPORT_ROWS: u64 = 60_000;
const FILE_ROWS: u64 = 10_000;
/// No further file begins after this time. Imports give way to all other work, so on a busy machine they would take up the run.
const IMPORTS_TIME: Duration = Duration::from_secs(60);
/// About what the log has for one row.
const ROW_BYTES: u64 = 55;
/// A command makes several calls, each of which has its own limit.
const COMMAND_TIME_MAX: Duration = Duration::from_secs(180);
const REPAIR: &str = "admin shard repair";

/// The program of the imports. Nobody sells under it, so they do not change what the history must show.
const BULK_PROGRAM: &str = r#"id: bulk
time_zone: UTC
id_schemes: [{name: NUMBER, shapes: ["9{8}"]}]
products: [{id: goods, name: Goods}]
rules:
- {id: first, from: 2020-01-01T00:00, largest_sale: 5, allow: [{amount: 5, per: {days: 7}}]}
"#;
const FIRST_ID: u64 = 10_000_000;

/// The gateways that a context lists, by their zones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Gateways(Vec<u16>);

impl Gateways {
    pub(super) fn only(zone: u16) -> Self {
        Self(vec![zone])
    }

    pub(super) fn all_from(first: u16) -> Self {
        Self(
            (0..ZONES)
                .map(|step| (first - 1 + step) % ZONES + 1)
                .collect(),
        )
    }

    /// All that are not in this zone.
    pub(super) fn outside(zone: u16) -> Self {
        Self((1..=ZONES).filter(|other| *other != zone).collect())
    }

    /// As the cluster counts them.
    pub(super) fn indexes(&self) -> Vec<usize> {
        self.0.iter().map(|zone| usize::from(*zone) - 1).collect()
    }
}

impl fmt::Display for Gateways {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0[..] {
            [one] => write!(f, "gateway {one}"),
            _ => write!(f, "gateways {:?}", self.0),
        }
    }
}

/// The end of a command.
pub(super) struct Answer {
    pub(super) through: Gateways,
    pub(super) has_succeeded: bool,
    /// Its output and its errors.
    text: String,
}

/// Runs `status --check` through each gateway, and through all of them with this one first.
pub(super) async fn ask_status(cluster: &Cluster, first: u16) -> anyhow::Result<Vec<Answer>> {
    let contexts = (1..=ZONES)
        .map(Gateways::only)
        .chain([Gateways::all_from(first)]);
    try_join_all(contexts.map(|through| run(cluster, through, &["admin", "status", "--check"])))
        .await
}

/// Tries a repair through each context whose status advises one, and always through the one with all gateways. Returns the answers.
pub(super) async fn follow_advice(
    cluster: &Cluster,
    statuses: &[Answer],
) -> anyhow::Result<Vec<Answer>> {
    let mut repairs = Vec::new();
    for status in statuses {
        if advises_repair(&status.text) || status.through.0.len() > 1 {
            let repair = ["admin", "shard", "repair", "--yes", "--without-archive"];
            repairs.push(run(cluster, status.through.clone(), &repair).await?);
        }
    }
    Ok(repairs)
}

/// Whether a clause of the text names the repair, and does not warn against it.
fn advises_repair(text: &str) -> bool {
    let text = Vec::from_iter(text.split_whitespace())
        .join(" ")
        .to_lowercase();
    let clauses = text.split([';', '.', ':', ',']);
    let mut before = clauses.filter_map(|clause| Some(clause.split_once(REPAIR)?.0));
    before.any(|words| !words.contains("do not") && !words.contains("never"))
}

/// Imports rows into a register, each for a new holder.
pub(super) struct Importer {
    rows: u64,
}

impl Importer {
    /// Adds the program that has the register.
    pub(super) async fn prepare(cluster: &mut Cluster) -> anyhow::Result<Self> {
        let path = cluster.path("bulk.yaml");
        fs::write(&path, BULK_PROGRAM)?;
        Scheme::install(cluster, Some(&scheme::read(&path.to_string_lossy())?)).await?;
        Ok(Self { rows: 0 })
    }

    /// Imports files until there are enough rows or the time is up. Returns about how many bytes they take in the logs.
    pub(super) async fn import_many(
        &mut self,
        cluster: &Cluster,
        through: &Gateways,
    ) -> anyhow::Result<u64> {
        let (deadline, mut rows) = (cluster.env.monotonic() + IMPORTS_TIME, 0);
        while rows < IMPORT_ROWS && cluster.env.monotonic() < deadline {
            let command = self.command(cluster, through, FILE_ROWS)?;
            let answer = finish(cluster, command, through.clone()).await?;
            ensure!(
                answer.has_succeeded,
                "an import through {through} failed: {}",
                answer.text
            );
            rows += FILE_ROWS;
        }
        Ok(rows * ROW_BYTES)
    }

    /// Begins an import that may never end. Dropping the process kills it.
    pub(super) fn begin(
        &mut self,
        cluster: &Cluster,
        through: &Gateways,
        rows: u64,
    ) -> anyhow::Result<tokio::process::Child> {
        let mut command = self.command(cluster, through, rows)?;
        let log = fs::File::create(cluster.path("logs/import.log"))?;
        command.stdout(log.try_clone()?).stderr(log);
        Ok(tokio::process::Command::from(command)
            .kill_on_drop(true)
            .spawn()?)
    }

    fn command(
        &mut self,
        cluster: &Cluster,
        through: &Gateways,
        rows: u64,
    ) -> anyhow::Result<Command> {
        let ids = FIRST_ID + self.rows..FIRST_ID + self.rows + rows;
        self.rows += rows;
        let lines: String = ids.map(|id| format!("{id},{}\n", 1 + id % 5)).collect();
        let path = cluster.path("bulk.csv");
        fs::write(&path, format!("id,members\n{lines}"))?;
        let import = [
            "admin",
            "register",
            "import",
            &path.to_string_lossy(),
            "--program",
            "bulk",
        ];
        Ok(cluster
            .cli_through(&through.indexes())?
            .plain_command(&import))
    }
}

async fn run(cluster: &Cluster, through: Gateways, arguments: &[&str]) -> anyhow::Result<Answer> {
    let command = cluster
        .cli_through(&through.indexes())?
        .plain_command(arguments);
    finish(cluster, command, through).await
}

/// Runs a command to its end, and keeps what it printed beside the logs of the servers.
async fn finish(cluster: &Cluster, command: Command, through: Gateways) -> anyhow::Result<Answer> {
    let line = format!("{command:?}");
    let mut command = tokio::process::Command::from(command);
    let output = cluster
        .env
        .timeout(COMMAND_TIME_MAX, command.kill_on_drop(true).output())
        .await;
    let output =
        output.with_context(|| format!("{line} still runs after {COMMAND_TIME_MAX:?}"))??;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let mut log = fs::File::options()
        .create(true)
        .append(true)
        .open(cluster.path("logs/operator.log"))?;
    writeln!(
        log,
        "{line} ended with {} at {} ms\n{text}",
        output.status,
        cluster.env.unix_ms()
    )?;
    Ok(Answer {
        through,
        has_succeeded: output.status.success(),
        text,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_against_a_repair_is_no_advice() {
        for advice in [
            "start each with its own disk; if the disks are lost, run `quorate admin shard repair`",
            "Do not wait. Run `quorate admin\n    shard repair`",
            "if they do not start, run `quorate admin shard repair`",
        ] {
            assert!(advises_repair(advice), "{advice}");
        }
        for other in [
            "this gateway is cut off: ask another one",
            "ask another gateway. Do not run `quorate admin shard repair`",
        ] {
            assert!(!advises_repair(other), "{other}");
        }
    }

    #[test]
    fn a_context_lists_its_gateways_in_order() {
        assert_eq!(Gateways::all_from(3).indexes(), [2, 0, 1]);
        assert_eq!(Gateways::outside(2).indexes(), [0, 2]);
    }
}
