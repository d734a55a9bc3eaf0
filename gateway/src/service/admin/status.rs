//! The state of every node, shard and program, from what the nodes report. A node that does not answer is unknown, and
//! so is everything that only it could report.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use quorate_proto::{
    admin::{GetStatusResponse, Health, NodeStatus, ProgramStatus, ReplicaStatus, ShardStatus},
    cluster::ShardInfo,
    ids::{NodeId, ReplicaId, ShardId},
    internal::{ReplicaReport, StatusResponse},
    program::Program,
    shard_map::ShardMap,
    time::timestamp,
};

use crate::{nodes::NodeCallError, service::Shared};

/// The report of each node of the view.
type Reports = BTreeMap<NodeId, Result<StatusResponse, NodeCallError>>;

pub(super) async fn get(shared: &Shared, map: &ShardMap) -> GetStatusResponse {
    let nodes = map.nodes().map(|info| info.id);
    assemble(map, &reports(shared, nodes).await)
}

/// The state of the system shard alone.
pub(super) async fn of_system(shared: &Shared, map: &ShardMap) -> ShardStatus {
    let hosts = map.system().placed().map(|(_, node)| node);
    shard_status(map.system(), &reports(shared, hosts).await)
}

/// Calls these nodes at once.
async fn reports(shared: &Shared, nodes: impl Iterator<Item = NodeId>) -> Reports {
    let known = &shared.shards.nodes;
    let call = |node: NodeId| async move { (node, known.status(node).await) };
    join_all(nodes.map(call)).await.into_iter().collect()
}

/// The worst of several; unknown is worse than good.
pub(super) fn worst(healths: impl IntoIterator<Item = Health>) -> Health {
    let rank = |health: &Health| match health {
        Health::Bad => 2,
        Health::Unknown | Health::Unspecified => 1,
        Health::Ok => 0,
    };
    healths.into_iter().max_by_key(rank).unwrap_or(Health::Ok)
}

fn assemble(map: &ShardMap, reports: &Reports) -> GetStatusResponse {
    let shards: Vec<ShardStatus> = std::iter::once(map.system())
        .chain(map.shards())
        .map(|shard| shard_status(shard, reports))
        .collect();
    let nodes: Vec<NodeStatus> = map
        .nodes()
        .map(|info| NodeStatus {
            address: info.address.clone(),
            zone: info.zone.clone(),
            drained: map.view().drained.contains(&info.id),
            ..node_status(map, info.id, &reports[&info.id])
        })
        .collect();
    let healths = nodes.iter().map(NodeStatus::health);
    let healths = healths.chain(shards.iter().map(ShardStatus::health));
    let is_being_restored = map.view().is_being_restored();
    let healths = healths.chain(is_being_restored.then_some(Health::Bad));
    GetStatusResponse {
        cluster_id: map.cluster_id().to_owned(),
        founding: String::new(),
        shards_without_leader: Vec::new(),
        view_version: map.version(),
        fingerprint: map.view().fingerprint.clone(),
        health: worst(healths).into(),
        programs: programs(map, reports),
        nodes,
        shards,
        detail: match is_being_restored {
            true => {
                "a backup is being restored, and nobody can buy before it is complete".to_owned()
            }
            false => String::new(),
        },
    }
}

fn node_status(
    map: &ShardMap,
    node: NodeId,
    report: &Result<StatusResponse, NodeCallError>,
) -> NodeStatus {
    let status = NodeStatus {
        node_id: node.get(),
        ..NodeStatus::default()
    };
    let report = match report {
        Ok(report) => report,
        Err(error) => {
            let placed = map.view().shards.iter().flat_map(ShardInfo::placed);
            return NodeStatus {
                replicas: count(placed.filter(|(_, host)| *host == node)),
                health: Health::Unknown.into(),
                detail: error.to_string(),
                ..status
            };
        }
    };
    let failed = report.replicas.iter().find(|r| !r.failure.is_empty());
    let failed = failed.map(|replica| format!("shard {}: {}", replica.shard, replica.failure));
    let (clock, certificate) = (report.clock.as_ref(), report.certificate.as_ref());
    let is_bad = failed.is_some()
        || clock.is_some_and(|clock| clock.wrong)
        || certificate.is_some_and(|certificate| certificate.expired);
    let details = failed
        .into_iter()
        .chain(clock.map(|clock| clock.detail.clone()))
        .chain(certificate.map(|certificate| certificate.detail.clone()));
    let details: Vec<String> = details.filter(|detail| !detail.is_empty()).collect();
    NodeStatus {
        health: if is_bad { Health::Bad } else { Health::Ok }.into(),
        detail: details.join("; "),
        leaders: count(report.replicas.iter().filter(|r| r.is_leader)),
        replicas: count(&report.replicas),
        memory_bytes: report.memory_bytes,
        written_bytes: report.written_bytes,
        release: report.release.clone(),
        certificate_expires_at: certificate.map(|it| timestamp(it.expires_ms)),
        authority_expires_at: certificate.map(|it| timestamp(it.authority_expires_ms)),
        ..status
    }
}

