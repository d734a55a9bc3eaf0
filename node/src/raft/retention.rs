//! How long entries stay in a replica's log after they are durable in its state.
//!
//! A follower that was down for less than this catches up from the log. Otherwise it needs a snapshot, during which a
//! shard that has lost another replica has no majority.

use std::collections::VecDeque;
use std::time::Duration;

use super::codec::AppliedPoint;
use super::group::Group;
use crate::limits;

impl Group {
    /// Purges the log up to this index, also the entries that [`Group::flushed`] leaves. Entries within the keep time stay, and so
    /// do all while a snapshot is being sent. openraft purges only up to the point that it has noted before, so the call has to be
    /// repeated.
    ///
    /// Nothing expires while the leader is silent, or before it has committed an entry of its own. This replica may win the election
    /// or have just won it, and the voter that it needs may lack its last entries.
    pub(crate) async fn expire_log(&self, through: u64) {
        let known = self.leadership().borrow().clone();
        let leader = known.leader_replica.map(|it| (known.term, it.get()));
        let durable = self.state().durable_point().log_id;
        let has_committed =
            durable.is_some_and(|it| Some((it.leader_id.term, it.leader_id.node_id)) == leader);
        let is_sending = self.active_snapshots.blocks_purge(self.env.monotonic());
        if self.is_asleep() && has_committed && !is_sending {
            // Both fail if the replica has stopped, which is reported elsewhere.
            let _ = self.raft().trigger().snapshot().await;
            let _ = self.raft().trigger().purge_log(through).await;
        }
    }
}

/// Durable points, oldest first.
pub(super) struct Retention {
    keep: Duration,
    /// Each with the monotonic time at which it became durable. Never empty; the log may be purged up to the first.
    points: VecDeque<(Duration, AppliedPoint)>,
}

impl Retention {
    /// Starts with the point read from disk. How long it has been durable is not known.
    pub(super) fn new(keep: Duration, durable: AppliedPoint, now: Duration) -> Self {
        Self {
            keep,
            points: VecDeque::from([(now, durable)]),
        }
    }

    /// Adds a later point.
    pub(super) fn advance(&mut self, durable: AppliedPoint, now: Duration) {
        self.points.push_back((now, durable));
    }

    /// Drops all points: a snapshot at `durable` has replaced the state.
    pub(super) fn replace(&mut self, durable: AppliedPoint, now: Duration) {
        self.points.clear();
        self.points.push_back((now, durable));
    }

    /// Lets the log be purged up to the first point that became durable, however recent it is.
    pub(super) fn release_first_entries(&mut self) {
        if self.points.len() > 1 {
            self.points
                .pop_front_if(|(_, point)| point.log_id.is_none());
        }
    }

    /// The point up to which the log may be purged now. Moves to the next point once that one is old enough, or more
    /// than [`limits::LOG_KEEP_ENTRIES_MAX`] entries behind the last.
    pub(super) fn purgeable(&mut self, now: Duration) -> AppliedPoint {
        let last = self.points.back().map_or(0, |(_, point)| point.index());
        while let Some((since, next)) = self.points.get(1)
            && (now.saturating_sub(*since) >= self.keep
                || last.saturating_sub(next.index()) >= limits::LOG_KEEP_ENTRIES_MAX)
        {
            self.points.pop_front();
        }
        let first = self.points.front();
        first.map_or_else(AppliedPoint::default, |(_, point)| point.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::super::types::{LeaderId, LogId};
    use super::*;

    const KEEP: Duration = Duration::from_secs(60);

    fn at(index: u64) -> AppliedPoint {
        AppliedPoint {
            log_id: Some(LogId {
                leader_id: LeaderId {
                    term: 1,
                    node_id: 1,
                },
                index,
            }),
            ..AppliedPoint::default()
        }
    }

    fn purgeable(retention: &mut Retention, second: u64) -> u64 {
        retention.purgeable(Duration::from_secs(second)).index()
    }

    /// A replica that was flushed every 30 seconds.
    fn flushed() -> Retention {
        let mut retention = Retention::new(KEEP, at(100), Duration::ZERO);
        for (second, index) in [(30, 200), (60, 300), (90, 400)] {
            retention.advance(at(index), Duration::from_secs(second));
        }
        retention
    }

    #[test]
    fn entries_are_purged_after_the_keep_time() {
        let mut retention = flushed();
        for (second, index) in [(89, 100), (90, 200), (119, 200), (120, 300), (1_000, 400)] {
            assert_eq!(purgeable(&mut retention, second), index, "{second} s");
        }
    }

    #[test]
    fn a_log_that_is_too_long_is_purged_early() {
        let mut retention = flushed();
        retention.advance(
            at(300 + limits::LOG_KEEP_ENTRIES_MAX),
            Duration::from_secs(91),
        );
        assert_eq!(purgeable(&mut retention, 91), 300);
    }

    #[test]
    fn entries_before_a_snapshot_are_not_kept() {
        let mut retention = flushed();
        retention.replace(at(900), Duration::from_secs(91));
        assert_eq!(purgeable(&mut retention, 91), 900);
    }

    #[test]
    fn without_a_keep_time_entries_are_purgeable_once_durable() {
        let mut retention = Retention::new(Duration::ZERO, AppliedPoint::default(), KEEP);
        assert_eq!(retention.purgeable(KEEP), AppliedPoint::default());
        retention.advance(at(7), KEEP);
        assert_eq!(retention.purgeable(KEEP), at(7));
    }
}
