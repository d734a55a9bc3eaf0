//! Compares the replicas of every shard at one log index.
//!
//! A checkpoint in the log fixes the index. Each replica hashes its state there; equal hashes mean equal state. The
//! totals kept with every command are compared with those counted again from the records. A replica that does not
//! answer is unknown, not bad. The programs of each shard are compared with those of the system shard.
//!
//! Every data shard gets two checkpoints, all first ones before all second ones. The stock of the sites is read at the
//! first, what the citizens bought at the second (see [`stock`]). Replicas are compared at the second.

mod stock;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::{
    StreamExt as _,
    future::{join, join_all},
    stream,
};
use quorate_proto::{
    admin::{
        DenialCount, Health, ReplicaDigest, ShardVerification, StockVerification, Totals,
        VerifyResponse,
    },
    cluster::{SettingChange, ShardInfo},
    command::GatewayCommand,
    counts::{ShardSummary, StockAudit},
    ids::{NodeId, ReplicaId, ShardId},
    program::Program,
    shard_map::ShardMap,
};

use self::stock::Comparison;
use super::{program, status::worst};
use crate::{
    answers,
    dispatch::Answered,
    limits,
    nodes::{NodeCallError, ReplicaSummary},
    service::Shared,
};

/// The answer of the node that hosts a replica.
struct Reply {
    replica: ReplicaId,
    node: NodeId,
    summary: Result<ReplicaSummary, NodeCallError>,
    /// The replica has left the shard since the verification began, so its node may have deleted it.
    has_left: bool,
}

/// The log index of a checkpoint, or why there is none.
type Checkpoint = Result<u64, String>;

/// Verifies every shard, several at once. Starts again if one is split meanwhile.
pub(super) async fn verify(
    shared: &Shared,
    map: Arc<ShardMap>,
    deadline: Duration,
) -> VerifyResponse {
    let verify = |map: Arc<ShardMap>| async move { verify_shards(shared, &map, deadline).await };
    shared.shards.directory.between_splits(map, verify).await
}

async fn verify_shards(shared: &Shared, map: &ShardMap, deadline: Duration) -> VerifyResponse {
    let shards = map.shards();
    let write = |info: &ShardInfo| checkpoint(shared, info.shard, deadline);
    let (system, sites) = join(write(map.system()), join_all(shards.iter().map(write))).await;
    let citizens = shards.iter().zip(&sites).map(|(info, first)| async {
        first.clone()?;
        write(info).await
    });
    let citizens = join_all(citizens).await;
    let stock = compare_stock(shared, map, &sites, &citizens, deadline).await;
    let mut marked = vec![(map.system().clone(), system)];
    marked.extend(shards.iter().cloned().zip(citizens));
    let (verified, summaries): (Vec<_>, Vec<_>) = stream::iter(marked)
        .map(|(shard, checkpoint)| verify_shard(shared, shard, checkpoint, deadline))
        .buffered(limits::VERIFY_SHARDS_AT_ONCE)
        .unzip()
        .await;
    let data: Option<Vec<&ShardSummary>> = summaries[1..].iter().map(Option::as_ref).collect();
    let faults = data.map_or_else(Vec::new, |data| ShardSummary::contradictions_of_all(&data));
    let sums = if faults.is_empty() {
        Health::Ok
    } else {
        Health::Bad
    };
    let totals = verified.iter().filter_map(|shard| shard.totals.as_ref());
    let healths = verified.iter().map(ShardVerification::health);
    VerifyResponse {
        health: worst(healths.chain([stock.health(), sums])).into(),
        detail: faults.join("; "),
        totals: Some(sum(totals)),
        shards: verified,
        stock: Some(stock),
    }
}

/// Writes a checkpoint into the log of a shard. One without a leader leaves most of the time to the others.
async fn checkpoint(shared: &Shared, shard: ShardId, deadline: Duration) -> Checkpoint {
    let now = shared.env().monotonic();
    let deadline = now + limits::CHECKPOINT_TIMEOUT.min(deadline.saturating_sub(now) / 3);
    let log_index = if shard == ShardId::SYSTEM {
        let decided = program::decide(shared, &SettingChange::Checkpoint, "", deadline).await;
        decided.map(|(outcome, _)| outcome.log_index)
    } else {
        let id = shared.env().random_u64();
        let command = GatewayCommand::Checkpoint { id };
        let written: Result<Answered<()>, _> = shared.write(shard, command, None, deadline).await;
        written.map(|written| written.position.log_index)
    };
    log_index.map_err(|status| format!("no checkpoint: {}", status.message()))
}

/// `sites` and `citizens` are the two checkpoints of every shard. One shard's audit is in memory at a time.
async fn compare_stock(
    shared: &Shared,
    map: &ShardMap,
    sites: &[Checkpoint],
    citizens: &[Checkpoint],
    deadline: Duration,
) -> StockVerification {
    let mut comparison = Comparison::default();
    for (info, checkpoint) in map.shards().iter().zip(sites) {
        match audit(shared, info, checkpoint, deadline).await {
            Ok(audit) => comparison.add_sites(info.shard, audit),
            Err(why) => comparison.add_missing(info.shard, &why),
        }
    }
    let owner = |position| map.shard_at(position).map(|info| info.shard);
    for (info, checkpoint) in map.shards().iter().zip(citizens) {
        match audit(shared, info, checkpoint, deadline).await {
            Ok(audit) => comparison.add_citizens(info.shard, audit, owner),
            Err(why) => comparison.add_missing(info.shard, &why),
        }
    }
    comparison.result()
}

