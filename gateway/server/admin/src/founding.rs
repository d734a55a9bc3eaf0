//! Passes an operator's request to found the cluster on to the nodes (`docs/internals/adr/0023`).

use quorate_gateway_api::service::Shared;
use quorate_proto::admin::{FoundClusterRequest, FoundClusterResponse};
use tonic::Status;

use crate::Unrecorded;

/// Asks no node if this gateway has ever known the cluster: nodes that are empty then have lost their disks.
pub(super) async fn found(
    shared: &Shared,
    _: FoundClusterRequest,
    call: Unrecorded,
) -> Result<FoundClusterResponse, Status> {
    if shared.shards.directory.view().is_some() {
        return Ok(FoundClusterResponse {
            founded: true,
            ..FoundClusterResponse::default()
        });
    }
    tracing::info!(
        operator = call.admitted.operator,
        "asking the seeds to found the cluster"
    );
    let failed = shared.shards.nodes.allow_founding().await;
    Ok(FoundClusterResponse {
        founded: false,
        failed_seeds: failed.into_iter().collect(),
    })
}
