//! The files of a cluster whose processes share one machine and one directory: a demo, or the cluster of a test.
//!
//! ```text
//! cluster.toml, context.toml
//! ca/, secrets/           as in an operator's directory, and read from there by all processes
//! node-N/, gateway-N/     the configuration, certificate and key of one process
//! operator/               the certificate and key of the context's operator
//! integrations/ROLE/      in a demo: the certificate, key and context of a connected system
//! ```

use std::{
    net::SocketAddr,
    num::NonZeroU16,
    path::{Path, PathBuf},
};

use quorate_client::context::{ContextFile, PurposeName};
use quorate_common::{exit::Failure, files::Tree};
use quorate_gateway::{LOOKUPS_PER_MINUTE_MAX, PAPER_SALES_PER_DAY_MAX};
use quorate_link::{
    Integration, IntegrationRole, Role,
    certs::{CertificateAuthority, VALID_FOR_DEVELOPMENT},
};
use quorate_proto::ids::NodeId;
use serde::Serialize;

use crate::{
    cluster_dir::{
        CLUSTER_FILE, INTEGRATIONS,
        authority::{self, KEY_FILE, TRUST_FILE},
        secrets::{SECRETS, Secret, Secrets},
        subject::Subject,
    },
    config::{
        cluster::{ClusterFile, NodeEntry},
        gateway::{self, GatewayFile, PublicFile, RoleName, SecretFiles},
        node::NodeFile,
        tls::TlsFiles,
    },
};

/// A node's data, relative to its configuration.
pub const DATA_DIR: &str = "data";

const OPERATOR_DIR: &str = "operator";

/// Snapshots are slow, so that they leave the machine to the other nodes and their clients.
const SNAPSHOT_MIB_PER_SECOND: NonZeroU16 = NonZeroU16::new(4).expect("not zero");

/// The configuration of every process. [`cluster`], [`node`] and [`gateway()`] give the values to start from.
pub struct LocalFiles {
    /// What all nodes share.
    pub cluster: ClusterFile,
    /// The initial nodes, and any that join later.
    pub nodes: Vec<NodeFile>,
    /// The gateways, whose names are those of their directories.
    pub gateways: Vec<GatewayFile>,
    /// The name in the operator's certificate.
    pub operator: &'static str,
}

impl LocalFiles {
    /// The secrets and the configuration of all servers.
    pub fn configuration(&self, secrets: &Secrets) -> Tree {
        let mut tree = Tree::default();
        tree.add_tree(Path::new(SECRETS), secrets.files());
        tree.add(CLUSTER_FILE, text(&self.cluster));
        for node in &self.nodes {
            tree.add(
                directory(&node_role(node.node_id)).join("node.toml"),
                text(node),
            );
        }
        for gateway in &self.gateways {
            tree.add(Path::new(&gateway.name).join("gateway.toml"), text(gateway));
        }
        tree
    }

    /// New certificates for all servers and the operator. They trust `issuer` and the `others`.
    pub fn certificates(
        &self,
        issuer: &CertificateAuthority,
        others: &[CertificateAuthority],
    ) -> Result<Tree, Failure> {
        let mut tree = Tree::default();
        let trusted = [issuer].into_iter().chain(others);
        tree.add(
            TRUST_FILE,
            String::from_iter(trusted.map(|it| it.cert_pem())),
        );
        tree.add(KEY_FILE, issuer.key_pem());
        let nodes = self.nodes.iter().map(|it| node_role(it.node_id));
        let gateways = self.gateways.iter().map(|it| match it.role {
            Some(RoleName::Public) => Role::PublicGateway(it.name.clone()),
            _ => Role::Gateway(it.name.clone()),
        });
        for role in nodes.chain(gateways).chain([Role::operator(self.operator)]) {
            let (issued, names) = (issuer.issue(&role, &[])?, tls(&role));
            tree.add(directory(&role).join(names.cert), &issued.cert_pem);
            tree.add(directory(&role).join(names.key), &issued.key_pem);
        }
        Ok(tree)
    }

    /// The operator's context, without a terminal, a program or a time zone.
    pub fn context(&self) -> ContextFile {
        let gateways = self.gateways.iter().filter_map(|it| it.listen);
        let public = self.gateways.iter().filter_map(|it| it.public.as_ref());
        ContextFile {
            gateways: gateways.map(|address| address.to_string()).collect(),
            public: public.map(|it| it.listen.to_string()).collect(),
            ca: TRUST_FILE.into(),
            purpose: Some(self.cluster.purpose),
            clock: self.cluster.clock,
            operator: Some(authority::operator_entry(Path::new(OPERATOR_DIR))),
            ..ContextFile::default()
        }
    }
}

/// The directory of a connected system that is named after its role: a certificate, its key, and a context like `template`.
pub fn integration(
    role: IntegrationRole,
    issuer: &CertificateAuthority,
    template: &ContextFile,
) -> Result<Tree, Failure> {
    let subject = Subject::Integration(Integration::new(role.name(), role));
    let (mut files, mut tree) = (Tree::default(), Tree::default());
    subject.issue_into(issuer, VALID_FOR_DEVELOPMENT, &mut files)?;
    subject.add_context(template, &mut files);
    tree.add_tree(&integration_dir(role), files);
    Ok(tree)
}

