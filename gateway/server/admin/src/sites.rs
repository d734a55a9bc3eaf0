//! Sites and devices: import, enrolment, suspension.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::{StreamExt as _, future::try_join_all, stream::try_unfold};
use quorate_gateway_access::{admission, errors};
use quorate_gateway_api::{
    parse,
    service::{Shared, enrollment},
};
use quorate_proto::{
    admin::{
        EnrollDeviceRequest, EnrollDeviceResponse, ImportSitesRequest, ImportSitesResponse,
        SuspendSiteRequest, SuspendSiteResponse,
    },
    command::{CommandBody, PutDevice},
    ids::{ShardId, SiteKey},
    outcome::{PutSitesOutcome, StockOutcome},
    shard_map::ShardMap,
    site::SiteProfile,
};
use tonic::{Status, Streaming};

use super::devices;
use crate::{Responses, Unrecorded, limits};

/// Imports batch by batch. A batch with an invalid site changes nothing. If a site occurs twice, the later profile
/// counts. An import that was interrupted can be repeated as a whole: what is there already counts as unchanged.
pub(super) async fn import(
    shared: &Arc<Shared>,
    request: Streaming<ImportSitesRequest>,
    call: Unrecorded,
) -> Result<Responses<ImportSitesResponse>, Status> {
    let admitted = call.record(shared, "a list of sites").await?;
    let start = (shared.clone(), request, admitted);
    let responses = try_unfold(start, |(shared, mut batches, admitted)| async move {
        let batch = batches.message().await.map_err(admission::with_reason)?;
        let Some(batch) = batch else {
            return Ok(None);
        };
        let put = put_batch(&shared, batch, admitted.deadline).await?;
        let response = ImportSitesResponse {
            added: put.added,
            replaced: put.replaced,
            unchanged: put.unchanged,
        };
        Ok(Some((response, (shared, batches, admitted))))
    });
    Ok(responses.boxed())
}

async fn put_batch(
    shared: &Shared,
    batch: ImportSitesRequest,
    deadline: Duration,
) -> Result<PutSitesOutcome, Status> {
    let sites = parse::sites::batch(batch)?;
    let map = shared.shard_map(deadline).await?;
    let put = shared.shards.directory.between_splits(map, |map| {
        let by_shard = group_by_shard(&map, sites.clone()).into_values();
        try_join_all(by_shard.map(|sites| put_in_shard(shared, sites, deadline)))
    });
    let put = put.await?;
    Ok(put.into_iter().fold(PutSitesOutcome::default(), sum))
}

fn sum(one: PutSitesOutcome, other: PutSitesOutcome) -> PutSitesOutcome {
    PutSitesOutcome {
        added: one.added + other.added,
        replaced: one.replaced + other.replaced,
        unchanged: one.unchanged + other.unchanged,
    }
}

/// Keeps the order within each shard.
fn group_by_shard(
    map: &ShardMap,
    sites: Vec<SiteProfile>,
) -> BTreeMap<Option<ShardId>, Vec<SiteProfile>> {
    let mut by_shard: BTreeMap<_, Vec<SiteProfile>> = BTreeMap::new();
    for site in sites {
        let shard = map.shard_at(SiteKey::of(&site.code).position());
        let shard = shard.map(|shard| shard.shard);
        by_shard.entry(shard).or_default().push(site);
    }
    by_shard
}

/// Sends one command after the other, so that sites are put in order.
async fn put_in_shard(
    shared: &Shared,
    sites: Vec<SiteProfile>,
    deadline: Duration,
) -> Result<PutSitesOutcome, Status> {
    let mut put = PutSitesOutcome::default();
    for sites in sites.chunks(limits::PUT_SITES_MAX) {
        let command = CommandBody::PutSites(sites.to_vec());
        let answered = shared.write(sites[0].code, command, None, deadline).await?;
        put = sum(put, answered.answer);
    }
    Ok(put)
}

/// Registers a device's key at its site.
pub(super) async fn enroll(
    shared: &Shared,
    request: EnrollDeviceRequest,
    call: Unrecorded,
) -> Result<EnrollDeviceResponse, Status> {
    let mut subject = format!("device {} of site {}", request.device_id, request.site_code);
    let replaces = !request.replace_reason.is_empty();
    if replaces {
        subject += &format!(", replacing its key: {}", request.replace_reason);
    }
    let admitted = &call.record(shared, &subject).await?;
    let site_code = parse::site_code(&request.site_code)?;
    let device_id = parse::device_id(&request.device_id)?;

    let order = || devices::order("replace_reason", request.replace_reason, admitted);
    let device = PutDevice {
        site_code,
        device_id,
        public_key: enrollment::public_key(&request.public_key)?,
        replace: replaces.then(order).transpose()?,
    };
    let already_enrolled = shared.enroll(device, admitted.deadline).await?;
    let other_sites = if replaces {
        devices::block_keys(shared, site_code, device_id, admitted.deadline).await?
    } else {
        None
    };
    Ok(EnrollDeviceResponse {
        already_enrolled,
        other_sites,
    })
}

/// Suspends a site, closes it for good, or lets it sell again.
pub(super) async fn suspend(
    shared: &Shared,
    request: SuspendSiteRequest,
    call: Unrecorded,
) -> Result<SuspendSiteResponse, Status> {
    let status = match (request.suspended, request.closed) {
        (_, true) => "closed",
        (true, false) => "suspended",
        (false, false) => "open",
    };
    let subject = format!("site {}: {status}", request.site_code);
    let admitted = call.record(shared, &subject).await?;
    let site_code = parse::site_code(&request.site_code)?;
    if request.closed && !request.suspended {
        let message = "a site that is closed must be suspended as well";
        return Err(errors::invalid("closed", message));
    }
    let command = CommandBody::SuspendSite {
        site_code,
        suspended: request.suspended,
        closed: request.closed,
    };
    match shared
        .write(site_code, command, None, admitted.deadline)
        .await?
        .answer
    {
        StockOutcome::SiteUnknown => Err(errors::site_unknown()),
        StockOutcome::Changed { repeated, .. } => Ok(SuspendSiteResponse { changed: !repeated }),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_gateway_view::fixtures::view;

    use super::*;

    fn valid(code: &str) -> SiteProfile {
        let mut request = ImportSitesRequest::default();
        request.sites.push(quorate_proto::admin::Site {
            code: code.to_owned(),
            name: "Corner shop".to_owned(),
            address: "1 Market Street".to_owned(),
            site_type: "01".to_owned(),
            ..Default::default()
        });
        parse::sites::batch(request).unwrap().remove(0)
    }

    #[test]
    fn sites_go_to_their_shards_in_order() {
        let map = view(1, "demo", 4);
        let codes: Vec<String> = (0..100).map(|n| n.to_string()).collect();
        let twice = codes.iter().chain(&codes).zip(0..);
        let sites = twice.map(|(code, n)| SiteProfile {
            name: n.to_string(),
            ..valid(code)
        });
        let by_shard = group_by_shard(&map, sites.collect());
        assert_eq!(by_shard.len(), 4);
        assert_eq!(by_shard.values().map(Vec::len).sum::<usize>(), 200);
        for (shard, sites) in by_shard {
            let range = map.shard(shard.unwrap()).unwrap().range.unwrap();
            let position = |site: &SiteProfile| SiteKey::of(&site.code).position();
            assert!(sites.iter().all(|site| range.contains(position(site))));
            let order = sites.iter().map(|site| site.name.parse::<u32>().unwrap());
            assert!(order.is_sorted());
        }
    }
}
