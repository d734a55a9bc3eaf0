//! What an app for holders may do at a gateway. `tests/cluster/holders.rs` has the ledger's part.

use futures_util::future::join_all;
use quorate_link::IntegrationRole;
use quorate_proto::{
    query::Query,
    status::{ErrorReason, reason_of, retry_after_of},
    v1::{GetBalanceRequest, holders_client::HoldersClient},
};
use tonic::{Status, transport::Channel};

use crate::support::{
    CITIZEN, TestCluster, citizen,
    node::{Reply, succeed},
};

async fn balance(app: &Channel) -> Result<(), Status> {
    let request = GetBalanceRequest {
        citizen: citizen(CITIZEN),
        program: "mask".into(),
    };
    let mut client = HoldersClient::new(app.clone());
    client.get_balance(request).await.map(drop)
}

/// A cluster, and a connection of an app that has read once.
pub(crate) async fn start(reads_per_second: u32) -> (TestCluster, Channel) {
    let cluster = TestCluster::start_configured(|config| {
        config.terminals.as_mut().unwrap().holders.reads_per_second = reads_per_second;
    })
    .await;
    let app = cluster.channel_of(IntegrationRole::Holders).await;
    let is_served = async || balance(&app).await.is_ok();
    cluster.until("an app is served", is_served).await;
    (cluster, app)
}

#[tokio::test]
async fn a_read_is_one_query_within_a_budget_and_writes_nothing() {
    let (cluster, app) = start(5).await;
    let mut served = 1;
    let refused = loop {
        match balance(&app).await {
            Ok(()) => served += 1,
            Err(status) => break status,
        }
    };
    assert_eq!(reason_of(&refused), Some(ErrorReason::TooManyLookups));
    assert!(retry_after_of(&refused).is_some());
    let received = cluster.node(1).received();
    let reads = received.iter().filter_map(|it| it.query());
    let reads = reads.filter(|it| matches!(it, Query::Balance(_)));
    assert_eq!(reads.count(), served);
    assert_eq!(cluster.node(1).commands(), []);
    assert_eq!(cluster.node(1).audited(), []);
}

#[tokio::test]
async fn of_a_flood_of_reads_and_many_sales_only_reads_are_rejected() {
    let (cluster, app) = start(1_000_000).await;
    let terminal = cluster.ration().await;
    // Reads keep their permits, as on a busy shard.
    cluster.script(1, |received| match received.query() {
        Some(Query::Balance(_)) => Reply::Silence,
        _ => succeed(received),
    });
    let reads = join_all((0..250).map(|_| balance(&app)));
    let sales = join_all((0..200).map(|_| terminal.sell()));
    let (reads, sales) = tokio::join!(reads, sales);
    let failed: Vec<_> = sales.into_iter().filter_map(Result::err).collect();
    assert!(failed.is_empty(), "{failed:?}");
    let mut reasons = reads.iter().filter_map(|it| reason_of(it.as_ref().err()?));
    assert!(reasons.any(|it| it == ErrorReason::Overloaded));
}
