//! `cluster.toml`: the configuration of the cluster, identical at every node. Nodes compare its fingerprint when they join.

use std::{num::NonZeroU64, time::Duration};

use quorate_client::context::{ClockEntry, PurposeName};
use quorate_node::{ClusterConfig, InitialNode, Purpose, ShardLimits};
use quorate_proto::{
    ids::NodeId,
    placement::{GoalChange, PlacementGoal},
};
use serde::{Deserialize, Serialize};

/// The keys of `cluster.toml`.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterFile {
    /// The name of the cluster: at most 64 ASCII letters, digits and '-'. Every certificate contains it.
    pub cluster_id: String,
    /// Data shards with which the cluster starts, 1 to `SHARDS_MAX`. It grows by splitting them.
    pub shards: u32,
    /// What the cluster is for.
    #[serde(default)]
    pub purpose: PurposeName,
    /// The nodes that form the cluster, at least `REPLICAS`.
    pub initial_nodes: Vec<NodeEntry>,
    /// Replicas of each shard, 3 or 5. It counts only until the cluster has a placement goal; `quorate admin placement` changes that.
    /// Default: 3.
    pub replicas: Option<u32>,
    /// The zones that should lead, the first choice first. It counts only as long as `replicas` does. Default: all zones lead.
    pub leader_zones: Option<Vec<String>>,
    /// After how long a node that does not answer is replaced: its replicas are copied to others. 0: never. Default:
    /// [`REPLACE_SILENT_NODES_MINUTES`].
    pub replace_silent_nodes_minutes: Option<u32>,
    /// Time between two splits or moves of an operation. With less, operations end sooner and delay more sales.
    /// Default: [`STEP_PAUSE_MS`].
    pub step_pause_ms: Option<u16>,
    /// The size of its records above which a shard is split. 0: never. Default: [`SPLIT_ABOVE_MIB`].
    pub split_above_mib: Option<u32>,
    /// The rate of sales above which a shard is split. 0: never. Default: [`SPLIT_ABOVE_SALES_PER_SECOND`].
    pub split_above_sales_per_second: Option<u32>,
    /// A simulated clock for decisions, in a trial only. Sessions and timeouts still use real time. Default: real time.
    pub clock: Option<ClockEntry>,
}

/// Longer than the restart of a machine, or a short repair.
const REPLACE_SILENT_NODES_MINUTES: u32 = 30;

/// Much longer than a split or a move delays calls, which is tens of milliseconds.
const STEP_PAUSE_MS: u16 = 2000;

/// A replica of this size is copied to another node in about half a minute.
const SPLIT_ABOVE_MIB: u32 = 1024;

/// Well below what one shard can record, so that it is split before it delays anybody.
const SPLIT_ABOVE_SALES_PER_SECOND: u32 = 5000;

impl From<ClusterFile> for ClusterConfig {
    fn from(file: ClusterFile) -> Self {
        let initial_node = |node: NodeEntry| InitialNode {
            node_id: NodeId::new(node.node_id),
            address: node.address,
            zone: node.zone,
        };
        Self {
            node_silence_max: file.node_silence_max(),
            step_pause: Duration::from_millis(file.step_pause_ms.unwrap_or(STEP_PAUSE_MS).into()),
            shard_limits: file.shard_limits(),
            first_goal: file.goal(),
            cluster_id: file.cluster_id,
            shards: file.shards,
            initial_nodes: file.initial_nodes.into_iter().map(initial_node).collect(),
            purpose: match file.purpose {
                PurposeName::Production => Purpose::Production,
                PurposeName::Trial => Purpose::Trial,
            },
            clock: file.clock.map(Into::into),
        }
    }
}

impl ClusterFile {
    pub(crate) fn goal(&self) -> PlacementGoal {
        let stated = GoalChange {
            replicas: self.replicas,
            leader_zones: self.leader_zones.clone(),
        };
        stated.applied_to(PlacementGoal::default())
    }

    pub(crate) fn shard_limits(&self) -> ShardLimits {
        let mib = self.split_above_mib.unwrap_or(SPLIT_ABOVE_MIB);
        let sales = self
            .split_above_sales_per_second
            .unwrap_or(SPLIT_ABOVE_SALES_PER_SECOND);
        ShardLimits {
            bytes: NonZeroU64::new(u64::from(mib) << 20),
            sales_per_second: NonZeroU64::new(sales.into()),
        }
    }

    pub(crate) fn node_silence_max(&self) -> Option<Duration> {
        let minutes = self.replace_silent_nodes_minutes;
        let minutes = minutes.unwrap_or(REPLACE_SILENT_NODES_MINUTES);
        (minutes > 0).then(|| Duration::from_secs(60 * u64::from(minutes)))
    }
}

/// A node, as the other nodes know it.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct NodeEntry {
    /// The node's id, as in its certificate.
    pub node_id: u64,
    /// `host:port` at which the others reach it.
    pub address: String,
    /// Its failure domain: a rack, a room, a data centre.
    pub zone: String,
}
