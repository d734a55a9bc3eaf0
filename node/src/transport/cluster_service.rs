//! Serves the cluster view, status, verification and delivery of outbox rows.

use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::{BoxStream, iter};
use quorate_link::identity::{Role, peer_role};
use quorate_link::rotation::CertificateState;
use quorate_proto::cluster::SystemOutcome;
use quorate_proto::encoding::{self, DecodeError};
use quorate_proto::ids::ShardId;
use quorate_proto::internal::cluster_server::Cluster;
use quorate_proto::internal::{
    ActivityRequest, ActivityResponse, AllowFoundingRequest, AllowFoundingResponse,
    AuditStockRequest, AuditStockResponse, CertificateReport, ClusterEvent, CopyShardRequest,
    DeliverStockRequest, DeliverStockResponse, DigestRequest, DigestResponse, GatewayReport,
    InventoryRequest, InventoryResponse, KeepCheckpointsRequest, KeepCheckpointsResponse,
    ProposeForNodeRequest, ProposeSystemRequest, ProposeSystemResponse, RepairSystemRequest,
    RepairSystemResponse, ReportActivityResponse, SiteFrame, SnapshotFrame, StatusRequest,
    StatusResponse, WatchRequest, WatchSitesRequest,
};
use quorate_proto::internal::{
    AwaitMergeRequest, AwaitMergeResponse, CompareSalesRequest, CompareSalesResponse,
    KeptSalesRequest, KeptSalesResponse,
};
use quorate_proto::status::{ErrorReason, to_status};
use tonic::{Request, Response, Status, Streaming};

use super::server::Services;
use super::streams::until_lost;
use crate::calls::SystemError;
use crate::limits;
use crate::raft::{CheckpointError, Group};

impl Services {
    /// Waits until a replica has applied a checkpoint.
    async fn replica_at(&self, shard: ShardId, log_index: u64) -> Result<Arc<Group>, Status> {
        let Some(group) = self.node.replicas.group(shard) else {
            return Err(Status::not_found("this node has no replica of the shard"));
        };
        let wait = self
            .node
            .system
            .delays()
            .for_write(limits::CHECKPOINT_WAIT_MAX);
        if !group.state().applies_within(log_index, wait).await {
            let detail = format!("the replica has not reached entry {log_index}: verify again");
            return Err(Status::aborted(detail));
        }
        Ok(group)
    }

    /// Waits for a read of a checkpoint.
    async fn read_in_time<T>(
        &self,
        read: impl Future<Output = Result<T, CheckpointError>>,
    ) -> Result<T, Status> {
        match self.node.env.timeout(limits::DIGEST_TIMEOUT, read).await {
            Ok(Ok(found)) => Ok(found),
            Ok(Err(error @ CheckpointError::NotKept(_))) => Err(Status::aborted(error.to_string())),
            Ok(Err(CheckpointError::Unreadable(why))) => Err(Status::data_loss(why)),
            Err(_) => Err(Status::deadline_exceeded("the digest is not ready")),
        }
    }

    fn check_cluster(&self, cluster_id: &str) -> Result<(), Status> {
        let checked = self.node.check_cluster(cluster_id);
        checked.map_err(|foreign| Status::failed_precondition(foreign.to_string()))
    }
}

fn proposed(
    decided: Result<SystemOutcome, SystemError>,
) -> Result<Response<ProposeSystemResponse>, Status> {
    let outcome = decided.map_err(|error| match error {
        SystemError::NotLeader => Status::failed_precondition(error.to_string()),
        SystemError::Malformed(_) => Status::invalid_argument(error.to_string()),
        SystemError::Unavailable => {
            to_status(ErrorReason::ShardUnavailable, error.to_string(), &[], None)
        }
        SystemError::OutcomeUnknown => {
            to_status(ErrorReason::OutcomeUnknown, error.to_string(), &[], None)
        }
    })?;
    Ok(Response::new(ProposeSystemResponse {
        outcome: encoding::encode(&outcome).into(),
    }))
}

fn malformed(error: DecodeError) -> Status {
    Status::invalid_argument(error.to_string())
}

