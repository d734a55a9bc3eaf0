//! The list of all sites, from this gateway's snapshot.

use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_view::sites::Site;
use quorate_proto::{
    admin::{self, ListSitesRequest, ListSitesResponse, ListedSite},
    ids::SiteCode,
    site::Coordinates,
};
use tonic::Status;

use crate::{Admitted, Responses};

/// In the order of their codes. Fails unless the sites of every shard are known.
pub(super) async fn list(
    shared: &Arc<Shared>,
    request: ListSitesRequest,
    admitted: Admitted,
) -> Result<Responses<ListSitesResponse>, Status> {
    let map = &*shared.shard_map(admitted.deadline).await?;
    let feeds = shared.snapshot.feeds();
    let mut shards = map.shards().iter();
    if !shards.all(|info| feeds.get(&info.shard).is_some_and(|feed| feed.is_complete)) {
        return Err(errors::unavailable(shared.env()));
    }
    let pages = if request.site_code.is_empty() {
        shared.snapshot.clone().pages().left_stream()
    } else {
        let code = SiteCode::parse(&request.site_code).ok();
        let site = code.and_then(|code| shared.snapshot.site(&code));
        stream::iter(site.map(|site| vec![site])).right_stream()
    };
    Ok(pages
        .map(|page| {
            let sites = page.iter().map(|site| listed(site)).collect();
            Ok(ListSitesResponse { sites })
        })
        .boxed())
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
