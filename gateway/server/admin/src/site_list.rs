//! The list of all sites, from this gateway's snapshot.

use futures_util::{Stream, StreamExt as _, stream};
use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_view::sites::Site;
use quorate_proto::{
    admin::{self, ListSitesResponse, ListedSite},
    ids::SiteCode,
    shard_map::ShardMap,
    site::Coordinates,
};
use tonic::Status;

/// In the order of their codes; only the site with `code`, unless that is empty. Fails unless the sites of every shard are known.
pub(super) fn list(
    shared: &Shared,
    map: &ShardMap,
    code: &str,
) -> Result<impl Stream<Item = Result<ListSitesResponse, Status>> + Send + use<>, Status> {
    let feeds = shared.snapshot.feeds();
    let mut shards = map.shards().iter();
    if !shards.all(|info| feeds.get(&info.shard).is_some_and(|feed| feed.is_complete)) {
        return Err(errors::unavailable(shared.env()));
    }
    let pages = if code.is_empty() {
        shared.snapshot.clone().pages().left_stream()
    } else {
        let code = SiteCode::parse(code).ok();
        let site = code.and_then(|code| shared.snapshot.site(&code));
        stream::iter(site.map(|site| vec![site])).right_stream()
    };
    Ok(pages.map(|page| {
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
