//! Starts a cluster: as a demo, or from the directory of a stopped demo, whose configuration may have been changed.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    path::{Path, PathBuf},
    process::{ChildStdout, Command, Stdio},
};

use anyhow::Context as _;
use rustix::process::Signal;

use crate::{
    servers::{Server, bound_to_us, free_ports},
    zones,
};

const NODES: u16 = 3;

/// Distances from the gateway's port: of the first node's, and of where that node listens if a proxy has its port.
const NODE_PORTS: u16 = 101;
const HIDDEN_NODE_PORTS: u16 = 104;

/// The gateway, the public API, the nodes with and without a proxy, and the tills.
const PORTS: [u16; 9] = [0, 50, 101, 102, 103, 104, 105, 106, 151];

/// A running cluster.
pub(super) struct Cluster {
    /// They are stopped in this order.
    _processes: Vec<Process>,
    _proxies: Option<Server>,
    pub(super) context: PathBuf,
}

struct Process {
    server: Server,
    /// The pipe stays open until the process has ended.
    stdout: BufReader<ChildStdout>,
}

/// Where the cluster of a measurement has its files.
pub(super) fn files(directory: &Path) -> PathBuf {
    directory.join("demo")
}

impl Cluster {
    /// Starts a new demo. `adjust` may add to its command.
    pub(super) fn demo(
        program: &Path,
        directory: &Path,
        adjust: impl FnOnce(&mut Command) -> anyhow::Result<()>,
    ) -> anyhow::Result<Self> {
        Self::demo_at(program, directory, free_ports(&PORTS)?, adjust)
    }

    /// Starts a new cluster with a proxy at the address of each node.
    pub(super) fn in_zones(program: &Path, directory: &Path) -> anyhow::Result<Self> {
        let port = free_ports(&PORTS)?;
        drop(Self::demo_at(program, directory, port, |_| Ok(()))?);
        let (first, first_hidden) = (port + NODE_PORTS, port + HIDDEN_NODE_PORTS);
        for node in 0..NODES {
            let file = files(directory).join(format!("node-{}/node.toml", node + 1));
            let listen = format!("\"127.0.0.1:{}\"", first_hidden + node);
            set_key(&file, "listen", &listen)?;
        }
        let proxies = zones::start(directory, first, first_hidden, NODES)?;
        Ok(Self {
            _proxies: Some(proxies),
            ..Self::restart(program, directory, &[])?
        })
    }

    /// Starts the servers of a stopped demo, with the arguments that it gives them, and with these environment variables.
    pub(super) fn restart(
        program: &Path,
        directory: &Path,
        variables: &[(&str, String)],
    ) -> anyhow::Result<Self> {
        let nodes = (1..=NODES).map(|number| ("node", number));
        let mut processes = Vec::new();
        for (kind, number) in [("gateway", 1)].into_iter().chain(nodes) {
            let name = format!("{kind}-{number}");
            let mut command = quorate(program);
            command.envs(variables.iter().cloned());
            command.args([kind, "--threads", "1", "--config"]);
            command.arg(files(directory).join(format!("{name}/{kind}.toml")));
            processes.push(Process::start(command, &name, directory)?);
        }
        Self::await_ready(processes, directory)
    }

    fn demo_at(
        program: &Path,
        directory: &Path,
        port: u16,
        adjust: impl FnOnce(&mut Command) -> anyhow::Result<()>,
    ) -> anyhow::Result<Self> {
        let mut demo = quorate(program);
        demo.args(["demo", "--dir"]).arg(files(directory));
        demo.args(["--shards", "3", "--port-base", &port.to_string()]);
        adjust(&mut demo)?;
        Self::await_ready(vec![Process::start(demo, "quorate", directory)?], directory)
    }

    fn await_ready(mut processes: Vec<Process>, directory: &Path) -> anyhow::Result<Self> {
        for process in &mut processes {
            // Each prints one line when it is ready.
            if process.stdout.read_line(&mut String::new())? == 0 {
                return Err(process.server.failed());
            }
        }
        Ok(Self {
            _processes: processes,
            _proxies: None,
            context: files(directory).join("context.toml"),
        })
    }
}

impl Process {
    fn start(mut command: Command, name: &str, directory: &Path) -> anyhow::Result<Self> {
        command.stdout(Stdio::piped());
        let mut server = Server::start(command, name, directory, Signal::TERM)?;
        let stdout = server.child.output().context("the output is piped")?;
        let stdout = BufReader::new(stdout);
        Ok(Self { server, stdout })
    }
}

fn quorate(program: &Path) -> Command {
    let mut command = bound_to_us("TERM");
    command.arg(program).args(["-o", "json"]);
    command
}

/// Replaces the value of the first such key in a TOML file that the demo has written.
fn set_key(file: &Path, key: &str, value: &str) -> anyhow::Result<()> {
    let (text, start) = (fs::read_to_string(file)?, format!("\n{key} = "));
    let found = text.split_once(&start);
    let (before, rest) = found.with_context(|| format!("{} has no {key}", file.display()))?;
    let (_, after) = rest.split_once('\n').unwrap_or_default();
    Ok(fs::write(file, format!("{before}{start}{value}\n{after}"))?)
}
