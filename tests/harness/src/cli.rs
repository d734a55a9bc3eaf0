//! The program's commands, run as processes: their exit codes and their output.

use std::{
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
};

use anyhow::{Context as _, ensure};
use serde_json::Value;

/// For one command. Generous, because the machine may be busy.
const TIME_LIMIT: &str = "--timeout=20s";

/// The program with one context.
#[derive(Clone, Debug)]
pub struct Cli {
    program: PathBuf,
    context: PathBuf,
    variables: Vec<(String, String)>,
}

impl Cli {
    /// Runs the program at `program` on the cluster of `context`.
    #[must_use]
    pub fn new(program: &Path, context: &Path) -> Self {
        Self {
            program: program.to_owned(),
            context: context.to_owned(),
            variables: Vec::new(),
        }
    }

    /// With these variables in the environment.
    #[must_use]
    pub fn with_variables(self, variables: Vec<(String, String)>) -> Self {
        Self { variables, ..self }
    }

    /// Runs a command with `--output=json`.
    ///
    /// # Errors
    /// It cannot be started.
    pub fn output(&self, arguments: &[&str]) -> anyhow::Result<Output> {
        Ok(self.command(arguments).output()?)
    }

    /// A command with `--output=json`, for callers that start it themselves.
    #[must_use]
    pub fn command(&self, arguments: &[&str]) -> Command {
        self.plain_command(&[&["--output=json"], arguments].concat())
    }

    /// A command that prints what a person would read.
    #[must_use]
    pub fn plain_command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command
            .envs(self.variables.iter().cloned())
            .args([TIME_LIMIT, "--context"])
            .arg(&self.context);
        command.args(arguments).stdin(Stdio::null());
        command
    }

    /// Runs a command that must end with this code, and parses its output; no output is `null`.
    ///
    /// # Errors
    /// It ended with another code, or did not print one JSON document.
    pub fn run(&self, code: i32, arguments: &[&str]) -> anyhow::Result<Value> {
        let out = self.text(code, arguments)?;
        if out.trim().is_empty() {
            return Ok(Value::Null);
        }
        serde_json::from_str(&out).with_context(|| format!("{arguments:?} printed {out}"))
    }

    /// Runs a command that must fail with this code; returns its error message.
    ///
    /// # Errors
    /// It ended with another code, or printed no error.
    pub fn error(&self, code: i32, arguments: &[&str]) -> anyhow::Result<String> {
        let output = self.output(arguments)?;
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        ensure!(
            output.status.code() == Some(code),
            "{arguments:?} ended with {} instead of {code}: {error}",
            output.status
        );
        ensure!(
            !error.trim().is_empty(),
            "{arguments:?} failed without a message"
        );
        Ok(error)
    }

    fn text(&self, code: i32, arguments: &[&str]) -> anyhow::Result<String> {
        let output = self.output(arguments)?;
        let (out, err) = (
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr),
        );
        ensure!(
            output.status.code() == Some(code),
            "{arguments:?} ended with {} instead of {code}: {out}{err}",
            output.status
        );
        Ok(out.into_owned())
    }
}
