//! Says which nodes to start when shards have lost their majority.

use std::{collections::BTreeSet, time::Duration};

use quorate_client::AdminClient;
use quorate_common::{context::CliContext, exit::Failure};
use quorate_proto::{
    admin::{GetStatusRequest, GetStatusResponse, Health, ShardStatus},
    status::ErrorReason,
};

/// For the status: a gateway waits two seconds for a silent node.
const STATUS_TIME_MAX: Duration = Duration::from_secs(3);

/// Whether a lost majority can be the cause.
pub(super) fn may_explain(failure: &Failure) -> bool {
    use ErrorReason::{DeadlinePassed, OutcomeUnknown, ShardUnavailable};
    matches!(
        failure.reason,
        Some(DeadlinePassed | OutcomeUnknown | ShardUnavailable)
    )
}

/// Adds the [`advice`] for the cluster as it is now.
pub(super) async fn explain(mut failure: Failure, context: &CliContext) -> Failure {
    if let Some(advice) = current_advice(context).await {
        failure.next = Some(match failure.next {
            Some(next) => format!("{advice}; then {next}"),
            None => advice,
        });
    }
    failure
}

/// The [`advice`] for the cluster as it is now; also `None` if no gateway answers.
pub(super) async fn current_advice(context: &CliContext) -> Option<String> {
    let operator = context.operator().ok()?;
    let status = operator.call(
        GetStatusRequest {},
        AdminClient::get_status,
        STATUS_TIME_MAX,
    );
    advice(&status.await.ok()?)
}

/// `None` if a majority of every shard can vote.
pub(super) fn advice(status: &GetStatusResponse) -> Option<String> {
    if status.gateway_cut_off {
        let advice = "this gateway reaches no majority: check the network and the nodes, or ask a gateway in another zone";
        return Some(advice.to_owned());
    }
    let (mut shards, mut silent, mut faulty) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    let is_stopped = |shard: &&ShardStatus| {
        shard.leader_node == 0 || status.shards_without_leader.contains(&shard.shard)
    };
    for shard in status.shards.iter().filter(is_stopped) {
        let lost = shard.missing_for_majority();
        if !lost.is_empty() {
            shards.push(shard.shard);
            for replica in lost {
                let is_silent = replica.health() == Health::Unknown;
                let nodes = if is_silent { &mut silent } else { &mut faulty };
                nodes.insert(replica.node_id);
            }
        }
    }
    let shards = match shards[..] {
        [] => return None,
        [0] => "the system shard has".to_owned(),
        [shard] => format!("shard {shard} has"),
        [0, ..] => format!("{} shards, among them the system shard, have", shards.len()),
        _ => format!("{} shards have", shards.len()),
    };
    // A silent node may be selling behind a broken network, and a repair would then lose those sales.
    let mut nodes = status.nodes.iter();
    let last_resort = if nodes.any(|it| silent.contains(&it.node_id) && !it.stopped) {
        "they may be selling behind a broken network; only if they are lost for good, follow docs/operating/repair.md"
    } else {
        "if the disks are lost, run `quorate admin shard repair`"
    };
    let steps = [("start", silent), ("check the disk of", faulty)].into_iter();
    let steps = steps
        .filter(|(_, nodes)| !nodes.is_empty())
        .map(|(step, nodes)| {
            let nodes: Vec<_> = nodes.iter().map(|node| format!("node {node}")).collect();
            format!("{step} {}", nodes.join(", "))
        });
    let steps = steps.collect::<Vec<_>>().join(" and ");
    Some(format!("{shards} no majority: {steps} ({last_resort})"))
}

#[cfg(test)]
mod tests {
    use quorate_proto::admin::{NodeStatus, ReplicaStatus};

    use super::*;

    fn advice_without(down: &[u64]) -> String {
        advice(&status_without(down)).unwrap_or_default()
    }

    /// Shard 0 is on nodes 1 to 3, shard 1 on nodes 2 to 4. Neither has a leader.
    fn status_without(down: &[u64]) -> GetStatusResponse {
        let replica = |node_id| ReplicaStatus {
            node_id,
            health: match down.contains(&node_id) {
                true => Health::Unknown.into(),
                false => Health::Ok.into(),
            },
            voter: true,
            ..ReplicaStatus::default()
        };
        let shard = |shard: u32| ShardStatus {
            shard,
            replicas: (u64::from(shard) + 1..).take(3).map(replica).collect(),
            ..ShardStatus::default()
        };
        let node = |node_id: &u64| NodeStatus {
            node_id: *node_id,
            stopped: true,
            ..NodeStatus::default()
        };
        GetStatusResponse {
            nodes: down.iter().map(node).collect(),
            shards: vec![shard(0), shard(1)],
            ..GetStatusResponse::default()
        }
    }

    #[test]
    fn the_repair_is_named_only_if_the_silent_nodes_are_known_not_to_run() {
        let names_repair = |status: &GetStatusResponse| {
            advice(status).is_some_and(|advice| advice.contains("shard repair"))
        };
        let mut status = status_without(&[1, 2]);
        assert!(names_repair(&status));
        status.gateway_cut_off = true;
        assert!(!names_repair(&status));
        (status.gateway_cut_off, status.nodes[1].stopped) = (false, false);
        assert!(!names_repair(&status));
    }

    #[test]
    fn a_node_that_answers_but_cannot_vote_is_named_too() {
        let replica = |(node_id, health): (u64, Health)| ReplicaStatus {
            node_id,
            health: health.into(),
            voter: true,
            ..ReplicaStatus::default()
        };
        let healths = [Health::Ok, Health::Unknown, Health::Bad];
        let status = GetStatusResponse {
            shards: vec![ShardStatus {
                shard: 1,
                leader_node: 1,
                replicas: (1..).zip(healths).map(replica).collect(),
                ..ShardStatus::default()
            }],
            shards_without_leader: vec![1],
            ..GetStatusResponse::default()
        };
        let advice = advice(&status).unwrap_or_default();
        let start = "shard 1 has no majority: start node 2 and check the disk of node 3 (";
        assert!(advice.starts_with(start), "{advice}");
    }

    #[test]
    fn the_nodes_of_shards_without_a_majority_are_named() {
        assert_eq!(advice_without(&[1, 4]), "");
        for (down, start) in [
            (
                [1, 2],
                "the system shard has no majority: start node 1, node 2 (",
            ),
            ([3, 4], "shard 1 has no majority: start node 3, node 4 ("),
            ([2, 3], "2 shards, among them the system shard, have"),
        ] {
            let advice = advice_without(&down);
            assert!(advice.starts_with(start), "{advice}");
        }
    }
}
