//! Outbox bounds, outbox age and changed sites of one replica, in memory.
//!
//! Invariant: updated after each batch is written, so subscribers can read every row that they learn of. Memory is
//! bounded: the times of neighbouring rows are merged, and changed sites are kept as a set.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use quorate_core::ledger::ShardMeta;
use quorate_core::{Writes, codec, keys};
use quorate_proto::ids::{ShardId, SiteKey};
use tokio::sync::{Notify, watch};

use super::site_cache::changed_sites;
use crate::limits;

/// The bounds of a shard's outbox.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OutboxBounds {
    /// The newest row; rows are numbered from 1.
    pub newest: u64,
    /// The last acknowledged row.
    pub acknowledged: u64,
    /// The last deleted row.
    pub trimmed: u64,
    /// The unacknowledged rows in the outboxes of the shards that were merged into this one.
    pub inherited: u64,
}

impl OutboxBounds {
    /// Number of unacknowledged rows, with the inherited ones.
    #[must_use]
    pub fn pending(&self) -> u64 {
        self.newest.saturating_sub(self.acknowledged) + self.inherited
    }
}

impl From<&ShardMeta> for OutboxBounds {
    fn from(facts: &ShardMeta) -> Self {
        let inherited = facts
            .heritage
            .iter()
            .flat_map(|it| it.predecessors.values());
        Self {
            inherited: inherited.map(|it| Self::from(it).pending()).sum(),
            newest: facts.outbox_rows,
            acknowledged: facts.outbox_acknowledged,
            trimmed: facts.outbox_trimmed,
        }
    }
}

/// In-memory figures about one replica's outbox and changed sites.
pub(crate) struct ReplicaStats {
    group: ShardId,
    /// On the node's monotonic clock.
    opened_at: Duration,
    outbox: watch::Sender<OutboxBounds>,
    marks: Mutex<VecDeque<Mark>>,
    subscribers: Mutex<Vec<Weak<Subscriber>>>,
}

/// Rows up to `newest` existed at `seen`, on the node's monotonic clock.
#[derive(Clone, Copy)]
struct Mark {
    newest: u64,
    seen: Duration,
}

#[derive(Default)]
struct Subscriber {
    changes: Mutex<SiteChanges>,
    changed: Notify,
}

/// Changes since the previous call of [`SiteSubscription::take`].
#[derive(Debug, Default)]
pub(crate) struct SiteChanges {
    /// The state was replaced by a snapshot, so every site may have changed.
    pub(crate) replaced: bool,
    pub(crate) sites: BTreeSet<SiteKey>,
    /// Of these, the sites of which more than the stock has changed, such as their devices.
    pub(crate) records: BTreeSet<SiteKey>,
}

/// Collects the sites that change while it exists.
pub(crate) struct SiteSubscription {
    subscriber: Arc<Subscriber>,
}

impl SiteSubscription {
    /// Waits for a change since the last [`SiteSubscription::take`].
    pub(crate) async fn changed(&self) {
        self.subscriber.changed.notified().await;
    }

    /// Returns and clears the collected changes.
    pub(crate) fn take(&self) -> SiteChanges {
        std::mem::take(&mut *self.subscriber.changes.lock())
    }
}

impl ReplicaStats {
    /// Unacknowledged rows are counted as written now, because their age is not known.
    pub(super) fn open(group: ShardId, outbox: OutboxBounds, now: Duration) -> Self {
        let stats = Self {
            group,
            opened_at: now,
            outbox: watch::Sender::new(outbox),
            marks: Mutex::default(),
            subscribers: Mutex::default(),
        };
        stats.mark(&outbox, now);
        stats
    }

    /// The bounds of the outbox, then every change.
    pub(crate) fn outbox(&self) -> watch::Receiver<OutboxBounds> {
        self.outbox.subscribe()
    }

    /// Age of the oldest unacknowledged row; zero if there is none. Inherited rows count from the opening of the replica.
    pub(crate) fn lag(&self, now: Duration) -> Duration {
        if self.outbox.borrow().inherited > 0 {
            return now.saturating_sub(self.opened_at);
        }
        let marks = self.marks.lock();
        marks
            .front()
            .map_or(Duration::ZERO, |mark| now.saturating_sub(mark.seen))
    }

    /// Starts collecting changed sites.
    pub(crate) fn subscribe_sites(&self) -> SiteSubscription {
        let subscriber = Arc::new(Subscriber::default());
        self.subscribers.lock().push(Arc::downgrade(&subscriber));
        SiteSubscription { subscriber }
    }

    /// Extracts from a batch what must be published once it is written.
    pub(super) fn update_for(&self, writes: &Writes) -> StatsUpdate {
        let facts = writes
            .get(&keys::facts(self.group))
            .and_then(Option::as_ref);
        let facts: Option<ShardMeta> = facts.and_then(|bytes| codec::decode(bytes).ok());
        let mut sites = BTreeSet::new();
        if !self.subscribers.lock().is_empty() {
            sites.extend(changed_sites(writes));
        }
        let has_new_record = |site: &&SiteKey| writes.contains_key(&keys::site_at(site));
        StatsUpdate {
            outbox: facts.as_ref().map(OutboxBounds::from),
            records: sites.iter().filter(has_new_record).copied().collect(),
            sites,
        }
    }

    /// Publishes the update of a batch that was written.
    pub(super) fn written(&self, update: StatsUpdate, now: Duration) {
        if let Some(outbox) = update.outbox {
            self.mark(&outbox, now);
            self.outbox.send_replace(outbox);
        }
        if !update.sites.is_empty() {
            self.notify(|changes| {
                changes.sites.extend(&update.sites);
                changes.records.extend(&update.records);
            });
        }
    }

