//! Writes the files of a new local cluster: configuration, certificates, secrets, keys. The context file, which makes the
//! directory usable, is the last.

use std::{
    fs,
    num::NonZeroU16,
    path::{Path, PathBuf},
};

use quorate_client::{
    DeviceKey,
    context::{ContextFile, OperatorEntry, PurposeName, TerminalEntry},
};
use quorate_link::{Env, Role, SealingSecret, certs::CertificateAuthority};
use quorate_proto::ids::NodeId;
use quorate_setup::{
    cluster_dir::secrets::random_key,
    config::{
        cluster::{ClusterFile, NodeEntry},
        gateway::{GatewayFile, PublicFile, RoleName, SecretFiles, TillsFile},
        node::NodeFile,
        tls::TlsFiles,
    },
};
use quorate_shell::{exit::Failure, keys};
use quorate_workload::examples;
use serde::Serialize;
use zeroize::Zeroizing;

use super::{
    checklist::Checklist,
    directory::cannot_write,
    example,
    invented::sites,
    layout::{CLUSTER_ID, Layout, ProcessId},
    programs::OtherProgram,
};

/// A node's data, relative to its configuration.
pub(super) const DATA_DIR: &str = "data";

/// The places that the public page finds, relative to the cluster's directory.
pub(super) const LANDMARKS_FILE: &str = "landmarks.csv";

/// The gateways' secret key for slips, relative to the cluster's directory.
pub(crate) const SEALING_KEYS_FILE: &str = "secrets/sealing-keys";

/// All nodes and their clients share one machine.
const SNAPSHOT_MIB_PER_SECOND: NonZeroU16 = NonZeroU16::new(4).expect("not zero");

/// Open connections of one gateway, of terminals and of the public. With its other files these are fewer than the 4,096
/// that some systems allow.
const TERMINALS_MAX: usize = 2560;
const PUBLIC_CONNECTIONS_MAX: usize = 512;

/// A new cluster whose shape names another program needs `other`.
pub(crate) fn prepare(
    layout: &Layout,
    is_new: bool,
    other: Option<&OtherProgram>,
    checklist: &Checklist,
    env: &Env,
) -> Result<(), Failure> {
    let root = layout.root.display();
    if !is_new {
        checklist.done(&format!("data of an earlier demo in {root}"));
        let stored = fs::read_to_string(layout.program_file());
        if other.is_some_and(|other| stored.is_ok_and(|text| text != other.text)) {
            checklist.note("the program has changed since then: use `quorate admin program apply`, or start with --fresh");
        }
        return Ok(());
    }
    let authority = CertificateAuthority::new(CLUSTER_ID)?;
    let ca = layout.path("ca");
    make_dir(&ca)?;
    write(&ca.join("ca.pem"), authority.cert_pem())?;
    write_secret(&ca.join("ca.key"), authority.key_pem().as_bytes())?;
    secrets(layout, env)?;
    write_toml(
        &layout.cluster_file(),
        "The cluster: the same file at every node.",
        &cluster(layout),
    )?;
    for who in layout.nodes() {
        node(layout, who, &authority)?;
    }
    for who in layout.gateways() {
        gateway(layout, who, &authority)?;
    }
    let operator = layout.path("operator");
    issue(&operator, "operator", &Role::operator("demo"), &authority)?;
    let mut context = context(layout);
    if let Some(OtherProgram { program, text }) = other {
        write(&layout.program_file(), text)?;
        write(&layout.sites_file(), &sites::sites(program))?;
        write(&layout.path(LANDMARKS_FILE), &sites::landmarks(program))?;
        program.time_zone().clone_into(&mut context.time_zone);
        let scheme = examples::scheme(program).or_else(|| program.id_scheme_names().next());
        context.id_scheme = scheme.map_or(context.id_scheme, str::to_owned);
    } else {
        write(&layout.program_file(), layout.shape.program.text())?;
        write(&layout.sites_file(), example::SITES)?;
        write_landmarks(&layout.root)?;
    }
    write_toml(
        &layout.context_file(),
        "The cluster and the identities of the commands.",
        &context,
    )?;
    checklist.done(&format!(
        "new directory {root}: keys, certificates, configuration"
    ));
    Ok(())
}

fn secrets(layout: &Layout, env: &Env) -> Result<(), Failure> {
    make_dir(&layout.path("secrets"))?;
    make_dir(&layout.path("terminal"))?;
    let sealing = random_key(env);
    let public = *SealingSecret::from_bytes(&sealing).public().public();
    for (path, key) in [
        (layout.path("secrets/pepper"), random_key(env)),
        (layout.path("secrets/token-keys"), random_key(env)),
        (layout.path(SEALING_KEYS_FILE), sealing),
        (layout.path("secrets/voucher-keys"), random_key(env)),
        (layout.path("secrets/card-keys"), random_key(env)),
        (layout.path("terminal/sealing.pub"), Zeroizing::new(public)),
        (
            layout.path("terminal/device.key"),
            DeviceKey::generate(env).seed(),
        ),
    ] {
        keys::write_key(&path, &key).map_err(|error| cannot_write(&path, &error))?;
    }
    Ok(())
}

