//! How old the data in the snapshot is.

use std::{collections::BTreeMap, time::Duration};

use quorate_gateway_view::{
    directory::Directory,
    sites::{FeedStatus, Snapshot},
};
use quorate_proto::ids::ShardId;

use crate::limits;

/// The age of the data of all shards together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Freshness {
    /// Upper bound of the data's age, milliseconds: that of the shard with the oldest data. `None` until the sites of
    /// every shard are known.
    pub(super) lag_ms: Option<u64>,
    /// Every sale decided before this instant is included, Unix milliseconds.
    pub(super) as_of_ms: Option<i64>,
    pub(super) shards: usize,
    /// Shards of which all sites are known.
    pub(super) shards_complete: usize,
}

/// Upper bound of the age of a shard's data, milliseconds: the time since its last frame, and the time its sales took
/// to reach their sites.
pub(super) fn lag_ms(feed: &FeedStatus, now: Duration) -> u64 {
    let silent = now.saturating_sub(feed.received_at).as_millis();
    let silent_ms = u64::try_from(silent).unwrap_or(u64::MAX);
    silent_ms.saturating_add(feed.outbox_lag_ms)
}

/// The feeds as the public may know them: complete only once their sites can be found, and without the exact age of a waiting sale,
/// which would give away its time.
pub(super) fn public_feeds(snapshot: &Snapshot) -> BTreeMap<ShardId, FeedStatus> {
    let mut feeds = snapshot.feeds();
    for feed in feeds.values_mut() {
        feed.is_complete = snapshot.is_listed(feed);
        let steps = feed.outbox_lag_ms.div_ceil(limits::PUBLIC_LAG_STEP_MS);
        feed.outbox_lag_ms = steps.saturating_mul(limits::PUBLIC_LAG_STEP_MS);
    }
    feeds
}

impl Freshness {
    /// Of the shards of the newest view. `now` is by the monotonic clock.
    pub(super) fn of_cluster(
        directory: &Directory,
        feeds: &BTreeMap<ShardId, FeedStatus>,
        now: Duration,
    ) -> Freshness {
        let view = directory.view();
        let shards = view.iter().flat_map(|view| view.shards());
        Freshness::of(shards.map(|shard| shard.shard), feeds, now)
    }

    /// `now` is by the monotonic clock.
    pub(super) fn of(
        shards: impl Iterator<Item = ShardId>,
        feeds: &BTreeMap<ShardId, FeedStatus>,
        now: Duration,
    ) -> Freshness {
        let mut all = Freshness {
            lag_ms: Some(0),
            as_of_ms: Some(i64::MAX),
            shards: 0,
            shards_complete: 0,
        };
        for shard in shards {
            all.shards += 1;
            let Some(feed) = feeds.get(&shard).filter(|feed| feed.is_complete) else {
                (all.lag_ms, all.as_of_ms) = (None, None);
                continue;
            };
            all.shards_complete += 1;
            let outbox_ms = i64::try_from(feed.outbox_lag_ms).unwrap_or(i64::MAX);
            let as_of_ms = feed.received_unix_ms.saturating_sub(outbox_ms);
            all.lag_ms = all.lag_ms.map(|most| most.max(lag_ms(feed, now)));
            all.as_of_ms = all.as_of_ms.map(|first| first.min(as_of_ms));
        }
        if all.shards == 0 {
            (all.lag_ms, all.as_of_ms) = (None, None);
        }
        all
    }

    /// Whether the sites of every shard are known.
    pub(super) fn is_complete(&self) -> bool {
        self.shards > 0 && self.shards_complete == self.shards
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn feed(is_complete: bool, at_ms: u64, outbox_lag_ms: u64) -> FeedStatus {
        FeedStatus {
            is_complete,
            edits_needed: 0,
            received_at: Duration::from_millis(at_ms),
            complete_at: None,
            range_end: Default::default(),
            received_unix_ms: 1_000_000 + i64::try_from(at_ms).unwrap_or(i64::MAX),
            sent_at_ms: 0,
            outbox_lag_ms,
        }
    }

    #[test]
    fn the_shard_with_the_oldest_data_counts() {
        let shards = [ShardId(1), ShardId(2)];
        let feeds = BTreeMap::from([
            (ShardId(1), feed(true, 900, 0)),
            (ShardId(2), feed(true, 950, 200)),
        ]);
        let now = Duration::from_millis(1000);
        let freshness = Freshness::of(shards.into_iter(), &feeds, now);
        assert_eq!(freshness.lag_ms, Some(250));
        assert_eq!(freshness.as_of_ms, Some(1_000_750));
        assert!(freshness.is_complete());
    }

    #[test]
    fn the_age_is_unknown_until_every_shard_is_complete() {
        let shards = [ShardId(1), ShardId(2), ShardId(3)];
        let feeds = BTreeMap::from([
            (ShardId(1), feed(true, 900, 0)),
            (ShardId(2), feed(false, 900, 0)),
        ]);
        let freshness = Freshness::of(shards.into_iter(), &feeds, Duration::from_secs(1));
        assert_eq!((freshness.lag_ms, freshness.as_of_ms), (None, None));
        assert_eq!((freshness.shards, freshness.shards_complete), (3, 1));
        let none = Freshness::of(std::iter::empty(), &feeds, Duration::from_secs(1));
        assert!(!none.is_complete());
        assert_eq!(none.lag_ms, None);
    }
}
