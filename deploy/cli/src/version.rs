//! The version and the commit of this build: `quorate version`, and the line that each server logs when it starts.

use clap::Command;
use quorate_common::{
    exit::{Exit, Failure},
    ui::output::Output,
};
use serde_json::json;

/// The commit of this build, if it is known. Unit tests go without it, so that a commit does not rebuild them.
#[cfg(not(test))]
const COMMIT: Option<&str> = quorate_commit::commit!();
#[cfg(test)]
const COMMIT: Option<&str> = None;

pub(crate) fn run(program: &Command, output: Output) -> Result<Exit, Failure> {
    let value = json!({ "version": program.get_version(), "commit": COMMIT });
    // Scripts read the version as the second word of the only line.
    output.show(&value, |_| match COMMIT {
        Some(commit) => format!("{} ({commit})", program.render_version().trim_end()),
        None => program.render_version(),
    })
}

/// Logs which build a server runs.
pub(crate) fn log() {
    tracing::info!(
        version = env!("CARGO_PKG_VERSION"),
        commit = COMMIT,
        "build"
    );
}
