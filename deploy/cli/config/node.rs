//! `node.toml`: one node process.

use std::{
    net::SocketAddr,
    num::{NonZeroU16, NonZeroU64},
    path::PathBuf,
    time::Duration,
};

use quorate_core::version::SUPPORTED;
use quorate_node::{NodeConfig, StorageTuning};
use quorate_proto::ids::NodeId;
use serde::{Deserialize, Serialize};

use super::{
    cluster::{ClusterFile, NodeEntry},
    error::ConfigError,
    file::{self, Loaded},
    keys::TlsFiles,
};

const MIB: NonZeroU64 = NonZeroU64::new(1 << 20).expect("not zero");

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeFile {
    /// The cluster's file, `cluster.toml`.
    pub(crate) cluster: PathBuf,
    /// The node's id, as in its certificate.
    pub(crate) node_id: u64,
    /// Where it accepts connections of other nodes and of gateways.
    pub(crate) listen: SocketAddr,
    /// `host:port` at which other nodes and gateways reach it.
    pub(crate) advertise: String,
    /// Its failure domain: a rack, a room, a data centre. The replicas of a shard are placed in different zones.
    pub(crate) zone: String,
    /// Where metrics are served, over plain HTTP. Choose an address that only operators reach. Default: not served.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) metrics_listen: Option<SocketAddr>,
    /// The node's data. One process at a time uses it. Every sale waits for this disk to sync.
    pub(crate) data_dir: PathBuf,
    /// The rate at which the node sends snapshots. A higher one restores a lost replica sooner, and leaves less for
    /// sales. Default: `SNAPSHOT_BYTES_PER_SECOND`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) snapshot_mib_per_second: Option<NonZeroU16>,
    /// How long durable entries stay in the logs. A node that was down for less than this needs no snapshot. Default:
    /// `LOG_KEEP_TIME`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) log_keep_seconds: Option<u32>,
    /// Nodes through which this one finds the cluster, besides the initial ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) seeds: Vec<NodeEntry>,
    /// Its certificate. The files can be replaced while it runs.
    pub(crate) tls: TlsFiles,
}

impl Loaded<NodeFile> {
    /// `bootstrap`: forms a new cluster with the other initial nodes instead of joining one.
    pub(crate) fn to_config(&self, bootstrap: bool) -> Result<NodeConfig, ConfigError> {
        let file = &self.value;
        let cluster = file::load::<ClusterFile>(&self.resolve(&file.cluster))?.value;
        Ok(NodeConfig {
            cluster: cluster.into(),
            node_id: NodeId::new(file.node_id),
            listen: file.listen,
            advertise: file.advertise.clone(),
            seeds: file
                .seeds
                .iter()
                .map(|seed| (NodeId::new(seed.node_id), seed.address.clone()))
                .collect(),
            metrics_listen: file.metrics_listen,
            zone: file.zone.clone(),
            data_dir: self.resolve(&file.data_dir),
            bootstrap,
            tls: file.tls.read(self)?.into(),
            storage: StorageTuning::default(),
            snapshot_bytes_per_second: file
                .snapshot_mib_per_second
                .map(|mib| MIB.saturating_mul(mib.into())),
            log_keep_time: file
                .log_keep_seconds
                .map(|seconds| Duration::from_secs(seconds.into())),
            supported: SUPPORTED,
        })
    }
}
