//! The configuration, keys and certificates of a cluster, for any number of nodes and gateways, on free ports.

use std::{
    fs,
    io::Write as _,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use jiff::Timestamp;
use quorate_client::DeviceKey;
use quorate_link::{
    Env, Role, SealingKey, SealingSecret, TlsMaterial,
    certs::{CertificateAuthority, Issued},
};
use quorate_proto::ids::NodeId;

/// The clock of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockOptions {
    /// The time that it shows when the cluster starts.
    pub starts_at: Timestamp,
    /// Relative to real time.
    pub speed: u32,
}

/// In every certificate and every frame of the first cluster of a test.
pub(super) const CLUSTER_ID: &str = "harness";

/// The disk of a node, below its directory.
pub(super) const DATA_DIRECTORY: &str = "data";

/// The secrets of the gateways and of the devices.
#[derive(Clone, Copy)]
pub(super) struct Secrets {
    pepper: [u8; 32],
    token_key: [u8; 32],
    sealing_key: [u8; 32],
    voucher_key: [u8; 32],
    device_key: [u8; 32],
}

impl Secrets {
    pub(super) fn new(env: &Env) -> Self {
        let key = || {
            let mut key = [0; 32];
            env.random.fill(&mut key);
            key
        };
        Self {
            pepper: key(),
            token_key: key(),
            sealing_key: key(),
            voucher_key: key(),
            device_key: key(),
        }
    }
}

/// The cluster's directory, ports and keys.
pub(super) struct Files {
    pub(super) root: PathBuf,
    pub(super) cluster_id: String,
    pub(super) secrets: Secrets,
    /// The first issues certificates; all are trusted.
    pub(super) authorities: Vec<CertificateAuthority>,
    /// By node, from 1: the advertised ports.
    pub(super) node_ports: Vec<u16>,
    /// By node, from 1: the ports they listen on.
    listen_ports: Vec<u16>,
    /// By gateway, from 1.
    pub(super) gateway_ports: Vec<u16>,
    /// No process of the cluster listens on it.
    spare_port: u16,
    founders: u16,
    zones: Option<u16>,
    /// Of the public listeners, by gateway, from 1.
    pub(super) public_ports: Vec<u16>,
    /// Of the listeners for tills, by gateway, from 1; empty if there are none.
    till_ports: Vec<u16>,
    /// `host:port` of the listeners for metrics, by node and by gateway; empty if there are none.
    pub(super) node_metrics: Vec<String>,
    pub(super) gateway_metrics: Vec<String>,
    clock: Option<ClockOptions>,
    step_pause_ms: Option<u16>,
    replace_silent_nodes_minutes: Option<u16>,
    log_keep_seconds: Option<u32>,
    snapshot_mib_per_second: Option<u16>,
    started_real_ms: i64,
    pub(super) device_key: DeviceKey,
    pub(super) sealing_key: SealingKey,
}

/// See [`ClusterOptions`](super::ClusterOptions).
pub(super) struct Shape {
    /// The first nodes found the cluster.
    pub(super) founders: u16,
    pub(super) nodes: u16,
    pub(super) zones: Option<u16>,
    pub(super) gateways: u16,
    pub(super) serves_tills: bool,
    pub(super) serves_metrics: bool,
    pub(super) shards: u32,
    pub(super) step_pause_ms: Option<u16>,
    pub(super) replace_silent_nodes_minutes: Option<u16>,
    pub(super) log_keep_seconds: Option<u32>,
    pub(super) snapshot_mib_per_second: Option<u16>,
    pub(super) clock: Option<ClockOptions>,
    pub(super) behind_links: bool,
}

/// What differs between the configurations of nodes.
pub(super) struct NodeSettings {
    id: u16,
    pub(super) listen: String,
    pub(super) advertise: String,
    pub(super) data_directory: &'static str,
    pub(super) metrics_listen: Option<String>,
}

