//! Finds paper sales that await confirmation, without the IDs of their people.

use std::{pin::pin, time::Duration};

use futures_util::{TryFutureExt as _, TryStreamExt as _};
use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    command::RecordSlip,
    query::{Page, Query},
    shard_map::ShardMap,
};
use tonic::Status;

use crate::pages;

/// The wanted slips of all shards. It ends early once it has more than one: no caller needs more.
pub(super) async fn find(
    shared: &Shared,
    map: &ShardMap,
    is_wanted: impl Fn(&RecordSlip) -> bool,
    deadline: Duration,
) -> Result<Vec<RecordSlip>, Status> {
    let mut found = Vec::new();
    for info in map.shards() {
        let read =
            |page| shared.read::<Page<RecordSlip>>(info.shard, Query::AwaitedSlips(page), deadline);
        let mut pages = pin!(pages::all(|page| read(page).map_ok(|page| page.answer)));
        while let Some(slips) = pages.try_next().await? {
            found.extend(slips.into_iter().filter(&is_wanted));
            if found.len() > 1 {
                return Ok(found);
            }
        }
    }
    // A shard that was split off meanwhile has not been asked.
    if !shared.shard_map(deadline).await?.has_same_ranges(map) {
        return Err(errors::unavailable(shared.env()));
    }
    Ok(found)
}
