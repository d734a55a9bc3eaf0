//! Upgrades: the cluster version, and the versions that the nodes support.

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    admin::{
        FinishUpgradeRequest, FinishUpgradeResponse, GetUpgradeResponse, HoldUpgradeRequest,
        HoldUpgradeResponse, NodeVersions, Upgrade,
    },
    cluster::{NodeInfo, SettingChange},
    shard_map::ShardMap,
};
use tonic::Status;

use super::settings::propose;
use crate::Unrecorded;

/// The versions, as far as this gateway knows.
pub(super) fn versions(map: &ShardMap) -> Upgrade {
    let view = map.view();
    let node = |node: &NodeInfo| NodeVersions {
        node_id: node.id.get(),
        first: node.supported.first.get(),
        last: node.supported.last.get(),
    };
    Upgrade {
        cluster_version: view.cluster_version.get(),
        held: view.version_held,
        nodes: view.nodes.iter().map(node).collect(),
    }
}

pub(super) fn get(map: &ShardMap) -> GetUpgradeResponse {
    let upgrade = Some(versions(map));
    GetUpgradeResponse { upgrade }
}

pub(super) async fn hold(
    shared: &Shared,
    request: HoldUpgradeRequest,
    call: Unrecorded,
) -> Result<HoldUpgradeResponse, Status> {
    let subject = "the cluster version rises only when an upgrade is finished";
    let admitted = call.record(shared, subject).await?;
    if !request.held {
        let why = "must be true: only FinishUpgrade raises the cluster version";
        return Err(errors::invalid("held", why));
    }
    let change = SettingChange::HoldVersion { held: true };
    let map = propose(shared, &change, "cluster_version", admitted.deadline).await?;
    let upgrade = Some(versions(&map));
    Ok(HoldUpgradeResponse { upgrade })
}

pub(super) async fn finish(
    shared: &Shared,
    _: FinishUpgradeRequest,
    call: Unrecorded,
) -> Result<FinishUpgradeResponse, Status> {
    let admitted = call.record(shared, "the cluster version").await?;
    let change = SettingChange::FinishUpgrade;
    let map = propose(shared, &change, "cluster_version", admitted.deadline).await?;
    let upgrade = Some(versions(&map));
    Ok(FinishUpgradeResponse { upgrade })
}
