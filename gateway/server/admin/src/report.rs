//! Reports over all shards, streamed page by page.
//!
//! A report is complete or ends with an error that names the shard. If shards were split or merged in the meantime, rows
//! may be missing, so it ends with an error too.

mod daily;
mod flagged;
mod help_desk;
mod sites;
mod unsettled;

use std::{sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt as _, TryStreamExt as _, future, stream};
use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    ids::{Epoch, ShardId},
    limits::PAGE_ROWS_MAX,
    query::{Answer, Page, PageRequest, Query},
    shard_map::ShardMap,
    status::{ErrorReason, to_status},
};
use tonic::Status;

use super::Admitted;
use crate::limits;

pub(super) use daily::{Days, daily};
pub(super) use flagged::{irregular, over_quota, read_range};
pub(super) use help_desk::help_desk;
pub(super) use sites::sites;
pub(super) use unsettled::unsettled;

/// A report in progress.
pub(super) struct Report {
    shared: Arc<Shared>,
    admitted: Admitted,
    /// The shards when it started.
    shards: Vec<(ShardId, Epoch)>,
    /// The programs when it started.
    map: ShardMap,
}

impl Report {
    pub(super) fn new(shared: Arc<Shared>, admitted: Admitted, map: &ShardMap) -> Arc<Report> {
        Arc::new(Report {
            shared,
            admitted,
            shards: shards_of(map),
            map: map.clone(),
        })
    }

    fn shards(&self) -> Vec<ShardId> {
        self.shards.iter().map(|(shard, _)| *shard).collect()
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
        let query = move |after| {
            query(PageRequest {
                after,
                rows_max: PAGE_ROWS_MAX,
            })
        };
        let (reader, checker) = (self.clone(), self.clone());
        // Reads the first pages of several shards at once; most shards have only one.
        let first_pages = stream::iter(self.shards())
            .map(move |shard| {
                let report = reader.clone();
                async move {
                    let first: Page<Row> = report.page(shard, &query(Vec::new())).await?;
                    Ok::<_, Status>((shard, first))
                }
            })
            .buffered(limits::REPORT_SHARDS_AT_ONCE);
        let pages = first_pages.map_ok(move |(shard, first)| {
            let start = (self.clone(), first.next);
            let rest = stream::try_unfold(start, move |(report, next)| async move {
                if next.is_empty() {
                    return Ok::<_, Status>(None);
                }
                let page: Page<Row> = report.page(shard, &query(next)).await?;
                Ok(Some(((shard, page.rows), (report, page.next))))
            });
            stream::once(future::ready(Ok((shard, first.rows)))).chain(rest)
        });
        let pages = pages
            .try_flatten()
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
        if shards_of(&map) == self.shards {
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
