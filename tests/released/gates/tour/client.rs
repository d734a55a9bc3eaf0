//! The binary of a release as the client of today's nodes and gateways. `make test-released-clients` asks for one.
//!
//! The tour of commands then has only those that the release was recorded with, and must show the facts of that release. The other
//! tour keeps every step, because its commands prepare its requests: today's binary runs those that the release was not recorded with.

use std::{collections::BTreeSet, env, fs, path::PathBuf};

use anyhow::{Context as _, Result};

use super::Step;
use crate::{facts::Facts, releases};

/// The path of the binary. [`releases::only`] names its release.
const BINARY: &str = "GATES_CLIENT";

/// Commands that start nodes or gateways.
const SERVERS: [&str; 4] = ["node", "gateway", "demo", "sandbox"];

pub(super) struct ReleasedClient {
    binary: PathBuf,
    /// The steps that have facts in the release.
    recorded: BTreeSet<String>,
    /// The first word of each of its commands.
    commands: BTreeSet<String>,
    /// The steps for which the upgrade page demands today's binary.
    exceptions: BTreeSet<String>,
}

impl ReleasedClient {
    /// `None` if today's binary is the client.
    pub(super) fn chosen() -> Result<Option<Self>> {
        let Some(binary) = env::var_os(BINARY) else {
            return Ok(None);
        };
        let release = releases::only().context("name the client's release in GATES_RELEASE")?;
        let steps =
            releases::all_lines(&crate::EXIT_CODES)? + &releases::all_lines(&crate::COLUMNS)?;
        let command_lines = releases::all_lines(&crate::COMMAND_LINE)?;
        let commands = command_lines
            .lines()
            .filter_map(|line| line.split(' ').nth(1));
        let exceptions = fs::read_to_string(crate::own_file("tour/exceptions.txt"))?;
        let exceptions = exceptions
            .lines()
            .filter_map(|line| line.strip_prefix(&format!("{release} ")));
        Ok(Some(Self {
            binary: binary.into(),
            recorded: Facts::parse(&steps).subjects().map(str::to_owned).collect(),
            commands: commands.map(str::to_owned).collect(),
            exceptions: exceptions.map(str::to_owned).collect(),
        }))
    }

    /// Whether the tour of commands had this step when the release was recorded.
    pub(super) fn knows(&self, step: &Step) -> bool {
        let is_command = step.line.starts_with(['$', '%']) || step.line.starts_with("! read");
        !is_command || step.ignores_exit_code || self.recorded.contains(&step.line)
    }

    /// `None` if today's binary runs these arguments of the step.
    pub(super) fn binary_for(&self, step: &Step, arguments: &str) -> Option<PathBuf> {
        let command = arguments.split(' ').next()?;
        let is_client = self.commands.contains(command) && !SERVERS.contains(&command);
        let can_run = self.knows(step) && !self.exceptions.contains(&step.line);
        (is_client && can_run).then(|| self.binary.clone())
    }
}
