//! `quorate replay` on clusters of real processes.

use std::{fs, path::Path};

use anyhow::{Context as _, ensure};
use quorate_harness::{cli::Cli, cluster::ClusterOptions, with_cluster};
use serde_json::Value;

use crate::{PROGRAM, checks::Text as _, setup::take_turn};

const RECORD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/replay/two-sites.csv");
/// Invented. On its second day, the first site stops selling and starts again.
const TWO_DAYS: &str = "\
site_code,date,stock_at_previous_day,plenty_at,some_at,few_at,empty_at,break_at
11000001,2020-03-17,2020-03-16T15:00:00,14:00:00,15:00:00,16:00:00,17:00:00,
11000001,2020-03-18,2020-03-17T14:00:00,13:10:00,14:10:20,16:10:40,,15:10:30
11000002,2020-03-18,,09:00:00,10:00:00,11:00:00,12:00:00,
";
/// An hour of the record takes four seconds, so that a busy machine has time to see each level.
const SPEED: &str = "--speed=900";
/// If a level is shown later than this, the command reports a difference, with this exit code.
const LAG_MS_MAX: i64 = 2_000;
const DIFFERENCE: i32 = 6;

/// Replays on a cluster that the command starts. Both public APIs must show this many levels, and no others. How soon they
/// do is measured by `make bench`.
fn play(arguments: &[&str], levels_expected: usize) -> anyhow::Result<()> {
    let _turn = take_turn()?;
    // It writes a context of its own.
    let cli = Cli::new(Path::new(PROGRAM), Path::new("no-context.toml"));
    let output = cli.output(&[&["replay", SPEED], arguments].concat())?;
    let report: Value = serde_json::from_slice(&output.stdout)
        .with_context(|| String::from_utf8_lossy(&output.stderr).into_owned())?;
    let levels = report["levels"].as_array().context("a list of levels")?;
    println!("{} levels, lag {}", levels.len(), report["lag_ms"]);
    let is_shown = |level: &Value| level["lags_ms"][0].is_i64() && level["lags_ms"][1].is_i64();
    ensure!(
        levels.len() == levels_expected && levels.iter().all(is_shown),
        "{report}"
    );
    ensure!(report["surplus"] == Value::Array(Vec::new()), "{report}");
    let is_in_time = report["lag_ms"]["most"].as_i64().context("a lag")? <= LAG_MS_MAX;
    let code = if is_in_time { 0 } else { DIFFERENCE };
    ensure!(
        report["equal"] == is_in_time && output.status.code() == Some(code),
        "{}: {report}",
        output.status
    );
    Ok(())
}

#[test]
fn a_record_is_replayed() -> anyhow::Result<()> {
    play(&[RECORD], 8)
}

#[test]
fn one_day_of_one_site_is_replayed() -> anyhow::Result<()> {
    let record = tempfile::NamedTempFile::new()?;
    fs::write(&record, TWO_DAYS)?;
    let record = record.path().to_string_lossy();
    play(&[&record, "--only", "11000001,2020-03-18"], 4)
}

#[test]
fn a_cluster_in_real_time_is_refused() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let cli = cluster.cli();
        let said = cli.error(2, &["replay", RECORD, "--running"])?;
        said.says("runs in real time")?;
        Ok(())
    });
}
