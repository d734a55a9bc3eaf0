//! Makes sure that all gateways use the same pepper.
//!
//! The first gateway that sees a program in a new cluster names its pepper in the cluster view. Before that the cluster has no
//! records, and may still get the pepper of a backup. Invariant: a gateway asks about people only with a pepper that the view
//! names.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use quorate_gateway_access::errors;
use quorate_proto::{
    cluster::SettingChange, ids::SiteCode, pepper::Peppers, time::timestamp,
    v1::PreviousPaperListKey,
};
use tonic::Status;

use super::Shared;
use crate::limits;

/// Proposes this gateway's pepper until the cluster has one.
pub async fn name(shared: Arc<Shared>) {
    let directory = &shared.shards.directory;
    loop {
        let seen = directory.revision();
        if directory.peppers().is_some() {
            return;
        }
        if directory.view().is_none_or(|map| map.programs().is_empty()) {
            directory.changed_since(seen).await;
            continue;
        }
        let name = shared.auth.keys().first_pepper();
        let change = SettingChange::NamePepper { name };
        let proposed = shared
            .shards
            .nodes
            .propose(&change, limits::ADMIN_TIMEOUT_DEFAULT);
        if let Err(error) = proposed.await {
            tracing::warn!(%error, "cannot name the cluster's pepper; retrying");
        }
        shared.env().sleep(limits::NO_LEADER_PAUSE_MAX).await;
    }
}

impl Shared {
    /// Waits until the view names the peppers. A cluster without programs has none.
    pub async fn peppers(&self, deadline: Duration) -> Result<Peppers, Status> {
        let map = self.shard_map_with(deadline, |map| {
            map.view().peppers.is_some() || map.programs().is_empty()
        });
        map.await?
            .view()
            .peppers
            .ok_or_else(errors::program_unknown)
    }

    /// The site's key for paper lists, and the one before. A line keeps its request id when the pepper is replaced, because
    /// its time decides between them.
    pub(super) fn paper_list_keys(
        &self,
        site: &SiteCode,
    ) -> Result<(Bytes, Option<PreviousPaperListKey>), Status> {
        let keys = self.auth.keys();
        let peppers = self.shards.directory.peppers();
        let peppers = peppers.unwrap_or(Peppers::first(keys.first_pepper()));
        let key = |name| match keys.paper_list_key(name, site) {
            Some(key) => Ok(Bytes::copy_from_slice(&*key)),
            None => Err(errors::pepper_missing(name, self.env())),
        };
        let previous = peppers.previous.map(|previous| {
            let sold_before = Some(timestamp(previous.paper_lists_until_ms()));
            key(previous.name).map(|key| PreviousPaperListKey { key, sold_before })
        });
        Ok((key(peppers.current)?, previous.transpose()?))
    }
}
