//! Moves three nodes and a gateway of a cluster to this machine's loopback interface.

use std::{
    net::{Ipv4Addr, SocketAddr, TcpListener},
    path::{Path, PathBuf},
};

use quorate_common::{exit::Failure, files::Tree};
use quorate_core::limits::REPLICAS;
use quorate_link::Env;
use toml::{Table, Value};

use crate::{
    cluster_dir::{
        CLUSTER_FILE, ClusterDir, MACHINES,
        bundle::{self, Bundle, GATEWAY_FILE, Label, NODE_FILE},
    },
    successor::edit,
};

/// Settings that name other machines, or fit the old ones.
const LEFT_OUT: [&str; 5] = ["caches", "metrics_listen", "proxies", "public", "traces"];

/// Where the processes of a rehearsal are.
pub(super) struct Layout {
    /// The command of each, and its configuration file.
    pub(super) processes: Vec<(&'static str, PathBuf)>,
    pub(super) gateway: SocketAddr,
    pub(super) tills: Option<SocketAddr>,
}

impl Layout {
    /// Also returns the bundles, one for each process. `root`: the rehearsal's directory.
    pub(super) fn of(
        old: &ClusterDir,
        root: &Path,
        env: &Env,
    ) -> Result<(Self, Vec<Bundle>), Failure> {
        let all = Bundle::read_all(&old.bundles()?)?;
        let nodes: Vec<_> = all
            .iter()
            .filter(|it| it.has(NODE_FILE))
            .take(REPLICAS)
            .collect();
        let gateway = all.iter().find(|it| it.has(GATEWAY_FILE));
        let Some(gateway) = gateway.filter(|_| nodes.len() == REPLICAS) else {
            let what = format!("a rehearsal needs the bundles of {REPLICAS} nodes and a gateway");
            return Err(Failure::usage(what)
                .next("without them, `quorate restore --dry-run` checks the archive"));
        };
        let [listen, tills, node_addresses @ ..] = free_addresses::<{ REPLICAS + 2 }>(env)?;
        let mut layout = Self {
            processes: Vec::new(),
            gateway: listen,
            tills: None,
        };
        let mut bundles = Vec::new();
        for (number, (node, address)) in (1..).zip(nodes.iter().zip(node_addresses)) {
            let name = format!("node-{number}");
            bundles.push(moved(node, &name, NODE_FILE, |table| {
                set(table, "listen", address);
                set(table, "advertise", address);
                set(table, "data_dir", "data");
            })?);
            layout.add("node", root, &name);
        }
        bundles.push(moved(gateway, "gateway", GATEWAY_FILE, |table| {
            set(table, "listen", listen);
            set(table, "role", "terminals");
            // Its page would listen on an address of production.
            table.remove("holders");
            if let Some(Value::Table(own)) = table.get_mut("tills") {
                set(own, "listen", tills);
                layout.tills = Some(tills);
            }
        })?);
        layout.add("gateway", root, "gateway");
        Ok((layout, bundles))
    }

    fn add(&mut self, command: &'static str, root: &Path, machine: &str) {
        let bundle = root.join(MACHINES).join(machine);
        let config = bundle.join(format!("{command}.toml"));
        self.processes.push((command, config));
    }
}

/// A bundle with one process of an old one.
fn moved(
    old: &Bundle,
    machine: &str,
    config: &str,
    change: impl FnOnce(&mut Table),
) -> Result<Bundle, Failure> {
    let mut files = Tree::default();
    let names = [config.to_owned(), CLUSTER_FILE.to_owned()].into_iter();
    for name in names.chain(old.named_by(config)) {
        if let Some(content) = old.files.get(&name) {
            files.add(name, content);
        }
    }
    edit(&mut files, Path::new(config), |table| {
        table.retain(|key, _| !LEFT_OUT.contains(&key));
        table.iter_mut().for_each(|(_, value)| localise(value));
        change(table);
    })?;
    let label = Label {
        id: String::new(),
        machine: machine.to_owned(),
        ssh: "localhost".to_owned(),
    };
    Ok(Bundle { label, files })
}

/// Makes paths into the installed bundle relative: this machine may have a bundle of its own there.
fn localise(value: &mut Value) {
    match value {
        Value::String(text) => *text = bundle::name_in_bundle(Path::new(text)),
        Value::Array(values) => values.iter_mut().for_each(localise),
        Value::Table(table) => table.iter_mut().for_each(|(_, value)| localise(value)),
        _ => {}
    }
}

fn set(table: &mut Table, key: &str, value: impl ToString) {
    table.insert(key.to_owned(), value.to_string().into());
}

/// On a loopback address of its own, so that no outgoing connection takes one of the ports before its process has started.
fn free_addresses<const N: usize>(env: &Env) -> Result<[SocketAddr; N], Failure> {
    let [a, b, ..] = env.random_u64().to_le_bytes();
    let host = Ipv4Addr::new(127, a.clamp(1, 254), b, 1);
    let mut listeners = Vec::new();
    let mut addresses = [SocketAddr::from((host, 0)); N];
    for address in &mut addresses {
        let bound = TcpListener::bind(*address).and_then(|it| Ok((it.local_addr()?, it)));
        let (free, listener) = bound
            .map_err(|error| Failure::unexpected(format!("cannot listen on {host}: {error}")))?;
        *address = free;
        listeners.push(listener);
    }
    Ok(addresses)
}
