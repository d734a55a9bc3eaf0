//! Every terminal of this project lives through the same scenarios; see `tests/clients/terminals/README.md`.

use std::{env, ffi::OsString, process::Command};

use anyhow::ensure;
use quorate_harness::need;
use quorate_scenarios::{
    Adapter, Options, lines, play, random, rust_adapter,
    scenario::{self, Scenario},
};

use crate::PROGRAM;

const TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/clients");

/// Set for the copy of this test program that acts as the adapter.
const IS_ADAPTER: &str = "QUORATE_TEST_IS_ADAPTER";

/// Plays these scenarios and some random ones, on one cluster. `make test-terminals` has the larger number of those, and adds the slow lines.
#[expect(clippy::disallowed_methods, reason = "the Makefile sets it")]
fn examine(
    adapter: Adapter,
    mut scenarios: Vec<Scenario>,
    [few_seeds, many_seeds]: [u64; 2],
    parallel: usize,
) -> anyhow::Result<()> {
    let is_full = env::var_os("QUORATE_TERMINALS").is_some();
    let seeds = 0..if is_full { many_seeds } else { few_seeds };
    scenarios.extend(seeds.map(random::scenario));
    let options = Options {
        binary: PROGRAM.into(),
        adapter,
        parallel,
    };
    if is_full {
        lines::measure(&options)?;
    }
    play(&scenarios, &options)
}

/// Plays all written scenarios in `make sweeps`, and otherwise a sample, because they take minutes in Python and in a browser.
#[expect(clippy::disallowed_methods, reason = "the test runner sets it")]
fn examine_slow(command: Vec<OsString>, seeds: [u64; 2], parallel: usize) -> anyhow::Result<()> {
    let is_sweep = env::var_os("QUORATE_SWEEPS").is_some();
    let step = if is_sweep { 1 } else { 4 };
    let scenarios = scenario::written().into_iter().step_by(step).collect();
    let variables = Vec::new();
    examine(Adapter { command, variables }, scenarios, seeds, parallel)
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test sets it")]
fn the_rust_terminal_lives_through_the_scenarios() -> anyhow::Result<()> {
    if env::var_os(IS_ADAPTER).is_some() {
        return rust_adapter::serve();
    }
    let name = "scenarios::the_rust_terminal_lives_through_the_scenarios";
    let mut command = vec![env::current_exe()?.into()];
    command.extend(["--exact", name, "--nocapture"].map(Into::into));
    let variables = vec![(IS_ADAPTER.to_owned(), "1".into())];
    let adapter = Adapter { command, variables };
    examine(adapter, scenario::written(), [12, 200], 8)
}

#[test]
fn the_python_package_lives_through_the_scenarios() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let mut install = Command::new(need("python-package")?);
    install.arg(format!("{TESTS}/python/package/install_wheel.py"));
    ensure!(
        install.arg(directory.path()).status()?.success(),
        "{install:?}"
    );
    let script = format!("{TESTS}/terminals/python_adapter.py");
    let command = vec![directory.path().join("bin/python").into(), script.into()];
    examine_slow(command, [6, 200], 6)
}

#[test]
fn the_browser_till_lives_through_the_scenarios() -> anyhow::Result<()> {
    let script = format!("{TESTS}/terminals/till.mjs");
    let command = vec!["node".into(), script.into(), need("browser")?.into()];
    examine_slow(command, [3, 60], 3)
}
