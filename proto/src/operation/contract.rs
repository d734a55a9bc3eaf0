//! Operations in the operators' contract.

use super::{Operation, OperationKind, OperationResult, ReplicaMove, ShardSplit};
use crate::{
    admin::{self, OperationState, operation_kind::Kind},
    ids::{NodeId, RingPosition, ShardId},
    merge::ShardMerge,
};

impl OperationKind {
    /// Reads the kind of operation that an operator asks for; `None` if it is missing.
    #[must_use]
    pub fn from_contract(message: &admin::OperationKind) -> Option<Self> {
        Some(match message.kind.as_ref()? {
            Kind::DrainNode(node) => Self::DrainNode {
                node: NodeId(*node),
            },
            Kind::ReturnNode(node) => Self::ReturnNode {
                node: NodeId(*node),
            },
            Kind::RemoveNode(node) => Self::RemoveNode {
                node: NodeId(*node),
            },
            Kind::MoveReplica(wanted) => Self::MoveReplica(ReplicaMove {
                shard: ShardId(wanted.shard),
                from: NodeId(wanted.from_node),
                to: NodeId(wanted.to_node),
            }),
            Kind::TransferLeader(transfer) => Self::TransferLeader {
                shard: ShardId(transfer.shard),
                to: NodeId(transfer.to_node),
            },
            Kind::Balance(admin::Balance {}) => Self::Rebalance,
            Kind::SplitShard(split) => Self::SplitShard(ShardSplit {
                shard: ShardId(split.shard),
                at: RingPosition(split.at),
            }),
            Kind::SplitUntil(shards) => Self::SplitUntil { shards: *shards },
            Kind::MergeShard(shard) => Self::MergeShard {
                shard: ShardId(*shard),
            },
            Kind::MergeUntil(shards) => Self::MergeUntil { shards: *shards },
        })
    }
}

impl From<OperationKind> for admin::OperationKind {
    fn from(kind: OperationKind) -> Self {
        let kind = match kind {
            OperationKind::DrainNode { node } => Kind::DrainNode(node.get()),
            OperationKind::ReturnNode { node } => Kind::ReturnNode(node.get()),
            OperationKind::RemoveNode { node } => Kind::RemoveNode(node.get()),
            OperationKind::MoveReplica(wanted) => Kind::MoveReplica(wanted.into()),
            OperationKind::TransferLeader { shard, to } => {
                Kind::TransferLeader(admin::LeaderTransfer {
                    shard: shard.get(),
                    to_node: to.get(),
                })
            }
            OperationKind::Rebalance => Kind::Balance(admin::Balance {}),
            OperationKind::SplitShard(split) => Kind::SplitShard(split.into()),
            OperationKind::SplitUntil { shards } => Kind::SplitUntil(shards),
            OperationKind::MergeShard { shard } => Kind::MergeShard(shard.get()),
            OperationKind::MergeUntil { shards } => Kind::MergeUntil(shards),
        };
        Self { kind: Some(kind) }
    }
}

impl From<ReplicaMove> for admin::ReplicaMove {
    fn from(wanted: ReplicaMove) -> Self {
        Self {
            shard: wanted.shard.get(),
            from_node: wanted.from.get(),
            to_node: wanted.to.get(),
        }
    }
}

impl From<ShardSplit> for admin::ShardSplit {
    fn from(split: ShardSplit) -> Self {
        Self {
            shard: split.shard.get(),
            at: split.at.get(),
        }
    }
}

impl From<ShardMerge> for admin::ShardMerge {
    fn from(ShardMerge { parts, new_shard }: ShardMerge) -> Self {
        Self {
            lower_shard: parts[0].get(),
            upper_shard: parts[1].get(),
            new_shard: new_shard.get(),
        }
    }
}

impl From<&Operation> for admin::Operation {
    fn from(operation: &Operation) -> Self {
        let waits = operation.waits.as_ref();
        let (state, detail) = match &operation.result {
            None => {
                let reason = waits.map(|waits| waits.reason.clone());
                (OperationState::UnderWay, reason.unwrap_or_default())
            }
            Some(OperationResult::Done) => (OperationState::Done, String::new()),
            Some(OperationResult::Cancelled) => (OperationState::Cancelled, String::new()),
            Some(OperationResult::Failed(why)) => (OperationState::Failed, why.clone()),
        };
        Self {
            number: operation.number,
            kind: Some(operation.kind.into()),
            started_by: operation.started_by.clone(),
            state: state.into(),
            steps_done: operation.done,
            steps_left: operation.left,
            shard: waits.map(|waits| waits.shard.get()),
            detail,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_operation_can_be_asked_for() {
        let (shard, node) = (ShardId(5), NodeId(3));
        let kinds = [
            OperationKind::DrainNode { node },
            OperationKind::ReturnNode { node },
            OperationKind::RemoveNode { node },
            OperationKind::MoveReplica(ReplicaMove {
                shard,
                from: node,
                to: NodeId(4),
            }),
            OperationKind::TransferLeader { shard, to: node },
            OperationKind::Rebalance,
        ];
        for kind in kinds {
            let message = admin::OperationKind::from(kind);
            assert_eq!(OperationKind::from_contract(&message), Some(kind));
        }
        let missing = admin::OperationKind::default();
        assert_eq!(OperationKind::from_contract(&missing), None);
    }
}
