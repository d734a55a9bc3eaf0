//! Examines the configuration of a node, a gateway, an archiver or a console, and the machine on which it is to run.
//!
//! Invariants: nothing is left changed; every check has a time limit; what cannot be checked is unknown, not failed.

mod archiver;
mod clock;
mod console;
mod disk;
mod languages;
mod peers;
mod place;
mod ports;
mod settings;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
};

use jiff::tz::TimeZone;
use quorate_archive::place::Variables;
use quorate_common::{exit::Failure, process, ui::time};
use quorate_link::{Certificates, Env, TlsMaterial, client::cause_of};
use quorate_node::{NodeConfig, OPEN_FILES};
use quorate_proto::time::timestamp;
use serde::Serialize;

use crate::{
    cluster_dir::bundle::ARCHIVER_VARIABLES_FILE,
    config::{Loaded, gateway::GatewayFile, node::NodeFile, server::ServerFile},
    node_error,
};
use peers::Peer;
use ports::Ports;

/// A configuration, with what systemd reads as root for its process.
pub struct Prepared {
    config: PathBuf,
    /// For an archiver: those of this process, and of the `archiver.env` beside the configuration.
    variables: Result<Variables, Failure>,
}

/// What was found for one configuration.
#[derive(Debug, Serialize)]
pub struct Examination {
    /// The configuration file that was examined.
    pub config: PathBuf,
    /// The results of the checks.
    pub findings: Vec<Finding>,
}

/// One result of one check.
#[derive(Debug, Serialize)]
pub struct Finding {
    /// What was examined.
    pub check: Check,
    /// How serious the result is.
    pub verdict: Verdict,
    /// What was found, and what to do about it.
    pub detail: String,
}

/// A subject that is examined.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, strum::IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Check {
    /// The keys of the file, and the files that they name.
    Configuration,
    /// The server's certificate and its authorities.
    Certificates,
    /// The addresses on which the server listens.
    Ports,
    /// The limit of open files.
    OpenFiles,
    /// Whether host names resolve.
    Names,
    /// Whether the nodes answer.
    Peers,
    /// This machine's clock.
    Clock,
    /// Whether the node can use its data directory.
    DataDirectory,
    /// The free space on the node's disk.
    FreeSpace,
    /// How long the disk takes to sync.
    SyncTime,
    /// The texts of a gateway's language files.
    Languages,
    /// Whether the gateways answer the archiver.
    Gateways,
    /// Whether the archiver's key opens the backups.
    BackupKey,
    /// Whether the archiver can use its directory or bucket.
    Place,
    /// Whether the console's identity provider answers.
    Provider,
}

/// The result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// Nothing needs to be done.
    Ok,
    /// It cannot be checked here.
    Unknown,
    /// The process runs, but not as it should in production.
    Warning,
    /// The process does not start, does not serve, or loses data.
    Failed,
}

impl Check {
    /// Its name for people.
    pub fn name(self) -> String {
        <&str>::from(self).replace('_', " ")
    }

    fn found(self, verdict: Verdict, detail: impl ToString) -> Finding {
        Finding {
            check: self,
            verdict,
            detail: detail.to_string(),
        }
    }
}

/// Reads the files that may be for root only. Call it before changing to the user of the services.
pub fn prepare(configs: Vec<PathBuf>) -> Vec<Prepared> {
    let prepared = |config: PathBuf| Prepared {
        variables: Variables::with_file(&config.with_file_name(ARCHIVER_VARIABLES_FILE)),
        config,
    };
    configs.into_iter().map(prepared).collect()
}

/// Examines the processes of one machine, which must not use the same ports.
pub async fn examine(configs: Vec<Prepared>, env: &Env) -> Vec<Examination> {
    let (mut ports, mut examinations) = (Ports::default(), Vec::new());
    for Prepared { config, variables } in configs {
        let findings = match ServerFile::load(&config) {
            Ok(ServerFile::Node(file)) => node(&file, &mut ports, env).await,
            Ok(ServerFile::Gateway(file)) => gateway(&file, &mut ports, env).await,
            Ok(ServerFile::Archiver(file)) => {
                Ok(archiver::examine(&file, variables, &mut ports, env).await)
            }
            Ok(ServerFile::Console(file)) => console::examine(&file, &mut ports, env).await,
            Err(error) => Err(error.into()),
        };
        let unusable = |failure| vec![Check::Configuration.found(Verdict::Failed, failure)];
        let findings = findings.unwrap_or_else(unusable);
        examinations.push(Examination { config, findings });
    }
    examinations
}