impl Files {
    /// Writes the files of a new cluster.
    pub(super) fn write(
        root: &Path,
        cluster_id: &str,
        secrets: Secrets,
        shape: &Shape,
        env: &Env,
    ) -> anyhow::Result<Self> {
        let always = usize::from(2 * (shape.nodes + shape.gateways));
        let tills = usize::from(shape.gateways) * usize::from(shape.serves_tills);
        let metrics = usize::from(shape.nodes + shape.gateways) * usize::from(shape.serves_metrics);
        let mut ports = super::slot::free_ports(always + tills + 1 + metrics, env)?;
        let metrics_ports = ports.split_off(always + tills + 1).into_iter();
        let mut metrics = metrics_ports.map(|port| format!("127.0.0.1:{port}"));
        let spare_port = ports.remove(always + tills);
        let till_ports = ports.split_off(always);
        let own_ports = ports.split_off(usize::from(shape.nodes + 2 * shape.gateways));
        let public_ports = ports.split_off(usize::from(shape.nodes + shape.gateways));
        let gateway_ports = ports.split_off(usize::from(shape.nodes));
        let listen_ports = if shape.behind_links {
            own_ports
        } else {
            ports.clone()
        };
        let sealing_secret = SealingSecret::from_bytes(&secrets.sealing_key);
        let files = Self {
            sealing_key: sealing_secret.public().clone(),
            root: root.to_owned(),
            cluster_id: cluster_id.to_owned(),
            secrets,
            authorities: vec![CertificateAuthority::new(cluster_id)?],
            gateway_ports,
            node_ports: ports,
            listen_ports,
            spare_port,
            founders: shape.founders,
            zones: shape.zones,
            public_ports,
            till_ports,
            node_metrics: metrics.by_ref().take(shape.nodes.into()).collect(),
            gateway_metrics: metrics.collect(),
            clock: shape.clock,
            step_pause_ms: shape.step_pause_ms,
            replace_silent_nodes_minutes: shape.replace_silent_nodes_minutes,
            log_keep_seconds: shape.log_keep_seconds,
            snapshot_mib_per_second: shape.snapshot_mib_per_second,
            started_real_ms: env.unix_ms(),
            device_key: DeviceKey::from_seed(&secrets.device_key),
        };
        fs::create_dir_all(files.path("logs"))?;
        fs::create_dir_all(files.path("secrets"))?;
        for (name, key) in [
            ("pepper", secrets.pepper),
            ("token-keys", secrets.token_key),
            ("sealing-keys", secrets.sealing_key),
            ("voucher-keys", secrets.voucher_key),
            ("device-key", secrets.device_key),
        ] {
            let path = files.path(&format!("secrets/{name}"));
            write_secret(&path, HEXLOWER.encode(&key).as_bytes())?;
        }
        fs::write(files.path("cluster.toml"), files.cluster_toml(shape.shards))?;
        for id in 1..=shape.nodes {
            files.write_node(&files.path(&format!("node-{id}")), &files.node_settings(id))?;
        }
        for number in 1..=shape.gateways {
            files.write_gateway(number)?;
        }
        files.write_certificates()?;
        Ok(files)
    }

    /// The trusted authorities.
    pub(super) fn ca_pem(&self) -> String {
        self.authorities.iter().map(|it| it.cert_pem()).collect()
    }

    /// Writes a new certificate for every process and the operator.
    pub(super) fn write_certificates(&self) -> anyhow::Result<()> {
        fs::write(self.path("ca.pem"), self.ca_pem())?;
        write_secret(
            &self.path("ca.key"),
            self.authorities[0].key_pem().as_bytes(),
        )?;
        for id in 1..=self.node_ports.len() {
            let role = Role::Node(NodeId::new(u64::try_from(id)?));
            self.write_keys(&format!("node-{id}"), &role)?;
        }
        for number in 1..=self.gateway_ports.len() {
            let name = format!("gateway-{number}");
            self.write_keys(&name, &Role::Gateway(name.clone()))?;
        }
        self.write_keys("operator", &Role::operator("harness"))
    }