fn cluster(layout: &Layout) -> ClusterFile {
    let node = |who: ProcessId| NodeEntry {
        node_id: who.number().into(),
        address: layout.address(who),
        zone: zone(who),
    };
    ClusterFile {
        cluster_id: CLUSTER_ID.to_owned(),
        shards: layout.shape.shards,
        purpose: PurposeName::Trial,
        initial_nodes: layout.nodes().map(node).collect(),
        replace_silent_nodes_minutes: None,
        step_pause_ms: None,
        split_above_mib: None,
        split_above_sales_per_second: None,
        clock: layout.shape.clock,
    }
}

fn node(layout: &Layout, who: ProcessId, ca: &CertificateAuthority) -> Result<(), Failure> {
    let node_id = who.number().into();
    let role = Role::Node(NodeId::new(node_id));
    let tls = issue(&layout.directory(who), who.kind(), &role, ca)?;
    let file = NodeFile {
        metrics_listen: None,
        cluster: "../cluster.toml".into(),
        node_id,
        listen: loopback(layout.port(who)),
        advertise: layout.address(who),
        zone: zone(who),
        data_dir: DATA_DIR.into(),
        snapshot_mib_per_second: Some(SNAPSHOT_MIB_PER_SECOND),
        log_keep_seconds: None,
        caches: None,
        seeds: Vec::new(),
        tls,
        traces: None,
    };
    write_toml(&layout.config_file(who), "One node.", &file)
}

fn gateway(layout: &Layout, who: ProcessId, ca: &CertificateAuthority) -> Result<(), Failure> {
    let role = Role::Gateway(who.name());
    let tls = issue(&layout.directory(who), who.kind(), &role, ca)?;
    write_gateway(&layout.config_file(who), &gateway_file(layout, who, tls))
}

pub(super) fn gateway_file(layout: &Layout, who: ProcessId, tls: TlsFiles) -> GatewayFile {
    let is_for_load = !layout.shape.has_production_limits;
    GatewayFile {
        cluster_id: CLUSTER_ID.to_owned(),
        name: who.name(),
        role: Some(RoleName::All),
        listen: Some(loopback(layout.port(who))),
        connections_max: Some(TERMINALS_MAX),
        metrics_listen: None,
        seeds: layout.nodes().map(|node| layout.address(node)).collect(),
        session_lifetime_seconds: 12 * 3600,
        // `quorate load` has few terminals at high rates.
        lookups_per_minute: is_for_load.then_some(quorate_gateway::LOOKUPS_PER_MINUTE_MAX),
        paper_sales_per_day: is_for_load.then_some(quorate_gateway::PAPER_SALES_PER_DAY_MAX),
        // `quorate load --history` needs the request id of every sale.
        purchases_in_full: is_for_load,
        tls,
        secrets: Some(SecretFiles {
            pepper: "../secrets/pepper".into(),
            token_keys: Some("../secrets/token-keys".into()),
            sealing_keys: "../secrets/sealing-keys".into(),
            voucher_keys: Some("../secrets/voucher-keys".into()),
            card_keys: Some("../secrets/card-keys".into()),
            token_key: None,
            older_sealing_keys: Vec::new(),
        }),
        tills: Some(TillsFile {
            listen: loopback(layout.tills_port(who)),
            behind_tls_proxy: false,
        }),
        public: Some(PublicFile {
            listen: loopback(layout.public_port(who)),
            product: None,
            connections_max: Some(PUBLIC_CONNECTIONS_MAX),
            levels_only: false,
            landmarks: Some(Path::new("..").join(LANDMARKS_FILE)),
            map: None,
        }),
        proxies: None,
        traces: None,
    }
}

pub(super) fn write_gateway(path: &Path, file: &GatewayFile) -> Result<(), Failure> {
    write_toml(path, "One gateway.", file)
}

pub(super) fn write_landmarks(root: &Path) -> Result<(), Failure> {
    write(&root.join(LANDMARKS_FILE), example::LANDMARKS)
}

