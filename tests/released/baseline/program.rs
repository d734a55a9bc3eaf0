//! Runs the binary whose surfaces are described.

use std::{
    path::Path,
    process::{Command, Stdio},
};

use anyhow::Result;
use serde_json::Value;

/// What a command has printed, and how it ended.
pub(crate) struct Ended {
    /// `None`: by a signal.
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Ended {
    /// The failure that `-o json` has printed. Log lines may precede it.
    pub(crate) fn failure(&self) -> Option<Value> {
        serde_json::from_str(self.stderr.lines().last()?).ok()
    }
}

/// The binary in a directory, with an empty environment.
pub(crate) fn command<'a>(directory: &Path, words: impl IntoIterator<Item = &'a str>) -> Command {
    let mut command = Command::new(crate::PROGRAM);
    command.args(words).current_dir(directory);
    command.env_clear().stdin(Stdio::null());
    command
}

/// Runs a command to its end.
pub(crate) fn run(mut command: Command) -> Result<Ended> {
    let output = command.output()?;
    Ok(Ended {
        code: output.status.code(),
        stdout: String::from_utf8(output.stdout)?,
        stderr: String::from_utf8(output.stderr)?,
    })
}