    pub(super) fn path(&self, below: &str) -> PathBuf {
        self.root.join(below)
    }

    pub(super) fn node_address(&self, id: u16) -> String {
        format!("127.0.0.1:{}", self.node_ports[usize::from(id) - 1])
    }

    pub(super) fn node_listens_at(&self, id: u16) -> String {
        format!("127.0.0.1:{}", self.listen_ports[usize::from(id) - 1])
    }

    pub(super) fn spare_address(&self) -> String {
        format!("127.0.0.1:{}", self.spare_port)
    }

    /// Nodes that join later are spread over the zones as the founders are.
    pub(super) fn zone_of(&self, id: u16) -> u16 {
        let of_zones = |zones: u16| (id - 1) % self.founders * zones / self.founders + 1;
        self.zones.map_or(id, of_zones)
    }

    pub(super) fn gateway_address(&self, number: u16) -> String {
        format!("127.0.0.1:{}", self.gateway_ports[usize::from(number) - 1])
    }

    pub(super) fn public_address(&self, number: u16) -> String {
        format!("127.0.0.1:{}", self.public_ports[usize::from(number) - 1])
    }

    pub(super) fn tills_address(&self, number: u16) -> Option<String> {
        let port = self.till_ports.get(usize::from(number) - 1)?;
        Some(format!("127.0.0.1:{port}"))
    }

    pub(super) fn gateway_addresses(&self) -> Vec<String> {
        let count = u16::try_from(self.gateway_ports.len()).expect("few gateways");
        (1..=count)
            .map(|number| self.gateway_address(number))
            .collect()
    }

    /// Key and certificate for this role.
    pub(super) fn material(&self, role: &Role) -> anyhow::Result<TlsMaterial> {
        let issuer = &self.authorities[0];
        Ok(TlsMaterial {
            ca_pem: self.ca_pem().into_bytes(),
            ..issuer.material(&issuer.issue(role, &[])?)
        })
    }

    /// `cluster.toml` with this number of shards.
    pub(super) fn cluster_toml(&self, shards: u32) -> String {
        let mut text = format!(
            "cluster_id = \"{}\"\nshards = {shards}\npurpose = \"trial\"\n",
            self.cluster_id
        );
        text += &setting("step_pause_ms", self.step_pause_ms);
        text += &setting(
            "replace_silent_nodes_minutes",
            self.replace_silent_nodes_minutes,
        );
        if let Some(ClockOptions { starts_at, speed }) = self.clock {
            let started_real_ms = self.started_real_ms;
            text += &format!(
                "\n[clock]\nstarts_at = \"{starts_at}\"\nstarted_real_ms = {started_real_ms}\nspeed = {speed}\n"
            );
        }
        for id in 1..=self.founders {
            let (address, zone) = (self.node_address(id), self.zone_of(id));
            text += &format!(
                "\n[[initial_nodes]]\nnode_id = {id}\naddress = \"{address}\"\nzone = \"zone-{zone}\"\n"
            );
        }
        text
    }

    pub(super) fn node_settings(&self, id: u16) -> NodeSettings {
        NodeSettings {
            id,
            listen: self.node_listens_at(id),
            advertise: self.node_address(id),
            data_directory: DATA_DIRECTORY,
            metrics_listen: self.node_metrics.get(usize::from(id) - 1).cloned(),
        }
    }

    pub(super) fn write_node(
        &self,
        directory: &Path,
        settings: &NodeSettings,
    ) -> anyhow::Result<()> {
        fs::create_dir_all(directory)?;
        let NodeSettings {
            id,
            listen,
            advertise,
            data_directory,
            metrics_listen,
        } = settings;
        let metrics = metrics_setting(metrics_listen.as_ref());
        let zone = self.zone_of(*id);
        let rate = setting("snapshot_mib_per_second", self.snapshot_mib_per_second);
        let keep = setting("log_keep_seconds", self.log_keep_seconds);
        let text = format!(
            "cluster = \"../cluster.toml\"\nnode_id = {id}\nlisten = \"{listen}\"\nadvertise = \"{advertise}\"\n\
             zone = \"zone-{zone}\"\ndata_dir = \"{data_directory}\"\n{rate}{keep}{metrics}{TLS}"
        );
        Ok(fs::write(directory.join("node.toml"), text)?)
    }

