//! The gates: everything that a release offered to other programs must still be there.
//!
//! Each gate describes one surface of today's build as [`facts::Facts`], and compares them with the facts of every release in
//! `releases/`. `docs/internals/compatibility.md` says what they cover, and how to record a release.
#![expect(
    clippy::disallowed_methods,
    reason = "runs processes in real time, and `make` passes options in the environment"
)]

mod cluster;
mod command_line;
mod configuration;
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

use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use releases::{Surface, check};

const PROTOS: Surface = Surface {
    name: "protos",
    advice: "Restore the names, numbers and types. For a new meaning, add a new field, value or method.",
};

const COMMAND_LINE: Surface = Surface {
    name: "command-line",
    advice: "Keep the old command, flag or value; it may be hidden, or an alias. Give a new argument a default.",
};

const CONFIGURATION: Surface = Surface {
    name: "configuration",
    advice: "Keep the old key or value, if necessary as a serde alias. Give a new key a default.",
};

const JSON: Surface = Surface {
    name: "json",
    advice: "Print the old field, with its type and values, beside any new one. If all facts of a command are gone, \
             its step in tour/commands.tour has failed: see the transcript above.",
};

const EXIT_CODES: Surface = Surface {
    name: "exit-codes",
    advice: "Scripts depend on the exit code of each outcome: restore it. The transcript above shows what was printed.",
};

const HTTP: Surface = Surface {
    name: "http",
    advice: "Keep the old route, parameter or field beside any new one. Give a new parameter a default.",
};

const METRICS: Surface = Surface {
    name: "metrics",
    advice: "Dashboards and alerts depend on the old metric: keep it, with its type and labels, beside any new one.",
};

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
fn commands_keep_their_json_and_exit_codes() -> Result<()> {
    let mut seen = tour::run("commands.tour")?;
    names::add(&mut seen.json);
    let compared = check([(JSON, seen.json), (EXIT_CODES, seen.exit_codes)]);

    let unseen = seen.commands_without_json;
    if unseen.is_empty() {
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
    check([(HTTP, seen.http), (METRICS, seen.metrics)])
}

/// The path of a file or directory beside this one.
fn own_file(name: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    root.join("tests/released/gates").join(name)
}