/// Where [`integration`] puts its files.
pub fn integration_dir(role: IntegrationRole) -> PathBuf {
    Path::new(INTEGRATIONS).join(role.name())
}

/// A cluster for trials, which these nodes found.
pub fn cluster(cluster_id: &str, shards: u32, founders: &[NodeFile]) -> ClusterFile {
    let entry = |node: &NodeFile| NodeEntry {
        node_id: node.node_id,
        address: node.advertise.clone(),
        zone: node.zone.clone(),
    };
    ClusterFile {
        cluster_id: cluster_id.to_owned(),
        shards,
        purpose: PurposeName::Trial,
        initial_nodes: founders.iter().map(entry).collect(),
        ..ClusterFile::default()
    }
}

/// A node on this port, in the zone with this number.
pub fn node(id: u16, zone: u16, port: u16) -> NodeFile {
    NodeFile {
        cluster: shared(CLUSTER_FILE),
        node_id: id.into(),
        listen: loopback(port),
        advertise: loopback(port).to_string(),
        zone: format!("zone-{zone}"),
        metrics_listen: None,
        data_dir: DATA_DIR.into(),
        snapshot_mib_per_second: Some(SNAPSHOT_MIB_PER_SECOND),
        log_keep_seconds: None,
        caches: None,
        seeds: Vec::new(),
        tls: tls(&node_role(id.into())),
        traces: None,
    }
}

/// A gateway for terminals and for the public, with the limits of production.
pub fn gateway(
    cluster_id: &str,
    number: u16,
    port: u16,
    public_port: u16,
    seeds: &[NodeFile],
) -> GatewayFile {
    let name = format!("gateway-{number}");
    let path = |secret: Secret| shared(SECRETS).join(secret.file());
    GatewayFile {
        cluster_id: cluster_id.to_owned(),
        tls: tls(&Role::Gateway(name.clone())),
        name,
        role: Some(RoleName::All),
        listen: Some(loopback(port)),
        connections_max: None,
        metrics_listen: None,
        seeds: seeds.iter().map(|node| node.advertise.clone()).collect(),
        session_lifetime_seconds: gateway::twelve_hours(),
        lookups_per_minute: None,
        paper_sales_per_day: None,
        purchases_in_full: false,
        former_cluster_ids: Vec::new(),
        languages: Vec::new(),
        secrets: Some(SecretFiles {
            pepper: path(Secret::Pepper),
            token_keys: Some(path(Secret::TokenKeys)),
            sealing_keys: path(Secret::SealingKeys),
            voucher_keys: Some(path(Secret::VoucherKeys)),
            card_keys: Some(path(Secret::CardKeys)),
            token_key: None,
            older_sealing_keys: Vec::new(),
        }),
        tills: None,
        holders: None,
        public: Some(PublicFile {
            listen: loopback(public_port),
            product: None,
            connections_max: None,
            levels_only: false,
            landmarks: None,
            landmarks_dialect: None,
            map: None,
        }),
        proxies: None,
        traces: None,
    }
}

/// Lets a gateway serve only the public, with a certificate of that role.
pub fn serve_only_public(gateway: &mut GatewayFile) {
    (gateway.role, gateway.listen) = (Some(RoleName::Public), None);
    gateway.tls = tls(&Role::PublicGateway(gateway.name.clone()));
}

/// Prepares a gateway for generated load, which comes from few terminals at high rates, and whose history needs the request id
/// of every sale.
pub const fn lift_limits(gateway: &mut GatewayFile) {
    gateway.lookups_per_minute = Some(LOOKUPS_PER_MINUTE_MAX);
    gateway.paper_sales_per_day = Some(PAPER_SALES_PER_DAY_MAX);
    gateway.purchases_in_full = true;
}

/// This port on 127.0.0.1.
pub fn loopback(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

/// The text of a configuration file.
pub fn text(file: &impl Serialize) -> String {
    let keys = toml::to_string(file).expect("its paths are text");
    format!("# docs/reference/configuration.md explains the keys.\n\n{keys}")
}

const fn node_role(id: u64) -> Role {
    Role::Node(NodeId::new(id))
}

fn directory(role: &Role) -> PathBuf {
    match role {
        Role::Node(id) => format!("node-{id}").into(),
        Role::Gateway(name) | Role::PublicGateway(name) => name.into(),
        Role::Operator(_) => OPERATOR_DIR.into(),
    }
}

fn tls(role: &Role) -> TlsFiles {
    TlsFiles {
        ca: shared(TRUST_FILE),
        ..authority::tls_files(role)
    }
}

/// A path in the cluster's directory, as the configuration of a process names it.
fn shared(path: &str) -> PathBuf {
    Path::new("..").join(path)
}
