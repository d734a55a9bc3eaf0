//! `quorate sandbox` against a terminal on our Rust libraries, with and without mistakes.
#![expect(
    clippy::disallowed_methods,
    reason = "a test starts itself as the terminal"
)]

mod terminal;

use std::{
    env, fs,
    io::{BufRead as _, BufReader, Write as _},
    path::Path,
    process::{Command, Output, Stdio},
};

use anyhow::{Context as _, ensure};
use quorate_harness::{citizens, cli::Cli};
use quorate_link::Env;
use serde_json::Value;

use crate::{PROGRAM, commands::Commands as _, demo::free_port_base, station::rows};
use terminal::Maker;

/// Set in the process that is the terminal.
const IS_TERMINAL: &str = "SANDBOX_TEST_IS_TERMINAL";

fn sandbox(directory: &Path) -> anyhow::Result<Command> {
    let mut command = Command::new(PROGRAM);
    let port_base = free_port_base(&Env::system())?;
    command
        .args(["--output=json", "sandbox", "--dir"])
        .arg(directory)
        .arg(format!("--port-base={port_base}"));
    Ok(command)
}

fn report(output: &Output, code: i32) -> anyhow::Result<Value> {
    let [out, err] = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    ensure!(
        output.status.code() == Some(code),
        "{}: {out}{err}",
        output.status
    );
    Ok(serde_json::from_str(&out)?)
}

fn rules<'a>(report: &'a Value, result: &str) -> Vec<&'a str> {
    let rules = rows(&report["rules"]).filter(|rule| rule["result"] == result);
    rules.filter_map(|rule| rule["rule"].as_str()).collect()
}

/// Runs the sandbox with the calling test as its command. In that second process, this function is the terminal.
fn examine(maker: Maker, code: i32) -> anyhow::Result<Value> {
    if env::var_os(IS_TERMINAL).is_some() {
        terminal::run(maker, Path::new(&env::var("QUORATE_CONTEXT")?))?;
        std::process::exit(0);
    }
    let (directory, test) = (tempfile::tempdir()?, std::thread::current());
    let output = sandbox(directory.path())?
        .env(IS_TERMINAL, "yes")
        .args((maker == Maker::Pump).then_some("--pump"))
        .arg("--")
        .arg(env::current_exe()?)
        .args([
            "--exact",
            "--nocapture",
            test.name().context("a test's thread has its name")?,
        ])
        .output()?;
    let log = fs::read_to_string(directory.path().join("terminal.log"));
    report(&output, code).with_context(|| format!("the terminal's log: {log:?}"))
}

#[test]
fn a_terminal_on_our_libraries_passes() -> anyhow::Result<()> {
    let report = examine(Maker::Careful, 0)?;
    ensure!(
        report["passed"] == true && rules(&report, "kept").len() == 19,
        "{report:#}"
    );
    Ok(())
}

#[test]
fn a_pump_on_our_libraries_passes() -> anyhow::Result<()> {
    let report = examine(Maker::Pump, 0)?;
    ensure!(rules(&report, "kept").len() == 22, "{report:#}");
    Ok(())
}

#[test]
fn each_mistake_of_a_terminal_is_named() -> anyhow::Result<()> {
    let report = examine(Maker::Careless, 6)?;
    let broken = [
        "same-id-on-retry",
        "waits-after-overload",
        "keeps-slips",
        "stops-when-revoked",
        "ledger-matches",
    ];
    ensure!(rules(&report, "broken") == broken, "{report:#}");
    for seen in [
        "1 handed over, but the ledger holds 2",
        "1 handed over, but the ledger holds 0",
    ] {
        ensure!(report.to_string().contains(seen), "{report:#}");
    }
    Ok(())
}

/// The person sells with `quorate sell`, and also to somebody who is no customer.
#[test]
fn a_person_is_told_whom_to_serve() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let mut child = sandbox(directory.path())?
        .arg("--play=denial")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    let mut keyboard = child.stdin.take().context("piped")?;
    let till = Cli::new(
        Path::new(PROGRAM),
        &directory.path().join("terminal/context.toml"),
    );
    let stranger = citizens::number(1);
    for line in BufReader::new(child.stderr.take().context("piped")?).lines() {
        match line?.split(' ').collect::<Vec<_>>()[..] {
            ["Start", ..] => {
                till.ok(&format!("sell {stranger} --qty=1"))?;
                writeln!(keyboard)?;
            }
            ["Customer", id, ..] => {
                let is_sold = till.output(&["sell", id, "--qty=1"])?.status.success();
                if !is_sold {
                    let bought = till.ok(&format!("history {id}"))?;
                    let elsewhere = &bought["purchases"][0];
                    ensure!(elsewhere["quantity"] == 1, "{bought:#}");
                    let region = elsewhere["region"].as_str().unwrap_or_default();
                    ensure!(region.is_empty(), "shown as in production: {bought:#}");
                }
                writeln!(keyboard, "{}", if is_sold { "y" } else { "n" })?;
            }
            _ => {}
        }
    }
    let report = report(&child.wait_with_output()?, 6)?;
    let kept = [
        "sells-online",
        "sets-deadlines",
        "obeys-denial",
        "new-id-per-sale",
        "ledger-matches",
    ];
    ensure!(
        rules(&report, "kept") == kept && rules(&report, "broken").is_empty(),
        "{report:#}"
    );
    ensure!(report["calls_for_other_ids"] == 1, "{report:#}");
    ensure!(!report.to_string().contains(&stranger[7..]), "{report:#}");
    Ok(())
}

#[test]
fn the_directory_of_a_demo_is_not_emptied() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let shape = directory.path().join("demo.toml");
    fs::write(
        &shape,
        "nodes = 3\nshards = 8\ngateways = 1\nport_base = 7400\n",
    )?;
    let output = sandbox(directory.path())?.output()?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.code() == Some(2) && error.contains("directory of a demo"),
        "{error}"
    );
    ensure!(shape.exists());
    Ok(())
}