#[tonic::async_trait]
impl Cluster for Services {
    type AuditStockStream = BoxStream<'static, Result<AuditStockResponse, Status>>;

    async fn audit_stock(
        &self,
        request: Request<AuditStockRequest>,
    ) -> Result<Response<Self::AuditStockStream>, Status> {
        let request = request.into_inner();
        let (shard, log_index) = (ShardId::new(request.shard), request.log_index);
        let group = self.replica_at(shard, log_index).await?;
        let checkpoints = group.state().checkpoints();
        let audit = checkpoints.audit(log_index, request.sites_only);
        let (audit, permit) = self.read_in_time(audit).await?;
        let parts = audit.into_parts(limits::AUDIT_ROWS_PER_PART);
        let parts = parts.into_iter().map(move |part| {
            // The audit counts until its last part is sent.
            let _permit = &permit;
            let part = encoding::encode(&part).into();
            Ok(AuditStockResponse { part })
        });
        Ok(Response::new(iter(parts).boxed()))
    }

    async fn keep_checkpoints(
        &self,
        request: Request<KeepCheckpointsRequest>,
    ) -> Result<Response<KeepCheckpointsResponse>, Status> {
        let request = request.into_inner();
        for named in request.checkpoints {
            let Some(group) = self.node.replicas.group(ShardId::new(named.shard)) else {
                continue;
            };
            let checkpoints = group.state().checkpoints();
            if request.release {
                checkpoints.release(named.log_index);
            } else {
                checkpoints.renew(named.log_index);
            }
        }
        Ok(Response::new(KeepCheckpointsResponse {}))
    }

    type CopyShardStream = BoxStream<'static, Result<SnapshotFrame, Status>>;

    async fn copy_shard(
        &self,
        request: Request<CopyShardRequest>,
    ) -> Result<Response<Self::CopyShardStream>, Status> {
        let request = request.into_inner();
        let shard = ShardId::new(request.shard);
        let copied = self.node.copy_shard(shard, request.log_index).await;
        let rows = copied.map_err(|refused| Status::failed_precondition(refused.to_string()))?;
        Ok(Response::new(rows.map(Ok).boxed()))
    }

    type WatchSitesStream = BoxStream<'static, Result<SiteFrame, Status>>;

    async fn watch_sites(
        &self,
        request: Request<WatchSitesRequest>,
    ) -> Result<Response<Self::WatchSitesStream>, Status> {
        self.check_cluster(&request.get_ref().cluster_id)?;
        let frames = self.node.watch_sites(request.get_ref().stock_can_wait);
        Ok(Response::new(frames.map(Ok).boxed()))
    }

    async fn deliver_stock(
        &self,
        request: Request<DeliverStockRequest>,
    ) -> Result<Response<DeliverStockResponse>, Status> {
        self.member(&request)?;
        let delivered = self.node.deliver_stock(request.into_inner()).await;
        delivered
            .map(Response::new)
            .map_err(|foreign| Status::failed_precondition(foreign.to_string()))
    }

    type WatchStream = BoxStream<'static, Result<ClusterEvent, Status>>;

    async fn watch(
        &self,
        request: Request<WatchRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        self.check_cluster(&request.get_ref().cluster_id)?;
        let events = match peer_role(&request, &self.node.system.cluster_id)? {
            Role::Node(_) => self.node.watch_for_node(),
            role => self.gateways.listing(role, self.node.watch_for_gateway()),
        };
        Ok(Response::new(events.map(Ok).boxed()))
    }

    async fn report_activity(
        &self,
        request: Request<Streaming<GatewayReport>>,
    ) -> Result<Response<ReportActivityResponse>, Status> {
        let role = peer_role(&request, &self.node.system.cluster_id)?;
        let reports = until_lost(request.into_inner());
        self.gateways.receive(role, reports).await;
        Ok(Response::new(ReportActivityResponse {}))
    }

    async fn activity(
        &self,
        request: Request<ActivityRequest>,
    ) -> Result<Response<ActivityResponse>, Status> {
        Ok(Response::new(self.gateways.activity(request.get_ref())))
    }

