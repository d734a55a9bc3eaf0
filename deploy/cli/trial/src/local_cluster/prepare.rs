//! Writes the files of a new local cluster: configuration, certificates, secrets, keys. The context file, which makes the
//! directory usable, is the last.

use std::{
    fs,
    path::{Path, PathBuf},
};

use quorate_client::{
    DeviceKey,
    context::{ContextFile, TerminalEntry},
};
use quorate_common::{
    exit::Failure,
    files::{self, Tree},
};
use quorate_gateway::LOOKUPS_PER_MINUTE_MAX;
use quorate_link::{Env, IntegrationRole, certs::CertificateAuthority};
use quorate_setup::{
    cluster_dir::{
        authority,
        secrets::{self, Secrets},
    },
    config::{
        cluster::ClusterFile,
        gateway::{GatewayFile, PublicFile, TillsFile},
        node::NodeFile,
    },
    local_files::{self, LocalFiles},
};
use quorate_workload::examples;

use super::{
    checklist::Checklist,
    example,
    invented::sites,
    layout::{CLUSTER_ID, Layout, ProcessId},
    programs::OtherProgram,
};

/// The places that the public page finds, relative to the cluster's directory.
pub(super) const LANDMARKS_FILE: &str = "landmarks.csv";

/// The gateways' secret key for slips, relative to the cluster's directory.
pub(crate) const SEALING_KEYS_FILE: &str = "secrets/sealing-keys";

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
            checklist.note("the program has changed since then: use `quorate admin program apply`, or start over with `quorate demo --fresh`");
        }
        return add_integrations(layout);
    }
    servers_and_terminal(layout, env)?.write_into(&layout.root)?;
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
    write(&layout.context_file(), &local_files::text(&context))?;
    add_integrations(layout)?;
    checklist.done(&format!(
        "new directory {root}: keys, certificates, configuration"
    ));
    Ok(())
}

/// Writes the directories of connected systems that the demo lacks, as one of an earlier release does.
fn add_integrations(layout: &Layout) -> Result<(), Failure> {
    for role in [
        IntegrationRole::Feed,
        IntegrationRole::Holders,
        IntegrationRole::Registration,
    ] {
        let home = layout.path(local_files::integration_dir(role));
        let names = ["context.toml", "integration.key", "integration.pem"];
        if names.iter().all(|name| home.join(name).exists()) {
            continue;
        }
        let trusted = quorate_common::config_file::read_text(&layout.path("ca/ca.pem"))?;
        let issuer = authority::with_key(CLUSTER_ID, &trusted, &layout.path("ca/ca.key"))?;
        let template = quorate_common::context_file::load(&layout.context_file())?.value;
        local_files::integration(role, &issuer, &template)?.write_into(&layout.root)?;
    }
    Ok(())
}

/// The configuration, certificates and keys of the servers, the operator and the terminal.
fn servers_and_terminal(layout: &Layout, env: &Env) -> Result<Tree, Failure> {
    let (files, secrets) = (files_of(layout), Secrets::generate(env));
    let mut tree = files.configuration(&secrets);
    let authority = CertificateAuthority::new(CLUSTER_ID)?;
    tree.add_tree(Path::new(""), files.certificates(&authority, &[])?);
    tree.add("terminal/sealing.pub", secrets.sealing_public());
    let device_key = DeviceKey::generate(env).seed();
    tree.add("terminal/device.key", secrets::text_of(&[device_key]));
    Ok(tree)
}

fn files_of(layout: &Layout) -> LocalFiles {
    let nodes = node_files(layout);
    LocalFiles {
        cluster: ClusterFile {
            clock: layout.shape.clock,
            replicas: layout.shape.replicas.map(u32::from),
            ..local_files::cluster(CLUSTER_ID, layout.shape.shards, &nodes)
        },
        nodes,
        gateways: layout
            .gateways()
            .map(|who| gateway_file(layout, who))
            .collect(),
        operator: "demo",
    }
}

/// Each node is a zone of its own, so that any one may fail.
fn node_files(layout: &Layout) -> Vec<NodeFile> {
    let file = |who: ProcessId| local_files::node(who.number(), who.number(), layout.port(who));
    layout.nodes().map(file).collect()
}

pub(super) fn gateway_file(layout: &Layout, who: ProcessId) -> GatewayFile {
    let (port, public_port) = (layout.port(who), layout.public_port(who));
    let seeds = node_files(layout);
    let mut file = local_files::gateway(CLUSTER_ID, who.number(), port, public_port, &seeds);
    if !layout.shape.has_production_limits {
        // A sale is a look-up until it is granted, and `quorate load` has hundreds in flight at one terminal.
        file.lookups_per_minute = Some(LOOKUPS_PER_MINUTE_MAX);
    }
    GatewayFile {
        connections_max: Some(TERMINALS_MAX),
        tills: Some(TillsFile {
            listen: local_files::loopback(layout.tills_port(who)),
            behind_tls_proxy: false,
        }),
        public: file.public.map(|public| PublicFile {
            connections_max: Some(PUBLIC_CONNECTIONS_MAX),
            landmarks: Some(Path::new("..").join(LANDMARKS_FILE)),
            ..public
        }),
        ..file
    }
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
    let trusted = quorate_common::config_file::read_text(&layout.path("ca/ca.pem"))?;
    write(&ca, &authority::certificates_only(&trusted))?;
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
    write(&path, &local_files::text(&file))?;
    Ok(path)
}

fn context(layout: &Layout) -> ContextFile {
    ContextFile {
        program: layout.shape.program_id().to_owned(),
        time_zone: example::TIME_ZONE.to_owned(),
        terminal: Some(TerminalEntry {
            site: example::SITE.to_owned(),
            device: example::DEVICE.to_owned(),
            key: "terminal/device.key".into(),
            sealing_key: Some("terminal/sealing.pub".into()),
            journal: None,
        }),
        ..files_of(layout).context()
    }
}

pub(super) fn write(path: &Path, text: &str) -> Result<(), Failure> {
    files::replace(path, text.as_bytes())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_common::{
        context_file, sites_file,
        ui::output::{Format, Output},
    };
    use quorate_setup::config;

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
        let mut gateway = config::load::<GatewayFile>(&path).unwrap();
        assert!(gateway.to_config(None).unwrap().public.is_some());
        assert!(!gateway.value.purchases_in_full && gateway.value.paper_sales_per_day.is_none());
        // A gateway with the secrets serves the public only if its role says so.
        gateway.value.role = None;
        assert!(gateway.to_config(None).is_err());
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
