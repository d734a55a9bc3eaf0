//! Runs the program whose surfaces are described.

use std::{
    env,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::Result;
use serde_json::Value;

/// Names another program than the one of this build, such as that of a release.
const OTHER_PROGRAM: &str = "GATES_PROGRAM";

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

/// The program in a directory, with an empty environment.
pub(crate) fn command<'a>(directory: &Path, words: impl IntoIterator<Item = &'a str>) -> Command {
    command_of(None, directory, words)
}

/// The same with another binary, if one is given.
pub(crate) fn command_of<'a>(
    binary: Option<PathBuf>,
    directory: &Path,
    words: impl IntoIterator<Item = &'a str>,
) -> Command {
    let other = env::var_os(OTHER_PROGRAM).filter(|path| !path.is_empty());
    let binary = binary.or(other.map(PathBuf::from));
    let mut command = Command::new(binary.unwrap_or(env!("CARGO_BIN_EXE_quorate").into()));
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