/// Writes a context for the terminal alone, which calls these gateways, and returns its path. Its directory has every file that
/// it names.
pub(crate) fn terminal_context(layout: &Layout, gateways: Vec<String>) -> Result<PathBuf, Failure> {
    let (path, ca) = (
        layout.path("terminal/context.toml"),
        layout.path("terminal/ca.pem"),
    );
    fs::copy(layout.path("ca/ca.pem"), &ca).map_err(|error| cannot_write(&ca, &error))?;
    let file = ContextFile {
        gateways,
        public: Vec::new(),
        ca: "ca.pem".into(),
        terminal: Some(TerminalEntry {
            site: example::SITE.to_owned(),
            device: example::DEVICE.to_owned(),
            key: "device.key".into(),
            sealing_key: Some("sealing.pub".into()),
            journal: Some("slips.journal".into()),
        }),
        operator: None,
        ..context(layout)
    };
    write_toml(
        &path,
        "The gateways and the identity of one terminal.",
        &file,
    )?;
    Ok(path)
}

fn context(layout: &Layout) -> ContextFile {
    let gateways = layout.gateways().map(|who| layout.address(who));
    let public = layout.gateways().map(|who| layout.public_address(who));
    ContextFile {
        gateways: gateways.collect(),
        public: public.collect(),
        ca: "ca/ca.pem".into(),
        program: layout.shape.program_id().to_owned(),
        time_zone: example::TIME_ZONE.to_owned(),
        id_scheme: quorate_client::NationalId::KR_RRN.to_owned(),
        purpose: Some(PurposeName::Trial),
        clock: layout.shape.clock,
        terminal: Some(TerminalEntry {
            site: example::SITE.to_owned(),
            device: example::DEVICE.to_owned(),
            key: "terminal/device.key".into(),
            sealing_key: Some("terminal/sealing.pub".into()),
            journal: None,
        }),
        operator: Some(OperatorEntry {
            cert: "operator/operator.pem".into(),
            key: "operator/operator.key".into(),
        }),
    }
}

/// A certificate in a directory of its owner: `NAME.pem` and `NAME.key`.
fn issue(
    directory: &Path,
    name: &str,
    role: &Role,
    authority: &CertificateAuthority,
) -> Result<TlsFiles, Failure> {
    make_dir(directory)?;
    let issued = authority.issue(role, &[])?;
    let (cert, key) = (format!("{name}.pem"), format!("{name}.key"));
    write(&directory.join(&cert), &issued.cert_pem)?;
    write_secret(&directory.join(&key), issued.key_pem.as_bytes())?;
    Ok(TlsFiles {
        ca: "../ca/ca.pem".into(),
        cert: cert.into(),
        key: key.into(),
    })
}

const fn loopback(port: u16) -> std::net::SocketAddr {
    std::net::SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), port)
}

/// Each node is a zone of its own, so that any one may fail.
fn zone(node: ProcessId) -> String {
    format!("zone-{}", node.number())
}

fn make_dir(path: &Path) -> Result<(), Failure> {
    fs::create_dir_all(path).map_err(|error| cannot_write(path, &error))
}

fn write(path: &Path, text: &str) -> Result<(), Failure> {
    fs::write(path, text).map_err(|error| cannot_write(path, &error))
}

fn write_secret(path: &Path, content: &[u8]) -> Result<(), Failure> {
    keys::write_secret(path, content).map_err(|error| cannot_write(path, &error))
}

fn write_toml<T: Serialize>(path: &Path, about: &str, value: &T) -> Result<(), Failure> {
    let text = toml::to_string(value)
        .map_err(|error| Failure::unexpected(format!("cannot write TOML: {error}")))?;
    write(path, &format!("# {about}\n\n{text}"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_setup::config;
    use quorate_shell::{
        context_file, sites_file,
        ui::output::{Format, Output},
    };

    use super::*;
    use crate::local_cluster::layout::Shape;

    #[test]
    fn the_written_files_are_valid() {
        let root = tempfile::tempdir().unwrap();
        let layout = Layout::new(root.path(), Shape::default());
        let checklist = Checklist::new(Output::new(Format::Json, true));
        prepare(&layout, true, None, &checklist, &Env::system()).unwrap();
        for who in layout.nodes() {
            let node = config::load::<NodeFile>(&layout.config_file(who)).unwrap();
            node.to_config(true).unwrap().cluster.validate().unwrap();
        }
        let path = layout.config_file(ProcessId::Gateway(1));
        config::load::<GatewayFile>(&path)
            .unwrap()
            .to_config(None)
            .unwrap();
        let context = context_file::load(&layout.context_file()).unwrap();
        context.terminal().unwrap();
        context.operator().unwrap();
        context.program().unwrap();
        let program = quorate_policy::load(&layout.program_file()).unwrap();
        assert_eq!(program.rules()[0].limit, 2);
        let sites = sites_file::read(&layout.sites_file()).unwrap();
        assert_eq!((sites.sites.len(), sites.bad_rows.len()), (35, 0));
        assert_eq!(sites.sites[0].code.as_str(), example::SITE);
    }
}
