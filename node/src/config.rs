//! Configuration of the cluster, which is the same on all nodes, and of this node.

use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use data_encoding::HEXLOWER;
use quorate_core::limits::{REPLICAS, SHARDS_MAX};
use quorate_core::system::first_hosts;
use quorate_link::{CLOCK_SPEED_MAX, Env, Reloadable, SetClock, tls::TlsMaterial, trace::Tracer};
use quorate_proto::ids::NodeId;
use quorate_proto::placement::PlacementGoal;
use quorate_proto::version::SupportedVersions;
use sha2::{Digest as _, Sha256};

use crate::storage::StorageTuning;
use crate::system::AddressBook;

/// The configuration of the cluster. It must be the same on every node; nodes compare its fingerprint when they join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterConfig {
    /// Lower-case letters, digits and '-'.
    pub cluster_id: String,
    /// Number of data shards at the first start.
    pub shards: u32,
    /// The nodes of the first start. Three of them host the system shard: those with the lowest ids, in different zones if
    /// possible.
    pub initial_nodes: Vec<InitialNode>,
    /// What the cluster is used for.
    pub purpose: Purpose,
    /// The clock used for decisions; `None` for real time. For trials only.
    pub clock: Option<SetClock>,
    /// How long a node may be silent before its replicas are copied to other nodes; `None`: they never are.
    pub node_silence_max: Option<Duration>,
    /// Time between two splits or moves of an operation, on average.
    pub step_pause: Duration,
    /// When a shard is split without an operator.
    pub shard_limits: ShardLimits,
    /// The placement goal of a cluster that has none yet. Later, only an operator changes it.
    pub first_goal: PlacementGoal,
}

/// A shard that exceeds one of these limits is split; `None`: no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShardLimits {
    /// Size of its citizens' records, before compression.
    pub bytes: Option<NonZeroU64>,
    /// Sales, slips and voids, on average over half a minute.
    pub sales_per_second: Option<NonZeroU64>,
}

/// What a cluster is used for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Purpose {
    /// Real rations.
    #[default]
    Production,
    /// Demos, tests and replays. The clock may be set.
    Trial,
}

/// One node of the first start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitialNode {
    /// Never reused for another machine.
    pub node_id: NodeId,
    /// `host:port` at which other nodes and gateways reach it.
    pub address: String,
    /// Failure zone. The replicas of a shard are placed in different zones.
    pub zone: String,
}

/// Why a cluster configuration is invalid.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
pub enum ClusterConfigError {
    /// There are fewer nodes than replicas.
    #[error("initial_nodes names {0} nodes, but every shard needs {REPLICAS}")]
    TooFewNodes(usize),
    /// Two nodes have the same id.
    #[error("node id {0} appears twice in initial_nodes")]
    NodeTwice(NodeId),
    /// A node has the id 0.
    #[error("node id 0 is not allowed")]
    NodeZero,
    /// The number of shards is 0 or too large.
    #[error("shards is {0}, but must be from 1 to {SHARDS_MAX}")]
    Shards(u32),
    /// The clock is set in a production cluster.
    #[error("the clock may only be set in trials: remove [clock], or set purpose = \"trial\"")]
    ClockInProduction,
    /// The speed of the clock is out of range.
    #[error("clock.speed is {0}, but must be from 1 to {CLOCK_SPEED_MAX}")]
    ClockSpeed(u32),
    /// The placement goal is invalid.
    #[error("`replicas` or `leader_zones`: {0}")]
    Goal(String),
    /// The cluster id is not valid in a certificate.
    #[error("cluster_id {0:?} must be 1 to 32 lower-case letters, digits or '-'")]
    ClusterId(String),
}

