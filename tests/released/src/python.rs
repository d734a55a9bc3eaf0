//! Runs `point_of_sale.py`, a terminal with the Python package, on a scene.

use std::process::{Command, Output};

use anyhow::{Context as _, ensure};
use quorate_harness::need;

use crate::scene::Scene;

/// The terminal whose commands are those of the script.
pub const TERMINAL: &str = "python";

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/point_of_sale.py");

/// Runs a command of the script with the package in [`Scene::sources`].
pub(crate) fn run(scene: &Scene, command: &str) -> anyhow::Result<Output> {
    let python = need("python-package")?;
    let package = scene.cluster.path("gateway/python");
    // The messages are generated in a copy, because other tests build the package at the same time.
    if !package.exists() {
        let mut copy = Command::new("cp");
        copy.args([
            "--recursive",
            "--parents",
            "gateway/python",
            "proto/quorate/v1",
        ])
        .arg(scene.cluster.path(""));
        ensure!(
            copy.current_dir(&scene.sources).status()?.success(),
            "cannot copy the Python package"
        );
        let generated = Command::new(&python)
            .arg(package.join("hatch_build.py"))
            .status()?;
        ensure!(generated.success(), "cannot generate its messages");
    }
    Command::new(python)
        .args([SCRIPT, command])
        .env("PYTHONPATH", package.join("src"))
        .env("QUORATE_CONTEXT", scene.context(TERMINAL)?)
        .env(
            "QUORATE_CLOCK_OFFSET_MS",
            scene.clock.offset_ms().to_string(),
        )
        .output()
        .context("cannot start Python")
}
