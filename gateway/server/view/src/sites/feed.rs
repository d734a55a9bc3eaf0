//! Decides which frames of the site feeds count, and which sites were removed.
//!
//! The feed of a new leader starts with a snapshot of all its sites. Frames of older terms are ignored, and so are
//! frames of a newer term before its snapshot. Sites that are missing in a complete snapshot were removed, unless
//! a split or a merge has given them to another shard. That one has a higher id, and its reports are the newer ones.

use std::collections::BTreeMap;

use quorate_proto::{
    ids::{ShardId, SiteCode, SiteKey},
    internal::SiteFrame,
};

#[derive(Debug, Default)]
struct ShardFeed {
    term: u64,
    /// How many snapshots have begun.
    snapshots: u32,
    is_in_snapshot: bool,
    /// The sites that this shard has reported last.
    sites: usize,
    /// Those of them that it has not reported since the last snapshot began.
    unconfirmed: usize,
    is_complete: bool,
    range_end: RangeEnd,
}

/// The last report of a site.
#[derive(Clone, Copy, Debug)]
struct Report {
    shard: ShardId,
    /// [`ShardFeed::snapshots`] at that time.
    snapshot: u32,
}

/// Where the range of a feed ends; see [`SiteFrame::range_end`].
#[derive(Clone, Copy, Debug, Default)]
pub struct RangeEnd(pub(super) Option<u64>);

impl RangeEnd {
    /// Whether a site that the shard once had is still in its range.
    pub(super) fn keeps(self, site: SiteKey) -> bool {
        self.0.is_none_or(|end| site.position().get() < end)
    }
}

/// The state of the site feeds, which decides whether a frame is applied.
#[derive(Debug, Default)]
pub(super) struct Feeds {
    shards: BTreeMap<ShardId, ShardFeed>,
    reports: BTreeMap<SiteCode, Report>,
}

impl Feeds {
    /// Whether the frame counts. Must be called once for each frame, before its sites are added.
    pub(super) fn accept(&mut self, frame: &SiteFrame) -> bool {
        let feed = self.shards.entry(ShardId(frame.shard)).or_default();
        if frame.snapshot_start && frame.term >= feed.term {
            feed.term = frame.term;
            feed.snapshots = feed.snapshots.wrapping_add(1);
            feed.is_in_snapshot = true;
            feed.unconfirmed = feed.sites;
        }
        let counts = frame.term == feed.term && (feed.is_complete || feed.is_in_snapshot);
        if counts {
            feed.range_end = RangeEnd(frame.range_end);
        }
        counts
    }

    /// Adds a site of an accepted frame. Returns false if the site belongs to another shard by now.
    pub(super) fn add(&mut self, shard: ShardId, site: SiteCode) -> bool {
        let last = self.reports.get(&site);
        if last.is_some_and(|last| last.shard > shard) {
            return false;
        }
        let feed = self.shards.entry(shard).or_default();
        feed.sites += 1;
        let snapshot = feed.snapshots;
        if let Some(last) = self.reports.insert(site, Report { shard, snapshot }) {
            self.forget(last);
        }
        true
    }

    /// Ends a snapshot. Returns the sites that were removed.
    pub(super) fn finish_snapshot(&mut self, shard: ShardId) -> Vec<SiteCode> {
        let feed = self.shards.entry(shard).or_default();
        if !std::mem::take(&mut feed.is_in_snapshot) {
            return Vec::new();
        }
        feed.is_complete = true;
        // As after every change of leader. Only a repair or a split takes sites from a shard.
        if feed.unconfirmed == 0 {
            return Vec::new();
        }
        let is_gone = |site: &SiteCode, last: &mut Report| {
            last.shard == shard
                && last.snapshot != feed.snapshots
                && feed.range_end.keeps(SiteKey::of(site))
        };
        let (gone, reports): (Vec<_>, Vec<_>) = self.reports.extract_if(.., is_gone).unzip();
        reports.into_iter().for_each(|last| self.forget(last));
        gone
    }

    /// Takes a report that is no longer the last one of its site out of the counts.
    fn forget(&mut self, report: Report) {
        let feed = self.shards.entry(report.shard).or_default();
        feed.sites -= 1;
        feed.unconfirmed -= usize::from(report.snapshot != feed.snapshots);
    }

    /// Whether the shard's sites are complete and none is waiting for a snapshot that is still arriving.
    pub(super) fn is_current(&self, shard: ShardId) -> bool {
        let feed = self.shards.get(&shard);
        feed.is_some_and(|feed| feed.is_complete && !feed.is_in_snapshot)
    }