impl ClusterConfig {
    /// Checks the configuration.
    ///
    /// # Errors
    /// The first rule that it breaks.
    pub fn validate(&self) -> Result<(), ClusterConfigError> {
        if !quorate_link::identity::is_cluster_id(&self.cluster_id) {
            return Err(ClusterConfigError::ClusterId(self.cluster_id.clone()));
        }
        if self.shards == 0 || self.shards > SHARDS_MAX {
            return Err(ClusterConfigError::Shards(self.shards));
        }
        if self.initial_nodes.len() < REPLICAS {
            return Err(ClusterConfigError::TooFewNodes(self.initial_nodes.len()));
        }
        self.first_goal.check().map_err(ClusterConfigError::Goal)?;
        let founders = self.sorted_nodes();
        for pair in founders.windows(2) {
            if pair[0].node_id == pair[1].node_id {
                return Err(ClusterConfigError::NodeTwice(pair[0].node_id));
            }
        }
        if founders[0].node_id == NodeId::new(0) {
            return Err(ClusterConfigError::NodeZero);
        }
        if let Some(clock) = &self.clock {
            if self.purpose == Purpose::Production {
                return Err(ClusterConfigError::ClockInProduction);
            }
            if !(1..=CLOCK_SPEED_MAX).contains(&clock.speed) {
                return Err(ClusterConfigError::ClockSpeed(clock.speed));
            }
        }
        Ok(())
    }

    /// Hexadecimal SHA-256 of everything that must be the same on all nodes. Addresses, [`Self::shard_limits`],
    /// [`Self::step_pause`], [`Self::node_silence_max`] and [`Self::first_goal`] may change and are not included.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        let mut text = format!("quorate cluster 1\n{}\n{}\n", self.cluster_id, self.shards);
        for node in self.sorted_nodes() {
            text.push_str(&format!("{}\n", node.node_id.get()));
        }
        if self.purpose == Purpose::Trial {
            text.push_str("trial\n");
        }
        if let Some(clock) = &self.clock {
            text.push_str(&format!(
                "clock {} {} {}\n",
                clock.starts_at_ms, clock.started_real_ms, clock.speed
            ));
        }
        HEXLOWER.encode(&Sha256::digest(text.as_bytes()))
    }

    /// The environment with the clock of the cluster.
    pub(crate) fn with_cluster_clock(&self, env: Env) -> Env {
        match self.clock {
            Some(clock) => env.on_set_clock(clock),
            None => env,
        }
    }

    /// The addresses of the nodes of the first start, and of these further ones.
    pub fn addresses(&self, seeds: &[(NodeId, String)]) -> Arc<AddressBook> {
        let nodes = self.initial_nodes.iter();
        let nodes = nodes.map(|node| (node.node_id, node.address.clone()));
        AddressBook::new(seeds.iter().cloned().chain(nodes))
    }

    /// The nodes that host the system shard at the first start.
    pub(crate) fn founders(&self) -> Vec<NodeId> {
        let nodes = self.sorted_nodes().into_iter();
        let nodes: Vec<_> = nodes.map(|node| (node.node_id, &*node.zone)).collect();
        first_hosts(&nodes)
    }

    fn sorted_nodes(&self) -> Vec<&InitialNode> {
        let mut nodes: Vec<&InitialNode> = self.initial_nodes.iter().collect();
        nodes.sort_by_key(|node| node.node_id);
        nodes
    }
}

