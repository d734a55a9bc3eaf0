//! Describes this node and its replicas for a gateway's status.

use std::collections::HashMap;
use std::time::Duration;

use quorate_core::ledger;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{ClockReport, ReplicaReport, StatusResponse};

use crate::clock::{ClockState, shard_clock_fault};
use crate::limits;
use crate::metrics::{micros, millis};
use crate::raft::{Group, LogPosition};
use crate::running::RunningNode;

impl RunningNode {
    /// The status, without what only the transport knows: certificates, gateways and the usage of the process.
    pub async fn status(&self) -> StatusResponse {
        let (system, health) = (&self.system, &self.system.health);
        let mut replicas = Vec::new();
        let visit = |group: &Group| {
            let now_ms = system.clock.unix_ms().ok();
            let mut report = report(group, self.env.monotonic(), now_ms);
            if report.is_leader {
                report.load = system.loads.borrow().get(&group.shard()).copied();
            }
            replicas.push(report);
        };
        self.replicas.visit_in_turns(visit).await;
        StatusResponse {
            node_id: system.this.get(),
            view_version: system.view_version(),
            replicas,
            clock: Some(clock_report(system.clock.state())),
            kept_sales: self.kept_sales_count(),
            release: env!("CARGO_PKG_VERSION").to_owned(),
            faults: health.faults(),
            disk_hangs: health.condition().disk_hangs,
            disk_full: health.condition().disk_full,
            disk_free_bytes: health.space().map_or(0, |space| space.free),
            disk_capacity_bytes: health.space().map_or(0, |space| space.capacity),
            processor_percent: health.processor_percent(),
            links: system.links(),
            sync_us: micros(health.lasting_sync()),
            ..StatusResponse::default()
        }
    }
}

fn clock_report(clock: ClockState) -> ClockReport {
    ClockReport {
        ahead_ms: clock.ahead_ms(),
        wrong: !clock.may_lead(),
        detail: match clock {
            ClockState::Right { .. } => String::new(),
            _ => clock.to_string(),
        },
    }
}

/// Compares the clock of a shard that is led here with the present, if that is known.
fn clock_fault(group: &Group, now_ms: Option<i64>) -> Option<String> {
    if !group.leadership().borrow().here {
        return None;
    }
    let facts = group.facts()?.ok()?;
    shard_clock_fault(group.shard(), facts.clock_ms.saturating_sub(now_ms?))
}

fn report(group: &Group, now: Duration, now_ms: Option<i64>) -> ReplicaReport {
    let replica = group.replica().get();
    let leadership = group.leadership().borrow().clone();
    let status = group.observe();
    let index = |position: Option<LogPosition>| position.map_or(0, |position| position.index);
    let lag = match leadership.here {
        true => group.state().stats().lag(now),
        false => Duration::ZERO,
    };
    let versions = group
        .state()
        .read(|state, _| ledger::program_versions(state, group.shard()));
    let program_versions: HashMap<String, u64> = versions
        .and_then(Result::ok)
        .unwrap_or_default()
        .into_iter()
        .map(|(program, version)| (program.to_string(), version))
        .collect();
    let unreadable = || {
        let error = group.state().checkpoints().unreadable()?;
        Some(format!(
            "{error}; see \"A damaged disk\" in docs/operating/recovery.md"
        ))
    };
    ReplicaReport {
        shard: group.shard().get(),
        replica_id: replica,
        term: leadership.term,
        leader_node: leadership.leader.map_or(0, NodeId::get),
        is_leader: leadership.here && group.is_confirmed_within(limits::ANSWER_AGE_MAX),
        is_voter: status
            .voters
            .iter()
            .flatten()
            .any(|voter| *voter == replica),
        last_index: status.last_index.unwrap_or(0),
        applied_index: index(status.applied),
        durable_index: index(status.durable),
        purged_index: status.purged.unwrap_or(0),
        failure: leadership.failure.or_else(unreadable).unwrap_or_default(),
        program_versions,
        outbox_pending: status.outbox.pending(),
        outbox_lag_ms: millis(lag),
        clock_fault: clock_fault(group, now_ms).unwrap_or_default(),
        records_set_aside: crate::shard::records_set_aside(group).unwrap_or(0),
        load: None,
        is_led: !leadership.here && group.is_asleep(),
        nodes_behind: group.vitals().behind.iter().map(|it| it.get()).collect(),
    }
}
