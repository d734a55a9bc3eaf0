//! Revokes a key at every other site that has it.
//!
//! No index leads from a key to its sites, so all shards search theirs. That is rare work, and finds the devices of every release.
//! Gateways do not wait for it: they refuse a key everywhere as soon as any site feed reports it.

use std::{collections::BTreeSet, future, time::Duration};

use futures_util::{StreamExt as _, stream};
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    admin::OtherSites,
    command::RevokeDevice,
    deferred::DeferredWrite,
    fleet::KeyHolder,
    ids::{ShardId, SiteCode},
    outcome::RevocationOutcome,
    query::{Page, Query},
    shard_map::ShardMap,
    site::RevocationOrder,
};
use tonic::Status;

use super::deferred;
use crate::{limits, pages};

/// `site` has revoked the key already. Repeating it completes what is missing.
pub(super) async fn revoke_elsewhere(
    shared: &Shared,
    site: SiteCode,
    public_key: [u8; 32],
    order: &RevocationOrder,
    deadline: Duration,
) -> Result<OtherSites, Status> {
    let (mut holders, unsearched) = loop {
        let map = shared.shard_map(deadline).await?;
        let found = search(shared, &map, public_key, deadline).await;
        // A shard that was split off meanwhile has not been asked.
        if shared.shard_map(deadline).await?.has_same_ranges(&map) {
            break found;
        }
    };
    holders.retain(|it| it.site_code != site);
    let revoke = |holder: &KeyHolder| {
        let write = DeferredWrite::Revocation(RevokeDevice {
            site_code: holder.site_code,
            device_id: holder.device_id,
            order: order.clone(),
        });
        deferred::write::<RevocationOutcome>(shared, write, deadline)
    };
    let usable = holders.iter().filter(|it| !it.is_revoked);
    let writes: Vec<_> = usable.map(revoke).collect();
    // A site whose shard does not answer holds up no other.
    let writes = stream::iter(writes).buffer_unordered(limits::SITE_WRITES_AT_ONCE);
    for written in writes.collect::<Vec<_>>().await {
        written?;
    }
    let sites: BTreeSet<_> = holders.iter().map(|it| it.site_code).collect();

    Ok(OtherSites {
        count: u32::try_from(sites.len()).unwrap_or(u32::MAX),
        unsearched_shards: u32::try_from(unsearched).unwrap_or(u32::MAX),
    })
}

/// The devices that have or had the key, and how many shards could not be searched.
async fn search(
    shared: &Shared,
    map: &ShardMap,
    public_key: [u8; 32],
    deadline: Duration,
) -> (Vec<KeyHolder>, usize) {
    let searches = map.shards().iter().map(|info| {
        let is_lost = map.view().lacks_majority(info);
        search_shard(shared, info.shard, is_lost, public_key, deadline)
    });
    let searches: Vec<_> = searches.collect();
    let results = stream::iter(searches).buffer_unordered(limits::REPORT_SHARDS_AT_ONCE);
    let found: Vec<_> = results.filter_map(future::ready).collect().await;
    let unsearched = map.shards().len() - found.len();
    (found.into_iter().flatten().collect(), unsearched)
}

/// Asks the leader, or any replica once the leader has not answered. `None`: none of them answers.
async fn search_shard(
    shared: &Shared,
    shard: ShardId,
    mut is_lost: bool,
    public_key: [u8; 32],
    deadline: Duration,
) -> Option<Vec<KeyHolder>> {
    let (mut holders, mut after) = (Vec::new(), Vec::new());
    loop {
        let page = pages::request(after.clone());
        let query = Query::KeyHolders { public_key, page };
        let answer_by = deferred::step_deadline(shared, limits::DEFER_AFTER, deadline);
        let answered = if is_lost {
            shared
                .shards
                .read_any_replica(shard, &query, answer_by)
                .await
        } else {
            shared.shards.read(shard, &query, answer_by).await
        };
        let page: Page<KeyHolder> = match answered {
            Ok(answered) => answered.answer,
            Err(_) if is_lost => return None,
            Err(_) => {
                is_lost = true;
                continue;
            }
        };
        holders.extend(page.rows);
        if page.next.is_empty() {
            return Some(holders);
        }
        after = page.next;
    }
}
