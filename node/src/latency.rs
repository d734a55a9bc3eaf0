//! How long round trips to other nodes and syncs of their disks take. Time limits between nodes grow with these, so that a long line
//! or a slow disk delays work but does not discard it (`docs/internals/adr/0044`).

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorate_proto::ids::NodeId;

use crate::limits;

/// The last measurements of one duration, oldest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct Samples(VecDeque<Duration>);

impl Samples {
    pub(crate) fn push(&mut self, sample: Duration) {
        if self.0.len() == limits::LATENCY_SAMPLES {
            self.0.pop_front();
        }
        self.0.push_back(sample);
    }

    /// What to expect next: the median of the last three, so that a single stall changes nothing. Zero without samples.
    pub(crate) fn recent(&self) -> Duration {
        let mut last = self.0.iter().rev().copied();
        let newest = last.next().unwrap_or_default();
        let mut older = || last.next().unwrap_or(newest);
        let mut three = [newest, older(), older()];
        three.sort_unstable();
        three[1]
    }

    /// The shortest one. Zero without samples.
    pub(crate) fn least(&self) -> Duration {
        self.0.iter().copied().min().unwrap_or_default()
    }

    /// The same, but zero until there are enough samples to tell an operator about it.
    pub(crate) fn lasting(&self) -> Duration {
        self.least() * u32::from(self.0.len() == limits::LATENCY_SAMPLES)
    }
}

/// The delays that a node expects now, from its own disk and the nodes that it is connected to.
#[derive(Clone, Debug, Default)]
pub(crate) struct Delays {
    /// Each at most [`limits::ROUND_TRIP_MAX`].
    pub(crate) round_trips: BTreeMap<NodeId, Duration>,
    /// The longest of those.
    pub(crate) round_trip: Duration,
    /// That and the longest sync of a disk that does not hang: the time in which a message is made durable and answered.
    pub(crate) step: Duration,
    /// The sync of this node's own disk, at most [`limits::DISK_HANG_AFTER`].
    pub(crate) own_sync: Duration,
}

impl Delays {
    /// `peers`: the round trip and the sync of each connected node.
    pub(crate) fn new(
        own_sync: Duration,
        peers: impl IntoIterator<Item = (NodeId, Duration, Duration)>,
    ) -> Self {
        let (mut round_trips, mut sync) = (BTreeMap::new(), own_sync);
        for (node, round_trip, their_sync) in peers {
            round_trips.insert(node, round_trip.min(limits::ROUND_TRIP_MAX));
            sync = sync.max(their_sync);
        }
        let round_trip = round_trips.values().copied().max().unwrap_or_default();
        Self {
            round_trips,
            round_trip,
            step: round_trip + sync.min(limits::DISK_HANG_AFTER),
            own_sync: own_sync.min(limits::DISK_HANG_AFTER),
        }
    }

    /// The time limit for a write to a shard, given the one for a fast network. The write may wait for earlier entries, and the sync
    /// of each for the one in progress.
    pub(crate) fn for_write(&self, base: Duration) -> Duration {
        base + 4 * self.step
    }

    /// The same for a call to another node, which may need a new connection: three round trips, and one for the call.
    pub(crate) fn for_call(&self, base: Duration) -> Duration {
        base + 4 * self.round_trip
    }
}

/// Whether leaders should leave a node of one slowness for a node of the other.
pub(crate) fn is_much_slower(one: Duration, other: Duration) -> bool {
    one > 2 * other + limits::SLOWNESS_TOLERATED
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    fn samples(all_ms: &[u32]) -> Samples {
        let mut samples = Samples::default();
        all_ms.iter().for_each(|ms| samples.push(MS * *ms));
        samples
    }

    #[test]
    fn one_stall_changes_no_expectation_and_two_do() {
        assert_eq!(samples(&[]).recent(), Duration::ZERO);
        assert_eq!(samples(&[600]).recent(), MS * 600);
        assert_eq!(samples(&[20, 20, 900]).recent(), MS * 20);
        assert_eq!(samples(&[20, 20, 900, 800]).recent(), MS * 800);
    }

    #[test]
    fn a_delay_lasts_when_all_samples_have_it() {
        let slow = [500; limits::LATENCY_SAMPLES];
        assert_eq!(samples(&slow[1..]).lasting(), Duration::ZERO);
        let mut all = samples(&[&[20], &slow[1..]].concat());
        assert_eq!(all.lasting(), MS * 20);
        all.push(MS * 600);
        assert_eq!(all.lasting(), MS * 500);
    }

    #[test]
    fn time_limits_grow_only_so_far() {
        let hour = Duration::from_secs(3600);
        let delays = Delays::new(hour, [(NodeId::new(2), hour, MS)]);
        assert_eq!(
            delays.step,
            limits::ROUND_TRIP_MAX + limits::DISK_HANG_AFTER
        );
    }
}