fn shard_status(shard: &ShardInfo, reports: &Reports) -> ShardStatus {
    let leader = leader(shard.shard, reports);
    let last_index = leader.map(|(_, replica)| replica.last_index);
    let replicas: Vec<ReplicaStatus> = shard
        .placed()
        .map(|(replica, node)| {
            let report = reports.get(&node);
            replica_status(shard.shard, replica, node, report, last_index)
        })
        .collect();
    let (health, detail) = match leader {
        Some((_, replica)) if !replica.clock_fault.is_empty() => {
            (Health::Bad, replica.clock_fault.clone())
        }
        // The last one may be a replica that is still joining, and that nothing depends on.
        _ => shard_health(
            leader.is_some(),
            voters(shard.shard, reports),
            &replicas[..shard.replicas.len()],
        ),
    };
    ShardStatus {
        shard: shard.shard.get(),
        range_first: shard.range.map_or(0, |range| range.first().get()),
        range_last: shard.range.map_or(0, |range| range.last().get()),
        epoch: shard.epoch.get(),
        health: health.into(),
        detail,
        leader_node: leader.map_or(0, |(node, _)| node.get()),
        term: leader.map_or(0, |(_, replica)| replica.term),
        replicas,
        outbox_pending: leader.map_or(0, |(_, replica)| replica.outbox_pending),
        outbox_lag_ms: leader.map_or(0, |(_, replica)| replica.outbox_lag_ms),
    }
}

fn replica_of(report: &StatusResponse, shard: ShardId) -> Option<&ReplicaReport> {
    let mut replicas = report.replicas.iter();
    replicas.find(|replica| replica.shard == shard.get())
}

/// The node that reports to be the leader; of several, the one that was elected last.
fn leader(shard: ShardId, reports: &Reports) -> Option<(NodeId, &ReplicaReport)> {
    reports
        .iter()
        .filter_map(|(node, report)| {
            let replica = replica_of(report.as_ref().ok()?, shard)?;
            replica.is_leader.then_some((*node, replica))
        })
        .max_by_key(|(_, replica)| (replica.term, replica.replica_id))
}

/// Includes a replica that is being moved away: it votes until its successor does.
fn voters(shard: ShardId, reports: &Reports) -> usize {
    let replicas = reports
        .values()
        .flatten()
        .filter_map(|report| replica_of(report, shard));
    replicas.filter(|replica| replica.is_voter).count()
}

fn shard_health(has_leader: bool, voters: usize, replicas: &[ReplicaStatus]) -> (Health, String) {
    let with = |health: Health| {
        replicas
            .iter()
            .filter(move |r| r.health() == health)
            .count()
    };
    let (bad, unknown) = (with(Health::Bad), with(Health::Unknown));
    let all = replicas.len();
    match (has_leader, bad, unknown) {
        (true, 0, 0) if voters < all => (
            Health::Bad,
            format!("has a leader; only {voters} of {all} replicas vote until a copy is complete"),
        ),
        (true, 0, 0) => (Health::Ok, String::new()),
        (true, 0, _) => (
            Health::Unknown,
            format!("has a leader; {unknown} of {all} replicas did not answer"),
        ),
        (true, _, _) => (
            Health::Bad,
            format!("has a leader; {bad} of {all} replicas are bad"),
        ),
        (false, _, 0) => (Health::Bad, "no replica is the leader".to_owned()),
        (false, _, _) => (
            Health::Unknown,
            format!("no leader is known; {unknown} of {all} replicas did not answer"),
        ),
    }
}

fn replica_status(
    shard: ShardId,
    replica: ReplicaId,
    node: NodeId,
    report: Option<&Result<StatusResponse, NodeCallError>>,
    leader_last_index: Option<u64>,
) -> ReplicaStatus {
    let status = |health: Health, detail: String| ReplicaStatus {
        replica_id: replica.get(),
        node_id: node.get(),
        health: health.into(),
        detail,
        ..ReplicaStatus::default()
    };
    let Some(Ok(report)) = report else {
        return status(Health::Unknown, "the node did not answer".to_owned());
    };
    match replica_of(report, shard) {
        None => status(Health::Bad, "the node does not run it".to_owned()),
        Some(found) if found.replica_id != replica.get() => status(
            Health::Bad,
            format!("the node runs replica {} instead", found.replica_id),
        ),
        Some(found) => {
            let health = match found.failure.is_empty() {
                true => Health::Ok,
                false => Health::Bad,
            };
            let last_index = leader_last_index.unwrap_or(found.last_index);
            ReplicaStatus {
                applied_index: found.applied_index,
                lag: last_index.saturating_sub(found.applied_index),
                voter: found.is_voter,
                ..status(health, found.failure.clone())
            }
        }
    }
}

fn programs(map: &ShardMap, reports: &Reports) -> Vec<ProgramStatus> {
    let shards = map.shards();
    let status = |program: &Program| {
        let is_current = |shard: &&ShardInfo| {
            let applied = leader(shard.shard, reports);
            let versions = applied.map(|(_, replica)| &replica.program_versions);
            let applied = versions.and_then(|versions| versions.get(program.id().as_str()));
            applied == Some(&program.version())
        };
        ProgramStatus {
            program: program.id().to_string(),
            version: program.version(),
            shards_current: count(shards.iter().filter(is_current)),
            shards_total: count(shards),
        }
    };
    map.programs().iter().map(status).collect()
}

fn count<T>(items: impl IntoIterator<Item = T>) -> u32 {
    u32::try_from(items.into_iter().count()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests;
