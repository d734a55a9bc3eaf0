//! The size of a local cluster, and its files, addresses and names.

use std::path::{Path, PathBuf};

use clap::Args;
use jiff::Timestamp;
use quorate_client::context::ClockEntry;
use quorate_common::{exit::Failure, ui::time};
use quorate_link::{CLOCK_SPEED_MAX, SetClock};
use quorate_proto::{limits::TIME_MS_MAX, placement::REPLICA_COUNTS, program::Program};
use serde::{Deserialize, Serialize};

use super::{
    example::ProgramName,
    programs::{Choice, ChoiceParser, OtherProgram},
};

/// Distance of the nodes' ports from the first gateway's.
const NODE_PORTS_ABOVE: u16 = 100;

/// The cluster id, in every certificate.
pub(crate) const CLUSTER_ID: &str = "demo";

/// Distance of the public listeners' ports from the first gateway's.
const PUBLIC_PORTS_ABOVE: u16 = 50;

/// Distance of the ports for tills in browsers: they follow those of the nodes.
const TILLS_PORTS_ABOVE: u16 = 151;

/// The options that determine a [`Shape`].
#[derive(Args, Debug, Default)]
pub(crate) struct ShapeArgs {
    /// Nodes; with five replicas, at least five [default: 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(3..=50))]
    pub(super) nodes: Option<u16>,

    /// Replicas of each shard, 3 or 5 [default: 3]
    #[arg(long, value_name = "N", value_parser = parse_replicas)]
    pub(super) replicas: Option<u16>,

    /// Data shards [default: 8]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=256))]
    pub(super) shards: Option<u32>,

    /// Gateways [default: 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=50))]
    pub(super) gateways: Option<u16>,

    /// Gateways listen on this port and those after it, nodes from 100 further on [default: 7400]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1024..=65_300))]
    pub(super) port_base: Option<u16>,

    /// A shipped program, or the file of your own; sites and holders are invented for it [default: mask]
    #[arg(long, value_name = "PROGRAM", value_parser = ChoiceParser)]
    pub(super) program: Option<Choice>,

    /// The time at which its clock starts, such as 2020-03-09T10:00+09:00. Without it, a program that sells nothing now gets a day
    /// on which it does [default: real time]
    #[arg(long, value_name = "TIME", value_parser = parse_clock)]
    pub(super) clock: Option<Timestamp>,

    /// The speed of that clock, relative to real time [default: 1]
    #[arg(long, value_name = "N", requires = "clock", value_parser = clap::value_parser!(u32).range(1..=i64::from(CLOCK_SPEED_MAX)))]
    pub(super) speed: Option<u32>,
}

fn parse_replicas(text: &str) -> Result<u16, &'static str> {
    let count = text.parse::<u16>().ok();
    let count = count.filter(|it| REPLICA_COUNTS.contains(&u32::from(*it)));
    count.ok_or("a shard has 3 or 5 replicas")
}

impl ShapeArgs {
    /// Reads the program, unless it is a [`ProgramName`].
    pub(crate) fn other_program(&self) -> Result<Option<OtherProgram>, Failure> {
        match &self.program {
            Some(Choice::Other(name)) => OtherProgram::read(name).map(Some),
            Some(Choice::Example(_)) | None => Ok(None),
        }
    }
}

/// The size, program and clock of a local cluster: `demo.toml`. Fixed when the directory is first used.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Shape {
    pub(crate) nodes: u16,
    /// `None`: three.
    pub(crate) replicas: Option<u16>,
    pub(crate) shards: u32,
    pub(crate) gateways: u16,
    pub(crate) port_base: u16,
    #[serde(default)]
    pub(crate) program: ProgramName,
    /// The id of a program that takes the place of `program`, with sites and holders that are invented for it.
    pub(crate) other_program: Option<String>,
    /// `None`: real time.
    pub(crate) clock: Option<ClockEntry>,
    /// Whether its gateways limit look-ups as in production. They keep all other limits in any case.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_production_limits: bool,
}

impl Default for Shape {
    fn default() -> Self {
        Self {
            nodes: 3,
            replicas: None,
            shards: 8,
            gateways: 1,
            port_base: 7400,
            program: ProgramName::default(),
            other_program: None,
            clock: None,
            has_production_limits: false,
        }
    }
}

impl Shape {
    pub(crate) fn program_id(&self) -> &str {
        self.other_program.as_deref().unwrap_or(self.program.id())
    }

    /// The time of the cluster, Unix milliseconds.
    pub(crate) fn time_ms(&self, real_ms: i64) -> i64 {
        self.clock
            .map_or(real_ms, |clock| SetClock::from(clock).at_real_ms(real_ms))
    }
}

/// The process of a node or a gateway, by its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProcessId {
    Node(u16),
    Gateway(u16),
}

