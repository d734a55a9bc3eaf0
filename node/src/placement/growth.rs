//! Measures the size and the sales of shards, for the status, and reports those that have too much. The system shard decides whether they are split.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_core::{CoreError, ledger};
use quorate_proto::admin::ShardLoad;
use quorate_proto::cluster::SystemCommand;
use quorate_proto::ids::{Epoch, ShardId};
use quorate_proto::limits::PROCESSOR_BUSY_PERCENT;

use super::leaders::is_soon_elected;
use crate::config::ShardLimits;
use crate::metrics::millis;
use crate::raft::Group;
use crate::shard::ReplicaSet;

/// Measures the shards that this node leads once in every `interval`. Runs until the node stops.
pub(crate) async fn run_growth_watch(
    replicas: Arc<ReplicaSet>,
    limits: ShardLimits,
    interval: Duration,
) {
    let system = &replicas.system;
    let mut samples: BTreeMap<ShardId, Sample> = BTreeMap::new();
    loop {
        system.env.sleep(interval).await;
        let earlier = std::mem::take(&mut samples);
        for group in replicas.groups() {
            let shard = group.shard();
            if shard.is_system() || !group.leadership().borrow().here {
                continue;
            }
            match Sample::take(&group, system.env.monotonic()) {
                Some(Ok(sample)) => samples.extend([(shard, sample)]),
                Some(Err(error)) => system.failure.read_failed(shard, &error),
                None => {}
            }
            tokio::task::yield_now().await;
        }
        let loads = samples
            .iter()
            .map(|(shard, it)| (*shard, it.load(earlier.get(shard))));
        system.loads.send_replace(loads.collect());
        let map = system.views.borrow().clone();
        let has_room = has_free_core(system.health.processor_percent())
            || map.is_some_and(|it| it.view().has_idle_node());
        // On busy machines, more shards sell less.
        let limits = ShardLimits {
            sales_per_second: limits.sales_per_second.filter(|_| has_room),
            ..limits
        };
        let outgrown = samples
            .iter()
            .filter(|(shard, sample)| sample.exceeds(limits, earlier.get(shard)));
        // The new shard sells nothing until it has elected a leader.
        let outgrown = outgrown.filter(|(shard, _)| {
            let group = replicas.group(**shard);
            group.is_some_and(|group| is_soon_elected(system.this, &group, system))
        });
        if let Some((&shard, sample)) = outgrown.max_by_key(|(_, sample)| sample.bytes) {
            let report = SystemCommand::ShardOutgrown {
                shard,
                epoch: sample.epoch,
            };
            let reported = system.propose(report).await;
            tracing::debug!(%shard, ?sample, ?reported, "a shard should be split");
        }
    }
}

/// Whether this node could run one more shard side by side with the others. Where it leads, it is the busiest of a shard's nodes.
fn has_free_core(processor_percent: Option<u32>) -> bool {
    processor_percent.is_none_or(|percent| percent < PROCESSOR_BUSY_PERCENT)
}

/// A shard at one moment.
#[derive(Clone, Copy, Debug)]
struct Sample {
    /// Monotonic time.
    at: Duration,
    epoch: Epoch,
    bytes: u64,
    /// Sales, slips and voids since the shard was created.
    sales: u64,
}

impl Sample {
    fn take(group: &Group, at: Duration) -> Option<Result<Self, CoreError>> {
        group.state().read(|state, _| {
            let facts = ledger::facts(state, group.shard())?;
            let bytes = facts
                .range
                .map_or(Ok(0), |range| ledger::estimated_bytes(state, range))?;
            Ok(Self {
                at,
                epoch: facts.epoch,
                bytes,
                sales: facts.outbox_rows,
            })
        })
    }

    fn load(&self, earlier: Option<&Self>) -> ShardLoad {
        let earlier = earlier.filter(|earlier| earlier.epoch == self.epoch);
        let per_minute = |earlier: &Self| {
            let sales = self.sales.saturating_sub(earlier.sales);
            sales
                .saturating_mul(60_000)
                .checked_div(millis(self.at - earlier.at))
        };
        ShardLoad {
            record_bytes: self.bytes,
            sales_per_minute: earlier.and_then(per_minute),
        }
    }

    fn exceeds(&self, limits: ShardLimits, earlier: Option<&Self>) -> bool {
        let earlier = earlier.filter(|earlier| earlier.epoch == self.epoch);
        let is_busy = earlier
            .zip(limits.sales_per_second)
            .is_some_and(|(earlier, most)| {
                let sales = u128::from(self.sales.saturating_sub(earlier.sales));
                sales * 1000 > u128::from(most.get()) * (self.at - earlier.at).as_millis()
            });
        is_busy || limits.bytes.is_some_and(|most| self.bytes > most.get())
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU64;

    use super::*;

    fn sample(seconds: u64, epoch: u64, bytes: u64, sales: u64) -> Sample {
        Sample {
            at: Duration::from_secs(seconds),
            epoch: Epoch(epoch),
            bytes,
            sales,
        }
    }

    #[test]
    fn a_rate_needs_two_samples_of_the_same_range() {
        let earlier = sample(30, 1, 0, 5000);
        let rate = |epoch, earlier| sample(60, epoch, 0, 5300).load(earlier).sales_per_minute;
        assert_eq!(rate(1, Some(&earlier)), Some(600));
        assert_eq!((rate(2, Some(&earlier)), rate(1, None)), (None, None));
    }

    #[test]
    fn a_shard_is_outgrown_by_size_or_by_the_sales_in_its_current_range() {
        let limits = ShardLimits {
            bytes: NonZeroU64::new(1000),
            sales_per_second: NonZeroU64::new(10),
        };
        let earlier = sample(30, 1, 0, 5000);
        assert!(!sample(60, 1, 1000, 5300).exceeds(limits, Some(&earlier)));
        assert!(sample(60, 1, 1000, 5301).exceeds(limits, Some(&earlier)));
        assert!(!sample(60, 2, 1000, 5301).exceeds(limits, Some(&earlier)));
        assert!(sample(60, 1, 1001, 0).exceeds(limits, None));
        assert!(!sample(60, 1, 1001, 5301).exceeds(ShardLimits::default(), Some(&earlier)));
    }
}
