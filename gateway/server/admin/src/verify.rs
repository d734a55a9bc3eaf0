//! Compares the replicas of every shard at one log index.
//!
//! A checkpoint in the log fixes the index. Each replica hashes its state there; equal hashes mean equal state. The
//! totals kept with every command are compared with those counted again from the records. A replica that does not
//! answer is unknown, not bad. The programs of each shard are compared with those of the system shard.
//!
//! Every data shard gets two checkpoints, all first ones before all second ones. The stock of the sites is read at the
//! first, what the citizens bought at the second (see [`stock`]). Replicas are compared at the second.
//!
//! Nodes keep their state at the checkpoints, so the shards can be read one after the other, however long that takes
//! ([`run`]). What was found so far ([`state`]) is sent to the caller ([`reports`]), who can continue at another gateway.

mod checkpoints;
pub(super) mod reports;
mod run;
mod state;
mod stock;

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use quorate_gateway_access::errors;
use quorate_gateway_api::{answers, service::Shared};
use quorate_gateway_router::nodes::{NodeCallError, ReplicaSummary};
use quorate_proto::{
    admin::{
        DenialCount, Health, RegisterTotals, ReplicaDigest, ShardVerification, Totals,
        VerifyRequest, VerifyResponse,
    },
    cluster::ShardInfo,
    counts::ShardSummary,
    encoding,
    ids::{NodeId, ReplicaId, ShardId},
    program::Program,
};
use sha2::{Digest as _, Sha256};
use tonic::Status;

use self::{reports::Reporter, run::Run, state::Compared};
use super::status::worst;
use crate::{Admitted, limits};

const MOVED: &str = "it was moved meanwhile: verify again";

/// The answer of the node that hosts a replica.
struct Reply {
    replica: ReplicaId,
    node: NodeId,
    summary: Result<ReplicaSummary, NodeCallError>,
    /// The replica has left the shard since the verification began, so its node may have deleted it.
    has_left: bool,
}

/// Verifies every shard in one call. What cannot be read before the deadline is unknown.
pub(super) async fn until(shared: &Shared, deadline: Duration) -> Result<VerifyResponse, Status> {
    let run = Run::until(shared, deadline);
    let permit = shared.verifications.acquire();
    let permit = shared.env().timeout(run.time_left() / 2, permit).await;
    let _permit = permit.map_err(|_| errors::too_many(shared.env()))?;
    let mut response = run.complete(None, &mut Reporter::unobserved()).await?;
    if let Some(stock) = &mut response.stock {
        stock.differences.truncate(limits::STOCK_DIFFERENCES_SHOWN);
    }
    Ok(response)
}

/// Compares the replicas of a shard at a checkpoint. `programs_then` is the [`programs_digest`] of the cluster view
/// when the verification began.
async fn verify_shard(
    shared: &Shared,
    shard: &ShardInfo,
    log_index: u64,
    programs_then: [u8; 32],
    time_left: Duration,
) -> Compared {
    let nodes = &shared.shards.nodes;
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
    let map = shared.shards.directory.view();
    let programs: Vec<Program> = match &held {
        // Its programs are part of the cluster view.
        _ if shard.shard == ShardId::SYSTEM => Vec::new(),
        Some(held) if programs_digest(&held.programs) == programs_then => held.programs.clone(),
        // The newest view: a program may have changed just before the checkpoint.
        _ => map
            .iter()
            .flat_map(|map| map.view().all_programs())
            .cloned()
            .collect(),
    };
    let verification = compare(shard.shard, log_index, replies, &programs);
    Compared::new(verification, held)
}

/// Identifies a set of programs.
fn programs_digest(programs: &[Program]) -> [u8; 32] {
    let mut programs: Vec<&Program> = programs.iter().collect();
    programs.sort_by_key(|program| program.id());
    Sha256::digest(encoding::encode(&programs)).into()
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
        Err(_) if reply.has_left => (Health::Unknown, MOVED.to_owned(), Vec::new()),
        Err(error) if error.was_answered() => (Health::Bad, error.to_string(), Vec::new()),
        Err(error) => (Health::Unknown, error.to_string(), Vec::new()),
        Ok(found) if found.replica != reply.replica && reply.has_left => {
            (Health::Unknown, MOVED.to_owned(), Vec::new())
        }
        Ok(found) if found.replica != reply.replica => {
            let detail = format!("the node runs replica {} instead", found.replica);
            (Health::Bad, detail, Vec::new())
        }
        Ok(found) if Some(found.summary.digest) == expected => {
            (Health::Ok, String::new(), found.summary.digest.to_vec())
        }
        Ok(found) => {
            let detail = "its state differs from that of the others".to_owned();
            (Health::Bad, detail, found.summary.digest.to_vec())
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
    let mut by_digest: BTreeMap<[u8; 32], Vec<&ShardSummary>> = BTreeMap::new();
    for reply in replies {
        if let Ok(ReplicaSummary {
            replica, summary, ..
        }) = &reply.summary
            && *replica == reply.replica
        {
            by_digest.entry(summary.digest).or_default().push(summary);
        }
    }
    Some(by_digest.into_values().max_by_key(Vec::len)?[0].clone())
}

fn totals(summary: &ShardSummary) -> Totals {
    let (kept, records) = (&summary.totals, &summary.records);
    let registers = summary.registers.iter().flatten();
    let registers = registers.map(|(program, counts)| RegisterTotals {
        program: program.to_string(),
        rows: counts.rows,
        previous_rows: counts.previous_rows,
        previous_blocks: counts.previous_blocks,
        copied_rows: counts.copied_rows,
        copied_blocks: counts.copied_blocks,
    });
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
        registers: registers.collect(),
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
        if !program.is_removed() && held.iter().all(|held| held.id() != id) {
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
    let mut registers: BTreeMap<&str, RegisterTotals> = BTreeMap::new();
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
        for register in &totals.registers {
            let sum = registers.entry(&register.program).or_default();
            sum.program.clone_from(&register.program);
            sum.rows += register.rows;
            sum.previous_rows += register.previous_rows;
            sum.previous_blocks += register.previous_blocks;
            sum.copied_rows += register.copied_rows;
            sum.copied_blocks += register.copied_blocks;
        }
    }
    sum.registers = registers.into_values().collect();
    sum.denials = denials
        .into_iter()
        .map(|(reason, count)| DenialCount { reason, count })
        .collect();
    sum
}

/// Fails while a restore is filling the shards.
async fn refuse_during_restore(shared: &Shared, admitted: &Admitted) -> Result<(), Status> {
    let map = shared.shard_map(admitted.deadline).await?;
    if map.view().is_being_restored() {
        return Err(errors::being_restored(shared.env()));
    }
    Ok(())
}

pub(super) async fn in_one_call(
    shared: &Shared,
    _: VerifyRequest,
    admitted: Admitted,
) -> Result<VerifyResponse, Status> {
    refuse_during_restore(shared, &admitted).await?;
    until(shared, admitted.deadline).await
}

#[cfg(test)]
mod tests;