/// A shard's audit, from its first replica that answers. Those that may lack the data are asked last.
async fn audit(
    shared: &Shared,
    shard: &ShardInfo,
    checkpoint: &Checkpoint,
    deadline: Duration,
) -> Result<StockAudit, String> {
    let log_index = checkpoint.clone()?;
    let mut why = "it has no replica".to_owned();
    let mut replicas = shard.replicas.clone();
    replicas.sort_by_key(|(replica, _)| shard.refilling.contains(replica));
    for (_, node) in &replicas {
        let time_left = deadline.saturating_sub(shared.env().monotonic());
        let nodes = &shared.shards.nodes;
        let audit = nodes.audit_stock(*node, shard.shard, log_index, time_left);
        match audit.await {
            Ok(audit) => return Ok(audit),
            Err(error) => why = format!("node {node}: {error}"),
        }
    }
    Err(why)
}

/// Also returns what most replicas hold.
async fn verify_shard(
    shared: &Shared,
    shard: ShardInfo,
    checkpoint: Checkpoint,
    deadline: Duration,
) -> (ShardVerification, Option<ShardSummary>) {
    let log_index = match checkpoint {
        Ok(log_index) => log_index,
        Err(detail) => {
            let unknown = ShardVerification {
                shard: shard.shard.get(),
                health: Health::Unknown.into(),
                detail,
                ..ShardVerification::default()
            };
            return (unknown, None);
        }
    };
    let time_left = deadline.saturating_sub(shared.env().monotonic());
    let nodes = &shared.shards.nodes;
    let shard = &shard;
    let call = |(replica, node): (ReplicaId, NodeId)| async move {
        let summary = nodes.summary(node, shard.shard, log_index, time_left);
        let summary = match shard.refilling.contains(&replica) {
            true => {
                let summary = shared.env().timeout(limits::VERIFY_REFILLING_WAIT, summary);
                summary.await.ok().filter(Result::is_ok)
            }
            false => Some(summary.await),
        };
        let has_no_copy = || NodeCallError::Broken("it is still receiving its copy".to_owned());
        let summary = summary.unwrap_or_else(|| Err(has_no_copy()));
        let map = shared.shards.directory.view();
        let newest = map.as_ref().and_then(|map| map.shard(shard.shard));
        Reply {
            replica,
            node,
            summary,
            has_left: newest.is_some_and(|info| !info.replicas.contains(&(replica, node))),
        }
    };
    let replies = join_all(shard.replicas.iter().copied().map(call)).await;
    let held = held_by_most(&replies);
    if shard.shard == ShardId::SYSTEM {
        // Its programs are part of the cluster view.
        return (compare(shard.shard, log_index, replies, &[]), held);
    }
    // The newest view: a program may have changed since the verification began.
    let map = shared.shards.directory.view();
    let programs = map.as_ref().map_or(&[][..], |map| map.programs());
    (compare(shard.shard, log_index, replies, programs), held)
}

/// Compares the replicas of one shard, and its programs with those of the system shard.
fn compare(
    shard: ShardId,
    log_index: u64,
    replies: Vec<Reply>,
    programs: &[Program],
) -> ShardVerification {
    let matching = held_by_most(&replies);
    let expected = matching.as_ref().map(|held| held.digest);
    let (faults, outdated) = match &matching {
        None => (Vec::new(), Vec::new()),
        Some(held) => {
            let (foreign, outdated) = compare_programs(programs, &held.programs);
            ([held.contradictions(), foreign].concat(), outdated)
        }
    };
    let replicas: Vec<ReplicaDigest> = replies
        .into_iter()
        .map(|reply| replica_digest(reply, expected))
        .collect();
    let worst = worst(replicas.iter().map(ReplicaDigest::health));
    let (health, detail) = match (faults.is_empty(), worst) {
        (false, _) => (Health::Bad, faults.join("; ")),
        (true, Health::Bad) => (Health::Bad, "replicas differ".to_owned()),
        (true, Health::Ok) if !outdated.is_empty() => (Health::Unknown, outdated.join("; ")),
        (true, Health::Ok) => (Health::Ok, String::new()),
        (true, health) => (health, "not every replica answered".to_owned()),
    };
    ShardVerification {
        shard: shard.get(),
        health: health.into(),
        detail,
        log_index,
        replicas,
        totals: matching.as_ref().map(totals),
    }
}

