//! Reports over all shards, streamed page by page.
//!
//! A report is complete or ends with an error that names the shard. If shards were split or merged in the meantime, rows
//! may be missing, so it ends with an error too.

pub(super) mod daily;
pub(super) mod flagged;
pub(super) mod help_desk;
pub(super) mod sites;
pub(super) mod unsettled;

use std::{sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt as _, TryStreamExt as _, future, stream};
use quorate_gateway_access::errors;
use quorate_gateway_api::{parse, service::Shared};
use quorate_proto::{
    ids::{Epoch, ShardId, SiteCode},
    query::{Answer, Page, PageRequest, Query},
    shard_map::ShardMap,
    status::{ErrorReason, to_status},
};
use tonic::Status;

use super::Admitted;
use crate::{Unrecorded, limits, pages, shard_ids};

/// A report in progress.
pub(super) struct Report {
    shared: Arc<Shared>,
    admitted: Admitted,
    /// The shards and the programs when it started.
    map: Arc<ShardMap>,
}

impl Report {
    /// Adds the call to the audit log, and notes the shards.
    pub(super) async fn begin(
        shared: &Arc<Shared>,
        call: Unrecorded,
        subject: &str,
    ) -> Result<Arc<Self>, Status> {
        let admitted = call.record(shared, subject).await?;
        let map = shared.shard_map(admitted.deadline).await?;
        Ok(Arc::new(Self {
            shared: shared.clone(),
            admitted,

            map,
        }))
    }

    fn shards(&self) -> Vec<ShardId> {
        shard_ids(&self.map)
    }

    fn deadline(&self) -> Duration {
        self.admitted.deadline
    }

    /// The pages with rows of all shards, each with its shard. Ends with the last shard, or with the first error.
    pub(super) fn rows<Row: Send + 'static>(
        self: Arc<Self>,
        query: impl Fn(PageRequest) -> Query + Copy + Send + Sync + 'static,
    ) -> impl Stream<Item = Result<(ShardId, Vec<Row>), Status>> + Send + 'static
    where
        Page<Row>: TryFrom<Answer>,
    {
        let checker = self.clone();
        // Reads the first pages of several shards at once; most shards have only one.
        let first_pages = stream::iter(self.shards()).map(move |shard| {
            let report = self.clone();
            let pages = pages::all(move |page| {
                let report = report.clone();
                async move { report.page::<Row>(shard, &query(page)).await }
            });
            pages
                .map_ok(move |rows| (shard, rows))
                .boxed()
                .into_future()
        });
        let pages = first_pages
            .buffered(limits::REPORT_SHARDS_AT_ONCE)
            .flat_map(|(first, rest)| stream::iter(first).chain(rest))
            .try_filter(|(_, rows)| future::ready(!rows.is_empty()));
        let end = stream::once(async move { checker.check_whole().await });
        pages.chain(end.filter_map(|checked| future::ready(checked.err().map(Err))))
    }

    /// One page of one shard.
    async fn page<Row>(&self, shard: ShardId, query: &Query) -> Result<Page<Row>, Status>
    where
        Page<Row>: TryFrom<Answer>,
    {
        let shards = &self.shared.shards;
        let answered = shards.read(shard, query, self.deadline()).await;
        match answered {
            Ok(answered) => Ok(answered.answer),
            Err(error) => {
                if shards.directory.is_merged(shard.into()) {
                    self.check_whole().await?;
                }
                Err(errors::at_shard(error, shard, self.shared.env()))
            }
        }
    }

    /// Fails if the shards are not those of the start.
    async fn check_whole(&self) -> Result<(), Status> {
        let map = self.shared.shard_map(self.deadline()).await?;
        if shards_of(&map) == shards_of(&self.map) {
            return Ok(());
        }
        let message =
            "a shard was split or merged during the report, so rows may be missing; run it again";
        let wait = limits::RETRY_AFTER_UNAVAILABLE;
        Err(to_status(
            ErrorReason::ShardUnavailable,
            message,
            &[],
            Some(wait),
        ))
    }
}

fn shards_of(map: &ShardMap) -> Vec<(ShardId, Epoch)> {
    let shards = map.shards().iter();
    shards.map(|shard| (shard.shard, shard.epoch)).collect()
}

/// The site of a report, and how the audit log names it. An empty code means all sites.
fn site_or_all(code: &str) -> Result<(Option<SiteCode>, String), Status> {
    if code.is_empty() {
        return Ok((None, "all sites".to_owned()));
    }
    Ok((Some(parse::site_code(code)?), format!("site {code}")))
}
