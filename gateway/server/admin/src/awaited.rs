//! Finds paper sales that await confirmation, without the IDs of their people.

use std::time::Duration;

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_router::dispatch::Answered;
use quorate_proto::{
    command::RecordSlip,
    limits::PAGE_ROWS_MAX,
    query::{Page, PageRequest, Query},
    shard_map::ShardMap,
};
use tonic::Status;

/// The wanted slips of all shards. It ends early once it has more than one: no caller needs more.
pub(super) async fn find(
    shared: &Shared,
    map: &ShardMap,
    is_wanted: impl Fn(&RecordSlip) -> bool,
    deadline: Duration,
) -> Result<Vec<RecordSlip>, Status> {
    let mut found = Vec::new();
    for info in map.shards() {
        let mut next = Some(Vec::new());
        while let Some(after) = next {
            let query = Query::AwaitedSlips(PageRequest {
                after,
                rows_max: PAGE_ROWS_MAX,
            });
            let page: Answered<Page<RecordSlip>> = shared.read(info.shard, query, deadline).await?;
            found.extend(page.answer.rows.into_iter().filter(&is_wanted));
            if found.len() > 1 {
                return Ok(found);
            }
            next = Some(page.answer.next).filter(|next| !next.is_empty());
        }
    }
    // A shard that was split off meanwhile has not been asked.
    if !shared.shard_map(deadline).await?.has_same_ranges(map) {
        return Err(errors::unavailable(shared.env()));
    }
    Ok(found)
}
