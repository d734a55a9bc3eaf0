//! The state of every node, shard and program, from what the nodes report. A node that does not answer is unknown, and
//! so is everything that only it could report. A shard is well only if it could spare any one replica. One that has lost its
//! majority is bad, unless this gateway is cut off: the shard may then be selling without it.

mod bottlenecks;
mod gateways;
mod network;
mod problems;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::{join, join_all};
use quorate_gateway_api::service::Shared;
use quorate_gateway_router::{dispatch::Dispatcher, nodes::NodeCallError};
use quorate_gateway_view::sites::Snapshot;
use quorate_link::Env;
use quorate_proto::{
    admin::{
        GetStatusRequest, GetStatusResponse, Health, NodeStatus, ProgramStatus, ReplicaStatus,
        ShardStatus,
    },
    cluster::{ClusterView, ShardInfo},
    ids::{NodeId, ReplicaId, ShardId},
    internal::{GatewaySighting, ReplicaReport, StatusResponse},
    placement::Shortfall,
    program::Program,
    repair::RepairSource,
    shard_map::ShardMap,
    time::timestamp,
};
use tonic::Status;

use crate::{Admitted, limits};
use gateways::Gateways;

const UNRESPONSIVE: &str = "the system shard counts it as unresponsive";
const WITHOUT_DISK: &str =
    "it has started without its disk: mount that again, or wait until its replicas are refilled";

/// The report of each node of the view, with its replicas in the order of their shards.
type Reports = BTreeMap<NodeId, Result<StatusResponse, NodeCallError>>;

pub(super) async fn get(
    shared: &Shared,
    _: GetStatusRequest,
    admitted: Admitted,
) -> Result<GetStatusResponse, Status> {
    let map = shared.shard_map(admitted.deadline).await?;
    Ok(collect(shared, &map, admitted.deadline).await)
}

pub(super) async fn collect(
    shared: &Shared,
    map: &ShardMap,
    deadline: Duration,
) -> GetStatusResponse {
    let own = shared.activity.sighting();
    let shards = &shared.shards;
    let status = cluster_status(shards, &shared.snapshot, own, map, deadline);
    // A cluster has nothing to archive before it has a program.
    let has_data = map.view().all_programs().next().is_some();
    if !has_data || map.view().archive_expected.is_some() || shards.directory.is_trial() {
        return status.await;
    }
    let time_limit = time_for_nodes(&shards.env, deadline);
    let backup = shared.last_backup.read_now(shards, time_limit);
    let (mut status, backup_ms) = join(status, backup).await;
    let problem = problems::no_archive(map, &status, backup_ms, shards.env.unix_ms());
    status.problems.extend(problem);
    status
}

/// Asks every node. `own`: this gateway. `deadline` is by the monotonic clock.
pub async fn cluster_status(
    shards: &Dispatcher,
    snapshot: &Snapshot,
    own: GatewaySighting,
    map: &ShardMap,
    deadline: Duration,
) -> GetStatusResponse {
    let nodes = map.nodes().map(|info| info.id);
    let reports = reports(shards, nodes, deadline).await;
    let mut gateways = Gateways::of(own, &reports, shards.env.unix_ms());
    let mut status = assemble(map, &reports, &gateways);
    status.trial = shards.directory.is_trial();
    status.upgrade = Some(crate::upgrade::versions(map));
    if shards.directory.awaits_restore(map) {
        status.being_restored = true;
        status.set_health(Health::Bad);
    }
    status.problems = problems::find(&problems::Evidence {
        map,
        reports: &reports,
        status: &status,
        gateways: &gateways,
        has_no_open_site: has_no_open_site(snapshot, map),
        ledger_ms: snapshot.now_ms(),
    });
    if status.gateway_cut_off {
        gateways.forget_the_unseen();
    }
    status.set_selling(problems::selling(&status.problems));
    status.recent = Some(gateways.recent.counts());
    status.last_sale_age_ms = gateways.last_sale_age_ms;
    status.other_gateways_unknown = gateways.others_unknown;
    status.gateways = gateways.list;
    status.bottlenecks = bottlenecks::find(&status);
    status.archives = gateways.archives;
    // An operator has said that the archiver is gone for good.
    let is_expected = map.view().expects_archive();
    status.archive_expected = is_expected;
    status.archives.retain(|it| is_expected || !it.silent);
    status
}

