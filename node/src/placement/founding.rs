//! Founds a new cluster. Its founders are the initial nodes with the first replicas of the system shard.
//!
//! These replicas have fixed ids. A founder that has lost its disk must not take its id again: it would help to elect a
//! leader that lacks committed entries. Its disk is as empty as at the first start, so two rules tell the cases apart:
//!
//! * The first cluster view is written only when every founder has its replica.
//! * A founder creates its replica only when every other one has answered that it has no view. A majority is not enough:
//!   two founders with empty disks would found a second cluster while the third one is down.
//!
//! So a founder that starts late finds no view. One that finds a view joins like any node with a new disk.
//!
//! Founders that have all lost their disks cannot tell that from a first start, so they wait until an operator allows the
//! founding (`docs/internals/adr/0023`).

use std::sync::Arc;

use futures_util::StreamExt as _;
use quorate_proto::cluster::{NodeInfo, SystemCommand};
use quorate_proto::ids::NodeId;
use quorate_proto::version::SupportedVersions;
use tokio::sync::watch;

use super::plan;
use crate::config::ClusterConfig;
use crate::limits;
use crate::shard::ReplicaSet;
use crate::system::System;

/// Does this node's part until there is a cluster view. `allowed`: whether it may begin a new cluster. It always finishes
/// what an earlier start has begun.
pub(crate) async fn run_founding(
    cluster: ClusterConfig,
    allowed: watch::Receiver<bool>,
    replicas: Arc<ReplicaSet>,
) {
    let system = &*replicas.system;
    let founders = cluster.founders();
    let Some(new) = plan::founding_replica(&founders, system.this) else {
        return;
    };
    let found = async {
        let has_begun = system.replica.borrow().is_some();
        if !(has_begun
            || is_allowed(allowed, system).await && is_new_cluster(&founders, system).await)
        {
            return;
        }
        match replicas.create(new.hosted, new.form).await {
            Ok(()) => write_first_view(&cluster, system).await,
            Err(error) => system.failure.raise(error),
        }
    };
    futures_util::future::join(found, report_delay(&founders, system)).await;
}

/// Waits until the founding is allowed, or there is a view.
async fn is_allowed(mut allowed: watch::Receiver<bool>, system: &System) -> bool {
    let mut views = system.views.subscribe();
    tokio::select! {
        biased;
        allowed = allowed.wait_for(|allowed| *allowed) => allowed.is_ok(),
        _ = views.wait_for(Option::is_some) => false,
    }
}

/// Waits until every other founder has answered that it has no view, or there is one.
async fn is_new_cluster(founders: &[NodeId], system: &System) -> bool {
    for node in founders.iter().filter(|node| **node != system.this) {
        while !has_view(system) && !answers_without_view(*node, system).await {
            system.env.sleep(limits::FOUNDING_PAUSE).await;
        }
    }
    !has_view(system)
}

async fn answers_without_view(node: NodeId, system: &System) -> bool {
    let first_event = async { system.calls.watch(node).await.ok()?.next().await };
    let answer = system.env.timeout(limits::VIEW_PROBE_MAX, first_event);
    matches!(answer.await, Ok(Some(event)) if event.view.is_none())
}

/// Returns when there is a view. Only the leader of the system shard writes it.
async fn write_first_view(cluster: &ClusterConfig, system: &System) {
    let command = SystemCommand::Bootstrap {
        cluster_id: cluster.cluster_id.clone(),
        fingerprint: cluster.fingerprint(),
        shards: cluster.shards,
        nodes: cluster
            .initial_nodes
            .iter()
            .map(|node| NodeInfo {
                id: node.node_id,
                // Not known until the node registers itself.
                incarnation: 0,
                address: node.address.clone(),
                zone: node.zone.clone(),
                supported: SupportedVersions::only(system.version.supported.last),
            })
            .collect(),
    };
    while !has_view(system) {
        if leads_all_founders(system)
            && let Err(error) = system.propose(command.clone()).await
        {
            tracing::debug!(%error, "the first cluster view is not written yet");
        }
        system.env.sleep(limits::FOUNDING_PAUSE).await;
    }
}

/// Whether this node leads the system shard, and every replica has acknowledged its log.
fn leads_all_founders(system: &System) -> bool {
    let group = system.replica.borrow().clone();
    let members = group
        .filter(|_| system.leads())
        .map(|group| group.members());
    members.is_some_and(|members| members.nodes.keys().all(|id| members.has_caught_up(*id)))
}

async fn report_delay(founders: &[NodeId], system: &System) {
    system.env.sleep(limits::FOUNDING_REPORT_AFTER).await;
    if !has_view(system) {
        let nodes: Vec<u64> = founders.iter().map(|node| node.get()).collect();
        tracing::warn!(
            ?nodes,
            "waiting for the cluster: if it has run before, check that data_dir is its disk. While all of these nodes run, \
             `quorate recover` replaces a lost cluster, and `quorate open` founds the very first"
        );
    }
}

fn has_view(system: &System) -> bool {
    system.views.borrow().is_some()
}
