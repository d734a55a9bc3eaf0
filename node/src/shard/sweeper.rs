//! Drives the sweeps of the shards that this node leads (`node/core/src/ledger/upkeep/sweep.rs`).
//!
//! A shard erases by the time that its leaders have measured with their monotonic clocks. Invariant: no time is reported twice.
//! A leader counts from when it was first seen to lead in its term, and starts again with each command, applied or not.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::command::{Command, CommandBody};
use quorate_proto::ids::{Epoch, ShardId};
use quorate_proto::limits::TIME_MS_MAX;

use super::outbox_relay::apply;
use super::replica_set::ReplicaSet;
use crate::limits;
use crate::raft::Group;

/// A shard that this node leads. Times are monotonic.
#[derive(Clone, Copy)]
struct Led {
    term: u64,
    /// Time up to here has been reported.
    reported_at: Duration,
    /// It is left out until then.
    retry_at: Duration,
}

/// Runs until the node stops. `interval` is in the cluster's time, which passes `clock_speed` times as fast as real time.
pub(crate) async fn run_sweeper(replicas: Arc<ReplicaSet>, interval: Duration, clock_speed: u32) {
    let env = &replicas.system.env;
    let interval = interval / clock_speed;
    let mut shards: BTreeMap<ShardId, Led> = BTreeMap::new();
    loop {
        let earlier = std::mem::take(&mut shards);
        let mut is_busy = false;
        for group in replicas.groups() {
            let Some(term) = term_as_sweeping_leader(&group) else {
                continue;
            };
            let (shard, now) = (group.shard(), env.monotonic());
            let known = earlier.get(&shard).filter(|led| led.term == term);
            let mut led = known.copied().unwrap_or(Led {
                term,
                reported_at: now,
                retry_at: now,
            });
            let elapsed = now.saturating_sub(led.reported_at);
            if now >= led.retry_at && (elapsed >= interval || is_sweeping(&replicas, &group)) {
                led.reported_at = now;
                let command = sweep(elapsed.saturating_mul(clock_speed));
                if !apply(&replicas, shard, command, 0).await {
                    led.retry_at = env.monotonic() + limits::SWEEP_RETRY.min(interval);
                }
                env.sleep(limits::SWEEP_STEP_PAUSE).await;
                is_busy = true;
            }
            shards.insert(shard, led);
        }
        if !is_busy {
            env.sleep(limits::SWEEP_CHECK_INTERVAL.min(interval)).await;
        }
    }
}

/// `None` unless this replica leads a data shard.
fn term_as_sweeping_leader(group: &Group) -> Option<u64> {
    let leadership = group.leadership().borrow().clone();
    (!group.shard().is_system() && leadership.here).then_some(leadership.term)
}

fn is_sweeping(replicas: &ReplicaSet, group: &Group) -> bool {
    match group.facts() {
        Some(Ok(facts)) => facts.is_sweeping(),
        Some(Err(error)) => {
            replicas.system.failure.read_failed(group.shard(), &error);
            false
        }
        None => false,
    }
}

fn sweep(elapsed: Duration) -> Command {
    let elapsed_ms = i64::try_from(elapsed.as_millis()).unwrap_or(TIME_MS_MAX);
    Command {
        epoch: Epoch(0),
        body: CommandBody::Sweep { elapsed_ms },
    }
}