/// The state of the system shard alone.
pub(super) async fn of_system(shared: &Shared, map: &ShardMap, deadline: Duration) -> ShardStatus {
    let hosts = map.system().placed().map(|(_, node)| node);
    let reports = reports(&shared.shards, hosts, deadline).await;
    shard_status(map.view(), map.system(), &reports, &Overview::of(&reports))
}

/// False as long as some sites are not known.
fn has_no_open_site(snapshot: &Snapshot, map: &ShardMap) -> bool {
    let feeds = snapshot.feeds();
    let is_known = |info: &ShardInfo| feeds.get(&info.shard).is_some_and(|feed| feed.is_complete);
    map.shards().iter().all(is_known) && snapshot.are_all_suspended()
}

/// How long to wait for a node. Silent ones leave time for the answer to reach the caller before its deadline.
pub(super) fn time_for_nodes(env: &Env, deadline: Duration) -> Duration {
    limits::NODE_STATUS_TIMEOUT.min(deadline.saturating_sub(env.monotonic()) * 3 / 4)
}

/// Calls these nodes at once.
async fn reports(
    shards: &Dispatcher,
    nodes: impl Iterator<Item = NodeId>,
    deadline: Duration,
) -> Reports {
    let (known, env) = (&shards.nodes, &shards.env);
    let time_limit = time_for_nodes(env, deadline);
    let call = |node: NodeId| async move {
        let report = env.timeout(time_limit, known.status(node)).await;
        let mut report = report.unwrap_or(Err(NodeCallError::TimedOut));
        if let Ok(report) = &mut report {
            report.replicas.sort_by_key(|replica| replica.shard);
        }
        (node, report)
    };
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

/// What the reports of all nodes say about each shard's surroundings.
struct Overview {
    broken_links: BTreeSet<(NodeId, NodeId)>,
    /// Whether a majority that does not answer this gateway is taken for lost.
    is_complete: bool,
}

impl Overview {
    fn of(reports: &Reports) -> Self {
        Self {
            broken_links: network::broken_links(reports),
            is_complete: reports.values().any(Result::is_ok),
        }
    }
}

fn assemble(map: &ShardMap, reports: &Reports, gateways: &Gateways) -> GetStatusResponse {
    let view = map.view();
    let nodes: Vec<NodeStatus> = map
        .nodes()
        .map(|info| NodeStatus {
            address: info.address.clone(),
            zone: info.zone.clone(),
            drained: view.drained.contains(&info.id),
            stopped: network::is_stopped(info.id, reports, gateways),
            trust: reports[&info.id].iter().find_map(|it| it.trust.clone()),
            ..with_findings(node_status(map, info.id, &reports[&info.id]), view)
        })
        .collect();
    let gateway_cut_off = network::is_cut_off(map, &nodes);
    let mut overview = Overview::of(reports);
    overview.is_complete &= !gateway_cut_off;
    let all = std::iter::once(map.system()).chain(map.shards());
    let shards = all
        .clone()
        .map(|shard| shard_status(view, shard, reports, &overview));
    let shards: Vec<ShardStatus> = shards.collect();
    let stopped = all.filter(|shard| !can_commit(shard, reports));
    let healths = nodes.iter().map(NodeStatus::health);
    let healths = healths.chain(shards.iter().map(ShardStatus::health));
    let healths = healths.chain(view.is_being_restored().then_some(Health::Bad));
    let is_exposed = Shortfall::of(view).is_needlessly_exposed();
    let healths = healths.chain(is_exposed.then_some(Health::Bad));
    let stopped: Vec<u32> = stopped.map(|info| info.shard.get()).collect();
    GetStatusResponse {
        cluster_id: map.cluster_id().to_owned(),
        view_version: map.version(),
        fingerprint: view.fingerprint.clone(),
        founding: view
            .founding
            .map_or_else(String::new, |id| format!("{:016x}", id.get())),
        health: worst(healths).into(),
        programs: programs(map, reports),
        detail: summary(map, &nodes, &stopped, gateway_cut_off, is_exposed),
        placement: Some(view.goal.clone().unwrap_or_default().into()),
        zone_lines: network::zone_lines(&nodes),
        gateway_cut_off,
        being_restored: view.is_being_restored(),
        restored_backup_id: view.restored.map_or_else(Bytes::new, |restored| {
            Bytes::copy_from_slice(restored.backup.bytes())
        }),
        shards_without_leader: stopped,
        nodes,
        shards,
        ..GetStatusResponse::default()
    }
}

/// What is wrong with the cluster, the worst first. `stopped`: the shards without a leader. `is_exposed`: whether the loss of a zone
/// would stop one.
fn summary(
    map: &ShardMap,
    nodes: &[NodeStatus],
    stopped: &[u32],
    is_cut_off: bool,
    is_exposed: bool,
) -> String {
    let mut parts = Vec::new();
    if map.view().is_being_restored() {
        parts.push(
            "a backup is being restored, and nobody can buy before it is complete".to_owned(),
        );
    }
    if nodes.iter().all(|node| node.health() == Health::Unknown) {
        parts.push("no node answers this gateway".to_owned());
        return parts.join("; ");
    }
    if is_cut_off {
        parts.push("this gateway is cut off from most nodes".to_owned());
        return parts.join("; ");
    }
    let is_system = |shard: &&u32| **shard == ShardId::SYSTEM.get();
    match stopped.iter().filter(|shard| !is_system(shard)).count() {
        0 => {}
        data => parts.push(format!(
            "{data} of {} shards cannot sell",
            map.shards().len()
        )),
    }
    if stopped.iter().any(|shard| is_system(&shard)) {
        parts.push("the system shard cannot record changes of the cluster".to_owned());
    }
    let mut bad = nodes.iter().filter(|node| node.health() == Health::Bad);
    if let Some(first) = bad.next() {
        parts.push(format!("node {}: {}", first.node_id, first.detail));
        parts.extend(bad.map(|node| format!("node {} is bad too", node.node_id)));
    }
    if is_exposed {
        parts.push("the loss of one zone would stop a shard".to_owned());
    }
    match map.view().deferred.len() {
        0 => {}
        1 => parts.push("1 revocation waits for its shard".to_owned()),
        deferred => parts.push(format!("{deferred} revocations wait for their shards")),
    }
    parts.join("; ")
}

/// Adds what the other nodes have found out about this one.
fn with_findings(mut node: NodeStatus, view: &ClusterView) -> NodeStatus {
    let id = NodeId(node.node_id);
    let mut details = vec![node.detail.clone()];
    if view.unresponsive.contains(&id) {
        details.push(UNRESPONSIVE.to_owned());
        if node.health() == Health::Ok {
            node.set_health(Health::Bad);
        }
    }
    if view.absent.iter().any(|absent| absent.node == id) {
        details.push(WITHOUT_DISK.to_owned());
    }
    details.retain(|detail| !detail.is_empty());
    node.detail = details.join("; ");
    node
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
        || !report.faults.is_empty()
        || clock.is_some_and(|clock| clock.wrong)
        || certificate.is_some_and(|certificate| certificate.expired);
    let details = (report.faults.iter().cloned())
        .chain(failed)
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
        disk_free_bytes: report.disk_free_bytes,
        disk_capacity_bytes: report.disk_capacity_bytes,
        release: report.release.clone(),
        links: report.links.clone(),
        sync_us: report.sync_us,
        processor_percent: report.processor_percent,
        certificate_expires_at: certificate.map(|it| timestamp(it.expires_ms)),
        authority_expires_at: certificate.map(|it| timestamp(it.authority_expires_ms)),
        ..status
    }
}

