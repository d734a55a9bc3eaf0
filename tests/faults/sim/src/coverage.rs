//! Counts what happened in a run, so that many runs without some event can fail. A fault counts if it had an effect.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use parking_lot::Mutex;
use quorate_check::{Excuse, Skips};
use strum::VariantArray;

use crate::faults::FaultKind;
use crate::load::LoadKind;

/// Events that must happen in some of many runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum Event {
    /// A replica became leader after the first of its group.
    Election,
    /// A replica installed a snapshot.
    SnapshotInstalled,
    /// A log was purged.
    Purged,
    /// A replica was replaced under a new id.
    ReplicaReplaced,
    /// A replica was moved to another node.
    ReplicaMoved,
    /// A shard was split.
    ShardSplit,
    /// Two shards were merged.
    ShardsMerged,
    /// A call ended with an unknown outcome.
    UnknownOutcome,
    /// A node stopped by itself, because its storage failed.
    NodeStopped,
    /// A slip was recorded above the ration.
    OverQuota,
    /// A power cut lost entries that were not synced.
    LogCut,
    /// A crash lost state that was not flushed.
    StateRolledBack,
    /// A crash left a torn snapshot table.
    TableTorn,
    /// A node restarted the installation of a snapshot that a crash had interrupted.
    InstallRedone,
    /// The cluster version rose, after every node had been restarted with the next build.
    VersionRose,
    /// A node refused a snapshot for which its disk had no room.
    SnapshotDidNotFit,
    /// A node on a disk of another founding stopped by itself.
    ForeignDiskStopped,
    /// A copy of a running node stopped by itself.
    CloneStopped,
    /// A volume that had been missing was refused, because all its replicas had been replaced.
    VolumeOutdated,
    /// A data shard had no majority while the progress of others was checked.
    ShardLost,
    /// The replicas of lost nodes were replaced while these stayed lost.
    RedundancyReturned,
    /// A run had a cluster with more than five nodes.
    LargeCluster,
    /// A data shard was repaired from its last replica.
    ShardRepaired,
    /// The system shard was repaired.
    SystemRepaired,
    /// A repair lost a write that a client had an answer to.
    WriteLost,
    /// The sales of a living majority that a repair gave up were recorded again.
    RepairMended,
    /// The pepper was replaced under load.
    PepperReplaced,
    /// A sale, a settlement or a void was read from the feed.
    ReadFromFeed,
    /// A follower behind a narrow or lossy line caught up with a large write.
    CaughtUp,
    /// A node was stopped on long lines or slow disks, while the status was green.
    StoppedWhileGreen,
    /// An operator asked for the status through a gateway that was cut off with a minority.
    AskedWhileCutOff,
    /// A shard got its fifth replica.
    GrewToFive,
    /// A shard returned to three replicas.
    ShrankToThree,
    /// A zone of several nodes was stopped while the status was green.
    ZoneStoppedWhileGreen,
}

/// Counters of one run. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    counts: Arc<Mutex<Counts>>,
}

/// The counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Faults that had an effect.
    pub faults: BTreeMap<FaultKind, u64>,
    /// Answered calls.
    pub loads: BTreeMap<LoadKind, u64>,
    /// Events.
    pub events: BTreeMap<Event, u64>,
    /// Comparisons that were skipped or loosened.
    pub skipped: Skips,
}

impl Coverage {
    /// Counts a fault that had an effect.
    pub fn fault(&self, kind: FaultKind) {
        *self.counts.lock().faults.entry(kind).or_default() += 1;
    }

    /// Counts an answered call.
    pub fn load(&self, kind: LoadKind) {
        *self.counts.lock().loads.entry(kind).or_default() += 1;
    }

    /// Counts an event.
    pub fn event(&self, event: Event, times: u64) {
        if times > 0 {
            *self.counts.lock().events.entry(event).or_default() += times;
        }
    }

    /// Counts that so many of so many comparisons were skipped.
    pub fn skipped(&self, excuse: Excuse, skipped: u64, of: u64) {
        self.counts.lock().skipped.count(excuse, skipped, of);
    }

    /// Counts what the check of a history has skipped.
    pub fn skipped_in_history(&self, skips: &Skips) {
        self.counts.lock().skipped.add(skips);
    }

    /// The counts so far.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.counts.lock().clone()
    }
}

impl Counts {
    /// Adds the counts of another run.
    pub fn add(&mut self, other: &Self) {
        fn sum<K: Copy + Ord>(into: &mut BTreeMap<K, u64>, from: &BTreeMap<K, u64>) {
            for (key, count) in from {
                *into.entry(*key).or_default() += count;
            }
        }
        sum(&mut self.faults, &other.faults);
        sum(&mut self.loads, &other.loads);
        sum(&mut self.events, &other.events);
        self.skipped.add(&other.skipped);
    }

    /// Everything that never happened.
    #[must_use]
    pub fn missing(&self) -> Vec<String> {
        fn absent<K: VariantArray + Ord + Debug>(counts: &BTreeMap<K, u64>) -> Vec<String> {
            let kinds = K::VARIANTS.iter().filter(|kind| !counts.contains_key(kind));
            kinds.map(|kind| format!("{kind:?}")).collect()
        }
        [
            absent(&self.faults),
            absent(&self.loads),
            absent(&self.events),
        ]
        .concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_events_are_listed() {
        let coverage = Coverage::default();
        for &kind in FaultKind::VARIANTS {
            coverage.fault(kind);
        }
        for &kind in LoadKind::VARIANTS {
            coverage.load(kind);
        }
        for &event in &Event::VARIANTS[1..] {
            coverage.event(event, 1);
        }
        let mut counts = coverage.counts();
        assert_eq!(counts.missing(), ["Election"]);
        coverage.event(Event::Election, 2);
        counts.add(&coverage.counts());
        assert_eq!(counts.missing(), Vec::<String>::new());
        assert_eq!(counts.events[&Event::Election], 2);
        assert_eq!(counts.loads[&LoadKind::Sell], 2);
    }
}
