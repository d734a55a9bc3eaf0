//! The cluster version: it rises when every node supports a later one, unless it is held. Leaders hold it in every upgrade
//! (`node/src/system/propose.rs`), so it rises by itself only in the logs of earlier releases.
//!
//! Invariants: every node that runs supports it; it never falls.

use quorate_proto::{cluster::ClusterView, ids::ClusterVersion};

use super::Decided;

/// Raises the version as far as every node supports it, unless it is held.
pub(super) fn advance(view: &mut ClusterView) {
    if !view.version_held {
        view.cluster_version = supported_by_all(view);
    }
}

/// Holds the version. Only gateways before release 2.0.0 end a hold; [`advance`] then raises the version.
pub(super) fn hold(mut view: ClusterView, held: bool) -> Decided {
    if view.version_held == held {
        return Ok(None);
    }
    view.version_held = held;
    Ok(Some(view))
}

/// Raises the version once, whether it is held or not.
pub(super) fn finish(mut view: ClusterView) -> Decided {
    let latest = view.nodes.iter().map(|node| node.supported.last).max();
    let outdated = view
        .nodes
        .iter()
        .find(|node| Some(node.supported.last) < latest);
    if let Some(node) = outdated {
        return Err(format!(
            "node {} supports only {}: upgrade every node first, and remove those that have failed for good",
            node.id, node.supported
        ));
    }
    let version = supported_by_all(&view);
    if version == view.cluster_version {
        return Ok(None);
    }
    view.cluster_version = version;
    Ok(Some(view))
}

/// Raises the version to that of the entry. A hold and the nodes' versions do not count: the whole cluster was stopped, and a node
/// that returns with its old build stops at the first entry or view of the new version.
pub(super) fn migrate(view: ClusterView, cluster_version: ClusterVersion) -> Option<ClusterView> {
    (view.cluster_version < cluster_version).then_some(ClusterView {
        cluster_version,
        ..view
    })
}

/// The latest version that every node supports.
fn supported_by_all(view: &ClusterView) -> ClusterVersion {
    let latest = view.nodes.iter().map(|node| node.supported.last).min();
    latest.map_or(view.cluster_version, |latest| {
        latest.max(view.cluster_version)
    })
}
