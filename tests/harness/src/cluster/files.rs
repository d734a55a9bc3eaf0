//! The configuration, keys and certificates of a cluster, for any number of nodes and gateways, on free ports. The layout is
//! that of a demo.

use std::{
    fs,
    net::SocketAddr,
    num::NonZeroU16,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use jiff::Timestamp;
use quorate_client::{
    DeviceKey,
    context::{ClockEntry, ContextFile, PurposeName, TerminalEntry},
    key_file,
};
use quorate_link::{Env, IntegrationRole, Role, TlsMaterial, certs::CertificateAuthority};
use quorate_setup::{
    cluster_dir::secrets::Secrets,
    config::{
        cluster::ClusterFile,
        gateway::{GatewayFile, RoleName, SecretFiles, TillsFile},
        node::NodeFile,
    },
    local_files::{self, LocalFiles, loopback},
};

use super::{ClusterOptions, DEVICE, PROGRAM, SITES, TIME_ZONE, slot::FreePorts};

/// The clock of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockOptions {
    /// The time that it shows when the cluster starts.
    pub starts_at: Timestamp,
    /// Relative to real time.
    pub speed: u32,
    /// When the cluster started, by the machine's clock, Unix milliseconds. A successor continues its clock.
    pub started_real_ms: Option<i64>,
}

/// In every certificate and every frame of the first cluster of a test.
pub(super) const CLUSTER_ID: &str = "harness";

const DEVICE_KEY_FILE: &str = "secrets/device-key";

/// The secrets of the gateways, and the key of all devices.
#[derive(Clone)]
pub(super) struct Keys {
    pub(super) gateways: Secrets,
    pub(super) device: DeviceKey,
}

impl Keys {
    /// Releases before 0.3.0 refuse card keys, so only a test that needs them adds them.
    pub(super) fn new(has_card_keys: bool, env: &Env) -> Self {
        let secrets = Secrets::generate(env);
        Self {
            gateways: if has_card_keys {
                secrets
            } else {
                secrets.without_card_keys()
            },
            device: DeviceKey::generate(env),
        }
    }
}

/// The cluster's directory, configuration and keys.
pub(super) struct Files {
    root: PathBuf,
    pub(super) config: LocalFiles,
    pub(super) keys: Keys,
    /// The first issues certificates; all are trusted.
    pub(super) authorities: Vec<CertificateAuthority>,
    /// No process of the cluster listens on it.
    pub(super) spare_port: u16,
    /// `host:port` of the listeners for metrics, by node and by gateway; empty if there are none.
    pub(super) node_metrics: Vec<String>,
    pub(super) gateway_metrics: Vec<String>,
    /// The same of an archiver.
    pub(super) archiver_metrics: String,
}

impl Files {
    /// Writes the files of a new cluster.
    pub(super) fn write(
        root: &Path,
        keys: Keys,
        options: &ClusterOptions,
        env: &Env,
    ) -> anyhow::Result<Self> {
        let mut ports = FreePorts::new(env)?;
        let nodes = (1..=options.nodes + options.joining).map(|id| node(id, options, &mut ports));
        let nodes = nodes.collect::<Result<Vec<_>, _>>()?;
        let gateways = (1..=options.gateways).map(|it| gateway(it, &nodes, options, &mut ports));
        let gateways = gateways.collect::<Result<Vec<_>, _>>()?;
        let node_metrics = nodes.iter().filter_map(|it| it.metrics_listen);
        let gateway_metrics = gateways.iter().filter_map(|it| it.metrics_listen);
        let files = Self {
            root: root.to_owned(),
            keys,
            authorities: vec![CertificateAuthority::new(&options.cluster_id)?],
            spare_port: ports.take()?,
            archiver_metrics: loopback(ports.take()?).to_string(),
            node_metrics: node_metrics.map(|it| it.to_string()).collect(),
            gateway_metrics: gateway_metrics.map(|it| it.to_string()).collect(),
            config: LocalFiles {
                cluster: cluster(&nodes, options, env),
                nodes,
                gateways,
                operator: "harness",
            },
        };
        fs::create_dir_all(files.path("logs"))?;
        files
            .config
            .configuration(&files.keys.gateways)
            .write_into(root)?;
        files.write_certificates()?;
        files.write_context()?;
        Ok(files)
    }

    /// The trusted authorities.
    pub(super) fn ca_pem(&self) -> String {
        self.authorities.iter().map(|it| it.cert_pem()).collect()
    }

    /// Writes a new certificate for every process and the operator.
    pub(super) fn write_certificates(&self) -> anyhow::Result<()> {
        let (issuer, others) = self.authorities.split_first().context("no authority")?;
        let certificates = self.config.certificates(issuer, others)?;
        Ok(certificates.write_into(&self.root)?)
    }

    pub(super) fn path(&self, below: &str) -> PathBuf {
        self.root.join(below)
    }

