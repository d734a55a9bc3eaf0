//! The baseline: what the manual of the last release shows to users must still hold, or have its upgrade step in the changelog.
//!
//! Each test describes surfaces of today's build as [`facts::Facts`], and [`record::check`] compares them with `record/`.
//! `docs/internals/compatibility.md` says what they cover, and how to accept a break.
#![expect(
    clippy::disallowed_methods,
    reason = "runs processes in real time, and `make` passes options in the environment"
)]

mod cluster;
mod columns;
mod command_line;
mod configuration;
pub(super) mod facts;
mod http;
mod libraries;
mod manual;
mod metrics;
mod names;
mod openapi;
mod program;
pub(super) mod protos;
pub(super) mod record;
mod shape;
mod tour;

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use record::check;

#[test]
fn the_contracts_hold() -> Result<()> {
    let mut facts = protos::facts(&["quorate.v1", "quorate.admin.v1"]);
    protos::add_errors(&mut facts);
    check([("protos", facts)])
}

#[test]
fn command_lines_are_accepted() -> Result<()> {
    let recorded = record::read("command-line")?;
    check([("command-line", command_line::facts(&recorded)?)])
}

#[test]
fn configuration_is_accepted() -> Result<()> {
    check([("configuration", configuration::facts()?)])
}

#[test]
fn the_python_package_keeps_its_items() -> Result<()> {
    check([("python", libraries::python_facts()?)])
}

#[test]
fn the_rust_crates_keep_their_items() -> Result<()> {
    check([("rust", libraries::rust_facts())])
}

#[test]
fn commands_keep_their_output_and_exit_codes() -> Result<()> {
    let mut seen = tour::run("commands.tour")?;
    names::add(&mut seen.json);
    check([
        ("json", seen.json),
        ("exit-codes", seen.exit_codes),
        ("columns", seen.columns),
    ])?;
    let unseen = seen.commands_without_json;
    ensure!(
        unseen.is_empty(),
        "the tour sees no JSON of {unseen:?}: add a step that succeeds to tests/released/baseline/tour/commands.tour"
    );
    Ok(())
}

#[test]
fn listeners_keep_their_routes_and_metrics() -> Result<()> {
    let mut seen = tour::run("http.tour")?;
    metrics::add_reference(&mut seen.metrics)?;
    check([("http", seen.http), ("metrics", seen.metrics)])
}

/// The path of a file or directory beside this one.
fn own_file(name: &str) -> PathBuf {
    source_file("tests/released/baseline").join(name)
}

/// The path of a file or directory of the repository.
fn source_file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(name)
}
