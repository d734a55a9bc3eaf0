//! The configuration of a node, a gateway, an archiver or a console, whichever a file holds.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
};

use quorate_common::config_file::ConfigError;

use super::{
    Loaded, archiver::ArchiverFile, console::ConsoleFile, gateway::GatewayFile, load,
    node::NodeFile,
};

/// The files that the systemd units name.
const INSTALLED: [&str; 5] = [
    "/etc/quorate/node.toml",
    "/etc/quorate/gateway.toml",
    "/etc/quorate/public-gateway.toml",
    "/etc/quorate/archiver.toml",
    "/etc/quorate/console.toml",
];

/// The file of one process.
pub enum ServerFile {
    /// A `node.toml`.
    Node(Box<Loaded<NodeFile>>),
    /// A `gateway.toml`.
    Gateway(Box<Loaded<GatewayFile>>),
    /// An `archiver.toml`.
    Archiver(Box<Loaded<ArchiverFile>>),
    /// A `console.toml`.
    Console(Box<Loaded<ConsoleFile>>),
}

impl ServerFile {
    /// Reads a file of any kind, and tells the kind by its keys.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let keys = load::<toml::Table>(path)?;
        let has_any = |names: &[&str]| names.iter().any(|name| keys.value.contains_key(*name));
        if has_any(&["node_id", "data_dir"]) {
            Ok(Self::Node(Box::new(load(path)?)))
        } else if has_any(&["name", "seeds"]) {
            Ok(Self::Gateway(Box::new(load(path)?)))
        } else if has_any(&["url", "provider"]) {
            Ok(Self::Console(Box::new(load(path)?)))
        } else if has_any(&["place", "context"]) {
            Ok(Self::Archiver(Box::new(load(path)?)))
        } else {
            Err(keys
                .invalid("this is neither a node's configuration nor a gateway's, an archiver's or a console's"))
        }
    }

    /// Where the server publishes its metrics, if anywhere.
    pub fn metrics_listen(&self) -> Option<SocketAddr> {
        match self {
            Self::Node(file) => file.value.metrics_listen,
            Self::Gateway(file) => file.value.metrics_listen,
            Self::Archiver(file) => file.value.metrics_listen,
            Self::Console(_) => None,
        }
    }
}

/// The files in `named`, or else those that are installed on this machine. One that this user may not look for counts as installed.
pub fn named_or_installed(named: Vec<PathBuf>) -> Vec<PathBuf> {
    if !named.is_empty() {
        return named;
    }
    let installed = INSTALLED.iter().map(PathBuf::from);
    installed
        .filter(|path| path.try_exists().unwrap_or(true))
        .collect()
}
