//! Upgrades: the cluster version, and the versions that the nodes support.

use quorate_gateway_api::service::Shared;
use quorate_proto::{
    admin::{NodeVersions, Upgrade},
    cluster::{NodeInfo, SettingChange},
    shard_map::ShardMap,
};
use tonic::Status;

use super::{Admitted, program::propose};

/// The versions, as far as this gateway knows.
pub(super) fn get(map: &ShardMap) -> Upgrade {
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

/// Makes a change, and returns the versions after it.
pub(super) async fn change(
    shared: &Shared,
    change: SettingChange,
    admitted: &Admitted,
) -> Result<Upgrade, Status> {
    let map = propose(shared, &change, "cluster_version", admitted.deadline).await?;
    Ok(get(&map))
}
