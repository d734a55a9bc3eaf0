//! A join token: one secret file with everything that a new node needs (`docs/internals/adr/0017`).
//!
//! Invariants: unpacking overwrites no file; the node's configuration is written last, so an interrupted attempt can be repeated.

use std::{
    fs, io,
    net::{SocketAddr, TcpListener},
    path::{Path, PathBuf},
};

use quorate_common::{exit::Failure, keys};
use serde::{Deserialize, Serialize};
use zeroize::{Zeroize as _, Zeroizing};

use super::{
    cluster::{ClusterFile, NodeEntry},
    inventory::{NODE_METRICS_PORT, NODE_PORT},
    node::NodeFile,
    tls::TlsFiles,
};
use crate::config;

/// Fields without a comment are as in [`NodeFile`].
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct JoinToken {
    /// The id of the new node.
    pub node_id: u64,
    /// The address that it binds.
    pub listen: SocketAddr,
    /// The `host:port` at which other nodes reach it.
    pub advertise: String,
    /// Its failure domain.
    pub zone: String,
    /// Where it serves metrics, if the operator has said so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metrics_listen: Option<SocketAddr>,
    /// The directory of its data.
    pub data_dir: PathBuf,
    /// Members that it asks to let it join.
    pub seeds: Vec<NodeEntry>,
    /// The contents of `cluster.toml`.
    pub cluster: ClusterFile,
    /// Last in the file, so that one which is cut off cannot be parsed.
    pub tls: TlsTexts,
}

/// The contents of [`TlsFiles`].
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TlsTexts {
    /// The trusted authorities, as PEM.
    pub ca: String,
    /// The node's certificate, as PEM.
    pub cert: String,
    /// The node's private key, as PEM.
    pub key: String,
}

impl Drop for TlsTexts {
    fn drop(&mut self) {
        self.key.zeroize();
    }
}

impl JoinToken {
    /// Writes the token into a new private file.
    pub fn write(&self, path: &Path) -> Result<(), Failure> {
        create(path, &to_toml(self)?)
    }

    /// Writes the node's configuration to `config`, and its other files beside it. Does nothing if that was done before; the
    /// token may then have been deleted.
    pub fn unpack(token: &Path, config: &Path) -> Result<(), Failure> {
        if !config.exists() {
            return Self::read(token)?.create_files(config);
        }
        let node = config::load::<NodeFile>(config)?;
        if token.exists()
            && Self::read(token)?.tls.cert.as_bytes() != node.value.tls.read(&node)?.cert_pem
        {
            let what = format!(
                "{} exists, with another certificate than that of the token",
                config.display()
            );
            let next = "to use the token, name a file in a new directory with --config; to use this file, leave out --join";
            return Err(Failure::usage(what).next(next));
        }
        Ok(())
    }

    fn read(path: &Path) -> Result<Self, Failure> {
        // The parser's message could quote the key.
        toml::from_slice(&keys::read_secret(path)?).map_err(|_| {
            Failure::usage(format!("{} is not a complete join token", path.display()))
                .next("copy the file that `quorate admin node add` has written")
        })
    }

    fn create_files(self, config: &Path) -> Result<(), Failure> {
        let node = NodeFile {
            cluster: "cluster.toml".into(),
            node_id: self.node_id,
            listen: self.listen,
            advertise: self.advertise,
            zone: self.zone,
            metrics_listen: self
                .metrics_listen
                .or_else(|| usual_metrics_address(self.listen)),
            data_dir: self.data_dir,
            snapshot_mib_per_second: None,
            log_keep_seconds: None,
            caches: None,
            seeds: self.seeds,
            traces: None,
            tls: TlsFiles {
                ca: "ca.pem".into(),
                cert: "node.pem".into(),
                key: "node.key".into(),
            },
        };
        for (name, text) in [
            (&node.cluster, &*to_toml(&self.cluster)?),
            (&node.tls.ca, &self.tls.ca),
            (&node.tls.cert, &self.tls.cert),
            (&node.tls.key, &self.tls.key),
        ] {
            create(&config.with_file_name(name), text)?;
        }
        create(config, &to_toml(&node)?)
    }
}

/// As far above the node's port as with the usual ports. `None` if it is in use: the node must start all the same.
fn usual_metrics_address(listen: SocketAddr) -> Option<SocketAddr> {
    let port = listen.port().checked_add(NODE_METRICS_PORT - NODE_PORT);
    let address = port.map(|port| SocketAddr::new(listen.ip(), port));
    let address = address.filter(|address| TcpListener::bind(address).is_ok());
    if address.is_none() {
        tracing::warn!("the usual port for metrics is not free: set `metrics_listen` in node.toml");
    }
    address
}

fn to_toml(value: &impl Serialize) -> Result<Zeroizing<String>, Failure> {
    let text = toml::to_string(value).map(Zeroizing::new);
    text.map_err(|error| Failure::unexpected(format!("cannot write TOML: {error}")))
}

/// Creates a private file and its directory, unless it exists with this text.
fn create(path: &Path, text: &str) -> Result<(), Failure> {
    if fs::read(path).is_ok_and(|found| *Zeroizing::new(found) == text.as_bytes()) {
        return Ok(());
    }
    let directory = path.parent().map_or(Ok(()), fs::create_dir_all);
    let written = directory.and_then(|()| keys::write_secret(path, text.as_bytes()));
    written.map_err(|error| {
        let failure = Failure::usage(format!("cannot write {}: {error}", path.display()));
        match error.kind() {
            io::ErrorKind::AlreadyExists => {
                failure.next("choose another path; nothing was overwritten")
            }
            _ => failure,
        }
    })
}
