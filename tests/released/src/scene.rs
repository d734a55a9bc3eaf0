//! A cluster and its terminals on the files of a fixture.
//!
//! The harness writes configuration and certificates, and chooses the ports. Archives add the rest:
//!
//! ```text
//! node-N/data/       the disk of a node
//! secrets/           the keys of the gateways, and the history of the `ca` file
//! terminals/NAME/    a terminal's key and journal, and terminal.toml: the [terminal] section of its context
//! ```

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use jiff::Timestamp;
use quorate_harness::{
    cli::Cli,
    cluster::{Cluster, ClusterOptions, Process},
    scheme::name_card_keys,
};
use quorate_link::IntegrationRole;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use toml::Table;

use crate::{archive, clock::WallClock, python};

/// Calls with the operator's certificate, and is no terminal.
pub const OPERATOR: &str = "operator";

/// Reads the public API. Its command is a path.
pub const PUBLIC: &str = "public";

/// Calls with a certificate that may only read the feed. Its output is a list of events.
pub const FEED_READER: &str = "feed-reader";

/// The authorities that all processes trust.
pub const CA_FILE: &str = "ca/ca.pem";

/// The lines of history that belong into [`CA_FILE`]. Fixtures before release 1.1.0 lack them.
pub const TRUST_HISTORY: &str = "secrets/trust-history";

/// The variable that lets a node migrate its cluster. A scene sets it, and releases ignore it.
pub const MIGRATE: &str = "QUORATE_MIGRATE";

/// Stands for the scene's directory in commands and answers.
const DIRECTORY: &str = "$DIR";

const PUBLIC_TIME_MAX: Duration = Duration::from_secs(20);

/// The cluster that a fixture belongs to.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Setup {
    /// As on the disks.
    pub cluster_id: String,
    /// Data shards when the cluster was founded.
    pub shards: u32,
    /// The default program of commands.
    pub program: String,
    /// What is unpacked, relative to the fixture's directory.
    pub archives: Vec<String>,
    /// Whether the nodes have no disks yet, and found the cluster.
    pub is_new: bool,
    /// What the clock shows at first.
    pub opens_at: Timestamp,
}

/// Three nodes, one gateway and any number of terminals, on a clock of their own.
pub struct Scene {
    /// The processes and their directory.
    pub cluster: Cluster,
    /// The clock of all processes and commands.
    pub clock: WallClock,
    /// What it was made from.
    pub setup: Setup,
    /// The tree that has the Python package; at first, this repository.
    pub sources: PathBuf,
}

impl Scene {
    /// Unpacks the fixture in `directory`, and starts `program` on it.
    ///
    /// # Errors
    /// The files cannot be written, or the cluster does not become healthy.
    pub async fn open(program: &Path, directory: &Path, setup: Setup) -> anyhow::Result<Self> {
        let mut scene = Self::lay_out(program, directory, setup).await?;
        let started = scene.start().await;
        scene.kept_on_failure(started)?;
        Ok(scene)
    }

    /// The same without starting a process.
    ///
    /// # Errors
    /// The files cannot be written.
    pub async fn lay_out(program: &Path, directory: &Path, setup: Setup) -> anyhow::Result<Self> {
        let options = ClusterOptions {
            cluster_id: setup.cluster_id.clone(),
            shards: setup.shards,
            serves_tills: true,
            ..ClusterOptions::new(&program.to_string_lossy())
        };
        let cluster = Cluster::lay_out(options).await?;
        let root = cluster.path("");
        for name in &setup.archives {
            archive::unpack(&directory.join(name), &root)?;
        }
        let mut clock = WallClock::new(&root)?;
        clock.set(setup.opens_at)?;
        let variables = clock.variables();
        let mut scene = Self {
            cluster,
            clock,
            setup,
            sources: concat!(env!("CARGO_MANIFEST_DIR"), "/../..").into(),
        };
        for process in scene.processes() {
            for (name, value) in &variables {
                process.environment(name, value);
            }
        }
        for node in &mut scene.cluster.nodes {
            node.environment(MIGRATE, "true");
        }
        // The disks remember the last change, so a server without it would report that its keys went back.
        if !scene.setup.is_new && root.join(TRUST_HISTORY).exists() {
            scene.add_trust_history()?;
        }
        Ok(scene)
    }

    /// Puts [`TRUST_HISTORY`] at the start of [`CA_FILE`].
    ///
    /// # Errors
    /// One of them cannot be read or written.
    pub fn add_trust_history(&self) -> anyhow::Result<()> {
        let history = fs::read_to_string(self.cluster.path(TRUST_HISTORY))?;
        let path = self.cluster.path(CA_FILE);
        let authorities = fs::read_to_string(&path)?;
        Ok(fs::write(path, history + &authorities)?)
    }

