//! Makes sure that all gateways use the same pepper.
//!
//! The first gateway that sees a program in a new cluster names its pepper in the cluster view. Before that the cluster has no
//! records, and may still get the pepper of a backup. Invariant: a gateway asks about people only with a pepper that the view
//! names.

use std::{sync::Arc, time::Duration};

use quorate_proto::cluster::SettingChange;
use tonic::Status;

use super::Shared;
use crate::{errors, limits};

/// Proposes this gateway's pepper until the cluster has one.
pub(super) async fn name(shared: Arc<Shared>) {
    let directory = &shared.shards.directory;
    loop {
        let seen = directory.revision();
        if directory.pepper().is_some() {
            return;
        }
        if directory.view().is_none_or(|map| map.programs().is_empty()) {
            directory.changed_since(seen).await;
            continue;
        }
        let name = shared.auth.pepper_name();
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
    /// Waits until the view names the pepper, and refuses the call if this gateway lacks it.
    pub(super) async fn await_pepper(&self, deadline: Duration) -> Result<(), Status> {
        let map = self
            .shard_map_with(deadline, |map| {
                map.view().pepper.is_some() || map.programs().is_empty()
            })
            .await?;
        map.view().pepper.ok_or_else(errors::program_unknown)?;
        self.auth.check_pepper()
    }
}
