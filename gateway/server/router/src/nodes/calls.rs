//! Single calls to single nodes, for operators.
//!
//! Every call has a time limit. A node that lets a call about a replica time out is not asked about the next shards, unless it
//! leads them, has connected anew, or has reported a sound status.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt as _, stream::BoxStream};
use quorate_proto::{
    counts::{ShardSummary, StockAudit},
    encoding,
    ids::{NodeId, ReplicaId, ShardId},
    internal::{
        ActivityRequest, ActivityResponse, AuditStockRequest, AuditStockResponse, CopyShardRequest,
        DigestRequest, DigestResponse, KeepCheckpointsRequest, SnapshotFrame, StatusRequest,
        StatusResponse,
    },
};

use super::{
    Nodes,
    connection::{Contact, OTHER_FOUNDING},
    dial::{NodeCallError, NodeConnection},
};
use crate::limits;

/// What a replica holds at a log index.
#[derive(Clone, Debug, PartialEq)]
pub struct ReplicaSummary {
    /// The replica that has computed it.
    pub replica: ReplicaId,
    /// The digest and the counts of its state.
    pub summary: ShardSummary,
}

impl Nodes {
    /// The state of a node. One that does not answer this gateway's probes counts as silent, because a sale would not reach it.
    pub async fn status(&self, node: NodeId) -> Result<StatusResponse, NodeCallError> {
        let time_limit = limits::NODE_STATUS_TIMEOUT;
        let (connection, is_probed) = match self.contact(node) {
            Contact::Unproven(connection) => (connection, false),
            _ => (self.connected(node)?, self.context.sends_commands),
        };
        let status = async {
            let status = connection.status(StatusRequest {}, time_limit).await?;
            // The first probe of a new connection may still be on its way.
            let is_proven = || !is_probed || self.answers(node);
            self.context.directory.wait_until(is_proven).await;
            Ok(status)
        };
        let status = self.in_time(time_limit, status).await?;
        if !status.disk_hangs {
            self.set_silent(node, None);
        }
        Ok(status)
    }

    /// The sum of what all gateways have reported to a node.
    pub async fn activity(
        &self,
        node: NodeId,
        request: ActivityRequest,
        time_limit: Duration,
    ) -> Result<ActivityResponse, NodeCallError> {
        let activity = self.connected(node)?.activity(request, time_limit);
        self.in_time(time_limit, activity).await
    }

    /// What the node's replica of a shard holds at `log_index`; waits until it has applied that entry.
    pub async fn summary(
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
        let connection = self.replica(node, shard)?;
        let digest = connection.digest(request, time_limit);
        let digest = self.in_time(time_limit, digest).await;
        if time_limit >= limits::DIGEST_TIMEOUT {
            self.note_timeout(node, &connection, &digest);
        }
        read_summary(&digest?)
    }

    /// Both sides of the stock identity at a checkpoint, as the node's replica of a shard holds them; waits until it has
    /// applied that entry.
    pub async fn audit_stock(
        &self,
        node: NodeId,
        request: AuditStockRequest,
        time_limit: Duration,
    ) -> Result<StockAudit, NodeCallError> {
        let connection = self.replica(node, ShardId(request.shard))?;
        let audit = async {
            let mut parts = connection.audit_stock(request, time_limit).await?;
            let mut audit = StockAudit::default();
            while let Some(part) = parts.next().await {
                audit.merge(read_audit_part(&part?)?);
            }
            Ok(audit)
        };
        let audit = self.in_time(time_limit, audit).await;
        if time_limit >= limits::DIGEST_TIMEOUT {
            self.note_timeout(node, &connection, &audit);
        }
        audit
    }

    /// Lets a node keep checkpoints for longer, or free them.
    pub async fn keep_checkpoints(
        &self,
        node: NodeId,
        request: KeepCheckpointsRequest,
        time_limit: Duration,
    ) -> Result<(), NodeCallError> {
        let kept = self.connected(node)?.keep_checkpoints(request, time_limit);
        self.in_time(time_limit, kept).await
    }

    /// Whether a call about the node's replica of a shard would be sent.
    pub fn can_ask(&self, node: NodeId, shard: ShardId) -> bool {
        self.replica(node, shard).is_ok()
    }

    /// The rows of the node's replica of a shard, once it has applied the entry at `log_index`.
    pub async fn copy_shard(
        &self,
        node: NodeId,
        shard: ShardId,
        log_index: u64,
    ) -> Result<BoxStream<'static, Result<SnapshotFrame, NodeCallError>>, NodeCallError> {
        let request = CopyShardRequest {
            shard: shard.get(),
            log_index,
            ..CopyShardRequest::default()
        };
        let connection = self.replica(node, shard)?;
        let copied = connection.copy_shard(request);
        let copied = self.in_time(limits::COPY_OPEN_TIMEOUT, copied).await;
        self.note_timeout(node, &connection, &copied);
        copied
    }

    /// The connection to a node of this gateway's founding.
    pub(super) fn connected(&self, node: NodeId) -> Result<Arc<dyn NodeConnection>, NodeCallError> {
        match self.contact(node) {
            Contact::Own(connection) => Ok(connection),
            Contact::Lost | Contact::Unproven(_) => Err(NodeCallError::NotConnected),
            Contact::Refused => Err(NodeCallError::NotListening),
            Contact::Foreign => Err(NodeCallError::Refused(OTHER_FOUNDING.to_owned())),
        }
    }

    /// The connection for a call about the node's replica of a shard.
    fn replica(
        &self,
        node: NodeId,
        shard: ShardId,
    ) -> Result<Arc<dyn NodeConnection>, NodeCallError> {
        if self.is_silent(node) && self.leader_of(shard) != Some(node) {
            return Err(NodeCallError::TimedOut);
        }
        self.connected(node)
    }

    fn note_timeout<T>(
        &self,
        node: NodeId,
        connection: &Arc<dyn NodeConnection>,
        result: &Result<T, NodeCallError>,
    ) {
        if matches!(result, Err(NodeCallError::TimedOut)) {
            self.set_silent(node, Some(connection));
        }
    }

    pub(super) async fn in_time<T>(
        &self,
        time_limit: Duration,
        call: impl Future<Output = Result<T, NodeCallError>>,
    ) -> Result<T, NodeCallError> {
        let answered = self.context.env.timeout(time_limit, call).await;
        answered.unwrap_or(Err(NodeCallError::TimedOut))
    }
}

/// Decodes a node's answer with the digest of a replica.
pub fn read_summary(response: &DigestResponse) -> Result<ReplicaSummary, NodeCallError> {
    let summary = encoding::decode_lenient("summary of a shard", &response.summary);
    Ok(ReplicaSummary {
        replica: ReplicaId(response.replica_id),
        summary: summary.map_err(|error| NodeCallError::Refused(error.to_string()))?,
    })
}

/// Decodes one part of a node's stock audit.
pub fn read_audit_part(response: &AuditStockResponse) -> Result<StockAudit, NodeCallError> {
    encoding::decode_lenient("stock audit", &response.part)
        .map_err(|error| NodeCallError::Refused(error.to_string()))
}