    fn write_gateway(&self, number: u16) -> anyhow::Result<()> {
        let name = format!("gateway-{number}");
        let directory = self.path(&name);
        fs::create_dir_all(&directory)?;
        let address = self.gateway_address(number);
        let public = self.public_address(number);
        let seeds: Vec<String> = self
            .node_ports
            .iter()
            .map(|port| format!("\"127.0.0.1:{port}\""))
            .collect();
        let cluster_id = &self.cluster_id;
        let metrics = metrics_setting(self.gateway_metrics.get(usize::from(number) - 1));
        let mut text = format!(
            "cluster_id = \"{cluster_id}\"\nname = \"{name}\"\nrole = \"all\"\nlisten = \"{address}\"\nseeds = [{}]\n\
             session_lifetime_seconds = 3600\nlookups_per_minute = 60000000\n\
             paper_sales_per_day = 1000000000\npurchases_in_full = true\n\
             {metrics}{TLS}\n[secrets]\npepper = \"../secrets/pepper\"\nvoucher_keys = \"../secrets/voucher-keys\"\n\
             token_keys = \"../secrets/token-keys\"\nsealing_keys = \"../secrets/sealing-keys\"\n\n[public]\nlisten = \"{public}\"\n",
            seeds.join(", ")
        );
        if let Some(tills) = self.tills_address(number) {
            text += &format!("\n[tills]\nlisten = \"{tills}\"\n");
        }
        Ok(fs::write(directory.join("gateway.toml"), text)?)
    }

    fn write_keys(&self, directory: &str, role: &Role) -> anyhow::Result<()> {
        let Issued { cert_pem, key_pem } = self.authorities[0].issue(role, &[])?;
        let directory = self.path(directory);
        fs::create_dir_all(&directory)?;
        fs::write(directory.join("cert.pem"), cert_pem)?;
        write_secret(&directory.join("key.pem"), key_pem.as_bytes())
    }

    /// The context file, for the program's commands.
    pub(super) fn write_context(
        &self,
        program: &str,
        site: &str,
        device: &str,
    ) -> anyhow::Result<PathBuf> {
        let gateways: Vec<String> = self
            .gateway_addresses()
            .iter()
            .map(|address| format!("\"{address}\""))
            .collect();
        let public = self.public_address(1);
        let text = format!(
            "gateways = [{}]\npublic = [\"{public}\"]\nca = \"ca.pem\"\nprogram = \"{program}\"\ntime_zone = \"Asia/Seoul\"\n\
             purpose = \"trial\"\n\n\
             [terminal]\nsite = \"{site}\"\ndevice = \"{device}\"\nkey = \"secrets/device-key\"\n\n\
             [operator]\ncert = \"operator/cert.pem\"\nkey = \"operator/key.pem\"\n",
            gateways.join(", ")
        );
        let path = self.path("context.toml");
        fs::write(&path, text)?;
        Ok(path)
    }
}

const TLS: &str = "\n[tls]\nca = \"../ca.pem\"\ncert = \"cert.pem\"\nkey = \"key.pem\"\n";

/// The program refuses secrets that others can read.
fn write_secret(path: &Path, content: &[u8]) -> anyhow::Result<()> {
    let mut options = fs::OpenOptions::new();
    let mut file = options
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)?;
    Ok(file.write_all(content)?)
}

fn metrics_setting(address: Option<&String>) -> String {
    setting("metrics_listen", address.map(|it| format!("\"{it}\"")))
}

/// A line of TOML; none without a value.
fn setting(key: &str, value: Option<impl std::fmt::Display>) -> String {
    value.map_or(String::new(), |value| format!("{key} = {value}\n"))
}
