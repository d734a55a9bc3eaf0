//! `node.toml`: one node process.

use std::{
    net::SocketAddr,
    num::{NonZeroU16, NonZeroU64},
    path::PathBuf,
    time::Duration,
};

use quorate_common::config_file::ConfigError;
use quorate_core::version::SUPPORTED;
use quorate_link::trace::Tracer;
use quorate_node::{NodeConfig, StorageTuning};
use quorate_proto::ids::NodeId;
use serde::{Deserialize, Serialize};

use super::{
    Loaded,
    cluster::{ClusterFile, NodeEntry},
    tls::TlsFiles,
    traces::{NodeTracesFile, TracesConfig},
};
use crate::{config, resources};

const MIB: NonZeroU64 = NonZeroU64::new(1 << 20).expect("not zero");

/// The keys of `node.toml`.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct NodeFile {
    /// The cluster's file, `cluster.toml`.
    pub cluster: PathBuf,
    /// The node's id, as in its certificate.
    pub node_id: u64,
    /// Where it accepts connections of other nodes and of gateways.
    pub listen: SocketAddr,
    /// `host:port` at which other nodes and gateways reach it.
    pub advertise: String,
    /// Its failure domain: a rack, a room, a data centre. The replicas of a shard are placed in different zones.
    pub zone: String,
    /// Where metrics are served, over plain HTTP. Choose an address that only operators reach. Default: not served.
    pub metrics_listen: Option<SocketAddr>,
    /// The node's data. One process at a time uses it. Every sale waits for this disk to sync.
    pub data_dir: PathBuf,
    /// The rate at which the node sends snapshots. A higher one restores a lost replica sooner, and leaves less for
    /// sales. Default: `SNAPSHOT_BYTES_PER_SECOND`.
    pub snapshot_mib_per_second: Option<NonZeroU16>,
    /// How long durable entries stay in the logs. A node that was down for less than this needs no snapshot. Default:
    /// `LOG_KEEP_TIME`.
    pub log_keep_seconds: Option<u32>,
    /// Nodes through which this one finds the cluster, besides the initial ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub seeds: Vec<NodeEntry>,
    /// The sizes of its caches. Default: they fit the memory of its container or machine.
    pub caches: Option<CachesFile>,
    /// Its certificate. The files can be replaced while it runs.
    pub tls: TlsFiles,
    /// Its spans of the calls that gateways have sampled. Default: off.
    pub traces: Option<NodeTracesFile>,
}

/// The caches and write buffers of a node.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct CachesFile {
    /// Decompressed blocks of tables. Default: `BLOCK_CACHE_BYTES`, or less with little memory.
    pub(crate) block_cache_mib: Option<NonZeroU16>,
    /// A write buffer of the state; there are up to `STATE_BUFFERS`. Default: `WRITE_BUFFER_BYTES`, or less with little memory.
    pub(crate) state_buffer_mib: Option<NonZeroU16>,
    /// A write buffer of the log; there are up to `LOG_BUFFERS`. Default: `WRITE_BUFFER_BYTES`, or less with little memory.
    pub(crate) log_buffer_mib: Option<NonZeroU16>,
    /// Recent log entries of all shards, for followers that are slightly behind. Default: `LOG_CACHES_BYTES`, or less with
    /// little memory.
    pub(crate) log_caches_mib: Option<NonZeroU16>,
}

impl CachesFile {
    /// The configured sizes, and for the others those that fit into this much memory.
    pub(crate) fn to_tuning(self, memory_bytes: Option<usize>) -> StorageTuning {
        let fitted = memory_bytes.map_or_else(StorageTuning::default, StorageTuning::for_memory);
        let bytes = |mib: Option<NonZeroU16>, default| {
            mib.map_or(default, |mib| usize::from(mib.get()) << 20)
        };
        StorageTuning {
            block_cache_bytes: bytes(self.block_cache_mib, fitted.block_cache_bytes),
            state_buffer_bytes: bytes(self.state_buffer_mib, fitted.state_buffer_bytes),
            log_buffer_bytes: bytes(self.log_buffer_mib, fitted.log_buffer_bytes),
            log_caches_bytes: bytes(self.log_caches_mib, fitted.log_caches_bytes),
        }
    }
}

impl Loaded<NodeFile> {
    /// `None`: tracing is off.
    pub fn traces(&self) -> Result<Option<TracesConfig>, ConfigError> {
        let section = self.value.traces.as_ref();
        section.map(|section| section.checked(self)).transpose()
    }

    /// `bootstrap`: forms a new cluster with the other initial nodes instead of joining one.
    pub fn to_config(&self, bootstrap: bool) -> Result<NodeConfig, ConfigError> {
        let file = &self.value;
        let cluster = config::load::<ClusterFile>(&self.resolve(&file.cluster))?.value;
        // Only checked here: `quorate node` starts the tracer.
        self.traces()?;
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
            migrate: false,
            tls: file.tls.read(self)?.into(),
            storage: file
                .caches
                .unwrap_or_default()
                .to_tuning(resources::memory_bytes()),
            snapshot_bytes_per_second: file
                .snapshot_mib_per_second
                .map(|mib| MIB.saturating_mul(mib.into())),
            log_keep_time: file
                .log_keep_seconds
                .map(|seconds| Duration::from_secs(seconds.into())),
            supported: SUPPORTED,
            tracer: Tracer::default(),
        })
    }
}
