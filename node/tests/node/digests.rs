//! The digests by which replicas are compared.

use quorate_proto::command::CommandBody;
use quorate_proto::counts::ShardSummary;
use quorate_proto::encoding;
use quorate_proto::ids::{ShardId, SiteCode};
use quorate_proto::internal::cluster_client::ClusterClient;
use quorate_proto::internal::{
    DigestRequest, KeepCheckpointsRequest, ShardCheckpoint, shard_command, shard_reply,
};
use tonic::Code;

use crate::cluster::{Cluster, shard_at, site_position};

/// Writes a checkpoint, and returns its log index.
async fn checkpoint(cluster: &Cluster, shard: ShardId) -> u64 {
    let command = encoding::encode(&CommandBody::Checkpoint { id: 1 });
    match cluster
        .ask(shard, &shard_command::Body::Write(command.into()))
        .await
    {
        shard_reply::Body::Write(reply) => reply.log_index,
        other => panic!("unexpected reply: {other:?}"),
    }
}

/// The number of sites that the first node had at a checkpoint.
async fn sites_at(cluster: &Cluster, shard: ShardId, log_index: u64) -> Result<u64, Code> {
    let mut client = ClusterClient::new(cluster.nodes[0].channel.clone());
    let shard = shard.get();
    let digest = client.digest(DigestRequest { shard, log_index }).await;
    let digest = digest.map_err(|status| status.code())?.into_inner();
    let summary: ShardSummary = encoding::decode("summary", &digest.summary).unwrap();
    Ok(summary.records.sites)
}

async fn keep(cluster: &Cluster, shard: ShardId, log_index: u64, release: bool) {
    let mut client = ClusterClient::new(cluster.nodes[0].channel.clone());
    let shard = shard.get();
    let request = KeepCheckpointsRequest {
        checkpoints: vec![ShardCheckpoint { shard, log_index }],
        release,
    };
    client.keep_checkpoints(request).await.unwrap();
}

#[tokio::test]
async fn a_checkpoint_that_is_renewed_outlasts_later_ones_until_it_is_released() {
    let cluster = Cluster::start().await;
    let site = SiteCode::parse("P-1").unwrap();
    let shard = shard_at(site_position(site));
    let renewed = checkpoint(&cluster, shard).await;
    let abandoned = checkpoint(&cluster, shard).await;
    cluster.put_site(site).await;
    for _ in 0..8 {
        let later = checkpoint(&cluster, shard).await;
        assert_eq!(sites_at(&cluster, shard, later).await, Ok(1));
        keep(&cluster, shard, renewed, false).await;
    }
    assert_eq!(
        sites_at(&cluster, shard, abandoned).await,
        Err(Code::Aborted)
    );
    assert_eq!(sites_at(&cluster, shard, renewed).await, Ok(0));
    keep(&cluster, shard, renewed, true).await;
    assert_eq!(sites_at(&cluster, shard, renewed).await, Err(Code::Aborted));
    cluster.stop().await;
}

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