/// The configuration of one node.
#[derive(Debug)]
pub struct NodeConfig {
    /// The cluster that the node belongs to.
    pub cluster: ClusterConfig,
    /// This node's id.
    pub node_id: NodeId,
    /// The address to listen on.
    pub listen: SocketAddr,
    /// `host:port` at which other nodes and gateways reach this node.
    pub advertise: String,
    /// Nodes and their `host:port` through which this one finds the cluster, besides the initial ones.
    pub seeds: Vec<(NodeId, String)>,
    /// The address for metrics; `None` to disable them.
    pub metrics_listen: Option<SocketAddr>,
    /// Failure zone.
    pub zone: String,
    /// The directory of the node's data.
    pub data_dir: PathBuf,
    /// Whether the node founds the cluster with the other initial nodes, unless it exists.
    pub bootstrap: bool,
    /// Whether the node opens a disk whose cluster version it no longer serves, and raises that version.
    pub migrate: bool,
    /// Certificate, key and certificate authorities.
    pub tls: Reloadable<TlsMaterial>,
    /// Traces the calls that gateways have sampled.
    pub tracer: Tracer,
    /// Sizes of the database's buffers.
    pub storage: StorageTuning,
    /// Limit for all snapshots that this node sends, together; `None` for 32 MiB per second.
    pub snapshot_bytes_per_second: Option<NonZeroU64>,
    /// How long entries stay in the log after they are durable in the state; `None` for one minute.
    pub log_keep_time: Option<Duration>,
    /// The cluster versions that the node supports: those of its build.
    pub supported: SupportedVersions,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(ids: &[u64]) -> ClusterConfig {
        ClusterConfig {
            cluster_id: "demo".to_owned(),
            shards: 8,
            initial_nodes: ids
                .iter()
                .map(|id| InitialNode {
                    node_id: NodeId::new(*id),
                    address: format!("127.0.0.1:{}", 9000 + id),
                    zone: "a".to_owned(),
                })
                .collect(),
            purpose: Purpose::Production,
            clock: None,
            node_silence_max: None,
            step_pause: Duration::ZERO,
            first_goal: PlacementGoal::default(),
            shard_limits: ShardLimits::default(),
        }
    }

    const CLOCK: SetClock = SetClock {
        starts_at_ms: 1_583_715_600_000,
        started_real_ms: 1_700_000_000_000,
        speed: 60,
    };

    fn trial(clock: SetClock) -> ClusterConfig {
        ClusterConfig {
            purpose: Purpose::Trial,
            clock: Some(clock),
            ..cluster(&[1, 2, 3])
        }
    }

    #[test]
    fn the_clock_may_only_be_set_in_trials() {
        assert_eq!(trial(CLOCK).validate(), Ok(()));
        let production = ClusterConfig {
            purpose: Purpose::Production,
            ..trial(CLOCK)
        };
        let refused = production.validate();
        assert_eq!(refused, Err(ClusterConfigError::ClockInProduction));
        for speed in [0, CLOCK_SPEED_MAX + 1] {
            let refused = trial(SetClock { speed, ..CLOCK }).validate();
            assert_eq!(refused, Err(ClusterConfigError::ClockSpeed(speed)));
        }
        let faster = trial(SetClock { speed: 61, ..CLOCK });
        assert_ne!(trial(CLOCK).fingerprint(), faster.fingerprint());
    }

    #[test]
    fn each_violation_has_its_own_error() {
        assert_eq!(cluster(&[1, 2, 3]).validate(), Ok(()));
        assert_eq!(
            cluster(&[1, 2]).validate(),
            Err(ClusterConfigError::TooFewNodes(2))
        );
        assert_eq!(
            cluster(&[1, 2, 2]).validate(),
            Err(ClusterConfigError::NodeTwice(NodeId::new(2)))
        );
        assert_eq!(
            cluster(&[0, 1, 2]).validate(),
            Err(ClusterConfigError::NodeZero)
        );
        let no_shards = ClusterConfig {
            shards: 0,
            ..cluster(&[1, 2, 3])
        };
        assert_eq!(no_shards.validate(), Err(ClusterConfigError::Shards(0)));
    }

    #[test]
    fn the_fingerprint_covers_everything_except_order_and_addresses() {
        let ordered = cluster(&[1, 2, 3]).fingerprint();
        let mut moved = cluster(&[3, 1, 2]);
        moved.initial_nodes[0].address = "10.0.0.1:1".to_owned();
        assert_eq!(moved.fingerprint(), ordered);
        let more_shards = ClusterConfig {
            shards: 9,
            ..cluster(&[1, 2, 3])
        };
        assert_ne!(more_shards.fingerprint(), ordered);
        assert_ne!(cluster(&[1, 2, 4]).fingerprint(), ordered);
    }
}