    /// Notes that a snapshot has replaced the state.
    pub(super) fn replaced(&self, outbox: OutboxBounds, now: Duration) {
        self.marks.lock().clear();
        self.mark(&outbox, now);
        self.outbox.send_replace(outbox);
        self.notify(|changes| changes.replaced = true);
    }

    fn mark(&self, outbox: &OutboxBounds, now: Duration) {
        let mut marks = self.marks.lock();
        while marks
            .front()
            .is_some_and(|mark| mark.newest <= outbox.acknowledged)
        {
            marks.pop_front();
        }
        let known = marks.back().map_or(outbox.acknowledged, |mark| mark.newest);
        if outbox.newest <= known {
            return;
        }
        if marks.len() >= limits::OUTBOX_MARKS_MAX {
            merge_pairs(&mut marks);
        }
        marks.push_back(Mark {
            newest: outbox.newest,
            seen: now,
        });
    }

    fn notify(&self, change: impl Fn(&mut SiteChanges)) {
        self.subscribers.lock().retain(|subscriber| {
            let Some(subscriber) = subscriber.upgrade() else {
                return false;
            };
            change(&mut subscriber.changes.lock());
            subscriber.changed.notify_one();
            true
        });
    }
}

/// The changes of one batch.
#[derive(Default)]
pub(super) struct StatsUpdate {
    outbox: Option<OutboxBounds>,
    sites: BTreeSet<SiteKey>,
    records: BTreeSet<SiteKey>,
}

/// Merges every two marks into one. Rows may then appear older than they are, but never younger.
fn merge_pairs(marks: &mut VecDeque<Mark>) {
    let pairs: Vec<Mark> = marks.iter().copied().collect();
    marks.clear();
    marks.extend(pairs.chunks(2).map(|pair| Mark {
        newest: pair[pair.len() - 1].newest,
        seen: pair[0].seen,
    }));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outbox(newest: u64, acknowledged: u64) -> OutboxBounds {
        OutboxBounds {
            newest,
            acknowledged,
            ..OutboxBounds::default()
        }
    }

    fn publish(stats: &ReplicaStats, outbox: OutboxBounds, now_ms: u64) {
        let update = StatsUpdate {
            outbox: Some(outbox),
            ..StatsUpdate::default()
        };
        stats.written(update, Duration::from_millis(now_ms));
    }

    fn lag_ms(stats: &ReplicaStats, now_ms: u64) -> u128 {
        stats.lag(Duration::from_millis(now_ms)).as_millis()
    }

    #[test]
    fn the_lag_is_the_age_of_the_oldest_row_not_acknowledged() {
        let stats = ReplicaStats::open(ShardId(1), outbox(4, 4), Duration::ZERO);
        assert_eq!(lag_ms(&stats, 500), 0);
        publish(&stats, outbox(6, 4), 1000);
        publish(&stats, outbox(9, 4), 1200);
        assert_eq!(lag_ms(&stats, 1500), 500);
        publish(&stats, outbox(9, 5), 1500);
        assert_eq!(lag_ms(&stats, 1500), 500, "row 6 is still there");
        publish(&stats, outbox(10, 6), 1600);
        assert_eq!(lag_ms(&stats, 1600), 400);
        publish(&stats, outbox(10, 10), 1700);
        assert_eq!(lag_ms(&stats, 5000), 0);
        assert_eq!(stats.outbox().borrow().pending(), 0);
        stats.replaced(outbox(20, 15), Duration::from_secs(6));
        assert_eq!(lag_ms(&stats, 6250), 250);
    }

    #[test]
    fn marks_are_bounded_and_never_underestimate_the_age() {
        let stats = ReplicaStats::open(ShardId(1), outbox(0, 0), Duration::ZERO);
        let rows = 5 * limits::OUTBOX_MARKS_MAX as u64;
        for row in 1..=rows {
            publish(&stats, outbox(row, 0), row);
        }
        assert!(stats.marks.lock().len() <= limits::OUTBOX_MARKS_MAX);
        for acknowledged in [1, rows / 2, rows - 1] {
            publish(&stats, outbox(rows, acknowledged), rows);
            let age = rows - (acknowledged + 1);
            assert!(lag_ms(&stats, rows) >= u128::from(age));
        }
    }

    #[test]
    fn subscribers_receive_changed_sites_only() {
        let stats = ReplicaStats::open(ShardId(1), outbox(0, 0), Duration::ZERO);
        let (site, sold_at) = (SiteKey::new([7; 16]), SiteKey::new([9; 16]));
        let mut writes = Writes::new();
        let product = "petrol".parse().expect("an id");
        writes.insert(keys::stock(&sold_at, &product), None);
        writes.insert(keys::site_at(&site), None);
        writes.insert(keys::journal(&SiteKey::new([8; 16])), None);
        assert!(
            stats.update_for(&writes).sites.is_empty(),
            "there is no subscriber"
        );
        let subscription = stats.subscribe_sites();
        stats.written(stats.update_for(&writes), Duration::ZERO);
        let changes = subscription.take();
        assert_eq!(changes.sites, BTreeSet::from([site, sold_at]));
        assert_eq!(changes.records, BTreeSet::from([site]));
        let none = subscription.take();
        assert!(none.sites.is_empty() && !none.replaced);
        stats.replaced(outbox(0, 0), Duration::ZERO);
        assert!(subscription.take().replaced);
        drop(subscription);
        stats.written(stats.update_for(&writes), Duration::ZERO);
        assert!(stats.subscribers.lock().is_empty());
    }
}
