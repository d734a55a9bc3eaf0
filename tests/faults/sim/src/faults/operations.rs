//! Operations of an operator, in the middle of faults. Some are cancelled.

use quorate_proto::cluster::SettingChange;
use quorate_proto::ids::NodeId;
use quorate_proto::operation::{OperationKind, ReplicaMove, ShardSplit};
use quorate_proto::placement::GoalChange;

use super::{FaultInjector, FaultKind};
use crate::net::ProcessId;
use crate::plan::{PlannedFault, zone_name};
use crate::prng::Prng;

/// The change with which an operator starts an operation.
#[must_use]
pub fn start_of(kind: OperationKind) -> SettingChange {
    SettingChange::StartOperation {
        kind,
        operator: "operator".to_owned(),
        dry_run: false,
    }
}

impl FaultInjector {
    /// Starts an operation. At the end of the fault, it is cancelled in half of the cases. Returns whether the cluster has
    /// accepted it.
    pub(super) async fn operate(&self, victim: ProcessId, fault: PlannedFault) -> bool {
        let mut prng = Prng::new(fault.choice).fork("operation");
        let Some(kind) = self.operation(victim, fault.kind, &mut prng) else {
            return false;
        };
        self.log.write(format_args!("operation: {kind}"));
        if !self
            .cluster
            .change_setting(fault.choice, &start_of(kind))
            .await
        {
            return false;
        }
        self.env.sleep(fault.lasts).await;
        if prng.one_in(2) {
            let end = match kind {
                // Otherwise, fewer and fewer nodes could have replicas.
                OperationKind::DrainNode { node } => {
                    Some(start_of(OperationKind::ReturnNode { node }))
                }
                _ => {
                    let operations = self.cluster.operations();
                    let mut under_way = operations.iter().filter(|it| it.result.is_none());
                    let operation = under_way.find(|operation| operation.kind == kind);
                    operation.map(|operation| SettingChange::CancelOperation {
                        number: operation.number,
                    })
                }
            };
            if let Some(end) = end {
                self.cluster.change_setting(fault.choice, &end).await;
            }
        }
        true
    }

    /// Changes the placement goal, to five replicas if the nodes allow that. At the end of the fault, it returns to three in half of
    /// the cases. Returns whether the cluster has accepted the first change.
    pub(super) async fn change_goal(&self, fault: PlannedFault) -> bool {
        let (plan, mut prng) = (self.cluster.plan(), Prng::new(fault.choice).fork("goal"));
        let first = prng.below(plan.zones);
        let zones = (0..prng.below(3)).map(|next| zone_name((first + next) % plan.zones + 1));
        let wanted = GoalChange {
            replicas: (plan.nodes >= 5).then_some(5),
            leader_zones: Some(zones.collect()),
        };
        let propose = async |change: GoalChange| {
            self.log.write(format_args!("goal: {change:?}"));
            let change = SettingChange::ChangeGoal {
                change,
                operator: "operator".to_owned(),
                dry_run: false,
            };
            self.cluster.change_setting(fault.choice, &change).await
        };
        let is_accepted = propose(wanted).await;
        self.env.sleep(fault.lasts).await;
        if prng.one_in(2) {
            let replicas = Some(3);
            propose(GoalChange {
                replicas,
                leader_zones: None,
            })
            .await;
        }
        is_accepted
    }

    /// An operation that is possible, as far as the driver knows.
    fn operation(
        &self,
        victim: ProcessId,
        kind: FaultKind,
        prng: &mut Prng,
    ) -> Option<OperationKind> {
        let node = NodeId::new(victim);
        if kind == FaultKind::DrainNode {
            return Some(OperationKind::DrainNode { node });
        }
        let shards = self.cluster.shards();
        let info = prng.pick(&shards);
        let shard = info.shard;
        if kind == FaultKind::Split {
            return Some(match info.range {
                Some(range) => OperationKind::SplitShard(ShardSplit {
                    shard,
                    at: range.middle(),
                }),
                // Two more, because the system shard is not counted.
                None => OperationKind::SplitUntil {
                    shards: shards.len() as u32 + 1,
                },
            });
        }
        if kind == FaultKind::Merge {
            return Some(match info.range {
                Some(_) => OperationKind::MergeShard { shard },
                // Two fewer.
                None => OperationKind::MergeUntil {
                    shards: (shards.len() as u32).saturating_sub(3).max(1),
                },
            });
        }
        let hosts: Vec<NodeId> = info.replicas.iter().map(|(_, node)| *node).collect();
        let from = *prng.pick(&hosts);
        let others = self.cluster.plan().node_ids().map(NodeId::new);
        let others: Vec<NodeId> = others.filter(|node| !hosts.contains(node)).collect();
        match kind {
            FaultKind::TransferLeader => Some(OperationKind::TransferLeader { shard, to: from }),
            _ if others.is_empty() => None,
            _ => {
                let to = *prng.pick(&others);
                Some(OperationKind::MoveReplica(ReplicaMove { shard, from, to }))
            }
        }
    }
}
