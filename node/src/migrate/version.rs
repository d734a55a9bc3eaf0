//! Raises a cluster version that this build replays, but no longer serves (`docs/internals/adr/0019`).
//!
//! Raft starts as usual, and applies the rest of each log by the versions of its entries. The leader of the system shard then writes one
//! entry, which raises the view to the newest version. Each data shard rises with its next entry.
//!
//! Invariant: until a node has the raised view, it serves no gateway and proposes no other command.

use std::sync::Arc;

use quorate_core::{codec, keys, system};
use quorate_proto::cluster::SystemCommand;
use quorate_proto::ids::ClusterVersion;

use crate::limits;
use crate::raft::CheckedProposal;
use crate::storage::{Engine, Family, StorageError};
use crate::system::System;

/// The version of the newest cluster view on a disk. `None` if the disk has no view that can be decoded.
pub(crate) fn stored_version(engine: &dyn Engine) -> Result<Option<ClusterVersion>, StorageError> {
    let views = [
        engine.get(Family::Log, &keys::raft::known_view())?,
        engine.get(Family::State, &keys::cluster_view())?,
    ];
    let views = views.into_iter().flatten();
    Ok(views
        .filter_map(|view| codec::version_of_view(&view).ok())
        .max())
}

/// Returns when this node serves the cluster's version, whichever node has raised it.
pub(crate) async fn run_migration(system: Arc<System>) {
    while !system.version.is_served() && system.failure.cause().is_none() {
        raise_as_leader(&system).await;
        system.env.sleep(limits::FOUNDING_PAUSE).await;
    }
}

/// One attempt. `None`: this node does not lead the system shard, or there is nothing to raise.
async fn raise_as_leader(system: &System) -> Option<()> {
    let group = system.replica.borrow().clone()?;
    // This disk may have missed a finished upgrade. That cluster can have nodes of the last release, which could not apply the entry.
    group.linearize().await.ok()?;
    let view = group.state().read(|state, _| system::view(state))?.ok()??;
    let (from, supported) = (view.cluster_version, system.version.supported);
    if from >= supported.first {
        return None;
    }
    tracing::info!(%from, to = %supported.last, "migrating the cluster");
    let proposal = CheckedProposal::new(supported.last, &SystemCommand::Migrate).ok()?;
    group.submit(proposal).await.outcome().await;
    Some(())
}
