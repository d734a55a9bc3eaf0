//! What the shards lack of the placement goal, and whether the cluster can mend that by itself.

use quorate_proto::{
    admin::ProblemKind as Kind,
    cluster::ClusterView,
    operation::OperationKind,
    placement::{Shortfall, ZONES_MIN},
};

use super::{Found, listed};

const RUNBOOK: &str = "QuorateShardsMisplaced";

impl Found {
    pub(super) fn in_placement(&mut self, view: &ClusterView) {
        let shortfall = Shortfall::of(view);
        let (all, wanted) = (view.shards.len(), view.replicas_wanted());
        // The zone with the most shards is enough: the remedy is the same for all.
        if let Some((zone, shards)) = shortfall.exposed.iter().max_by_key(|(_, it)| it.len()) {
            let detail = format!(
                "the loss of the zone {zone} would stop {} of {all} shards",
                shards.len()
            );
            let obstacle = if shortfall.zones < ZONES_MIN {
                "add a node in a third zone".to_owned()
            } else {
                format!("start or add a node outside the zone {zone}")
            };
            self.add(Kind::ZoneIndispensable, RUNBOOK, detail)
                .remedy(progress(view).unwrap_or(obstacle));
        }
        if !shortfall.miscounted.is_empty() {
            let count = shortfall.miscounted.len();
            let detail = format!(
                "{count} of {all} shards do not have the {wanted} replicas of the placement goal"
            );
            let obstacle = if shortfall.nodes < wanted {
                "add nodes, or choose fewer with `quorate admin placement --replicas 3`"
            } else {
                "start the nodes that do not answer"
            };
            self.add(Kind::PlacementUnmet, RUNBOOK, detail)
                .remedy(progress(view).unwrap_or_else(|| obstacle.to_owned()));
        }
        if !shortfall.empty_leader_zones.is_empty() {
            let zones = listed(shortfall.empty_leader_zones);
            let detail = format!("these zones should lead, but have no node for replicas: {zones}");
            self.add(Kind::PlacementUnmet, RUNBOOK, detail)
                .remedy("add a node there, or name other zones with `quorate admin placement --leader-zones`");
        }
    }
}

/// The advice to wait, if an operation is moving replicas.
fn progress(view: &ClusterView) -> Option<String> {
    let operation = view.operations.iter().find(|it| {
        it.result.is_none()
            && matches!(
                it.kind,
                OperationKind::Rebalance
                    | OperationKind::DrainNode { .. }
                    | OperationKind::ReturnNode { .. }
            )
    })?;
    Some(format!(
        "wait for operation {}, which `quorate admin operations list` shows",
        operation.number
    ))
}

#[cfg(test)]
mod tests {
    use quorate_gateway_view::fixtures::view_with_programs;
    use quorate_proto::{cluster::NodeInfo, ids::NodeId, placement::PlacementGoal};

    use super::*;

    /// Three shards on the first three of the nodes in these zones.
    fn in_zones(zones: &[&str]) -> ClusterView {
        let mut view = view_with_programs(1, "demo", 2, Vec::new()).view().clone();
        let node = |(id, zone): (u64, &&str)| NodeInfo {
            id: NodeId(id),
            zone: (*zone).to_owned(),
            ..view.nodes[0].clone()
        };
        view.nodes = (1..).zip(zones).map(node).collect();
        view
    }

    fn problems(view: &ClusterView) -> Vec<String> {
        let mut found = Found::default();
        found.in_placement(view);
        let lines = found
            .0
            .iter()
            .map(|it| format!("{}; {}", it.detail, it.remedy));
        lines.collect()
    }

    #[test]
    fn a_zone_with_a_majority_is_named_unless_it_is_the_only_one() {
        let exposed = "the loss of the zone a would stop 3 of 3 shards";
        for (zones, remedy, is_bad) in [
            (&["a", "b", "c"][..], None, false),
            (&["a", "a", "a"], None, false),
            (&["a", "a", "c"], Some("add a node in a third zone"), false),
            (
                &["a", "a", "c", "b"],
                Some("start or add a node outside the zone a"),
                true,
            ),
        ] {
            let view = in_zones(zones);
            let expected = Vec::from_iter(remedy.map(|remedy| format!("{exposed}; {remedy}")));
            assert_eq!(problems(&view), expected, "{zones:?}");
            assert_eq!(
                Shortfall::of(&view).is_needlessly_exposed(),
                is_bad,
                "{zones:?}"
            );
        }
    }

    #[test]
    fn a_goal_that_the_nodes_cannot_reach_says_what_to_add() {
        let mut view = in_zones(&["a", "b", "c"]);
        view.goal = Some(PlacementGoal {
            replicas: 5,
            leader_zones: vec!["d".to_owned(), "a".to_owned()],
        });
        let problems = problems(&view);
        assert_eq!(problems.len(), 2, "{problems:?}");
        assert!(
            problems[0].contains(
                "3 of 3 shards do not have the 5 replicas of the placement goal; add nodes"
            )
        );
        assert!(problems[1].contains("no node for replicas: d;"));
    }
}