    async fn propose_system(
        &self,
        request: Request<ProposeSystemRequest>,
    ) -> Result<Response<ProposeSystemResponse>, Status> {
        let change = encoding::decode("setting change", &request.get_ref().change);
        let change = change.map_err(malformed)?;
        proposed(self.node.change_setting(change).await)
    }

    async fn allow_founding(
        &self,
        _: Request<AllowFoundingRequest>,
    ) -> Result<Response<AllowFoundingResponse>, Status> {
        self.node.allow_founding();
        Ok(Response::new(AllowFoundingResponse {}))
    }

    async fn inventory(
        &self,
        _: Request<InventoryRequest>,
    ) -> Result<Response<InventoryResponse>, Status> {
        let inventory = self.node.inventory();
        let inventory = inventory.ok_or_else(|| Status::unavailable("its disk hangs"))?;
        let inventory = encoding::encode(&inventory).into();
        Ok(Response::new(InventoryResponse { inventory }))
    }

    async fn repair_system(
        &self,
        request: Request<RepairSystemRequest>,
    ) -> Result<Response<RepairSystemResponse>, Status> {
        let repair = encoding::decode("repair", &request.get_ref().repair).map_err(malformed)?;
        let number = self
            .node
            .repair_system(&repair)
            .map_err(Status::failed_precondition)?;
        Ok(Response::new(RepairSystemResponse { number }))
    }

    async fn await_merge(
        &self,
        request: Request<AwaitMergeRequest>,
    ) -> Result<Response<AwaitMergeResponse>, Status> {
        self.member(&request)?;
        Ok(Response::new(
            self.node.await_merge(request.into_inner()).await,
        ))
    }

    async fn compare_sales(
        &self,
        request: Request<CompareSalesRequest>,
    ) -> Result<Response<CompareSalesResponse>, Status> {
        self.member(&request)?;
        Ok(Response::new(self.node.compare_sales(request.get_ref())))
    }

    async fn kept_sales(
        &self,
        request: Request<KeptSalesRequest>,
    ) -> Result<Response<KeptSalesResponse>, Status> {
        let page = self.node.kept_sales(request.into_inner()).await;
        let page = page.ok_or_else(|| Status::unavailable("the node stops"))?;
        Ok(Response::new(page))
    }

    async fn propose_for_node(
        &self,
        request: Request<ProposeForNodeRequest>,
    ) -> Result<Response<ProposeSystemResponse>, Status> {
        // A node that joins is not a member yet.
        let from = self.calling_node(&request)?;
        let command = encoding::decode("system command", &request.get_ref().command);
        let command = command.map_err(malformed)?;
        let founding = request.get_ref().founding;
        proposed(self.node.propose_system(from, founding, command).await)
    }

    async fn status(&self, _: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        let status = self.node.status().await;
        let usage = self.node.usage.read();
        let map = self.node.system.views.borrow().clone();
        let needed = map.and_then(|map| map.view().trust?.of_authorities);
        Ok(Response::new(StatusResponse {
            trust: Some(self.certificates.history().status(needed)),
            memory_bytes: usage.memory_bytes,
            written_bytes: usage.written_bytes,
            certificate: Some(certificate_report(
                &self.certificates.state(),
                self.node.env.wall_time().machine_ms,
            )),
            gateways: self.gateways.sightings(),
            ..status
        }))
    }

    async fn digest(
        &self,
        request: Request<DigestRequest>,
    ) -> Result<Response<DigestResponse>, Status> {
        let DigestRequest { shard, log_index } = request.into_inner();
        let group = self.replica_at(ShardId::new(shard), log_index).await?;
        let summary = group.state().checkpoints().summary(log_index);
        let summary = self.read_in_time(summary).await?;
        Ok(Response::new(DigestResponse {
            replica_id: group.replica().get(),
            summary: encoding::encode(&summary).into(),
        }))
    }
}

fn certificate_report(certificate: &CertificateState, now_ms: i64) -> CertificateReport {
    CertificateReport {
        expires_ms: certificate.expires_ms,
        authority_expires_ms: certificate.authority_expires_ms,
        expired: certificate.is_expired(now_ms),
        detail: certificate.warnings(now_ms).join("; "),
    }
}
