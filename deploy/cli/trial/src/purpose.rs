//! Asks a cluster whether it is a trial, before a command invents sales in it.
//!
//! The status has no field for the purpose, but its fingerprint is a hash of the founding configuration, which includes the
//! purpose. So a trial's configuration with the same fingerprint proves that the cluster is one.
//!
//! Invariant: a production cluster is never taken for a trial, whatever the context file says.

use std::time::Duration;

use quorate_client::AdminClient;
use quorate_common::{context::CliContext, exit::Failure};
use quorate_core::limits::{REPLICAS, SHARDS_MAX};
use quorate_link::SetClock;
use quorate_node::{ClusterConfig, InitialNode, Purpose, ShardLimits};
use quorate_proto::{
    admin::{GetStatusRequest, GetStatusResponse},
    ids::NodeId,
    placement::PlacementGoal,
};

/// The most founders that are tried. Each further one costs [`SHARDS_MAX`] hashes.
const FOUNDERS_MAX: usize = 32;

/// Why the cluster may be in production; `None`: it is a trial.
pub(crate) async fn why_no_trial(context: &CliContext) -> Result<Option<&'static str>, Failure> {
    if context.file.value.operator.is_none() {
        return Ok(Some(
            "the context has no operator who could ask whether the cluster is a trial",
        ));
    }
    let status = context
        .admin(GetStatusRequest {}, AdminClient::get_status)
        .await?;
    let clock = context.file.value.clock.map(SetClock::from);
    Ok((!is_trial(&status, clock)).then_some("the cluster does not report that it is a trial"))
}

/// Shards and nodes may have changed since the founding. The founders are taken to be the nodes with the lowest ids, or the
/// nodes 1, 2, 3 and so on.
fn is_trial(status: &GetStatusResponse, clock: Option<SetClock>) -> bool {
    let mut present: Vec<u64> = status.nodes.iter().map(|node| node.node_id).collect();
    present.sort_unstable();
    let numbered: Vec<u64> = (1..=FOUNDERS_MAX as u64).collect();
    let mut candidates = (REPLICAS..=FOUNDERS_MAX)
        .flat_map(|count| [present.get(..count), numbered.get(..count)])
        .flatten();
    candidates.any(|founders| {
        let mut config = trial(&status.cluster_id, founders, clock);
        (1..=SHARDS_MAX).any(|shards| {
            config.shards = shards;
            config.fingerprint() == status.fingerprint
        })
    })
}

/// A trial with one shard. What the fingerprint does not cover is left empty.
fn trial(cluster_id: &str, founders: &[u64], clock: Option<SetClock>) -> ClusterConfig {
    let founder = |id: &u64| InitialNode {
        node_id: NodeId::new(*id),
        address: String::new(),
        zone: String::new(),
    };
    ClusterConfig {
        cluster_id: cluster_id.to_owned(),
        shards: 1,
        initial_nodes: founders.iter().map(founder).collect(),
        purpose: Purpose::Trial,
        clock,
        node_silence_max: None,
        step_pause: Duration::ZERO,
        shard_limits: ShardLimits::default(),
        first_goal: PlacementGoal::default(),
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::admin::NodeStatus;

    use super::*;

    fn status(founded: &ClusterConfig, nodes: &[u64]) -> GetStatusResponse {
        let node = |id: &u64| NodeStatus {
            node_id: *id,
            ..NodeStatus::default()
        };
        GetStatusResponse {
            cluster_id: founded.cluster_id.clone(),
            fingerprint: founded.fingerprint(),
            nodes: nodes.iter().map(node).collect(),
            ..GetStatusResponse::default()
        }
    }

    #[test]
    fn a_trial_is_recognised_after_its_nodes_have_changed() {
        let clock = Some(SetClock {
            starts_at_ms: 1,
            started_real_ms: 2,
            speed: 60,
        });
        for (founders, nodes, clock) in [
            (&[1, 2, 3][..], &[1, 2, 3][..], None),
            (&[1, 2, 3, 4, 5], &[2, 6, 7], clock),
            (&[11, 12, 13], &[14, 13, 12, 11], None),
        ] {
            let founded = ClusterConfig {
                shards: 8,
                ..trial("demo", founders, clock)
            };
            assert!(is_trial(&status(&founded, nodes), clock), "{founders:?}");
        }
    }

    #[test]
    fn a_production_cluster_is_no_trial() {
        let founded = ClusterConfig {
            purpose: Purpose::Production,
            ..trial("demo", &[1, 2, 3], None)
        };
        assert!(!is_trial(&status(&founded, &[1, 2, 3]), None));
    }
}
