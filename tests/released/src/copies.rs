//! A cluster that stores fields which release 0.2.0 does not know, and what it sends for a backup.

use std::{path::Path, time::Duration};

use anyhow::bail;
use quorate_client::AdminClient;
use quorate_core::{codec, keys::StateKind, ledger::ShardFacts};
use quorate_harness::cluster::{Cluster, ClusterOptions};
use quorate_proto::{
    admin::{CopyShardsRequest, GetStatusResponse},
    backup::ClusterSettings,
    encoding,
};

/// The data shards of the cluster.
pub const SHARDS: [u32; 2] = [1, 2];

/// Its default program, which is not the first by id.
pub const DEFAULT_PROGRAM: &str = "water";

/// The first sweep, which is due after an hour, comes after six seconds.
const CLOCK_SPEED: u32 = 600;

const CALL_TIME_MAX: Duration = Duration::from_secs(60);

/// Starts a cluster, chooses its default program, and waits until every shard has a state of erasure.
///
/// # Errors
/// It does not get that far.
pub async fn aged_cluster(binary: &Path) -> anyhow::Result<Cluster> {
    let options = ClusterOptions {
        shards: SHARDS.len().try_into()?,
        ..ClusterOptions::new(&binary.to_string_lossy())
    };
    let cluster = Cluster::start(options.clock("2020-03-09T00:00Z".parse()?, CLOCK_SPEED)).await?;
    let (cli, file) = (
        cluster.cli(),
        concat!(env!("CARGO_MANIFEST_DIR"), "/record/input/water.yaml"),
    );
    cli.run(0, &["admin", "program", "apply", file, "--now"])?;
    cli.run(0, &["admin", "program", "default", DEFAULT_PROGRAM])?;
    for shard in SHARDS {
        let has_swept = async |_: &GetStatusResponse| {
            let copied = copy(&cluster, &[shard]).await;
            copied.is_ok_and(|(facts, _)| facts[0].erasure.is_some())
        };
        cluster
            .await_status("the copy of one shard has its state of erasure", has_swept)
            .await?;
    }
    Ok(cluster)
}

/// Copies these shards in one call, and returns their facts and the cluster's settings.
///
/// # Errors
/// The call fails, or its answer cannot be decoded.
pub async fn copy(
    cluster: &Cluster,
    shards: &[u32],
) -> anyhow::Result<(Vec<ShardFacts>, ClusterSettings)> {
    let request = CopyShardsRequest {
        shards: shards.to_vec(),
    };
    let operator = cluster.operator()?;
    let mut pages = operator
        .pages(request, AdminClient::copy_shards, CALL_TIME_MAX)
        .await?;
    let mut facts = Vec::new();
    while let Some(page) = pages.next().await? {
        if !page.settings.is_empty() {
            return Ok((facts, encoding::decode("settings", &page.settings)?));
        }
        for row in page.rows {
            if matches!(StateKind::of(&row.key), Some(StateKind::Facts)) {
                facts.push(codec::decode(&row.value)?);
            }
        }
    }
    bail!("the copy has ended without settings")
}
