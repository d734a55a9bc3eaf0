//! Turns the feed on and off. Each shard has its own switch, which splits, backups and repairs keep with its data.

use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    admin::{GetFeedRequest, GetFeedResponse, SetFeedRequest, SetFeedResponse},
    command::CommandBody,
    feed::{FeedPage, FeedSwitch},
    ids::ShardId,
    query::Query,
    shard_map::ShardMap,
    time::timestamp,
};
use tonic::Status;

use crate::{Admitted, Unrecorded, limits, read_shard, shard_ids};

/// Sets the switch of every shard. A shard that is split meanwhile may have passed on the old position, so new ones follow.
pub(super) async fn set(
    shared: &Shared,
    request: SetFeedRequest,
    call: Unrecorded,
) -> Result<SetFeedResponse, Status> {
    let is_on = request.is_on;
    let admitted = call
        .record(shared, if is_on { "on" } else { "off" })
        .await?;
    let deadline = admitted.deadline;
    let mut done = Vec::new();
    loop {
        let mut left = shards(shared, deadline).await?;
        left.retain(|shard| !done.contains(shard));
        if left.is_empty() {
            return Ok(SetFeedResponse {});
        }
        done.extend(&left);
        let set = |shard| async move {
            let command = CommandBody::SetFeed { is_on };
            let written = shared.shards.write::<()>(shard, &command, deadline).await;
            written
                .map(drop)
                .map_err(|error| errors::at_shard(error, shard, shared.env()))
        };
        let writes = stream::iter(left)
            .map(set)
            .buffer_unordered(limits::REPORT_SHARDS_AT_ONCE);
        writes.try_collect::<()>().await?;
    }
}

pub(super) async fn get(
    shared: &Shared,
    _: GetFeedRequest,
    admitted: Admitted,
) -> Result<GetFeedResponse, Status> {
    let deadline = admitted.deadline;
    let read = |shard| async move {
        // No event has a position beyond this one.
        let query = Query::Feed {
            after: u64::MAX,
            events_max: 1,
        };
        let page: FeedPage = read_shard(shared, shard, query, deadline).await?;
        Ok::<_, Status>((shard, page.switch))
    };
    let reads = stream::iter(shards(shared, deadline).await?).map(read);
    let switches: Vec<(ShardId, Option<FeedSwitch>)> = reads
        .buffered(limits::REPORT_SHARDS_AT_ONCE)
        .try_collect()
        .await?;
    let off = switches
        .iter()
        .filter(|(_, it)| !it.is_some_and(|it| it.is_on));
    let mut shards_off: Vec<u32> = off.map(|(shard, _)| shard.get()).collect();
    let is_on = shards_off.is_empty();
    if shards_off.len() == switches.len() {
        shards_off.clear();
    }
    let changed_ms = switches
        .iter()
        .filter_map(|(_, it)| Some((*it)?.since_ms))
        .max();
    Ok(GetFeedResponse {
        is_on,
        shards_off,
        changed_at: changed_ms.map(timestamp),
    })
}

/// The data shards, once none is being split or merged.
async fn shards(shared: &Shared, deadline: Duration) -> Result<Vec<ShardId>, Status> {
    let is_settled = |map: &ShardMap| {
        map.view().merging.is_none() && map.shards().iter().all(|info| info.splitting.is_none())
    };
    let map = shared.shard_map_with(deadline, is_settled).await?;
    Ok(shard_ids(&map))
}
