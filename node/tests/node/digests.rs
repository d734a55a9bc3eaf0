//! The digests by which replicas are compared.

use quorate_proto::internal::DigestRequest;
use quorate_proto::internal::cluster_client::ClusterClient;
use tonic::Code;

use crate::cluster::Cluster;

#[tokio::test]
async fn a_skipped_checkpoint_is_not_reported_as_damage() {
    let cluster = Cluster::start().await;
    let mut client = ClusterClient::new(cluster.nodes[0].channel.clone());
    // A replica starts at this index, so it has not applied the entry itself.
    let request = DigestRequest {
        shard: 0,
        log_index: 0,
    };
    let status = client.digest(request).await.unwrap_err();
    assert_eq!(status.code(), Code::Aborted, "{status:?}");
    cluster.stop().await;
}