fn replica_digest(reply: Reply, expected: Option<[u8; 32]>) -> ReplicaDigest {
    let (health, detail, digest) = match reply.summary {
        Err(_) if reply.has_left => {
            let detail = "it was moved meanwhile: verify again".to_owned();
            (Health::Unknown, detail, Vec::new())
        }
        Err(error) if error.was_answered() => (Health::Bad, error.to_string(), Vec::new()),
        Err(error) => (Health::Unknown, error.to_string(), Vec::new()),
        Ok(found) if found.replica != reply.replica => {
            let detail = format!("the node runs replica {} instead", found.replica);
            (Health::Bad, detail, Vec::new())
        }
        Ok(found) => {
            let digest = found.summary.digest;
            match Some(digest) == expected {
                true => (Health::Ok, String::new(), digest.to_vec()),
                false => {
                    let detail = "its state differs from that of the others".to_owned();
                    (Health::Bad, detail, digest.to_vec())
                }
            }
        }
    };
    ReplicaDigest {
        replica_id: reply.replica.get(),
        node_id: reply.node.get(),
        health: health.into(),
        detail,
        digest: digest.into(),
    }
}

/// The summary that most replicas have.
fn held_by_most(replies: &[Reply]) -> Option<ShardSummary> {
    let digest = most_common(replies)?;
    let found = replies
        .iter()
        .filter_map(|reply| reply.summary.as_ref().ok());
    found
        .map(|found| &found.summary)
        .find(|summary| summary.digest == digest)
        .cloned()
}

/// The digest that most replicas have.
fn most_common(replies: &[Reply]) -> Option<[u8; 32]> {
    let mut counts: BTreeMap<[u8; 32], usize> = BTreeMap::new();
    for reply in replies {
        if let Ok(found) = &reply.summary
            && found.replica == reply.replica
        {
            *counts.entry(found.summary.digest).or_default() += 1;
        }
    }
    let most = counts.into_iter().max_by_key(|(_, count)| *count);
    most.map(|(digest, _)| digest)
}

fn totals(summary: &ShardSummary) -> Totals {
    let (kept, records) = (&summary.totals, &summary.records);
    Totals {
        grants: kept.grants,
        units_granted: kept.units_granted,
        voids: kept.voids,
        units_voided: kept.units_voided,
        denials: answers::denial_counts(&kept.denials),
        citizens: records.citizens,
        sites: records.sites,
        outbox_rows: records.outbox_rows,
        grants_in_records: records.grants + kept.grants_retired,
        units_in_records: records.units + kept.units_retired,
        records_over_limit: records.records_over_limit,
        slips: kept.slips,
        units_on_slips: kept.units_on_slips,
        slips_over_quota: kept.slips_over_quota,
    }
}

/// Compares the programs that a shard holds with those of the system shard. Returns what can only be an error, and what
/// the shard does not have yet.
fn compare_programs(programs: &[Program], held: &[Program]) -> (Vec<String>, Vec<String>) {
    let (mut foreign, mut outdated) = (Vec::new(), Vec::new());
    for program in held {
        let (id, version) = (program.id(), program.version());
        let current = programs.iter().find(|current| current.id() == id);
        match current {
            Some(current) if current == program => {}
            Some(current) if version < current.version() => outdated.push(format!(
                "program {id} still has version {version}, not {}: verify again in a few seconds",
                current.version()
            )),
            Some(current) if differ_by_zone_update(current, program) => outdated.push(format!(
                "program {id} is getting newer rules of its time zone: verify again in a few seconds"
            )),
            Some(_) => foreign.push(format!(
                "program {id} at version {version} is not that of the system shard"
            )),
            None => foreign.push(format!("program {id} is unknown to the system shard")),
        }
    }
    for program in programs {
        let id = program.id();
        if held.iter().all(|held| held.id() != id) {
            outdated.push(format!(
                "program {id} is still missing: verify again in a few seconds"
            ));
        }
    }
    (foreign, outdated)
}

/// Whether both are the same version of a program, and one has later rules of its time zone.
fn differ_by_zone_update(one: &Program, other: &Program) -> bool {
    (one.supersedes(other) || other.supersedes(one))
        && one.without_zone_rules() == other.without_zone_rules()
}

fn sum<'a>(totals: impl Iterator<Item = &'a Totals>) -> Totals {
    let mut sum = Totals::default();
    let mut denials: BTreeMap<String, u64> = BTreeMap::new();
    for totals in totals {
        sum.grants += totals.grants;
        sum.units_granted += totals.units_granted;
        sum.voids += totals.voids;
        sum.units_voided += totals.units_voided;
        sum.citizens += totals.citizens;
        sum.sites += totals.sites;
        sum.outbox_rows += totals.outbox_rows;
        sum.grants_in_records += totals.grants_in_records;
        sum.units_in_records += totals.units_in_records;
        sum.records_over_limit += totals.records_over_limit;
        sum.slips += totals.slips;
        sum.units_on_slips += totals.units_on_slips;
        sum.slips_over_quota += totals.slips_over_quota;
        for denial in &totals.denials {
            *denials.entry(denial.reason.clone()).or_default() += denial.count;
        }
    }
    sum.denials = denials
        .into_iter()
        .map(|(reason, count)| DenialCount { reason, count })
        .collect();
    sum
}

#[cfg(test)]
mod tests;