fn shard_status(
    view: &ClusterView,
    shard: &ShardInfo,
    reports: &Reports,
    overview: &Overview,
) -> ShardStatus {
    let leader = leader(shard.shard, reports);
    let last_index = leader.map(|(_, replica)| replica.last_index);
    let replicas: Vec<ReplicaStatus> = shard
        .placed()
        .map(|(replica, node)| {
            let report = reports.get(&node);
            let mut status = replica_status(shard.shard, replica, node, report, last_index);
            if status.health() == Health::Bad && view.is_absent(shard.shard, replica) {
                "it is on a disk that the node has started without".clone_into(&mut status.detail);
            }
            let is_behind = leader.is_some_and(|(_, it)| it.nodes_behind.contains(&node.get()));
            if status.health() == Health::Ok && is_behind {
                status.set_health(Health::Bad);
                "it does not keep up with the leader".clone_into(&mut status.detail);
            }
            status
        })
        .collect();
    // The last one may be a replica that is still joining, and that nothing depends on.
    let members = &replicas[..shard.replicas.len()];
    let is_usable = |replica: &&ReplicaStatus| replica.voter && replica.health() == Health::Ok;
    let (usable, all) = (members.iter().filter(is_usable).count(), members.len());
    let is_stopped = !can_commit(shard, reports) && overview.is_complete;
    let hosts = |node: NodeId| members.iter().any(|it| it.node_id == node.get());
    let mut broken_links = overview.broken_links.iter();
    let broken_link = broken_links.find(|(one, other)| hosts(*one) && hosts(*other));
    let leader_node = leader.map(|(node, _)| node);
    let leader_node = leader_node.or_else(|| silent_leader(shard.shard, reports));
    let (health, detail) = match leader {
        _ if is_stopped && 2 * usable <= all => (
            Health::Bad,
            format!("has no majority: only {usable} of {all} replicas can vote"),
        ),
        Some((_, replica)) if !replica.clock_fault.is_empty() => {
            (Health::Bad, replica.clock_fault.clone())
        }
        Some(_) if shard.pending_repair() == Some(RepairSource::Archive) => (
            Health::Bad,
            "is being repaired from the archive; if `quorate admin shard repair` has ended, run it again".to_owned(),
        ),
        Some(_) if shard.replicas_lacking() > 0 => (
            Health::Bad,
            format!("was repaired, and has only {all} of {} replicas so far", all + shard.replicas_lacking()),
        ),
        Some(_) if let Some((one, other)) = broken_link => (
            Health::Bad,
            format!("has a leader, but node {one} and node {other} cannot reach each other"),
        ),
        _ => shard_health(leader_node.is_some(), voters(shard.shard, reports), members),
    };
    ShardStatus {
        shard: shard.shard.get(),
        range_first: shard.range.map_or(0, |range| range.first().get()),
        range_last: shard.range.map_or(0, |range| range.last().get()),
        epoch: shard.epoch.get(),
        health: health.into(),
        detail,
        leader_node: leader_node.map_or(0, NodeId::get),
        term: leader.map_or(0, |(_, replica)| replica.term),
        replicas,
        outbox_pending: leader.map_or(0, |(_, replica)| replica.outbox_pending),
        outbox_lag_ms: leader.map_or(0, |(_, replica)| replica.outbox_lag_ms),
        records_set_aside: leader.map_or(0, |(_, replica)| replica.records_set_aside),
        load: leader.and_then(|(_, replica)| replica.load),
    }
}

