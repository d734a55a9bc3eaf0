//! The list of all sites, from this gateway's snapshot.

use futures_util::{Stream, StreamExt as _};
use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_view::sites::Site;
use quorate_proto::{
    admin::{self, ListSitesResponse, ListedSite},
    shard_map::ShardMap,
    site::Coordinates,
};
use tonic::Status;

/// In the order of their codes. Fails unless the sites of every shard are known.
pub(super) fn list(
    shared: &Shared,
    map: &ShardMap,
) -> Result<impl Stream<Item = Result<ListSitesResponse, Status>> + Send + use<>, Status> {
    let feeds = shared.snapshot.feeds();
    let mut shards = map.shards().iter();
    if !shards.all(|info| feeds.get(&info.shard).is_some_and(|feed| feed.is_complete)) {
        return Err(errors::unavailable(shared.env()));
    }
    Ok(shared.snapshot.clone().pages().map(|page| {
        let sites = page.iter().map(|site| listed(site)).collect();
        Ok(ListSitesResponse { sites })
    }))
}

fn listed(site: &Site) -> ListedSite {
    let (profile, state) = (&site.profile, site.state());
    ListedSite {
        site: Some(admin::Site {
            code: profile.code.to_string(),
            name: profile.name.clone(),
            address: profile.address.clone(),
            site_type: profile.site_type.to_string(),
            latitude: profile.coordinates.map(Coordinates::latitude),
            longitude: profile.coordinates.map(Coordinates::longitude),
            region: profile.region.to_string(),
        }),
        suspended: state.suspended,
        closed: state.closed,
    }
}
