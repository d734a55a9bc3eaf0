//! Handles calls of other nodes and of gateways.
//!
//! Independent of the transport, which has already checked the caller's role. Streams end when the caller's stream ends
//! or the node stops.

mod backup;
mod events;
mod gateway;
mod peer;
mod repair;
mod site_feed;
mod status;

use futures_util::future::join_all;
use quorate_proto::cluster::{ClusterView, SettingChange, SystemCommand, SystemOutcome};
use quorate_proto::encoding;
use quorate_proto::ids::{Epoch, NodeId, ShardId};
use quorate_proto::internal::{self, DeliverStockRequest, DeliverStockResponse};

use crate::calls::SystemError;
use crate::limits;
use crate::running::RunningNode;
use crate::shard::{ShardDelivery, deliver_locally};

pub use backup::CopyRefused;

/// The call was meant for another cluster.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
#[error("this node belongs to cluster {cluster_id:?}")]
pub struct ForeignCluster {
    /// This node's cluster.
    pub cluster_id: String,
}

impl RunningNode {
    /// Checks that a call is meant for this cluster.
    ///
    /// # Errors
    /// It is meant for another one.
    pub(crate) fn check_cluster(&self, cluster_id: &str) -> Result<(), ForeignCluster> {
        if cluster_id == self.system.cluster_id {
            return Ok(());
        }
        Err(ForeignCluster {
            cluster_id: self.system.cluster_id.clone(),
        })
    }

    /// Proposes a gateway's change of a setting to the system shard, if this node leads it. Nodes do not forward such
    /// changes: none accepts one from another node.
    ///
    /// # Errors
    /// The change was not decided, or its outcome is unknown.
    pub async fn change_setting(
        &self,
        change: SettingChange,
    ) -> Result<SystemOutcome, SystemError> {
        let command = SystemCommand::ChangeSetting(change);
        let proposed = self.system.propose_locally(&command);
        let time_limit = self
            .system
            .delays()
            .for_write(limits::SYSTEM_PROPOSAL_TIMEOUT);
        let decided = self.env.timeout(time_limit, proposed).await;
        decided.unwrap_or(Err(SystemError::OutcomeUnknown))
    }

    /// Proposes a command of another node to the system shard, if this node leads it. `founding`: that of the caller.
    ///
    /// # Errors
    /// `from` may not propose this command, it was not decided, or its outcome is unknown.
    pub async fn propose_system(
        &self,
        from: NodeId,
        founding: u64,
        command: SystemCommand,
    ) -> Result<SystemOutcome, SystemError> {
        let view = self.system.views.borrow().clone();
        // Without a view, this node does not lead the system shard yet.
        let view = view.ok_or(SystemError::NotLeader)?;
        check_proposal(from, &command, view.view()).map_err(SystemError::Malformed)?;
        if !self.system.accepts_call(founding) {
            return Err(SystemError::NotLeader);
        }
        self.system.propose_locally(&command).await
    }

    /// Applies outbox rows to shards that this node leads.
    ///
    /// # Errors
    /// The request is meant for another cluster; nothing was applied.
    pub async fn deliver_stock(
        &self,
        request: DeliverStockRequest,
    ) -> Result<DeliverStockResponse, ForeignCluster> {
        self.check_cluster(&request.cluster_id)?;
        let is_accepted = self.system.accepts_call(request.founding);
        let applied = request.deliveries.iter().map(|delivery| async {
            match decode_delivery(delivery).filter(|_| is_accepted) {
                Some(delivery) => deliver_locally(&self.replicas, delivery).await,
                None => false,
            }
        });
        Ok(DeliverStockResponse {
            applied: join_all(applied).await,
        })
    }
}

/// Checks that a node proposes only what concerns itself, and reports only about its own shards.
fn check_proposal(from: NodeId, command: &SystemCommand, view: &ClusterView) -> Result<(), String> {
    match command {
        SystemCommand::Bootstrap { .. } | SystemCommand::AdoptView(_) => {
            Err("only the leader of the system shard writes the first cluster view".to_owned())
        }
        SystemCommand::ChangeSetting(_) => Err("only a gateway changes settings".to_owned()),
        SystemCommand::NameFounding { .. }
        | SystemCommand::UpdateZoneRules { .. }
        | SystemCommand::DateLoss { .. }
        | SystemCommand::Migrate
        | SystemCommand::AdoptGoal(_) => {
            Err("only the leader of the system shard completes the cluster view".to_owned())
        }
        SystemCommand::NodeSilent { .. }
        | SystemCommand::NodeAnswers { .. }
        | SystemCommand::NodesUnresponsive { .. } => {
            Err("only the leader of the system shard reports which nodes answer".to_owned())
        }
        SystemCommand::RegisterNode { node, .. } if node.id != from => {
            Err(format!("node {from} cannot register node {}", node.id))
        }
        SystemCommand::LeaderTransferred { node, .. } if *node != from => {
            Err(format!("node {from} cannot report that node {node} leads"))
        }
        SystemCommand::RegisterNode { .. } | SystemCommand::ConfirmView => Ok(()),
        SystemCommand::ShardFormed { shard, .. }
        | SystemCommand::SplitFinished { new_shard: shard }
        | SystemCommand::ShardOutgrown { shard, .. }
        | SystemCommand::DeferredWritten { shard, .. }
        | SystemCommand::ReplicaFilled { shard, .. }
        | SystemCommand::ReplicaLeft { shard, .. }
        | SystemCommand::ReplicaReady { shard, .. }
        | SystemCommand::ReplicaSilent { shard, .. }
        | SystemCommand::LeaderTransferred { shard, .. } => match hosts(view, from, *shard) {
            true => Ok(()),
            false => Err(format!("node {from} has no replica of shard {shard}")),
        },
    }
}

/// Whether a node has a replica of a shard, or of those from which it is being split off or merged.
fn hosts(view: &ClusterView, node: NodeId, shard: ShardId) -> bool {
    let merge = view.merging.as_ref().filter(|it| it.new_shard == shard);
    merge.is_some_and(|it| it.replica_on(node).is_some())
        || view.shards.iter().any(|info| {
            let is_split_off = info.splitting.is_some_and(|split| split.new_shard == shard);
            (info.shard == shard || is_split_off) && info.replica_on(node).is_some()
        })
}

/// Returns `None` if the sender's version has fields that this node does not know. The delivery is then not applied.
fn decode_delivery(message: &internal::ShardDelivery) -> Option<ShardDelivery> {
    match encoding::decode("delivery", &message.delivery) {
        Ok(delivery) => Some(ShardDelivery {
            shard: ShardId::new(message.shard),
            epoch: Epoch::new(message.epoch),
            delivery,
        }),
        Err(error) => {
            tracing::warn!(%error, "cannot decode a delivery");
            None
        }
    }
}