    /// Starts every process, and waits until the cluster is healthy.
    ///
    /// # Errors
    /// It does not become healthy.
    pub async fn start(&mut self) -> anyhow::Result<()> {
        self.spawn()?;
        self.cluster.await_whole().await.map(|_| ())
    }

    /// Starts every process.
    ///
    /// # Errors
    /// One cannot be started.
    pub fn spawn(&mut self) -> anyhow::Result<()> {
        name_card_keys(&self.cluster, 0)?;
        let once = self.setup.is_new.then_some("--bootstrap");
        for node in &mut self.cluster.nodes {
            node.start(once.as_slice())?;
        }
        let mut gateways = self.cluster.gateways.iter_mut();
        gateways.try_for_each(|gateway| gateway.start(&[]))
    }

    /// Stops every process cleanly.
    ///
    /// # Errors
    /// One does not stop, or fails.
    pub async fn stop(&mut self) -> anyhow::Result<()> {
        let env = self.cluster.env.clone();
        for process in self.processes() {
            process.stop(&env).await?;
        }
        Ok(())
    }

    /// The gateway, then the nodes.
    pub fn processes(&mut self) -> impl Iterator<Item = &mut Process> {
        let gateways = self.cluster.gateways.iter_mut();
        gateways.chain(&mut self.cluster.nodes)
    }

    /// Runs a command as [`OPERATOR`], as [`FEED_READER`] or as a terminal, or gets a path as [`PUBLIC`]. Arguments are separated by spaces.
    /// Returns `{"code": …, "output": …}`: the exit code or the HTTP status, and the JSON of the result or the error.
    ///
    /// # Errors
    /// The command cannot be started, or prints something else than JSON.
    pub async fn ask(&self, by: &str, command: &str) -> anyhow::Result<Value> {
        let root = self.cluster.path("");
        let root = root.to_string_lossy();
        let root = root.trim_end_matches('/');
        let (code, printed) = if by == PUBLIC {
            let answer = self.cluster.public(1).get(command, PUBLIC_TIME_MAX).await?;
            (Some(answer.status.as_u16().into()), answer.body.to_vec())
        } else {
            let words = command.split(' ').map(|word| word.replace(DIRECTORY, root));
            let words: Vec<String> = words.collect();
            let words: Vec<&str> = words.iter().map(String::as_str).collect();
            let output = if by == python::TERMINAL {
                python::run(self, command)?
            } else {
                self.cli(by)?.output(&words)?
            };
            let has_result = !output.stdout.is_empty();
            let printed = if has_result {
                output.stdout
            } else {
                output.stderr
            };
            (output.status.code(), printed)
        };
        let printed = String::from_utf8_lossy(&printed).replace(root, DIRECTORY);
        let output = if by == FEED_READER {
            events(&printed)
        } else {
            serde_json::from_str(&printed)
        };
        let output = output.with_context(|| format!("`{command}` printed {printed}"))?;
        Ok(json!({"code": code, "output": output}))
    }

    /// Writes the context of [`OPERATOR`], of [`FEED_READER`] or of a terminal, and returns its path.
    ///
    /// # Errors
    /// There is no such terminal.
    pub fn context(&self, by: &str) -> anyhow::Result<PathBuf> {
        if by == FEED_READER {
            return self.cluster.integration(IntegrationRole::Feed);
        }
        let read = |path: PathBuf| -> anyhow::Result<Table> {
            let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
            Ok(text.parse()?)
        };
        let mut context = read(self.cluster.context())?;
        context.insert("program".to_owned(), self.setup.program.as_str().into());
        context.remove("terminal");
        if by != OPERATOR {
            let own = self.cluster.path(&format!("terminals/{by}/terminal.toml"));
            context.extend(read(own)?);
        }
        let path = self.cluster.path(&format!("{by}.toml"));
        fs::write(&path, context.to_string())?;
        Ok(path)
    }

    /// After a failure, keeps the files and logs, and adds their place to the error.
    ///
    /// # Errors
    /// That of `result`.
    pub fn kept_on_failure<T>(&mut self, result: anyhow::Result<T>) -> anyhow::Result<T> {
        result.with_context(|| format!("files and logs: {}", self.cluster.keep().display()))
    }

    fn cli(&self, by: &str) -> anyhow::Result<Cli> {
        let cli = Cli::new(self.cluster.program(), &self.context(by)?);
        Ok(cli.with_variables(self.clock.variables()))
    }
}

/// Reads JSON Lines. Shards answer in any order, so the events are sorted.
fn events(printed: &str) -> serde_json::Result<Value> {
    let lines = printed.lines().map(serde_json::from_str);
    let mut events = lines.collect::<Result<Vec<Value>, _>>()?;
    // A note is a sentence for people, which may be reworded.
    for event in events.iter_mut().filter_map(Value::as_object_mut) {
        event.remove("note");
    }
    events.sort_by_cached_key(|it| ["recorded_at", "id"].map(|field| it[field].to_string()));
    Ok(events.into())
}