fn replica_of(report: &StatusResponse, shard: ShardId) -> Option<&ReplicaReport> {
    let replicas = &report.replicas;
    let at = replicas.binary_search_by_key(&shard.get(), |replica| replica.shard);
    at.ok().map(|at| &replicas[at])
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

/// A leader that does not answer this gateway, but from which a follower hears.
fn silent_leader(shard: ShardId, reports: &Reports) -> Option<NodeId> {
    let replicas = reports.values().flatten();
    let led = replicas.filter_map(|report| replica_of(report, shard).filter(|it| it.is_led));
    let mut leaders = led.map(|replica| NodeId(replica.leader_node));
    leaders.find(|node| network::answers_only_nodes(*node, reports))
}

/// Whether the shard has a leader that can write, and a majority that can. A node whose disk hangs may still confirm its leader,
/// and a leader needs a moment to notice that its followers have stopped.
fn can_commit(shard: &ShardInfo, reports: &Reports) -> bool {
    let can_write = |node| match reports.get(&node) {
        Some(Ok(report)) => !report.disk_hangs,
        Some(Err(NodeCallError::NotListening)) => network::answers_only_nodes(node, reports),
        Some(Err(_)) | None => true,
    };
    let leader = leader(shard.shard, reports).map(|(node, _)| node);
    let leader = leader.or_else(|| silent_leader(shard.shard, reports));
    leader.is_some_and(can_write) && shard.has_majority(can_write)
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
            let (health, detail) = match &*found.failure {
                "" if report.disk_hangs => (Health::Bad, "the disk hangs"),
                "" => (Health::Ok, ""),
                failure => (Health::Bad, failure),
            };
            let last_index = leader_last_index.unwrap_or(found.last_index);
            ReplicaStatus {
                applied_index: found.applied_index,
                lag: last_index.saturating_sub(found.applied_index),
                voter: found.is_voter,
                ..status(health, detail.to_owned())
            }
        }
    }
}

fn programs(map: &ShardMap, reports: &Reports) -> Vec<ProgramStatus> {
    let shards = map.shards();
    let leaders = shards.iter().filter_map(|it| leader(it.shard, reports));
    let leaders: Vec<&ReplicaReport> = leaders.map(|(_, replica)| replica).collect();
    let status = |program: &Program| {
        let is_current = |leader: &&&ReplicaReport| {
            leader.program_versions.get(program.id().as_str()) == Some(&program.version())
        };
        ProgramStatus {
            program: program.id().to_string(),
            version: program.version(),
            shards_current: count(leaders.iter().filter(is_current)),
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