    /// Whether a complete snapshot of the shard has arrived.
    pub(super) fn is_complete(&self, shard: ShardId) -> bool {
        self.shards.get(&shard).is_some_and(|feed| feed.is_complete)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    const SHARD: ShardId = ShardId(1);

    fn frame(shard: ShardId, term: u64, snapshot_start: bool) -> SiteFrame {
        SiteFrame {
            shard: shard.get(),
            term,
            snapshot_start,
            ..SiteFrame::default()
        }
    }

    fn code(text: &str) -> SiteCode {
        SiteCode::parse(text).unwrap()
    }

    fn snapshot(feeds: &mut Feeds, shard: ShardId, term: u64, sites: &[&str]) -> Vec<SiteCode> {
        assert!(feeds.accept(&frame(shard, term, true)));
        for site in sites {
            feeds.add(shard, code(site));
        }
        feeds.finish_snapshot(shard)
    }

    #[test]
    fn a_feed_starts_with_a_snapshot() {
        let mut feeds = Feeds::default();
        assert!(!feeds.accept(&frame(SHARD, 3, false)));
        assert!(feeds.accept(&frame(SHARD, 3, true)));
        assert!(feeds.accept(&frame(SHARD, 3, false)));
        assert!(!feeds.is_complete(SHARD));
        feeds.finish_snapshot(SHARD);
        assert!(feeds.is_complete(SHARD) && feeds.is_current(SHARD));
        // While another snapshot arrives, changes that it contains may be missing.
        assert!(feeds.accept(&frame(SHARD, 4, true)));
        assert!(feeds.is_complete(SHARD) && !feeds.is_current(SHARD));
    }

    #[test]
    fn older_terms_are_ignored_and_newer_ones_need_a_snapshot() {
        let mut feeds = Feeds::default();
        snapshot(&mut feeds, SHARD, 5, &["A"]);
        assert!(!feeds.accept(&frame(SHARD, 4, false)));
        assert!(!feeds.accept(&frame(SHARD, 4, true)));
        assert!(!feeds.accept(&frame(SHARD, 6, false)));
        assert!(feeds.accept(&frame(SHARD, 5, false)));
        assert!(feeds.accept(&frame(SHARD, 6, true)));
        assert!(!feeds.accept(&frame(SHARD, 5, false)));
    }

    #[test]
    fn sites_that_are_missing_in_a_snapshot_were_removed() {
        let mut feeds = Feeds::default();
        assert!(snapshot(&mut feeds, SHARD, 1, &["A", "B", "C"]).is_empty());
        assert_eq!(
            snapshot(&mut feeds, SHARD, 2, &["B"]),
            [code("A"), code("C")]
        );
        // The same leader after a lost connection.
        assert!(snapshot(&mut feeds, SHARD, 2, &["B", "D"]).is_empty());
    }

    #[test]
    fn a_site_that_is_reported_twice_does_not_stand_in_for_a_missing_one() {
        let mut feeds = Feeds::default();
        snapshot(&mut feeds, SHARD, 1, &["A", "B", "C"]);
        snapshot(&mut feeds, ShardId(2), 1, &["C"]);
        assert_eq!(
            snapshot(&mut feeds, SHARD, 2, &["A", "A", "D"]),
            [code("B")]
        );
        let feed = &feeds.shards[&SHARD];
        assert_eq!((feed.sites, feed.unconfirmed), (2, 0));
    }

    #[test]
    fn an_interrupted_snapshot_removes_nothing() {
        let mut feeds = Feeds::default();
        snapshot(&mut feeds, SHARD, 1, &["A", "B"]);
        assert!(feeds.accept(&frame(SHARD, 1, true)));
        feeds.add(SHARD, code("A"));
        // The connection is lost here.
        assert!(snapshot(&mut feeds, SHARD, 1, &["A", "B"]).is_empty());
    }

    #[test]
    fn a_site_that_moved_to_another_shard_stays() {
        let mut feeds = Feeds::default();
        snapshot(&mut feeds, SHARD, 1, &["A", "B"]);
        snapshot(&mut feeds, ShardId(2), 1, &["B"]);
        assert!(snapshot(&mut feeds, SHARD, 2, &["A"]).is_empty());
        assert!(
            !feeds.add(SHARD, code("B")),
            "a late report of the old shard"
        );
    }

    #[test]
    fn a_site_that_was_split_off_stays_until_the_new_shard_reports() {
        let mut feeds = Feeds::default();
        snapshot(&mut feeds, SHARD, 1, &["A"]);
        let range_end = Some(SiteKey::of(&code("A")).position().get());
        assert!(feeds.accept(&SiteFrame {
            range_end,
            ..frame(SHARD, 2, true)
        }));
        assert_eq!(feeds.finish_snapshot(SHARD), []);
    }
}
