//! The gates: everything that a release offered to other programs must still be there.
//!
//! Each gate describes one surface of today's build as [`facts::Facts`], and compares them with the facts of every release in
//! `releases/`. `docs/internals/compatibility.md` says what they cover, and how to record a release.
#![expect(
    clippy::disallowed_methods,
    reason = "runs processes in real time, and `make` passes options in the environment"
)]

mod cluster;
mod columns;
mod command_line;
mod configuration;
mod crates;
mod facts;
mod http;
mod metrics;
mod names;
mod openapi;
mod program;
mod protos;
mod releases;
mod shape;
mod tour;

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Result, bail, ensure};
use facts::Facts;
use quorate_harness::need;
use releases::{Surface, check};

const PROTOS: Surface = Surface {
    name: "protos",
    since: "b",
    advice: "Restore the names, numbers and types. For a new meaning, add a new field, value or method.",
};

const COMMAND_LINE: Surface = Surface {
    name: "command-line",
    since: "b",
    advice: "Keep the old command, flag or value; it may be hidden, or an alias. Give a new argument a default.",
};

const CONFIGURATION: Surface = Surface {
    name: "configuration",
    since: "b",
    advice: "Keep the old key or value, if necessary as a serde alias. Give a new key a default.",
};

const JSON: Surface = Surface {
    name: "json",
    since: "b",
    advice: "Print the old field, with its type and values, beside any new one. If all facts of a command are gone, \
             its step in tour/commands.tour has failed: see the transcript above.",
};

const EXIT_CODES: Surface = Surface {
    name: "exit-codes",
    since: "b",
    advice: "Scripts depend on the exit code of each outcome: restore it. The transcript above shows what was printed.",
};

const HTTP: Surface = Surface {
    name: "http",
    since: "b",
    advice: "Keep the old route, parameter or field beside any new one. Give a new parameter a default.",
};

const METRICS: Surface = Surface {
    name: "metrics",
    since: "b",
    advice: "Dashboards and alerts depend on the old metric: keep it, with its type and labels, beside any new one.",
};

const COLUMNS: Surface = Surface {
    name: "columns",
    since: "c",
    advice: "Scripts read tables and CSV by position: put a new column last, and neither add nor drop a byte order mark.",
};

const PUBLIC_COLUMNS: Surface = Surface {
    name: "public-columns",
    ..COLUMNS
};

const CRATES: Surface = Surface {
    name: "crates",
    since: "c",
    advice: "Keep the old item beside any new one. If callers fill a type in, add a type or a call instead of a field. \
             Give a new method of a trait a default body.",
};

const PYTHON: Surface = Surface {
    name: "python",
    since: "c",
    advice: "Keep the old name, position and type. Put a new parameter or field last, and give it a default.",
};

#[test]
fn the_packaged_crates_keep_their_items() -> Result<()> {
    check([(CRATES, crates::Interface::read()?.facts)])
}

#[test]
fn new_types_of_the_packaged_crates_can_grow() -> Result<()> {
    let released = Facts::parse(&releases::all_lines(&CRATES)?);
    let today = crates::Interface::read()?;
    let types = today.new_exhaustive_types(&released);
    ensure!(
        types.is_empty(),
        "these new types need #[non_exhaustive]: {types:?}"
    );
    Ok(())
}

#[test]
fn the_python_package_keeps_its_items() -> Result<()> {
    let mut python = Command::new(need("python-package")?);
    python.args([
        own_file("python.py"),
        source_file("gateway/python/src/quorate"),
    ]);
    let ended = program::run(python)?;
    ensure!(ended.code == Some(0), "{}", ended.stderr);
    check([(PYTHON, Facts::parse(&ended.stdout))])
}

#[test]
fn the_protos_only_grow() -> Result<()> {
    check([(PROTOS, protos::facts())])
}

#[test]
fn released_command_lines_are_accepted() -> Result<()> {
    let released = releases::all_lines(&COMMAND_LINE)?;
    check([(COMMAND_LINE, command_line::facts(&released)?)])
}

#[test]
fn released_configuration_is_accepted() -> Result<()> {
    let released = releases::all_lines(&CONFIGURATION)?;
    check([(CONFIGURATION, configuration::facts(&released)?)])
}

#[test]
fn commands_keep_their_output_and_exit_codes() -> Result<()> {
    let mut seen = tour::run(tour::COMMANDS)?;
    names::add(&mut seen.json);
    let compared = check([
        (JSON, seen.json),
        (EXIT_CODES, seen.exit_codes),
        (COLUMNS, seen.columns),
    ]);

    let unseen = seen.commands_without_json;
    if unseen.is_empty() || releases::only().is_some() {
        return compared;
    }
    let breaks = compared.err().map(|error| error.to_string());
    bail!(
        "no gate sees the JSON of {unseen:?}: add a step that succeeds to tests/released/gates/tour/commands.tour\n{}",
        breaks.unwrap_or_default()
    )
}

#[test]
fn listeners_keep_their_routes_and_metrics() -> Result<()> {
    let seen = tour::run("http.tour")?;
    check([
        (HTTP, seen.http),
        (METRICS, seen.metrics),
        (PUBLIC_COLUMNS, seen.columns),
    ])
}

/// The path of a file or directory beside this one.
fn own_file(name: &str) -> PathBuf {
    source_file("tests/released/gates").join(name)
}

/// The path of a file or directory of the repository.
fn source_file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(name)
}