    /// The first configuration of a node, from 1.
    pub(super) fn node(&self, id: u16) -> &NodeFile {
        &self.config.nodes[usize::from(id) - 1]
    }

    /// The first configuration of a gateway, from 1.
    pub(super) fn gateway(&self, number: u16) -> &GatewayFile {
        &self.config.gateways[usize::from(number) - 1]
    }

    pub(super) fn spare_address(&self) -> String {
        loopback(self.spare_port).to_string()
    }

    /// Key and certificate for this role.
    pub(super) fn material(&self, role: &Role) -> anyhow::Result<TlsMaterial> {
        let issuer = &self.authorities[0];
        Ok(TlsMaterial {
            ca_pem: self.ca_pem().into_bytes(),
            ..issuer.material(&issuer.issue(role, &[])?)
        })
    }

    /// Writes the directory of a connected system, and returns the path of its context.
    pub(super) fn integration(&self, role: IntegrationRole) -> anyhow::Result<PathBuf> {
        let template = quorate_client::Context::read(self.path("context.toml"))?.value;
        let files = local_files::integration(role, &self.authorities[0], &template)?;
        files.write_into(&self.root)?;
        Ok(self
            .root
            .join(local_files::integration_dir(role))
            .join("context.toml"))
    }

    /// The context file, for the binary's commands, and the key of its terminal.
    fn write_context(&self) -> anyhow::Result<()> {
        key_file::write_key(&self.path(DEVICE_KEY_FILE), &self.keys.device.seed())?;
        let context = ContextFile {
            program: PROGRAM.to_owned(),
            time_zone: TIME_ZONE.to_owned(),
            // Commands run on the machine's clock, as at a shop.
            clock: None,
            terminal: Some(TerminalEntry {
                site: SITES[0].to_owned(),
                device: DEVICE.to_owned(),
                key: DEVICE_KEY_FILE.into(),
                ..TerminalEntry::default()
            }),
            ..self.config.context()
        };
        Ok(fs::write(
            self.path("context.toml"),
            local_files::text(&context),
        )?)
    }
}

fn cluster(nodes: &[NodeFile], options: &ClusterOptions, env: &Env) -> ClusterFile {
    let founders = &nodes[..options.nodes.into()];
    ClusterFile {
        purpose: if options.is_production {
            PurposeName::Production
        } else {
            PurposeName::Trial
        },
        step_pause_ms: options.step_pause_ms,
        replace_silent_nodes_minutes: options.replace_silent_nodes_minutes.map(u32::from),
        clock: options.clock.map(|clock| ClockEntry {
            starts_at: clock.starts_at,
            started_real_ms: clock.started_real_ms.unwrap_or_else(|| env.unix_ms()),
            speed: clock.speed,
        }),
        ..local_files::cluster(&options.cluster_id, options.shards, founders)
    }
}

fn node(id: u16, options: &ClusterOptions, ports: &mut FreePorts) -> anyhow::Result<NodeFile> {
    let mut usual = local_files::node(id, options.zone_of(id), ports.take()?);
    if let Some(host) = options.node_hosts.get(usize::from(id) - 1) {
        usual.listen.set_ip(*host);
        usual.advertise = usual.listen.to_string();
    }
    Ok(NodeFile {
        listen: ports
            .address_if(options.behind_links)?
            .unwrap_or(usual.listen),
        metrics_listen: ports.address_if(options.serves_metrics)?,
        snapshot_mib_per_second: options.snapshot_mib_per_second.and_then(NonZeroU16::new),
        log_keep_seconds: options.log_keep_seconds,
        ..usual
    })
}

fn gateway(
    number: u16,
    seeds: &[NodeFile],
    options: &ClusterOptions,
    ports: &mut FreePorts,
) -> anyhow::Result<GatewayFile> {
    let (port, public_port) = (ports.take()?, ports.take()?);
    let mut usual = local_files::gateway(&options.cluster_id, number, port, public_port, seeds);
    if let Some(host) = options.gateway_hosts.get(usize::from(number) - 1) {
        usual.listen = Some(SocketAddr::new(*host, port));
    }
    if !options.is_production {
        local_files::lift_limits(&mut usual);
        usual.session_lifetime_seconds = 3600;
        usual.secrets = usual.secrets.map(|secrets| SecretFiles {
            card_keys: None,
            ..secrets
        });
    } else if number == options.gateways {
        local_files::serve_only_public(&mut usual);
    } else {
        (usual.role, usual.public) = (Some(RoleName::Terminals), None);
    }
    let tills = ports.address_if(options.serves_tills && usual.listen.is_some())?;
    Ok(GatewayFile {
        metrics_listen: ports.address_if(options.serves_metrics)?,
        tills: tills.map(|listen| TillsFile {
            listen,
            behind_tls_proxy: false,
        }),
        ..usual
    })
}
