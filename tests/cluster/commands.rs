//! Runs commands that are written as one line. Spaces separate the arguments, so no argument can contain one.

use std::{borrow::Cow, fs, process::Output};

use anyhow::{Context as _, Result, ensure};
use quorate_harness::{cli::Cli, cluster::Cluster};
use quorate_link::IntegrationRole;
use serde_json::Value;

use crate::checks::Text as _;

/// Whatever has a context in which commands run.
pub(crate) trait Commands {
    fn binary(&self) -> Cli;

    /// The JSON of a command that must succeed.
    fn ok(&self, line: &str) -> Result<Value> {
        self.exits(0, line)
    }

    /// The JSON of a command that must end with this code.
    fn exits(&self, code: i32, line: &str) -> Result<Value> {
        self.binary().run(code, &words(line))
    }

    /// The message of a command that must refuse its input, with exit code 2.
    fn refusal(&self, line: &str) -> Result<String> {
        self.binary().error(2, &words(line))
    }

    /// Checks that a command refuses its input with a message that has these words.
    fn refuses(&self, line: &str, because: &str) -> Result<()> {
        self.refusal(line)?.says(because).map(drop)
    }
}

impl Commands for Cli {
    fn binary(&self) -> Cli {
        self.clone()
    }
}

impl Commands for Cluster {
    fn binary(&self) -> Cli {
        self.cli()
    }
}

/// What a command has printed: its result or, without one, its error.
pub(crate) fn result_or_error(output: &Output) -> Cow<'_, str> {
    String::from_utf8_lossy(if output.stdout.is_empty() {
        &output.stderr
    } else {
        &output.stdout
    })
}

pub(crate) fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// Writes a changed copy of the cluster's context under this name, and returns the commands that use the copy.
pub(crate) fn with_context(
    cluster: &Cluster,
    name: &str,
    change: impl FnOnce(&mut toml::Table),
) -> Result<Cli> {
    let mut context: toml::Table = fs::read_to_string(cluster.context())?.parse()?;
    change(&mut context);
    fs::write(cluster.path(name), context.to_string())?;
    Ok(Cli::new(cluster.program(), &cluster.path(name)))
}

/// Applies a program at once, and returns commands that sell under it. Their context is `ID.toml`.
pub(crate) async fn under_program(
    cluster: &Cluster,
    id: &str,
    text: &str,
    options: &str,
) -> Result<Cli> {
    let file = saved(cluster, &format!("{id}.yaml"), text)?;
    cluster.ok(&format!("admin program apply --now {options} {file}"))?;
    cluster.await_whole().await?;
    with_context(cluster, &format!("{id}.toml"), |context| {
        context["program"] = id.into()
    })
}

/// A connected system that may read the feed.
pub(crate) fn feed_reader(cluster: &Cluster) -> Result<Cli> {
    let context = cluster.integration(IntegrationRole::Feed)?;
    Ok(Cli::new(cluster.program(), &context))
}

/// All events that `admin feed` prints with these options.
pub(crate) fn feed_events(reader: &Cli, options: &str) -> Result<Vec<Value>> {
    let output = reader.output(&words(&format!("admin feed {options}")))?;
    ensure!(output.status.success(), "{output:?}");
    let events = serde_json::Deserializer::from_slice(&output.stdout);
    Ok(events.into_iter().collect::<Result<_, _>>()?)
}

/// Fails unless each line is one JSON document.
pub(crate) fn json_lines(text: &str) -> Result<Vec<Value>> {
    let parse =
        |line: &str| serde_json::from_str(line).with_context(|| format!("not JSON: {line}"));
    text.lines().map(parse).collect()
}

/// A path in the cluster's directory, as an argument.
pub(crate) fn path_in(cluster: &Cluster, name: &str) -> String {
    cluster.path(name).display().to_string()
}

/// Writes a file into the cluster's directory, and returns its path as an argument.
pub(crate) fn saved(cluster: &Cluster, name: &str, text: &str) -> Result<String> {
    fs::write(cluster.path(name), text)?;
    Ok(path_in(cluster, name))
}
