//! Reports over all shards, streamed page by page.
//!
//! A report is complete or ends with an error that names the shard. If shards were split in the meantime, rows
//! may be missing, so it ends with an error too.

mod daily;
mod over_quota;

use std::{sync::Arc, time::Duration};

use quorate_proto::{
    ids::{Epoch, ShardId},
    query::{Answer, Page, Query},
    shard_map::ShardMap,
    status::{ErrorReason, to_status},
};
use tonic::Status;

use super::Admitted;
use crate::{errors, limits, service::Shared};

pub(super) use daily::{Days, daily};
pub(super) use over_quota::{over_quota, read_range};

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

    /// One page of one shard.
    async fn page<Row>(&self, shard: ShardId, query: &Query) -> Result<Page<Row>, Status>
    where
        Page<Row>: TryFrom<Answer>,
    {
        let shards = &self.shared.shards;
        let answered = shards.read(shard, query, self.deadline()).await;
        match answered {
            Ok(answered) => Ok(answered.answer),
            Err(error) => Err(errors::at_shard(error, shard, self.shared.env())),
        }
    }

    /// Fails if the shards are not those of the start.
    async fn check_whole(&self) -> Result<(), Status> {
        let map = self.shared.shard_map(self.deadline()).await?;
        if shards_of(&map) == self.shards {
            return Ok(());
        }
        let message = "a shard was split during the report, so rows may be missing; run it again";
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