impl ProcessId {
    /// The command that runs it, and the name of its files.
    pub(crate) const fn kind(self) -> &'static str {
        match self {
            Self::Node(_) => "node",
            Self::Gateway(_) => "gateway",
        }
    }

    pub(crate) const fn number(self) -> u16 {
        let (Self::Node(number) | Self::Gateway(number)) = self;
        number
    }

    pub(crate) fn name(self) -> String {
        format!("{}-{}", self.kind(), self.number())
    }

    /// Relative to the cluster's directory.
    pub(crate) fn config_file(self) -> PathBuf {
        Path::new(&self.name()).join(format!("{}.toml", self.kind()))
    }
}

/// The paths and addresses of a local cluster.
#[derive(Clone, Debug)]
pub(crate) struct Layout {
    pub(crate) root: PathBuf,
    pub(crate) shape: Shape,
}

impl Layout {
    pub(crate) fn new(root: &Path, shape: Shape) -> Self {
        Self {
            root: root.to_owned(),
            shape,
        }
    }

    pub(crate) fn path(&self, relative: impl AsRef<Path>) -> PathBuf {
        self.root.join(relative)
    }

    pub(crate) fn context_file(&self) -> PathBuf {
        self.path("context.toml")
    }

    pub(crate) fn program_file(&self) -> PathBuf {
        self.path(format!("program-{}.yaml", self.shape.program_id()))
    }

    /// Reads [`Self::program_file`].
    pub(crate) fn program(&self) -> Result<Program, Failure> {
        Ok(quorate_policy::load(&self.program_file())?)
    }

    pub(crate) fn sites_file(&self) -> PathBuf {
        self.path("sites.csv")
    }

    pub(crate) fn pids_file(&self) -> PathBuf {
        self.path("pids.json")
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = ProcessId> + use<> {
        (1..=self.shape.nodes).map(ProcessId::Node)
    }

    pub(crate) fn gateways(&self) -> impl Iterator<Item = ProcessId> + use<> {
        (1..=self.shape.gateways).map(ProcessId::Gateway)
    }

    pub(crate) fn directory(&self, who: ProcessId) -> PathBuf {
        self.path(who.name())
    }

    pub(crate) fn config_file(&self, who: ProcessId) -> PathBuf {
        self.path(who.config_file())
    }

    pub(crate) fn log_file(&self, who: ProcessId) -> PathBuf {
        self.directory(who).join(format!("{}.log", who.kind()))
    }

    /// Exists once the cluster is founded: its nodes must not found another.
    pub(crate) fn founded_marker(&self, node: ProcessId) -> PathBuf {
        self.directory(node).join("founded")
    }

    pub(crate) fn port(&self, who: ProcessId) -> u16 {
        match who {
            ProcessId::Node(id) => self.shape.port_base + NODE_PORTS_ABOVE + id,
            ProcessId::Gateway(number) => self.shape.port_base + number - 1,
        }
    }

    pub(crate) fn public_port(&self, gateway: ProcessId) -> u16 {
        self.port(gateway) + PUBLIC_PORTS_ABOVE
    }

    pub(crate) fn tills_port(&self, gateway: ProcessId) -> u16 {
        self.port(gateway) + TILLS_PORTS_ABOVE
    }

    pub(crate) fn address(&self, who: ProcessId) -> String {
        format!("127.0.0.1:{}", self.port(who))
    }

    pub(crate) fn public_address(&self, gateway: ProcessId) -> String {
        format!("127.0.0.1:{}", self.public_port(gateway))
    }
}

/// An instant at which the ledger can record sales.
fn parse_clock(text: &str) -> Result<Timestamp, String> {
    let start = time::parse_instant(text)?;
    if !(0..TIME_MS_MAX).contains(&start.as_millisecond()) {
        return Err(time::LEDGER_YEARS.to_owned());
    }
    Ok(start)
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn a_clock_outside_the_ledgers_years_is_refused() {
        for (text, is_valid) in [
            ("1969-12-31T23:59Z", false),
            ("1970-01-01T00:00Z", true),
            ("8999-12-31T23:59Z", true),
            ("9001-01-01T00:00Z", false),
            ("9999-12-31T23:59Z", false),
        ] {
            let expected = (!is_valid).then_some(time::LEDGER_YEARS);
            assert_eq!(parse_clock(text).err().as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn no_two_processes_share_a_port() {
        let largest = Shape {
            nodes: 50,
            shards: 1024,
            gateways: 50,
            port_base: 65_300,
            ..Shape::default()
        };
        let layout = Layout::new(Path::new("demo"), largest);
        let nodes = layout.nodes().map(|who| layout.port(who));
        let gateways = layout.gateways().flat_map(|who| {
            [
                layout.port(who),
                layout.public_port(who),
                layout.tills_port(who),
            ]
        });
        let ports: Vec<_> = nodes.chain(gateways).collect();
        let distinct: HashSet<_> = ports.iter().collect();
        assert_eq!(distinct.len(), ports.len());
    }
}
