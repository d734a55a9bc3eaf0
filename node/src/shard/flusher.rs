//! Makes applied state durable, which allows the logs to be purged later.
//!
//! Entries are applied once they are committed, which can be before this node has synced them. The state can therefore be
//! durable a little further than the log; [`Group::open`] handles that.

use std::sync::Arc;
use std::time::Duration;

use quorate_link::env::Env;

use super::replica_set::ReplicaSet;
use super::upkeep::Upkeep;
use crate::limits;
use crate::raft::Group;

/// When the next flush is due: after a time or a number of entries, whichever comes first.
struct FlushDue {
    after: Duration,
    entries: u64,
}

impl FlushDue {
    /// A random 75 to 125% of the configured values. The replicas of a group apply the same entries; if all of them
    /// flushed at the same moment, every write would be slow.
    fn random(upkeep: &Upkeep, env: &Env) -> Self {
        let eighths = 6 + env.random_u64() % 5;
        Self {
            after: upkeep.flush_interval * eighths as u32 / 8,
            entries: upkeep.flush_entries * eighths / 8,
        }
    }
}

/// Flushes the state of all replicas, until the node stops.
pub(crate) async fn run_flusher(replicas: Arc<ReplicaSet>, upkeep: Upkeep) {
    let env = &replicas.system.env;
    let mut last_flush = env.monotonic();
    let mut due = FlushDue::random(&upkeep, env);
    loop {
        env.sleep(limits::FLUSH_CHECK_INTERVAL).await;
        let entries: u64 = replicas
            .groups()
            .iter()
            .map(|group| entries_to_flush(group))
            .sum();
        let is_late = env.monotonic() - last_flush >= due.after;
        if entries == 0 || !(is_late || entries >= due.entries) {
            continue;
        }
        due = FlushDue::random(&upkeep, env);
        let durable = match replicas.flush().await {
            Ok(durable) => durable,
            Err(error) => return replicas.system.failure.raise(error),
        };
        last_flush = env.monotonic();
        tracing::debug!(entries, "flushed the state");
        for (group, point) in durable {
            group.flushed(point).await;
        }
    }
}

/// Entries that are applied and not known to be durable.
fn entries_to_flush(group: &Group) -> u64 {
    let durable = group.state().durable_point();
    group
        .state()
        .applied_index()
        .saturating_sub(durable.index())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn flushes_are_spread_around_the_configured_interval() {
        let upkeep = Upkeep {
            flush_interval: Duration::from_secs(8),
            flush_entries: 800,
            ..Upkeep::default()
        };
        let drawn: BTreeSet<(Duration, u64)> = (0..500)
            .map(|_| {
                let due = FlushDue::random(&upkeep, &Env::system());
                (due.after, due.entries)
            })
            .collect();
        let expected = (6..=10).map(|eighths| (Duration::from_secs(eighths), 100 * eighths));
        assert_eq!(drawn, expected.collect());
    }
}
