//! Verifications with progress: continuing them, and starting them again.

use bytes::Bytes;
use futures_util::stream;
use quorate_proto::{
    admin::{
        Health, RunVerificationRequest, VerificationProgress, VerifyRequest, VerifyResponse,
        run_verification_response::Event,
    },
    command::CommandBody,
    counts::{SoldUnits, StockAudit},
    ids::SiteCode,
    ring::even_split,
    status::ErrorReason,
};
use tonic::Status;

use crate::{
    operators::agree,
    support::{Refused as _, TestCluster, node::product},
};

/// What a caller has when the stream ends.
#[derive(Debug, Default)]
struct Followed {
    progress: VerificationProgress,
    /// Each complete series of parts.
    saved: Vec<Vec<Bytes>>,
    more_differences: usize,
    result: VerifyResponse,
}

async fn follow(cluster: &TestCluster, saved: &[Bytes]) -> Result<Followed, Status> {
    let saved = saved.iter().cloned();
    let saved: Vec<_> = saved
        .map(|saved| RunVerificationRequest { saved })
        .collect();
    let mut client = cluster.operator().await;
    let events = client.run_verification(stream::iter(saved)).await?;
    let (mut events, mut followed, mut parts) =
        (events.into_inner(), Followed::default(), Vec::new());
    while let Some(response) = events.message().await? {
        match response.event.unwrap() {
            Event::Progress(progress) => followed.progress = progress,
            Event::Saved(saved) => {
                parts.push(saved.part);
                if saved.last {
                    followed.saved.push(std::mem::take(&mut parts));
                }
            }
            Event::MoreDifferences(more) => followed.more_differences += more.differences.len(),
            Event::Result(result) => followed.result = result,
        }
    }
    Ok(followed)
}

/// A cluster of one data shard whose replicas agree. Its citizens have bought at `sites` sites that know nothing of it.
async fn cluster_with_differences(sites: usize) -> TestCluster {
    let cluster = TestCluster::start().await;
    (1..=3).for_each(|node| agree(&cluster, node));
    let sold = |number| {
        let code = SiteCode::parse(&format!("P-{number}")).unwrap();
        ((code, product()), SoldUnits { sold: 1, voided: 0 })
    };
    let audit = StockAudit {
        sold: (0..sites).map(sold).collect(),
        ..StockAudit::default()
    };
    cluster.node(1).set_audits([Some(audit)]);
    cluster
}

fn checkpoints(cluster: &TestCluster) -> usize {
    let commands = cluster.node(1).commands().into_iter();
    commands
        .filter(|it| matches!(it, CommandBody::Checkpoint { .. }))
        .count()
}

#[tokio::test]
async fn another_gateway_continues_from_every_saved_state_with_the_same_result() {
    let mut cluster = cluster_with_differences(150).await;
    let whole = follow(&cluster, &[]).await.unwrap();
    let progress = &whole.progress;
    assert_eq!((progress.shards_compared, progress.shards_total), (2, 2));
    assert!(!whole.saved.is_empty());
    cluster.change_gateway().await;
    for saved in &whole.saved {
        let continued = follow(&cluster, saved).await.unwrap();
        assert_eq!(continued.result.stock, whole.result.stock);
        assert_eq!(continued.result.totals, whole.result.totals);
        assert_eq!(continued.more_differences, 50);
        assert_eq!(continued.progress, whole.progress);
    }
}

#[tokio::test]
async fn a_result_lists_100_differences_and_the_stream_has_the_others() {
    let cluster = cluster_with_differences(2500).await;
    let followed = follow(&cluster, &[]).await.unwrap();
    let stock = followed.result.stock.unwrap();
    assert_eq!(stock.health(), Health::Bad);
    assert_eq!(
        (stock.differences.len(), followed.more_differences),
        (100, 2400)
    );
    let in_one_call = cluster.operator().await.verify(VerifyRequest {}).await;
    assert_eq!(in_one_call.unwrap().into_inner().stock, Some(stock));
}

#[tokio::test]
async fn a_saved_state_that_lacks_a_part_or_is_malformed_is_refused() {
    let cluster = cluster_with_differences(1).await;
    let saved = follow(&cluster, &[]).await.unwrap().saved.remove(0);
    for place in 0..saved.len() {
        let (mut lacking, mut cut) = (saved.clone(), saved.clone());
        lacking.remove(place);
        cut[place].truncate(2);
        for bad in [lacking, cut] {
            let answer = follow(&cluster, &bad).await;
            answer.refused(ErrorReason::InvalidField);
        }
    }
}

#[tokio::test]
async fn a_state_in_another_format_starts_again() {
    let cluster = cluster_with_differences(0).await;
    let followed = follow(&cluster, &[Bytes::from_static(&[200, 1])])
        .await
        .unwrap();
    assert_eq!(followed.result.health(), Health::Ok, "{followed:?}");
    assert!(
        followed
            .progress
            .restarted_because
            .contains("another release")
    );
}

#[tokio::test]
async fn a_verification_starts_again_if_a_checkpoint_is_lost_or_covers_only_half_a_shard() {
    let half = StockAudit {
        range: Some(even_split(2)[0]),
        ..StockAudit::default()
    };
    for (first, why) in [
        (None, "shard 1: node 3"),
        (Some(half), "shard 1: it was split"),
    ] {
        let cluster = cluster_with_differences(0).await;
        cluster
            .node(1)
            .set_audits([first, Some(StockAudit::default())]);
        let followed = follow(&cluster, &[]).await.unwrap();
        assert_eq!(followed.result.health(), Health::Ok, "{followed:?}");
        assert!(
            followed.progress.restarted_because.starts_with(why),
            "{followed:?}"
        );
        assert!(checkpoints(&cluster) >= 4);
    }
}
