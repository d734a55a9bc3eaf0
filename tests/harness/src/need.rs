//! What tests need beside Rust: a browser, or Python with its packages.
//!
//! A test never passes because something is missing: it fails. `.ci/test` lists the tests with a need, and skips them
//! before they start.

use std::{fs, path::PathBuf, process::Command};

use anyhow::{Context as _, ensure};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../.ci/need");

/// The path of something that `.ci/need` provides. Its packages are installed the first time.
///
/// # Errors
/// It is missing and cannot be installed; the message says what to install.
pub fn need(name: &str) -> anyhow::Result<PathBuf> {
    let output = Command::new(SCRIPT).arg(name).output();
    let output = output.with_context(|| format!("cannot run {SCRIPT}"))?;
    ensure!(
        output.status.success(),
        "this test cannot run: {}",
        String::from_utf8_lossy(&output.stderr).trim_end()
    );
    Ok(String::from_utf8(output.stdout)?.trim_end().into())
}

/// Node.js with a script of `tests/clients/web`, such as `till.test.mjs`. `.ci/test` names a directory for reports, from which it counts
/// the script's tests one by one.
///
/// # Errors
/// Node.js, Chromium or the packages are missing.
#[expect(clippy::disallowed_methods, reason = "the test runner sets it")]
pub fn browser_script(script: &str) -> anyhow::Result<Command> {
    let mut command = Command::new("node");
    command.current_dir(need("browser")?);
    command.args(["--test-reporter=spec", "--test-reporter-destination=stdout"]);
    if let Some(reports) = std::env::var_os("QUORATE_BROWSER_REPORTS") {
        let report = PathBuf::from(reports).join(script);
        fs::create_dir_all(report.parent().context("a script has a name")?)?;
        command.args(["--test-reporter=tap", "--test-reporter-destination"]);
        command.arg(report);
    }
    command.arg(script);
    Ok(command)
}
