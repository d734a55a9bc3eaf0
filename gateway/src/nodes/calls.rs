//! Single calls to single nodes, for operators.
//!
//! Every call has a time limit. Only proposals are repeated, because only the leader of the system shard can decide
//! them.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt as _, stream::BoxStream};
use quorate_proto::{
    cluster::{SettingChange, SystemOutcome},
    counts::{ShardSummary, StockAudit},
    encoding,
    ids::{NodeId, ReplicaId, ShardId},
    internal::{
        AuditStockRequest, AuditStockResponse, CopyShardRequest, DigestRequest, DigestResponse,
        ProposeSystemRequest, SnapshotFrame, StatusRequest, StatusResponse,
    },
};

use super::{
    Nodes,
    dial::{NodeCallError, NodeConnection, SystemError},
};
use crate::limits;

/// What a replica holds at a log index.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ReplicaSummary {
    pub(crate) replica: ReplicaId,
    pub(crate) summary: ShardSummary,
}

impl Nodes {
    /// The state of a node.
    pub(crate) async fn status(&self, node: NodeId) -> Result<StatusResponse, NodeCallError> {
        let time_limit = limits::NODE_STATUS_TIMEOUT;
        let status = self.connected(node)?.status(StatusRequest {}, time_limit);
        self.in_time(time_limit, status).await
    }

    /// What the node's replica of a shard holds at `log_index`; waits until it has applied that entry.
    pub(crate) async fn summary(
        &self,
        node: NodeId,
        shard: ShardId,
        log_index: u64,
        time_limit: Duration,
    ) -> Result<ReplicaSummary, NodeCallError> {
        let request = DigestRequest {
            shard: shard.get(),
            log_index,
        };
        let time_limit = time_limit.min(limits::DIGEST_TIMEOUT);
        let digest = self.connected(node)?.digest(request, time_limit);
        read_summary(&self.in_time(time_limit, digest).await?)
    }

    /// Both sides of the stock identity at `log_index`, as the node's replica of a shard holds them; waits until it has
    /// applied that entry.
    pub(crate) async fn audit_stock(
        &self,
        node: NodeId,
        shard: ShardId,
        log_index: u64,
        time_limit: Duration,
    ) -> Result<StockAudit, NodeCallError> {
        let request = AuditStockRequest {
            shard: shard.get(),
            log_index,
        };
        let connection = self.connected(node)?;
        let audit = async {
            let mut parts = connection.audit_stock(request, time_limit).await?;
            let mut audit = StockAudit::default();
            while let Some(part) = parts.next().await {
                audit.merge(read_audit_part(&part?)?);
            }
            Ok(audit)
        };
        self.in_time(time_limit, audit).await
    }

    /// The rows of the node's replica of a shard, once it has applied the entry at `log_index`.
    pub(crate) async fn copy_shard(
        &self,
        node: NodeId,
        shard: ShardId,
        log_index: u64,
    ) -> Result<BoxStream<'static, Result<SnapshotFrame, NodeCallError>>, NodeCallError> {
        let request = CopyShardRequest {
            shard: shard.get(),
            log_index,
        };
        let copied = self.connected(node)?.copy_shard(request);
        self.in_time(limits::COPY_OPEN_TIMEOUT, copied).await
    }

    /// Proposes a command to the system shard: to its leader first, if known, then to every other node, until one
    /// decides it. Proposing it twice is safe.
    pub(crate) async fn propose(
        &self,
        command: &SettingChange,
        time_limit: Duration,
    ) -> Result<SystemOutcome, SystemError> {
        let directory = &self.context.directory;
        let deadline = self.context.env.monotonic() + time_limit;
        let mut maybe_done = false;
        loop {
            let seen = directory.revision();
            let leader = directory.leader(ShardId::SYSTEM).map(|leader| leader.node);
            let mut nodes: Vec<NodeId> = self.links().keys().copied().collect();
            nodes.sort_by_key(|node| Some(*node) != leader);
            for node in nodes {
                let time_left = deadline.saturating_sub(self.context.env.monotonic());
                match self.propose_to(node, command, time_left).await {
                    // It may be refused because an earlier attempt succeeded.
                    Ok(outcome) if outcome.refused.is_some() && maybe_done => {
                        return Err(SystemError::OutcomeUnknown);
                    }
                    Ok(SystemOutcome {
                        refused: Some(why), ..
                    }) => return Err(SystemError::Refused(why)),
                    Ok(outcome) => return Ok(outcome),
                    Err(SystemError::Unavailable) => {}
                    Err(SystemError::OutcomeUnknown) => maybe_done = true,
                    Err(error) => return Err(error),
                }
            }
            let time_left = deadline.saturating_sub(self.context.env.monotonic());
            let time_left = time_left.saturating_sub(limits::PROPOSAL_TIME_MIN);
            if time_left.is_zero() {
                return Err(match maybe_done {
                    true => SystemError::OutcomeUnknown,
                    false => SystemError::Unavailable,
                });
            }
            let pause = limits::NO_LEADER_PAUSE_MAX.min(time_left);
            let changed = directory.changed_since(seen);
            let _ = self.context.env.timeout(pause, changed).await;
        }
    }

    async fn propose_to(
        &self,
        node: NodeId,
        command: &SettingChange,
        time_limit: Duration,
    ) -> Result<SystemOutcome, SystemError> {
        let connection = self.connection(node).ok_or(SystemError::Unavailable)?;
        let request = ProposeSystemRequest {
            change: encoding::encode(command).into(),
        };
        let call = connection.propose(request, time_limit);
        let answered = self.context.env.timeout(time_limit, call).await;
        let response = answered.unwrap_or(Err(SystemError::OutcomeUnknown))?;
        encoding::decode_lenient("outcome of a proposal", &response.outcome)
            .map_err(|_| SystemError::OutcomeUnknown)
    }

    fn connected(&self, node: NodeId) -> Result<Arc<dyn NodeConnection>, NodeCallError> {
        self.connection(node).ok_or(NodeCallError::NotConnected)
    }

    async fn in_time<T>(
        &self,
        time_limit: Duration,
        call: impl Future<Output = Result<T, NodeCallError>>,
    ) -> Result<T, NodeCallError> {
        let answered = self.context.env.timeout(time_limit, call).await;
        answered.unwrap_or(Err(NodeCallError::TimedOut))
    }
}

pub(crate) fn read_summary(response: &DigestResponse) -> Result<ReplicaSummary, NodeCallError> {
    let summary = encoding::decode_lenient("summary of a shard", &response.summary);
    Ok(ReplicaSummary {
        replica: ReplicaId(response.replica_id),
        summary: summary.map_err(|error| NodeCallError::Refused(error.to_string()))?,
    })
}

pub(crate) fn read_audit_part(response: &AuditStockResponse) -> Result<StockAudit, NodeCallError> {
    encoding::decode_lenient("stock audit", &response.part)
        .map_err(|error| NodeCallError::Refused(error.to_string()))
}
