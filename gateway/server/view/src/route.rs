//! Chooses the node to which a command or query is sent.

use quorate_proto::ids::{NodeId, ReplicaId};

/// The last node that said it does not lead the shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refused {
    /// The node that has answered.
    pub by: NodeId,
    /// The leader that it named.
    pub hint: Option<NodeId>,
}

/// The next node, or `None` if the caller should wait until the cluster changes.
///
/// In this order: the node that the last refusal named; the known leader, unless it has just refused; if no leader is
/// known, any node with a replica that can be reached, because it may know the leader.
pub(crate) fn next_node(
    replicas: &[(ReplicaId, NodeId)],
    leader: Option<NodeId>,
    refused: Option<Refused>,
    is_open: &dyn Fn(NodeId) -> bool,
) -> Option<NodeId> {
    let refused_by = refused.map(|refused| refused.by);
    if let Some(hint) = refused.and_then(|refused| refused.hint)
        && Some(hint) != refused_by
        && replicas.iter().any(|(_, node)| *node == hint)
    {
        return Some(hint);
    }
    match leader {
        Some(leader) => (Some(leader) != refused_by).then_some(leader),
        None => {
            let mut nodes = replicas.iter().map(|(_, node)| *node);
            nodes.find(|node| Some(*node) != refused_by && is_open(*node))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_case_has_its_node() {
        let replicas: Vec<_> = (1..=3).map(|id| (ReplicaId(id), NodeId(id))).collect();
        // Known leader; the last refusal and its hint; nodes that can be reached; the expected node.
        type Case = (
            Option<u64>,
            Option<(u64, Option<u64>)>,
            &'static [u64],
            Option<u64>,
        );
        let cases: [Case; 12] = [
            // The leader is chosen even if it cannot be reached, because no other node can answer.
            (Some(2), None, &[1, 2, 3], Some(2)),
            (Some(2), None, &[1], Some(2)),
            // A hint is followed.
            (Some(2), Some((2, Some(3))), &[1, 2, 3], Some(3)),
            (None, Some((2, Some(3))), &[1, 2, 3], Some(3)),
            // Without a hint, wait.
            (Some(2), Some((2, None)), &[1, 2, 3], None),
            // Another leader was elected since the refusal.
            (Some(3), Some((2, None)), &[1, 2, 3], Some(3)),
            // Hints to the refusing node itself or to a node without a replica are ignored.
            (Some(2), Some((2, Some(2))), &[1, 2, 3], None),
            (Some(1), Some((2, Some(9))), &[1, 2, 3], Some(1)),
            // Without a known leader: any node that can be reached, but not the same one twice in a row.
            (None, None, &[2, 3], Some(2)),
            (None, Some((2, None)), &[2, 3], Some(3)),
            (None, Some((2, None)), &[2], None),
            (None, None, &[], None),
        ];
        for (leader, refused, open, expected) in cases {
            let refused = refused.map(|(by, hint)| Refused {
                by: NodeId(by),
                hint: hint.map(NodeId),
            });
            let is_open = |node: NodeId| open.contains(&node.get());
            let next = next_node(&replicas, leader.map(NodeId), refused, &is_open);
            assert_eq!(
                next,
                expected.map(NodeId),
                "{leader:?} {refused:?} {open:?}"
            );
        }
    }
}