async fn node(
    file: &Loaded<NodeFile>,
    ports: &mut Ports,
    env: &Env,
) -> Result<Vec<Finding>, Failure> {
    let config = file.to_config(false)?;
    config
        .cluster
        .validate()
        .map_err(quorate_node::NodeError::from)
        .map_err(node_error::failure)?;
    let certificates = quorate_node::preflight::certificates(&config, env);
    let server = Server {
        path: &file.path,
        listeners: vec![
            ("listen", Some(config.listen)),
            ("metrics_listen", config.metrics_listen),
        ],
        open_files: OPEN_FILES,
        material: &config.tls.first,
        certificates: certificates.map_err(|error| error.to_string()),
        peers: other_nodes(&config),
    };
    let mut findings = settings::of_node(&config);
    findings.push(peers::own_name(&config, env).await);
    findings.extend(server.examine(ports, env).await);
    findings.extend(disk::examine(config, env).await);
    Ok(findings)
}

async fn gateway(
    file: &Loaded<GatewayFile>,
    ports: &mut Ports,
    env: &Env,
) -> Result<Vec<Finding>, Failure> {
    let config = file.to_config(None)?;
    let certificates = quorate_gateway::preflight::certificates(&config, env);
    if let Err(error @ quorate_gateway::GatewayError::Config { .. }) = &certificates {
        return Err(file.invalid(error.to_string()).into());
    }
    let terminals = config.terminals.as_ref();
    let tills = terminals.and_then(|it| it.tills.as_ref());
    let card_page = terminals.and_then(|it| it.holders.page.as_ref());
    let server = Server {
        path: &file.path,
        listeners: vec![
            ("listen", terminals.map(|it| it.listen)),
            ("tills.listen", tills.map(|it| it.listen)),
            ("holders.page.listen", card_page.map(|it| it.listen)),
            ("public.listen", config.public.as_ref().map(|it| it.listen)),
            ("metrics_listen", config.metrics_listen),
        ],
        open_files: config.open_files(),
        material: &config.tls.first,
        certificates: certificates.map_err(|error| cause_of(&error)),
        peers: config.seeds.iter().map(|it| Peer::seed(it)).collect(),
    };
    let mut findings = settings::of_gateway(&config);
    findings.extend(languages::examine(&config));
    findings.extend(server.examine(ports, env).await);
    Ok(findings)
}

fn other_nodes(config: &NodeConfig) -> Vec<Peer> {
    let initial = config.cluster.initial_nodes.iter();
    let initial = initial.map(|node| (node.node_id, &node.address));
    let seeds = config.seeds.iter().map(|(id, address)| (*id, address));
    let nodes: BTreeMap<_, _> = initial.chain(seeds).collect();
    let others = nodes.into_iter().filter(|(id, _)| *id != config.node_id);
    others
        .map(|(id, address)| Peer::node(id, address))
        .collect()
}

/// What nodes and gateways have in common.
struct Server<'c> {
    path: &'c Path,
    /// By their keys in the configuration.
    listeners: Vec<(&'static str, Option<SocketAddr>)>,
    open_files: usize,
    material: &'c TlsMaterial,
    certificates: Result<Arc<Certificates>, String>,
    peers: Vec<Peer>,
}

impl Server<'_> {
    async fn examine(self, ports: &mut Ports, env: &Env) -> Vec<Finding> {
        let mut findings = vec![self.certificate(env), self.file_limit()];
        findings.extend(ports.take(self.path, &self.listeners));
        let client = self.certificates.ok().map(|it| it.client());
        let visits = peers::visit(&self.peers, client.as_ref(), env).await;
        let clocks = clock::examine(&visits, env).await;
        findings.extend(visits.into_iter().map(|visit| visit.finding));
        findings.extend(clocks);
        findings
    }

    fn certificate(&self, env: &Env) -> Finding {
        let state = self.certificates.clone().and_then(|certificates| {
            let accepted = certificates.verify(self.material);
            accepted.map_err(|error| cause_of(&error))
        });
        let (verdict, detail) = match state {
            Err(why) => (Verdict::Failed, why),
            Ok(state) => match state.warnings(env.unix_ms()).as_slice() {
                [] => {
                    let until = time::day(timestamp(state.expires_ms), &TimeZone::UTC);
                    (Verdict::Ok, format!("valid until {until}"))
                }
                warnings => (Verdict::Warning, warnings.join("; ")),
            },
        };
        Check::Certificates.found(verdict, detail)
    }

    fn file_limit(&self) -> Finding {
        match process::raise_open_files(self.open_files) {
            Ok(()) => {
                Check::OpenFiles.found(Verdict::Ok, format!("{} are allowed", self.open_files))
            }
            Err(few) => Check::OpenFiles.found(Verdict::Warning, few),
        }
    }
}
